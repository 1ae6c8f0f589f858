"""Storing and loading captures and their analysis results.

A capture is two content-addressed images (or one side-by-side frame), a sidecar and a database row.
The row is written last, so a capture that has one is complete. A result has a checksum. A corrupted
result is revoked like any other row, and its capture is analyzed again.
"""

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from datetime import date, datetime
from hashlib import sha256
from pathlib import Path
from typing import Any

import msgspec
from sqlite_utils import Database

from fieldcam.errors import CorruptResultError, ImageReadError, InvalidResultError, StorageError
from fieldcam.io.images_raw import decode_raw, encode_raw, raw_suffix
from fieldcam.store.connection import (
    fetch_as,
    fetch_rows,
    get_database_path,
    translate_sqlite_errors,
)
from fieldcam.store.folder import SIDECAR_SUFFIX, DataFolder, Objects, check_not_offloaded
from fieldcam.store.journal import append
from fieldcam.store.queries.captures import get_row, read_capture_row
from fieldcam.store.rows.annotations import Undo
from fieldcam.store.rows.base import Moment, format_utc, from_columns, to_columns
from fieldcam.store.rows.fruit import ManualFruitlet
from fieldcam.store.rows.orchard import Block
from fieldcam.store.rows.walk import CHECKSUM_COLUMNS, Capture, ResultRow, Visit, compute_checksum
from fieldcam.store.signing import SigningKey
from fieldcam.types import (
    AnalysisResult,
    DataKind,
    EntryId,
    ImageU8,
    PixelFormat,
    Position,
    RawPair,
    SavedCapture,
    SideBySideFrame,
    cluster_name,
)
from fieldcam.types.images import split_frame
from fieldcam.types.serialization import (
    EncodedResult,
    FruitletSchema,
    ResultSchema,
    parse_fruitlet,
    parse_result,
    unpack_result,
)

CORRUPT_REASON = "it was damaged"
_MAX_NAMED = 5
Decode = Callable[[bytes, str], ImageU8]
"""A function that decodes a file's content. It uses the file name in error messages."""
SIDECAR_SCHEMA = 1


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
    database: Database, author: SigningKey | EntryId, found: Sequence[CorruptResult]
) -> None:
    """Revoke corrupted results, so that their captures count as not analyzed."""
    if found:
        append(database, author, *(Undo(each.id) for each in found), why=CORRUPT_REASON)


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
    """Yield the ID of each active result that fails its integrity check."""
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
    """Return a corrupted result's ID with a label that identifies its photo."""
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

    It includes the fruitlets that the operator added to its capture.

    Raises:
        CorruptResultError: If the stored row is corrupted.
    """
    try:
        return unpack_result(fetch_packed_result(database, key))
    except InvalidResultError as error:
        if get_row(database, "result", key)["sha256"] is None:
            raise make_corrupt_result_error(database, key) from error
        raise


def fetch_packed_result(database: Database, key: EntryId) -> ResultSchema:
    """Load a result like `fetch_result`, but without unpacking its arrays."""
    parsed = parse_result(fetch_verified_document(database, key)).parsed
    manual = fetch_as(
        database,
        ManualFruitlet,
        "SELECT manual.* FROM result JOIN current_manual_fruitlet AS manual USING (capture)"
        " WHERE result.id = ? ORDER BY manual.logical_time, manual.id",
        key,
    )
    detected = (
        each
        for each in parsed.fruitlets
        if not any(row.is_same_fruit(each.center_px) for row in manual)
    )
    added = (parse_fruitlet(row.details) for row in manual)
    return msgspec.structs.replace(parsed, fruitlets=(*detected, *added))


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


@dataclass(frozen=True, slots=True, eq=False)
class CaptureContent:
    """The undecoded files of a saved capture."""

    row: Mapping[str, Any]
    """The capture's database row."""
    left: bytes
    right: bytes

    def decode_pair(self, decode: Decode = decode_raw) -> RawPair:
        """Verify and decode both images.

        Imported images may be PNG or JPEG, which `decode` must then support.

        Raises:
            ImageReadError: If a file is corrupted.
        """
        if (pixel_format := PixelFormat(self.row["pixel_format"])).is_side_by_side:
            frame = _decode_image("stereo", self.row["left_file"], self.left, decode)
            left, right = split_frame(frame, pixel_format)
            return from_columns(RawPair, {**self.row, "left": left, "right": right})
        both = (("left", self.left), ("right", self.right))
        images = {
            side: _decode_image(side, self.row[f"{side}_file"], each, decode) for side, each in both
        }
        return from_columns(RawPair, {**self.row, **images})


