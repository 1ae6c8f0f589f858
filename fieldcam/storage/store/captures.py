"""The files of a capture: its images as the camera delivered them, and its results."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from functools import lru_cache
from hashlib import sha256
from pathlib import Path

import msgspec

from fieldcam.errors import CorruptResultError, ImageReadError, InvalidResultError, StorageError
from fieldcam.formats.images_raw import decode_raw, encode_raw, raw_suffix
from fieldcam.storage.journal.events import StoredFile
from fieldcam.storage.journal.old_formats.format2_passes import convert_old_pass
from fieldcam.storage.store.folder import DataFolder, Objects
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
from fieldcam.types.pass_results import FittedView, PassResult
from fieldcam.types.serialization import EncodedResult, parse_result

CACHED_RESULTS = 32
"""A cluster's views of a whole season."""
REPAIR_HINT = "Run `fieldcam recover` to analyze the photo again."

Decode = Callable[[bytes, str], ImageU8]
"""A function that decodes a file's content. It uses the file name in error messages."""


def check_data_kind(folder: DataFolder, simulated: bool) -> None:
    """Raise StorageError if a capture would mix simulated and real data."""
    if simulated != (folder.kind is DataKind.SIMULATED):
        raise StorageError(
            f"{folder.path} is for {folder.kind} photos only.",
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
    pass_files: tuple[bytes, ...] = ()
    """The content of `saved.phone_pass.files`."""

    def get_pass_file(self, path: Path) -> bytes:
        """Return the content of a file of a phone's pass, raising as `decode_pair` does."""
        assert self.saved.phone_pass is not None
        content = self.pass_files[self.saved.phone_pass.files.index(path)]
        return _verify("phone's", path.name, content)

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
        others = saved.phone_pass.files if saved.phone_pass else ()
        return CaptureContent(saved, left, right, tuple(path.read_bytes() for path in others))
    except OSError as error:
        raise StorageError(f"Cannot read photo {saved.key}: {error}.") from error


def load_raw(saved: SavedCapture, decode: Decode = decode_raw) -> RawPair:
    """Read and decode a saved capture. See `CaptureContent.decode_pair` for `decode`."""
    return read_capture(replace(saved, phone_pass=None)).decode_pair(decode)


def _decode_image(side: str, name: str, content: bytes, decode: Decode) -> ImageU8:
    return decode(_verify(side, name, content), name)


def _verify(side: str, name: str, content: bytes) -> bytes:
    if sha256(content).hexdigest() != name.partition(".")[0]:
        raise ImageReadError(
            f"The {side} image of this photo is corrupted (its checksum does not match).",
            "Import the original again, or restore it from a copy of the data folder.",
        )
    return content


def read_result(path: Path, pass_view: int | None = None) -> AnalysisResult:
    """Load a view's result as the analysis gave it, without the operator's corrections.

    `pass_view` is as in `Analyzed`.

    Raises:
        CorruptResultError: If the file is missing, corrupted, or of a newer version.
    """
    views = read_result_file(path).view_results
    if (pass_view or 0) >= len(views):
        raise CorruptResultError(f"The result {path.stem[:8]} lacks a photo.", REPAIR_HINT)
    return views[pass_view or 0]


def read_pass_part(
    path: Path, pass_view: int | None, of_pass: tuple[Path, ...], tag_size_mm: float
) -> FittedView:
    """Load a phone's view as a part of its pass, or raise as `read_result` does.

    Args:
        path: Its result file.
        pass_view: As in `Analyzed`.
        of_pass: The result files of all of the pass's views, which differ only in format 2.
        tag_size_mm: The true size of the tag.
    """
    read_result(path, pass_view)
    whole = read_result_file(path).whole_pass
    part = FittedView(whole, pass_view or 0) if whole else _join_views(of_pass)[path]
    return FittedView(_scale_pass(part.whole, tag_size_mm), part.view)


@lru_cache(maxsize=CACHED_RESULTS)
def _join_views(paths: tuple[Path, ...]) -> dict[Path, FittedView]:
    results = {}
    for path in paths:
        with suppress(CorruptResultError):  # That view is reported when it is asked for.
            results[path] = read_result_file(path)
    try:
        return convert_old_pass({k: one for k, one in results.items() if one.whole_pass is None})
    except msgspec.DecodeError as error:
        raise CorruptResultError("The fit of a loop cannot be read.", REPAIR_HINT) from error


_scale_pass = lru_cache(maxsize=CACHED_RESULTS)(PassResult.correct_tag_size)


@lru_cache(maxsize=CACHED_RESULTS)
def read_result_file(path: Path) -> EncodedResult:
    """Load the result of a view or a pass, raising as `read_result` does."""
    try:
        if sha256(content := path.read_bytes()).hexdigest() == path.stem:
            return parse_result(content)
    except (OSError, InvalidResultError) as error:
        raise CorruptResultError(
            f"The result {path.stem[:8]} cannot be read.", REPAIR_HINT
        ) from error
    raise CorruptResultError(f"The result {path.stem[:8]} is corrupted.", REPAIR_HINT)
