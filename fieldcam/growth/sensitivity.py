"""Sensitivity of the predicted fruit set to uncertain fruitlets and single clusters."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum

from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState, count_states
from fieldcam.growth.grown import is_present
from fieldcam.growth.noise import NOISE
from fieldcam.growth.second_look import is_near_cutoff
from fieldcam.growth.warnings.doubts import GrowthFlag

_RATED = (FruitletState.PERSIST, FruitletState.ABSCISE)


class Assumption(StrEnum):
    """What a scenario assumes."""

    WITHOUT_UNCERTAIN_MATCHES = "without_uncertain_matches"
    """Fruitlets with an uncertain match grow like those with a certain one."""
    LOWER_CUTOFF = "lower_cutoff"
    """All fruitlets within measurement error of the cutoff persist."""
    HIGHER_CUTOFF = "higher_cutoff"
    """All fruitlets within measurement error of the cutoff abscise."""
    UNSEEN_FELL = "unseen_fell"
    """All fruitlets that were not seen on the last visit have fallen."""


@dataclass(frozen=True, slots=True)
class Scenario:
    """The predicted fruit set under one assumption."""

    assumption: Assumption
    fruitlets: int
    """The number of fruitlets that the assumption is about."""
    set_pct: float


def compute_scenarios(
    forecast: Forecast, fruitlets: Sequence[FruitletForecast]
) -> Iterator[Scenario]:
    """Yield a scenario for each assumption that affects any of the fruitlets.

    Args:
        forecast: The forecast of the block.
        fruitlets: All fruitlets of the forecast, or those of one tree.
    """
    counts = count_states(fruitlets)
    if not counts.judged:
        return
    rated = [each for each in fruitlets if each.state in _RATED]
    certain = [each for each in rated if GrowthFlag.MATCH not in each.flags]
    if 0 < len(certain) < len(rated):
        # Uncertain matches are still on the tree. Dropping them would inflate the fallen fraction.
        persist = _count_persisting(certain) * len(rated) / len(certain)
        uncertain = len(rated) - len(certain)
        yield Scenario(
            Assumption.WITHOUT_UNCERTAIN_MATCHES, uncertain, 100.0 * persist / counts.judged
        )
    if near := [each for each in rated if _is_near_cutoff(each, forecast)]:
        clear = counts.persist - _count_persisting(near)
        yield Scenario(
            Assumption.LOWER_CUTOFF, len(near), 100.0 * (clear + len(near)) / counts.judged
        )
        yield Scenario(Assumption.HIGHER_CUTOFF, len(near), 100.0 * clear / counts.judged)
    if unseen := sum(_is_unseen(each, forecast) for each in fruitlets):
        set_pct = 100.0 * counts.persist / (counts.judged + unseen)
        yield Scenario(Assumption.UNSEEN_FELL, unseen, set_pct)


def _count_persisting(fruitlets: Sequence[FruitletForecast]) -> int:
    return sum(each.state is FruitletState.PERSIST for each in fruitlets)


def _is_unseen(each: FruitletForecast, forecast: Forecast) -> bool:
    """Return True if a fruitlet has no rate and is not known to be on the tree either."""
    return each.state is FruitletState.NOT_SEEN and not is_present(
        forecast.end.sighting(each.fruitlet)
    )


def _is_near_cutoff(each: FruitletForecast, forecast: Forecast) -> bool:
    cutoff, noise = forecast.reference.cutoff_mm_per_day, NOISE[forecast.block.source]
    return each.growth is not None and is_near_cutoff(each.growth, cutoff, noise)
