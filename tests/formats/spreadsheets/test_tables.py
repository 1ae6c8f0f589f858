"""Spreadsheet tables: dates are parsed together, and reading has bounded cost."""

from datetime import date, timedelta
from io import BytesIO
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile

import pytest
from hypothesis import given
from hypothesis import strategies as st
from openpyxl import Workbook
from support.processes import limit_cpu_time

from fieldcam.errors import InputError
from fieldcam.formats.output import escape_formula, format_csv, unescape_formula
from fieldcam.formats.spreadsheets.calipers import read_calipers
from fieldcam.formats.spreadsheets.dates import Calendar, DateCell
from fieldcam.formats.spreadsheets.dates import parse_dates as calendar_of
from fieldcam.formats.spreadsheets.readers import read_sheets
from fieldcam.formats.spreadsheets.routes import read_route
from fieldcam.formats.spreadsheets.sheets import UNCALCULATED, Problems

DAY = date(2026, 5, 10)


def parse_dates(*texts: str, titles: tuple[str, ...] = ()) -> Calendar:
    problems = Problems("gala.csv")
    written = (DateCell(text, f"line {n}") for n, text in enumerate(texts, start=2))
    calendar = calendar_of(written, problems, date(2026, 6, 1), titles)
    problems.raise_if_any()
    return calendar


def read(*texts: str) -> list[date]:
    calendar = parse_dates(*texts)
    return [calendar.days[text] for text in texts]


@pytest.mark.parametrize(
    "text",
    [
        "2026-05-10",
        "2026/5/10",
        "2026.05.10",
        "20260510",
        "10.05.2026",
        "10.5.26",
        "10-May-2026",
        "10-may-26",
        "10/May/2026",
        "10 May 2026",
        "10th May 2026",
        "May 10, 2026",
        "May-10-2026",
        "may_10,_2026",
        "Sunday, May 10, 2026",
        "10. Mai 2026",
        "10 de mayo de 2026",
        "10 maggio 2026",
        "46152",
        "46152.75",
        "2026-05-10 09:30",
        "2026-05-10T23:40:11.123-04:00",
        "2026-05-10T23:40:11.123+0200",
        "2026-05-10 10:34:24-0500",
        "2026-05-10T03:40:11Z",
        "2026-05-10 9:30:00 PM",
        "10.05.2026 09:30",
    ],
)
def test_unambiguous_dates(text: str) -> None:
    assert read(text) == [DAY]


@pytest.mark.parametrize(
    ("texts", "days"),
    [
        (("5/10/2026", "5/14/2026"), ("2026-05-10", "2026-05-14")),
        (("17/06/2022", "01/08/2022"), ("2022-06-17", "2022-08-01")),
        (("5-10-2026", "5-14-2026"), ("2026-05-10", "2026-05-14")),
        (("05/10/26", "05/14/26"), ("2026-05-10", "2026-05-14")),
        (("14/05/26", "18/05/26"), ("2026-05-14", "2026-05-18")),
        (("26-05-10", "26-05-14"), ("2026-05-10", "2026-05-14")),
        (("5/10/2026 14:30", "5/14/2026 2:30 PM"), ("2026-05-10", "2026-05-14")),
        (("5/5/2026",), ("2026-05-05",)),
        (("2026-05-10", "5/14/2026"), ("2026-05-10", "2026-05-14")),
    ],
)
def test_date_order_is_inferred_from_all_dates(
    texts: tuple[str, ...], days: tuple[str, ...]
) -> None:
    assert read(*texts) == [date.fromisoformat(day) for day in days]


@pytest.mark.parametrize(
    ("texts", "message"),
    [
        (
            ("5/2/2026", "5/6/2026"),
            "line 2: '5/2/2026' could be 2026-02-05 (the day first) or 2026-05-02 (the"
            " month first), and no other date resolves the ambiguity.",
        ),
        (
            ("5/14/2026", "14/5/2026"),
            "line 2: '5/14/2026' has the month first, but '14/5/2026' has the day first (line 3).",
        ),
        (("13/13",), "line 2: '13/13' is not a date."),
        (
            ("5/10",),
            "line 2: '5/10' could be October 5 (the day first) or May 10 (the month"
            " first), and no other date resolves the ambiguity.",
        ),
        (("2026-02-30",), "line 2: '2026-02-30' is not a date."),
        (("13/13/2026",), "line 2: '13/13/2026' is not a date."),
        (("4615",), "line 2: '4615' is not a date."),
        (("",), "line 2: '' is not a date."),
    ],
)
def test_invalid_dates_are_rejected(texts: tuple[str, ...], message: str) -> None:
    with pytest.raises(InputError) as refused:
        read(*texts)
    assert refused.value.message == message


