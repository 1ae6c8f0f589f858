"""Preset notes and skip reasons that are chosen with one key and can be customized."""

from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from fieldcam.user_folders import UserFolder, user_folder
from fieldcam.words import number_of

KEYS = "1234567890"
"""The key of each line."""
MAX_CHARS = 60
"""The length that fits on one line of a small terminal."""


class ReadyList(Enum):
    """The file name and default lines of each list."""

    NOTES = (
        "notes.txt",
        (
            "Fruitlets brown inside",
            "Scab or rust",
            "Insect damage",
            "Leaf tied over the cluster",
            "Wood or wire in the way",
            "Tag is on the wrong spur",
            "Tree is diseased",
        ),
    )
    SKIPS = (
        "skips.txt",
        (
            "Tag is missing",
            "Cluster not found",
            "Branch is broken",
            "Out of reach",
            "Wet leaves",
            "Wasps",
        ),
    )


@dataclass(frozen=True, slots=True)
class ReadyWords:
    """The presets in use."""

    lines: tuple[str, ...]
    problem: str = ""
    """A message about ignored lines, or empty if there are none."""


def ready_words(which: ReadyList) -> ReadyWords:
    """Load a list of presets. It is read each time, so edits apply immediately."""
    name, usual = which.value
    folder = user_folder(UserFolder.CONFIG)
    return ReadyWords(usual) if folder is None else read_words(folder / "fieldcam" / name, usual)


def read_words(path: Path, usual: tuple[str, ...]) -> ReadyWords:
    """Read one preset per line, skipping blank lines, # comments and unusable lines."""
    try:
        found = path.read_text(encoding="utf-8-sig").splitlines()
    except FileNotFoundError:
        return ReadyWords(usual)
    except (OSError, UnicodeDecodeError):
        return ReadyWords(usual, f"Cannot read {path}. The default list is used.")
    lines = tuple(" ".join(line.split()) for line in found if line.strip() and line[0] != "#")
    used = tuple(n for n in lines if len(n) <= MAX_CHARS and n.isprintable())[: len(KEYS)]
    if used == lines:
        return ReadyWords(lines)
    left_out = number_of(len(lines) - len(used), "line")
    room = f"the limit is {len(KEYS)} lines of {MAX_CHARS} characters"
    return ReadyWords(used, f"{path.name}: {left_out} ignored because {room}.")
