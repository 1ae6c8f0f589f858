"""Key bindings: their display names, and the shutter keys.

A binding's description is the command's name in the footer and the menu, and its tooltip explains
it. A key has one meaning on all screens. Rare commands have no key, and are only in the menu.
"""

import os
from dataclasses import dataclass
from re import fullmatch

from textual.binding import Binding
from textual.dom import DOMNode
from textual.screen import Screen

FRUITLET_BINDINGS = (
    Binding("up", "choose(-1)", "Previous fruitlet", show=False, tooltip="Previous fruitlet"),
    Binding("down", "choose(1)", "Next fruitlet", show=False, tooltip="Next fruitlet"),
)
"""The bindings shared by all screens that list fruitlets."""
RESERVED_KEYS = frozenset({"escape", "q", "ctrl+q", "ctrl+c"})
"""The keys that go back or quit on every screen, and so cannot take a photo."""
_KEY_NAMES = {
    "space": "Space",
    "enter": "Enter",
    "escape": "Esc",
    "pageup": "PgUp",
    "pagedown": "PgDn",
    "question_mark": "?",
    "plus": "+",
    "minus": "-",
    "equals_sign": "=",
    "less_than_sign": "<",
    "at": "@",
    "number_sign": "#",
    "slash": "/",
    **{name: name.capitalize() for name in ("up", "down", "left", "right", "tab")},
}
SHUTTER_KEYS_VARIABLE = "FIELDCAM_SHUTTER_KEYS"
"""Holds additional shutter keys, separated by commas, as the menu's remote setup names them."""
MENU_BINDING = Binding("slash", "app.menu", "Menu", tooltip="Menu: commands without a key")
_NO_KEY = "menu_"
"""The prefix of a placeholder key, for a command that is only in the menu."""
DEFAULT_SHUTTER_KEYS = "space,pageup,pagedown,raise_volume,lower_volume"
SHUTTER_BINDING = Binding(
    DEFAULT_SHUTTER_KEYS,
    "shoot",
    "Photo",
    priority=True,
    id="capture",
    tooltip="Take the photo",
)


@dataclass(frozen=True, slots=True)
class KeyCommand:
    """A command of a screen or of the whole app."""

    key: str
    """The display name of its first key, or "" if it is only in the menu."""
    name: str
    description: str
    action: str
    node: DOMNode
    """The node that owns the action."""


def list_key_commands(screen: Screen[None] | Screen[object]) -> tuple[KeyCommand, ...]:
    """Return the commands that have a tooltip, the screen's before the app's."""
    found: dict[str, KeyCommand] = {}
    for active in screen.active_bindings.values():
        binding = active.binding
        if not binding.tooltip:
            continue
        about = binding.action.removeprefix("app.")
        if about not in found or not found[about].key:
            has_key = not binding.key.startswith(_NO_KEY)
            key = (binding.key_display or format_key(binding.key)) if has_key else ""
            found[about] = KeyCommand(
                key, binding.description, binding.tooltip, binding.action, active.node
            )
    return tuple(found.values())


def find_action_key(screen: Screen[None], action: str) -> str:
    """Return the name of an action's first key, or an empty string if it has none."""
    bindings = (active.binding for active in screen.active_bindings.values())
    found = (b for b in bindings if b.action.removeprefix("app.") == action)
    return next((binding.key_display or format_key(binding.key) for binding in found), "")


def bind_to_menu(name: str, action: str, tooltip: str) -> Binding:
    """Return the binding of a command that has no key."""
    placeholder = _NO_KEY + name.lower().replace(" ", "_")
    return Binding(placeholder, action, name, show=False, tooltip=tooltip)


def format_key(key: str) -> str:
    """Return a key's display name in ASCII."""
    if key.startswith("ctrl+"):
        return f"Ctrl+{key[-1].upper()}"
    is_capital = len(key) == 1 or fullmatch(r"f\d+", key)
    return _KEY_NAMES.get(key, key.upper() if is_capital else key)


def join_shutter_keys(*more: str) -> str:
    """Return all shutter keys for a keymap: Space, common remote keys and custom ones.

    Each of `more` is a comma-separated list. Reserved keys are excluded.
    """
    lists = DEFAULT_SHUTTER_KEYS, os.environ.get(SHUTTER_KEYS_VARIABLE, ""), *more
    named = (name.strip() for names in lists for name in names.split(","))
    return ",".join(dict.fromkeys(name for name in named if name and name not in RESERVED_KEYS))
