"""Stored captures: two content-addressed images, a sidecar and a database row.

The row is written last, so a capture that has one is complete.

The sidecar is an immutable, content-addressed JSON file under `objects/`. It holds the visit, day,
block, tag, tree, calibration and shutter time, so that the row can be rebuilt if the database is
lost.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import Any

from fieldcam.disk.raw_images import decode_raw, encode_raw, raw_suffix
from fieldcam.errors import ImageReadError, StorageError
from fieldcam.store.elsewhere import check_not_offloaded
from fieldcam.store.folder import DataFolder
from fieldcam.store.objects import Objects
from fieldcam.store.queries.lookups import read_capture_row
from fieldcam.store.rows.row import from_columns
from fieldcam.values import DataKind, ImageU8, RawPair, SavedCapture

Decode = Callable[[bytes, str], ImageU8]
"""A function that decodes a file's content. It uses the file name in error messages."""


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
