"""Key bindings: their display names, the shutter keys and custom keys from `keys.toml`.

A binding's tooltip is its name on the help page and in the palette, and its description is the
label in the footer. Rare commands have no key, and are only in the palette, which screens call the
menu. Each line of `keys.toml` assigns keys to a command, which is named after its
footer label.
"""

import os
import tomllib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from difflib import get_close_matches
from pathlib import Path
from re import fullmatch
from types import MappingProxyType

from textual.binding import Binding, BindingType
from textual.dom import DOMNode
from textual.keys import KEY_ALIASES, Keys, key_to_character
from textual.screen import Screen

from fieldcam._util.paths import UserFolder, get_user_folder
from fieldcam._util.text import format_count
from fieldcam.errors import InputError

FRUITLET_BINDINGS = (
    Binding("up", "choose(-1)", "Previous fruitlet", show=False, tooltip="Previous fruitlet"),
    Binding("down", "choose(1)", "Next fruitlet", show=False, tooltip="Next fruitlet"),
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
    "plus": "+",
    "number_sign": "#",
    "slash": "/",
    **{name: name.capitalize() for name in ("up", "down", "left", "right", "tab")},
}
_REMAPPED: ContextVar[Mapping[str, str]] = ContextVar("moved", default=MappingProxyType({}))
"""The running app's custom key names by default key name."""
MAX_PROBLEMS = 5
"""The limit on reported problems, since an unrelated file has one on every line."""
SHUTTER_KEYS_VARIABLE = "FIELDCAM_SHUTTER_KEYS"
"""Holds additional shutter keys, separated by commas, as the menu's remote setup names them."""
MENU_BINDING = Binding("slash", "app.command_palette", "Menu", tooltip="Menu: all other commands")
_NO_KEY = "menu_"
"""The prefix of a placeholder key, for a command that `keys.toml` has not given a real one."""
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
    action: str
    node: DOMNode
    """The node that owns the action."""
    label: str
    """Its short name, as in the footer."""


def list_key_commands(screen: Screen[object]) -> tuple[KeyCommand, ...]:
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
                key, binding.tooltip, binding.action, active.node, binding.description
            )
    return tuple(found.values())


def find_action_key(screen: Screen[None], action: str) -> str:
    """Return the name of an action's first key, or an empty string if it has none."""
    bindings = (active.binding for active in screen.active_bindings.values())
    found = (b for b in bindings if b.action.removeprefix("app.") == action)
    return next((binding.key_display or format_key(binding.key) for binding in found), "")


def get_key_label(default: str) -> str:
    """Return the display name of a default key, or of the custom key that replaces it."""
    return _REMAPPED.get().get(default, default)


def bind_to_menu(name: str, action: str, tooltip: str) -> Binding:
    """Return the binding of a command that has no key by default."""
    return Binding(_NO_KEY + _to_command_id(name), action, name, show=False, tooltip=tooltip)


def format_menu_hint(name: str) -> str:
    """Return how to run a command of `bind_to_menu`, such as "Press / and choose Device"."""
    custom = _REMAPPED.get().get(_NO_KEY + _to_command_id(name))
    return f"Press {custom}" if custom else f"Press {get_key_label('/')} and choose {name}"


def set_key_labels(bindings: Iterable[Binding], keymap: Mapping[str, str]) -> None:
    """Make `get_key_label` use the custom keys of this keymap."""
    moved = (binding for binding in bindings if binding.id in keymap)
    _REMAPPED.set(
        {
            _format_first_key(binding.key): _format_first_key(keymap[binding.id or ""])
            for binding in moved
        }
    )


def _format_first_key(keys: str) -> str:
    return format_key(keys.split(",")[0])


def format_key(key: str) -> str:
    """Return a key's display name in ASCII."""
    if key.startswith("ctrl+"):
        return f"Ctrl+{key[-1].upper()}"
    is_capital = len(key) == 1 or fullmatch(r"f\d+", key)
    return _KEY_NAMES.get(key, key.upper() if is_capital else key)


_KNOWN_KEYS = frozenset(key.value for key in Keys)
_ALIASES = {
    **{alias: key for key, aliases in KEY_ALIASES.items() for alias in aliases},
    **{"esc": "escape", "pgup": "pageup", "pgdn": "pagedown", "return": "enter"},
}
"""Key aliases. For example, terminals send Enter for Ctrl+M."""
_RENAMED_COMMANDS = {
    "block": "route",
    "two_days": "cluster",
    "strike": "remove",
    "zoom": "measure",
}
"""The current names of commands that a `keys.toml` written for an older version may use."""


@dataclass(frozen=True, slots=True)
class CustomKeys:
    """The valid part of `keys.toml`."""

    keymap: Mapping[str, str] = field(default_factory=dict)
    """The keys by binding ID, in Textual's format."""
    problems: tuple[str, ...] = ()
    """Messages about ignored lines, whose commands keep their default keys."""


