"""What a workbook shows besides its values. Black text on white has no format."""

# ruff: noqa: ANN401 (openpyxl's type stubs don't describe its styles as they are)

from __future__ import annotations

import re
from colorsys import rgb_to_hsv
from contextlib import suppress
from typing import TYPE_CHECKING, Any, cast

from fieldcam.formats.spreadsheets.sheets import STRUCK, Address

if TYPE_CHECKING:
    from collections.abc import Iterator
    from xml.etree.ElementTree import Element
    from zipfile import ZipFile

_HUES_DEG = {"red": 15, "orange": 45, "yellow": 70, "green": 165, "blue": 260, "purple": 335}
"""The upper limit of each hue."""
_TELLING_FORMAT = re.compile(r'^[^;]*(?:\[[A-Za-z]{3,}\d*\]|"(?! ?mm")[^"]*[A-Za-z*?][^"]*")')
"""A number format that adds a color or a word to positive numbers."""
_NEARLY_BLACK = 0x33
"""Pasted text is often this dark, which nobody would choose as a marking."""
_NORMAL_WEIGHT = 400
PICTURE = "(a picture)"
"""What stands for a picture among a sheet's texts, because it may show a legend."""
_PAGE_FIELD = re.compile(r'(?:Page )?&P(?: of &N)?|&"[^"]*"|&K\w{6}|&\d+|&[A-Za-z]')
"""The codes in a page header for its fonts, its alignment, the page number and so on."""
_PLAIN = {"text": ("000000", "theme 1", "index 8", "index 64"), "fill": ("FFFFFF", "theme 0")}


def _name_color(kind: str, code: str | None) -> set[str]:
    """Return a name such as "red fill FF0000", or none if the color is the plain one."""
    if code is None or code in _PLAIN[kind]:
        return set()
    with suppress(ValueError):
        hue, saturation, value = rgb_to_hsv(*bytes.fromhex(code))
        if kind == "text" and value <= _NEARLY_BLACK:
            return set()
        name = next((name for name, limit in _HUES_DEG.items() if 360 * hue < limit), "red")
        return {f"{name if saturation > 0.05 else 'gray'} {kind} {code}"}
    return {f"{kind} color {code}"}


def _name_xlsx_color(kind: str, color: Any) -> set[str]:
    if color is None or color.type == "auto":
        return set()
    is_rgb = color.type == "rgb"
    prefix = color.type.removesuffix("ed")
    code = str(color.value)[-6:].upper() if is_rgb else f"{prefix} {color.value}"
    return _name_color(kind, f"{code} tint {color.tint:.2f}" if color.tint else code)


def _name_font(font: Any) -> set[str]:
    styles = {STRUCK: font.strike, "bold": font.b, "italic": font.i, "underline": font.u}
    names = {name for name, is_used in styles.items() if is_used}
    return names | _name_xlsx_color("text", font.color)


def name_xlsx_runs(text: Any) -> set[str]:
    """Return the formats within an Excel cell's value, which has some only if it is rich text."""
    runs = text if isinstance(text, list) else ()
    return {name for run in runs if hasattr(run, "font") for name in _name_font(run.font)}


def name_xlsx_style(cell: Any) -> set[str]:
    """Return the formats of an Excel cell's style."""
    fill = cell.fill.fgColor if getattr(cell.fill, "patternType", None) else None
    names = _name_font(cell.font) | _name_xlsx_color("fill", fill)
    others = {
        "gradient fill": cell.fill.tagname == "gradientFill",
        STRUCK: cell.border.diagonalUp or cell.border.diagonalDown,
        f"number format {cell.number_format}": _TELLING_FORMAT.search(cell.number_format),
    }
    return names.union(name for name, is_used in others.items() if is_used)


def read_xlsx_inline_formats(archive: ZipFile, part: str) -> dict[Address, set[str]]:
    """Read the formats within a sheet's inline texts, which openpyxl's streaming mode omits."""
    from defusedxml.ElementTree import fromstring
    from openpyxl.cell.rich_text import CellRichText

    xml = archive.read(part)
    if b"rPr>" not in xml:
        return {}
    formats = {}
    for cell in fromstring(xml).iterfind(".//{*}c[@r]"):
        for text in cell.iterfind("{*}is"):
            runs = CellRichText.from_tree(cast(Any, text))
            formats[_parse_address(cell.attrib["r"])] = name_xlsx_runs(runs)
    return formats


