"""YAML, or JSON, as plain lists and mappings of strings, within bounds.

The parser's events are put together here, so that the number of parts and the depth are
known while they come: a bomb of aliases is seen before it is built, and nothing in a file
can run code or build odd objects.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field

import yaml

from fieldcam.foreign.bounds import MAX_YAML_DEPTH, MAX_YAML_PARTS

LOADER = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
"""The C loader is ten times faster if PyYAML was built with libyaml."""

Entry = str | list["Entry"] | dict[str, "Entry"]


class YamlError(Exception):
    """YAML input is invalid. The message follows the file name, as in `is not valid YAML`."""


def parse_yaml_mappings(text: str) -> list[dict[str, Entry]]:
    """Return the one or more mapping documents of a YAML stream.

    Errors after a complete document are ignored, because an interrupted printout can end anywhere.
    """
    found: list[dict[str, Entry]] = []
    try:
        for document in _parse_documents(text):
            if isinstance(document, dict):
                found.append(document)
            elif not found:
                raise YamlError("is not a calibration file: it has no named entries")
    except (yaml.YAMLError, ValueError, OverflowError, RecursionError) as error:
        if not found:
            raise YamlError("is not valid YAML") from error
    if not found:
        raise YamlError("is not a calibration file: it has no named entries")
    return found


@dataclass(slots=True)
class _OpenContainer:
    """A list or mapping that is still being parsed."""

    entry: list[Entry] | dict[str, Entry]
    anchor: str | None
    parts: int = 1
    key: str | None = None


@dataclass(slots=True)
class _Builder:
    """A builder of one document from parser events."""

    stack: list[_OpenContainer] = field(default_factory=list)
    anchors: dict[str, tuple[Entry, int]] = field(default_factory=dict)
    """Each anchor's entry and its number of parts."""
    done: Entry | None = None

    def open(self, entry: list[Entry] | dict[str, Entry], anchor: str | None) -> None:
        if len(self.stack) >= MAX_YAML_DEPTH:
            raise YamlError("is nested too deeply for a calibration")
        self.stack.append(_OpenContainer(entry, anchor))

    def close(self) -> None:
        ended = self.stack.pop()
        self.add(ended.entry, ended.parts, ended.anchor)

    def use(self, anchor: str | None) -> None:
        if anchor is None or anchor not in self.anchors:
            raise YamlError(f"uses the undefined alias {anchor!r}")
        self.add(*self.anchors[anchor], None)

    def add(self, entry: Entry, parts: int, anchor: str | None) -> None:
        if anchor is not None:
            self.anchors[anchor] = (entry, parts)
        if not self.stack:
            self.done = entry
            return
        holder = self.stack[-1]
        holder.parts += parts
        if holder.parts > MAX_YAML_PARTS:
            raise YamlError("has too many entries for a calibration")
        if isinstance(holder.entry, list):
            holder.entry.append(entry)
        elif holder.key is not None:
            holder.entry[holder.key] = entry
            holder.key = None
        elif isinstance(entry, str):
            holder.key = entry
        else:
            raise YamlError("has a key that is not plain text")


def _parse_documents(text: str) -> Iterator[Entry]:
    builder = _Builder()
    for event in yaml.parse(text, Loader=LOADER):
        match event:
            case yaml.ScalarEvent():
                builder.add(event.value, 1, event.anchor)
            case yaml.AliasEvent():
                builder.use(event.anchor)
            case yaml.SequenceStartEvent():
                builder.open([], event.anchor)
            case yaml.MappingStartEvent():
                builder.open({}, event.anchor)
            case yaml.SequenceEndEvent() | yaml.MappingEndEvent():
                builder.close()
            case yaml.DocumentEndEvent():
                if builder.done is not None:
                    yield builder.done
                builder = _Builder()