def make_configurable(*bindings: Binding) -> list[BindingType]:
    """Make bindings configurable by giving each an ID derived from its footer label."""
    return [replace(binding, id=_to_command_id(binding.description)) for binding in bindings]


def load_custom_keys(bindings: Sequence[Binding]) -> CustomKeys:
    """Load the current user's custom keys."""
    folder = get_user_folder(UserFolder.CONFIG)
    return (
        CustomKeys() if folder is None else read_keys(folder / "fieldcam" / "keys.toml", bindings)
    )


def read_keys(path: Path, bindings: Sequence[Binding]) -> CustomKeys:
    """Read custom keys, skipping invalid lines. A missing file gives no custom keys."""
    try:
        lines = path.read_text(encoding="utf-8-sig").splitlines()
    except FileNotFoundError:
        return CustomKeys()
    except (OSError, UnicodeDecodeError):
        return CustomKeys(problems=(f"Cannot read {path} as text. The default keys are used.",))
    wanted: dict[str, tuple[str, ...]] = {}
    problems = []
    for number, line in enumerate(lines, start=1):
        try:
            for name, value in _parse_line(line, number).items():
                if (command := _resolve_command(name, bindings)) in wanted:
                    raise InputError(f"{name} already has a key, so line {number} is ignored.")
                wanted[command] = tuple(_parse_keys(name, value))
        except InputError as error:
            problems.append(f"{path.name}: {error}")
    while (taken := next(_iter_conflicts(wanted, bindings), None)) is not None:
        name, key, other = taken
        del wanted[name]
        message = f"{name} keeps its default key because {format_key(key)} is used for {other}"
        problems.append(f"{path.name}: {message}.")
    if len(problems) > MAX_PROBLEMS:
        more = format_count(len(problems) - MAX_PROBLEMS, "more line")
        problems[MAX_PROBLEMS:] = [f"{path.name}: {more} ignored."]
    return CustomKeys({name: ",".join(keys) for name, keys in wanted.items()}, tuple(problems))


def _parse_line(line: str, number: int) -> dict[str, object]:
    try:
        found = tomllib.loads(line)
    except tomllib.TOMLDecodeError:
        found = {line: {}}
    if any(isinstance(value, dict) for value in found.values()):
        raise InputError(f'Line {number} must look like retake = "f5".')
    return found


def _to_command_id(description: str) -> str:
    return description.lower().replace(" ", "_").replace("-", "_")


def _resolve_command(name: str, bindings: Sequence[Binding]) -> str:
    """Return the binding ID for a command name in keys.toml, or raise InputError."""
    known = {binding.id: None for binding in bindings if binding.id}
    found = _to_command_id(name)
    if (found := _RENAMED_COMMANDS.get(found, found)) in known:
        return found
    near = get_close_matches(found, known, 1, cutoff=0.7)
    hint = f"Did you mean {near[0]}?" if near else f"The commands are {', '.join(known)}."
    raise InputError(f"There is no command {name!r}.", hint)


def _parse_keys(name: str, value: object) -> Iterator[str]:
    entries = value.split(",") if isinstance(value, str) else value
    if not isinstance(entries, list) or not entries:
        raise InputError(f'{name} needs a key in quotes, such as {name} = "f5".')
    for entry in entries:
        key = entry.strip().lower() if isinstance(entry, str) else ""
        key = _ALIASES.get(key, key)
        sign = key_to_character(key)
        is_symbol = sign is not None and sign.isascii() and key.isidentifier()
        if len(key) != 1 and key not in _KNOWN_KEYS and not is_symbol:
            raise InputError(f"{name} keeps its default key because there is no key {entry!r}.")
        yield from (binding.key for binding in Binding.make_bindings([Binding(key, "nothing")]))


def _iter_conflicts(
    wanted: Mapping[str, Sequence[str]], bindings: Sequence[Binding]
) -> Iterator[tuple[str, str, str]]:
    """Yield (command, key, existing function) for each custom key that is already taken.

    The default shutter keys stay reserved even if the shutter gets more keys.
    """
    functions = {
        key: binding.description
        for binding in bindings
        if binding.id not in wanted or binding.priority
        for key in binding.key.split(",")
    } | RESERVED_KEYS
    labels = {binding.id: binding.description for binding in bindings}
    for name, keys in wanted.items():
        for key in keys:
            if functions.setdefault(key, labels[name]) != labels[name]:
                yield name, key, functions[key]


def join_shutter_keys(*more: str) -> str:
    """Return all shutter keys for a keymap: Space, common remote keys and custom ones.

    Each of `more` is a comma-separated list. Reserved keys are excluded.
    """
    lists = DEFAULT_SHUTTER_KEYS, os.environ.get(SHUTTER_KEYS_VARIABLE, ""), *more
    named = (name.strip() for names in lists for name in names.split(","))
    return ",".join(dict.fromkeys(name for name in named if name and name not in RESERVED_KEYS))
