"""Reads a folder of pairs without tags, such as pictures of a calibration board.

The names of two images of one exposure differ in what names the eye (`eye_names`), or
are the same in two folders that name it.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import starmap
from pathlib import Path

from fieldcam.errors import InputError
from fieldcam.exchange.capture_folder import FolderProblem, is_image, list_visible, pair_images
from fieldcam.exchange.eye_names import NAMINGS, SIDES, Naming
from fieldcam.words import format_count

PAIR_LAYOUT_HINT = (
    "Expected <n>_left.png and <n>_right.png, or the same file names in folders named"
    " left and right."
)
IMAGE_SUBFOLDER = "data"
"""The subfolder of each camera's folder in robotics data sets."""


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


def read_pair_folder(folder: Path, namings: Sequence[Naming] = NAMINGS) -> PairFolder:
    """Find all untagged pairs in a folder. Unexpected files are reported, not rejected."""
    if not folder.is_dir():
        raise InputError(
            f"The folder {folder} does not exist.", "Specify the folder that contains the pairs."
        )
    try:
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
    other = next(each for each in SIDES if each != side)
    return f"{format_count(images[side], 'image')} from the {side} camera and none from the {other}"


def _score_naming(images: list[Image]) -> tuple[int, int]:
    """Score a naming scheme by its complete pairs, and then by its recognized images."""
    names = [{name for name, each, _ in images if each == side} for side in SIDES]
    return len(names[0] & names[1]), len(images)


def _find_images(folder: Path, naming: Naming) -> Iterator[Image]:
    members = list_visible(folder)
    folders = {
        parsed[1]: path for path in members if path.is_dir() if (parsed := naming.parse(path.name))
    }
    if len(folders) < len(SIDES):
        for path in members:
            if is_image(path) and (parsed := naming.parse(path.stem)):
                yield *parsed, path
    for side, path in folders.items():
        yield from ((_get_pair_name(naming, each, side), side, each) for each in _list_images(path))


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
