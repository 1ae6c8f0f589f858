"""Storing and loading analysis results, with checksums that detect corruption.

A corrupted result is revoked like any other row, and its capture is analyzed again.
"""

from typing import Any

from sqlite_utils import Database

from fieldcam.codec.forms import FruitletSchema
from fieldcam.codec.readings import EncodedResult, load_result
from fieldcam.errors import InvalidResultError
from fieldcam.store.queries.lookups import get_row
from fieldcam.store.rows.walk import ResultRow
from fieldcam.store.seals import fetch_verified_document, make_corrupt_result_error
from fieldcam.values import AnalysisResult, EntryId


def build_result_row(capture: EntryId, result: EncodedResult, duration_ms: float) -> ResultRow:
    """Build the row for a result. `duration_ms` is the time since the capture was saved."""
    parsed = result.parsed
    return ResultRow(
        capture=capture,
        document=result.text,
        schema_version=parsed.schema,
        tag_read=None if parsed.tag is None else parsed.tag.id,
        status=parsed.verdict.status.value,
        reasons=tuple(reason.code.value for reason in parsed.verdict.reasons),
        target_count=len(parsed.target),
        sizes=tuple(_summarize_fruitlet(fruitlet) for fruitlet in parsed.fruitlets),
        models=parsed.models,
        method=parsed.settings.method.value,
        stereo=parsed.settings.stereo.value,
        software_version=parsed.software_version,
        duration_ms=duration_ms,
    )


def fetch_result(database: Database, key: EntryId) -> AnalysisResult:
    """Load a complete result with masks, point clouds and disparity.

    Raises:
        CorruptResultError: If the stored row is corrupted.
    """
    document = fetch_verified_document(database, key)
    try:
        return load_result(document)
    except InvalidResultError as error:
        if get_row(database, "result", key)["sha256"] is None:
            raise make_corrupt_result_error(database, key) from error
        raise


def _summarize_fruitlet(fruitlet: FruitletSchema) -> dict[str, Any]:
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
