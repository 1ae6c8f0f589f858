"""The growth report of a block: forecast, recommendation, warnings and details.

Stored captures and caliper tables are both turned into these reports. The text, JSON and HTML
output and the screens all format them.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date

from fieldcam.errors import InputError
from fieldcam.growth.by_sizes.outlook import UntaggedReport, compute_untagged_comparison
from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.evidence import camera_alternatives, tagged_evidence
from fieldcam.growth.forecast import Forecast, compute_forecast, compute_trend
from fieldcam.growth.influence import ClusterInfluence, compute_influences
from fieldcam.growth.recommendation import Alternative, Cause, Obstacle, Recommendation, recommend
from fieldcam.growth.size_order import rank_by_size
from fieldcam.growth.typos import (
    MAX_TYPO_FRACTION,
    SizeKey,
    find_suspect_trees,
    find_typos,
    with_best_guesses,
    without_typos,
)
from fieldcam.growth.visits import select_interval
from fieldcam.growth.warnings.block import (
    blank_warnings,
    find_warnings,
    suspect_tree_warning,
    typo_warnings,
)
from fieldcam.growth.warnings.dates import find_last_spray
from fieldcam.growth.warnings.warning import ForecastWarning
from fieldcam.values import BlankMeaning, BlockRecord, SizeSource, SprayRecord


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
        recommend(evidence, [*camera_alternatives(forecast, forecast.fruitlets, evidence)]),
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
        *camera_alternatives(forecast, forecast.fruitlets, evidence),
    ]
    return replace(
        result,
        recommendation=recommend(evidence, alternatives),
        warnings=(
            *blank_warnings(forecast, by_blank),
            *map(suspect_tree_warning, trees),
            *typo_warnings(typos, cells),
            *result.warnings,
        ),
    )
