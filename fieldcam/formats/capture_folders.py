"""Discovery of stereo pairs in folders of captures or calibration board images.

fieldcam's layout is `DIR/<YYYY-MM-DD>/<tag>_<n>_left.png` and `..._right.png`, where n is the view
number. A side-by-side frame is named `<tag>_<n>.png`, and is both the left and the right file of
its pair. `calibration.yml` is in the day's folder or in DIR.

The authors' layout is `DIR/<tag>_<YYYY-MM-DD-HH-MM-SS>/COLOR/*LEFT*.png`, with RIGHT in place of
LEFT for the other image. Calibrations are named `<YYYY_MM_DD>.yml`, in DIR or in DIR/camera_info.

In a folder of board images, the two names of a pair differ only in the side, or are equal in a left
and a right subfolder. An optional `head.json` holds `left_serial` and `right_serial`.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date, datetime, time, timedelta
from itertools import starmap
from pathlib import Path

import msgspec

from fieldcam._util.limits import RIG_FILE, read_untrusted
from fieldcam._util.paths import ACCESS_HINT, is_present
from fieldcam._util.text import decode_text, format_count
from fieldcam.errors import InputError
from fieldcam.types import HIGHEST_TAG_ID
from fieldcam.vision.calibration.formats.document import CALIBRATION_NAMES

DAY_FOLDER = re.compile(r"[12]\d{3}-\d{2}-\d{2}", re.ASCII)
VIEW_FILE = re.compile(r"(\d{1,6})_0*([1-9]\d{0,5})(?:_(left|right))?", re.ASCII | re.IGNORECASE)
RECORDING_FOLDER = re.compile(r"(\d{1,6})_([12]\d{3}(?:-\d{2}){5})", re.ASCII)
DATED_CALIBRATION = re.compile(r"\d{4}_\d{2}_\d{2}", re.ASCII)
IMAGE_SUFFIXES = frozenset({".png", ".jpg", ".jpeg", ".tif", ".tiff", ".pgm", ".ppm"})
CALIBRATION_FOLDER = "camera_info"
DAY_STARTS_AT_HOUR = 4
"""The authors recorded at night, so earlier hours belong to the previous day."""
SIDES = ("left", "right")
_SEPARATORS = "_-. *"
PAIR_LAYOUT_HINT = (
    "Expected <n>_left.png and <n>_right.png, or the same file names in folders named"
    " left and right. If each image holds both sides, add --side-by-side."
)
IMAGE_SUBFOLDER = "data"
"""The subfolder of each camera's folder in robotics data sets."""
SERIALS_FILE_NAME = "head.json"


@dataclass(frozen=True, slots=True, order=True)
class CaptureFile:
    """The files of one stereo pair."""

    day: date
    tag_id: int
    view: int
    """The number of the pair for its tag and day, starting at 1."""
    left: Path
    right: Path
    calibration: Path | None
    """None if the folder has no calibration for that day."""
    taken_at: datetime | None = None
    """The recording's own timestamp, or None if only the day is known."""

    @property
    def local_time(self) -> datetime:
        """The capture time, or midnight if only the day is known."""
        return (self.taken_at or datetime.combine(self.day, time())).astimezone()

    @property
    def obstacle(self) -> str:
        """Why the pair cannot be imported (invalid tag or no calibration), or an empty string."""
        if self.tag_id > HIGHEST_TAG_ID:
            return f"Tag {self.tag_id} does not exist: the highest ID is {HIGHEST_TAG_ID}."
        if self.calibration:
            return ""
        missing = f"There is no calibration for {self.day}"
        return f"{missing}. Put {CALIBRATION_NAMES[0]} in the folder being imported."


@dataclass(frozen=True, slots=True, order=True)
class FolderProblem:
    """A file or folder that does not fit the layout, with an explanation."""

    path: Path
    text: str


@dataclass(frozen=True, slots=True)
class CaptureFolder:
    """The captures and problems found in a folder."""

    captures: tuple[CaptureFile, ...]
    """Sorted by day, tag and view."""
    problems: tuple[FolderProblem, ...]


Found = Iterator[CaptureFile | FolderProblem]


