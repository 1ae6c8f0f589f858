"""Parsing of calibration files into documents, keyed by the camera they describe.

The format is detected from the content: CameraInfo as printed or saved by ROS 1 and ROS 2, OpenCV's
YAML or JSON, `ost.txt`, a Kalibr camchain, a camera_calibration tarball, or the factory
calibration of a ZED or OAK camera.

PyYAML's base loader makes only strings, lists and mappings, so a file cannot run code. Each
document's size and depth are checked first, so an alias bomb is rejected before it is built.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

import yaml

from fieldcam._util.limits import (
    CALIBRATION,
    MAX_YAML_DEPTH,
    MAX_YAML_PARTS,
    TARBALL,
    make_size_error,
    open_untrusted,
)
from fieldcam._util.text import decode_text
from fieldcam.errors import CalibrationError
from fieldcam.vision.calibration.formats.document import (
    CALIBRATION_NAMES,
    SUPPORTED_FORMATS,
    SWAPPED,
    CalibrationDocument,
)
from fieldcam.vision.calibration.formats.factory import ZED_SECTION, convert_factory, parse_zed
from fieldcam.vision.calibration.formats.lenses import convert_kalibr, is_kalibr
from fieldcam.vision.calibration.formats.tarball import STEMS, SUFFIXES, read_tarball

LOADER = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
"""The C loader is ten times faster if PyYAML was built with libyaml."""
Entry = str | list["Entry"] | dict[str, "Entry"]
OST_SECTION = re.compile(r"\[([^\[\]]{1,200})\]")
OST_KEYS = {
    "width": "image_width",
    "height": "image_height",
    "camera matrix": "camera_matrix",
    "distortion": "distortion_coefficients",
    "rectification": "rectification_matrix",
    "projection": "projection_matrix",
}
"""The CameraInfo key for each `ost.txt` heading."""
VOLATILE_KEYS = ("header",)
"""The entries that may differ between printouts of the same CameraInfo."""
LEFT, RIGHT = "left", "right"
INTRINSICS, EXTRINSICS = "intrinsics", "extrinsics"
WHOLE = "camera"
"""The key of a document that describes a whole rig or an unspecified camera."""
TAR_STARTS = (b"\x1f\x8b", b"BZh", b"\xfd7zXZ")
TAR_MAGIC_AT = 257
AS_YAML = "Save the calibration as .yml."
AS_OPENCV = "Save M1, D1, M2, D2, R and T in OpenCV's .yml format."
UNSUPPORTED_FORMATS: tuple[tuple[bytes | tuple[bytes, ...], str, str], ...] = (
    (b"<", "XML", AS_YAML),
    (b"PK\x03\x04", "a zip archive (such as NumPy's .npz)", AS_OPENCV),
    (b"MATLAB", "a MATLAB file", AS_OPENCV),
    (b"\x89HDF", "an HDF5 or MATLAB file", AS_OPENCV),
    (b"\x93NUMPY", "a NumPy array", AS_OPENCV),
    ((b"\x80\x02", b"\x80\x03", b"\x80\x04"), "a Python pickle", AS_OPENCV),
    ((b"\x89PNG", b"\xff\xd8"), "an image", "Use the calibration of the camera that took it."),
)
"""The magic bytes of unsupported formats, each with a description and a hint."""
Documents = Mapping[str, CalibrationDocument]
"""Documents keyed by the camera or part that they describe."""


class YamlError(Exception):
    """YAML input is invalid. The message follows the file name, as in `is not valid YAML`."""


def parse_yaml_mappings(text: str) -> list[dict[str, Entry]]:
    """Return the one or more mapping documents of a YAML stream.

    Errors after a complete document are ignored, because an interrupted printout can end anywhere.
    """
    found: list[dict[str, Entry]] = []
    try:
        for document in _parse_documents(text):
            if isinstance(document, dict):
                found.append(document)
            elif not found:
                raise YamlError("is not a calibration file: it has no named entries")
    except (yaml.YAMLError, ValueError, OverflowError, RecursionError) as error:
        if not found:
            raise YamlError("is not valid YAML") from error
    if not found:
        raise YamlError("is not a calibration file: it has no named entries")
    return found


def _parse_documents(text: str) -> Iterator[Entry]:
    """Yield each YAML document as nested dicts, lists and strings, within size limits."""
    documents = yaml.load_all(text, Loader=LOADER)
    parts = 0
    parts_by_anchor: dict[str | None, int] = {}
    open_collections: list[tuple[str | None, int]] = []  # Each one's anchor and first part.
    for event in yaml.parse(text, Loader=LOADER):
        match event:
            case yaml.ScalarEvent():
                parts += 1
            case yaml.AliasEvent():
                parts += parts_by_anchor.get(event.anchor, 1)
            case yaml.CollectionStartEvent():
                open_collections.append((event.anchor, parts))
                parts += 1
            case yaml.CollectionEndEvent():
                anchor, first_part = open_collections.pop()
                parts_by_anchor[anchor] = parts - first_part
            case yaml.DocumentEndEvent():
                yield next(documents)
                parts = 0
        if len(open_collections) > MAX_YAML_DEPTH:
            raise YamlError("is nested too deeply for a calibration")
        if parts > MAX_YAML_PARTS:
            raise YamlError("has too many entries for a calibration")


def is_ost(text: str) -> bool:
    """Return whether text is an `ost.txt` from ROS's camera_calibration."""
    return OST_SECTION.search(text) is not None and "camera matrix" in text and "width" in text


