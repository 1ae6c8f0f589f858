"""`fieldcam tags-print`: a PDF of numbered tags at true size."""

from __future__ import annotations

import argparse
from datetime import date
from pathlib import Path

from fieldcam.cli.arguments import (
    Parser,
    Subparsers,
    add_block,
    add_command,
    add_json,
    add_paper,
    parse_positive_count,
    parse_tag_id,
)
from fieldcam.cli.common import add_tag_size
from fieldcam.cli.console import emit_either, narrate
from fieldcam.errors import InputError
from fieldcam.types import HIGHEST_TAG_ID, TAG_SIZE_MM

PRINT_HINT = "Print at 100% without fitting to the page, and check that the ruler measures 100 mm."


def register(commands: Subparsers[Parser]) -> None:
    """Register the `tags-print` command."""
    parser = add_command(
        commands, "tags-print", "write a PDF of numbered tags at true size", _run_print
    )
    parser.add_argument("out", type=Path, metavar="OUT.pdf", help="the file to write")
    parser.add_argument(
        "--first",
        type=parse_tag_id,
        default=0,
        metavar="N",
        help="the first tag number (default: %(default)s)",
    )
    parser.add_argument(
        "--count",
        type=parse_positive_count,
        default=70,
        metavar="M",
        help="the number of tags (default: %(default)s)",
    )
    add_tag_size(parser)
    add_block(parser, "the block that will use these tags; its tag size is set to match")
    add_paper(parser)
    add_json(parser)


def _run_print(arguments: argparse.Namespace) -> None:
    """Run `fieldcam tags-print`: write a PDF of printable AprilTags."""
    from fieldcam._util.atomic import check_target

    check_target(arguments.out, ".pdf", "the tags are written as PDF")
    last = arguments.first + arguments.count - 1
    if last > HIGHEST_TAG_ID:
        raise InputError(f"There is no tag {last}. The highest tag36h11 ID is {HIGHEST_TAG_ID}.")
    if arguments.block is None:
        _write_pdf(arguments, last, arguments.tag_size_mm or TAG_SIZE_MM)
    else:
        _print_for_block(arguments, last)


def _print_for_block(arguments: argparse.Namespace, last: int) -> None:
    """Write the PDF of tags up to ID `last`, and store their size as the block's setting."""
    from fieldcam.journal.events import BlockCreated
    from fieldcam.session.blocks import check_season, find_tag_size_mm, set_tag_size
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.store.store import open_store
    from fieldcam.types import DataKind

    with open_store(resolve_data_path(arguments.data), DataKind.FIELD) as store:
        check_season(store, arguments.block, [date.today()])
        size_mm = arguments.tag_size_mm or find_tag_size_mm(store, arguments.block)
        _write_pdf(arguments, last, size_mm)
        set_tag_size(store, BlockCreated(arguments.block), size_mm)


def _write_pdf(arguments: argparse.Namespace, last: int, size_mm: float) -> None:
    """Write the PDF of tags from `--first` to ID `last`, each `size_mm` wide."""
    from fieldcam._util.atomic import write_target
    from fieldcam.report.printables import Paper, SheetLayout, encode_pdf, make_tag_sheets

    layout = SheetLayout(Paper[arguments.paper.upper()], size_mm)
    sheets = make_tag_sheets(arguments.first, arguments.count, layout)
    write_target(arguments.out, encode_pdf(sheets, layout.paper))
    document = {
        "file": str(arguments.out),
        "first": arguments.first,
        "last": last,
        "tag_size_mm": layout.tag_size_mm,
        "paper": arguments.paper,
        "pages": len(sheets),
        "tags_per_page": layout.per_page,
        **({} if arguments.block is None else {"block": arguments.block}),
    }
    written = (
        f"Wrote tags {arguments.first}-{last} ({len(sheets)}"
        f" {'page' if len(sheets) == 1 else 'pages'}) to {arguments.out}."
    )
    emit_either(arguments.json, document, [written, PRINT_HINT])
    if arguments.block is None and size_mm != TAG_SIZE_MM:
        narrate(
            f"Set the block's tag size to {size_mm:g} mm: print with --block NAME, or enter"
            " it in the app's Setup."
        )
