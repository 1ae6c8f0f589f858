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

from fieldcam.errors import BadInput
from fieldcam.tui.keys import WAYS_OUT, key_name
from fieldcam.user_folders import UserFolder, user_folder
from fieldcam.words import number_of

Screens = Sequence[Sequence[Binding]]
"""The bindings that are active together on each screen."""
_KNOWN = frozenset(key.value for key in Keys)
MAX_TOLD = 5
"""The limit on reported problems, since an unrelated file has one on every line."""
_SPELLED = {
    **{alias: key for key, aliases in KEY_ALIASES.items() for alias in aliases},
    **{"esc": "escape", "pgup": "pageup", "pgdn": "pagedown", "return": "enter"},
}
"""Key aliases. For example, terminals send Enter for Ctrl+M."""


@dataclass(frozen=True, slots=True)
class OwnKeys:
    """The valid part of `keys.toml`."""

    keymap: Mapping[str, str] = field(default_factory=dict)
    """The keys by binding ID, in Textual's format."""
    problems: tuple[str, ...] = ()
    """Messages about ignored lines, whose commands keep their default keys."""


def movable(*bindings: Binding) -> list[BindingType]:
    """Make bindings configurable by giving each an ID derived from its footer label."""
    return [replace(each, id=_named(each.description)) for each in bindings]


def own_keys(screens: Screens) -> OwnKeys:
    """Load the current user's custom keys."""
    folder = user_folder(UserFolder.CONFIG)
    return OwnKeys() if folder is None else read_keys(folder / "fieldcam" / "keys.toml", screens)


def read_keys(path: Path, screens: Screens) -> OwnKeys:
    """Read custom keys, skipping invalid lines. A missing file gives no custom keys."""
    try:
        lines = path.read_text(encoding="utf-8-sig").splitlines()
    except FileNotFoundError:
        return OwnKeys()
    except (OSError, UnicodeDecodeError):
        return OwnKeys(problems=(f"Cannot read {path} as text. The default keys are used.",))
    wanted: dict[str, tuple[str, ...]] = {}
    problems = []
    for number, line in enumerate(lines, start=1):
        try:
            for name, value in _statement(line, number).items():
                if (command := _command(name, screens)) in wanted:
                    raise BadInput(f"{name} already has a key, so line {number} is ignored.")
                wanted[command] = tuple(_keys(name, value))
        except BadInput as error:
            problems.append(f"{path.name}: {error}")
    while (taken := next(_taken_twice(wanted, screens), None)) is not None:
        name, key, other = taken
        del wanted[name]
        told = f"{name} keeps its default key because {key_name(key)} is used for {other}"
        problems.append(f"{path.name}: {told}.")
    if len(problems) > MAX_TOLD:
        more = number_of(len(problems) - MAX_TOLD, "more line")
        problems[MAX_TOLD:] = [f"{path.name}: {more} ignored."]
    return OwnKeys({name: ",".join(keys) for name, keys in wanted.items()}, tuple(problems))


def _statement(line: str, number: int) -> dict[str, object]:
    """Parse one line, which may be empty or a comment."""
    try:
        found = tomllib.loads(line)
    except tomllib.TOMLDecodeError:
        found = {line: {}}
    if any(isinstance(value, dict) for value in found.values()):
        raise BadInput(f'Line {number} must look like accept = "f5".')
    return found


def _named(description: str) -> str:
    return description.lower().replace(" ", "_").replace("-", "_")


def _command(name: str, screens: Screens) -> str:
    known = {binding.id: None for screen in screens for binding in screen if binding.id}
    if (found := _named(name)) in known:
        return found
    near = get_close_matches(found, known, 1)
    meant = f"Did you mean {near[0]}?" if near else f"The commands are {', '.join(known)}."
    raise BadInput(f"There is no command {name!r}.", meant)


def _keys(name: str, value: object) -> Iterator[str]:
    """Yield a command's keys by their Textual names."""
    words = value.split(",") if isinstance(value, str) else value
    if not isinstance(words, list) or not words:
        raise BadInput(f'{name} needs a key in quotes, such as {name} = "f5".')
    for word in words:
        key = word.strip().lower() if isinstance(word, str) else ""
        key = _SPELLED.get(key, key)
        if len(key) != 1 and key not in _KNOWN and not _names_a_sign(key):
            raise BadInput(f"{name} keeps its default key because there is no key {word!r}.")
        yield from (each.key for each in Binding.make_bindings([Binding(key, "nothing")]))


def _names_a_sign(key: str) -> bool:
    """Return whether a name is an ASCII symbol such as full_stop, and not any Unicode name."""
    sign = key_to_character(key)
    return sign is not None and sign.isascii() and key.isidentifier()


def _taken_twice(
    wanted: Mapping[str, Sequence[str]], screens: Screens
) -> Iterator[tuple[str, str, str]]:
    """Yield each command whose key is taken, with the key and its current function.

    The default shutter keys stay reserved even if the shutter gets more keys.
    """
    for screen in screens:
        does = {
            key: binding.description
            for binding in screen
            if binding.id not in wanted or binding.priority
            for key in binding.key.split(",")
        } | WAYS_OUT
        here = {binding.id: binding.description for binding in screen}
        for name, keys in wanted.items():
            for key in keys if name in here else ():
                if does.setdefault(key, here[name]) != here[name]:
                    yield name, key, does[key]