def parse_ost(text: str) -> dict[str, dict[str, Entry]]:
    """Parse `ost.txt` into CameraInfo entries by section, such as `narrow_stereo/right`."""
    image: dict[str, Entry] = {}
    cameras: dict[str, dict[str, Entry]] = {}
    section = image
    name = ""
    for line in text.splitlines():
        stripped = line.strip()
        if match := OST_SECTION.fullmatch(stripped):
            if match[1] == "image":  # Occurs once per camera.
                section = image = {}
            else:
                section = cameras[match[1]] = image.copy()
            name = ""
        elif stripped.lower() in OST_KEYS:
            name = OST_KEYS[stripped.lower()]
        elif name and stripped and not stripped.startswith("#"):
            known = section.get(name)
            section[name] = [*(known if isinstance(known, list) else []), *stripped.split()]
    return cameras


def deduplicate_printouts(path: Path, mappings: list[dict[str, Entry]]) -> dict[str, Entry]:
    """Return the first of several CameraInfo messages that ROS printed into one file.

    Without `-n 1`, ROS prints the same camera repeatedly, and the last message may be truncated.

    Raises:
        CalibrationError: If the messages describe different cameras.
    """
    first, *others = (
        {name: entry for name, entry in mapping.items() if name not in VOLATILE_KEYS}
        for mapping in mappings
    )
    if others and _is_truncated(others[-1], first):
        others.pop()
    if any(other != first for other in others):
        raise CalibrationError(
            f"{path} describes several different cameras.",
            "Save each camera in its own file, left.yml and right.yml.",
        )
    return mappings[0]


def unwrap_mapping(mapping: Mapping[str, object]) -> Mapping[str, object]:
    """Return the only nested mapping, such as `camera_info`, if all other entries are text."""
    inner = [entry for entry in mapping.values() if not isinstance(entry, str)]
    if len(inner) == 1 and isinstance(inner[0], dict) and "data" not in inner[0]:
        return inner[0]
    return mapping


def _is_truncated(last: Mapping[str, Entry], whole: Mapping[str, Entry]) -> bool:
    """Return whether the mapping `last` is a copy of `whole` that may be cut off early."""
    names = list(whole)[: len(last)]
    same = all(last.get(name) == whole[name] for name in names[:-1])
    if list(last) != names or not same:
        return False
    return len(last) < len(whole) or last == whole or _is_prefix(last[names[-1]], whole[names[-1]])


def _is_prefix(cut: Entry, whole: Entry) -> bool:
    """Return whether an entry could be a prefix of another. A truncated key parses as text."""
    if isinstance(cut, str):
        texts = [whole] if isinstance(whole, str) else list(whole)
        return any(isinstance(text, str) and text.startswith(cut) for text in texts)
    if isinstance(cut, dict) and isinstance(whole, dict):
        return _is_truncated(cut, whole)
    return isinstance(whole, list) and cut == whole[: len(cut)]


PAIRS = ({INTRINSICS, EXTRINSICS}, {LEFT, RIGHT})
"""The sets of documents that together describe a stereo camera."""


def open_documents(path: Path, size_px: tuple[int, int] | None = None) -> Documents:
    """Parse a calibration file, tarball or folder, or raise CalibrationError.

    A factory calibration is read for images of `size_px`, by default its usual resolution.
    """
    if path.is_dir():
        own = path / CALIBRATION_NAMES[0]
        with suppress(CalibrationError):  # A file of that name may be another program's.
            if own.is_file() and read_document(own).has(SWAPPED):  # No other format says this.
                return open_documents(own)
        return _parse_files(path, _read_folder(path))
    content = _read_prefix(path)
    if content.startswith(TAR_STARTS) or content[TAR_MAGIC_AT:].startswith(b"ustar"):
        return _parse_files(path, read_tarball(path).items())
    return _parse_file(path, content, size_px)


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
    """Yield the name and content of each file with a known calibration file name."""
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


def _parse_file(path: Path, content: bytes, size_px: tuple[int, int] | None = None) -> Documents:
    """Parse one calibration file's bytes into documents keyed by side or `WHOLE`."""
    if len(content) > CALIBRATION.max_bytes:
        raise make_size_error(str(path), CALIBRATION)
    for start, what, hint in UNSUPPORTED_FORMATS:
        if content.lstrip().startswith(start):
            raise CalibrationError(
                f"{path} is {what}, not a supported calibration file.",
                f"{SUPPORTED_FORMATS} {hint}",
            )
    text = decode_text(content)
    if ZED_SECTION.search(text):
        return {WHOLE: convert_factory(parse_zed(path, text), size_px)}
    if is_ost(text):
        return _key_by_side(path, parse_ost(text))
    text = re.sub(r"(?m)^%YAML[^\r\n]*", "", text)  # OpenCV's `%YAML:1.0` is not valid YAML.
    try:
        mappings = parse_yaml_mappings(text)
    except YamlError as error:
        raise CalibrationError(f"{path} {error}.", SUPPORTED_FORMATS) from error
    document = CalibrationDocument(path, deduplicate_printouts(path, mappings))
    if is_kalibr(document):
        return {WHOLE: convert_kalibr(document)}
    document = convert_factory(document, size_px)
    return {WHOLE: CalibrationDocument(path, unwrap_mapping(document.entries))}


def _key_by_side(path: Path, cameras: Mapping[str, dict[str, Entry]]) -> Documents:
    """Key the documents by side, or as `WHOLE` if there is only one."""
    if len(cameras) == 1:
        return {WHOLE: CalibrationDocument(path, next(iter(cameras.values())))}
    found = {}
    for name, entries in cameras.items():
        side = next((side for side in (LEFT, RIGHT) if side in name.lower()), name)
        found[side] = CalibrationDocument(path, entries)
    return found
