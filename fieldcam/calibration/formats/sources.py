"""Parsing of calibration files into documents, keyed by the camera they describe.

The format is detected from the content: CameraInfo as printed or saved by ROS 1 and ROS 2, OpenCV's
YAML or JSON, `ost.txt`, a Kalibr camchain, or a camera_calibration tarball.

YAML is assembled from parser events into plain strings, lists and mappings. Size and depth are
checked along the way, so an alias bomb is rejected before it is built and a file cannot run code.
"""

import codecs
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from fieldcam.calibration.formats.documents import CalibrationDocument
from fieldcam.calibration.formats.kalibr import convert_kalibr, is_kalibr
from fieldcam.calibration.formats.ost_text import is_ost, parse_ost
from fieldcam.calibration.formats.printed import deduplicate_printouts, unwrap_mapping
from fieldcam.calibration.formats.tarball import STEMS, SUFFIXES, read_tarball
from fieldcam.calibration.formats.yaml_entries import Entry, YamlError, parse_yaml_mappings
from fieldcam.errors import CalibrationError
from fieldcam.foreign.bounds import CALIBRATION, TARBALL
from fieldcam.foreign.files import make_size_error, open_untrusted

LEFT, RIGHT = "left", "right"
INTRINSICS, EXTRINSICS = "intrinsics", "extrinsics"
PAIRS = ({INTRINSICS, EXTRINSICS}, {LEFT, RIGHT})
"""The sets of documents that together describe a stereo camera."""
WHOLE = "camera"
"""The key of a document that describes a whole rig or an unspecified camera."""

TAR_STARTS = (b"\x1f\x8b", b"BZh", b"\xfd7zXZ")
TAR_MAGIC_AT = 257
UTF16_BOMS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
UTF16_PROBE_BYTES = 64
"""The number of leading bytes whose zeros are checked to detect UTF-16."""
AS_YAML = "Save the calibration as .yml."
AS_OPENCV = "Save M1, D1, M2, D2, R and T as OpenCV's .yml."
UNSUPPORTED_FORMATS: tuple[tuple[bytes | tuple[bytes, ...], str, str], ...] = (
    (b"<", "XML", AS_YAML),
    (b"PK\x03\x04", "a zip archive (such as NumPy's .npz)", AS_OPENCV),
    (b"MATLAB", "a MATLAB file", AS_OPENCV),
    (b"\x89HDF", "an HDF5 or MATLAB file", AS_OPENCV),
    (b"\x93NUMPY", "a NumPy array", AS_OPENCV),
    ((b"\x80\x02", b"\x80\x03", b"\x80\x04"), "a Python pickle", AS_OPENCV),
    ((b"\x89PNG", b"\xff\xd8"), "an image", "Use the calibration of the camera that took it."),
    (b"[LEFT_CAM", "a ZED camera settings file", AS_OPENCV),
)
"""The magic bytes of unsupported formats, each with a description and a hint."""

Documents = Mapping[str, CalibrationDocument]
"""Documents keyed by the camera or part that they describe."""


def open_documents(path: Path) -> Documents:
    """Parse a calibration file, tarball or folder, or raise CalibrationError."""
    if path.is_dir():
        return _parse_files(path, _read_folder(path))
    content = _read_prefix(path)
    if content.startswith(TAR_STARTS) or content[TAR_MAGIC_AT:].startswith(b"ustar"):
        return _parse_files(path, read_tarball(path).items())
    return _parse_file(path, content)


def read_serials(path: Path) -> tuple[str, str] | None:
    """Return the left and right serial number in a calibration, or None if it has none.

    Raises:
        CalibrationError: If the calibration cannot be read.
    """
    named = (document.serials() for document in open_documents(path).values())
    return next((serials for serials in named if serials is not None), None)


def read_document(path: Path) -> CalibrationDocument:
    """Read a file that holds exactly one calibration document."""
    found = tuple(open_documents(path).values())
    if len(found) != 1:
        raise CalibrationError(
            f"{path} describes {len(found)} cameras.", "Use a file that describes only one."
        )
    return found[0]


def _read_prefix(path: Path) -> bytes:
    """Read a whole text file, or the beginning of an archive."""
    with open_untrusted(path, TARBALL) as file:
        content = file.read(CALIBRATION.max_bytes + 1)
    if not content.strip():
        raise CalibrationError(f"{path} is empty.")
    return content


def _read_folder(folder: Path) -> Iterator[tuple[str, bytes]]:
    paths = (folder / f"{stem}{suffix}" for stem in STEMS for suffix in SUFFIXES)
    for path in paths:
        if path.is_file():
            yield path.name, _read_prefix(path)


def _parse_files(path: Path, texts: Iterable[tuple[str, bytes]]) -> Documents:
    """Parse files until a stereo camera is complete, since the rest may be unrelated."""
    found: dict[str, CalibrationDocument] = {}
    for name, content in texts:
        for part, document in _parse_file(path / name, content).items():
            found.setdefault(Path(name).stem if part == WHOLE else part, document)
        if any(pair <= found.keys() for pair in PAIRS):
            break
    return found


def _parse_file(path: Path, content: bytes) -> Documents:
    if len(content) > CALIBRATION.max_bytes:
        raise make_size_error(str(path), CALIBRATION)
    for start, what, hint in UNSUPPORTED_FORMATS:
        if content.lstrip().startswith(start):
            raise CalibrationError(f"{path} is {what}, not a supported calibration file.", hint)
    text = _decode_text(content)
    if is_ost(text):
        return _key_by_side(path, parse_ost(text))
    if text.startswith("%YAML"):  # OpenCV's `%YAML:1.0` is not valid YAML.
        text = text.partition("\n")[2]
    try:
        mappings = parse_yaml_mappings(text)
    except YamlError as error:
        raise CalibrationError(f"{path} {error}.") from error
    document = CalibrationDocument(path, deduplicate_printouts(path, mappings))
    if is_kalibr(document):
        return {WHOLE: convert_kalibr(document)}
    return {WHOLE: CalibrationDocument(path, unwrap_mapping(document.entries))}


def _decode_text(content: bytes) -> str:
    """Decode UTF-8 or UTF-16 (written by PowerShell's `>`), replacing invalid bytes."""
    if content.startswith(UTF16_BOMS):
        return content.decode("utf-16", errors="replace")
    for begin, code in ((1, "utf-16-le"), (0, "utf-16-be")):
        if content[:UTF16_PROBE_BYTES] and not any(content[begin:UTF16_PROBE_BYTES:2]):
            return content.decode(code, errors="replace")
    return content.decode("utf-8-sig", errors="replace")


def _key_by_side(path: Path, cameras: Mapping[str, dict[str, Entry]]) -> Documents:
    """Key the documents by side, or as `WHOLE` if there is only one."""
    if len(cameras) == 1:
        return {WHOLE: CalibrationDocument(path, next(iter(cameras.values())))}
    found = {}
    for name, entries in cameras.items():
        side = next((side for side in (LEFT, RIGHT) if side in name.lower()), name)
        found[side] = CalibrationDocument(path, entries)
    return found
