"""Notes and reasons that are taken by one key: lists that whoever walks may edit."""

from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from fieldcam.user_folders import UserFolder, user_folder
from fieldcam.words import number_of

KEYS = "1234567890"
"""One for each line."""
MAX_CHARS = 60
"""Characters that fit a line of a small terminal."""


class ReadyList(Enum):
    """The file of each list, and what is in use without it."""

    NOTES = (
        "notes.txt",
        (
            "Fruitlets brown inside",
            "Scab or rust",
            "Insect damage",
            "Leaf tied over the cluster",
            "Wood or wire in the way",
            "Card hangs at another spur",
            "Tree is sick",
        ),
    )
    SKIPS = (
        "skips.txt",
        (
            "Card is gone",
            "Cluster not found",
            "Branch is broken",
            "Out of reach",
            "Wet leaves",
            "Wasps",
        ),
    )


@dataclass(frozen=True, slots=True)
class ReadyWords:
    """Those in use."""

    lines: tuple[str, ...]
    problem: str = ""
    """What of the file is not used; empty where all of it is, or where there is none."""


def ready_words(which: ReadyList) -> ReadyWords:
    """Read anew each time, so that an edited list holds at once."""
    name, usual = which.value
    folder = user_folder(UserFolder.CONFIG)
    return ReadyWords(usual) if folder is None else read_words(folder / "fieldcam" / name, usual)


def read_words(path: Path, usual: tuple[str, ...]) -> ReadyWords:
    """One a line; empty lines and those that begin with # are passed over.

    A line that cannot be used costs itself only.
    """
    try:
        found = path.read_text(encoding="utf-8-sig").splitlines()
    except FileNotFoundError:
        return ReadyWords(usual)
    except (OSError, UnicodeDecodeError):
        return ReadyWords(usual, f"{path} cannot be read: the usual ones are offered.")
    lines = tuple(" ".join(line.split()) for line in found if line.strip() and line[0] != "#")
    used = tuple(n for n in lines if len(n) <= MAX_CHARS and n.isprintable())[: len(KEYS)]
    if used == lines:
        return ReadyWords(lines)
    left_out = number_of(len(lines) - len(used), "line")
    room = f"there is room for {len(KEYS)}, of {MAX_CHARS} letters each"
    return ReadyWords(used, f"{path.name}: {left_out} left out, since {room}.")
