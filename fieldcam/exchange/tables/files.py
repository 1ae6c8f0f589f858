"""Readers for CSV, Excel and OpenDocument (ODF 1.2) files, detected by their content.

Workbook libraries take about 20 microseconds per XML element. A pre-scan that takes one microsecond
per element therefore checks the size first.
"""

from io import BytesIO
from pathlib import Path
from zipfile import ZipFile

from fieldcam.errors import InputError
from fieldcam.exchange.tables.delimited import read_csv_sheet
from fieldcam.exchange.tables.markup import check_markup
from fieldcam.exchange.tables.opendocument import read_ods_sheets
from fieldcam.exchange.tables.sheets import Sheet, make_table_size_error
from fieldcam.exchange.tables.workbook import WORKBOOK_ERRORS, read_xlsx_sheets
from fieldcam.foreign.bounds import MAX_UNPACKED_BYTES, TABLE
from fieldcam.foreign.files import read_untrusted
from fieldcam.words import escape_surrogates

_ZIP = b"PK\x03\x04"
_OLD_OFFICE = b"\xd0\xcf\x11\xe0"
"""The signature of Excel 97-2003 files and of encrypted modern ones."""
_SAVE_AS_HINT = "Save it as .xlsx, .ods or CSV (UTF-8)."


def read_sheets(path: Path) -> list[Sheet]:
    """Read the sheets of a CSV table, Excel workbook or OpenDocument spreadsheet.

    Raises:
        InputError: If the file is unreadable, too large or in another format.
    """
    data, name = read_untrusted(path, TABLE), escape_surrogates(path.name)
    if data.startswith(_ZIP):
        return _read_zipped(name, data)
    if data.startswith(_OLD_OFFICE):
        raise InputError(
            f"{name} is an Excel 97-2003 workbook or is password-protected.", _SAVE_AS_HINT
        )
    return [read_csv_sheet(name, data)]


def _read_zipped(name: str, data: bytes) -> list[Sheet]:
    try:
        with ZipFile(BytesIO(data)) as archive:
            parts = archive.infolist()
            if sum(part.file_size for part in parts) > MAX_UNPACKED_BYTES:
                raise make_table_size_error(name, f"more than {MAX_UNPACKED_BYTES >> 20} MB")
            check_markup(name, archive)
    except WORKBOOK_ERRORS as error:
        raise InputError(f"{name} is not a readable workbook.", _SAVE_AS_HINT) from error
    names = {part.filename for part in parts}
    if "content.xml" in names:
        return read_ods_sheets(name, data)
    if "[Content_Types].xml" in names:
        return read_xlsx_sheets(name, data)
    raise InputError(f"{name} is an archive, not a workbook.", _SAVE_AS_HINT)
