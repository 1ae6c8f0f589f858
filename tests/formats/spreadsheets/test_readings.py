"""Unread content withholds the advice only if it could change it."""

from collections.abc import Callable
from itertools import product
from pathlib import Path
from typing import Any
from zipfile import ZipFile

import pytest
from openpyxl import load_workbook
from openpyxl.comments import Comment
from openpyxl.styles import Font, PatternFill
from openpyxl.worksheet.worksheet import Worksheet

import fieldcam

pytestmark = pytest.mark.integration
SAMPLES = Path(__file__).parents[2] / "samples" / "sheets"
HARMLESS = SAMPLES / "harmless"
ROWS = range(2, 352)
"""The rows of the control's fruitlets, five to a cluster and 70 to a tree."""
TOO_WIDE = "wide_interval_too_late"
CONTROL = TOO_WIDE, 97
"""The control's interval, 78 to 118, just contains the usual target."""
RED = PatternFill("solid", "FF0000")
Edit = Callable[[Any], object]


def advise(path: Path, target: float = 80, **options: Any) -> tuple[str, int]:
    """Return the recommendation, or the cause for having none, and the crop load."""
    forecast = fieldcam.read_calipers(path, **options).forecast(bloom_clusters=70, target=target)
    document = forecast.to_dict()
    advice = document["recommendation"]
    return advice["cause"] or advice["code"], round(document["crop"]["fruit_per_tree"])


def edit_control(tmp_path: Path, *edits: Edit) -> Path:
    book = load_workbook(HARMLESS / "control.xlsx")
    for edit in edits:
        edit(book.worksheets[0])
    book.save(tmp_path / "edited.xlsx")
    return tmp_path / "edited.xlsx"


def add_column(heading: str, value: Callable[[int], str | int | None]) -> Edit:
    def edit(sheet: Worksheet) -> None:
        sheet["F1"] = heading
        for row in ROWS:
            sheet.cell(row, 6, value(row - ROWS.start))

    return edit


def style(columns: str, rows: range, name: str, value: object) -> Edit:
    def edit(sheet: Worksheet) -> None:
        for column, row in product(columns, rows):
            setattr(sheet[f"{column}{row}"], name, value)

    return edit


def mark_with_x(sheet: Worksheet) -> None:
    """Write x for the fallen fruitlets, and for a third of the others."""
    for row in ROWS:
        if row % 3 == 0 or sheet.cell(row, 5).value == "fallen":
            sheet.cell(row, 5, "x")


@pytest.mark.parametrize("path", sorted(HARMLESS.iterdir()), ids=lambda path: path.stem)
def test_harmless_sheet_gets_its_advice(path: Path) -> None:
    assert advise(path) == CONTROL
    assert advise(path, 70) == ("hand_thin", 97)


@pytest.mark.parametrize(
    ("name", "target", "roles", "answered"),
    [
        ("text-box-legend.xlsx", 80, {"text x": "unmeasured"}, (TOO_WIDE, 89)),
        ("prefilled-formulas.xlsx", 50, {"formula": "fallen"}, ("hand_thin", 76)),
        ("renumbered.csv", 80, {"fruit numbers": "ignore"}, ("hand_thin", 97)),
        ("bold.ods", 80, {"bold": "ignore", "italic": "ignore"}, CONTROL),
        ("status-codes.csv", 110, {"code D": "fallen", "code A": "ignore"}, ("do_not_thin", 90)),
    ],
)
def test_content_that_could_change_the_advice_is_asked_about(
    name: str, target: float, roles: dict[str, str], answered: tuple[str, int]
) -> None:
    assert advise(SAMPLES / name, max(target, 80))[0] == "unread"
    assert advise(SAMPLES / name, target, roles=roles) == answered


def test_colors_of_blank_cells_and_a_field_book_attribute_are_asked_about() -> None:
    assert advise(SAMPLES / "colored-cells.xlsx", 110)[0] == "unread"
    path = SAMPLES / "field-book-attribute.csv"
    assert advise(path)[0] == "unread"
    assert advise(path, block="Honeycrisp") == ("on_target", 58)


