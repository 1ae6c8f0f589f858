"""The size of a block's cards, for the commands that print and see them."""

import argparse
from contextlib import closing

from fieldcam.cli.arguments import Parser, make_plausible_parser
from fieldcam.values import TAG_SIZE_MM, Setting
from fieldcam.values.plausibility import SETTING_RANGES

TAG_BLOCK_HELP = "a stored block whose tag size to use"


def add_tag_size(parser: Parser) -> None:
    """Add `--tag-size-mm`."""
    parser.add_argument(
        "--tag-size-mm",
        type=make_plausible_parser(SETTING_RANGES[Setting.TAG_SIZE_MM]),
        metavar="MM",
        help=f"side of the tag's black square (default: the block's, or {TAG_SIZE_MM})",
    )


def resolve_tag_size(arguments: argparse.Namespace) -> float:
    """Return the tag size in mm from `--tag-size-mm`, the named block or the default."""
    from fieldcam.cli.over_days.stored_block import choose_block
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.store.queries.blocks import get_tag_size_mm
    from fieldcam.store.read_only import open_read_only

    if arguments.tag_size_mm is not None or arguments.block is None:
        return float(arguments.tag_size_mm or TAG_SIZE_MM)
    with closing(open_read_only(resolve_data_path(arguments.data))) as store:
        return get_tag_size_mm(store.database, choose_block(store.database, arguments.block).id)
