"""The summary of several groups' forecasts, and of their differences from a control.

Like `summary.py` for one forecast, it words everything once for the text, the screen and the page.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from fieldcam._util.text import fold_name, format_interval, format_optional
from fieldcam.errors import InputError
from fieldcam.growth.differences import Difference, TreeSets, average_plots, compute_difference
from fieldcam.growth.visits import BlockVisit, is_same_visit
from fieldcam.report.growth_text import format_percent, name_unread
from fieldcam.report.summary import ForecastSummary
from fieldcam.types.blocks import GROUP_SEPARATOR, Group

CONTROL_NAMES = ("control", "untreated", "untreated control", "utc", "check")
Forecasters = Mapping[Group, Callable[[], ForecastSummary]]
"""The function that computes each group's forecast, or raises InputError."""


@dataclass(frozen=True, slots=True, eq=False)
class GroupSummary:
    """One group's forecast and its difference from the control, as far as there are any."""

    group: Group
    summary: ForecastSummary | None
    problem: str = ""
    """Why the forecast or the difference is missing."""
    difference: Difference | None = None
    is_control: bool = False

    @property
    def tree_sets(self) -> TreeSets:
        """The replicate and the fruit set of each tree that has one."""
        trees = self.summary.trees if self.summary else ()
        return [(tree.replicate, tree.set_pct) for tree in trees if tree.set_pct is not None]

    @property
    def plot_sets(self) -> TreeSets:
        """The same of each plot."""
        trees = self.summary.trees if self.summary else ()
        return average_plots(
            (k.replicate, k.plot, k.set_pct) for k in trees if k.set_pct is not None
        )


@dataclass(frozen=True, slots=True, eq=False)
class TrialSummary:
    """Everything that is shown of several groups at once."""

    groups: tuple[GroupSummary, ...]
    control: str | None = None

    @property
    def forecasts(self) -> dict[Group, ForecastSummary]:
        """The forecast of each group that has one."""
        return {row.group: row.summary for row in self.groups if row.summary is not None}

    @property
    def name(self) -> str:
        """The names of the groups' blocks."""
        return ", ".join(dict.fromkeys(row.group.block for row in self.groups))

    @property
    def headings(self) -> tuple[str, ...]:
        """The headings of `format_row`."""
        difference = () if self.control is None else ("difference",)
        return "group", "trees", "set", "90% CI", *difference, "fruit/tree", "advice"

    @property
    def alignment(self) -> str:
        """A < or > for each of the `headings`."""
        return f"<{'>' * (len(self.headings) - 2)}<"

    def format_row(self, row: GroupSummary) -> tuple[str, ...]:
        """Return a group's cells, with a dash for each unknown figure."""
        if (summary := row.summary) is None:
            return row.group.name, *"-" * (len(self.headings) - 2), "NO FORECAST"
        prediction = summary.prediction
        interval = prediction.interval90_pct
        return (
            row.group.name,
            str(len(row.tree_sets) or "-"),
            format_percent(prediction.set_pct),
            "-" if interval is None else f"{format_interval(interval)}%",
            *(() if self.control is None else (_format_difference(row),)),
            format_optional(prediction.fruit_per_tree, ".0f"),
            "PROVISIONAL" if summary.is_provisional else summary.advice.headline,
        )

    @property
    def caption(self) -> list[str]:
        """Sentences about the visits, the differences and each group's problem."""
        lines = self._merge(lambda k: [f"Growth from {k.prediction.start} to {k.prediction.end}."])
        if self.control is not None:
            has_plots = any(len(row.plot_sets) < len(row.tree_sets) for row in self.groups)
            units = "plots" if has_plots else "trees"
            lines.append(
                f"Difference: points of set minus {self.control}, with a 90% CI over {units}."
            )
            compared = [row for row in self.groups if row.difference]
            methods = [(row.group, [_describe_method(row)]) for row in compared]
            lines += merge_lines(methods)
        return [*lines, *(f"{row.group.name}: {row.problem}" for row in self.groups if row.problem)]

    def list_reasons(self, with_options: bool = True) -> list[str]:
        """Return the reasons of the advice, with or without the options that supply an answer."""

        def format_reason(summary: ForecastSummary) -> list[str]:
            advice = summary.advice
            condition = "" if advice.title == advice.headline else f"{advice.title}. "
            return [condition + (advice.reason_with_options if with_options else advice.reason)]

        return self._merge(format_reason)

    def list_warnings(self) -> list[str]:
        """Return the warnings that the reasons do not state, and a file's unread parts."""
        warnings = self._merge(lambda k: (w.brief for w in k.warnings if not w.is_in_reason))
        return warnings + self._merge(lambda k: name_unread(k.table) if k.table else ())

    def list_assumptions(self) -> list[str]:
        """Return the assumptions about the data, and the notes on reading it."""
        return self._merge(lambda k: (*(f"{made.text}." for made in k.assumptions), *k.notes))

    def _merge(self, get_lines: Callable[[ForecastSummary], Iterable[str]]) -> list[str]:
        return merge_lines([(group, get_lines(k)) for group, k in self.forecasts.items()])


