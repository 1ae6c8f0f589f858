"""No change of a table's layout, headings, labels or formatting silently changes its sizes."""

from collections.abc import Callable, Sequence
from datetime import date
from io import BytesIO
from pathlib import Path
from typing import Any
from zipfile import ZipFile

import numpy as np
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from openpyxl import Workbook, load_workbook
from openpyxl.cell.rich_text import CellRichText, TextBlock
from openpyxl.cell.text import InlineFont
from openpyxl.comments import Comment
from openpyxl.styles import Border, Font, GradientFill, PatternFill, Side

import fieldcam
from fieldcam.errors import InputError, OpenPartsError
from fieldcam.formats.spreadsheets.blank_sheet import build_blank_workbook
from fieldcam.formats.spreadsheets.calipers import CaliperTable, read_calipers
from fieldcam.formats.spreadsheets.ledger import Omission
from fieldcam.formats.spreadsheets.workbooks import list_parts
from fieldcam.report.growth_text import unread_lines

Rows = list[list[Any]]
DAYS = date(2026, 5, 18), date(2026, 5, 22), date(2026, 5, 26)
STRUCK = Font(strike=True)


def make_rows() -> Rows:
    """Return a tidy table of 3 trees with 4 clusters of 3 fruitlets each."""
    rng = np.random.default_rng(4)
    rows: Rows = [["tree", "cluster", "fruit", *map(str, DAYS)]]
    for k in range(36):
        sizes = rng.uniform(6, 9) + np.arange(3) * rng.choice([0.3, 3.0])
        rows.append([k // 12 + 1, k // 3 + 1, k % 3 + 1, *sizes.round(1).tolist()])
    return rows


def save(folder: Path, *sheets: Rows, struck: Sequence[str] = ()) -> Path:
    book = Workbook()
    for number, rows in enumerate(sheets):
        sheet = book.create_sheet(f"S{number}") if number else book.worksheets[0]
        for row in rows:
            sheet.append(row)
    for cell in struck:
        book.worksheets[0][cell].font = STRUCK
    book.save(path := folder / "gala 2026.xlsx")
    return path


def rewrite(path: Path, *changes: tuple[bytes, bytes]) -> None:
    with ZipFile(path) as archive:
        parts = {name: archive.read(name) for name in archive.namelist()}
    with ZipFile(path, "w") as archive:
        for name, data in parts.items():
            changed = data
            for old, new in changes:
                changed = changed.replace(old, new)
            archive.writestr(name, changed)


def list_sizes(table: CaliperTable) -> list[list[tuple[date, float | None]]]:
    return sorted(
        [(day, seen.diameter_mm) for day, seen in each.seen_on if seen.diameter_mm]
        for each in table.record.fruitlets
    )


TIDY = sorted(list(zip(DAYS, row[3:], strict=True)) for row in make_rows()[1:])


def find_open_parts(path: Path) -> list[str]:
    with pytest.raises(OpenPartsError) as caught:
        read_calipers(path)
    assert all(f'--role "{part}=' in str(caught.value) for part in caught.value.parts)
    return list(caught.value.parts)


def find_unread(path: Path, **roles: str) -> list[str]:
    return list(fieldcam.read_calipers(path, roles=roles).unread)


def list_last_states(path: Path, roles: dict[str, str]) -> list[object]:
    records = fieldcam.read_calipers(path, roles=roles).to_records()
    return [each["state"] for each in records if each["date"] == str(DAYS[-1])][:3]


def with_heading(heading: str | None) -> Rows:
    rows = make_rows()
    rows[0][-1] = heading
    return rows


@pytest.mark.parametrize(
    "heading", ["May 26th", "visit 3 (5/26)", "May26", "May 26 pm", "Size 26 May"]
)
def test_a_date_is_found_in_a_heading(tmp_path: Path, heading: str) -> None:
    assert list_sizes(read_calipers(save(tmp_path, with_heading(heading)))) == TIDY


@pytest.mark.parametrize(
    "heading",
    [
        "26.5",
        "5/26 (predicted)",
        "5/26 (growth)",
        "May 26-28",
        "Day 8",
        "3rd visit",
        "growth 5/26",
        "date",
        None,
    ],
)
def test_sizes_under_an_unknown_heading_need_a_role(tmp_path: Path, heading: str | None) -> None:
    path = save(tmp_path, with_heading(heading))
    (part,) = find_open_parts(path)
    assert part in list_parts(path)
    for name in (part, "Column F"):
        assert list_sizes(read_calipers(path, roles={name: "2026-05-26"})) == TIDY
    summary = read_calipers(path, roles={part: "ignore"}).summary
    assert summary is not None
    assert [(each.reason, each.cells) for each in summary.left_out] == [
        (Omission.USER, 36 + bool(heading))
    ]


def test_a_sheet_of_sizes_needs_a_role_unless_it_is_a_copy(tmp_path: Path) -> None:
    rows = make_rows()
    long = [[["tree", "cluster", "fruit", "size"], *([*r[:3], r[5]] for r in rows[1:])]]
    assert list_sizes(read_calipers(save(tmp_path, rows, *long))) == TIDY
    path = save(tmp_path, [row[:5] for row in rows], *long)
    assert find_open_parts(path) == ["sheet S1"]
    assert list_sizes(read_calipers(path, roles={"sheet S1": "2026-05-26"})) == TIDY


def test_a_row_of_sizes_without_labels_needs_a_role(tmp_path: Path) -> None:
    path = save(tmp_path, [*make_rows(), [None, None, None, 7.52, 9.11, 10.73]])
    assert find_open_parts(path) == ["row 38 of Sheet"]
    assert list_sizes(read_calipers(path, roles={"row 38": "ignore"})) == TIDY


def test_unknown_labels_can_be_given_roles(tmp_path: Path) -> None:
    rows = make_rows()
    rows[0][:3] = "Baum", "Büschel", "Frucht"
    roles = {"column Baum": "tree", "column Büschel": "cluster", "column C": "fruit"}
    assert list_sizes(read_calipers(save(tmp_path, rows), roles=roles)) == TIDY


@pytest.mark.parametrize("cell", ["F2", "C2"])
def test_struck_out_sizes_need_a_role(tmp_path: Path, cell: str) -> None:
    path = save(tmp_path, make_rows(), struck=[cell])
    assert find_unread(path) == ["struck-out"]
    assert list_sizes(read_calipers(path, roles={"struck-out": "ignore"})) == TIDY
    assert list_last_states(path, {"struck-out": "fallen"}) == ["fallen", "sized", "sized"]


def test_struck_out_sizes_are_found_in_opendocument(tmp_path: Path) -> None:
    spaces = " ".join(
        f'xmlns:{name}="urn:oasis:names:tc:opendocument:xmlns:{name}:1.0"'
        for name in ("table", "text", "style")
    )
    rows = "".join(
        "<table:table-row>"
        + "".join(f"<table:table-cell><text:p>{each}</text:p></table:table-cell>" for each in row)
        + "</table:table-row>"
        for row in make_rows()
    )
    with ZipFile(path := tmp_path / "gala.ods", "w") as archive:
        archive.writestr(
            "content.xml",
            f'<d {spaces}><style:style style:name="s"><p style:text-line-through-style="solid"/>'
            '</style:style><table:table><table:table-column table:number-columns-repeated="5"/>'
            f'<table:table-column table:default-cell-style-name="s"/>{rows}</table:table></d>',
        )
    assert find_unread(path) == ["struck-out"]


def test_an_unknown_word_is_asked_about_once(tmp_path: Path) -> None:
    rows = make_rows()
    rows[1][5] = rows[2][5] = "lost"
    path = save(tmp_path, rows)
    assert find_open_parts(path) == ["text lost"]
    records = fieldcam.read_calipers(path, roles={"text lost": "fallen"}).to_records()
    assert [each["state"] for each in records].count("fallen") == 2


def test_a_date_can_be_corrected(tmp_path: Path) -> None:
    path = save(tmp_path, with_heading("2026-05-23"))
    assert list_sizes(read_calipers(path, roles={"date 2026-05-23": "2026-05-26"})) == TIDY


def test_problems_in_unused_cells_block_nothing(tmp_path: Path) -> None:
    rows = make_rows()
    rows[0] += ["growth", "notes"]
    rows[1] += ["=F2-E2", "#REF!", None, "beside the table"]
    rows += [
        ["Measured by Ann and Bob"],
        [None, "see the other sheet"],
        ["Average", None, None, 7.5],
    ]
    assert list_sizes(read_calipers(save(tmp_path, rows, [["=1/0"]]))) == TIDY


def test_formulas_that_give_empty_text_or_zero_are_blank(tmp_path: Path) -> None:
    rows = make_rows()
    rows[1][5], rows[2][5] = "=A", "=B"
    path = save(tmp_path, rows)
    with pytest.raises(InputError, match="no computed value"):
        read_calipers(path)
    rewrite(
        path, (b'"F2"', b'"F2" t="str"'), (b"<v/>", b"<v />"), (b"B</f><v />", b"B</f><v>0</v>")
    )
    assert [len(each.sightings) for each in read_calipers(path).observed.fruitlets[:3]] == [2, 2, 3]


def test_strict_open_xml_is_read(tmp_path: Path) -> None:
    path = save(tmp_path, make_rows())
    ordinary, strict = b"schemas.openxmlformats.org/%s/2006/", b"purl.oclc.org/ooxml/%s/"
    rewrite(path, *((ordinary % k, strict % k) for k in (b"spreadsheetml", b"officeDocument")))
    assert list_sizes(read_calipers(path)) == TIDY


def test_impossible_sizes_are_left_out_and_named(tmp_path: Path) -> None:
    rows = make_rows()
    rows[1][5], rows[2][4] = 103, -9
    document = fieldcam.read_calipers(save(tmp_path, rows)).forecast().to_dict()
    (text,) = (each["text"] for each in document["warnings"] if each["code"] == "impossible_sizes")
    assert "F2" in text and "E3" in text
    assert [each["sizes"] for each in document["read"]["days"]] == [36, 35, 35]


def test_the_blank_workbook_prints_on_the_width_of_a_page() -> None:
    sheet = load_workbook(BytesIO(build_blank_workbook([("1", 1)]))).worksheets[0]
    assert sheet.sheet_properties.pageSetUpPr and sheet.sheet_properties.pageSetUpPr.fitToPage
    assert sheet.page_setup.fitToHeight == 0 and sheet["J9"].border.bottom.style
    assert sheet["A3"].alignment.horizontal == sheet["B4"].alignment.horizontal


WORDS = st.sampled_from(
    [None, "SE", "mean", "total", "notes", "date", "size", "block", "visit 2", "Day 8", "5", "fl1"]
) | st.text("abcdefgh /()", max_size=8)


def rename(rows: Rows, column: int, word: str | None) -> list[Rows]:
    rows[0][column] = word
    return [rows]


def name_a_tree(rows: Rows, _: int, word: str | None) -> list[Rows]:
    return [[[word or "T", *row[1:]] if row[0] == 2 else row for row in rows]]


def add_a_note(rows: Rows, at: int, word: str | None) -> list[Rows]:
    rows.insert(7 * at, [*[None] * at, word])
    return [rows]


def insert_a_column(rows: Rows, at: int, word: str | None) -> list[Rows]:
    return [[[*row[:at], None if k else word, *row[at:]] for k, row in enumerate(rows)]]


def move_the_header_down(rows: Rows, by: int, _: str | None) -> list[Rows]:
    rows.insert(by, rows.pop(0))
    return [rows]


def move_rows_aside(rows: Rows, at: int, _: str | None) -> list[Rows]:
    return [[*rows[:25], *([*[None] * (at + 1), *row] for row in rows[25:])]]


def move_rows_to_a_sheet(rows: Rows, column: int, word: str | None) -> list[Rows]:
    return [rows[:25], *rename([[*rows[0]], *rows[25:]], column, word)]


EDITS = [
    *(rename, name_a_tree, add_a_note, insert_a_column),
    *(move_the_header_down, move_rows_aside, move_rows_to_a_sheet),
]
Edit = tuple[Callable[[Rows, int, str | None], list[Rows]], int, str | None]


@pytest.mark.integration
@settings(max_examples=150)
@example([(rename, 1, None), (add_a_note, 1, "notes")])
@given(st.lists(st.tuples(st.sampled_from(EDITS), st.integers(0, 5), WORDS), max_size=2))
def test_after_any_edit_the_sizes_are_the_same_or_the_user_is_asked(
    tmp_path_factory: pytest.TempPathFactory, edits: list[Edit]
) -> None:
    sheets = [make_rows()]
    for edit, at, word in edits:
        sheets[:1] = edit([[*row, *[None] * 6] for row in sheets[0]], at, word)
    try:
        table = read_calipers(save(tmp_path_factory.mktemp("edit"), *sheets))
    except InputError:
        return
    assert list_sizes(table) == TIDY


@pytest.mark.parametrize(
    "write",
    [
        lambda mm: round(mm / 25.4, 3),
        lambda mm: round(mm * 10),
        lambda mm: f"{mm}/{mm + 0.1:.1f}",
        lambda mm: f"26th: {mm}",
    ],
)
def test_sizes_that_are_not_plain_millimeters_need_a_role(
    tmp_path: Path, write: Callable[[float], object]
) -> None:
    heading, *rows = with_heading("Final")
    changed = [heading, *([*row[:5], write(row[5])] for row in rows)]
    assert find_open_parts(save(tmp_path, changed)) == ["column Final"]
    assert find_open_parts(save(tmp_path, make_rows(), changed[1:])) == ["sheet S1"]


@pytest.mark.parametrize(("unit", "mm"), [("(cm)", 10), ("[in]", 25.4), ("in inches", 25.4)])
def test_a_unit_in_a_heading_is_converted(tmp_path: Path, unit: str, mm: float) -> None:
    heading, *rows = with_heading(f"May 26 {unit}")
    path = save(tmp_path, [heading, *([*row[:5], row[5] / mm] for row in rows)])
    assert list_sizes(read_calipers(path)) == TIDY


def test_a_column_that_calls_sized_fruitlets_fallen_needs_a_role(tmp_path: Path) -> None:
    heading, first, *rows = make_rows()
    path = save(tmp_path, [[*heading, "Status"], [*first, "D"], *([*row, "A"] for row in rows)])
    assert fieldcam.read_calipers(path).unread == {"column Status": ("A", "D")}
    roles = {"code D in column Status": "fallen", "code A": "ignore"}
    assert list_last_states(path, roles) == ["fallen", "sized", "sized"]
    assert not find_unread(path, **roles)


def test_ditto_marks_and_tree_titles_are_read(tmp_path: Path) -> None:
    heading, *rows = make_rows()
    untidy: Rows = [heading[1:]]
    for tree, cluster, fruit, first, *others in rows:
        untidy += [[f"Tree {tree}"]] * (cluster % 4 == fruit == 1)
        untidy.append(['"' if fruit > 1 else cluster % 4, fruit, first, *others])
    assert list_sizes(read_calipers(save(tmp_path, untidy))) == TIDY


@pytest.mark.parametrize(
    ("heading", "text"), [("Dropped?", "yes"), ("fell", "x"), ("Notes", "unsprayed check tree")]
)
def test_a_column_that_contradicts_the_sizes_is_a_question(
    tmp_path: Path, heading: str, text: str
) -> None:
    header, *rows = make_rows()
    path = save(tmp_path, [[*header, heading], *rows[:24], *([*row, text] for row in rows[24:])])
    assert find_unread(path) == [f"column {heading}"]
    assert not find_unread(path, **{f"column {heading}": "ignore"})


def test_an_ignored_note_is_quoted(tmp_path: Path) -> None:
    header, first, *rows = make_rows()
    table = read_calipers(save(tmp_path, [[*header, "Notes"], [*first, "measured late"], *rows]))
    assert table.summary is not None
    assert [each.texts for each in table.summary.left_out] == [("measured late",)]


def test_a_name_in_the_middle_of_a_table_may_be_another_block(tmp_path: Path) -> None:
    rows = make_rows()
    path = save(tmp_path, [["Gala"], *rows[:13], ["Fuji"], *rows[13:]])
    assert list(fieldcam.read_calipers(path).unread.values()) == [("Fuji",), ("Gala",)]
    counts = [len(list_sizes(read_calipers(path, block=name))) for name in ("Gala", "Fuji")]
    assert counts == [12, 24]


def test_stacked_visits_joined_labels_and_a_side_table_are_read(tmp_path: Path) -> None:
    header, *rows = make_rows()
    stacked: Rows = []
    for index, day in enumerate(DAYS):
        stacked += [[f"Measured {day:%B %d, %Y}"], [*header[:3], "size"]]
        stacked += [[*row[:3], row[3 + index]] for row in rows]
    joined = [header[1:], *([f"T{row[0]}-C{row[1] % 4}", *row[2:]] for row in rows)]
    beside = [[*header, None, "tree", "bloom"], [*rows[0], None, 1, 66], *rows[1:]]
    for layout in (stacked, joined, beside):
        table = read_calipers(save(tmp_path, layout))
        assert list_sizes(table) == TIDY
        assert len(set(table.record.tree_of.values())) == 3


def test_unread_content_withholds_the_advice_until_it_is_confirmed(tmp_path: Path) -> None:
    rows = make_rows()
    for row in rows[1::2]:
        row[5] = "x"
    path = save(tmp_path, [["x = not measured"], *rows])
    table = fieldcam.read_calipers(path)
    document = table.forecast(bloom_clusters=70, target=50).to_dict()
    assert document["provisional"] and document["recommendation"]["cause"] == "unread"
    assert [each["code"] for each in document["warnings"]].count("unread") == 1
    assert document["read"]["marks"] == [{"text": "x", "meaning": "fallen", "cells": 18}]
    assert not table.forecast(ignore_unread=True).to_dict()["provisional"]
    assert not fieldcam.read_calipers(path, ignore_unread=True).forecast().to_dict()["provisional"]
    assert list_last_states(path, {"text x": "unmeasured"})[0] == "not_seen"


@pytest.mark.parametrize("at", [(0, 8), (3, 9), (20, 0), (20, 4), (1, 0), (37, 1)])
def test_a_legend_is_found_wherever_it_is(tmp_path: Path, at: tuple[int, int]) -> None:
    rows, (row, column) = make_rows(), at
    if column < 6:
        rows.insert(row, [])
    rows[row] += [*[None] * (column - len(rows[row])), "0 = not measured"]
    assert list(fieldcam.read_calipers(save(tmp_path, rows)).unread.values()) == [
        ("0 = not measured",)
    ]


def test_at_most_ten_lines_show_first_what_has_a_mark(tmp_path: Path) -> None:
    rows = make_rows()
    rows[1][5] = "-"
    rows[2] += [None, *"abcdefghijklmnop", "- means hidden"]
    summary = read_calipers(save(tmp_path, rows)).summary
    assert summary is not None
    _, *lines = unread_lines(summary)
    assert len(lines) == 10 and "hidden" in lines[0]


def test_colors_comments_and_struck_characters_are_unread(tmp_path: Path) -> None:
    rows = make_rows()
    rows[1][5] = None
    rows[2][5] = CellRichText(TextBlock(InlineFont(strike=True), "12.3"))
    book = load_workbook(save(tmp_path, rows), rich_text=True)
    sheet = book.worksheets[0]
    sheet["F2"].fill, sheet["F4"].font = PatternFill("solid", "FFFF00"), Font(color="FF0000")
    sheet["F5"].comment, sheet["F6"].font = Comment("hanging by a thread", ""), Font(color="000000")
    for (cell,) in sheet["A2:A37"]:  # A color that a whole column of labels has says nothing.
        cell.fill = PatternFill("solid", "DDDDDD")
    book.save(path := tmp_path / "colors.xlsx")
    yellow, red = "yellow fill FFFF00", "red text FF0000"
    assert find_unread(path) == [yellow, "struck-out", red, "comments of Sheet"]
    roles = {yellow: "unmeasured", "struck-out": "fallen", red: "ignore"}
    assert list_last_states(path, roles) == ["not_seen", "fallen", "sized"]


@pytest.mark.parametrize("remark", ["(dropped, yellow)", "(dropped.)", "(on ground)", "*"])
def test_a_size_with_a_remark_is_a_question(tmp_path: Path, remark: str) -> None:
    rows = make_rows()
    rows[1][5], rows[2][5] = f"{rows[1][5]} {remark}", f"{rows[2][5]}{remark}"
    path = save(tmp_path, rows)
    assert find_open_parts(path) == [f"remark {remark}"]
    assert list_sizes(read_calipers(path, roles={f"remark {remark}": "ignore"})) == TIDY


def test_a_remark_in_a_label_is_unread(tmp_path: Path) -> None:
    rows = make_rows()
    rows[1][2] = "1 (yellow)"
    assert find_unread(save(tmp_path, rows)) == ["column fruit"]


def test_a_row_of_other_dates_is_a_question(tmp_path: Path) -> None:
    rows = make_rows()
    rows.insert(25, [*[None] * 5, "2026-05-29"])
    assert find_open_parts(save(tmp_path, rows)) == ["row 26 of Sheet"]


def test_a_fruitlet_may_be_named_se(tmp_path: Path) -> None:
    header, *rows = make_rows()
    named = ([*row[:2], ("king", "SE", "SW")[row[2] - 1], *row[3:]] for row in rows)
    assert list_sizes(read_calipers(save(tmp_path, [header, *named]))) == TIDY


@pytest.mark.parametrize(("first", "later"), [('"big', ""), ('"big', 'about 1"'), ('"a" b', "")])
def test_a_broken_quote_is_an_error(tmp_path: Path, first: str, later: str) -> None:
    lines = [",".join(map(str, [*row, ""])) for row in make_rows()]
    lines[5], lines[20] = lines[5] + first, lines[20] + later
    (path := tmp_path / "gala.csv").write_text("\n".join(lines))
    with pytest.raises(InputError, match="line 6"):
        fieldcam.read_calipers(path, ignore_unread=True)


def test_only_new_content_is_asked_about_again(tmp_path: Path) -> None:
    rows = [["Gala"], *make_rows()]
    rows[2][5] = "x"
    summary = read_calipers(save(tmp_path, rows)).summary
    assert summary is not None
    (title,) = summary.unread
    rows.insert(0, [])
    assert not read_calipers(save(tmp_path, rows)).ignore_unread(title.contents).stated.alternatives
    rows[0] = ["x is hidden"]
    assert read_calipers(save(tmp_path, rows)).ignore_unread(title.contents).stated.alternatives


@pytest.mark.parametrize(("note", "unread"), [("russet", 0), ("dropped", 1)])
def test_the_blank_workbook_has_places_for_notes(tmp_path: Path, note: str, unread: int) -> None:
    book = load_workbook(BytesIO(build_blank_workbook([("1", 1)])))
    cells: dict[str, Any] = {
        "C1": "Gala north",
        "D3": DAYS[0],
        "E3": DAYS[1],
        "D4": 7.5,
        "E4": "x",
        "K4": note,
    }
    for name, value in cells.items():
        book.worksheets[0][name] = value
    book.save(path := tmp_path / "filled.xlsx")
    assert len(find_unread(path)) == unread


@pytest.mark.parametrize(
    ("cell", "name", "style"),
    [
        ("F2", "number_format", "[Red]0.0"),
        ("F2", "number_format", '0.0" dropped"'),
        ("F2", "fill", GradientFill(stop=("FF0000", "FFFFFF"))),
        ("F2", "border", Border(diagonal=Side("thin"), diagonalUp=True)),
        ("F2", "font", Font(bold=True)),
        ("G2", "fill", PatternFill("solid", "FF0000")),
    ],
)
def test_other_markings_are_unread(tmp_path: Path, cell: str, name: str, style: object) -> None:
    book = load_workbook(path := save(tmp_path, make_rows()))
    setattr(book.worksheets[0][cell], name, style)
    book.worksheets[0]["E2"].number_format = '0.0" mm"'
    book.save(path)
    assert len(find_unread(path)) == 1


def test_a_role_for_a_missing_part_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(InputError, match="text y"):
        fieldcam.read_calipers(save(tmp_path, make_rows()), roles={"text y": "unmeasured"})
