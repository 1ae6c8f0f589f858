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

from fieldcam.errors import BadInput
from fieldcam.exchange.capture_folder import FolderProblem, is_image, paired, visible
from fieldcam.exchange.eye_names import EYES, NAMINGS, Naming
from fieldcam.words import number_of

EXPECTED = (
    "Expected <n>_left.png and <n>_right.png, or the same file names in folders named"
    " left and right."
)
INNER = "data"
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
        raise BadInput(
            f"The folder {folder} does not exist.", "Specify the folder that contains the pairs."
        )
    try:
        named = [list(_named(folder, naming)) for naming in namings]
    except OSError as error:
        raise BadInput(f"Cannot read {folder}: {error.strerror}.") from error
    images = max(named, key=_pairs_of)
    found, problems = paired(images)
    pairs = sorted(starmap(PairPaths, found), key=_order)
    if not pairs:
        why = _why_no_pairs(Counter(eye for _, eye, _ in images))
        raise BadInput(f"{folder} contains {why}.", EXPECTED)
    return PairFolder(tuple(pairs), tuple(sorted(problems)))


Image = tuple[str, str, Path]
"""An image's pair name, side and path."""


def _why_no_pairs(images: Counter[str]) -> str:
    """Explain why there are no pairs, given the number of images per side."""
    if not images:
        return "no pairs"
    if len(images) == len(EYES):
        return "left and right images, but none with matching names"
    (eye,) = images
    other = next(each for each in EYES if each != eye)
    return f"{number_of(images[eye], 'image')} from the {eye} camera and none from the {other}"


def _pairs_of(images: list[Image]) -> tuple[int, int]:
    """Score a naming scheme by its complete pairs, and then by its recognized images."""
    eyes = [{name for name, each, _ in images if each == eye} for eye in EYES]
    return len(eyes[0] & eyes[1]), len(images)


def _named(folder: Path, naming: Naming) -> Iterator[Image]:
    members = visible(folder)
    folders = {
        told[1]: path for path in members if path.is_dir() if (told := naming.told(path.name))
    }
    if len(folders) < len(EYES):
        for path in members:
            if is_image(path) and (told := naming.told(path.stem)):
                yield *told, path
    for eye, path in folders.items():
        yield from ((_inside(naming, each, eye), eye, each) for each in _images(path))


def _inside(naming: Naming, path: Path, eye: str) -> str:
    """Return the pair name, removing a repeated side as in left/left01.jpg."""
    told = naming.told(path.stem)
    return told[0] if told is not None and told[1] == eye else path.stem


def _images(folder: Path) -> list[Path]:
    inner = folder / INNER
    found = [path for path in visible(folder) if is_image(path)]
    return found or ([path for path in visible(inner) if is_image(path)] if inner.is_dir() else [])


def _order(pair: PairPaths) -> tuple[list[tuple[int, str]], str]:
    """Return a natural sort key, so that 10 follows 9."""
    parts = re.findall(r"\d+|\D+", pair.name)
    return [(int(part), "") if part.isdecimal() else (-1, part) for part in parts], pair.name
