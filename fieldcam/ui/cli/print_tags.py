"""`fieldcam tags-print`: a PDF of numbered tags at true size."""

from __future__ import annotations

import math
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from fieldcam._util.command_line import Json, PositiveCount
from fieldcam._util.text import format_count
from fieldcam.errors import InputError
from fieldcam.types import HIGHEST_TAG_ID, TAG_SIZE_MM, Setting
from fieldcam.types.plausibility import SETTING_RANGES
from fieldcam.ui.cli.console import emit_either, narrate
from fieldcam.ui.cli.options import DataFolder, Name, PaperSize, TagId, parse_plausible

if TYPE_CHECKING:
    from fieldcam.storage.journal.season import Season

DEFAULT_COUNT = 70
PRINT_HINT = (
    "Print on one side at 100%, without fitting to the page. The ruler must measure 100 mm."
    " Punch each card at its circle, and tie it there."
)


def print_tags(
    out: Path,
    /,
    *,
    first: TagId | None = None,
    count: PositiveCount | None = None,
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
        first: The first tag number (default: 0, or the tags of the block's route).
        count: The number of tags (default: 70).
        tag_size_mm: The side of each tag's black square.
        block: The block that will use these tags. Those on its route show the block and the tree,
            and their size is checked against its others.
    """
    from fieldcam._util.atomic import check_target, write_target
    from fieldcam.report.printables import (
        CAPTION_MM,
        Paper,
        SheetLayout,
        can_print,
        make_tag_sheets,
    )
    from fieldcam.season.commands.blocks import check_tag_size_change, load_block
    from fieldcam.storage.store.folder import resolve_data_path

    check_target(out, ".pdf", "the tags are written as PDF")
    season = None if block is None else load_block(resolve_data_path(data), block)
    places = {} if season is None else _name_places(season)
    tags = list(places)
    if first is not None or count is not None or not (season and season.is_planned and tags):
        first = first or 0
        if (last := first + (count or DEFAULT_COUNT) - 1) > HIGHEST_TAG_ID:
            raise InputError(
                f"There is no tag {last}. The highest tag36h11 ID is {HIGHEST_TAG_ID}."
            )
        tags = list(range(first, last + 1))
    first, last = min(tags), max(tags)
    captions = {tag_id: places.get(tag_id, "") for tag_id in tags}
    layout = SheetLayout(Paper[paper.upper()], tag_size_mm, CAPTION_MM * any(captions.values()))
    write_target(out, make_tag_sheets(captions, layout))
    pages = math.ceil(len(tags) / layout.per_page)
    document = {
        "file": str(out),
        "first": first,
        "last": last,
        "tag_size_mm": layout.tag_size_mm,
        "paper": paper,
        "pages": pages,
        "tags_per_page": layout.per_page,
        **({} if block is None else {"block": block}),
    }
    written = f"Wrote tags {first}-{last} ({format_count(pages, 'page')}) to {out}."
    emit_either(as_json, document, [written, PRINT_HINT])
    if not all(map(can_print, captions.values())):
        narrate('The font lacks some letters, which are printed as "?". Write those in by hand.')
    if season is not None and season.captures:
        if check_tag_size_change(tag_size_mm, season):
            narrate(
                f"Warning: The tags of block {block} are {season.tag_size_mm:g} mm wide. These"
                " would give wrong sizes beside them, so print them again at that size."
            )
    elif tag_size_mm != TAG_SIZE_MM:
        narrate("Measure a printed tag, and give its size when you import, or in the app's Setup.")


def _name_places(season: Season) -> dict[int, str]:
    """Return the block and tree of each printable tag on a block's route, in walking order."""
    places = {}
    for tag_id in season.route:
        if tag_id <= HIGHEST_TAG_ID and (tree := season.tree_of.get(tag_id)):
            noun = "" if tree.lower().startswith("tree") else "tree "
            places[tag_id] = f"{season.block.name}, {noun}{tree}"
    return places