def merge_lines(lines_of: Sequence[tuple[Group, Iterable[str]]]) -> list[str]:
    """Return each distinct line once, after the names of its groups unless all of them have it."""
    names_of: dict[str, list[str]] = {}
    for group, lines in lines_of:
        for line in dict.fromkeys(lines):
            names_of.setdefault(line, []).append(group.name)
    return [
        line if len(names) == len(lines_of) else f"{', '.join(names)}: {line}"
        for line, names in names_of.items()
    ]


def _format_difference(row: GroupSummary) -> str:
    if row.difference is None:
        return "control" if row.is_control else "-"
    points = f"{row.difference.set_pct:+z.1f}"
    if (interval := row.difference.interval90_pct) is None:
        return points
    return f"{points} ({interval[0]:z.1f} to {interval[1]:z.1f})"


def _describe_method(row: GroupSummary) -> str:
    assert row.difference is not None
    if row.difference.interval90_pct is None:
        return "An interval needs at least two trees or plots in the treatment and in the control."
    if row.difference.pairs:
        return f"The trees are paired in {row.difference.pairs} replicates."
    return "The trees are unpaired, because they share no replicates."


def find_control(groups: Iterable[Group]) -> str | None:
    """Return the treatment whose name says that it is the control, if there is one."""
    return next((k.treatment for k in groups if fold_name(k.treatment) in CONTROL_NAMES), None)


def summarize_trial(forecasters: Forecasters, control: str | None = None) -> TrialSummary:
    """Forecast each group, and compare it with the treatment `control` of its own block.

    Raises:
        InputError: If no group has a forecast, or none is the control.
    """
    places = {group: _split_name(group) for group in forecasters}
    controls = {}
    if control is not None:
        wanted = fold_name(control)
        controls = {at[0]: group for group, at in places.items() if fold_name(at[1]) == wanted}
        if not controls:
            names = ", ".join(dict.fromkeys(f'"{name}"' for _, name in places.values()))
            raise InputError(f'There is no treatment "{control}".', f"Choose one of {names}.")
    rows = {}
    errors = []
    for group, forecast in forecasters.items():
        try:
            rows[group] = GroupSummary(group, forecast())
        except InputError as error:
            errors.append(error)
            rows[group] = GroupSummary(group, None, str(error))
    if len(errors) == len(rows):
        raise errors[0]
    for group, (block, _) in places.items():
        if block in controls:
            rows[group] = _compare(rows[group], rows[controls[block]])
        elif controls and not rows[group].problem:
            rows[group] = replace(rows[group], problem=f"Its block has no {control}.")
    return TrialSummary(tuple(rows.values()), control)


def _split_name(group: Group) -> tuple[str, str]:
    """Return a group's block and treatment. A sheet's title or any column may name the latter."""
    if group.treatment:
        return group.block.casefold(), group.treatment
    block, _, treatment = group.name.rpartition(GROUP_SEPARATOR)
    return block.casefold(), treatment


def _compare(row: GroupSummary, control: GroupSummary) -> GroupSummary:
    if row.group == control.group:
        return replace(row, is_control=True)
    if row.summary is None:
        return row
    if control.summary is None:
        return replace(row, problem="Its control has no forecast.")
    ours, theirs = row.summary.prediction.end, control.summary.prediction.end
    if not _are_one_visit(ours, theirs):
        problem = f"It was last measured on {ours}, but the control on {theirs}."
        return replace(row, problem=f"{problem} Compare them on a visit that both have.")
    ours, theirs = row.summary.baseline, control.summary.baseline
    if not _are_one_visit(ours, theirs):
        problem = f"Its set is of the fruitlets on {ours}, but the control's of those on {theirs}."
        return replace(row, problem=f"{problem} Compare them on the visits that both have.")
    if not (row.tree_sets and control.tree_sets):
        return replace(row, problem="A difference needs the set of each tree. Name the trees.")
    return replace(row, difference=compute_difference(row.plot_sets, control.plot_sets))


def _are_one_visit(ours: BlockVisit, theirs: BlockVisit) -> bool:
    return any(is_same_visit(day, other) for day in ours.days for other in theirs.days)
