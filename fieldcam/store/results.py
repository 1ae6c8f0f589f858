"""Storing and loading analysis results, with checksums that detect corruption.

A corrupted result is revoked like any other row, and its capture is analyzed again.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import date, datetime
from typing import Any

from sqlite_utils import Database

from fieldcam.errors import CorruptResultError, InvalidResultError
from fieldcam.store.connection import fetch_rows, get_database_path, translate_sqlite_errors
from fieldcam.store.journal import append
from fieldcam.store.queries.captures import get_row
from fieldcam.store.rows.annotations import Undo
from fieldcam.store.rows.walk import CHECKSUM_COLUMNS, ResultRow, compute_checksum
from fieldcam.types import AnalysisResult, EntryId, cluster_name
from fieldcam.types.serialization import EncodedResult, FruitletSchema, load_result

CORRUPT_REASON = "it was damaged"
_MAX_NAMED = 5


# Read text as bytes, because SQLite refuses to return corrupted UTF-8.
_COLUMNS = ", ".join(
    f"CASE typeof({name}) WHEN 'text' THEN CAST({name} AS BLOB) ELSE {name} END AS {name}"
    for name in (*CHECKSUM_COLUMNS, "sha256")
)
_IS_VALID = "sha256 IS NOT NULL OR " + " AND ".join(
    f"json_valid({name})" for name in ("document", "sizes", "reasons", "models")
)
"""The validity test for rows that have no checksum."""


@dataclass(frozen=True, slots=True)
class CorruptResult:
    """A stored result that is corrupted."""

    id: EntryId
    label: str
    """A label such as `tag 17 on 19 May 2026, view 1`."""


def find_corrupt_results(database: Database) -> tuple[CorruptResult, ...]:
    """Verify all active results and return the corrupted ones. Takes about 1 s per 1,000."""
    return tuple(_describe_corrupt_result(database, key) for key in _iter_corrupt_ids(database))


def revoke_corrupt_results(
    database: Database, device: EntryId, found: Sequence[CorruptResult]
) -> None:
    """Revoke corrupted results, so that their captures count as not analyzed."""
    if found:
        append(database, device, *(Undo(each.id) for each in found), why=CORRUPT_REASON)


def format_corrupt_results(found: Sequence[CorruptResult]) -> str:
    """Describe the revoked results, or return an empty string if there are none."""
    if not found:
        return ""
    named = "; ".join(each.label for each in found[:_MAX_NAMED])
    more = f"; and {len(found) - _MAX_NAMED} more" if len(found) > _MAX_NAMED else ""
    return f"Corrupted results were excluded: {named}{more}."


def fetch_verified_document(database: Database, key: EntryId) -> str:
    """Return a result's JSON document, raising CorruptResultError if verification fails."""
    found = fetch_rows(
        database, f"SELECT {_COLUMNS}, ({_IS_VALID}) AS sound FROM result WHERE id = ?", key
    )
    if not all(_is_intact(row) for row in found):
        raise make_corrupt_result_error(database, key)
    # A missing row does not count as corrupted.
    return found[0]["document"].decode() if found else ""


def make_corrupt_result_error(database: Database, key: EntryId) -> CorruptResultError:
    """Return the error for a corrupted result."""
    return CorruptResultError(
        f"The result for {_describe_corrupt_result(database, key).label} is corrupted.",
        "Run `fieldcam recover` to analyze the photo again.",
        key,
    )


def _iter_corrupt_ids(database: Database) -> Iterator[EntryId]:
    sql = f"SELECT id, {_COLUMNS}, ({_IS_VALID}) AS sound FROM result JOIN active_entry USING (id)"
    with translate_sqlite_errors(get_database_path(database)):
        for row in database.query(sql):
            if not _is_intact(row):
                yield row["id"]


def _is_intact(row: dict[str, Any]) -> bool:
    """Return whether a result row matches its checksum, or is valid if it has none."""
    written = row["sha256"]
    if written is None:
        return bool(row["sound"])
    return bool(written == compute_checksum(row[name] for name in CHECKSUM_COLUMNS).encode())


def _describe_corrupt_result(database: Database, key: EntryId) -> CorruptResult:
    sql = (
        "SELECT capture.view, capture.tag_expected, correction.tag_id,"
        " coalesce(visit.day, capture.taken_at) AS day"
        " FROM result JOIN capture ON capture.id = result.capture"
        " LEFT JOIN visit ON visit.id = capture.visit"
        " LEFT JOIN current_tag_correction AS correction ON correction.capture = capture.id"
        " WHERE result.id = ?"
    )
    found = fetch_rows(database, sql, key)
    if not found:
        return CorruptResult(key, "an unknown photo")
    row = found[0]
    tag_id = row["tag_expected"] if row["tag_id"] is None else row["tag_id"]
    day: date = datetime.fromisoformat(row["day"]).date()
    return CorruptResult(key, f"{cluster_name(tag_id)} on {day:%d %b %Y}, view {row['view']}")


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
    """Return the subset of a fruitlet's fields kept in a result row's `sizes` column."""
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
