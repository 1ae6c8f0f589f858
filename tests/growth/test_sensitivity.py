"""The predicted set under other assumptions about uncertain fruitlets."""

from dataclasses import replace

import pytest
from sample_records import FALLEN, NOT_SEEN, SEEN, fast_ones, made_block, made_fruitlet, on

from fieldcam.growth.forecast import FruitletState, compute_forecast, find_uncertain_matches
from fieldcam.growth.sensitivity import Assumption, compute_scenarios
from fieldcam.types import BlockRecord, Presence, Sighting


@pytest.fixture
def block() -> BlockRecord:
    """A block with every kind of uncertain fruitlet.

    It has 20 that persist (one an uncertain match), one near the cutoff, one fallen, two not seen,
    and one seen without a size.
    """
    unsure = made_fruitlet(3, "unsure", {0: 8.0})
    sightings = {**unsure.sightings, on(4): Sighting(Presence.SIZED, 12.0, confidence=0.6)}
    others = [
        made_fruitlet(2, "near", {0: 8.0, 4: 9.9}),
        made_fruitlet(2, "fell", {0: 8.0, 4: FALLEN}),
        *(made_fruitlet(2, name, {0: 8.0, 4: NOT_SEEN}) for name in ("a", "b")),
        made_fruitlet(2, "hangs", {0: 8.0, 4: SEEN}),
        replace(unsure, sightings=sightings),
    ]
    return made_block([*fast_ones(19), *others])


def test_each_case_is_counted(block: BlockRecord) -> None:
    found = compute_forecast(block, on(0), on(4))
    assert (found.counts.persist, found.counts.judged) == (20, 22)
    scenarios = compute_scenarios(found, found.fruitlets)
    assert {each.assumption: (each.fruitlets, round(each.set_pct, 1)) for each in scenarios} == {
        Assumption.WITHOUT_UNCERTAIN_MATCHES: (1, 90.7),
        Assumption.LOWER_CUTOFF: (1, 95.5),
        Assumption.HIGHER_CUTOFF: (1, 90.9),
        Assumption.UNSEEN_FELL: (2, 83.3),
    }


def test_uncertain_matches_are_listed_together(block: BlockRecord) -> None:
    (match,) = find_uncertain_matches(compute_forecast(block, on(0), on(4)))
    assert (match.tag_id, match.fruitlet, match.certainty) == (3, "unsure", 0.6)
    assert (match.state, match.day) == (FruitletState.PERSIST, on(4))
