"""Storing and loading analysis results, with checksums that detect corruption.

A corrupted result is revoked like any other row, and its capture is analyzed again.
"""

from typing import Any

from sqlite_utils import Database

from fieldcam.codec.forms import FruitletForm
from fieldcam.codec.readings import EncodedReading, load_reading
from fieldcam.errors import ReadingInvalid
from fieldcam.store.queries.lookups import row_of
from fieldcam.store.rows.walk import Reading
from fieldcam.store.seals import damaged, sealed_document
from fieldcam.values import ClusterReading, EntryId


def reading_row(capture: EntryId, reading: EncodedReading, duration_ms: float) -> Reading:
    """Build the row for a result. `duration_ms` is the time since the capture was saved."""
    form = reading.form
    return Reading(
        capture=capture,
        document=reading.text,
        schema_version=form.schema,
        tag_read=None if form.tag is None else form.tag.id,
        status=form.verdict.status.value,
        reasons=tuple(reason.code.value for reason in form.verdict.reasons),
        target_count=len(form.target),
        sizes=tuple(_size(fruitlet) for fruitlet in form.fruitlets),
        models=form.models,
        method=form.settings.method.value,
        stereo=form.settings.stereo.value,
        software_version=form.software_version,
        duration_ms=duration_ms,
    )


def stored_reading(database: Database, key: EntryId) -> ClusterReading:
    """Load a complete result with masks, point clouds and disparity.

    Raises:
        CorruptResultError: If the stored row is corrupted.
    """
    document = sealed_document(database, key)
    try:
        return load_reading(document)
    except ReadingInvalid as error:
        if row_of(database, "result", key)["sha256"] is None:
            raise damaged(database, key) from error
        raise


def _size(fruitlet: FruitletForm) -> dict[str, Any]:
    x_px, y_px = fruitlet.center_px
    return {
        "id": fruitlet.id,
        "in_target": fruitlet.in_target,
        "cluster": fruitlet.cluster,
        "diameter_mm": fruitlet.diameter_mm,
        "sd_mm": fruitlet.sd_mm,
        "x_px": x_px,
        "y_px": y_px,
        "area_px": fruitlet.mask.area_px,
    }
