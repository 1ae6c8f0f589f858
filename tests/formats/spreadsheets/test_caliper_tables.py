"""Every caliper table layout is read, and errors are reported with their location."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import date
from hashlib import sha256
from io import BytesIO
from pathlib import Path
from uuid import UUID
from zipfile import ZipFile

import pytest
from hypothesis import given
from hypothesis import strategies as st
from openpyxl import Workbook
from support.factories.blocks import Measuring, measured_block

from export.simulator.plan import BlockPlan
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.calipers import CaliperTable, read_calipers
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.visits import group_visits
from fieldcam.report.wide_table import format_wide_table
from fieldcam.types import BlockRecord, Presence, Sighting, SizeSource

FIRST, SECOND = date(2026, 5, 10), date(2026, 5, 14)
EXPECTED = {(17, "1"): (8.5, 11.0), (17, "2"): (7.0, None), (18, "1"): (9.1, 12.0)}
"""Sizes on the two days; the fruitlet without a second size has dropped."""
ROWS = "1,17,1,8.5,11.0\n1,17,2,7.0,\n2,18,1,9.1,12.0\n"
WIDE = "tree,cluster,fruit,diam.2026-05-10,diam.2026-05-14\n" + ROWS
LONG = (
    "date,cluster,fruit,diameter_mm\n2026-05-10,17,1,8.5\n2026-05-10,17,2,7.0\n"
    "2026-05-10,18,1,9.1\n2026-05-14,17,1,11.0\n2026-05-14,17,2,\n2026-05-14,18,1,12.0\n"
)


def read(
    folder: Path, text: str | bytes, dates: Sequence[date] = (), blank: Assumption | None = None
) -> CaliperTable:
    path = folder / "gala.csv"
    path.write_bytes(text.encode() if isinstance(text, str) else text)
    return read_calipers(
        path, dates, assumptions=NO_ASSUMPTIONS.with_answers(*filter(None, [blank]))
    )


def sizes(record: BlockRecord) -> dict[tuple[int, str], tuple[float | None, ...]]:
    return {
        (each.tag_id, each.fruitlet): tuple(
            each.sightings[day].diameter_mm if day in each.sightings else None
            for day in record.visits
        )
        for each in record.fruitlets
    }


GOOD: dict[str, str | bytes] = {
    "wide": WIDE,
    "wide, the newer day first": "tree,cluster,fruit,diam.2026-05-14,diam.2026-05-10\n"
    "1,17,1,11.0,8.5\n1,17,2,,7.0\n2,18,1,12.0,9.1\n",
    "wide, without trees, dates alone": "cluster,fruit,2026-05-10,2026-05-14\n"
    "17,1,8.5,11.0\n17,2,7.0,NA\n18,1,9.1,12.0\n",
    "wide from R": WIDE.replace("05-1", "05.1").replace("2026-", "2026."),
    "wide with a byte order mark and Windows lines": b"\xef\xbb\xbf"
    + WIDE.replace("\n", "\r\n").encode(),
    "wide with tabs and odd headings": WIDE.replace(",", "\t").replace("cluster", " Tag "),
    "wide with decimal commas": WIDE.replace(",", ";")
    .replace(".0\n", ",0\n")
    .replace("8.5", "8,5"),
    "wide with quoted decimal commas": WIDE.replace("8.5", '"8,5"'),
    "wide without the last separators": WIDE.replace("7.0,\n", "7.0\n"),
    "long": LONG,
    "long without the fallen": LONG.replace("2026-05-14,17,2,\n", ""),
    "long with times": LONG.replace("-10,", "-10 09:30:00,").replace("-14,", "-14T18:05,"),
    "wide with times": WIDE.replace("05-10", "05-10 09:30:00").replace("05-14", "05-14T7:30"),
    "long in any order": LONG.splitlines()[0] + "\n" + "\n".join(LONG.splitlines()[:0:-1]),
    "long with other dates": LONG.replace("2026-05-10", "10.05.2026").replace(
        "-14", "-14 00:00:00"
    ),
    "wide with a line that says the separator": "sep=;\n" + WIDE.replace(",", ";"),
    "wide below a title": "Gala in block 7;;;;\n\n" + WIDE.replace(",", ";").replace("8.5", "8,5"),
    "dates alone below a title": "Gala 2026,,,\ncluster,fruit,2026-05-10,2026-05-14\n"
    "17,1,8.5,11.0\n17,2,7.0,\n18,1,9.1,12.0\n",
    "wide below a date of its own": "Printed;2026-06-01\n" + WIDE.replace(",", ";"),
    "wide with units below the names": WIDE.replace("-14\n", "-14\n,,,mm,(mm)\n"),
    "wide with units behind the names": WIDE.replace("-10", "-10 (mm)").replace("-14", "-14 [mm]"),
    "wide below dates": "tree,cluster,fruit,2026-05-10,,2026-05-14,\n,,,diam,note,diam,note\n"
    + "1,17,1,8.5,,11.0,\n1,17,2,7.0,,,gone\n2,18,1,9.1,windy,12.0,\n",
    "wide with dates above the names": ",,,2026-05-10,,2026-05-14,\n"
    + "tree,cluster,fruit,Diam (mm),note,Diam (mm),note\n"
    + "1,17,1,8.5,,11.0,\n1,17,2,7.0,,,gone\n2,18,1,9.1,windy,12.0,\n",
    "wide with dates below the names": "tree,cluster,fruit,diameter (mm),\n"
    + ",,,2026-05-10,2026-05-14\n"
    + ROWS,
    "wide with visits above dates": "tree,cluster,fruit,Visit 1,Visit 2\n,,,2026-05-10,2026-05-14\n"
    + ROWS,
    "wide with its heading again": WIDE + WIDE.splitlines()[0] + "\n2,19,1,,\n",
    "wide with merged cells": WIDE.replace("1,17,2", ",,2"),
    "wide with spurs and notes": WIDE.replace("cluster,fruit", "Spur No.,Fruit #").replace(
        "-14\n", "-14,note,note\n"
    ),
    "wide with other dates": WIDE.replace("2026-05-10", "5/10/2026").replace(
        "2026-05-14", "5/14/2026"
    ),
    "wide without years, below a title": "Gala 2026\n" + WIDE.replace("diam.2026-05-", "5/"),
    "wide with a word": WIDE.replace("7.0,\n", "7.0,Dropped\n"),
    "wide with units in the cells": WIDE.replace("8.5", "8.5 mm").replace("7.0", "7.0\u00a0mm"),
    "wide, as Excel's Unicode text": WIDE.replace(",", "\t").encode("utf-16"),
    "long with dates written once": LONG.replace("2026-05-10,17,2", ",,2")
    .replace("2026-05-10,18", ",18")
    .replace("2026-05-14,17,2", ",,2"),
    "long with fruit written once": "date,cluster,fruit,diameter_mm\n2026-05-10,17,1,8.5\n"
    "2026-05-14,,,11.0\n2026-05-10,,2,7.0\n2026-05-10,18,1,9.1\n2026-05-14,,,12.0\n",
    "tags and fruit with dates in a column": "date,tag,fl1,fl2\n2026-05-10,17,8.5,7\n"
    "2026-05-10,18,9.1,\n2026-05-14,17,11,\n2026-05-14,18,12,\n",
    "wide with averages": WIDE + "Average,,,8.2,11.5\n,,SD,1.1,0.7\n",
    "wide with an average per tree": WIDE.replace("2,18", "Tree 1 mean,,,7.8,11\n2,18"),
    "wide with an average per cluster": WIDE.replace("2,18", "1,17,Avg.,7.8,11\n2,18"),
    "Field Book with other traits": "plot_id,cluster,fruit,trait,value,timestamp\n"
    + "".join(
        f"p{tag}{fruit},{tag},{fruit},{trait},{value},{day} 09:04:10.000-04:00\n"
        for day, tag, fruit, mm in (line.split(",") for line in LONG.splitlines()[1:])
        for trait, value in (("Fruit diameter (mm)", mm), ("notes", "windy"))
    ),
    "long with numbers of spreadsheets": LONG.replace(",17,", ",17.0,").replace(",1,", ",1.0,"),
}


@pytest.mark.parametrize("text", GOOD.values(), ids=GOOD)
def test_spreadsheet_exports_are_read(tmp_path: Path, text: str | bytes) -> None:
    record = read(tmp_path, text).record
    assert sizes(record) == EXPECTED
    assert (record.name, record.source, record.visits) == (
        "gala",
        SizeSource.CALIPERS,
        (FIRST, SECOND),
    )
    fallen = next(each for each in record.fruitlets if each.fruitlet == "2")
    assert fallen.sightings[SECOND].presence is Presence.FALLEN


def test_undated_layout_needs_dates(tmp_path: Path) -> None:
    numbered = WIDE.replace("2026-05-10", "1").replace("2026-05-14", "2,diam.3")
    record = read(tmp_path, numbered, (FIRST, SECOND)).record
    assert sizes(record) == EXPECTED
    assert record.tree_of == {17: "1", 18: "2"}
    gap = "tree,cluster,fruit,diam.1,diam.2,diam.3\n" + ROWS.replace("8.5,", "8.5,,").replace(
        "7.0,", "7.0,,"
    ).replace("9.1,", "9.1,,")
    assert sizes(read(tmp_path, gap, (FIRST, SECOND)).record) == EXPECTED
    empty = read(tmp_path, gap, (FIRST, date(2026, 5, 12), SECOND))
    assert sizes(empty.record) == EXPECTED
    assert empty.notes[0].startswith("These dates have no sizes and were skipped: 2026-05-12.")


def workbook(path: Path, sheets: Mapping[str, Sequence[Sequence[object]]]) -> Path:
    book = Workbook()
    book.remove(book.worksheets[0])
    for title, rows in sheets.items():
        sheet = book.create_sheet(title)
        for row in rows:
            sheet.append(row)
    book.save(path)
    return path


HEADING = ("tag", "fl1", "fl2")
SHEETS: dict[str, list[tuple[object, ...]]] = {
    "2026-05-10": [HEADING, (17, 8.5, 7), (18, 9.1, None)],
    "2026-05-14": [HEADING, (17, 11, None), (18.0, "12,0", None)],
}


def test_authors_workbook_is_read(tmp_path: Path) -> None:
    empty: dict[str, list[tuple[object, ...]]] = {"2026-05-18": [HEADING], "notes": [("windy",)]}
    found = read_calipers(workbook(tmp_path / "gala.xlsx", SHEETS | empty))
    assert sizes(found.record) == EXPECTED
    assert found.summary and "sheet notes" in [each.part for each in found.summary.left_out]


def test_authors_fruit_names_are_the_same_in_all_layouts(tmp_path: Path) -> None:
    rows = "cluster,fruit,diam.2026-05-10\n17,fl1,8.5\n17,FL 02,7\n17,3.0,9\n17,king,9.5\n"
    assert {fruit for _, fruit in sizes(read(tmp_path, rows).record)} == {"1", "2", "3", "king"}


BAD_SHEETS: dict[str, tuple[dict[str, list[tuple[object, ...]]], str]] = {
    "no dates": (
        {"may": [HEADING, (17, 8.0, 9.0)]},
        "gala.xlsx, sheet may: the column date is missing.",
    ),
    "no fruit": (
        {"2026-05-10": [("tag", "a")]},
        "gala.xlsx has no caliper table header. It begins with 'tag a'.",
    ),
    "not a number": (
        {"2026-05-10": [HEADING, (17, 8.0, "big")]},
        "gala.xlsx, sheet 2026-05-10, cell C2: 'big' is not a diameter",
    ),
    "a tag twice": (
        {"2026-05-10": [HEADING, (17, 8.0), (17, 8.0)]},
        "gala.xlsx, sheet 2026-05-10, cell B3: fruit 1 of cluster 17 on 2026-05-10 is"
        " already in sheet",
    ),
    "a formula that was never computed": (
        {"2026-05-10": [HEADING, (17, "=8+1")]},
        "gala.xlsx, sheet 2026-05-10, cell B2: the formula",
    ),
}


@pytest.mark.parametrize(("sheets", "message"), BAD_SHEETS.values(), ids=BAD_SHEETS)
def test_workbook_error_names_the_cell(
    tmp_path: Path, sheets: dict[str, list[tuple[object, ...]]], message: str
) -> None:
    path = workbook(tmp_path / "gala.xlsx", sheets)
    with pytest.raises(InputError) as refused:
        read_calipers(path)
    assert message.removeprefix("gala.xlsx, ") in refused.value.message


def test_file_type_is_detected_from_content(tmp_path: Path) -> None:
    path = tmp_path / "gala.csv"
    workbook(tmp_path / "gala.xlsx", SHEETS).rename(path)
    assert sizes(read_calipers(path).record) == EXPECTED
    path = tmp_path / "gala.xlsx"
    path.write_text(WIDE)
    assert sizes(read_calipers(path).record) == EXPECTED


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "is empty"),
        (b"no workbook", "has no caliper table header. It begins with 'no workbook'"),
        (b"PK\x03\x04", "is not a readable workbook"),
        (b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "is password-protected"),
        (b"%PDF-1.4\0\xff", "is not UTF-8 text"),
    ],
)
def test_invalid_workbooks_are_rejected(tmp_path: Path, content: bytes, message: str) -> None:
    path = tmp_path / "gala.xlsx"
    path.write_bytes(content)
    with pytest.raises(InputError, match=message):
        read_calipers(path)
    with pytest.raises(InputError, match="does not exist"):
        read_calipers(tmp_path / "none.xlsx")
    with pytest.raises(InputError, match="is a pipe or a device"):
        read_calipers(Path("/dev/zero"))


BAD = {
    "": "gala.csv is empty.",
    "\n\n": "gala.csv is empty.",
    "a,b,c\n1,2,3\n": "gala.csv has no caliper table header. It begins with 'a b c'.",
    "date,fruit,diameter_mm\n": "gala.csv: the column cluster is missing.",
    "date,cluster,fruit,diameter_mm\n": "gala.csv contains no sizes.",
    WIDE.replace("11.0", "11,0"): "gala.csv, line 2: there are 6 cells but 5 headers. Are commas",
    WIDE.replace("8.5", "big"): "gala.csv, line 2, column diam.2026-05-10: 'big' is not a diameter",
    WIDE.replace("8.5", "1e1"): "gala.csv, line 2, column diam.2026-05-10: '1e1' is not a diameter",
    WIDE.replace("2026-05-14", "2026-05-10 "): "gala.csv, line 1: there are two columns",
    WIDE.replace(
        "2026-05-14", "2026.05.10"
    ): "gala.csv, line 2, column diam.2026.05.10: fruit 1 of cluster 17 on 2026-05-10 is"
    " already in line 2, column diam.2026-05-10.",
    WIDE.replace("2026-05-14", "2026-02-30"): "gala.csv, line 1, column diam.2026-02-30:"
    " '2026-02-30' is not a date.",
    WIDE.replace(
        "2026-05-14", "05/06/2026"
    ): "gala.csv, line 1, column diam.05/06/2026: '05/06/2026' could be 2026-06-05 (the day"
    " first) or 2026-05-06 (the month first), and no other date resolves",
    WIDE.replace("diam.2026-05-10", "visit_1").replace(
        "2026-05-14", "1"
    ): "gala.csv: columns visit_1 and diam.1 are for the same visit.",
    WIDE.replace(",", ";").replace("8.5", "8;5"): "gala.csv, column F: it would be left out",
    WIDE.replace("7.0,", "fallen,8.0"): "gala.csv, line 3, column diam.2026-05-14: fruit 2 of"
    " cluster 17 has a size on 2026-05-14, but is 'fallen' on 2026-05-10 (line 3, column",
    WIDE.replace(
        "1,17,2", "1,17,1"
    ): "gala.csv, line 3, column diam.2026-05-10: fruit 1 of cluster 17 on 2026-05-10 is"
    " already in line 2, column diam.2026-05-10.",
    WIDE.replace("1,17,2", "2,17,2"): "gala.csv, line 3, column diam.2026-05-10: cluster 17 is on"
    " tree 2, but on tree 1 in line 2",
    WIDE.replace("1,17,2", "2,,2"): "gala.csv, line 3: the cluster is missing.",
    WIDE.replace(
        "1,17,2", "1,,1"
    ): "gala.csv, line 3, column diam.2026-05-10: fruit 1 of cluster 17 on 2026-05-10 is"
    " already in line 2",
    "tree,cluster,fruit,2026-05-10\n,,2,7.0\n": "gala.csv, line 2: the cluster is missing.",
    WIDE.replace("1,17,2", "1,A,2"): "gala.csv, line 3: 'A' is not a cluster number.",
    WIDE.replace("1,17,2", "1,17,"): "gala.csv, line 3: the fruit has no name.",
    WIDE.replace("diam.2026-05-10", "diam.1"): "gala.csv, column diam.1: it would be left out",
    WIDE.replace("2026-05-10", "1").replace("2026-05-14", "2"): "gala.csv has numbered visits",
    LONG.replace("2026-05-14,17,1", "2026-05-14,17,"): "gala.csv, line 5, column diameter_mm: this",
    LONG.replace(
        "2026-05-14,17,1", "14/15/26,17,1"
    ): "gala.csv, line 5, column date: '14/15/26' is",
    "date,cluster,fruit,diameter_mm\n2026-05-10,17,1,0.85\n2026-05-10,17,2,1.2\n": "gala.csv: the"
    " median size on 2026-05-10 is 1.",
    WIDE.replace("8.5", "2.9").replace("7.0", "2.6").replace("9.1", "3.0"): "gala.csv: the median"
    " size on 2026-05-10 is 2.9.",
    WIDE.replace("11.0", "1.1").replace("12.0", "1.2"): "median size on 2026-05-14 is 1.1",
}


@pytest.mark.parametrize("heading", ["Diameter in mm", "Diameter (mm)", "diam, mm", "Size [mm]"])
def test_millimeter_unit_is_accepted(tmp_path: Path, heading: str) -> None:
    path = tmp_path / "gala.csv"
    path.write_text(LONG)
    plain = read_calipers(path).record
    path.write_text(LONG.replace("diameter_mm", f'"{heading}"'))
    assert read_calipers(path).record == plain


@pytest.mark.parametrize("text", BAD)
def test_error_names_its_location(tmp_path: Path, text: str) -> None:
    with pytest.raises(InputError) as refused:
        read(tmp_path, text)
    assert BAD[text].removeprefix("gala.csv, ") in refused.value.message


@pytest.mark.parametrize(
    ("text", "dates", "message"),
    [
        (WIDE, (FIRST, SECOND), "gala.csv already contains dates."),
        (LONG, (FIRST, SECOND), "gala.csv already contains dates."),
        ("numbered", (SECOND, FIRST), "The dates 2026-05-14, 2026-05-10 are not in order."),
        ("numbered", (FIRST,), "gala.csv has sizes for 2 visits, but --dates lists 1."),
    ],
)
def test_mismatched_dates_are_rejected(
    tmp_path: Path, text: str, dates: tuple[date, ...], message: str
) -> None:
    numbered = WIDE.replace("2026-05-10", "1").replace("2026-05-14", "2")
    with pytest.raises(InputError) as refused:
        read(tmp_path, numbered if text == "numbered" else text, dates)
    assert refused.value.message == message


NOTED = {
    "decimal commas": (GOOD["wide with decimal commas"], "gala.csv uses decimal commas"),
    "other order": (GOOD["wide, the newer day first"], "The dates in gala.csv were out of order"),
    "an empty column": (
        WIDE.replace("-14\n", "-14,diam.2026-05-20\n"),
        "These dates have no sizes and were skipped",
    ),
    "no names": (
        "date,cluster,fruit,diameter_mm\n2026-05-10,17,,7.0\n2026-05-10,17,,8.5\n"
        "2026-05-14,17,,11.0\n2026-05-10,18,,9.1\n2026-05-14,18,,12\n",
        "The fruit have no names, so they were matched by size order within each cluster."
        " This method cannot detect one fruit outgrowing another",
    ),
}


@pytest.mark.parametrize(("text", "note"), NOTED.values(), ids=NOTED)
def test_assumptions_are_reported(tmp_path: Path, text: str | bytes, note: str) -> None:
    found = read(tmp_path, text)
    assert sizes(found.record) == EXPECTED
    assert [each for each in found.notes if each.startswith(note)]


def test_cluster_numbers_may_restart_on_each_tree(tmp_path: Path) -> None:
    rows = [f"{tree},{cluster},1,8.0,9.0" for tree in (1, 2) for cluster in (1, 2, 3)]
    found = read(tmp_path, WIDE.splitlines()[0] + "\n" + "\n".join(rows))
    assert [each.tag_id for each in found.record.fruitlets] == [11, 12, 13, 21, 22, 23]
    assert list(found.record.cluster_of.values()) == [1, 2, 3, 1, 2, 3]


WORDS = {
    "blank": ("", "", Presence.FALLEN, Presence.FALLEN),
    "fallen, and blank": ("fallen", "", Presence.FALLEN, Presence.NOT_SEEN),
    "not measured, and blank": ("Not measured", "", Presence.NOT_SEEN, Presence.FALLEN),
    "both words": ("fallen", "n.m.", Presence.FALLEN, Presence.NOT_SEEN),
    "NA alone": ("NA", "na", Presence.FALLEN, Presence.FALLEN),
    "NA beside blank": ("NA", "", Presence.NOT_SEEN, Presence.FALLEN),
}


@pytest.mark.parametrize(("one", "other", "first", "second"), WORDS.values(), ids=WORDS)
def test_blank_fallen_and_not_measured_are_distinct(
    tmp_path: Path, one: str, other: str, first: Presence, second: Presence
) -> None:
    text = WIDE.replace("7.0,\n", f"7.0,{one}\n") + f"2,18,2,6.0,{other}\n"
    found = read(tmp_path, text)
    known = {(f.tag_id, f.fruitlet): f.sightings[SECOND].presence for f in found.record.fruitlets}
    assert (known[17, "2"], known[18, "2"]) == (first, second)


def table_with_endings(*endings: str) -> str:
    """Return a table with one cluster for each ending, in which fruitlet 2 ends that way."""
    rows = (f"{tag},1,8.0,12.0\n{tag},2,7.0,{end}\n" for tag, end in enumerate(endings))
    return "cluster,fruit,2026-05-10,2026-05-14\n" + "".join(rows)


def count_fallen(record: BlockRecord) -> int:
    last = (each.sightings.get(record.visits[-1]) for each in record.fruitlets)
    return sum(seen is not None and seen.presence is Presence.FALLEN for seen in last)


def list_questions(table: CaliperTable) -> list[str]:
    choices = table.stated.read().choices
    return [each.chosen.question for each in choices if each.alternatives]


@pytest.mark.parametrize("mark", ["", "x", "X", "-", "off", "0", "0.0", "NA", "missing"])
def test_the_only_placeholder_of_a_table_means_fallen(tmp_path: Path, mark: str) -> None:
    text = table_with_endings(mark, mark, "9.0")
    table = read(tmp_path, text)
    assert (count_fallen(table.record), list_questions(table)) == (2, [])
    is_blank = mark in ("", "-", "NA", "missing")
    unmeasured = read(tmp_path, text, blank=Assumption.BLANK_UNMEASURED).record
    assert count_fallen(unmeasured) == (0 if is_blank else 2)


@pytest.mark.parametrize(
    ("endings", "inferred", "if_unmeasured"),
    [
        (("dropped", "", "", ""), 4, 1),
        (("dropped", "dropped", "dropped", ""), 3, 3),
        (("x", "", "", ""), 4, 1),
        (("off", "0", "x", "-"), 3, 3),
        (("-", "-", "-", ""), 3, 3),
    ],
)
def test_mixed_placeholders_are_ambiguous_until_the_flag_decides(
    tmp_path: Path, endings: tuple[str, ...], inferred: int, if_unmeasured: int
) -> None:
    text = table_with_endings(*endings)
    table = read(tmp_path, text)
    assert count_fallen(table.record) == inferred
    assert list_questions(table) == ["blank"]
    for blank, fallen in (
        (Assumption.BLANK_FALLEN, 4),
        (Assumption.BLANK_UNMEASURED, if_unmeasured),
    ):
        decided = read(tmp_path, text, blank=blank)
        assert (count_fallen(decided.record), list_questions(decided)) == (fallen, [])


def test_few_na_cells_do_not_make_empty_cells_ambiguous(tmp_path: Path) -> None:
    table = read(tmp_path, table_with_endings("", "", "", "NA"))
    assert (count_fallen(table.record), list_questions(table)) == (3, [])


@pytest.mark.parametrize("mark", ["x", "-", "0", "off"])
def test_a_mark_before_a_later_size_means_not_measured(tmp_path: Path, mark: str) -> None:
    text = unfinished(0) + f"\n1,1,2,7.0,{mark},8.0\n"
    fruit = next(f for f in read(tmp_path, text).record.fruitlets if f.fruitlet == "2")
    assert fruit.sightings[SECOND].presence is Presence.NOT_SEEN


def test_a_column_of_zeros_for_a_future_visit_is_not_a_visit(tmp_path: Path) -> None:
    text = WIDE.replace("-14\n", "-14,diam.2026-05-18;").replace("\n", ",0\n").replace(";", "\n")
    assert sizes(read(tmp_path, text).record) == EXPECTED


@pytest.mark.parametrize(
    ("lost", "blank_tags", "emptied", "questions"),
    [
        (0, range(14, 21), 0, []),
        (0, range(0, 42, 4), 0, ["skipped"]),
        (0, range(1), 1, []),
        (3, range(0, 42, 4), 11, []),
    ],
    ids=["a whole tree", "many for a low drop rate", "just one", "few for a high drop rate"],
)
def test_the_drop_rate_decides_whether_blank_clusters_were_skipped(
    tmp_path: Path, lost: int, blank_tags: range, emptied: int, questions: list[str]
) -> None:
    rows = (
        f"{tag // 7},{tag},{n},8.0,{'' if tag in blank_tags or n < lost else 12.0}\n"
        for tag in range(42)
        for n in range(4)
    )
    table = read(tmp_path, "tree,cluster,fruit,2026-05-10,2026-05-14\n" + "".join(rows))
    assert len(table.record.visited[SECOND] & set(blank_tags)) == emptied
    assert list_questions(table) == questions


@pytest.mark.parametrize(
    ("cells", "clusters", "questions"), [("0,0", 3, []), ("x,", 3, []), (",", 2, ["skipped"])]
)
def test_a_cluster_without_fruit_on_the_first_visit(
    tmp_path: Path, cells: str, clusters: int, questions: list[str]
) -> None:
    table = read(tmp_path, WIDE.replace("7.0,\n", "7.0,7.1\n") + f"2,19,1,{cells}\n")
    assert (len(table.record.visited[FIRST]), list_questions(table)) == (clusters, questions)
    assert read(tmp_path, format_wide_table(table.record)).record.visited == table.record.visited


def test_cluster_marked_as_skipped_is_not_emptied(tmp_path: Path) -> None:
    text = unfinished(0).replace("1,1,1,8.0,9.0,10.0", "1,1,1,8.0,not measured,nm")
    found = read(tmp_path, text)
    assert 1 not in found.record.visited[SECOND]
    fruit = next(each for each in found.record.fruitlets if each.tag_id == 1)
    assert fruit.sightings[SECOND].presence is Presence.NOT_SEEN


def test_tree_and_cluster_numbers_may_restart_in_each_row(tmp_path: Path) -> None:
    rows = [f"{r},{tree},{tag},1,8.0,9.0" for r in (1, 2) for tree in (1, 2) for tag in (1, 2)]
    text = "row,tree,cluster,fruit,2026-05-10,2026-05-14\n" + "\n".join(rows)
    found = read(tmp_path, text)
    assert list(found.record.tree_of.values()) == sorted(2 * ["1-1", "1-2", "2-1", "2-2"])
    assert found.notes[0].startswith(
        "Tree numbers restart in each row, so tree 1 of row 1 was renamed"
    )


ONE_SHEET: dict[str, list[tuple[object, ...]]] = {
    "wide": [
        ("tree", "cluster", "fruit", date(2026, 5, 10), date(2026, 5, 14)),
        (1, 17, 1, 8.5, 11),
        (None, None, 2, 7, None),
        (2, 18, 1, 9.1, 12),
    ],
    "long": [
        ("date", "cluster", "fruit", "diameter"),
        *((date(2026, 5, 10), tag, fruit, mm) for tag, fruit, mm in ((17, 1, 8.5), (17, 2, 7))),
        (date(2026, 5, 10), 18, 1, 9.1),
        *((date(2026, 5, 14), tag, 1, mm) for tag, mm in ((17, 11), (18, 12))),
    ],
}


@pytest.mark.parametrize("rows", ONE_SHEET.values(), ids=ONE_SHEET)
@pytest.mark.parametrize("name", ["Sheet1", "Fruit 2026"])
def test_a_workbook_with_any_sheet_name(
    tmp_path: Path, name: str, rows: list[tuple[object, ...]]
) -> None:
    found = read_calipers(workbook(tmp_path / "gala.xlsx", {name: rows, "Notes": [("rain",)]}))
    assert sizes(found.record) == EXPECTED


def test_sheet_names_are_parsed_as_dates_together(tmp_path: Path) -> None:
    renamed = {f"5-{day}-2026": rows for day, rows in zip((10, 14), SHEETS.values(), strict=True)}
    summary: dict[str, list[tuple[object, ...]]] = {"Means": [HEADING, (17, 9.0, 9.0)]}
    found = read_calipers(workbook(tmp_path / "gala.xlsx", renamed | summary))
    assert sizes(found.record) == EXPECTED
    assert found.summary and [each.part for each in found.summary.left_out] == ["sheet Means"]


def test_swapped_days_and_months_are_rejected(tmp_path: Path) -> None:
    """A month-first program reads 01/08/2022 as January 8 but leaves 17/06/2022 as text."""
    rows: list[tuple[object, ...]] = [
        ("date", "cluster", "fruit", "diameter"),
        ("17/06/2022", 17, 1, 8.5),
        (date(2022, 1, 8), 17, 1, 11.0),
    ]
    with pytest.raises(InputError, match=r"2022-01-08 may really be 2022-08-01. '17/06/2022'"):
        read_calipers(workbook(tmp_path / "gala.xlsx", {"Data": rows}))


def unfinished(lost: int, later: str = "") -> str:
    """Return ten clusters, of which the first `lost` have no size on the second visit."""
    heading = "tree,cluster,fruit,diam.2026-05-10,diam.2026-05-14,diam.2026-05-18\n"
    rows = (
        f"1,{tag},1,8.0,{'' if tag <= lost else 9.0},{later if tag <= lost else 10.0}"
        for tag in range(1, 11)
    )
    return heading + "\n".join(rows)


@pytest.mark.parametrize(
    ("text", "presence"),
    [
        (unfinished(3), Presence.FALLEN),
        (unfinished(3, later="10.0"), None),
    ],
)
def test_a_cluster_without_sizes(tmp_path: Path, text: str, presence: Presence | None) -> None:
    """Its fruit has dropped, unless it has sizes later."""
    found = read(tmp_path, text)
    first = next(each for each in found.record.fruitlets if each.tag_id == 1)
    seen = first.sightings.get(SECOND)
    assert (seen and seen.presence) is presence
    assert (1 in found.record.visited[SECOND]) is (presence is not None)


def test_a_visit_over_two_days_empties_no_cluster(tmp_path: Path) -> None:
    """Clusters 1 and 2 are measured a day before the others; cluster 2 has lost its fruit."""
    rows = ["cluster,fruit,2026-05-10,2026-05-11,2026-05-14,2026-05-15"]
    for cluster in range(1, 11):
        cells = ["8.0", "", "11.0", ""] if cluster < 3 else ["", "8.0", "", "11.0"]
        rows.append(f"{cluster},a," + ",".join(cells))
        rows.append(f"{cluster},b," + ",".join([*cells[:2], "", ""]))
    rows[3] = "2,a,8.0,,,"
    record = read(tmp_path, "\n".join(rows)).record
    found = compute_forecast(record)
    assert [str(visit) for visit in group_visits(record)] == ["2026-05-10/11", "2026-05-14/15"]
    assert (found.counts.initial, found.counts.persist, found.counts.fallen) == (20, 9, 11)


def test_gap_is_not_abscission(tmp_path: Path) -> None:
    text = unfinished(0) + "\n1,1,2,7.0,,8.0\n"
    fruit = next(f for f in read(tmp_path, text).record.fruitlets if f.fruitlet == "2")
    assert fruit.sightings[SECOND].presence is Presence.NOT_SEEN


CELL = st.none() | st.integers(35, 200).map(lambda tenths: tenths / 10)
TABLES = st.dictionaries(
    st.tuples(st.integers(0, 20), st.integers(1, 5)),
    st.lists(CELL, min_size=3, max_size=3).filter(lambda cells: any(cells)),
    min_size=1,
    max_size=25,
)


@pytest.mark.integration
@given(TABLES)
def test_wide_table_round_trips(
    tmp_path_factory: pytest.TempPathFactory, cells: dict[tuple[int, int], list[float | None]]
) -> None:
    folder = tmp_path_factory.getbasetemp()
    heading = "tree,cluster,fruit,diam.2026-05-10,diam.2026-05-14,diam.2026-05-18\n"
    rows = (
        f"T{tag // 7},{tag},{fruit}," + ",".join("" if mm is None else str(mm) for mm in known)
        for (tag, fruit), known in cells.items()
    )
    record = read(folder, heading + "\n".join(rows)).record
    again = read(folder, format_wide_table(record)).record
    assert sizes(again) == sizes(record) and count_fallen(again) == count_fallen(record)
    assert "measured_by" not in format_wide_table(record)


@pytest.mark.parametrize("seed", range(3))
def test_fruitlets_not_seen_by_the_camera_round_trip(tmp_path: Path, seed: int) -> None:
    record = measured_block(BlockPlan.plan(seed, 20), Measuring(SizeSource.CAMERA, (0, 3, 7)), seed)
    found = read(tmp_path, format_wide_table(record))
    again = found.record
    assert again.source is SizeSource.CAMERA
    assert found.notes[0].startswith("gala.csv contains sizes measured by the camera, so")
    for one, other in zip(again.fruitlets, record.fruitlets, strict=True):
        assert [s.presence for s in one.sightings.values()] == [
            s.presence for s in other.sightings.values()
        ]
        for day, seen in one.sightings.items():
            assert seen.diameter_mm == pytest.approx(other.sightings[day].diameter_mm, abs=0.0051)


def test_each_size_keeps_its_instrument_through_an_export(tmp_path: Path) -> None:
    def list_sources(record: BlockRecord) -> list[SizeSource | None]:
        return [seen.source for each in record.fruitlets for _, seen in each.seen_on]

    mixed = (
        "date,cluster,fruit,diameter,Device\n2026-05-10,17,1,8.5,calipers\n2026-05-10,17,2,7.0,\n"
        "2026-05-14,17,1,11.5,Camera\n2026-05-14,17,2,7.2,calipers\n"
    )
    record = read(tmp_path, mixed).record
    again = read(tmp_path, format_wide_table(record)).record
    assert record.source is again.source is SizeSource.CALIPERS
    expected = ["calipers", "camera", "calipers", "calipers"]
    assert list_sources(record) == list_sources(again) == expected


@given(content=st.binary(max_size=200))
def test_fuzz_any_table_is_read_or_rejected(
    content: bytes, tmp_path_factory: pytest.TempPathFactory
) -> None:
    try:
        read(tmp_path_factory.getbasetemp(), WIDE.encode() + content)
    except InputError as refused:
        assert refused.message


@pytest.fixture(scope="module")
def good_workbook(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    """A workbook that is built only once, because it contains its creation time."""
    return workbook(tmp_path_factory.mktemp("good") / "gala.xlsx", SHEETS).read_bytes()


def test_archive_without_a_workbook_part_is_rejected(good_workbook: bytes, tmp_path: Path) -> None:
    with ZipFile(BytesIO(good_workbook)) as whole, ZipFile(tmp_path / "a.xlsx", "w") as written:
        for name in whole.namelist():
            written.writestr(name, whole.read(name).replace(b"sheet.main+xml", b"other+xml"))
    with pytest.raises(InputError, match="not a readable workbook"):
        read_calipers(tmp_path / "a.xlsx")


@pytest.mark.integration
@given(data=st.data())
def test_fuzz_a_corrupt_workbook_is_read_or_rejected(
    data: st.DataObject, good_workbook: bytes, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """Bytes are changed in one of its parts, or in the file itself if no part is chosen."""
    path = tmp_path_factory.getbasetemp() / "damaged.xlsx"
    with ZipFile(BytesIO(good_workbook)) as whole:
        parts = {name: bytearray(whole.read(name)) for name in whole.namelist()}
    spoilt = data.draw(st.sampled_from([*parts, "the file"]))
    damaged = parts.get(spoilt, bytearray(good_workbook))
    for _ in range(data.draw(st.integers(1, 4))):
        at = data.draw(st.integers(0, len(damaged) - 1))
        damaged[at] = data.draw(st.integers(32, 126))
    if spoilt in parts:
        with ZipFile(path, "w") as written:
            for name, content in parts.items():
                written.writestr(name, bytes(content))
    else:
        path.write_bytes(damaged)
    try:
        read_calipers(path)
    except InputError as refused:
        assert refused.message


def test_formula_like_tree_name_is_escaped_and_round_trips(tmp_path: Path) -> None:
    record = read(tmp_path, WIDE.replace("2,18", "=2+5,18")).record
    written = format_wide_table(record)
    assert "\n'=2+5,18," in written
    assert read(tmp_path, written).record.tree_of[18] == "=2+5"


def test_implausibly_many_fruit_are_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.formats.spreadsheets.workbooks.MAX_FRUITS", 1_000)
    rows = "".join(f"{tag},{fruit},8.0,9.0\n" for tag in range(20) for fruit in range(51))
    with pytest.raises(InputError, match="has more than 1,000 fruits, which is the limit"):
        read(tmp_path, "cluster,fruit,2026-05-10,2026-05-14\n" + rows)


def test_match_warnings_round_trip(tmp_path: Path) -> None:
    record = measured_block(BlockPlan.plan(3, 8), Measuring(SizeSource.CAMERA, (0, 4)), 3)
    first, *others = record.fruitlets
    day = record.visits[-1]
    sightings = {record.visits[0]: Sighting(Presence.SIZED, 8.0)}
    flagged = replace(
        first, sightings=sightings | {day: Sighting(Presence.SIZED, 19.0, confidence=0.5349)}
    )
    table = format_wide_table(replace(record, fruitlets=(flagged, *others)))
    head, row, *_ = table.splitlines()
    assert head.endswith(f",sure.{day},measured_by,flags")
    assert row.endswith(
        f',0.53,camera,"53% sure on {day}, grew an implausible 2.8 mm/day up to {day}"'
    )
    again = read(tmp_path, table).record.fruitlets[0]
    assert again.sightings[day].confidence == 0.53
    old, new = read(tmp_path, table.replace(",flags", ",doubt")), read(tmp_path, table)
    assert (old.record, old.notes) == (new.record, new.notes)
    with pytest.raises(InputError, match="'sure' is not a confidence from 0 to 1"):
        read(tmp_path, table.replace(",0.53,", ",sure,"))


def test_all_problems_are_reported_in_one_run(tmp_path: Path) -> None:
    text = (
        "tree,cluster,fruit,2026-05-10,2026-05-14,2026-05-32\n"
        "1,17,1,8.5,11.0,\n"
        "1,17,2,big,1o.2,\n"
        "1,A,1,7..1,9.0,\n"
        "1,18,1,111,9.0,\n"
        "1,18,2,fallen,9.0,\n"
        "1,17,1,8.5,11.0,\n"
        "1,19,1,8,5,11,0\n"
        "1,19,,8.0,9.0,\n"
    )
    with pytest.raises(InputError) as refused:
        read(tmp_path, text)
    lines = re.findall(r"^  line (\d+)", refused.value.message, re.MULTILINE)
    assert sorted(map(int, lines)) == [1, 3, 3, 4, 4, 5, 6, 7, 8, 9]


def test_a_systematic_fault_is_not_listed_in_full(tmp_path: Path) -> None:
    rows = "".join(f"{tag},1,big,9.0\n" for tag in range(500))
    with pytest.raises(InputError, match="500 problems") as refused:
        read(tmp_path, "cluster,fruit,2026-05-10,2026-05-14\n" + rows)
    assert len(refused.value.message.splitlines()) < 110


@pytest.mark.parametrize(
    "template",
    [
        WIDE.replace("2,18,1", "{},18,1"),
        WIDE.replace("2,18,1", "2,{},1"),
        WIDE.replace("2,18,1", "2,18,{}"),
        WIDE.replace("9.1", "{}"),
        "row," + WIDE.replace("\n", "\n{},", 3),
        LONG.replace("2026-05-14,18", "{},18"),
        "cluster,fruit,diam.{}\n17,1,8.5\n",
        "date,tag,fl{}\n2026-05-10,17,8.5\n",
    ],
    ids=["tree", "cluster", "fruit", "size", "row", "date", "visit heading", "fruit heading"],
)
def test_a_number_with_thousands_of_digits_gets_a_short_error(
    tmp_path: Path, template: str
) -> None:
    with pytest.raises(InputError) as refused:
        read(tmp_path, template.replace("{}", "7" * 5000))
    assert len(str(refused.value)) < 1000


def grouped_table(heading: str, *groups: str) -> str:
    """Return a table in which group number n has n + 1 fruitlets, all in cluster 1."""
    rows = (
        f"{group},1,{fruit},8.0,12.0\n" for n, group in enumerate(groups) for fruit in range(n + 1)
    )
    return f"{heading},cluster,fruit,2026-05-10,2026-05-14\n" + "".join(rows)


@pytest.mark.parametrize("heading", ["Block", "variety", "Cultivar", "Trt", "Treatment ID", "site"])
def test_groups_are_listed_and_never_pooled(tmp_path: Path, heading: str) -> None:
    path = tmp_path / "trial.csv"
    path.write_text(grouped_table(heading, "Gala", "Fuji"))
    for wanted in (None, "Empire"):
        with pytest.raises(InputError, match='"Gala", "Fuji"'):
            read_calipers(path, block=wanted)
    assert len(read_calipers(path, block="Gala").record.fruitlets) == 1
    assert len(read_calipers(path, block=" fuji").record.fruitlets) == 2


def test_a_block_with_two_treatments_needs_both_names(tmp_path: Path) -> None:
    path = tmp_path / "trial.csv"
    path.write_text(grouped_table("block,treatment", "Gala,NAA", "Gala,control", "Fuji,NAA"))
    with pytest.raises(InputError, match=r'"Gala / NAA", "Gala / control"\.'):
        read_calipers(path, block="Gala")
    for wanted, fruitlets in (("Gala/NAA", 1), ("Gala / control", 2), ("control", 2), ("Fuji", 3)):
        assert len(read_calipers(path, block=wanted).record.fruitlets) == fruitlets


def test_a_group_written_once_applies_to_the_rows_below(tmp_path: Path) -> None:
    path = tmp_path / "trial.csv"
    path.write_text(grouped_table("block", "Gala", "Su\u0308d").replace("Su\u0308d,1,1", ",1,1"))
    assert len(read_calipers(path, block="S\u00fcd").record.fruitlets) == 2


def test_a_table_of_one_block_is_not_renamed_to_another(tmp_path: Path) -> None:
    path = tmp_path / "trial.csv"
    path.write_text(grouped_table("block", "Gala"))
    assert read_calipers(path).record.name == "Gala"
    with pytest.raises(InputError, match='no group "Fuji"'):
        read_calipers(path, block="Fuji")


def test_one_sheet_for_each_variety_is_not_pooled(tmp_path: Path) -> None:
    fuji: list[tuple[object, ...]] = [ONE_SHEET["wide"][0], (9, 90, 1, 7, 9)]
    path = workbook(tmp_path / "farm.xlsx", {"Gala": ONE_SHEET["wide"], "Fuji": fuji})
    with pytest.raises(InputError, match='"Gala", "Fuji"'):
        read_calipers(path)
    assert sizes(read_calipers(path, block="Gala").record) == EXPECTED


def test_one_sheet_for_each_variety_and_visit_is_not_pooled(tmp_path: Path) -> None:
    heading, *rows = ONE_SHEET["long"]
    sheets: dict[str, list[tuple[object, ...]]] = {
        "Gala May 10": [heading, *rows[:3]],
        "Fuji May 11": [heading, (date(2026, 5, 11), 90, 1, 7)],
        "Gala May 14": [heading, *rows[3:]],
    }
    path = workbook(tmp_path / "farm.xlsx", sheets)
    assert sizes(read_calipers(path, block="Gala").record) == EXPECTED


@pytest.mark.parametrize(
    ("layout", "titles", "split"),
    [("long", ("early", "late"), 3), ("wide", ("Tree 1", "Tree 2"), 2)],
)
def test_sheets_for_visits_or_trees_form_one_block(
    tmp_path: Path, layout: str, titles: tuple[str, str], split: int
) -> None:
    heading, *rows = ONE_SHEET[layout]
    sheets = {titles[0]: [heading, *rows[:split]], titles[1]: [heading, *rows[split:]]}
    assert sizes(read_calipers(workbook(tmp_path / "gala.xlsx", sheets)).record) == EXPECTED


def test_an_unknown_column_is_unread_unless_it_selects_the_block(tmp_path: Path) -> None:
    path = tmp_path / "trial.csv"
    rows = (f"{'AB'[tag // 20]},{tag},{fruit},8,12\n" for tag in range(40) for fruit in (1, 2))
    path.write_text("Sorte,cluster,fruit,2026-05-10,2026-05-14\n" + "".join(rows))
    assert len(read_calipers(path, block="A").record.fruitlets) == 40
    assert read_calipers(path).stated.alternatives
    with pytest.raises(InputError, match='"A", "B"'):
        read_calipers(path, roles={"column Sorte": "variety"})


def test_rows_with_only_a_name_start_groups(tmp_path: Path) -> None:
    path = tmp_path / "trial.csv"
    path.write_text(WIDE.replace("diam.", "").replace(ROWS, f"Gala\n{ROWS}Fuji\n1,17,1,7.0,9.0\n"))
    assert sizes(read_calipers(path, block="Gala").record) == EXPECTED
    with pytest.raises(InputError, match='"Gala", "Fuji"'):
        read_calipers(path)


def test_a_sheet_title_names_the_tree(tmp_path: Path) -> None:
    rows: list[tuple[object, ...]] = [("cluster", "fruit", "2026-05-10"), (1, 1, 8), (2, 1, 9)]
    record = read_calipers(workbook(tmp_path / "a.xlsx", {"Tree 1": rows, "Tree 2": rows})).record
    assert record.tree_of == {11: "1", 12: "1", 21: "2", 22: "2"}


def test_date_in_only_one_row_is_reported(tmp_path: Path) -> None:
    rows = [f"2026-05-{day},{tag},1,{day}\n" for day in (10, 14) for tag in range(120)]
    rows[130] = rows[130].replace("-05-", "-06-")
    with pytest.raises(InputError, match="line 132"):
        read(tmp_path, "date,cluster,fruit,diameter_mm\n" + "".join(rows))


@pytest.mark.parametrize(
    ("text", "dates"),
    [
        ("cluster,2026-05-10,2026-05-14\n17,8.5,11.0\n17,7.0,\n18,9.1,12.0\n", ()),
        ("cluster,2026-05-10,2026-05-14\n17,7.0,11.0\n,8.5,\n18,9.1,12.0\n", ()),
        ("cluster,fruit,2026-05-10,2026-05-14\n17,,8.5,11.0\n17,,7.0,\n18,,9.1,12.0\n", ()),
        ("cluster,diam.1,diam.2\n17,8.5,11.0\n17,7.0,\n18,9.1,12.0\n", (FIRST, SECOND)),
    ],
)
def test_wide_table_without_fruit_names_is_matched_by_size_order(
    tmp_path: Path, text: str, dates: Sequence[date]
) -> None:
    table = read(tmp_path, text, dates)
    assert sizes(table.record) == EXPECTED
    assert any("size order" in note for note in table.notes)


UNNAMED_ROWS = "17,7.8,11.4\n17,7.5,9.6\n17,6.3,8.0\n17,6.2,6.9\n17,5.2,5.6\n"


@pytest.mark.parametrize(
    ("text", "location"),
    [
        (UNNAMED_ROWS * 2, "line 11"),
        (UNNAMED_ROWS + "18,8.7,10.9\n" + UNNAMED_ROWS, "line 12"),
        (UNNAMED_ROWS + ",6.6,8.3\n18,8.7,10.9\n18,8.0,8.5\n18,7.2,\n,8.0,9.7\n", "line 7"),
    ],
    ids=["repeated", "pasted at the end", "averages"],
)
def test_extra_rows_are_not_taken_for_unnamed_fruit(
    tmp_path: Path, text: str, location: str
) -> None:
    with pytest.raises(InputError, match=location):
        read(tmp_path, "cluster,2026-05-10,2026-05-14\n" + text)


def test_one_unnamed_fruit_may_have_the_mean_size_of_its_cluster(tmp_path: Path) -> None:
    rows = UNNAMED_ROWS + "17,6.6,8.3\n" + UNNAMED_ROWS.replace("17,", "18,")
    table = read(tmp_path, "cluster,2026-05-10,2026-05-14\n" + rows)
    assert len(table.record.fruitlets) == 11


def test_uppercase_keys_of_a_form_are_not_taken_for_sizes(tmp_path: Path) -> None:
    lines = ["Key,date,cluster,fl1,fl2"]
    for index in range(80):
        key = sha256(bytes([index])).hexdigest()[:8].upper()
        day, size_mm = ((FIRST, 7.5), (SECOND, 9.5))[index // 40]
        lines.append(f"{key},{day},{index % 40},{size_mm},6.1")
    assert len(read(tmp_path, "\n".join(lines)).record.fruitlets) == 80


@pytest.mark.parametrize(("prefix", "key_chars"), [("", 8), ("uuid:", 36)])
@pytest.mark.parametrize(
    "stamped", ["SubmissionDate", "start", "Timestamp", "Completion time", "created_at", "EditDate"]
)
def test_identifiers_and_timestamps_of_a_form_are_not_unread(
    tmp_path: Path, stamped: str, prefix: str, key_chars: int
) -> None:
    lines = [f"{stamped},date,cluster,fl1,fl2,KEY,SubmitterName"]
    for index in range(80):
        key = str(UUID(bytes=sha256(bytes([index])).digest()[:16]))[:key_chars]
        day, size_mm = ((FIRST, 7.5), (SECOND, 9.5))[index // 40]
        stamp = f"{day}T22:10:{index % 30:02d}.000Z"
        lines.append(f"{stamp},{day},{index % 40},{size_mm},6.1,{prefix}{key},Crew {index % 3}")
    table = read(tmp_path, "\n".join(lines))
    assert len(table.record.fruitlets) == 80
    assert table.summary is not None and not table.summary.unread


def test_sizes_under_the_heading_of_a_timestamp_are_not_left_out(tmp_path: Path) -> None:
    rows = (f"{day},{tag},7.5,6.1,9.{tag % 10}\n" for day in (FIRST, SECOND) for tag in range(20))
    with pytest.raises(InputError, match="column end"):
        read(tmp_path, "date,cluster,fl1,fl2,end\n" + "".join(rows))


def test_repeat_group_of_a_form_is_refused_with_the_columns_that_it_needs(tmp_path: Path) -> None:
    with pytest.raises(InputError, match="look them up by _parent_index"):
        read(tmp_path, "fruit,diameter,_index,_parent_index\n1,7.8,1,1\n2,6.3,2,1\n")
