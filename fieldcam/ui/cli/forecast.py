"""`fieldcam forecast`: growth rates and predicted fruit set."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from datetime import date
from pathlib import Path
from typing import Annotated, TypedDict

from cyclopts import Group, Parameter

import fieldcam
from fieldcam._util.command_line import Json, PositiveNumber, Roles, Switch, parse_with
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import Question
from fieldcam.tracking.tracks import Association, SizeRule
from fieldcam.ui.cli.common import announce_default_block
from fieldcam.ui.cli.console import emit_either, narrate, show_progress
from fieldcam.ui.cli.options import DataFolder, Day, Name, answer_to, parse_day, warn_if_implausible

HTML_REASON = "the report is an HTML page"


def _parse_dates(text: str) -> tuple[date, ...]:
    return tuple(parse_day(part.strip()) for part in text.split(","))


@Parameter(
    name="*", group=Group("Options for a table (a stored block uses its Setup)", sort_key=101)
)
@dataclass(frozen=True, kw_only=True)
class TableOptions:
    """The options that apply only to a caliper table.

    Attributes:
        dates: The visit dates, if the table only numbers its visits.
        ignore_unread: State that the table's unread text and formats don't matter.
        bloom_clusters: Mean flower clusters per tree.
        target: Target crop load in fruit/tree.
        trunk: Mean trunk girth, as "12.6 cm", or diameter, as "d 4 cm".
        per_cm2: Target fruit per cm2 of trunk cross-section.
        sprayed: The date of a thinning spray. Can be repeated.
    """

    dates: Annotated[tuple[date, ...] | None, parse_with(_parse_dates, "D1,D2,...")] = None
    role: Roles = ()
    ignore_unread: Switch = False
    bloom_clusters: PositiveNumber | None = None
    target: PositiveNumber | None = None
    trunk: Annotated[str | None, Parameter(metavar="GIRTH")] = None
    per_cm2: PositiveNumber | None = None
    sprayed: Annotated[Sequence[date], parse_with(parse_day, "DATE", repeated=True)] = ()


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

    def to_dict(self) -> dict[str, str]:
        """Return the given answers by question."""
        return {name.replace("_", "-"): answer for name, answer in asdict(self).items() if answer}


class _Visits(TypedDict):
    start: date | None
    end: date | None
    baseline: date | None


def print_forecast(
    table: Path | None = None,
    /,
    *,
    block: Name | None = None,
    calipers: Path | None = None,
    start: Annotated[Day | None, Parameter(name="--from")] = None,
    end: Annotated[Day | None, Parameter(name="--to")] = None,
    baseline: Day | None = None,
    table_options: TableOptions = TableOptions(),
    photos: PhotoOptions = PhotoOptions(),
    answers: Answers = Answers(),
    report: Path | None = None,
    details: Switch = False,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Predict fruit set and recommend whether to thin again.

    Args:
        table: A caliper table or workbook. Without one, a stored block is used.
        block: A stored block (default: the newest with two visits), or a table's group.
        calipers: The same as TABLE.
        start: The earlier of the two visits.
        end: The later visit (default: the newest).
        baseline: The visit whose clusters are counted (default: the first that was not cut short).
        report: Write a printable HTML report.
        details: Also show the counts, the clusters and the warnings in full.
    """
    from fieldcam._util.atomic import check_target, write_target
    from fieldcam.ui.cli.forecast_text import format_forecast

    if table is not None and calipers is not None:
        raise InputError(f"Two tables were given: {table} and {calipers}.", "Name only one.")
    table = table or calipers
    if report is not None:
        check_target(report, ".html", HTML_REASON)
    visits = _Visits(start=start, end=end, baseline=baseline)
    if table is None:
        _reject_table_options(table_options, answers)
        forecast = _forecast_stored(data, block, photos, visits, answers, report is not None)
    else:
        _reject_photo_options(photos)
        forecast = _forecast_table(table, block, table_options, visits, answers)
    if report is not None:
        write_target(report, forecast.to_html().encode())
        narrate(f"Wrote {report}.")
    lines = format_forecast(forecast.details, details)
    emit_either(as_json, forecast.to_dict(), lines)


def _forecast_table(
    path: Path, block: str | None, table: TableOptions, visits: _Visits, answers: Answers
) -> fieldcam.Forecast:
    """Compute the fruit set forecast from a caliper table."""
    from fieldcam.types.trunks import parse_girth_mm

    girth_mm = None if table.trunk is None else parse_girth_mm(table.trunk)
    _warn_about_implausible_options(table, girth_mm)
    calipers = fieldcam.read_calipers(
        path,
        block=block,
        dates=table.dates or (),
        roles=dict(table.role),
        ignore_unread=table.ignore_unread,
    )
    forecast = calipers.forecast(
        bloom_clusters=table.bloom_clusters,
        target=table.target,
        **visits,
        answers=answers.to_dict(),
        sprayed=table.sprayed,
        trunk_girth_mm=girth_mm,
        per_cm2=table.per_cm2,
    )
    if table.per_cm2 is not None and table.target is not None:
        narrate("--per-cm2 was ignored, because --target takes precedence.")
    return forecast


def _forecast_stored(
    data: Path | None,
    block: str | None,
    photos: PhotoOptions,
    visits: _Visits,
    answers: Answers,
    with_photos: bool,
) -> fieldcam.Forecast:
    """Compute the fruit set forecast from a block's photos in the data folder."""
    with fieldcam.open(data) as folder:
        stored = folder.block(block)
        if block is None:
            announce_default_block(stored.name, len(folder.blocks))
        return stored.forecast(
            **visits,
            answers=answers.to_dict(),
            associate=photos.associate,
            same_day=photos.same_day,
            photos=with_photos,
            progress=lambda clusters, total: show_progress(clusters, total, "cluster"),
        )


def _reject_table_options(table: TableOptions, answers: Answers) -> None:
    """Raise InputError if an option that requires a table was given without one.

    A stored block takes these values from its Setup screen instead.
    """
    given = asdict(table) | {"blank": answers.blank, "skipped": answers.skipped}
    for name, value in given.items():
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


def _warn_about_implausible_options(table: TableOptions, girth_mm: float | None) -> None:
    """Warn on stderr about each bloom count, crop target or girth that is implausible."""
    from fieldcam.types import Setting
    from fieldcam.types.plausibility import SETTING_RANGES

    given = {
        Setting.BLOOM_CLUSTERS_PER_TREE: table.bloom_clusters,
        Setting.TARGET_FRUIT_PER_TREE: table.target,
        Setting.TARGET_FRUIT_PER_CM2: table.per_cm2,
        Setting.TRUNK_GIRTH_MM: girth_mm,
    }
    for setting, value in given.items():
        if value is not None:
            warn_if_implausible(value, SETTING_RANGES[setting])
