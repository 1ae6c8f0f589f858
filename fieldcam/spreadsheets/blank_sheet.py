"""A blank workbook for a season of caliper sizes, in a layout that `read_calipers` reads."""

from collections.abc import Iterable
from io import BytesIO

from fieldcam.spreadsheets.sheets import format_column

FRUITLETS, VISITS = 6, 7
"""Clusters rarely keep more than six fruitlets, and the published tools allow seven visits."""
CLUSTERS_PER_PAGE, ROW_HEIGHT_PT = 5, 21
LEGEND = "Date each visit.   Diameters in mm.   x = dropped   ? = could not measure"
INSTRUCTIONS = (
    "Replace the heading of each visit with its date. Enter diameters in mm, x for a fruitlet that"
    " has dropped, and ? for one that you could not measure. Leave unused rows empty."
)


def build_blank_workbook(clusters: Iterable[tuple[str, int]]) -> bytes:
    """Build an .xlsx file with a row per fruitlet, given each cluster's tree and number.

    It prints on the width of one page, with lines, and with the headings and legend on each page.
    """
    from openpyxl import Workbook
    from openpyxl.comments import Comment
    from openpyxl.styles import Alignment, Border, Font, Side
    from openpyxl.worksheet.pagebreak import Break
    from openpyxl.worksheet.properties import PageSetupProperties

    book, file = Workbook(), BytesIO()
    sheet = book.worksheets[0]
    sheet.title, sheet.freeze_panes, sheet.print_title_rows = "Sizes", "D2", "1:1"
    sheet.append(["tree", "cluster", "fruit", *(f"visit {n + 1}" for n in range(VISITS))])
    rows = ((*cluster, fruit + 1) for cluster in clusters for fruit in range(FRUITLETS))
    for number, row in enumerate(rows, start=2):
        sheet.append(row)
        sheet.cell(number, 1).data_type = "s"  # A label that starts with "=" is not a formula.
    thin, centered = Side("thin"), Alignment(horizontal="center", vertical="center")
    for index, cells in enumerate(sheet.iter_rows()):
        sheet.row_dimensions[index + 1].height = ROW_HEIGHT_PT
        border = Border(thin, thin, bottom=thin if index % FRUITLETS else Side("medium"))
        for cell in cells:
            cell.border, cell.alignment = border, centered
        if index and not index % (FRUITLETS * CLUSTERS_PER_PAGE):
            sheet.row_breaks.append(Break(index + 1))
    for index, heading in enumerate(sheet[1]):
        heading.font = Font(bold=True)
        sheet.column_dimensions[format_column(index)].width = 10
        if index >= 3:
            heading.comment = Comment(INSTRUCTIONS, "fieldcam", height=120, width=300)
    if sheet.oddHeader is not None and sheet.oddFooter is not None:  # Comments are not printed.
        sheet.oddHeader.center.text, sheet.oddFooter.center.text = LEGEND, "Page &P of &N"
    sheet.sheet_properties.pageSetUpPr = PageSetupProperties(fitToPage=True)
    sheet.page_setup.fitToHeight, sheet.print_options.gridLines = 0, True
    book.save(file)
    return file.getvalue()
