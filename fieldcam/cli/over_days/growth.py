"""`fieldcam growth`: growth rates, and what share of the fruitlets will stay."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fieldcam.cli.arguments import (
    Parser,
    Subparsers,
    add_blank,
    add_block,
    add_command,
    add_json,
    day,
    positive_number,
    warn_if_implausible,
)
from fieldcam.cli.console import emit_either, narrate
from fieldcam.cli.looking import READ_AGAIN, looked_at
from fieldcam.cli.over_days.stored_block import stored_block
from fieldcam.cli.progress import progress
from fieldcam.errors import BadInput
from fieldcam.growth.places import Association
from fieldcam.growth.size_rule import SizeRule

if TYPE_CHECKING:
    from fieldcam.growth.crop import CropPlan
    from fieldcam.growth.outlook import Outlook
    from fieldcam.growth.trees import TreeForecast
    from fieldcam.session.over_days.block_growth import KnownCluster
    from fieldcam.store.read_only import ReadOnlyStore
    from fieldcam.values import BlockSummary

_METHOD = Association.GEOMETRY
WHY_HTML = "the report is a page"
SIMULATED = "The captures are simulated."


def register(commands: Subparsers[Parser]) -> None:
    parser = add_command(commands, "growth", "growth rates and predicted fruit set", _growth)
    add_block(parser, "a stored block (default: the newest with two visits), or a table's group")
    parser.add_argument(
        "--calipers", type=Path, metavar="CSV", help="a caliper table or workbook instead"
    )
    parser.add_argument(
        "--dates",
        type=_days,
        default=(),
        metavar="D1,D2,...",
        help="of the visits, where the table only numbers them",
    )
    add_blank(parser)
    parser.add_argument(
        "--associate",
        type=Association,
        choices=list(Association),
        help=f"how fruitlets are followed from picture to picture ({_METHOD})",
    )
    parser.add_argument(
        "--same-day",
        type=SizeRule,
        choices=list(SizeRule),
        help="which size counts where two pictures of a day show a fruitlet"
        f" ({_METHOD.size_rule}; with --associate paper {Association.PAPER.size_rule})",
    )
    parser.add_argument(
        "--from", dest="start", type=day, metavar="DATE", help="the earlier of the two visits"
    )
    parser.add_argument(
        "--to", dest="end", type=day, metavar="DATE", help="the later one (default: the newest)"
    )
    _add_crop(parser)
    parser.add_argument("--report", type=Path, metavar="HTML", help="write a page to print")
    add_json(parser)


def _add_crop(parser: Parser) -> None:
    crop = parser.add_argument_group("with --calipers (of a stored block Set-up says these)")
    crop.add_argument(
        "--bloom-clusters", type=positive_number, metavar="N", help="mean flower clusters of a tree"
    )
    crop.add_argument(
        "--target", type=positive_number, metavar="N", help="fruit that a tree should carry"
    )
    crop.add_argument(
        "--trunk", metavar="GIRTH", help="of the mean tree, as '12.6 cm', or its diameter, 'd 4 cm'"
    )
    crop.add_argument(
        "--per-cm2", type=positive_number, metavar="N", help="fruit that a cm2 of it should carry"
    )
    crop.add_argument(
        "--price", type=positive_number, metavar="N", help="what an apple brings at harvest"
    )
    crop.add_argument(
        "--sprayed",
        type=day,
        action="append",
        default=[],
        metavar="DATE",
        help="a day of thinning; may be given again",
    )


@dataclass(frozen=True, slots=True, eq=False)
class _Told:
    """What is said of a block: for programs, for reading, and as a page to print."""

    document: Mapping[str, Any]
    lines: Iterable[str]
    page: Callable[[], str]


def _growth(arguments: argparse.Namespace) -> None:
    from fieldcam.disk.targets import check_target, write_target

    if arguments.report is not None:
        check_target(arguments.report, ".html", WHY_HTML)
    told = _of_stored(arguments) if arguments.calipers is None else _of_table(arguments)
    if arguments.report is not None:
        write_target(arguments.report, told.page().encode())
        narrate(f"Wrote {arguments.report}.")
    emit_either(arguments.json, told.document, told.lines)


def _of_table(arguments: argparse.Namespace) -> _Told:
    from fieldcam.exchange.calipers.caliper_tables import read_calipers
    from fieldcam.growth.outlook import table_outlook
    from fieldcam.values import SprayRecord

    _refuse_picture_options(arguments)
    plan = _plan(arguments)
    _warn_about_implausible_options(arguments)
    table = read_calipers(
        arguments.calipers, arguments.dates, block=arguments.block, blank=arguments.blank
    )
    between = arguments.start, arguments.end
    sprays = [SprayRecord(day) for day in arguments.sprayed]
    growth = table_outlook(
        table.record, table.alternatives, table.cells, between, plan, sprays, date.today()
    )
    return _told(growth, table.notes)


def _of_stored(arguments: argparse.Namespace) -> _Told:
    from fieldcam.store.queries.blocks import is_without_tags
    from fieldcam.values import DataKind

    _refuse_table_options(arguments)
    with looked_at(arguments.data) as store:
        block = stored_block(store.database, arguments.block, visits=2)
        simulated = store.folder.kind is DataKind.SIMULATED
        of_block = _of_untagged if is_without_tags(store.database, block.id) else _of_tagged
        return of_block(arguments, store, block, simulated)


def _of_untagged(
    arguments: argparse.Namespace, store: ReadOnlyStore, block: BlockSummary, simulated: bool
) -> _Told:
    from fieldcam.cli.over_days.growth_words import untagged_growth_lines
    from fieldcam.report.documents.growth_report import untagged_report
    from fieldcam.report.untagged_page import untagged_page
    from fieldcam.session.over_days.block_growth import untagged_outlook

    for option, value in (("--associate", arguments.associate), ("--same-day", arguments.same_day)):
        if value is not None:
            raise BadInput(f"{option} goes with tagged blocks: without tags nobody is followed.")
    between, today = (arguments.start, arguments.end), None if simulated else date.today()
    growth = untagged_outlook(store.database, block.id, between, today)
    notes = (SIMULATED,) if simulated else ()
    page = partial(untagged_page, growth, notes, simulated)
    return _Told(untagged_report(growth, notes), untagged_growth_lines(growth, notes), page)


def _of_tagged(
    arguments: argparse.Namespace, store: ReadOnlyStore, block: BlockSummary, simulated: bool
) -> _Told:
    from fieldcam.growth.warnings.warning import Warning
    from fieldcam.session.over_days.block_growth import COMPARED, block_outlook, known_clusters
    from fieldcam.session.over_days.growing import block_rows
    from fieldcam.session.over_days.tree_map import tree_map
    from fieldcam.store.seals import damage_sentence

    method: Association = arguments.associate or _METHOD
    methods = tuple(dict.fromkeys((method, *COMPARED)))
    rows = block_rows(store.database, block.id)
    followed = known_clusters(store.database, rows, {}, methods, arguments.same_day)
    known = tuple(progress(followed, len(rows), "cluster"))
    between, today = (arguments.start, arguments.end), None if simulated else date.today()
    growth = block_outlook(store.database, block.id, known, method, between, today)
    if store.damaged:
        left_out = Warning("damaged_readings", f"{damage_sentence(store.damaged)} {READ_AGAIN}")
        growth = replace(growth, warnings=(left_out, *growth.warnings))
    notes = (SIMULATED,) if simulated else ()
    thumbnails = None if arguments.report is None else _thumbnails(store, known, growth, method)
    trees = tree_map(store.database, block.id, growth.found, today)
    return _told(growth, notes, thumbnails, simulated, trees)


def _told(
    growth: Outlook,
    notes: Sequence[str],
    thumbnails: Mapping[int, bytes] | None = None,
    simulated: bool = False,
    trees: Sequence[TreeForecast] = (),
) -> _Told:
    from fieldcam.cli.over_days.growth_words import growth_lines
    from fieldcam.report.documents.growth_report import growth_report
    from fieldcam.report.growth_page import growth_page

    page = partial(growth_page, growth, notes, thumbnails, simulated, trees)
    return _Told(growth_report(growth, notes, trees), growth_lines(growth, notes), page)


def _thumbnails(
    store: ReadOnlyStore, known: tuple[KnownCluster, ...], growth: Outlook, method: Association
) -> dict[int, bytes]:
    from fieldcam.session.over_days.cluster_pictures import cluster_pictures

    tracked = ((each, each.tracked[method]) for each in known)
    return cluster_pictures(store.database, tracked, growth.found.end.days[-1])


def _refuse_table_options(arguments: argparse.Namespace) -> None:
    """What a stored block knows itself is said once, in Set-up."""
    given = {
        "--dates": arguments.dates,
        "--blank": arguments.blank,
        "--bloom-clusters": arguments.bloom_clusters,
        "--target": arguments.target,
        "--trunk": arguments.trunk,
        "--per-cm2": arguments.per_cm2,
        "--price": arguments.price,
        "--sprayed": arguments.sprayed,
    }
    for option, value in given.items():
        if value:
            raise BadInput(
                f"{option} goes with --calipers.",
                "Of a stored block Set-up (E) in the app says it.",
            )


def _refuse_picture_options(arguments: argparse.Namespace) -> None:
    """A table names its fruit, and has one size of each on a day."""
    given = {"--associate": arguments.associate, "--same-day": arguments.same_day}
    for option, value in given.items():
        if value is not None:
            raise BadInput(f"{option} goes with stored pictures, not with --calipers.")


def _plan(arguments: argparse.Namespace) -> CropPlan | None:
    from fieldcam.growth.crop import CropPlan, trunk_cm2
    from fieldcam.session.set_up.trunks import checked_load, girth_mm

    trunk = None if arguments.trunk is None else trunk_cm2(girth_mm(arguments.trunk))
    target = arguments.target
    if arguments.per_cm2 is not None:
        if trunk is None:
            raise BadInput("--per-cm2 needs the tree's trunk.", "Name its girth with --trunk.")
        if target is not None:
            narrate("--per-cm2 is not used: --target goes first.")
        target = target or checked_load(arguments.per_cm2) * trunk
    if arguments.bloom_clusters is None:
        return None
    return CropPlan(arguments.bloom_clusters, target, trunk, arguments.price)


def _warn_about_implausible_options(arguments: argparse.Namespace) -> None:
    from fieldcam.session.set_up.trunks import girth_mm
    from fieldcam.values import Setting
    from fieldcam.values.plausibility import SETTING_RANGES

    given = {
        Setting.BLOOM_CLUSTERS_PER_TREE: arguments.bloom_clusters,
        Setting.TARGET_FRUIT_PER_TREE: arguments.target,
        Setting.TARGET_FRUIT_PER_CM2: arguments.per_cm2,
        Setting.TRUNK_GIRTH_MM: None if arguments.trunk is None else girth_mm(arguments.trunk),
    }
    for setting, value in given.items():
        if value is not None:
            warn_if_implausible(value, SETTING_RANGES[setting])


def _days(text: str) -> tuple[date, ...]:
    return tuple(day(part.strip()) for part in text.split(","))
