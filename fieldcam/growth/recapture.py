"""A camera's misses and strays, estimated by capture-recapture from each cluster's last two scans.

A row that both scans list is likely real. One that only the later scan lists is a stray (a leaf, a
neighbor's fruit or a duplicate), or a fruitlet that was missed before. A row that only the earlier
scan lists is a stray, has fallen, or was missed. The numbers of such rows show how much a block's
camera errs, but hardly which of these errors it makes. So the rates of the errors are drawn from
wide priors around those of rendered clusters, and resampled by how well they explain those numbers
(sampling-importance-resampling, Rubin 1988). Each bootstrap resample of the forecast gets one draw.

An error that both scans make leaves no trace. Such errors are taken to be in proportion to those
that one scan makes, so a block whose scans agree is not corrected at all.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum, auto
from functools import cache
from typing import NamedTuple

import numpy as np

from fieldcam.growth import bootstrap
from fieldcam.types import Floats, Presence, Sighting, SizeSource

CANDIDATES = 20_000
"""The number of draws from the priors."""
COUNT_SHAPE = 10.0
"""The shape of the negative binomial counts. Errors come in clusters, so Poisson is too narrow."""


class Prior(NamedTuple):
    """A log-normal distribution."""

    median: float
    log_sd: float


# The medians follow those that `python -m export evaluate-passes` prints for flash and daylight.
# The first five are rates per fruitlet that both scans list. The misses and strays are so uncertain
# that the interval reaches almost from "all were missed" to "all are strays".
MISSED_BEFORE = Prior(0.06, 2.0)
MISSED_AFTER = Prior(0.025, 2.5)
"""It is lower because the fruitlets have grown, and wider because the light may have failed."""
STRAYS = Prior(0.022, 2.0)
"""Those that only one scan lists, per scan."""
RENUMBERED = Prior(0.028, 0.7)
"""The fruitlets that the last scan lists under a new number."""
FALLS = Prior(0.13, 1.0)
# The next five are odds.
MISSED_TWICE = Prior(0.25, 0.7)
"""That a fruitlet which one scan missed was missed by the other too."""
STRAY_TWICE = Prior(0.5, 0.7)
"""That a stray of one scan is listed by the other too, as a neighbor's fruit can be."""
MISS_CALLED_FALLEN = Prior(0.35, 0.7)
FALL_CALLED_NOT_SEEN = Prior(0.5, 1.0)
STRAY_CALLED_NOT_SEEN = Prior(0.5, 1.5)
MISS_CORRELATION = 0.7
"""The correlation between the logarithms of the two scans' rates of misses."""
UNSIZED_ODDS_RATIO = Prior(0.7, 0.6)
"""The odds of persisting without a later size, relative to others of the same earlier size.

A fruitlet that has stopped growing is smaller by then, and so is harder to find and to size. Too
few rendered fruitlets lack a size to measure this, so it was chosen with simulated blocks.
"""


class Recapture(IntEnum):
    """What the last two scans of a cluster say about one of its rows."""

    NO_EVIDENCE = 0
    """The cluster has only one scan, or a person measured the fruitlet on the last one."""
    BOTH = auto()
    NEW = auto()
    """Only the last scan lists it."""
    FOUND_AGAIN = auto()
    """The scan before the last missed it, but it is known to be real."""
    LOST = auto()
    """The last scan did not find it, and could not tell whether it has fallen."""
    PAIRED = auto()
    """A lost row and a new one of the same cluster, joined although they don't match."""
    FALLEN = auto()
    ANSWERED = auto()
    """The last scan did not size it, and the operator said whether it is on the tree."""
    LOST_EARLIER = auto()
    FALLEN_EARLIER = auto()

    @property
    def is_lost(self) -> bool:
        """Whether the camera failed to find the row, and nobody knows what became of it."""
        return self in (Recapture.LOST, Recapture.LOST_EARLIER)

    @property
    def is_gone(self) -> bool:
        """Whether the camera did not find the row on the last scan."""
        return self.is_lost or self in (Recapture.FALLEN, Recapture.FALLEN_EARLIER)


class History(NamedTuple):
    """A row's capture history."""

    recapture: Recapture
    listings: int
    """How many scans list it as on the tree. A scan in which a person saw it counts twice."""


