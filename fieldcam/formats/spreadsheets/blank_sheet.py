"""A blank workbook for a season of caliper sizes, in a layout that `read_calipers` reads."""

from collections.abc import Iterable
from io import BytesIO

from fieldcam.formats.spreadsheets.ledger import NOT_READ
from fieldcam.formats.spreadsheets.sheets import format_column

FRUITLETS, VISITS = 6, 7
"""Clusters rarely keep more than six fruitlets, and the published tools allow seven visits."""
CLUSTERS_PER_PAGE, ROW_HEIGHT_PT = 5, 21
LEGEND = "Date each visit. Diameters in mm. x = dropped, ? = could not measure"
HEADER_ROW = 3


def build_blank_workbook(clusters: Iterable[tuple[str, int]]) -> bytes:
    """Build an .xlsx file with a row per fruitlet, given each cluster's tree and number.

    It prints on the width of one page, with lines, and with the headings and legend on each page.
    """
    from openpyxl import Workbook
    from openpyxl.styles import Alignment, Border, Font, Side
    from openpyxl.worksheet.pagebreak import Break
    from openpyxl.worksheet.properties import PageSetupProperties

    book = Workbook()
    file = BytesIO()
    sheet = book.worksheets[0]
    sheet.title = "Sizes"
    sheet.freeze_panes = "D4"
    sheet.print_title_rows = "1:3"
    visits = (f"visit {n + 1}" for n in range(VISITS))
    sheet.append([f"Title {NOT_READ}"])
    sheet.append([LEGEND])
    sheet.append(["tree", "cluster", "fruit", *visits, f"notes {NOT_READ}"])
    rows = ((*cluster, fruit + 1) for cluster in clusters for fruit in range(FRUITLETS))
    for number, row in enumerate(rows, start=HEADER_ROW + 1):
        sheet.append(row)
        sheet.cell(number, 1).data_type = "s"  # A label that starts with "=" is not a formula.
    thin = Side("thin")
    centered = Alignment(horizontal="center", vertical="center")
    for index, cells in enumerate(sheet.iter_rows(HEADER_ROW)):
        sheet.row_dimensions[index + HEADER_ROW].height = ROW_HEIGHT_PT
        border = Border(thin, thin, bottom=thin if index % FRUITLETS else Side("medium"))
        for cell in cells:
            cell.border = border
            cell.alignment = centered
        if index and not index % (FRUITLETS * CLUSTERS_PER_PAGE):
            sheet.row_breaks.append(Break(index + HEADER_ROW))
    for index, heading in enumerate(sheet[HEADER_ROW]):
        heading.font = Font(bold=True)
        sheet.column_dimensions[format_column(index)].width = 10 if index < 3 + VISITS else 24
    sheet.merge_cells("A1:B1")
    for (cell,) in zip(*sheet["C1:K1"], strict=True):
        cell.border = Border(bottom=thin)
    if sheet.oddFooter is not None:
        sheet.oddFooter.center.text = "Page &P of &N"
    sheet.sheet_properties.pageSetUpPr = PageSetupProperties(fitToPage=True)
    sheet.page_setup.fitToHeight = 0
    sheet.print_options.gridLines = True
    book.save(file)
    return file.getvalue()
