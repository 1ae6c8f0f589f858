"""Forecasts of fruit set, and the caliper tables from which they can be made."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import date
from functools import partial
from html import escape
from typing import TYPE_CHECKING, Any

from fieldcam.api.arguments import (
    Day,
    Record,
    StrPath,
    check_assumptions,
    check_day,
    check_days,
    check_interval,
    check_path,
    check_settings,
    check_sprays,
    to_plain,
)
from fieldcam.errors import InputError, SeveralGroupsError
from fieldcam.types import Group, Setting

if TYPE_CHECKING:
    from fieldcam.formats.spreadsheets.calipers import CaliperTable
    from fieldcam.report.summary import ForecastSummary
    from fieldcam.report.trials import TrialSummary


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
    def expected_fruit_per_tree(self) -> float | None:
        """The predicted crop load; None without a bloom count, or if the set is unknown."""
        return self.details.prediction.fruit_per_tree

    @property
    def fruit_per_tree(self) -> float | None:
        """The same by the published model, without the correction for caliper errors."""
        return self.details.prediction.published_fruit_per_tree

    def to_dict(self) -> Record:
        """Return the document that `fieldcam forecast --json` prints."""
        from fieldcam.report.documents.growth import growth_document

        details = self.details
        return to_plain(growth_document(details))

    def to_records(self) -> list[Record]:
        """Return one dict per fruitlet for a data frame.

        The keys are `tree`, `tag` (a table's own cluster number), `fruitlet`, `state` ("persist",
        "abscise", "fallen", "not_seen" or "new") and `rate_mm_per_day`, which is None without a
        size on both visits.
        """
        keys = ("tree", "tag", "fruitlet", "state", "rate_mm_per_day")
        return [{key: fruitlet[key] for key in keys} for fruitlet in self.to_dict()["fruitlets"]]

    def to_html(self) -> str:
        """Return the printable page of `fieldcam forecast --report`."""
        from fieldcam.report.growth_page import render_forecast_page

        return render_forecast_page(self.details)

    def __repr__(self) -> str:
        from fieldcam.report.growth_text import format_percent

        expected = self.expected_fruit_per_tree
        fruit = "" if expected is None else f", {expected:.0f} fruit/tree"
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
class Comparison:
    """The forecasts of several blocks or treatments, and their differences from a control."""

    details: TrialSummary
    """The complete internal result. Its fields may change."""

    @property
    def forecasts(self) -> dict[str, Forecast]:
        """The forecast of each group that has one, by a name such as "Gala / NAA"."""
        return {group.name: Forecast(summary) for group, summary in self.details.forecasts.items()}

    def to_dict(self) -> Record:
        """Return the document that `fieldcam forecast --json` prints for several groups."""
        from fieldcam.report.documents.growth import trial_document

        return to_plain(trial_document(self.details))

    def to_records(self) -> list[Record]:
        """Return one dict per group for a data frame, with None for unknown values.

        The keys are `block`, `treatment`, `trees`, `set_pct`, `set_low_pct`, `set_high_pct`,
        `difference_pct`, `difference_low_pct`, `difference_high_pct`, `expected_fruit_per_tree`,
        `fruit_per_tree`, `recommendation` and `problem`. The limits are those of 90% confidence
        intervals.
        """
        from fieldcam.report.documents.growth import group_record

        return [group_record(row) for row in self.details.groups]

    def to_tree_records(self) -> list[Record]:
        """Return the rows of `fieldcam forecast --trees`: one dict per tree.

        The keys are `block`, `treatment`, `replicate`, `tree`, `clusters`, `initial`, `set_pct` and
        `fruit_per_tree`.
        """
        from fieldcam.report.documents.growth import tree_record

        forecasts = self.details.forecasts.items()
        return [tree_record(group, tree) for group, summary in forecasts for tree in summary.trees]

    def to_html(self) -> str:
        """Return the printable page of `fieldcam forecast --report`."""
        from fieldcam.report.growth_page import render_report

        return render_report(self.details)

    def __repr__(self) -> str:
        return f"<Comparison of {[row.group.name for row in self.details.groups]}>"

    def _repr_html_(self) -> str:
        """Return the table of groups as HTML for Jupyter."""
        from fieldcam.report.page import table

        trial = self.details
        return str(table(trial.headings, map(trial.format_row, trial.groups), trial.alignment))


def compare_groups(forecasters: Mapping[Group, partial[Forecast]], control: object) -> Comparison:
    """Compare the groups whose forecasts some calls return, or raise InputError."""
    from fieldcam.report.trials import summarize_trial

    calls = {group: partial(lambda call: call().details, k) for group, k in forecasters.items()}
    return Comparison(summarize_trial(calls, None if control is None else str(control)))


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Calipers:
    """The caliper measurements of a block or a trial, as `read_calipers` returns them."""

    _groups: Mapping[Group, CaliperTable | InputError]

    @property
    def _tables(self) -> dict[Group, CaliperTable]:
        return {group: k for group, k in self._groups.items() if not isinstance(k, InputError)}

    @property
    def notes(self) -> tuple[str, ...]:
        """The assumptions that were made in reading the table, one sentence each."""
        return tuple(dict.fromkeys(note for k in self._tables.values() for note in k.notes))

    @property
    def unread(self) -> dict[str, tuple[str, ...]]:
        """The texts of each part of the file that was not understood, or the cells of a format."""
        texts: dict[str, tuple[str, ...]] = {}
        for summary in filter(None, (table.summary for table in self._tables.values())):
            for part in summary.unread:
                texts[part.part] = tuple(dict.fromkeys((*texts.get(part.part, ()), *part.texts)))
        return texts

    def to_records(self) -> list[Record]:
        """Return one dict per fruitlet and visit, for a data frame.

        The keys are `tree`, `cluster`, `fruit`, `date`, `state` ("sized", "seen", "fallen" or
        "not_seen") and `diameter_mm`. A trial also has `block`, `treatment` and `replicate`.
        Suspected typos are included; only `forecast` excludes them.

        Raises:
            InputError: If a group of the table could not be read.
        """
        trees = (tree for table in self._tables.values() for tree in table.observed.trees.values())
        is_trial = len(self._groups) > 1 or any(k.treatment or k.replicate for k in trees)
        records = []
        for group in self._groups:
            block = self._get_table(group).record
            for fruitlet in block.fruitlets:
                tree = block.get_tree(fruitlet.tag_id)
                place = {
                    "block": group.block,
                    "treatment": group.treatment or None,
                    "replicate": tree.replicate or None,
                }
                records += [
                    {
                        **(place if is_trial else {}),
                        "tree": tree.name or None,
                        "cluster": block.get_cluster(fruitlet.tag_id),
                        "fruit": fruitlet.fruitlet,
                        "date": day.isoformat(),
                        "state": seen.presence.value,
                        "diameter_mm": seen.diameter_mm,
                    }
                    for day, seen in fruitlet.seen_on
                ]
        return records

    def _get_table(self, group: Group) -> CaliperTable:
        if isinstance(table := self._groups[group], InputError):
            raise table
        return table

    def compare(self, control: str | None = None, **options: Any) -> Comparison:  # noqa: ANN401
        """Forecast each of the table's groups. One that has a problem does not hide the others.

        Args:
            control: The treatment from which the others of its block or variety get a difference.
            **options: The arguments of `forecast`.

        Raises:
            InputError: If no group has a forecast, or none is the control.
        """
        parts = {group: Calipers({group: table}) for group, table in self._groups.items()}
        return compare_groups({k: partial(parts[k].forecast, **options) for k in parts}, control)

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
        as_of: Day | None = None,
    ) -> Forecast:
        """Predict fruit set from the growth between two visits.

        Args:
            bloom_clusters: Flower clusters per tree; needed for a crop load and a recommendation,
                unless the table has each tree's.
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
            as_of: The day whose advice to give, from the visits and sprays up to it.

        Raises:
            InputError: If an argument is invalid, no fruitlet has a size on both visits, or the
                table has several groups, which need `compare`.

        Examples:
            >>> import fieldcam
            >>> calipers = fieldcam.read_calipers("gala.csv")
            >>> forecast = calipers.forecast(bloom_clusters=70, target=110, sprayed=[])
            >>> forecast
            <Forecast thin_again, set 47%, 162 fruit/tree>
            >>> forecast.recommendation.code
            'thin_again'
        """
        from fieldcam.growth.crop import plan_crop, plan_trees
        from fieldcam.growth.report import compute_growth_report
        from fieldcam.growth.trees import compute_tree_forecasts
        from fieldcam.report.summary import summarize_forecast

        names = tuple(group.name for group in self._groups)
        if len(names) > 1:
            raise SeveralGroupsError(
                f"The table has {len(names)} groups that need separate forecasts: {names}.",
                "Call `compare`, or read one of them with `block`.",
                names,
            )
        table = self._get_table(*self._groups)
        common = check_settings(bloom_clusters, target, trunk_girth_mm, per_cm2)
        settings = common, *(tree.settings for tree in table.observed.trees.values())
        if per_cm2 is not None and not any(Setting.TRUNK_GIRTH_MM in k for k in settings):
            raise InputError(
                "A target per cm\N{SUPERSCRIPT TWO} needs the trunk size.",
                "Pass --trunk, or trunk_girth_mm in Python.",
            )
        day = None if as_of is None else check_day("as_of", as_of)
        sprays = check_sprays(sprayed, day)
        table = table if day is None else table.until(day)
        table = table.ignore_unread() if ignore_unread else table
        plan = plan_crop(table.observed, common)
        between = check_interval(start, end)
        assumptions = check_assumptions(answers, baseline)
        report = compute_growth_report(
            table.stated, between, plan, sprays, day or date.today(), assumptions
        )
        trees = compute_tree_forecasts(report.forecast, plan_trees(table.observed, common))
        return Forecast(summarize_forecast(report, table.notes, trees=trees, table=table.summary))

    def __repr__(self) -> str:
        blocks = [table.record for table in self._tables.values()]
        days = {day for block in blocks for day in block.visits}
        counts = f"{sum(len(block.fruitlets) for block in blocks)} fruitlets, {len(days)} dates"
        name = repr(blocks[0].name) if len(self._groups) == 1 else f"{len(self._groups)} groups"
        return f"<Calipers {name}, {counts}>"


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
        block: The block, variety or treatment to read. By default, all are read.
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
    from fieldcam.formats.spreadsheets import calipers

    groups = calipers.read_groups(
        check_path("path", path),
        check_days("dates", dates),
        block=None if block is None else str(block),
        roles={str(part): str(role) for part, role in (roles or {}).items()},
        assumptions=check_assumptions(None if blank is None else {"blank": blank}),
    )
    calipers.check_roles(groups)
    for group, table in groups.items():
        if ignore_unread and not isinstance(table, InputError):
            groups[group] = table.ignore_unread()
    return Calipers(groups)
