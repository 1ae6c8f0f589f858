"""`fieldcam forecast`: growth rates and predicted fruit set."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from datetime import date
from functools import partial
from pathlib import Path
from typing import Annotated, TypedDict

from cyclopts import Group, Parameter

import fieldcam
from fieldcam._util.command_line import Json, PositiveNumber, Roles, Switch, parse_with
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import Question
from fieldcam.growth.warnings import WarningCode
from fieldcam.tracking.tracks import Association, SizeRule
from fieldcam.types.blocks import NO_SPRAY
from fieldcam.ui.cli.common import announce_default_block
from fieldcam.ui.cli.console import ask, emit_either, is_terminal, narrate, show_progress
from fieldcam.ui.cli.options import DataFolder, Day, Name, answer_to, parse_day, warn_if_implausible

HTML_REASON = "the report is an HTML page"
SPRAY_QUESTION = (
    "The crop is heavy, but a recent spray may still be acting. When did you last spray thinner?\n"
    "Type the date as YYYY-MM-DD, or none. Press Enter to see the figures without advice."
)
Forecaster = Callable[..., "fieldcam.Forecast"]


def _parse_dates(text: str) -> tuple[date, ...]:
    return tuple(parse_day(part.strip()) for part in text.split(","))


def _parse_spray(text: str) -> date | None:
    return None if text.strip().lower() == NO_SPRAY else parse_day(text)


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
    """

    dates: Annotated[tuple[date, ...] | None, parse_with(_parse_dates, "D1,D2,...")] = None
    role: Roles = ()
    ignore_unread: Switch = False
    bloom_clusters: PositiveNumber | None = None
    target: PositiveNumber | None = None
    trunk: Annotated[str | None, Parameter(metavar="GIRTH")] = None
    per_cm2: PositiveNumber | None = None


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


def print_forecast(
    table: Path | None = None,
    /,
    *,
    block: Name | None = None,
    calipers: Path | None = None,
    start: Annotated[Day | None, Parameter(name="--from")] = None,
    end: Annotated[Day | None, Parameter(name="--to")] = None,
    baseline: Day | None = None,
    sprayed: Annotated[
        Sequence[date | None], parse_with(_parse_spray, "DATE|none", repeated=True)
    ] = (),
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
        sprayed: The date of a thinning spray, or none. THIN AGAIN needs it, unless it is stored in
            the block's Setup. Can be repeated.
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
    days = [day for day in sprayed if day is not None]
    if days and None in sprayed:
        raise InputError("--sprayed is both a date and none.", "Give only one of them.")
    shared = _Season(
        start=start,
        end=end,
        baseline=baseline,
        sprayed=days if sprayed else None,
        answers=answers.to_dict(),
    )
    if table is None:
        _reject_table_options(table_options, answers)
        with fieldcam.open(data) as folder:
            forecast = _forecast(_open_block(folder, block, photos, report is not None), shared)
    else:
        _reject_photo_options(photos)
        forecast = _forecast(_open_table(table, block, table_options), shared)
    if report is not None:
        write_target(report, forecast.to_html().encode())
        narrate(f"Wrote {report}.")
    lines = format_forecast(forecast.details, details)
    emit_either(as_json, forecast.to_dict(), lines)


def _forecast(compute: Forecaster, shared: _Season) -> fieldcam.Forecast:
    """Compute a forecast. In a terminal, ask for the last spray if the advice waits for it."""
    forecast = compute(**shared)
    if forecast.details.advice.cause is not WarningCode.UNKNOWN_SPRAY or not is_terminal():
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
    if table.per_cm2 is not None and table.target is not None:
        narrate("--per-cm2 was ignored, because --target takes precedence.")
    return partial(
        calipers.forecast,
        bloom_clusters=table.bloom_clusters,
        target=table.target,
        trunk_girth_mm=girth_mm,
        per_cm2=table.per_cm2,
    )


def _open_block(
    folder: fieldcam.DataFolder, block: str | None, photos: PhotoOptions, with_photos: bool
) -> Forecaster:
    """Find a stored block, and return the function that forecasts from it."""
    stored = folder.block(block)
    if block is None:
        announce_default_block(stored.name, len(folder.blocks))
    return partial(
        stored.forecast,
        associate=photos.associate,
        same_day=photos.same_day,
        photos=with_photos,
        progress=lambda clusters, total: show_progress(clusters, total, "cluster"),
    )


def _reject_table_options(table: TableOptions, answers: Answers) -> None:
    """Raise InputError if an option that requires a table was given without one.

    A stored block takes these values from its Setup screen instead.
    """
    given = asdict(table) | {"blank": answers.blank}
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
