"""`fieldcam camera features`: a camera's settings, with their ranges and current values."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path
from textwrap import wrap
from typing import TYPE_CHECKING, Annotated

from fieldcam._util.command_line import Json, make_exclusive
from fieldcam._util.text import format_table, sanitize
from fieldcam.errors import FeatureFileError, UnsupportedCameraError
from fieldcam.ui.cli.camera.devices import Serial, choose_camera
from fieldcam.ui.cli.console import emit, emit_json, get_screen_width, narrate

if TYPE_CHECKING:
    from fieldcam.camera.genapi.feature_file import FeatureFile
    from fieldcam.camera.genapi.node_map import Entry

NEEDS_CAMERA = "(needs the camera)"
"""Shown for values that can only be read from a camera's registers."""
INDENT = "  "
MIN_VALUE_WIDTH = 20
"""The minimum width of the values column."""
INTEGER_RANGE = [-(2**63), 2**63 - 1]
MAX_SINGLE = 3.4e38
"""A range this wide is just that of the type."""


_SOURCE = make_exclusive()


def list_features(
    *,
    xml: Annotated[Path | None, _SOURCE] = None,
    serial: Annotated[Serial, _SOURCE] = None,
    as_json: Json = False,
) -> None:
    """List a camera's features.

    Args:
        xml: Read a plain or zipped GenICam XML file instead of a camera.
    """
    if xml is None:
        document, entries = _read_from_camera(serial)
    else:
        document, entries = _read_from_file(xml)
    if as_json:
        emit_json(
            {
                "vendor": document.vendor,
                "model": document.model,
                "schema_version": document.schema_version,
                "features": entries,
            }
        )
        return
    for line in format_features(entries, NEEDS_CAMERA if xml else "", get_screen_width()):
        emit(line)
    narrate(
        f"{sanitize(f'{document.vendor} {document.model}')}, GenApi"
        f" {document.schema_version}: {len(entries)} features in the category tree,"
        f" {len(document.nodes)} nodes in total."
    )
    if xml is not None:
        narrate("A ? after the access mode means that it depends on the camera's current settings.")


def _read_from_file(path: Path) -> tuple[FeatureFile, list[Entry]]:
    """Parse a GenICam XML file and return it with the features that it declares."""
    from fieldcam._util.limits import FEATURES, read_untrusted
    from fieldcam.camera.genapi.feature_file import load_feature_file
    from fieldcam.camera.genapi.listing import list_declared

    document = load_feature_file(read_untrusted(path, FEATURES))
    return document, list(list_declared(document))


def _read_from_camera(serial: str | None) -> tuple[FeatureFile, list[Entry]]:
    """Return an attached camera's parsed GenICam XML file and its features.

    An invalid XML file is reported as an unsupported camera.
    """
    from fieldcam.camera.genapi.listing import list_current
    from fieldcam.camera.usb3vision.devices import get_cache_folder, open_attached

    with open_attached(choose_camera(serial)) as camera:
        try:
            features = camera.description(get_cache_folder()).features
            return features.document, list(list_current(features))
        except FeatureFileError as error:
            raise UnsupportedCameraError(error.message, error.hint) from error


def format_features(
    entries: Iterable[Entry], unknown: str = "", width: int | None = None
) -> list[str]:
    """Format features as a table, showing `unknown` for unknown values.

    The last column is wrapped so that lines fit in `width` characters.
    """
    rows = [["feature", "type", "access", "values"]]
    rows += [[sanitize(cell) for cell in _format_row(entry, unknown)] for entry in entries]
    begin = sum(max(len(row[i]) for row in rows) + 2 for i in range(3))
    room = None if width is None else max(width - begin, MIN_VALUE_WIDTH)
    return format_table([line for row in rows for line in _wrap_row(row, room)], "<<<<")


def _wrap_row(row: list[str], room: int | None) -> Iterator[list[str]]:
    """Split a table row into several by wrapping its last cell to `room` characters.

    If `room` is None, the row is not wrapped.
    """
    *cells, values = row
    pieces = [values] if room is None else wrap(values, room)
    for piece in pieces or [""]:
        yield [*cells, piece]
        cells = [""] * len(cells)


def _format_row(entry: Entry, unknown: str) -> list[str]:
    """Return a feature's table cells: indented name, type, access and values.

    `unknown` is the placeholder for values that could not be read.
    """
    conditional = "?" if entry.get("conditional") else ""
    return [
        INDENT * entry["depth"] + entry["name"],
        entry["type"],
        "" if entry["type"] == "category" else f"{entry['access'] or '-'}{conditional}",
        " ".join(_format_values(entry, unknown)),
    ]


def _format_values(entry: Entry, unknown: str) -> Iterator[str]:
    """Yield the parts of a feature's "values" cell: problem, choices, value and range."""
    if "problem" in entry:
        yield entry["problem"]
    if "entries" in entry:
        yield ", ".join(
            choice["name"] for choice in entry["entries"] if choice["available"] is not False
        )
    unit = f" {entry['unit']}" if entry.get("unit") else ""
    if entry.get("value") is not None:
        yield f"= {_format_number(entry['value'], unknown)}{unit}"
        if _is_bounded(entry) and entry["access"] == "RW":
            yield f"({_format_range(entry, unknown)})"
    elif "min" in entry:
        yield f"{_format_range(entry, unknown)}{unit}" if _is_bounded(entry) else unknown
    elif "value" in entry and "entries" not in entry:
        yield unknown


def _is_bounded(entry: Entry) -> bool:
    """Return whether a feature has limits narrower than the full range of its type."""
    if "min" not in entry:
        return False
    ends = [entry["min"], entry["max"]]
    if entry["type"] == "integer":
        return ends not in ([None, None], INTEGER_RANGE)
    return any(end is not None and abs(end) < MAX_SINGLE for end in ends)


def _format_range(entry: Entry, unknown: str) -> str:
    """Format a feature's minimum, maximum and step, with `unknown` for unread values."""
    step = entry["increment"]
    steps = f" in steps of {_format_number(step, unknown)}" if step not in (None, 1) else ""
    return (
        f"{_format_number(entry['min'], unknown)} to {_format_number(entry['max'], unknown)}{steps}"
    )


def _format_number(value: object, unknown: str) -> str:
    if value is None:
        return unknown
    return f"{value:.10g}" if isinstance(value, float) else str(value)
