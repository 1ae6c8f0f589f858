"""An Excel 97-2003 workbook gives its values, and loses no marking or legend."""

from datetime import date
from pathlib import Path

import pytest
from PIL import Image
from xlwt import Formula, Workbook, Worksheet, easyxf

import fieldcam
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.readers import read_sheets
from fieldcam.formats.spreadsheets.xls import SHAPE

CSV = "cluster,fruit,2026-05-10,2026-05-14\n1,1,8,10.5\n1,2,7.25,fallen\n"


@pytest.fixture
def sheet() -> Worksheet:
    sheet = Workbook().add_sheet("Gala", cell_overwrite_ok=True)
    rows = [("cluster", "fruit"), (1, 1, 8, 10.5), (1, 2, 7.25, "fallen")]
    for number, row in enumerate(rows):
        for column, value in enumerate(row):
            sheet.write(number, column, value)
    for column, day in (2, 10), (3, 14):
        sheet.write(0, column, date(2026, 5, day), easyxf(num_format_str="m/d/yy"))
    return sheet


def save(sheet: Worksheet, folder: Path) -> Path:
    sheet.get_parent().save(path := folder / "gala.xls")
    return path


def test_values_are_those_of_the_same_csv(sheet: Worksheet, tmp_path: Path) -> None:
    (tmp_path / "gala.csv").write_text(CSV)
    found = fieldcam.read_calipers(save(sheet, tmp_path))
    assert found.to_records() == fieldcam.read_calipers(tmp_path / "gala.csv").to_records()
    assert not found.unread


@pytest.mark.parametrize(
    ("style", "name"),
    [
        ("font: struck_out on", "struck-out"),
        ("font: bold on", "bold"),
        ("font: color red", "red text FF0000"),
        ("pattern: pattern solid, fore_color yellow", "yellow fill FFFF00"),
    ],
)
def test_markings_are_found(sheet: Worksheet, tmp_path: Path, style: str, name: str) -> None:
    sheet.write(1, 3, 10.5, easyxf(style))
    (found,) = read_sheets(save(sheet, tmp_path))
    assert found.formats == {(2, 3): {name}}


def test_formula_without_a_value_is_no_fall(sheet: Worksheet, tmp_path: Path) -> None:
    sheet.write(1, 3, Formula("C2+2"))
    with pytest.raises(InputError, match="cell D2: the formula has no computed value"):
        fieldcam.read_calipers(save(sheet, tmp_path))


def test_legends_are_found_on_their_own_sheet(sheet: Worksheet, tmp_path: Path) -> None:
    key = sheet.get_parent().add_sheet("Key")
    key.header_str = b"&Cx = rained out"
    Image.new("RGB", (4, 4)).save(tmp_path / "legend.bmp")
    key.insert_bitmap(str(tmp_path / "legend.bmp"), 0, 0)
    texts = [set(found.texts) for found in read_sheets(save(sheet, tmp_path))]
    assert texts == [set(), {"x = rained out", SHAPE}]


def test_truncated_workbook_is_refused(sheet: Worksheet, tmp_path: Path) -> None:
    content = (path := save(sheet, tmp_path)).read_bytes()
    for length in range(8, len(content) - 512, 97):
        path.write_bytes(content[:length])
        with pytest.raises(InputError, match="corrupted"):
            read_sheets(path)