def read_xlsx_comments(archive: ZipFile, part: str) -> dict[Address, str]:
    """Read the comments that are attached to a sheet's cells."""
    return {
        _parse_address(element.attrib["ref"]): join_text(element)
        for root in _iter_linked(archive, part, "comments")
        for element in root.iterfind(".//{*}comment")
    }


def read_xlsx_texts(archive: ZipFile, part: str) -> tuple[str, ...]:
    """Read what a sheet shows outside its cells: text boxes, page headers and input prompts."""
    from defusedxml.ElementTree import fromstring

    texts: list[str] = []
    for root in _iter_linked(archive, part, "drawing"):
        texts += map(join_text, root.iterfind(".//{*}txBody/{*}p"))
        texts += [PICTURE for _ in root.iterfind(".//{*}pic")]
    xml = archive.read(part)
    if b"Header>" in xml or b"Footer>" in xml or b" prompt=" in xml:
        root = fromstring(xml)
        margins = map(join_text, root.iterfind("{*}headerFooter/*"))
        texts += map(strip_page_fields, margins)
        texts += [element.get("prompt", "") for element in root.iterfind(".//{*}dataValidation")]
    return tuple(filter(None, texts))


def strip_page_fields(margin: str) -> str:
    """Return the words of a page header or footer."""
    return _PAGE_FIELD.sub("", margin).strip()


def _iter_linked(archive: ZipFile, part: str, kind: str) -> Iterator[Element]:
    """Yield the XML of each part of a kind, such as "comments", that a sheet links to."""
    from defusedxml.ElementTree import fromstring
    from openpyxl.packaging.relationship import get_dependents

    folder, _, name = part.rpartition("/")
    if (links := f"{folder}/_rels/{name}.rels") in archive.namelist():
        for link in get_dependents(archive, links):
            if link.Type.endswith(f"/{kind}"):
                yield fromstring(archive.read(link.target))


def _parse_address(name: str) -> Address:
    from openpyxl.utils.cell import coordinate_to_tuple

    number, column = coordinate_to_tuple(name)
    return number, column - 1


def join_text(element: Element) -> str:
    """Return all the text within an XML element, with single spaces."""
    return " ".join("".join(element.itertext()).split())


def name_xls_formats(sheet: Any, row: int, column: int) -> set[str]:
    """Return the formats of a cell in xlrd's sheet, by its zero-based position."""
    book = sheet.book
    style = book.xf_list[sheet.cell_xf_index(row, column)]
    number_format = book.format_map[style.format_key].format_str or ""
    styles = {
        STRUCK: style.border.diag_line_style and (style.border.diag_up or style.border.diag_down),
        f"number format {number_format}": _TELLING_FORMAT.search(number_format),
    }
    names = {name for name, is_used in styles.items() if is_used}
    colors = (
        [("fill", style.background.pattern_colour_index)] if style.background.fill_pattern else []
    )
    runs = sheet.rich_text_runlist_map.get((row, column), ())
    for index in (style.font_index, *(index for _, index in runs)):
        font = book.font_list[index]
        styles = {
            STRUCK: font.struck_out,
            "bold": font.weight > _NORMAL_WEIGHT,
            "italic": font.italic,
            "underline": font.underline_type,
        }
        names.update(name for name, is_used in styles.items() if is_used)
        colors.append(("text", font.colour_index))
    for kind, index in colors:
        if rgb := book.colour_map.get(index):
            names |= _name_color(kind, bytes(rgb).hex().upper())
    return names


def name_ods_formats(style: Element) -> set[str]:
    """Return the formats of an OpenDocument style."""
    values = {
        key.rpartition("}")[2]: text for element in style.iter() for key, text in element.items()
    }
    styles = {
        STRUCK: "text-line-through-style",
        "bold": "font-weight",
        "italic": "font-style",
        "underline": "text-underline-style",
    }
    plain = ("none", "normal", "400")
    names = {name for name, key in styles.items() if values.get(key, "none") not in plain}
    if (parent := values.get("parent-style-name", "Default")) != "Default":
        names.add(f"style {parent}")
    for kind, key in (("text", "color"), ("fill", "background-color")):
        if values.get(key, "").startswith("#"):
            names |= _name_color(kind, values[key][1:].upper())
    return names
