"""The formulas of an OpenDocument table, as LibreOffice and as scripts write them."""

from pathlib import Path
from zipfile import ZipFile

import pytest

import fieldcam
from fieldcam.errors import InputError

NAMESPACES = " ".join(
    f'xmlns:{name}="urn:oasis:names:tc:opendocument:xmlns:{name}:1.0"'
    for name in ("office", "table", "text")
)


def write_table(path: Path, shown: str) -> Path:
    """Write two fruitlets, of which the last has a formula for its second size."""
    rows = [
        "".join(f"<table:table-cell><text:p>{text}</text:p></table:table-cell>" for text in row)
        for row in (("cluster", "fruit", "2026-05-10", "2026-05-14"), "1179", "128")
    ]
    rows[-1] += f'<table:table-cell table:formula="of:=[.C3]+2">{shown}</table:table-cell>'
    body = "".join(f"<table:table-row>{row}</table:table-row>" for row in rows)
    with ZipFile(path, "w") as archive:
        archive.writestr("mimetype", "application/vnd.oasis.opendocument.spreadsheet")
        content = f"<office:body {NAMESPACES}><table:table>{body}</table:table></office:body>"
        archive.writestr("content.xml", content)
    return path


def test_formula_without_a_value_is_no_fall(tmp_path: Path) -> None:
    with pytest.raises(InputError, match="cell D3: the formula has no computed value"):
        fieldcam.read_calipers(write_table(tmp_path / "gala.ods", ""))


def test_formula_that_gave_empty_text_is_blank(tmp_path: Path) -> None:
    records = fieldcam.read_calipers(write_table(tmp_path / "gala.ods", "<text:p/>")).to_records()
    assert [record["diameter_mm"] for record in records if record["diameter_mm"]] == [7, 9, 8]
