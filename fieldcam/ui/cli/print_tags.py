"""`fieldcam tags-print`: a PDF of numbered tags at true size."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

from fieldcam._util.command_line import Json, PositiveCount
from fieldcam._util.text import format_count
from fieldcam.errors import InputError
from fieldcam.types import HIGHEST_TAG_ID, TAG_SIZE_MM, Setting
from fieldcam.types.plausibility import SETTING_RANGES
from fieldcam.ui.cli.console import emit_either, narrate
from fieldcam.ui.cli.options import DataFolder, Name, PaperSize, TagId, parse_plausible

PRINT_HINT = (
    "Print on one side at 100%, without fitting to the page. The ruler must measure 100 mm."
)


def print_tags(
    out: Path,
    /,
    *,
    first: TagId = 0,
    count: PositiveCount = 70,
    tag_size_mm: Annotated[
        float, parse_plausible(SETTING_RANGES[Setting.TAG_SIZE_MM], "MM")
    ] = TAG_SIZE_MM,
    block: Name | None = None,
    paper: PaperSize = "either",
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Write a PDF of numbered tags at true size.

    Args:
        out: The PDF file to write.
        first: The first tag number.
        count: The number of tags.
        tag_size_mm: The side of each tag's black square.
        block: The block that will use these tags, to check that its others are as large.
    """
    from fieldcam._util.atomic import check_target, write_target
    from fieldcam.report.printables import Paper, SheetLayout, encode_pdf, make_tag_sheets
    from fieldcam.season.commands.blocks import check_tag_size_change, load_block
    from fieldcam.storage.store.folder import resolve_data_path

    check_target(out, ".pdf", "the tags are written as PDF")
    last = first + count - 1
    if last > HIGHEST_TAG_ID:
        raise InputError(f"There is no tag {last}. The highest tag36h11 ID is {HIGHEST_TAG_ID}.")
    layout = SheetLayout(Paper[paper.upper()], tag_size_mm)
    sheets = make_tag_sheets(first, count, layout)
    write_target(out, encode_pdf(sheets, layout.paper))
    document = {
        "file": str(out),
        "first": first,
        "last": last,
        "tag_size_mm": layout.tag_size_mm,
        "paper": paper,
        "pages": len(sheets),
        "tags_per_page": layout.per_page,
        **({} if block is None else {"block": block}),
    }
    written = f"Wrote tags {first}-{last} ({format_count(len(sheets), 'page')}) to {out}."
    emit_either(as_json, document, [written, PRINT_HINT])
    season = None if block is None else load_block(resolve_data_path(data), block)
    if season is not None and season.captures:
        if check_tag_size_change(tag_size_mm, season):
            narrate(
                f"Warning: The tags of block {block} are {season.tag_size_mm:g} mm wide. These"
                " would give wrong sizes beside them, so print them again at that size."
            )
    elif tag_size_mm != TAG_SIZE_MM:
        narrate("Measure a printed tag, and give its size when you import, or in the app's Setup.")
