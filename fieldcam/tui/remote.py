"""The keys that take a picture: Space, and those that remotes for cameras and slides send."""

import os

from textual.binding import Binding

from fieldcam.tui.keys import RESERVED_KEYS

SHUTTER_KEYS_VARIABLE = "FIELDCAM_SHUTTER_KEYS"
"""Holds additional shutter keys, separated by commas, named as in `Learn a remote key`."""
DEFAULT_SHUTTER_KEYS = "space,pageup,pagedown,raise_volume,lower_volume"
SHUTTER_BINDING = Binding(
    DEFAULT_SHUTTER_KEYS,
    "shoot",
    "Capture",
    show=False,
    priority=True,
    id="capture",
    tooltip="Take the photo",
)


def join_shutter_keys(*more: str) -> str:
    """Return all shutter keys for a keymap: Space, common remote keys and custom ones.

    Each of `more` is a comma-separated list. Reserved keys are excluded.
    """
    lists = DEFAULT_SHUTTER_KEYS, os.environ.get(SHUTTER_KEYS_VARIABLE, ""), *more
    named = (name.strip() for names in lists for name in names.split(","))
    return ",".join(dict.fromkeys(name for name in named if name and name not in RESERVED_KEYS))