def summarize_history(
    scans: Sequence[Sighting | None], has_fallen: bool, source: SizeSource
) -> History:
    """Return the capture history of a row.

    Args:
        scans: Its sighting, if any, on each visit that measured its cluster, oldest first.
        has_fallen: Whether it was marked as fallen after it was last seen.
        source: The instrument of the sightings that name none.
    """
    sightings = [each or Sighting(Presence.NOT_SEEN) for each in scans]
    is_by_hand = [(each.source or source) is SizeSource.CALIPERS for each in sightings]
    listings = 0
    for each, by_hand in zip(sightings, is_by_hand, strict=True):
        if each.is_present:
            listings += 1
            if by_hand or each.is_confirmed:
                listings += 1
    if len(sightings) < 2 or is_by_hand[-1]:
        return History(Recapture.NO_EVIDENCE, listings)
    before, after = sightings[-2:]
    if before.is_present and after.is_confirmed and after.diameter_mm is None:
        recapture = Recapture.ANSWERED
    elif before.is_present and after.is_present:
        is_match = after.confidence > 0 or after.is_confirmed
        recapture = Recapture.BOTH if is_match else Recapture.PAIRED
    elif before.is_present:
        recapture = Recapture.FALLEN if has_fallen else Recapture.LOST
    elif after.is_present:
        recapture = Recapture.NEW if listings == 1 else Recapture.FOUND_AGAIN
    else:
        recapture = Recapture.FALLEN_EARLIER if has_fallen else Recapture.LOST_EARLIER
    return History(recapture, listings)


@dataclass(frozen=True, slots=True)
class RowWeights:
    """What each of N rows stands for, as (R, N) arrays for R draws of the camera's errors."""

    presence: Floats
    """The probability that it is real and on the tree, or 1 if the camera leaves no doubt."""
    on_tree: Floats
    """That, corrected for the errors that no row shows, such as those that both scans make."""
    initial: Floats
    """The same for the cluster's initial fruitlets, which include the fallen ones."""
    odds_ratio: Floats
    """(R, 1) draws of `UNSIZED_ODDS_RATIO`."""


class CameraErrors:
    """Draws from the posterior of a block's misses and strays, one for each bootstrap resample."""

    def __init__(
        self,
        histories: Sequence[History],
        lost_on_tree: bool | None = None,
        shows_falls: bool = True,
    ) -> None:
        """Estimate the errors.

        Args:
            histories: Those of the block's N rows.
            lost_on_tree: The user's answer to whether the lost rows are on the tree, if any.
            shows_falls: Whether the camera calls any row fallen. Otherwise all of them are lost.
        """
        counts = Counter(each.recapture for each in histories)
        counts[Recapture.NEW] += counts[Recapture.PAIRED]
        counts[Recapture.LOST] += counts[Recapture.PAIRED]
        listings = [each.listings for each in histories if each.recapture is Recapture.BOTH]
        known_earlier = sum(each > 2 for each in listings) / max(len(listings), 1)
        rates = _draw_posterior(_draw_priors(shows_falls), counts, known_earlier)
        new_is_stray = rates.strays / rates.count_new(known_earlier)
        new_was_missed = rates.count_missed_new(known_earlier) / rates.count_new(known_earlier)
        lost_was_missed = rates.count_missed_lost() / rates.count_lost()
        strays = new_is_stray * counts[Recapture.NEW]

        # The tables have a row for each draw, and a column for each kind of recapture.
        presence = np.ones((len(strays), len(Recapture)))
        presence[:, Recapture.NEW] = 1 - new_is_stray
        presence[:, Recapture.PAIRED] = np.minimum(1 - new_is_stray + lost_was_missed, 1.0)
        presence[:, Recapture.LOST] = lost_was_missed if lost_on_tree is None else lost_on_tree
        presence[:, Recapture.LOST_EARLIER] = presence[:, Recapture.LOST] ** 2
        presence[:, [Recapture.FALLEN, Recapture.FALLEN_EARLIER]] = 0.0

        on_tree = presence.copy()
        on_tree[:, Recapture.BOTH] /= 1 + strays * rates.stray_twice / max(len(listings), 1)
        on_tree[:, Recapture.NEW] += new_was_missed * rates.missed_twice
        missed_per_lost = lost_was_missed * (1 + rates.miss_called_fallen)
        on_tree[:, Recapture.PAIRED] = on_tree[:, Recapture.NEW] + missed_per_lost
        if lost_on_tree is None:
            on_tree[:, Recapture.LOST] = missed_per_lost

        # Each earlier scan had as many strays as the last. They are among the rows that were listed
        # once and are now gone, whose columns in `initial` follow those of all other rows.
        may_be_stray = np.array([e.recapture.is_gone and e.listings == 1 for e in histories])
        earlier_strays = strays * (np.mean(listings) - 1 if listings else 1)
        is_real = np.maximum(1 - earlier_strays / max(may_be_stray.sum(), 1), 0.0)
        was_real = np.maximum(on_tree, [kind.is_gone for kind in Recapture])
        initial = np.hstack([was_real, np.maximum(on_tree, is_real[:, None])])

        self._tables = presence, on_tree, initial, rates.unsized_odds_ratio[:, None]
        self._kinds = np.array([each.recapture for each in histories])
        self._initial_columns = np.where(may_be_stray, self._kinds + len(Recapture), self._kinds)

    def weigh_rows(self, draws: slice) -> RowWeights:
        """Return the rows' weights in some of the draws."""
        return self._look_up(*(each[draws] for each in self._tables))

    def weigh_rows_on_average(self) -> RowWeights:
        """Return the rows' posterior mean weights, with R = 1."""
        return self._look_up(*(each.mean(axis=0, keepdims=True) for each in self._tables))

    def _look_up(
        self, presence: Floats, on_tree: Floats, initial: Floats, odds_ratio: Floats
    ) -> RowWeights:
        return RowWeights(
            presence.take(self._kinds, axis=1),
            on_tree.take(self._kinds, axis=1),
            initial.take(self._initial_columns, axis=1),
            odds_ratio,
        )


