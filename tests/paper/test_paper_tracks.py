"""Association, fates and forecasts are scored against named fruitlets."""

from datetime import date

import pytest
from support.factories.evaluation import caliper_block, caliper_fruit, day, named_cluster

from export.evaluate.paper.clusters import (
    NamedCluster,
)
from export.evaluate.paper.scores import (
    NO_MATCHES,
    AssociationScore,
    FateScore,
    aapd,
    score_association,
    score_fates,
    score_results,
    summarize_times,
)
from fieldcam.tracking.tracks import Association, Track
from fieldcam.types import BlockRecord, Presence, Sighting
from fieldcam.types.stored_lists import StoredRow

NAN = float("nan")
GROWN = named_cluster(17, {0: [[9.0, 8.0, 7.5, 8.5]], 4: [[12.0, 9.0, 9.5, 8.9]]})


def tracked(number: int, *visits: tuple[int, list[tuple[str, int]] | Presence]) -> Track:
    """Build a track from each day's (result, fruitlet) pairs or presence state."""
    found: dict[date, StoredRow] = {}
    for on, what in visits:
        if isinstance(what, Presence):
            found[day(on)] = StoredRow(presence=what)
        else:
            pixels = tuple((view, (0, 0)) for view, _ in what)
            row = StoredRow(pixels=pixels, detections=tuple(detection for _, detection in what))
            found[day(on)] = row.with_size(Sighting(Presence.SIZED, 9.0))
    return Track(number, found)


GONE = named_cluster(17, {0: [[9.0, 8.0, 7.5, 8.5]], 4: [[NAN, 9.0, 9.5, 8.9]]})
LOST = {
    message: tracked(1, (0, [("17/0/0", 0)]), (4, message))
    for message in (Presence.FALLEN, Presence.NOT_SEEN)
}
"""Fruit "a" is not visible on day 4."""


def joined(*pairs: tuple[int, int]) -> list[Track]:
    """Build tracks that match fruitlets of day 0 with fruitlets of day 4."""
    return [
        tracked(k, (0, [("17/0/0", one)]), (4, [("17/4/0", other)]))
        for k, (one, other) in enumerate(pairs)
    ]


@pytest.mark.parametrize(
    ("pairs", "score"),
    [
        ([(0, 0), (1, 1), (2, 2), (3, 3)], AssociationScore(4, 4, 4)),
        ([(0, 0), (1, 2), (2, 1)], AssociationScore(1, 3, 4)),
        ([], AssociationScore(0, 0, 4)),
    ],
    ids=["all right", "two swapped, one lost", "none"],
)
def test_matches_are_correct_if_their_names_are_equal(
    pairs: list[tuple[int, int]], score: AssociationScore
) -> None:
    assert score_association(GROWN, joined(*pairs)) == score


def test_only_fruitlets_sized_on_both_visits_could_be_matched() -> None:
    cluster = named_cluster(17, {0: [[9.0, 8.0, 7.5]], 4: [[12.0, None, NAN]]})
    assert score_association(cluster, joined((0, 0))) == AssociationScore(1, 1, 1)


def test_match_with_an_unnamed_fruitlet_is_wrong() -> None:
    foreign = named_cluster(17, {0: [[9.0, 8.0]], 4: [[12.0, 9.0]]}, "a?")
    assert score_association(foreign, joined((0, 1))) == AssociationScore(0, 1, 1)
    assert score_association(foreign, joined((0, 0), (1, 1))) == AssociationScore(1, 1, 1)


def test_captures_without_names_are_not_scored() -> None:
    names = {place: name for place, name in GROWN.names.items() if place.view == "17/0/0"}
    half = NamedCluster(17, GROWN.visits, names)
    assert score_association(half, joined((0, 0), (1, 2))) == NO_MATCHES