def read_capture_folder(folder: Path) -> CaptureFolder:
    """Find all captures in a folder. Unexpected files are reported, not rejected."""
    if not folder.is_dir():
        raise InputError(
            f"The folder {folder} does not exist.", "Specify the folder that contains the photos."
        )
    try:
        found = list(_read_members(folder))
    except OSError as error:
        raise InputError(
            f"Cannot read {error.filename or folder}: {error.strerror}.", ACCESS_HINT
        ) from error
    captures = sorted(item for item in found if isinstance(item, CaptureFile))
    problems = sorted(item for item in found if isinstance(item, FolderProblem))
    if not captures:
        raise InputError(
            f"{folder} contains no photos.",
            "Expected <YYYY-MM-DD>/<tag>_<n>_left.png and _right.png.",
        )
    return CaptureFolder(tuple(captures), tuple(problems))


def list_visible(folder: Path) -> list[Path]:
    """Return a folder's entries sorted by name, without hidden ones."""
    return sorted(path for path in folder.iterdir() if not path.name.startswith("."))


def is_image(path: Path) -> bool:
    """Return whether a path is a file with an image suffix."""
    return path.suffix.lower() in IMAGE_SUFFIXES and is_present(path) and path.is_file()


def pair_images[Shared](
    images: Iterable[tuple[Shared, str, Path]],
) -> tuple[list[tuple[Shared, Path, Path]], list[FolderProblem]]:
    """Pair left and right images by their shared key.

    Each image is given as its key, its side (`left` or `right`) and its path.

    Returns:
        The (key, left path, right path) of each pair, and a problem for each duplicate or unpaired
        image.
    """
    by_key: dict[Shared, dict[str, Path]] = {}
    problems = []
    for shared, side, path in images:
        first = by_key.setdefault(shared, {}).setdefault(side, path)
        if first is not path:
            text = f"{path.name} and {first.name} are images of the same photo."
            problems.append(FolderProblem(path, text))
    for sides in by_key.values():
        if len(sides) == 1:
            (path,) = sides.values()
            text = f"{path.name} has no matching image from the other camera."
            problems.append(FolderProblem(path, text))
    both = ((shared, sides) for shared, sides in by_key.items() if len(sides) == 2)
    return [(shared, sides["left"], sides["right"]) for shared, sides in both], problems


def _read_members(folder: Path) -> Found:
    """Yield the captures in a folder's day and recording subfolders, and any problems."""
    recordings = []
    for path in list_visible(folder):
        if not path.is_dir():
            if not (_is_sidecar(path) or DATED_CALIBRATION.fullmatch(path.stem)):
                yield FolderProblem(path, f"{path.name} does not belong to any photo.")
        elif DAY_FOLDER.fullmatch(path.name):
            if day := _parse_time(path.name, "%Y-%m-%d"):
                yield from _read_day(path, day.date(), find_calibration(path, folder))
            else:
                yield FolderProblem(path, f"{path.name} is not a valid date.")
        elif match := RECORDING_FOLDER.fullmatch(path.name):
            if started := _parse_time(match[2], "%Y-%m-%d-%H-%M-%S"):
                recordings.append((started, int(match[1]), path))
            else:
                yield FolderProblem(path, f"{path.name} does not contain a valid time.")
        elif path.name != CALIBRATION_FOLDER:
            yield FolderProblem(
                path, f"{path.name} is neither a day folder nor a recording folder."
            )
    yield from _read_recordings(folder, recordings)


def _parse_time(text: str, pattern: str) -> datetime | None:
    """Parse text with a `strptime` pattern, or return None if it does not match."""
    with suppress(ValueError):
        return datetime.strptime(text, pattern)
    return None


def _is_sidecar(path: Path) -> bool:
    return path.name in CALIBRATION_NAMES


def find_calibration(*folders: Path) -> Path | None:
    """Return the calibration file in the first of some folders that has one."""
    candidates = (folder / name for folder in folders for name in CALIBRATION_NAMES)
    return next((path for path in candidates if is_present(path) and path.is_file()), None)


def _read_day(folder: Path, day: date, calibration: Path | None) -> Found:
    """Yield a day folder's `<tag>_<n>_left` and `_right` image pairs, and any problems."""
    images = []
    for path in list_visible(folder):
        match = VIEW_FILE.fullmatch(path.stem)
        if match and is_image(path):
            sides = SIDES if match[3] is None else (match[3].lower(),)
            images += [((int(match[1]), int(match[2])), side, path) for side in sides]
        elif not _is_sidecar(path):
            yield FolderProblem(
                path,
                f"{path.name} is not named <tag>_<n>_left or <tag>_<n>_right, with n from 1.",
            )
    pairs, problems = pair_images(images)
    yield from problems
    for (tag_id, view), left, right in pairs:
        yield CaptureFile(day, tag_id, view, left, right, calibration)


