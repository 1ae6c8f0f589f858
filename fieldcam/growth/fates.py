"""What the growth model predicts for each fruitlet, and the counts of those fates."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from enum import StrEnum

import numpy as np

from fieldcam.growth.assumptions import Assumption
from fieldcam.growth.intervals import FruitletInterval
from fieldcam.growth.rates import FlaggedSize, Growth, GrowthFlag
from fieldcam.growth.reference import Reference
from fieldcam.growth.sample import UNSEEN_FACTORS, Sample
from fieldcam.growth.visits import BlockVisit
from fieldcam.types import FruitletRecord


class FruitletState(StrEnum):
    """The model's classification of a fruitlet."""

    PERSIST = "persist"
    ABSCISE = "abscise"
    """Still on the tree but predicted to drop."""
    FALLEN = "fallen"
    NOT_SEEN = "not_seen"
    """It is not known to have fallen, and its growth rate or the reference is unknown."""
    NEW = "new"
    """Its cluster was not part of the baseline visit, so it is not counted."""


@dataclass(frozen=True, slots=True)
class FruitletForecast:
    """The prediction for one fruitlet."""

    fruitlet: FruitletRecord
    growth: Growth | None
    """None unless its rate counts."""
    flagged: tuple[FlaggedSize, ...]
    """The reasons to distrust its growth."""
    state: FruitletState
    persistence: float | None
    """The probability that it persists, which is 0 or 1 if it has a rate.

    None without a reference, or if its cluster is left out because no camera scanned it.
    """

    @property
    def flags(self) -> tuple[GrowthFlag, ...]:
        """The kinds of those reasons."""
        return tuple(size.flag for size in self.flagged)

    @property
    def rate_mm_per_day(self) -> float | None:
        """The growth rate, or None if it has no valid one."""
        return None if self.growth is None else self.growth.rate_mm_per_day


@dataclass(frozen=True, slots=True)
class Counts:
    """The numbers of a block's, tree's or cluster's initial fruitlets in each state."""

    initial: int
    persist: int
    abscise: int
    """Includes the fallen fruitlets."""
    fallen: int
    not_seen: int


def count_states(fruitlets: Sequence[FruitletForecast]) -> Counts:
    """Count fruitlets by state, excluding new ones."""
    states = Counter(fruitlet.state for fruitlet in fruitlets)
    fallen = states[FruitletState.FALLEN]
    not_seen = states[FruitletState.NOT_SEEN]
    abscise = states[FruitletState.ABSCISE] + fallen
    initial = states[FruitletState.PERSIST] + abscise + not_seen
    return Counts(initial, states[FruitletState.PERSIST], abscise, fallen, not_seen)


def predict_fruitlets(
    summary: Sequence[FruitletInterval],
    sample: Sample,
    baseline: BlockVisit,
    reference: Reference | None,
    unseen: Assumption,
) -> tuple[FruitletForecast, ...]:
    """Classify the fruitlets by their measured rates, keeping the order of `summary`."""
    persistence: dict[int, float] = {}
    if reference is not None:
        (probabilities,) = sample.estimate_persistence(
            sample.rates[None] > reference.cutoff_mm_per_day,
            np.ones((1, len(summary))),
            np.full((1, 1), np.mean(UNSEEN_FACTORS[unseen])),
        ).tolist()
        persistence = dict(zip(map(id, sample.fruitlets), probabilities, strict=True))
    fruitlets = []
    for interval in summary:
        is_left_out = sample.weight_of.get(interval.fruitlet.tag_id) == 0
        probability = None if is_left_out else persistence.get(id(interval))
        if interval.fruitlet.tag_id not in baseline.clusters:
            state = FruitletState.NEW
        elif interval.growth is not None and probability is not None:
            state = FruitletState.PERSIST if probability else FruitletState.ABSCISE
        else:
            state = FruitletState.FALLEN if interval.has_fallen else FruitletState.NOT_SEEN
        fruitlets.append(
            FruitletForecast(interval.fruitlet, interval.growth, interval.flags, state, probability)
        )
    return tuple(fruitlets)


@dataclass(frozen=True, slots=True)
class UncertainMatch:
    """A fruitlet whose match with earlier visits is uncertain."""

    tag_id: int
    tree: str | None
    fruitlet: str
    certainty: float
    """The confidence of the weakest link between its two sizes, from 0 to 1."""
    day: date
    """The date of that visit."""

    @property
    def rank(self) -> tuple[float, int, str]:
        """A sort key that puts the least certain match first."""
        return self.certainty, self.tag_id, self.fruitlet


def find_uncertain_matches(
    fruitlets: Iterable[FruitletForecast], tree_of: Mapping[int, str]
) -> tuple[UncertainMatch, ...]:
    """List the fruitlets that may be mismatched between visits, least certain first."""
    matches = []
    for fruitlet in fruitlets:
        tag_id = fruitlet.fruitlet.tag_id
        tree = tree_of.get(tag_id)
        for flagged in fruitlet.flagged:
            if flagged.flag is GrowthFlag.MATCH:
                name = fruitlet.fruitlet.fruitlet
                matches.append(UncertainMatch(tag_id, tree, name, flagged.value, flagged.day))
    return tuple(sorted(matches, key=lambda match: match.rank))
