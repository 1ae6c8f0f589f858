"""`fieldcam forecast`: growth rates and predicted fruit set."""

from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from datetime import date
from functools import partial
from pathlib import Path
from typing import Annotated, Any, TypedDict

from cyclopts import Group, Parameter

import fieldcam
from fieldcam._util.command_line import ARGUMENTS, Json, Switch, parse_with
from fieldcam._util.text import format_count
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import Question
from fieldcam.growth.warnings import WarningCode
from fieldcam.tracking.tracks import Association, SizeRule
from fieldcam.types.blocks import NO_SPRAY
from fieldcam.ui.cli.common import announce_default_block
from fieldcam.ui.cli.console import ask, emit_either, is_terminal, narrate, show_progress
from fieldcam.ui.cli.options import DataFolder, Day, Name, answer_to, parse_day
from fieldcam.ui.cli.table_options import NO_TABLE_OPTIONS, TableOptions

HTML_REASON = "the report is an HTML page"
SPRAY_QUESTION = (
    "The crop is heavy, but a recent spray may still be acting. When did you last spray thinner?\n"
    "Type the date as YYYY-MM-DD, or none. Press Enter to see the figures without advice."
)
_RARE = Parameter(group=Group("Options for trials and other visits", sort_key=102))
Forecaster = Callable[..., "fieldcam.Comparison"]


def _parse_spray(text: str) -> date | None:
    return None if text.strip().lower() == NO_SPRAY else parse_day(text)


@Parameter(name="*", group=Group("Options for a stored block", sort_key=102))
@dataclass(frozen=True, kw_only=True)
class PhotoOptions:
    """The options that apply only to stored photos.

    Attributes:
        associate: How fruitlets are matched between photos (default: geometry).
        same_day: How to combine a fruitlet's sizes in the photos of one day (default: mean, or
            larger with `--associate paper`).
    """

    associate: Association | None = None
    same_day: SizeRule | None = None


@Parameter(
    name="*", group=Group("Answers about the data (default: the most plausible one)", sort_key=103)
)
@dataclass(frozen=True, kw_only=True)
class Answers:
    """The user's answer to each `Question`, or None."""

    blank: Annotated[str | None, answer_to(Question.BLANK)] = None
    skipped: Annotated[str | None, answer_to(Question.SKIPPED)] = None
    bare_trees: Annotated[str | None, answer_to(Question.BARE_TREES)] = None
    suspect: Annotated[str | None, answer_to(Question.SUSPECT)] = None
    unseen: Annotated[str | None, answer_to(Question.UNSEEN)] = None
    reference: Annotated[str | None, answer_to(Question.REFERENCE)] = None
    odd_trees: Annotated[str | None, answer_to(Question.ODD_TREES)] = None
    empty_scans: Annotated[str | None, answer_to(Question.EMPTY_SCANS)] = None
    difference: Annotated[str | None, answer_to(Question.DIFFERENCE)] = None
    odd_clusters: Annotated[str | None, answer_to(Question.ODD_CLUSTERS)] = None
    records: Annotated[str | None, answer_to(Question.RECORDS)] = None

    def to_dict(self) -> dict[str, str]:
        """Return the given answers by question."""
        return {name.replace("_", "-"): answer for name, answer in asdict(self).items() if answer}


class _Season(TypedDict):
    """The options that tables and stored blocks share."""

    sprayed: list[date] | None
    answers: dict[str, str]
    start: date | None
    end: date | None
    baseline: date | None
    as_of: date | None
    control: str | None


