"""Forecasts of fruit set, and the caliper tables from which they can be made."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import date
from html import escape
from typing import TYPE_CHECKING

from fieldcam.api.arguments import (
    Day,
    Record,
    StrPath,
    check_assumptions,
    check_days,
    check_interval,
    check_optional,
    check_path,
    check_sprays,
    to_plain,
)
from fieldcam.errors import InputError

if TYPE_CHECKING:
    from fieldcam.report.summary import ForecastSummary
    from fieldcam.storage.spreadsheets.calipers import CaliperTable


@dataclass(frozen=True, slots=True)
class Recommendation:
    """Whether to thin again. If it is too late to spray, `reason` says so."""

    code: str
    """One of "thin_again", "hand_thin", "on_target", "do_not_thin" and "none"."""
    reason: str
    """What to do, or what would allow a recommendation."""
    condition: str | None = None
    """Set for a heavy crop whose last spray is unknown: "if you have not sprayed since May 13"."""


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Forecast:
    """The predicted fruit set and crop load of a block, by the Fruitlet Growth Model."""

    details: ForecastSummary
    """The complete internal result. Its fields may change."""

    @property
    def recommendation(self) -> Recommendation:
        """The spray advice."""
        advice = self.details.advice
        return Recommendation(advice.code.value, advice.reason_with_options, advice.condition)

    @property
    def set_pct(self) -> float | None:
        """The percentage of the baseline visit's fruitlets that will persist; None if unknown."""
        return self.details.prediction.set_pct

    @property
    def fruit_per_tree(self) -> float | None:
        """The predicted crop load; None without a bloom count, or if the set is unknown."""
        return self.details.prediction.fruit_per_tree

    def to_dict(self) -> Record:
        """Return the document that `fieldcam forecast --json` prints."""
        from fieldcam.report.documents.growth import growth_document

        details = self.details
        return to_plain(growth_document(details))

    def to_records(self) -> list[Record]:
        """Return one dict per fruitlet for a data frame.

        The keys are `tag`, `fruitlet`, `state` ("persist", "abscise", "fallen", "not_seen" or
        "new") and `rate_mm_per_day`, which is None without a size on both visits.
        """
        keys = ("tag", "fruitlet", "state", "rate_mm_per_day")
        return [{key: fruitlet[key] for key in keys} for fruitlet in self.to_dict()["fruitlets"]]

    def to_html(self) -> str:
        """Return the printable page of `fieldcam forecast --report`."""
        from fieldcam.report.growth_page import render_forecast_page

        return render_forecast_page(self.details)

    def __repr__(self) -> str:
        from fieldcam.report.growth_text import format_percent

        fruit = "" if self.fruit_per_tree is None else f", {self.fruit_per_tree:.0f} fruit/tree"
        if self.details.is_provisional:
            fruit += ", provisional"
        return f"<Forecast {self.recommendation.code}, set {format_percent(self.set_pct)}{fruit}>"

    def _repr_html_(self) -> str:
        """Return the recommendation, key figures and warnings as HTML for Jupyter."""
        summary = self.details
        figures = "<br>".join(map(escape, summary.figure_lines))
        warnings = "".join(f"<li>{escape(warning.brief)}</li>" for warning in summary.warnings)
        headline = escape(f"{summary.advice.title}: {summary.advice.reason_with_options}")
        return f"<p><strong>{headline}</strong><br>{figures}</p><ul>{warnings}</ul>"


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Calipers:
    """The caliper measurements of one block, as `read_calipers` returns them."""

    _table: CaliperTable

    @property
    def notes(self) -> tuple[str, ...]:
        """The assumptions that were made in reading the table, one sentence each."""
        return self._table.notes

    @property
    def unread(self) -> dict[str, tuple[str, ...]]:
        """The texts of each part of the file that was not understood, or the cells of a format."""
        summary = self._table.summary
        if summary is None:
            return {}
        return {omission.part: omission.texts for omission in summary.unread}

    def to_records(self) -> list[Record]:
        """Return one dict per fruitlet and visit, for a data frame.

        The keys are `tree`, `cluster`, `fruit`, `date`, `state` ("sized", "seen", "fallen" or
        "not_seen") and `diameter_mm`. Suspected typos are included; only `forecast` excludes them.
        """
        block = self._table.record
        return [
            {
                "tree": block.tree_of.get(fruitlet.tag_id),
                "cluster": fruitlet.tag_id,
                "fruit": fruitlet.fruitlet,
                "date": day.isoformat(),
                "state": seen.presence.value,
                "diameter_mm": seen.diameter_mm,
            }
            for fruitlet in block.fruitlets
            for day, seen in fruitlet.seen_on
        ]

    def forecast(
        self,
        *,
        bloom_clusters: float | None = None,
        target: float | None = None,
        start: Day | None = None,
        end: Day | None = None,
        sprayed: Iterable[Day] | None = None,
        trunk_girth_mm: float | None = None,
        per_cm2: float | None = None,
        baseline: Day | None = None,
        answers: Mapping[str, str] | None = None,
        ignore_unread: bool = False,
    ) -> Forecast:
        """Predict fruit set from the growth between two visits.

        Args:
            bloom_clusters: Flower clusters per tree; needed for a crop load and a recommendation.
            target: The target crop load in fruit per tree; needed for a recommendation.
            start: The earlier visit. By default, the latest one at least three days before `end`.
            end: The later visit. By default, the newest.
            sprayed: The dates of thinning sprays, or [] if there was none. Without it, a heavy crop
                gets no advice to thin again.
            trunk_girth_mm: The circumference of the average trunk.
            per_cm2: The target in fruit per cm² of trunk cross-section, if `target` is not given.
            baseline: The visit whose clusters are counted. By default, the first that was not cut
                short.
            answers: Answers to questions about the data, such as {"skipped": "none"}. They are
                named like the options of `fieldcam forecast`.
            ignore_unread: States that `unread` doesn't matter, as in `read_calipers`.

        Raises:
            InputError: If an argument is invalid, or no fruitlet has a size on both visits.

        Examples:
            >>> import fieldcam
            >>> calipers = fieldcam.read_calipers("gala.csv")
            >>> forecast = calipers.forecast(bloom_clusters=70, target=110, sprayed=[])
            >>> forecast
            <Forecast thin_again, set 47%, 162 fruit/tree>
            >>> forecast.recommendation.code
            'thin_again'
        """
        from fieldcam.growth.crop import CropPlan, trunk_cm2
        from fieldcam.growth.report import compute_growth_report
        from fieldcam.report.summary import summarize_forecast
        from fieldcam.types.trunks import check_load

        bloom = check_optional("bloom_clusters", bloom_clusters)
        fruit = check_optional("target", target)
        density = check_optional("per_cm2", per_cm2)
        girth_mm = check_optional("trunk_girth_mm", trunk_girth_mm)
        area_cm2 = None if girth_mm is None else trunk_cm2(girth_mm)
        if density is not None:
            if area_cm2 is None:
                raise InputError(
                    "A target per cm\N{SUPERSCRIPT TWO} needs the trunk size.",
                    "Pass --trunk, or trunk_girth_mm in Python.",
                )
            fruit = fruit or round(check_load(density) * area_cm2)
        plan = None if bloom is None else CropPlan(bloom, fruit, area_cm2)
        sprays = check_sprays(sprayed)
        table = self._table.ignore_unread() if ignore_unread else self._table
        between = check_interval(start, end)
        assumptions = check_assumptions(answers, baseline, table.assumptions)
        report = compute_growth_report(
            table.observed, between, plan, sprays, date.today(), assumptions
        )
        return Forecast(summarize_forecast(report, table.notes, table=table.summary))

    def __repr__(self) -> str:
        block = self._table.record
        counts = f"{len(block.fruitlets)} fruitlets, {len(block.visits)} dates"
        return f"<Calipers {block.name!r}, {counts}>"