@pytest.mark.parametrize(
    ("texts", "titles", "days"),
    [
        (("5/10", "5/14"), (), ("2026-05-10", "2026-05-14")),
        (("10-5", "14-5"), (), ("2026-05-10", "2026-05-14")),
        (
            ("10-May", "May 14", "18.5.", "22. Mai"),
            (),
            ("2026-05-10", "2026-05-14", "2026-05-18", "2026-05-22"),
        ),
        (("5/28", "6/3"), (), ("2026-05-28", "2026-06-03")),
        (("11/14", "11/20"), (), ("2025-11-14", "2025-11-20")),
        (("1/2", "12/28"), (), ("2026-01-02", "2025-12-28")),
        (("5/10", "5/14"), ("Gala 2023", "gala_2023.csv"), ("2023-05-10", "2023-05-14")),
        (("5/10", "5/14"), ("Planted 2015, measured 2026",), ("2026-05-10", "2026-05-14")),
        (("5/10/2024", "5/14"), ("Gala 2023",), ("2024-05-10", "2024-05-14")),
    ],
)
def test_a_missing_year_is_assumed_and_stated(
    texts: tuple[str, ...], titles: tuple[str, ...], days: tuple[str, ...]
) -> None:
    calendar = parse_dates(*texts, titles=titles)
    assert tuple(str(calendar.days[text]) for text in texts) == days
    assert "has no year" in calendar.notes[0]


def test_date_assumptions_are_reported() -> None:
    texts = ("5/10/2026", "5/14/2026", "46160", "2026-05-22T03:40:11Z")
    notes = parse_dates(*texts).notes
    assert [note.partition(" ")[0] for note in notes] == [texts[0], texts[2], texts[3]]


@pytest.mark.parametrize(
    ("zone", "is_utc"),
    [
        ("Z", True), ("z", True), ("+00:00", True), ("+0000", True), ("+00", True),
        ("-00:00", True), (" UTC", True), (" GMT", True), ("UTC", True), (" gmt", True),
        (" UTC+0", True), (" GMT+00:00", True), (" +00:00", True),
        ("", False), ("-04:00", False), ("+0200", False), ("+05:30", False), ("+00:30", False),
        (" UTC+2", False), (" GMT-0500", False),
    ],
)  # fmt: skip
@pytest.mark.parametrize("clock", ["T23:40", "T03:40:11.123", " 03:40:11", " 11:40 PM"])
def test_utc_time_is_reported(clock: str, zone: str, is_utc: bool) -> None:
    written = DateCell(f"2026-05-10{clock}{zone}", "")
    calendar = parse_dates(written.text)
    assert calendar.days[written.text] == DAY
    assert [f"{written.text} is a UTC time" in note for note in calendar.notes] == [True] * is_utc


DAYS = st.lists(st.dates(date(2020, 1, 1), date(2030, 12, 31)), min_size=1, max_size=6)


@given(DAYS, st.sampled_from(["%d/%m/%Y", "%m/%d/%Y"]))
def test_slashed_dates_are_parsed_correctly_or_rejected(days: list[date], form: str) -> None:
    try:
        assert read(*(day.strftime(form) for day in days)) == days
    except InputError as refused:
        assert "no other date resolves the ambiguity" in refused.message
        assert all(day.day <= 12 for day in days)


@pytest.mark.integration
@given(st.text(max_size=30))
def test_fuzz_any_text_is_a_date_or_rejected(text: str) -> None:
    try:
        read(text)
    except InputError as refused:
        assert "\n" not in refused.message


ODF = "urn:oasis:names:tc:opendocument:xmlns"


def opendocument(rows: str, dtd: str = "") -> bytes:
    """Build a LibreOffice spreadsheet with these rows in one sheet."""
    content = (
        f'<?xml version="1.0" encoding="UTF-8"?>{dtd}'
        f'<o:document-content xmlns:o="{ODF}:office:1.0" xmlns:t="{ODF}:table:1.0"'
        f' xmlns:x="{ODF}:text:1.0"><o:body><o:spreadsheet><t:table t:name="Sheet1">{rows}'
        "</t:table></o:spreadsheet></o:body></o:document-content>"
    )
    out = BytesIO()
    with ZipFile(out, "w", ZIP_DEFLATED) as archive:
        archive.writestr("mimetype", "application/vnd.oasis.opendocument.spreadsheet")
        archive.writestr("content.xml", content)
    return out.getvalue()


