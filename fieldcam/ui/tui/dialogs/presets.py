"""Preset notes and skip reasons that are chosen with one key and can be customized."""

from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from fieldcam._util.paths import UserFolder, get_user_folder
from fieldcam._util.text import format_count

PRESET_KEYS = "1234567890"
"""The key of each line."""
MAX_CHARS = 60
"""The length that fits on one line of a small terminal."""


class PresetList(Enum):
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
class Presets:
    """The presets in use."""

    lines: tuple[str, ...]
    problem: str = ""
    """A message about ignored lines, or empty if there are none."""


def load_presets(which: PresetList) -> Presets:
    """Load the user's ready-made answers for a dialog, such as notes or skip reasons.

    The file is read each time, so edits apply immediately.
    """
    name, defaults = which.value
    folder = get_user_folder(UserFolder.CONFIG)
    return (
        Presets(defaults) if folder is None else read_presets(folder / "fieldcam" / name, defaults)
    )


def read_presets(path: Path, defaults: tuple[str, ...]) -> Presets:
    """Read one preset per line, skipping blank lines, # comments and unusable lines."""
    try:
        found = path.read_text(encoding="utf-8-sig").splitlines()
    except FileNotFoundError:
        return Presets(defaults)
    except (OSError, UnicodeDecodeError):
        return Presets(defaults, f"Cannot read {path}. The default list is used.")
    lines = tuple(" ".join(line.split()) for line in found if line.strip() and line[0] != "#")
    used = tuple(n for n in lines if len(n) <= MAX_CHARS and n.isprintable())[: len(PRESET_KEYS)]
    if used == lines:
        return Presets(lines)
    ignored = format_count(len(lines) - len(used), "line")
    limit = f"the limit is {len(PRESET_KEYS)} lines of {MAX_CHARS} characters"
    return Presets(used, f"{path.name}: {ignored} ignored because {limit}.")