def test_track_that_mixes_two_fruit_in_one_day_is_wrong() -> None:
    cluster = named_cluster(17, {0: [[9.0, 8.0], [9.1, 8.1]], 4: [[12.0, 9.0]]})
    mixed = tracked(1, (0, [("17/0/0", 0), ("17/0/1", 1)]), (4, [("17/4/0", 0)]))
    assert score_association(cluster, [mixed]) == AssociationScore(0, 1, 2)


def test_each_visit_is_scored_against_the_next() -> None:
    cluster = named_cluster(17, {0: [[9.0]], 2: [[10.0]], 4: [[12.0]]})
    whole = tracked(1, (0, [("17/0/0", 0)]), (2, [("17/2/0", 0)]), (4, [("17/4/0", 0)]))
    assert score_association(cluster, [whole]) == AssociationScore(2, 2, 2)


@pytest.mark.parametrize(
    ("expected", "later_mm", "score"),
    [
        (Presence.FALLEN, None, FateScore(1, 0, 0, 0)),
        (Presence.FALLEN, 9.5, FateScore(0, 1, 0, 0)),
        (Presence.NOT_SEEN, 9.5, FateScore(0, 0, 1, 0)),
        (Presence.NOT_SEEN, None, FateScore(0, 0, 0, 1)),
    ],
)
def test_fates_of_missing_fruitlets_are_scored(
    expected: Presence, later_mm: float | None, score: FateScore
) -> None:
    truth = {"a": caliper_fruit(17, "a", {0: 9.0, 4: later_mm})}
    found = score_fates(GONE, [LOST[expected]], truth)
    assert found == score
    assert found.right == score.fallen + score.not_seen


def test_fates_without_ground_truth_are_not_scored() -> None:
    track_ = LOST[Presence.FALLEN]
    assert score_fates(GONE, [track_], {}).cases == 0
    assert score_fates(GONE, [track_], {"a": caliper_fruit(17, "a", {0: 9.0})}).cases == 0


def test_fruitlet_that_was_only_matched_wrongly_has_no_fate() -> None:
    truth = {"a": caliper_fruit(17, "a", {0: 9.0, 4: None})}
    assert score_fates(GROWN, [LOST[Presence.NOT_SEEN]], truth).cases == 0


def test_results_are_scored_from_captures_to_forecasts() -> None:
    calipers = caliper_block(
        [
            caliper_fruit(17, name, {0: one, 4: other})
            for name, one, other in [("a", 9.1, 12.1), ("b", 8.1, 9.1), ("c", 7.6, 9.6)]
        ]
    )
    asked: list[BlockRecord] = []

    def forecast(block: BlockRecord) -> float:
        asked.append(block)
        return 10.0 * len(asked)

    score = score_results("raft", [GROWN], calipers, forecast)
    assert [f.method for f in score.tracking] == list(Association)
    geometry = score.tracking[0]
    assert geometry.association == AssociationScore(4, 4, 4)
    assert (score.known_persist_pct, geometry.persist_pct) == (10.0, 20.0)
    assert [f.fruitlet for f in asked[0].fruitlets] == ["a", "b", "c", "d"]
    assert all(block.visits == (day(0), day(4)) for block in asked)
    assert list(score.by_day) == [day(0), day(4)]
    assert score.all_days.agreement is not None
    assert score.all_days.agreement.bias_mm == pytest.approx(-0.1)


def test_fruitlets_without_names_are_counted() -> None:
    cluster = named_cluster(17, {0: [[9.0, 8.0], [9.0]], 4: [[12.0, 9.0]]}, "a?")
    assert score_results("raft", [cluster], caliper_block([]), lambda _: None).unnamed == 2


def test_differences_need_both_forecasts() -> None:
    assert aapd(37.5, 40.0) == 2.5 == aapd(40.0, 37.5)
    assert aapd(None, 40.0) is None is aapd(40.0, None)


def test_timing_is_compared_with_calipers() -> None:
    timed = summarize_times(4 * [4.0, 5.0, 12.0])
    assert timed is not None
    assert (timed.n, timed.mean_s, timed.median_s, timed.times_faster) == (12, 7.0, 5.0, 6.0)
    assert summarize_times([]) is None