ROWS = (
    "<t:table-row><t:table-cell><x:p>tag</x:p></t:table-cell>"
    '<t:table-cell t:number-columns-repeated="2"/>'
    '<t:table-cell o:value-type="date" o:date-value="2026-05-10T00:00:00"><x:p>10.05.26</x:p>'
    "</t:table-cell></t:table-row>"
    '<t:table-row t:number-rows-repeated="2"><t:table-cell t:number-columns-repeated="1024"/>'
    "</t:table-row>"
    '<t:table-row t:number-rows-repeated="2"><t:table-cell o:value-type="float" o:value="17">'
    '<x:p>17,0</x:p></t:table-cell><t:table-cell t:number-columns-repeated="16383"/></t:table-row>'
    '<t:table-row t:number-rows-repeated="1048571">'
    '<t:table-cell t:number-columns-repeated="16384"/></t:table-row>'
)


def test_libreoffice_sheet_is_read(tmp_path: Path) -> None:
    path = tmp_path / "gala.ods"
    path.write_bytes(opendocument(ROWS))
    (sheet,) = read_sheets(path)
    assert sheet.name == "gala.ods, sheet Sheet1"
    assert [(row.number, row.cells) for row in sheet.rows] == [
        (1, ("tag", "", "", "2026-05-10")),
        (4, ("17",)),
        (5, ("17",)),
    ]
    assert sheet.real_dates == {"2026-05-10"}


FILLED = (
    '<t:table-row t:number-rows-repeated="{}"><t:table-cell t:number-columns-repeated="{}">'
    "<x:p>1</x:p></t:table-cell></t:table-row>"
)
BOMB = '<!DOCTYPE d [<!ENTITY a "aaaaaaaaaa"><!ENTITY b "&a;&a;&a;&a;&a;&a;&a;&a;">]>'


def far_cell(row: int, column: int) -> bytes:
    book, out = Workbook(), BytesIO()
    sheet = book.worksheets[0]
    sheet.cell(1, 1, "tag")
    sheet.cell(row, column, 1)
    book.save(out)
    return out.getvalue()


def archive(**parts: bytes) -> bytes:
    out = BytesIO()
    with ZipFile(out, "w", ZIP_DEFLATED) as written:
        for name, content in parts.items():
            written.writestr(name.replace("__", "."), content)
    return out.getvalue()


def workbook_of(rows: str) -> bytes:
    """Build a workbook whose sheet has these XML rows."""
    book, out = BytesIO(far_cell(1, 2)), BytesIO()
    sheet = f'<worksheet xmlns="{MAIN}"><sheetData>{rows}</sheetData></worksheet>'
    with ZipFile(book) as given, ZipFile(out, "w", ZIP_DEFLATED) as written:
        for name in given.namelist():
            written.writestr(name, sheet if "sheet1" in name else given.read(name))
    return out.getvalue()


MAIN = "http://schemas.openxmlformats.org/spreadsheetml/2006/main"
HOSTILE = {
    "a million rows": (opendocument(FILLED.format(1_048_576, 1)), "has more than 200,000 rows"),
    "all columns": (opendocument(FILLED.format(1000, 16384)), "has more than 2,000,000 cells"),
    "absurd repeats": (opendocument(FILLED.format(10**18, 10**18)), "more than 2,000,000 cells"),
    "entities": (opendocument("", dtd=BOMB), "is not a readable spreadsheet"),
    "an archive of something else": (archive(readme=b"x"), "is an archive, not a workbook"),
    "a great part": (archive(content__xml=bytes(80 << 20)), "has more than 64 MB"),
    "long text": (b"1,2\n" * (9 << 20), "has more than 32 MB of text"),
    "empty lines": (b"\n" * (5 << 20), "has more than 1,048,576 lines"),
    "filled columns": (b"1," * 5_000, "has more than 1,000 columns"),
    "empty columns": (b"1" + b"," * 10**6, "has more than 16,384 columns"),
    "Excel rows": (workbook_of("<row><c><v>1</v></c></row>" * 200_001), "more than 200,000 rows"),
    "many lines": (b"1\n" * 300_000, "has more than 200,000 rows"),
}


