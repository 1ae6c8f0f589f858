"""A camera as programs print it: again and again, stopped anywhere, or under a name."""

from collections.abc import Mapping
from pathlib import Path

from fieldcam.calibration.formats.yaml_entries import Entry
from fieldcam.errors import CalibrationError

VOLATILE_KEYS = ("header",)
"""The entries that may differ between printouts of the same CameraInfo."""


def deduplicate_printouts(path: Path, mappings: list[dict[str, Entry]]) -> dict[str, Entry]:
    """Return the first of repeated printouts, raising CalibrationError if they differ.

    Without `-n 1`, ROS prints the same camera repeatedly, and the last printout may be truncated.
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
    """Return whether a printout is a truncated copy of another."""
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
