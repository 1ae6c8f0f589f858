"""What the blank cells of a caliper table mean.

A blank after a fruitlet's last size means either fallen or not measured, and the forecast can
differ by a factor of two. Blanks mean fallen unless the table marks most of its losses in another
way. Even then, a cluster that is entirely blank may have been skipped, so the block's own drop rate
decides how many such clusters can have lost all their fruit.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption, Assumptions, Choice, Question
from fieldcam.growth.drops import (
    LIKELY_CHI2,
    find_last_size,
    find_skipped_clusters,
    find_skipped_trees,
    list_losses,
    was_hanging,
)
from fieldcam.growth.sources import Reading
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.growth.warnings import ForecastWarning, WarningCode, warn_of
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting


@dataclass(frozen=True, slots=True)
class StatedBlock:
    """What a caliper table states, as a `Source` for the forecast."""

    record: BlockRecord
    """Its blank cells have no sightings."""
    listed: frozenset[int] = frozenset()
    """The clusters that the table lists, if it can have blank cells."""
    assumptions: Assumptions = NO_ASSUMPTIONS
    """The answers that the user gave when the table was read."""
    impossible: tuple[str, ...] = ()
    """The cells that count as not measured, because no fruitlet has such a size."""
    alternatives: tuple[StatedBlock, ...] = ()
    """What the table would give if content mattered that was neither understood nor dismissed."""

    @property
    def warnings(self) -> Sequence[ForecastWarning]:
        """The warning about any `impossible` sizes."""
        return warn_of(WarningCode.IMPOSSIBLE_SIZES, self.impossible)

    def read(self, assumptions: Assumptions = NO_ASSUMPTIONS) -> Reading:
        """Give the blank cells sightings. The fruitlets of a skipped cluster get none."""
        if not self.listed:
            return Reading(self.record)
        answers = self.assumptions.with_answers(*assumptions.answers)
        visits = group_visits(self.record)
        blank = _choose_meaning(self.record, visits, answers)
        means_fallen = blank.chosen is Assumption.BLANK_FALLEN
        filled, count, plausible = _fill(self, visits, means_fallen, Assumption.SKIPPED_LIKELY)
        skipped = answers.choose(plausible, count)
        if skipped.chosen is not Assumption.SKIPPED_LIKELY:
            filled, other_count, _ = _fill(self, visits, means_fallen, skipped.chosen)
            skipped = replace(skipped, count=max(count, other_count))
        settled = {Question.SKIPPED}
        if blank.count and not means_fallen:
            settled.add(Question.UNSEEN)
        choices = tuple(choice for choice in (blank, skipped) if choice.count)
        return Reading(filled, choices, frozenset(settled))


def _fill(
    stated: StatedBlock, visits: Sequence[BlockVisit], means_fallen: bool, answer: Assumption
) -> tuple[BlockRecord, int, list[Assumption]]:
    """Return the filled block, the number of clusters in doubt, and the plausible answers."""
    block = stated.record
    likely = Assumption.SKIPPED_LIKELY
    none = Assumption.SKIPPED_NONE
    visited = dict(block.visited)
    fruitlets = list(block.fruitlets)
    unused = stated.listed - {tag for visit in visits for tag in visit.clusters}
    on_trees = set[int]()
    scattered = set[int]()
    chi2 = 0.0
    seen = Sighting(Presence.FALLEN if means_fallen else Presence.NOT_SEEN)
    for visit in visits:
        hanging = [k for k, fruitlet in enumerate(fruitlets) if was_hanging(fruitlet, visit)]
        blanks = [k for k in hanging if _is_blank(fruitlets[k], visit)]
        vanished = {fruitlets[k].tag_id for k in blanks if means_fallen} - visit.clusters
        vanished -= {fruitlets[k].tag_id for k in set(hanging).difference(blanks)}
        if vanished:
            losses = list_losses([fruitlets[k] for k in hanging], visit)
            on_trees |= find_skipped_trees(losses, vanished, block.tree_of)
            others = {
                tag: cluster_losses for tag, cluster_losses in losses.items() if tag not in on_trees
            }
            excess, statistic = find_skipped_clusters(others, vanished - on_trees)
            if answer is Assumption.SKIPPED_ALL:
                scattered |= vanished
            else:
                scattered |= excess
            chi2 = max(chi2, statistic)
        emptied = vanished | unused if answer is none else vanished - on_trees - scattered
        visited[visit.first] |= emptied - visit.clusters
        for k in blanks:
            if (tag := fruitlets[k].tag_id) in emptied or tag in visit.clusters:
                sightings = {**fruitlets[k].sightings, visit.get_day(tag): seen}
                fruitlets[k] = replace(fruitlets[k], sightings=sightings)
    # The fruitlets of a weak spur tend to drop together, so scattered clusters remain in doubt.
    plausible = [likely, none] if scattered or unused else [likely]
    if scattered and chi2 < LIKELY_CHI2 and not (on_trees or unused):
        plausible.reverse()
    filled = replace(block, visited=visited, fruitlets=tuple(fruitlets))
    return filled, len(on_trees | scattered | unused), plausible


def _choose_meaning(
    block: BlockRecord, visits: Sequence[BlockVisit], assumptions: Assumptions
) -> Choice:
    """Choose what blanks mean. This is open only if some losses are marked in another way."""
    marked = sum(
        any(seen.presence is Presence.FALLEN for seen in fruitlet.sightings.values())
        for fruitlet in block.fruitlets
    )
    blank = sum(
        any(_is_blank(fruitlet, visit) and was_hanging(fruitlet, visit) for visit in visits)
        for fruitlet in block.fruitlets
    )
    meanings = [Assumption.BLANK_FALLEN]
    if marked:
        meanings.append(Assumption.BLANK_UNMEASURED)
    return assumptions.choose(meanings if blank > marked else meanings[::-1], blank)


def _is_blank(fruitlet: FruitletRecord, visit: BlockVisit) -> bool:
    is_missing = visit.sighting(fruitlet) is None
    return is_missing and find_last_size(fruitlet)[0] < visit.get_day(fruitlet.tag_id)
