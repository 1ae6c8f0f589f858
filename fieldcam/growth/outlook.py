"""The growth report of a block: forecast, recommendation, warnings and details.

Stored captures and caliper tables are both turned into these reports. The text, JSON and HTML
output and the screens all format them.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date

from fieldcam.errors import BadInput
from fieldcam.growth.by_sizes.outlook import SizeOutlook, outlook_of_tagged
from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.evidence import camera_alternatives, tagged_evidence
from fieldcam.growth.forecast import Forecast, forecast, trend
from fieldcam.growth.influence import ClusterInfluence, influences
from fieldcam.growth.recommendation import Alternative, Cause, Obstacle, Recommendation, recommend
from fieldcam.growth.size_order import in_size_order
from fieldcam.growth.typos import (
    MAX_TYPO_FRACTION,
    SizeKey,
    find_suspect_trees,
    find_typos,
    with_best_guesses,
    without_typos,
)
from fieldcam.growth.visits import chosen_interval
from fieldcam.growth.warnings.block import (
    blank_warnings,
    suspect_tree_warning,
    typo_warnings,
    warnings_about,
)
from fieldcam.growth.warnings.dates import last_spray
from fieldcam.growth.warnings.warning import Warning
from fieldcam.values import BlankMeaning, BlockRecord, SizeSource, SprayRecord


@dataclass(frozen=True, slots=True, eq=False)
class Outlook:
    """The complete growth analysis of a tagged block."""

    found: Forecast
    recommendation: Recommendation
    trend: tuple[Forecast, ...]
    """A forecast for each visit that has one."""
    by_size_order: Forecast
    """The same forecast with fruitlets matched only by their size rank."""
    warnings: tuple[Warning, ...]
    clusters: tuple[ClusterInfluence, ...]
    """The most influential first."""
    by_sizes: SizeOutlook | None = None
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
        return last_spray(self.sprays, self.found.end.first)

    @property
    def days_since_spray(self) -> int | None:
        """Days from `last_spray` to the later of the two visits."""
        spray = self.last_spray
        return None if spray is None else (self.found.end.first - spray.sprayed_on).days


def outlook(
    block: BlockRecord,
    size_ordered: BlockRecord,
    between: tuple[date | None, date | None] = (None, None),
    plan: CropPlan | None = None,
    sprays: Sequence[SprayRecord] = (),
    today: date | None = None,
) -> Outlook:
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
        BadInput: If there are no such visits, or no fruitlet has a size on both.
    """
    interval = chosen_interval(block, *between)
    steps = trend(block)
    same = (each for each in steps if (each.start.first, each.end.first) == interval)
    found = next(same, None) or forecast(block, *interval)
    by_size_order = forecast(size_ordered, *interval)
    evidence = tagged_evidence(found, plan, sprays, today)
    return Outlook(
        found,
        recommend(evidence, [*camera_alternatives(found, found.fruitlets, evidence)]),
        steps,
        by_size_order,
        (*(plan.doubts if plan else ()), *warnings_about(found, sprays, by_size_order, today)),
        influences(found),
        outlook_of_tagged(block, found.end),
    )


def table_outlook(
    block: BlockRecord,
    other_readings: Mapping[BlankMeaning, BlockRecord],
    cells: Mapping[SizeKey, str],
    between: tuple[date | None, date | None] = (None, None),
    plan: CropPlan | None = None,
    sprays: Sequence[SprayRecord] = (),
    today: date | None = None,
) -> Outlook:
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
    result = outlook(cleaned, in_size_order(cleaned), between, plan, sprays, today)
    found, evidence = result.found, result.recommendation.evidence
    interval = found.start.first, found.end.first
    by_blank = {}
    for meaning, other in other_readings.items():
        with suppress(BadInput):  # Skip an interpretation that gives no forecast.
            by_blank[meaning] = forecast(without_typos(other, typos), *interval)
    others = [(Cause.AMBIGUOUS_BLANKS, each) for each in by_blank.values()]
    if typos:
        others.append((Cause.POSSIBLE_TYPOS, forecast(with_best_guesses(block, typos), *interval)))
    if len(typos) > MAX_TYPO_FRACTION * len(block.fruitlets) and evidence.obstacle is None:
        evidence = replace(evidence, obstacle=Obstacle(Cause.MANY_TYPOS, len(typos)))
        others = []
    trees = find_suspect_trees(found) if block.source is SizeSource.CALIPERS else []
    for tree in trees:
        other_tags = {tag for tag in found.by_tag if block.tree_of.get(tag) != tree}
        with suppress(BadInput):
            others.append((Cause.SUSPECT_TREE, forecast(cleaned.only(other_tags), *interval)))
    alternatives = [
        *(Alternative(cause, tagged_evidence(each, plan, sprays, today)) for cause, each in others),
        *camera_alternatives(found, found.fruitlets, evidence),
    ]
    return replace(
        result,
        recommendation=recommend(evidence, alternatives),
        warnings=(
            *blank_warnings(found, by_blank),
            *map(suspect_tree_warning, trees),
            *typo_warnings(typos, cells),
            *result.warnings,
        ),
    )
