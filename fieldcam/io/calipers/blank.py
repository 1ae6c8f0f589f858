"""A blank workbook for a season of caliper sizes, in a layout that `read_calipers` reads."""

from collections.abc import Iterable
from io import BytesIO

FRUITLETS, VISITS = 6, 7
"""Clusters rarely keep more than six fruitlets, and the published tools allow seven visits."""
INSTRUCTIONS = (
    "Replace the heading of each visit with its date. Enter diameters in mm, x for a fruitlet that"
    " has dropped, and ? for one that you could not measure. Leave unused rows empty."
)


def build_blank_workbook(clusters: Iterable[tuple[str, int]]) -> bytes:
    """Build an .xlsx file with a row per fruitlet, given each cluster's tree and number."""
    from openpyxl import Workbook
    from openpyxl.comments import Comment
    from openpyxl.styles import Font

    book, file = Workbook(), BytesIO()
    sheet = book.worksheets[0]
    sheet.title, sheet.freeze_panes, sheet.print_title_rows = "Sizes", "D2", "1:1"
    sheet.append(["tree", "cluster", "fruit", *(f"visit {n + 1}" for n in range(VISITS))])
    if (header := sheet.oddHeader) is not None:
        header.center.text = INSTRUCTIONS  # Comments are not printed.
    sheet.sheet_format.defaultColWidth = 12
    for heading in sheet[1]:
        heading.font = Font(bold=True)
    for heading in sheet[1][3:]:
        heading.comment = Comment(INSTRUCTIONS, "fieldcam", height=120, width=300)
    rows = ((*cluster, fruit + 1) for cluster in clusters for fruit in range(FRUITLETS))
    for row, (tree, cluster, fruit) in enumerate(rows, start=2):
        sheet.append([tree, cluster, fruit])
        sheet.cell(row, 1).data_type = "s"  # A label that starts with "=" is not a formula.
    book.save(file)
    return file.getvalue()
