"""The files of a capture: its images as the camera delivered them, and its results."""

from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from functools import lru_cache
from hashlib import sha256
from pathlib import Path

from fieldcam.errors import CorruptResultError, ImageReadError, InvalidResultError, StorageError
from fieldcam.io.images_raw import decode_raw, encode_raw, raw_suffix
from fieldcam.journal.events import StoredFile
from fieldcam.store.folder import DataFolder, Objects
from fieldcam.types import (
    AnalysisResult,
    DataKind,
    Exposure,
    ImageU8,
    RawPair,
    SavedCapture,
    SideBySideFrame,
)
from fieldcam.types.images import split_frame
from fieldcam.types.serialization import load_result

CACHED_RESULTS = 32
"""A cluster's views of a whole season."""

Decode = Callable[[bytes, str], ImageU8]
"""A function that decodes a file's content. It uses the file name in error messages."""


def check_data_kind(folder: DataFolder, simulated: bool) -> None:
    """Raise StorageError if a capture would mix simulated and real data."""
    if simulated != (folder.kind is DataKind.SIMULATED):
        raise StorageError(
            f"{folder.path} is for {folder.kind} captures only.",
            "Choose another folder with --data.",
        )


def save_file(objects: Objects, content: bytes, suffix: str) -> StoredFile:
    """Durably save a file, and return the reference for an event."""
    return StoredFile(objects.save(content, suffix).name, len(content))


def save_images(objects: Objects, raw: RawPair | SideBySideFrame) -> tuple[StoredFile, StoredFile]:
    """Durably save a camera's output, and return the left and the right file."""
    if isinstance(raw, SideBySideFrame):
        frame = save_file(objects, raw.content, raw.suffix)
        return frame, frame
    left = save_file(objects, encode_raw(raw.left), raw_suffix(raw.left))
    return left, save_file(objects, encode_raw(raw.right), raw_suffix(raw.right))


def get_exposure(raw: RawPair | SideBySideFrame) -> Exposure:
    """Return what the camera reported about a pair."""
    if isinstance(raw, SideBySideFrame):
        stamps = (raw.timestamp_ns, raw.timestamp_ns)
        serials = (raw.serial, raw.serial)
    else:
        stamps = raw.left_timestamp_ns, raw.right_timestamp_ns
        serials = raw.left_serial, raw.right_serial
    when = raw.pixel_format, raw.taken_at
    return Exposure(*when, *stamps, *serials, raw.trigger_ordinal, raw.simulated)


@dataclass(frozen=True, slots=True, eq=False)
class CaptureContent:
    """The undecoded images of a saved capture."""

    saved: SavedCapture
    left: bytes
    right: bytes
    pass_images: tuple[bytes, ...] = ()
    """Those of `saved.phone_pass`."""

    def decode_pass(self, decode: Decode) -> list[ImageU8]:
        """Verify and decode the frames of a phone's pass, raising as `decode_pair` does."""
        frames = self.saved.phone_pass.frames if self.saved.phone_pass else ()
        return [
            _decode_image("phone's", frame.image.name, content, decode)
            for frame, content in zip(frames, self.pass_images, strict=True)
        ]

    def decode_pair(self, decode: Decode = decode_raw) -> RawPair:
        """Verify and decode both images.

        Imported images may be PNG or JPEG, which `decode` must then support.

        Raises:
            ImageReadError: If a file is corrupted.
        """
        saved = self.saved
        exposure = self.saved.exposure
        if exposure.pixel_format.is_side_by_side:
            frame = _decode_image("stereo", saved.left.name, self.left, decode)
            left, right = split_frame(frame, exposure.pixel_format)
        else:
            left = _decode_image("left", saved.left.name, self.left, decode)
            right = _decode_image("right", saved.right.name, self.right, decode)
        return RawPair(left, right, **asdict(exposure))


def read_capture(saved: SavedCapture) -> CaptureContent:
    """Read the images of a saved capture, raising StorageError if one is missing."""
    try:
        left = saved.left.read_bytes()
        right = left if saved.right == saved.left else saved.right.read_bytes()
        frames = saved.phone_pass.frames if saved.phone_pass else ()
        return CaptureContent(saved, left, right, tuple(e.image.read_bytes() for e in frames))
    except OSError as error:
        raise StorageError(f"Cannot read capture {saved.key}: {error}.") from error


def load_raw(saved: SavedCapture, decode: Decode = decode_raw) -> RawPair:
    """Read and decode a saved capture. See `CaptureContent.decode_pair` for `decode`."""
    return read_capture(replace(saved, phone_pass=None)).decode_pair(decode)


def _decode_image(side: str, name: str, content: bytes, decode: Decode) -> ImageU8:
    if sha256(content).hexdigest() != name.partition(".")[0]:
        raise ImageReadError(
            f"The {side} image of this photo is corrupted (its checksum does not match).",
            "Import the original again, or restore it from a copy of the data folder.",
        )
    return decode(content, name)


@lru_cache(maxsize=CACHED_RESULTS)
def read_result(path: Path) -> AnalysisResult:
    """Load a stored result as the analysis gave it, without the operator's corrections.

    Raises:
        CorruptResultError: If the file is missing, corrupted, or of a newer version.
    """
    hint = "Run `fieldcam recover` to analyze the photo again."
    try:
        if sha256(content := path.read_bytes()).hexdigest() == path.stem:
            return load_result(content)
    except (OSError, InvalidResultError) as error:
        raise CorruptResultError(f"The result {path.stem[:8]} cannot be read.", hint) from error
    raise CorruptResultError(f"The result {path.stem[:8]} is corrupted.", hint)