def read_calipers(
    path: StrPath,
    *,
    block: str | None = None,
    blank: str | None = None,
    dates: Iterable[Day] = (),
    roles: Mapping[str, Day] | None = None,
    ignore_unread: bool = False,
) -> Calipers:
    """Read a caliper table from a CSV, Excel or OpenDocument file.

    The table may have one row per fruitlet with a column for each visit, or one row per size.
    docs/reference/file-formats.md describes the layouts.

    Args:
        path: The file.
        block: The block, variety or treatment to read, if the file has several.
        blank: What an empty cell means: "fallen" or "unmeasured". By default it is inferred.
        dates: The dates of the visits, if the table only numbers them.
        roles: What parts of the file are, such as {"column F": "2026-05-26", "row 9": "ignore"}.
            The error for a part that needs a role gives its name.
        ignore_unread: States that the text and formats in `Calipers.unread` don't matter.
            Until then, there is no recommendation if they could change it.

    Raises:
        InputError: If the file cannot be used. The message lists every problem with its cell.

    Examples:
        >>> import fieldcam
        >>> calipers = fieldcam.read_calipers("gala.csv")
        >>> calipers
        <Calipers 'gala', 186 fruitlets, 2 dates>
        >>> list(calipers.to_records()[0])
        ['tree', 'cluster', 'fruit', 'date', 'state', 'diameter_mm']
    """
    from fieldcam.storage.spreadsheets import calipers

    table = calipers.read_calipers(
        check_path("path", path),
        check_days("dates", dates),
        block=None if block is None else str(block),
        roles={str(part): str(role) for part, role in (roles or {}).items()},
        assumptions=check_assumptions(None if blank is None else {"blank": blank}),
    )
    if table.unused_roles:  # A mistyped role must not pass for an answer.
        raise InputError(
            f"The file has no {' and no '.join(table.unused_roles)}.",
            "Name each part as it is listed, or leave out its role.",
        )
    return Calipers(table.ignore_unread() if ignore_unread else table)
