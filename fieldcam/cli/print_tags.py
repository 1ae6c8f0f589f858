"""`fieldcam tags-print`: a PDF of numbered tags at true size."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import date
from pathlib import Path

from fieldcam._util.command_line import Json, PositiveCount
from fieldcam._util.text import format_count
from fieldcam.cli.console import emit_either, narrate
from fieldcam.cli.options import DataFolder, Name, PaperSize, TagId, TagSize
from fieldcam.errors import InputError
from fieldcam.types import HIGHEST_TAG_ID, TAG_SIZE_MM

PRINT_HINT = "Print at 100% without fitting to the page, and check that the ruler measures 100 mm."


def print_tags(
    out: Path,
    /,
    *,
    first: TagId = 0,
    count: PositiveCount = 70,
    tag_size_mm: TagSize = None,
    block: Name | None = None,
    paper: PaperSize = "a4",
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Write a PDF of numbered tags at true size.

    Args:
        out: The PDF file to write.
        first: The first tag number.
        count: The number of tags.
        block: The block that will use these tags; its tag size is set to match.
    """
    from fieldcam._util.atomic import check_target, write_target
    from fieldcam.report.printables import Paper, SheetLayout, encode_pdf, make_tag_sheets

    check_target(out, ".pdf", "the tags are written as PDF")
    last = first + count - 1
    if last > HIGHEST_TAG_ID:
        raise InputError(f"There is no tag {last}. The highest tag36h11 ID is {HIGHEST_TAG_ID}.")
    with _settle_tag_size(tag_size_mm, block, data) as size_mm:
        layout = SheetLayout(Paper[paper.upper()], size_mm)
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
    if block is None and size_mm != TAG_SIZE_MM:
        narrate(
            f"Set the block's tag size to {size_mm:g} mm: print with --block NAME, or enter"
            " it in the app's Setup."
        )


@contextmanager
def _settle_tag_size(
    given_mm: float | None, block: str | None, data: Path | None
) -> Iterator[float]:
    """Yield the size to print, and store it as the block's setting if the printing succeeds."""
    if block is None:
        yield given_mm or TAG_SIZE_MM
        return
    from fieldcam.journal.events import BlockCreated
    from fieldcam.session.blocks import check_season, find_tag_size_mm, set_tag_size
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.store.store import open_store
    from fieldcam.types import DataKind

    with open_store(resolve_data_path(data), DataKind.FIELD) as store:
        check_season(store, block, [date.today()])
        size_mm = given_mm or find_tag_size_mm(store, block)
        yield size_mm
        store.ensure_block(BlockCreated(block))
        if size_mm != find_tag_size_mm(store, block):
            set_tag_size(store, BlockCreated(block), size_mm)