class _Rates(NamedTuple):
    """(K,) draws of the priors of the same names. The counts are per row that both scans list."""

    missed_before: Floats
    missed_after: Floats
    strays: Floats
    renumbered: Floats
    falls: Floats
    missed_twice: Floats
    stray_twice: Floats
    miss_called_fallen: Floats
    fall_called_not_seen: Floats
    stray_called_not_seen: Floats
    unsized_odds_ratio: Floats

    def count_found_again(self, known_earlier: float) -> Floats:
        return self.missed_before * known_earlier / (1 + self.missed_twice)

    def count_missed_new(self, known_earlier: float) -> Floats:
        return self.missed_before - self.count_found_again(known_earlier)

    def count_new(self, known_earlier: float) -> Floats:
        return self.count_missed_new(known_earlier) + self.renumbered + self.strays

    def count_missed_lost(self) -> Floats:
        return self.missed_after / (1 + self.miss_called_fallen)

    def count_lost(self) -> Floats:
        falls = self.falls * self.fall_called_not_seen / (1 + self.fall_called_not_seen)
        strays = self.strays * self.stray_called_not_seen / (1 + self.stray_called_not_seen)
        return self.count_missed_lost() + self.renumbered + falls + strays

    def count_fallen(self) -> Floats:
        gone = self.missed_after + self.renumbered + self.falls + self.strays
        return gone - self.count_lost()


@cache
def _draw_priors(shows_falls: bool) -> _Rates:
    rng = np.random.default_rng(bootstrap.SEED + 2)

    def draw(prior: Prior, shared: Floats | None = None) -> Floats:
        normal = rng.normal(size=CANDIDATES)
        if shared is not None:
            normal = np.sqrt(MISS_CORRELATION) * shared + np.sqrt(1 - MISS_CORRELATION) * normal
        return np.asarray(prior.median * np.exp(prior.log_sd * normal))

    of_both_scans = rng.normal(size=CANDIDATES)
    rates = _Rates(
        draw(MISSED_BEFORE, of_both_scans),
        draw(MISSED_AFTER, of_both_scans),
        draw(STRAYS),
        draw(RENUMBERED),
        draw(FALLS),
        draw(MISSED_TWICE),
        draw(STRAY_TWICE),
        draw(MISS_CALLED_FALLEN),
        draw(FALL_CALLED_NOT_SEEN),
        draw(STRAY_CALLED_NOT_SEEN),
        draw(UNSIZED_ODDS_RATIO),
    )
    if shows_falls:
        return rates
    always = np.full(CANDIDATES, 1e6)
    return rates._replace(
        miss_called_fallen=1 / always, fall_called_not_seen=always, stray_called_not_seen=always
    )


def _draw_posterior(rates: _Rates, counts: Counter[Recapture], known_earlier: float) -> _Rates:
    """Resample the priors by the likelihood of the numbers of rows of each kind.

    Args:
        rates: The draws from the priors.
        counts: The block's rows.
        known_earlier: The fraction of the fruitlets that were known to be real before the last two
            scans. If one of these is missed and found again, it is not mistaken for a stray.
    """
    # The answered rows were lost too. Leaving them out would make the camera seem better.
    observed_and_expected = (
        (counts[Recapture.NEW], rates.count_new(known_earlier)),
        (counts[Recapture.LOST] + counts[Recapture.ANSWERED], rates.count_lost()),
        (counts[Recapture.FALLEN], rates.count_fallen()),
        (counts[Recapture.FOUND_AGAIN], rates.count_found_again(known_earlier)),
    )
    log_likelihood = np.zeros(CANDIDATES)
    for count, per_match in observed_and_expected:
        # Half a row allows for one that the operator added, of which the model knows nothing.
        mean = counts[Recapture.BOTH] * per_match + 0.5
        log_likelihood += count * np.log(mean) - (count + COUNT_SHAPE) * np.log(mean + COUNT_SHAPE)
    likelihood = np.exp(log_likelihood - log_likelihood.max())
    rng = np.random.default_rng(bootstrap.SEED + 3)
    chosen = rng.choice(CANDIDATES, bootstrap.RESAMPLES, p=likelihood / likelihood.sum())
    return _Rates(*(each[chosen] for each in rates))
