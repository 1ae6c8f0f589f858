"""Names for the colors and strikes of workbook cells. Black text on white has no format."""

# ruff: noqa: ANN401 (openpyxl's type stubs don't describe its styles as they are)

from __future__ import annotations

import re
from colorsys import rgb_to_hsv
from contextlib import suppress
from typing import TYPE_CHECKING, Any, cast

from fieldcam.spreadsheets.sheets import STRUCK, Address

if TYPE_CHECKING:
    from xml.etree.ElementTree import Element
    from zipfile import ZipFile

_HUES_DEG = {"red": 15, "orange": 45, "yellow": 70, "green": 165, "blue": 260, "purple": 335}
"""The upper limit of each hue."""
_TELLING_FORMAT = re.compile(r'^[^;]*(?:\[[A-Za-z]{3,}\d*\]|"(?! ?mm")[^"]*[A-Za-z*?][^"]*")')
"""A number format that adds a color or a word to positive numbers."""
_PLAIN = {"text": ("000000", "theme 1", "index 8", "index 64"), "fill": ("FFFFFF", "theme 0")}


def _name_color(kind: str, code: str | None) -> set[str]:
    """Return a name such as "red fill FF0000", or none if the color is the plain one."""
    if code is None or code in _PLAIN[kind]:
        return set()
    with suppress(ValueError):
        hue, saturation, _ = rgb_to_hsv(*bytes.fromhex(code))
        name = next((name for name, limit in _HUES_DEG.items() if 360 * hue < limit), "red")
        return {f"{name if saturation > 0.05 else 'gray'} {kind} {code}"}
    return {f"{kind} color {code}"}


def _name_xlsx_color(kind: str, color: Any) -> set[str]:
    if color is None or color.type == "auto":
        return set()
    is_rgb, prefix = color.type == "rgb", color.type.removesuffix("ed")
    code = str(color.value)[-6:].upper() if is_rgb else f"{prefix} {color.value}"
    return _name_color(kind, f"{code} tint {color.tint:.2f}" if color.tint else code)


def _name_fonts(text: Any, *fonts: Any) -> set[str]:
    """Name the formats of some fonts, and of the runs of a text if it is rich text."""
    runs = [run.font for run in text if hasattr(run, "font")] if isinstance(text, list) else []
    names = {STRUCK} if any(font.strike for font in (*fonts, *runs)) else set()
    return names.union(*(_name_xlsx_color("text", font.color) for font in (*fonts, *runs)))


def name_xlsx_formats(cell: Any) -> set[str]:
    """Return the formats of an Excel cell, which may be empty."""
    if cell.font is None:
        return set()
    fill = cell.fill.fgColor if getattr(cell.fill, "patternType", None) else None
    names = _name_fonts(cell.value, cell.font) | _name_xlsx_color("fill", fill)
    others = {
        "gradient fill": cell.fill.tagname == "gradientFill",
        STRUCK: cell.border.diagonalUp or cell.border.diagonalDown,
        f"number format {cell.number_format}": _TELLING_FORMAT.search(cell.number_format),
        "bold": cell.font.bold,
        "italic": cell.font.italic,
    }
    return names.union(name for name, is_used in others.items() if is_used)


def read_xlsx_extras(
    archive: ZipFile, part: str
) -> tuple[dict[Address, set[str]], tuple[str, ...]]:
    """Read what openpyxl's streaming mode omits from a sheet: inline formats, and comments."""
    from defusedxml.ElementTree import fromstring
    from openpyxl.cell.rich_text import CellRichText
    from openpyxl.packaging.relationship import get_dependents
    from openpyxl.utils.cell import coordinate_to_tuple

    formats, comments, xml = {}, [], archive.read(part)
    for cell in fromstring(xml).iterfind(".//{*}c[@r]") if b"rPr>" in xml else ():
        for text in cell.iterfind("{*}is"):
            number, column = coordinate_to_tuple(cell.attrib["r"])
            formats[number, column - 1] = _name_fonts(CellRichText.from_tree(cast(Any, text)))
    folder, _, name = part.rpartition("/")
    if (links := f"{folder}/_rels/{name}.rels") in archive.namelist():
        for link in (k for k in get_dependents(archive, links) if k.Type.endswith("/comments")):
            texts = fromstring(archive.read(link.target)).iterfind(".//{*}comment")
            comments += [" ".join("".join(each.itertext()).split()) for each in texts]
    return formats, tuple(comments)


def name_ods_formats(style: Element) -> set[str]:
    """Return the formats of an OpenDocument style."""
    values = {key.rpartition("}")[2]: text for each in style.iter() for key, text in each.items()}
    names = {STRUCK} if values.get("text-line-through-style", "none") != "none" else set()
    if (parent := values.get("parent-style-name", "Default")) != "Default":
        names.add(f"style {parent}")
    for kind, key in (("text", "color"), ("fill", "background-color")):
        if values.get(key, "").startswith("#"):
            names |= _name_color(kind, values[key][1:].upper())
    return names
