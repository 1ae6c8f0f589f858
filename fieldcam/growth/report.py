"""The growth report of a block: forecast, recommendation, warnings and details.

Stored captures and caliper tables are both turned into these reports. The text, JSON and HTML
output and the screens all format them.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date

from fieldcam.errors import InputError
from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.diagnostics import (
    blank_warnings,
    find_last_spray,
    find_untagged_warnings,
    find_warnings,
    spray_warnings,
    typo_warnings,
    warn_implausible_dates,
)
from fieldcam.growth.forecast import Forecast, compute_forecast, compute_trend
from fieldcam.growth.recommendation import (
    Alternative,
    Cause,
    Obstacle,
    Recommendation,
    iter_alternatives,
    recommend,
    tagged_evidence,
    untagged_evidence,
)
from fieldcam.growth.sensitivity import ClusterInfluence, compute_influences
from fieldcam.growth.typos import (
    MAX_TYPO_FRACTION,
    SizeKey,
    find_suspect_trees,
    find_typos,
    with_best_guesses,
    without_typos,
)
from fieldcam.growth.untagged import (
    MIN_WALK_GAP_DAYS,
    SizeForecast,
    SizeSample,
    compute_size_forecast,
    sample_tagged_visit,
)
from fieldcam.growth.visits import BlockVisit, group_visits, rank_by_size, select_interval
from fieldcam.growth.warnings import ForecastWarning, SuspectTree
from fieldcam.types import BlankMeaning, BlockRecord, SizeSource, SprayRecord


@dataclass(frozen=True, slots=True, eq=False)
class UntaggedReport:
    """The growth analysis of two walks from their size distributions alone."""

    block: str
    forecast: SizeForecast
    warnings: tuple[ForecastWarning, ...]
    recommendation: Recommendation

    @property
    def crop(self) -> CropForecast | None:
        """The predicted crop load; None without a bloom count, or while the set is undecided."""
        return self.recommendation.evidence.crop


def compute_untagged_report(
    block: str,
    walks: Sequence[SizeSample],
    between: tuple[date | None, date | None] = (None, None),
    plan: CropPlan | None = None,
    today: date | None = None,
    sprays: Sequence[SprayRecord] = (),
) -> UntaggedReport:
    """Compute the report of an untagged block from two of its walks.

    By default, the latest walk is compared with the last one at least a week earlier, or else with
    the first.

    Args:
        block: The block's name.
        walks: The walks in date order, on different days.
        between: The days of the two walks, to override the defaults.
        plan: The bloom count and target, if known.
        today: The current date; None for a simulated season.
        sprays: The thinning sprays of the block.

    Raises:
        InputError: If there are no such walks, or one has too few clusters.
    """
    before, after = _select_walks(block, walks, between)
    found = compute_size_forecast(before, after)
    date_warnings = warn_implausible_dates([before.day, after.day], today)
    pending = spray_warnings(BlockVisit((after.day,), frozenset()), sprays)
    warnings = (
        *pending,
        *(plan.warnings if plan else ()),
        *date_warnings,
        *find_untagged_warnings(found),
    )
    recommendation = recommend(untagged_evidence(found, plan, sprays, today))
    return UntaggedReport(block, found, warnings, recommendation)


def compute_untagged_comparison(block: BlockRecord, end: BlockVisit) -> UntaggedReport | None:
    """Apply the untagged method to a tagged block's first visit and `end`.

    Returns:
        The report, or None if they are less than a week apart or have too few clusters.
    """
    first = group_visits(block)[0]
    if (end.first - first.first).days < MIN_WALK_GAP_DAYS:
        return None
    samples = (sample_tagged_visit(block, visit) for visit in (first, end))
    try:
        by_sizes = compute_size_forecast(*samples)
    except InputError:
        return None
    # The tagged forecast is the better one, so this comparison gets no plan and gives no advice.
    no_advice = recommend(untagged_evidence(by_sizes, None, (), None))
    return UntaggedReport(block.name, by_sizes, tuple(find_untagged_warnings(by_sizes)), no_advice)


def _select_walks(
    block: str, walks: Sequence[SizeSample], between: tuple[date | None, date | None]
) -> tuple[SizeSample, SizeSample]:
    """Select the two walks to compare, or raise InputError."""
    start, end = (None if day is None else _find_walk(block, walks, day) for day in between)
    if len(walks) < 2:
        raise InputError(
            f"Block {block} has {'1 walk' if walks else '0 walks'} with sizes, but a forecast"
            " needs two.",
            "Walk it again after about a week." if walks else "Walk it twice, about a week apart.",
        )
    after = end or walks[-1]
    earlier = [each for each in walks if each.day < after.day]
    if not earlier:
        raise InputError(f"Block {block} has no walk before {after.day}.")
    long_ago = [each for each in earlier if (after.day - each.day).days >= MIN_WALK_GAP_DAYS]
    return start or (long_ago or earlier[:1])[-1], after


def _find_walk(block: str, walks: Sequence[SizeSample], day: date) -> SizeSample:
    """Return the size sample taken on `day`, or raise InputError naming the block."""
    found = next((each for each in walks if each.day == day), None)
    if found is None:
        days = ", ".join(str(each.day) for each in walks) or "never"
        raise InputError(f"Block {block} was not measured on {day}.", f"Walks: {days}.")
    return found


@dataclass(frozen=True, slots=True, eq=False)
class GrowthReport:
    """The complete growth analysis of a tagged block."""

    forecast: Forecast
    recommendation: Recommendation
    trend: tuple[Forecast, ...]
    """A forecast for each visit that has one."""
    by_size_order: Forecast
    """The same forecast with fruitlets matched only by their size rank."""
    warnings: tuple[ForecastWarning, ...]
    clusters: tuple[ClusterInfluence, ...]
    """The most influential first."""
    untagged: UntaggedReport | None = None
    """The untagged method's forecast since the block's first visit; None if it is too early."""

    @property
    def crop(self) -> CropForecast | None:
        """The predicted crop load; None without a bloom count or without a predicted set."""
        return self.recommendation.evidence.crop

    @property
    def sprays(self) -> tuple[SprayRecord, ...]:
        """All thinning sprays of the block."""
        return self.recommendation.evidence.sprays

    @property
    def last_spray(self) -> SprayRecord | None:
        """The last spray on or before the later of the two visits."""
        return find_last_spray(self.sprays, self.forecast.end.first)

    @property
    def days_since_spray(self) -> int | None:
        """Days from `last_spray` to the later of the two visits."""
        spray = self.last_spray
        return None if spray is None else (self.forecast.end.first - spray.sprayed_on).days


def compute_growth_report(
    block: BlockRecord,
    size_ordered: BlockRecord,
    between: tuple[date | None, date | None] = (None, None),
    plan: CropPlan | None = None,
    sprays: Sequence[SprayRecord] = (),
    today: date | None = None,
) -> GrowthReport:
    """Compute the growth report of a block.

    Args:
        block: The tracked fruitlets.
        size_ordered: The same block with fruitlets matched only by their size rank.
        between: A day of each of the two visits. The later one defaults to the newest visit, and
            the earlier one to the latest visit that is at least three days before it.
        plan: The bloom count and target, if known.
        sprays: The thinning sprays of the block.
        today: The current date; None for a simulated season.

    Raises:
        InputError: If there are no such visits, or no fruitlet has a size on both.
    """
    interval = select_interval(block, *between)
    steps = compute_trend(block)
    same = (each for each in steps if (each.start.first, each.end.first) == interval)
    forecast = next(same, None) or compute_forecast(block, *interval)
    by_size_order = compute_forecast(size_ordered, *interval)
    evidence = tagged_evidence(forecast, plan, sprays, today)
    return GrowthReport(
        forecast,
        recommend(evidence, [*iter_alternatives(forecast, forecast.fruitlets, evidence)]),
        steps,
        by_size_order,
        (*(plan.warnings if plan else ()), *find_warnings(forecast, sprays, by_size_order, today)),
        compute_influences(forecast),
        compute_untagged_comparison(block, forecast.end),
    )


def compute_table_report(
    block: BlockRecord,
    interpretations: Mapping[BlankMeaning, BlockRecord],
    cells: Mapping[SizeKey, str],
    between: tuple[date | None, date | None] = (None, None),
    plan: CropPlan | None = None,
    sprays: Sequence[SprayRecord] = (),
    today: date | None = None,
) -> GrowthReport:
    """Compute the growth report of a caliper table, allowing for typos and ambiguous blanks.

    Args:
        block: The table's fruitlets.
        interpretations: Other plausible interpretations of the table's blank cells.
        cells: The location of each size in the file, for warnings.
        between: See `compute_growth_report`.
        plan: See `compute_growth_report`.
        sprays: See `compute_growth_report`.
        today: See `compute_growth_report`.

    Raises:
        InputError: If there are no such visits, or no fruitlet has a size on both.
    """
    typos = find_typos(block)
    cleaned = without_typos(block, typos)
    result = compute_growth_report(cleaned, rank_by_size(cleaned), between, plan, sprays, today)
    forecast, evidence = result.forecast, result.recommendation.evidence
    interval = forecast.start.first, forecast.end.first
    by_blank = {}
    for meaning, other in interpretations.items():
        with suppress(InputError):  # Skip an interpretation that gives no forecast.
            by_blank[meaning] = compute_forecast(without_typos(other, typos), *interval)
    others = [(Cause.AMBIGUOUS_BLANKS, each) for each in by_blank.values()]
    if typos:
        others.append(
            (Cause.POSSIBLE_TYPOS, compute_forecast(with_best_guesses(block, typos), *interval))
        )
    if len(typos) > MAX_TYPO_FRACTION * len(block.fruitlets) and evidence.obstacle is None:
        evidence = replace(evidence, obstacle=Obstacle(Cause.MANY_TYPOS, len(typos)))
        others = []
    trees = find_suspect_trees(forecast) if block.source is SizeSource.CALIPERS else []
    for tree in trees:
        other_tags = {tag for tag in forecast.by_tag if block.tree_of.get(tag) != tree}
        with suppress(InputError):
            others.append(
                (Cause.SUSPECT_TREE, compute_forecast(cleaned.restrict_to(other_tags), *interval))
            )
    alternatives = [
        *(Alternative(cause, tagged_evidence(each, plan, sprays, today)) for cause, each in others),
        *iter_alternatives(forecast, forecast.fruitlets, evidence),
    ]
    return replace(
        result,
        recommendation=recommend(evidence, alternatives),
        warnings=(
            *blank_warnings(forecast, by_blank),
            *map(SuspectTree, trees),
            *typo_warnings(typos, cells),
            *result.warnings,
        ),
    )
