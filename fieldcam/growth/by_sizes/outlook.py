"""What two walks promise by their sizes alone, and what speaks against it."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import date

from fieldcam.errors import InputError
from fieldcam.growth.by_sizes.forecast import MIN_WALK_GAP_DAYS, SizeForecast, compute_size_forecast
from fieldcam.growth.by_sizes.walked import RECOMMENDED_CLUSTERS, SizeSample, sample_tagged_visit
from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.evidence import untagged_evidence
from fieldcam.growth.recommendation import MIN_START_MM, Recommendation, recommend
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.growth.warnings.block import spray_warnings
from fieldcam.growth.warnings.dates import warn_implausible_dates
from fieldcam.growth.warnings.warning import ForecastWarning
from fieldcam.values import BlockRecord, SprayRecord
from fieldcam.words import format_count

MIN_GROUP_FRACTION = 0.05
"""A group with a smaller fraction of the second walk's fruitlets counts as absent."""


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


def find_untagged_warnings(found: SizeForecast) -> Iterator[ForecastWarning]:
    """Yield warnings about the reliability of the size distribution method."""
    few = [each for each in (found.before, found.after) if each.sized < RECOMMENDED_CLUSTERS]
    if few:
        counts = " and ".join(f"{each.sized} on {each.day}" for each in few)
        yield ForecastWarning(
            "few_clusters_by_sizes",
            f"A forecast from sizes alone needs about {RECOMMENDED_CLUSTERS} clusters per walk,"
            f" but there were {counts}.",
        )
    if found.days < MIN_WALK_GAP_DAYS:
        yield ForecastWarning(
            "less_than_a_week",
            f"The two walks are {format_count(found.days, 'day')} apart. Sizes alone cannot"
            " predict fruit set in less than a week.",
        )
    start_mm = float(found.before.diameters_mm.mean())
    if start_mm < MIN_START_MM:
        yield ForecastWarning(
            "small_at_first_walk",
            f"The fruitlets averaged {start_mm:.1f} mm on the first walk. The method needs"
            f" at least {MIN_START_MM:.0f} mm.",
        )
    if found.slow_fraction > 1 - MIN_GROUP_FRACTION:
        yield ForecastWarning(
            "no_fast_group",
            "Almost no fruitlets grew. Either nearly all will drop, or it was too cold to tell.",
        )
    elif found.slow_fraction < MIN_GROUP_FRACTION:
        yield ForecastWarning(
            "no_slow_group",
            "No group of fruitlets has stopped growing. Either none will drop, or it is"
            " too early to tell.",
        )
    elif found.undecided and found.days >= MIN_WALK_GAP_DAYS:
        yield ForecastWarning(
            "groups_not_apart",
            "The growing and stalled fruitlets cannot be told apart yet. Walk the block"
            " again in a few days.",
        )


def _select_walks(
    block: str, walks: Sequence[SizeSample], between: tuple[date | None, date | None]
) -> tuple[SizeSample, SizeSample]:
    """Select the two walks to compare, or raise InputError."""
    start, end = (None if day is None else _find_walk(block, walks, day) for day in between)
    if len(walks) < 2:
        raise InputError(
            f"Block {block} has {format_count(len(walks), 'walk')} with sizes, but a forecast"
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
    found = next((each for each in walks if each.day == day), None)
    if found is None:
        days = ", ".join(str(each.day) for each in walks) or "never"
        raise InputError(f"Block {block} was not measured on {day}.", f"Walks: {days}.")
    return found