def print_forecast(
    table: Annotated[Path | None, Parameter(name="--calipers", group=ARGUMENTS)] = None,
    *,
    block: Name | None = None,
    all_blocks: Annotated[Switch, Parameter(name="--all")] = False,
    control: Annotated[Name | None, _RARE] = None,
    start: Annotated[Day | None, Parameter(name="--from"), _RARE] = None,
    end: Annotated[Day | None, Parameter(name="--to"), _RARE] = None,
    baseline: Annotated[Day | None, _RARE] = None,
    as_of: Annotated[Day | None, _RARE] = None,
    sprayed: Annotated[
        Sequence[date | None], parse_with(_parse_spray, "DATE|none", repeated=True)
    ] = (),
    table_options: TableOptions = NO_TABLE_OPTIONS,
    photos: PhotoOptions = PhotoOptions(),
    answers: Answers = Answers(),
    report: Path | None = None,
    trees: Annotated[Path | None, _RARE] = None,
    details: Switch = False,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Predict fruit set and recommend whether to thin again.

    Several blocks or treatments get a row each.

    Args:
        table: A caliper table or workbook. Without one, a stored block is used.
        block: A stored block (default: the newest with two visits), or a table's group. One
            treatment is named as in Gala/NAA.
        all_blocks: Forecast all stored blocks of the newest season.
        control: Compare each treatment's fruit set with this one's.
        start: The earlier of the two visits.
        end: The later visit (default: the newest).
        baseline: The visit whose clusters are counted (default: the first that was not cut short).
        as_of: Give the advice of this day, from the visits and sprays up to it (default: today).
        sprayed: The date of a thinning spray, or none. THIN AGAIN needs it, unless it is stored in
            the block's Setup. Can be repeated.
        report: Write a printable HTML report.
        trees: Write a CSV table with a row for each tree.
        details: Also show the counts, the clusters and the warnings in full.
    """
    from fieldcam._util.atomic import check_target, write_target
    from fieldcam.ui.cli.forecast_text import format_forecast, format_trial

    if report is not None:
        check_target(report, ".html", HTML_REASON)
    if trees is not None:
        check_target(trees, ".csv", "the trees are written as CSV")
        if table is not None and trees.exists() and table.exists() and trees.samefile(table):
            raise InputError(f"--trees would overwrite {table}.", "Choose another file name.")
    if all_blocks and block is not None:
        raise InputError("--all and --block exclude each other.", "Give one of them.")
    days = [day for day in sprayed if day is not None]
    if days and None in sprayed:
        raise InputError("--sprayed is both a date and none.", "Give only one of them.")
    shared = _Season(
        start=start,
        end=end,
        baseline=baseline,
        as_of=as_of,
        control=control,
        sprayed=days if sprayed else None,
        answers=answers.to_dict(),
    )
    if table is None:
        _reject_table_options(table_options)
        with fieldcam.open(data) as folder:
            stored = _open_blocks(folder, block, all_blocks, photos, report is not None)
            comparison = _compare(stored, shared)
        made = (k for summary in comparison.details.forecasts.values() for k in summary.assumptions)
        if answers.blank and all(k.choice.chosen.question is not Question.BLANK for k in made):
            raise InputError("--blank requires a caliper table.", "This block has no blank cells.")
    else:
        _reject_photo_options(photos)
        comparison = _compare(_open_table(table, block, table_options), shared)
    if trees is not None:
        _write_trees(trees, comparison)
    if report is not None:
        write_target(report, comparison.to_html().encode())
        narrate(f"Wrote {report}.")
    if len(comparison.details.groups) > 1 or all_blocks or control is not None:
        document = comparison.to_dict() if as_json else {}
        emit_either(as_json, document, format_trial(comparison.details, details))
    else:
        (forecast,) = comparison.forecasts.values()
        emit_either(as_json, forecast.to_dict(), format_forecast(forecast.details, details))


def _write_trees(path: Path, comparison: fieldcam.Comparison) -> None:
    from fieldcam._util.atomic import write_target
    from fieldcam.formats.output import format_csv_table

    if not (rows := comparison.to_tree_records()):
        raise InputError("No cluster has a tree.", "Name the trees, or leave out --trees.")
    write_target(path, format_csv_table(list(rows[0]), rows).encode())
    narrate(f"Wrote {format_count(len(rows), 'tree')} to {path}.")


def _compare(compute: Forecaster, shared: _Season) -> fieldcam.Comparison:
    """Compute the forecasts. In a terminal, ask for the last spray if one alone waits for it."""
    forecast = compute(**shared)
    causes = [row.summary and row.summary.advice.cause for row in forecast.details.groups]
    if causes != [WarningCode.UNKNOWN_SPRAY] or not is_terminal():
        return forecast
    while answer := ask(SPRAY_QUESTION):
        try:
            day = _parse_spray(answer)
        except ValueError as error:
            narrate(f"{error}.")
        else:
            return compute(**shared | {"sprayed": [] if day is None else [day]})
    return forecast


def _open_table(path: Path, block: str | None, table: TableOptions) -> Forecaster:
    """Read a caliper table, and return the function that forecasts from it."""
    plan: dict[str, Any] = table.check_plan()
    calipers = fieldcam.read_calipers(
        path,
        block=block,
        dates=table.dates or (),
        roles=dict(table.role),
        ignore_unread=table.ignore_unread,
    )
    return partial(calipers.compare, **plan)


def _open_blocks(
    folder: fieldcam.DataFolder,
    block: str | None,
    all_blocks: bool,
    photos: PhotoOptions,
    with_photos: bool,
) -> Forecaster:
    """Find the stored blocks, and return the function that forecasts from them."""
    from fieldcam.report.summary import REPORTED_STRIPS

    stored = folder if all_blocks else folder.block(block)
    if isinstance(stored, fieldcam.Block) and block is None:
        announce_default_block(stored.name, len(folder.blocks))
    is_single = isinstance(stored, fieldcam.Block) and not stored.treatments
    return partial(
        stored.compare,
        associate=photos.associate,
        same_day=photos.same_day,
        photos=REPORTED_STRIPS if with_photos else False,
        progress=partial(show_progress, noun="cluster") if is_single else None,
    )


def _reject_table_options(table: TableOptions) -> None:
    """Raise InputError if an option that requires a table was given without one.

    A stored block takes these values from its Setup screen instead.
    """
    for name, value in asdict(table).items():
        if value:
            raise InputError(
                f"--{name.replace('_', '-')} requires a caliper table.",
                "For a stored block, enter it in the app's Setup.",
            )


def _reject_photo_options(photos: PhotoOptions) -> None:
    """Raise InputError if `--associate` or `--same-day` was given with a table.

    These options match fruitlets between photos, whereas a table has named fruit with one size per
    day.
    """
    given = {"--associate": photos.associate, "--same-day": photos.same_day}
    for option, value in given.items():
        if value is not None:
            raise InputError(
                f"{option} applies to stored photos and cannot be used with a table.",
                f"Leave out {option}, or leave out the table to forecast from photos.",
            )