def read_capture(saved: SavedCapture) -> CaptureContent:
    """Read the files of a saved capture.

    Raises:
        StorageError: If a file is missing.
        ImageOffloadedError: If the images exist only on a remote.
    """
    row = read_capture_row(saved.record, saved.key)
    check_not_offloaded(saved.left, saved.right)
    try:
        left = saved.left.read_bytes()
        right = left if saved.right == saved.left else saved.right.read_bytes()
        return CaptureContent(row, left, right)
    except OSError as error:
        raise StorageError(f"Cannot read capture {saved.key}: {error}.") from error


def load_raw(saved: SavedCapture, decode: Decode = decode_raw) -> RawPair:
    """Read and decode a saved capture. See `CaptureContent.decode_pair` for `decode`."""
    return read_capture(saved).decode_pair(decode)


def _decode_image(side: str, name: str, content: bytes, decode: Decode) -> ImageU8:
    """Verify an image's bytes against the hash in its file name, then decode them."""
    if sha256(content).hexdigest() != name.partition(".")[0]:
        raise ImageReadError(
            f"The {side} image of this photo is corrupted (its checksum does not match).",
            "Import the original again, or restore it from a copy of the data folder.",
        )
    return decode(content, name)


def check_data_kind(folder: DataFolder, simulated: bool) -> None:
    """Raise StorageError if a capture would mix simulated and real data."""
    if simulated != (folder.kind is DataKind.SIMULATED):
        raise StorageError(
            f"{folder.path} is for {folder.kind} captures only.",
            "Choose another folder with --data.",
        )


def save_images(objects: Objects, raw: RawPair | SideBySideFrame) -> tuple[Path, Path]:
    """Durably save a camera's output, and return the paths of the left and right images."""
    if isinstance(raw, SideBySideFrame):
        path = objects.save(raw.content, raw.suffix)
        return path, path
    return save_image(objects, raw.left), save_image(objects, raw.right)


def save_image(objects: Objects, image: ImageU8) -> Path:
    """Durably save a raw (H, W) or (H, W, 3) image and return its path."""
    return objects.save(encode_raw(image), raw_suffix(image))


def get_camera_metadata(raw: RawPair | SideBySideFrame) -> dict[str, Any]:
    """Return the camera's metadata for a pair as capture columns."""
    if isinstance(raw, SideBySideFrame):
        stamps, serials = (raw.timestamp_ns,) * 2, (raw.serial,) * 2
    else:
        stamps = raw.left_timestamp_ns, raw.right_timestamp_ns
        serials = raw.left_serial, raw.right_serial
    return {
        "pixel_format": raw.pixel_format.value,
        "taken_at": raw.taken_at.isoformat(),
        "left_timestamp_ns": stamps[0],
        "right_timestamp_ns": stamps[1],
        "left_serial": serials[0],
        "right_serial": serials[1],
        "trigger_ordinal": raw.trigger_ordinal,
        "simulated": raw.simulated,
    }


@dataclass(frozen=True, slots=True)
class Sidecar:
    """The metadata of a capture that is stored outside the database."""

    id: EntryId
    capture: Capture
    shutter: Moment | None
    visit: Visit | None
    block: Block | None
    tree: str | None
    """The label of the expected tag's tree, if known."""
    position: Position | None = None


