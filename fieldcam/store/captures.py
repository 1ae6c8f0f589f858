"""Stored captures: two content-addressed images, a sidecar and a database row.

The row is written last, so a capture that has one is complete.

The sidecar is an immutable, content-addressed JSON file under `objects/`. It holds the visit, day,
block, tag, tree, calibration and shutter time, so that the row can be rebuilt if the database is
lost.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict, dataclass
from datetime import datetime
from hashlib import sha256
from pathlib import Path
from typing import Any

from sqlite_utils import Database

from fieldcam.errors import ImageReadError, StorageError
from fieldcam.io.images_raw import decode_raw, encode_raw, raw_suffix
from fieldcam.store.connection import fetch_rows
from fieldcam.store.folder import SIDECAR_SUFFIX, DataFolder, Objects, check_not_offloaded
from fieldcam.store.queries.captures import read_capture_row
from fieldcam.store.rows.base import Moment, format_utc, from_columns, to_columns
from fieldcam.store.rows.orchard import Block
from fieldcam.store.rows.walk import Capture, Visit
from fieldcam.types import DataKind, EntryId, ImageU8, Position, RawPair, SavedCapture

Decode = Callable[[bytes, str], ImageU8]
"""A function that decodes a file's content. It uses the file name in error messages."""
SIDECAR_SCHEMA = 1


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
        return CaptureContent(row, saved.left.read_bytes(), saved.right.read_bytes())
    except OSError as error:
        raise StorageError(f"Cannot read capture {saved.key}: {error}.") from error


def load_raw(saved: SavedCapture, decode: Decode = decode_raw) -> RawPair:
    """Read and decode a saved capture. See `CaptureContent.decode_pair` for `decode`."""
    return read_capture(saved).decode_pair(decode)


def _decode_image(side: str, name: str, content: bytes, decode: Decode) -> ImageU8:
    """Verify an image's bytes against the hash in its file name, then decode them."""
    if sha256(content).hexdigest() != name.partition(".")[0]:
        raise ImageReadError(
            f"The {side} image of this photo is corrupted: its checksum does not match.",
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


def save_image(objects: Objects, image: ImageU8) -> Path:
    """Durably save a raw (H, W) or (H, W, 3) image and return its path."""
    return objects.save(encode_raw(image), raw_suffix(image))


def get_camera_metadata(raw: RawPair) -> dict[str, Any]:
    """Return the camera's metadata for a pair as capture columns."""
    return {
        "pixel_format": raw.pixel_format.value,
        "taken_at": raw.taken_at.isoformat(),
        "left_timestamp_ns": raw.left_timestamp_ns,
        "right_timestamp_ns": raw.right_timestamp_ns,
        "left_serial": raw.left_serial,
        "right_serial": raw.right_serial,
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