@pytest.mark.parametrize(("content", "message"), HOSTILE.values(), ids=HOSTILE)
def test_huge_tables_are_rejected_quickly(tmp_path: Path, content: bytes, message: str) -> None:
    path = tmp_path / "gala.csv"
    path.write_bytes(content)
    with limit_cpu_time(max_s=5), pytest.raises(InputError, match=message):
        read_sheets(path)


@pytest.mark.integration
def test_a_formatted_sheet_is_read(tmp_path: Path) -> None:
    path = tmp_path / "gala.xlsx"
    path.write_bytes(workbook_of("<row><c><v>1</v></c></row>" + "<row><c/></row>" * 20_000))
    (sheet,) = read_sheets(path)
    assert [(row.number, row.cells) for row in sheet.rows] == [(1, ("1",))]


@pytest.mark.integration
def test_rows_that_are_formatted_to_the_bottom_do_not_count(tmp_path: Path) -> None:
    empty = '<row r="{0}"><c r="A{0}" s="0"/><c r="B{0}" s="0"/><c r="C{0}" s="0"></c></row>'
    rows = [empty.format(number) for number in range(1, 1_000_001)]
    filled = {1: "<v>8</v>", 300_000: "<f>A1</f>", 1_000_000: "<v>9</v>"}
    for number, content in filled.items():
        rows[number - 1] = f'<row r="{number}"><c r="A{number}">{content}</c></row>'
    (path := tmp_path / "gala.xlsx").write_bytes(workbook_of("".join(rows)))
    (sheet,) = read_sheets(path)
    found = {row.number: row.cells for row in sheet.rows}
    assert found == {1: ("8",), 300_000: (UNCALCULATED,), 1_000_000: ("9",)}


def list_days(count: int) -> list[str]:
    return [str(date(2025, 1, 1) + timedelta(days)) for days in range(count)]


LONG = "date,cluster,fruit,diameter_mm\n"


@pytest.mark.parametrize(
    ("text", "excess"),
    [
        (f"cluster,fruit,{','.join(list_days(101))}\n1,1{',8' * 101}", "100 dates"),
        (LONG + "".join(f"{day} 9:30,1,1,8\n" for day in list_days(101)), "100 dates"),
        (f"cluster,fruit,{','.join(list_days(100))}\n" + "1,1,8\n" * 2001, "200,000 sizes"),
    ],
    ids=["wide", "long", "sizes"],
)
def test_too_many_dates_or_sizes_are_refused(tmp_path: Path, text: str, excess: str) -> None:
    (path := tmp_path / "gala.csv").write_text(text)
    with pytest.raises(InputError, match=f"more than {excess}"):
        read_calipers(path)


def test_times_of_one_day_count_as_one_date(tmp_path: Path) -> None:
    rows = (f"2026-05-10 9:{k // 60:02}:{k % 60:02},{k},1,8\n" for k in range(1, 200))
    (path := tmp_path / "gala.csv").write_text(LONG + "".join(rows))
    assert {cell.day for cell in read_calipers(path).cells} == {DAY}


@pytest.mark.parametrize("header", ["tree,tag\n", ""])
def test_overlong_route_is_refused(tmp_path: Path, header: str) -> None:
    (path := tmp_path / "route.csv").write_text(header + "1,1\n" * 5001)
    with pytest.raises(InputError, match="more than 5,000 rows"):
        read_route(path)


@pytest.mark.integration
def test_distant_cell_is_handled_quickly(tmp_path: Path) -> None:
    path = tmp_path / "gala.xlsx"
    path.write_bytes(far_cell(1_048_576, 16_384))
    with limit_cpu_time(max_s=5):
        (sheet,) = read_sheets(path)
    assert [(row.number, len(row.cells)) for row in sheet.rows] == [(1, 1), (1_048_576, 16_384)]


FORMULAS = ["=1+1", "+1-1", "-A1", "@SUM(A1)", "=HYPERLINK(1)", "'=1", "\t=1", "\uff1d1+1"]


@pytest.mark.parametrize("name", FORMULAS)
def test_formula_like_names_are_escaped(name: str) -> None:
    assert format_csv([[name, -0.5, "-0.5", "A-1"]]) == f"'{name},-0.5,-0.5,A-1\n"


@pytest.mark.integration
@given(st.text(max_size=20))
def test_names_round_trip(name: str) -> None:
    assert unescape_formula(escape_formula(name)) == name