def build_sidecar(
    database: Database, key: EntryId, capture: Capture, shutter: Moment | None
) -> Sidecar:
    """Build a capture's sidecar, the record from which its database row can be recovered.

    It includes the visit, block and tree. Call this before the capture's row is written.
    """
    found = fetch_rows(
        database,
        "SELECT visit.block, visit.day, block.name, block.orchard, block.variety, block.season,"
        " (SELECT tree.label FROM current_cluster AS cluster JOIN tree ON tree.id = cluster.tree"
        " WHERE cluster.block = visit.block AND cluster.tag_id = ?) AS tree"
        " FROM current_visit AS visit JOIN current_block AS block ON block.id = visit.block"
        " WHERE visit.id = ?",
        capture.tag_expected,
        capture.visit,
    )
    if not found:
        return Sidecar(key, capture, shutter, None, None, None)
    row = found[0]
    visit, block = from_columns(Visit, row), from_columns(Block, row)
    return Sidecar(key, capture, shutter, visit, block, row["tree"])


def dump_sidecar(sidecar: Sidecar) -> bytes:
    """Serialize a sidecar as JSON."""
    document = {
        "schema": SIDECAR_SCHEMA,
        "id": sidecar.id,
        "capture": to_columns(sidecar.capture),
        "shutter": None if sidecar.shutter is None else _moment_to_dict(sidecar.shutter),
        "visit": None if sidecar.visit is None else to_columns(sidecar.visit),
        "block": None if sidecar.block is None else to_columns(sidecar.block),
        "tree": sidecar.tree,
        "position": None if sidecar.position is None else asdict(sidecar.position),
    }
    return json.dumps(document, indent=1).encode() + b"\n"


def _moment_to_dict(moment: Moment) -> dict[str, Any]:
    return asdict(moment) | {"utc": format_utc(moment.utc)}


def load_sidecar(content: bytes) -> Sidecar:
    """Parse a sidecar, raising ValueError if it is invalid or has a newer schema."""
    try:
        return _parse_sidecar(json.loads(content))
    except (KeyError, TypeError, AttributeError, RecursionError) as error:
        raise ValueError("not a capture sidecar") from error


def iter_sidecars(objects: Objects) -> Iterator[Sidecar]:
    """Yield all sidecars in capture order, keeping only the latest for each image pair."""
    latest: dict[tuple[str, str], Sidecar] = {}
    for sidecar in sorted(
        iter_intact_sidecars(objects),
        key=lambda each: datetime.fromisoformat(each.capture.taken_at),
    ):
        pair = sidecar.capture.left_file, sidecar.capture.right_file
        latest.pop(pair, None)
        latest[pair] = sidecar
    yield from latest.values()


def iter_intact_sidecars(objects: Objects) -> Iterator[Sidecar]:
    """Yield the sidecars whose files are intact, in arbitrary order."""
    for path in objects.iter_paths():
        if path.suffix == SIDECAR_SUFFIX and objects.is_intact(path.name):
            try:
                yield load_sidecar(path.read_bytes())
            except ValueError:
                continue


def _parse_sidecar(document: Mapping[str, Any]) -> Sidecar:
    """Build a capture's metadata sidecar from JSON; raise ValueError for another schema."""
    if document["schema"] != SIDECAR_SCHEMA:
        raise ValueError("unsupported sidecar schema")
    shutter, visit, block = document["shutter"], document["visit"], document["block"]
    position = document.get("position")  # Missing in older sidecars.
    return Sidecar(
        id=str(document["id"]),
        capture=from_columns(Capture, document["capture"]),
        shutter=None if shutter is None else from_columns(Moment, shutter),
        visit=None if visit is None else from_columns(Visit, visit),
        block=None if block is None else from_columns(Block, block),
        tree=document["tree"],
        position=None if position is None else from_columns(Position, position),
    )
