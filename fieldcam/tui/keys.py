"""Key bindings: their display names, the shutter keys and custom keys from `keys.toml`.

A binding's tooltip is its name on the help page and in the palette, and its description is the
label in the footer. Each line of `keys.toml` assigns keys to a command, which is named after its
footer label.
"""

from collections.abc import Iterable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from re import fullmatch
from types import MappingProxyType

from textual.binding import Binding
from textual.dom import DOMNode
from textual.screen import Screen

FRUITLET_BINDINGS = (
    Binding(
        "up", "choose(-1)", "Previous fruitlet", show=False, tooltip="Select the previous fruitlet"
    ),
    Binding("down", "choose(1)", "Next fruitlet", show=False, tooltip="Select the next fruitlet"),
)
"""The bindings shared by all screens that list fruitlets."""
RESERVED_KEYS = {"escape": "Back", "q": "Quit", "ctrl+q": "Quit", "ctrl+c": "How to quit"}
"""The reserved keys, with their function on every screen."""
_KEY_NAMES = {
    "space": "Space",
    "enter": "Enter",
    "escape": "Esc",
    "pageup": "PgUp",
    "pagedown": "PgDn",
    "question_mark": "?",
}
_REMAPPED: ContextVar[Mapping[str, str]] = ContextVar("moved", default=MappingProxyType({}))
"""The running app's custom key names by default key name."""


@dataclass(frozen=True, slots=True)
class KeyCommand:
    """A command of a screen or of the whole app."""

    key: str
    """The display name of its first key."""
    name: str
    action: str
    node: DOMNode
    """The node that owns the action."""


def list_key_commands(screen: Screen[object]) -> tuple[KeyCommand, ...]:
    """Return the commands that have a tooltip, the screen's before the app's."""
    found: dict[tuple[str, str], KeyCommand] = {}
    for active in screen.active_bindings.values():
        binding = active.binding
        if not binding.tooltip:
            continue
        about = binding.tooltip, binding.action
        if about not in found:
            key = binding.key_display or format_key(binding.key)
            found[about] = KeyCommand(key, binding.tooltip, binding.action, active.node)
    return tuple(found.values())


def find_action_key(screen: Screen[object], action: str) -> str:
    """Return the name of an action's first key, or an empty string if it has none."""
    bindings = (active.binding for active in screen.active_bindings.values())
    found = (b for b in bindings if b.action.removeprefix("app.") == action)
    return next((binding.key_display or format_key(binding.key) for binding in found), "")


def get_key_label(default: str) -> str:
    """Return the name of the key that currently replaces a default key, for messages."""
    return _REMAPPED.get().get(default, default)


def set_key_labels(bindings: Iterable[Binding], keymap: Mapping[str, str]) -> None:
    """Make `get_key_label` use the custom keys of this keymap."""
    moved = (each for each in bindings if each.id in keymap)
    _REMAPPED.set(
        {_format_first_key(each.key): _format_first_key(keymap[each.id or ""]) for each in moved}
    )


def _format_first_key(keys: str) -> str:
    return format_key(keys.split(",")[0])


def format_key(key: str) -> str:
    """Return a key's display name in ASCII."""
    if key.startswith("ctrl+"):
        return f"Ctrl+{key[-1].upper()}"
    is_capital = len(key) == 1 or fullmatch(r"f\d+", key)
    return _KEY_NAMES.get(key, key.upper() if is_capital else key)