def _read_recordings(folder: Path, recordings: Iterable[tuple[datetime, int, Path]]) -> Found:
    """Yield the captures and problems of recording folders, numbering views by time.

    Each of `recordings` is a (start time, tag ID, folder) tuple.
    """
    views: Counter[tuple[date, int]] = Counter()
    calibrations = _dated_calibrations(folder)
    for started, tag_id, path in sorted(recordings):
        day = recording_day(started)
        calibration = calibrations.get(day) or find_calibration(folder)
        for item in _read_recording(path, day, tag_id, calibration):
            if isinstance(item, CaptureFile):
                views[day, tag_id] += 1
                item = replace(item, view=views[day, tag_id], taken_at=started)
            yield item


def recording_day(started: datetime) -> date:
    """Return the working day of a time, where days begin at `DAY_STARTS_AT_HOUR`."""
    return (started - timedelta(hours=DAY_STARTS_AT_HOUR)).date()


def _dated_calibrations(folder: Path) -> dict[date, Path]:
    """Return calibrations by day, preferring the folder's own to those in camera_info."""
    named = (
        (_parse_time(path.stem, "%Y_%m_%d"), path)
        for directory in (folder / CALIBRATION_FOLDER, folder)
        if directory.is_dir()
        for path in list_visible(directory)
        if path.match("*.y*ml") and DATED_CALIBRATION.fullmatch(path.stem)
    )
    return {day.date(): path for day, path in named if day}


def _read_recording(folder: Path, day: date, tag_id: int, calibration: Path | None) -> Found:
    """Yield the image pairs in a recording's COLOR subfolder, and any problems."""
    color = folder / "COLOR"
    found = [path for path in list_visible(color) if is_image(path)] if color.is_dir() else []
    if not found:
        yield FolderProblem(folder, f"{folder.name} has no images in COLOR.")
    images = []
    for path in found:
        if "LEFT" in path.name:
            images.append((path.name.replace("LEFT", "RIGHT"), "left", path))
        elif "RIGHT" in path.name:
            images.append((path.name, "right", path))
        else:
            yield FolderProblem(path, f"{path.name} is neither a LEFT nor a RIGHT image.")
    pairs, problems = pair_images(images)
    yield from problems
    for _, left, right in pairs:
        yield CaptureFile(day, tag_id, 0, left, right, calibration)


@dataclass(frozen=True, slots=True)
class Naming:
    """A naming scheme that distinguishes left from right images."""

    pattern: re.Pattern[str]
    """A pattern whose named group matches the side."""
    sides: Mapping[str, str]
    """The side for each lowercase match of that group."""

    def parse(self, stem: str) -> tuple[str, str] | None:
        """Return the pair name and the side in a file stem, or None if it has no side."""
        found = list(self.pattern.finditer(stem))
        if not found:
            return None
        last = found[-1]
        shared = f"{stem[: last.start()]}*{stem[last.end() :]}".strip(_SEPARATORS)
        # A name like `LEFT.JPG` leaves nothing, so it is the only pair.
        return shared or "pair", self.sides[last["eye"].lower()]


LEFT_RIGHT_NAMING = Naming(
    # Do not match inside a word such as "bright", but do match camel case such as camLeft.
    re.compile(
        r"(?:(?<![A-Za-z])(?=(?i:left|right))|(?<=[a-z])(?=L|R))"
        r"(?P<eye>(?i:left|right))(?![a-z])"
    ),
    {"left": "left", "right": "right"},
)
"""1_left, left01, LEFT, 12-Right, camLeft."""
NAMINGS = (
    LEFT_RIGHT_NAMING,
    Naming(
        re.compile(r"(?<![A-Za-z])(?i:camera|cam|image|img|im)[_-]?(?P<eye>[01])(?!\d)"),
        {"0": "left", "1": "right"},
    ),
    Naming(
        re.compile(r"(?<![A-Za-z])(?i:camera|cam)[_-]?(?P<eye>[12])(?!\d)"),
        {"1": "left", "2": "right"},
    ),
    Naming(re.compile(r"(?<![A-Za-z])(?P<eye>[LlRr])(?![A-Za-z])"), {"l": "left", "r": "right"}),
)
"""The supported schemes, in order of precedence."""


@dataclass(frozen=True, slots=True)
class PairPaths:
    """The two images of one exposure."""

    name: str
    left: Path
    right: Path