def test_content_that_changes_only_the_figures_gets_a_warning() -> None:
    table = fieldcam.read_calipers(SAMPLES / "status-codes.csv")
    assert advise(SAMPLES / "status-codes.csv", 15)[0] == "unread"  # One reading gives 14 to 45.
    document = table.forecast(bloom_clusters=70, target=10).to_dict()
    assert document["recommendation"]["code"] == "hand_thin" and not document["provisional"]
    assert "unread_figures" in [each["code"] for each in document["warnings"]]
    assert table.forecast().to_dict()["provisional"]


@pytest.mark.parametrize(
    "edit",
    [
        add_column("Notes", lambda k: "russet" if k == 7 else None),
        add_column("Position", lambda k: "lateral" if k % 5 else "king"),
        add_column("ID", lambda k: f"F{k:03d}"),
        style("ABCDE", ROWS[4::5], "fill", RED),
        style("E", ROWS[7:8], "comment", Comment("bird peck", "")),
    ],
    ids=["note", "position", "names", "every-fifth-row", "comment"],
)
def test_other_harmless_additions(tmp_path: Path, edit: Edit) -> None:
    assert advise(edit_control(tmp_path, edit)) == CONTROL


def test_bloom_column_gives_each_tree_its_count(tmp_path: Path) -> None:
    path = edit_control(tmp_path, add_column("Bloom", lambda k: 60 + 3 * (k // 70)))
    table = fieldcam.read_calipers(path)
    crop = table.forecast(bloom_clusters=70).to_dict()["crop"]
    assert (crop["bloom_clusters_per_tree"], table.unread) == (66, {})


@pytest.mark.parametrize(
    "edit",
    [
        add_column("Color", lambda k: "yellow" if k % 2 else "green"),
        add_column("Flag", lambda k: int(k % 3 == 0)),
        add_column(
            "Notes", lambda k: f"loose stalk, says {chr(65 + k % 26)}" if k % 3 == 0 else None
        ),
        style("E", ROWS[::2], "fill", RED),
        style("E", ROWS[::3], "font", Font(underline="double")),
        style("ABCDE", ROWS[::2], "font", Font(strike=True)),
        style("E", ROWS[::3], "comment", Comment("came off in my hand", "")),
    ],
    ids=["codes", "flags", "notes", "one-visit", "underline", "struck-rows", "comments"],
)
def test_other_additions_that_single_out_many_sizes(tmp_path: Path, edit: Edit) -> None:
    path = edit_control(tmp_path, edit)
    assert advise(path)[0] == "unread"
    assert advise(path, ignore_unread=True) == CONTROL


@pytest.mark.parametrize(
    "edit",
    [
        lambda sheet: setattr(sheet.oddHeader.center, "text", "x = rained out"),
        lambda sheet: sheet.parent.create_sheet("Key").append(["crossed ones were skipped"]),
        add_column("x = rained out", lambda k: None),
        add_column("Key", lambda k: "x: rained out"),
    ],
    ids=["page-header", "sheet", "heading", "constant"],
)
def test_legend_matters_only_if_there_are_marks(tmp_path: Path, edit: Edit) -> None:
    assert advise(edit_control(tmp_path, edit)) == CONTROL
    assert advise(edit_control(tmp_path, mark_with_x, edit))[0] == "unread"
    assert advise(edit_control(tmp_path, mark_with_x))[0] != "unread"


def test_text_box_is_found_in_opendocument(tmp_path: Path) -> None:
    with ZipFile(SAMPLES / "bold.ods") as archive:
        content = archive.read("content.xml").decode()
    box = (
        '<table:shapes><d:frame xmlns:d="urn:oasis:names:tc:opendocument:xmlns:drawing:1.0">'
        "<d:text-box><text:p>bold = loose</text:p></d:text-box></d:frame></table:shapes>"
    )
    with ZipFile(tmp_path / "box.ods", "w") as archive:
        archive.writestr("content.xml", content.replace("</table:table>", f"{box}</table:table>"))
    assert fieldcam.read_calipers(tmp_path / "box.ods").unread["text boxes of S"] == (
        "bold = loose",
    )
