"""Keys of one's own: a line of `keys.toml` names a command and the keys that it gets.

Commands are called as the footer and the help page call them.
"""

import tomllib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from difflib import get_close_matches
from pathlib import Path

from textual.binding import Binding, BindingType
from textual.keys import KEY_ALIASES, Keys, key_to_character

from fieldcam.errors import InputError
from fieldcam.tui.keys import RESERVED_KEYS, format_key
from fieldcam.user_folders import UserFolder, get_user_folder
from fieldcam.words import format_count

BindingGroups = Sequence[Sequence[Binding]]
"""The bindings that are active together on each screen."""
_KNOWN_KEYS = frozenset(key.value for key in Keys)
MAX_PROBLEMS = 5
"""The limit on reported problems, since an unrelated file has one on every line."""
_ALIASES = {
    **{alias: key for key, aliases in KEY_ALIASES.items() for alias in aliases},
    **{"esc": "escape", "pgup": "pageup", "pgdn": "pagedown", "return": "enter"},
}
"""Key aliases. For example, terminals send Enter for Ctrl+M."""


@dataclass(frozen=True, slots=True)
class CustomKeys:
    """The valid part of `keys.toml`."""

    keymap: Mapping[str, str] = field(default_factory=dict)
    """The keys by binding ID, in Textual's format."""
    problems: tuple[str, ...] = ()
    """Messages about ignored lines, whose commands keep their default keys."""


def make_configurable(*bindings: Binding) -> list[BindingType]:
    """Make bindings configurable by giving each an ID derived from its footer label."""
    return [replace(each, id=_to_command_id(each.description)) for each in bindings]


def load_custom_keys(screens: BindingGroups) -> CustomKeys:
    """Load the current user's custom keys."""
    folder = get_user_folder(UserFolder.CONFIG)
    return CustomKeys() if folder is None else read_keys(folder / "fieldcam" / "keys.toml", screens)


def read_keys(path: Path, screens: BindingGroups) -> CustomKeys:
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
                if (command := _resolve_command(name, screens)) in wanted:
                    raise InputError(f"{name} already has a key, so line {number} is ignored.")
                wanted[command] = tuple(_parse_keys(name, value))
        except InputError as error:
            problems.append(f"{path.name}: {error}")
    while (taken := next(_iter_conflicts(wanted, screens), None)) is not None:
        name, key, other = taken
        del wanted[name]
        message = f"{name} keeps its default key because {format_key(key)} is used for {other}"
        problems.append(f"{path.name}: {message}.")
    if len(problems) > MAX_PROBLEMS:
        more = format_count(len(problems) - MAX_PROBLEMS, "more line")
        problems[MAX_PROBLEMS:] = [f"{path.name}: {more} ignored."]
    return CustomKeys({name: ",".join(keys) for name, keys in wanted.items()}, tuple(problems))


def _parse_line(line: str, number: int) -> dict[str, object]:
    """Parse one line, which may be empty or a comment."""
    try:
        found = tomllib.loads(line)
    except tomllib.TOMLDecodeError:
        found = {line: {}}
    if any(isinstance(value, dict) for value in found.values()):
        raise InputError(f'Line {number} must look like accept = "f5".')
    return found


def _to_command_id(description: str) -> str:
    return description.lower().replace(" ", "_").replace("-", "_")


def _resolve_command(name: str, screens: BindingGroups) -> str:
    known = {binding.id: None for screen in screens for binding in screen if binding.id}
    if (found := _to_command_id(name)) in known:
        return found
    near = get_close_matches(found, known, 1)
    hint = f"Did you mean {near[0]}?" if near else f"The commands are {', '.join(known)}."
    raise InputError(f"There is no command {name!r}.", hint)


def _parse_keys(name: str, value: object) -> Iterator[str]:
    """Yield a command's keys by their Textual names."""
    entries = value.split(",") if isinstance(value, str) else value
    if not isinstance(entries, list) or not entries:
        raise InputError(f'{name} needs a key in quotes, such as {name} = "f5".')
    for entry in entries:
        key = entry.strip().lower() if isinstance(entry, str) else ""
        key = _ALIASES.get(key, key)
        if len(key) != 1 and key not in _KNOWN_KEYS and not _is_symbol_name(key):
            raise InputError(f"{name} keeps its default key because there is no key {entry!r}.")
        yield from (each.key for each in Binding.make_bindings([Binding(key, "nothing")]))


def _is_symbol_name(key: str) -> bool:
    """Return whether a name is an ASCII symbol such as full_stop, and not any Unicode name."""
    sign = key_to_character(key)
    return sign is not None and sign.isascii() and key.isidentifier()


def _iter_conflicts(
    wanted: Mapping[str, Sequence[str]], screens: BindingGroups
) -> Iterator[tuple[str, str, str]]:
    """Yield each command whose key is taken, with the key and its current function.

    The default shutter keys stay reserved even if the shutter gets more keys.
    """
    for screen in screens:
        functions = {
            key: binding.description
            for binding in screen
            if binding.id not in wanted or binding.priority
            for key in binding.key.split(",")
        } | RESERVED_KEYS
        here = {binding.id: binding.description for binding in screen}
        for name, keys in wanted.items():
            for key in keys if name in here else ():
                if functions.setdefault(key, here[name]) != here[name]:
                    yield name, key, functions[key]