@dataclass(frozen=True, slots=True)
class PairFolder:
    """The pairs and problems found in a folder."""

    pairs: tuple[PairPaths, ...]
    """The pairs in natural sort order."""
    problems: tuple[FolderProblem, ...]


def read_pair_folder(
    folder: Path, namings: Sequence[Naming] = NAMINGS, side_by_side: bool = False
) -> PairFolder:
    """Find all untagged pairs in a folder. Unexpected files are reported, not rejected.

    With `side_by_side`, every image is a pair.
    """
    if not folder.is_dir():
        raise InputError(
            f"The folder {folder} does not exist.", "Specify the folder that contains the pairs."
        )
    try:
        if side_by_side:
            named = [[(path.name, side, path) for path in _list_images(folder) for side in SIDES]]
        else:
            named = [list(_find_images(folder, naming)) for naming in namings]
    except OSError as error:
        raise InputError(f"Cannot read {folder}: {error.strerror}.") from error
    images = max(named, key=_score_naming)
    found, problems = pair_images(images)
    pairs = sorted(starmap(PairPaths, found), key=_natural_key)
    if not pairs:
        reason = _explain_no_pairs(Counter(side for _, side, _ in images))
        raise InputError(f"{folder} contains {reason}.", PAIR_LAYOUT_HINT)
    return PairFolder(tuple(pairs), tuple(sorted(problems)))


Image = tuple[str, str, Path]
"""An image's pair name, side and path."""


def _explain_no_pairs(images: Counter[str]) -> str:
    """Explain why there are no pairs, given the number of images per side."""
    if not images:
        return "no pairs"
    if len(images) == len(SIDES):
        return "left and right images, but none with matching names"
    (side,) = images
    other = next(other for other in SIDES if other != side)
    return f"{format_count(images[side], 'image')} from the {side} camera and none from the {other}"


def _score_naming(images: list[Image]) -> tuple[int, int]:
    """Score a naming scheme by its complete pairs, and then by its recognized images."""
    names = [{name for name, image_side, _ in images if image_side == side} for side in SIDES]
    return len(names[0] & names[1]), len(images)


def _find_images(folder: Path, naming: Naming) -> Iterator[Image]:
    """Yield (pair name, side, path) for each image that fits a left/right naming scheme.

    The side comes from the file name, or from left and right subfolders.
    """
    members = list_visible(folder)
    folders = {
        parsed[1]: path for path in members if path.is_dir() if (parsed := naming.parse(path.name))
    }
    if len(folders) < len(SIDES):
        for path in members:
            if is_image(path) and (parsed := naming.parse(path.stem)):
                yield *parsed, path
    for side, path in folders.items():
        yield from (
            (_get_pair_name(naming, image, side), side, image) for image in _list_images(path)
        )


def _get_pair_name(naming: Naming, path: Path, side: str) -> str:
    """Return the pair name, removing a repeated side as in left/left01.jpg."""
    parsed = naming.parse(path.stem)
    return parsed[0] if parsed is not None and parsed[1] == side else path.stem


def _list_images(folder: Path) -> list[Path]:
    inner = folder / IMAGE_SUBFOLDER
    found = [path for path in list_visible(folder) if is_image(path)]
    return found or (
        [path for path in list_visible(inner) if is_image(path)] if inner.is_dir() else []
    )


def _natural_key(pair: PairPaths) -> tuple[list[tuple[int, str]], str]:
    """Return a natural sort key, so that 10 follows 9."""
    parts = re.findall(r"\d+|\D+", pair.name)
    return [(int(part), "") if part.isdecimal() else (-1, part) for part in parts], pair.name


class _Serials(msgspec.Struct):
    left_serial: str
    right_serial: str


def encode_rig_serials(serials: tuple[str, str]) -> bytes:
    """Encode the left and right serial numbers as the content of `head.json`."""
    return msgspec.json.encode(_Serials(*serials)) + b"\n"


def read_rig_serials(folder: Path) -> tuple[str, str] | None:
    """Read the left and right serial numbers, or return None if there is no `head.json`."""
    path = folder / SERIALS_FILE_NAME
    if not is_present(path):
        return None
    try:
        serials = msgspec.json.decode(decode_text(read_untrusted(path, RIG_FILE)), type=_Serials)
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise InputError(
            f"{path} does not contain valid camera serial numbers.",
            "Remove it to calibrate without recording the serial numbers.",
        ) from error
    return serials.left_serial, serials.right_serial
