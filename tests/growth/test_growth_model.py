"""The fruitlet growth model: classification, counts and invalid input."""

import math
from dataclasses import replace
from datetime import date, timedelta
from itertools import pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from sample_records import FALLEN, NOT_SEEN, SEEN, Known, fast_ones, made_block, made_fruitlet, on
from support.factories.blocks import (
    Measuring,
    day_date,
    get_reference,
    measured_block,
    true_set_pct,
)

from export.simulator.plan import BlockPlan
from fieldcam.errors import InputError
from fieldcam.growth.crop import CropPlan, trunk_cm2
from fieldcam.growth.fates import FruitletState
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.rates import GrowthFlag, find_flagged_sizes
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.visits import BlockVisit, group_visits, select_interval
from fieldcam.growth.warnings import WarningCode
from fieldcam.report.documents.growth import growth_document
from fieldcam.report.growth_page import render_forecast_page
from fieldcam.report.growth_text import basis_lines
from fieldcam.report.summary import summarize_forecast
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting, SizeSource
from fieldcam.ui.cli.forecast_text import format_forecast


def state_of(found: Forecast, name: str) -> FruitletState:
    return next(each.state for each in found.fruitlets if each.fruitlet.fruitlet == name)


ONE: dict[str, tuple[dict[int, Known], FruitletState]] = {
    "faster than half the reference": ({0: 8.0, 4: 10.1}, FruitletState.PERSIST),
    "a tie": ({0: 8.1, 4: 10.1}, FruitletState.ABSCISE),
    "shrunk": ({0: 8.0, 4: 7.0}, FruitletState.ABSCISE),
    "shrunk by a slip of the pen": ({0: 80.0, 4: 9.0}, FruitletState.NOT_SEEN),
    "a little faster than the others": ({0: 8.0, 4: 13.0}, FruitletState.PERSIST),
    "faster than fruit grows": ({0: 8.0, 4: 18.1}, FruitletState.NOT_SEEN),
    "faster, then fallen": ({0: 8.0, 2: 18.1, 4: FALLEN}, FruitletState.FALLEN),
    "fallen": ({0: 8.0, 4: FALLEN}, FruitletState.FALLEN),
    "fallen, then hidden": ({0: 8.0, 2: FALLEN, 4: NOT_SEEN}, FruitletState.FALLEN),
    "taken for fallen, but seen again": ({0: 8.0, 2: FALLEN, 4: 12.0}, FruitletState.PERSIST),
    "hidden": ({0: 8.0, 4: NOT_SEEN}, FruitletState.NOT_SEEN),
    "seen without a size": ({0: 8.0, 4: SEEN}, FruitletState.NOT_SEEN),
    "nothing known": ({0: 8.0}, FruitletState.NOT_SEEN),
    "first seen later": ({4: 9.0}, FruitletState.NEW),
    "no first size": ({0: SEEN, 4: 12.0}, FruitletState.NOT_SEEN),
    "no first size and fallen": ({0: SEEN, 4: FALLEN}, FruitletState.FALLEN),
}


@pytest.mark.parametrize(("known", "state"), ONE.values(), ids=ONE)
def test_each_fruitlet_has_one_state(known: dict[int, Known], state: FruitletState) -> None:
    block = made_block([*fast_ones(), made_fruitlet(2, "it", known)])
    found = compute_forecast(block, on(0), on(4))
    assert state_of(found, "it") is state
    fastest = 1.0125 if known == {0: 8.0, 4: 13.0} else 1.0
    assert get_reference(found).rate_mm_per_day == pytest.approx(fastest)


def steady(*days: int) -> list[FruitletRecord]:
    """Return 20 fruitlets of cluster 1 growing 1 mm/day, with varied sizes and no outlier."""
    return [made_fruitlet(1, str(i), {day: 6.0 + i / 4 + day for day in days}) for i in range(20)]


BY_CAMERA: dict[str, tuple[dict[int, Known], FruitletState, float | None]] = {
    "first seen later": ({2: 8.0, 4: 9.2}, FruitletState.PERSIST, 0.6),
    "first seen later and slow": ({2: 8.0, 4: 8.8}, FruitletState.ABSCISE, 0.4),
    "first sized later": ({0: SEEN, 2: 8.0, 4: 9.2}, FruitletState.PERSIST, 0.6),
    "the widest interval": ({0: 8.0, 2: 8.0, 4: 10.1}, FruitletState.PERSIST, 0.525),
    "first seen at the end": ({4: 9.0}, FruitletState.NOT_SEEN, None),
    "first sized at the end": ({0: SEEN, 2: SEEN, 4: 9.0}, FruitletState.NOT_SEEN, None),
    "first seen later, then hidden": ({2: 8.0, 4: NOT_SEEN}, FruitletState.NOT_SEEN, None),
    "first seen later, then fallen": ({2: 8.0, 4: FALLEN}, FruitletState.FALLEN, None),
    "seen without a size, then fallen": ({0: SEEN, 4: FALLEN}, FruitletState.FALLEN, None),
    "first seen later, faster than fruit grows": ({2: 8.0, 4: 13.1}, FruitletState.NOT_SEEN, None),
}


@pytest.mark.parametrize(("known", "state", "rate"), BY_CAMERA.values(), ids=BY_CAMERA)
def test_fruitlet_first_seen_later_counts_as_initial(
    known: dict[int, Known], state: FruitletState, rate: float | None
) -> None:
    """This applies to a cluster that was photographed on the first visit."""
    others = [*steady(0, 2, 4), made_fruitlet(2, "other", {0: 8.0, 2: 10.0, 4: 12.0})]
    block = made_block([*others, made_fruitlet(2, "it", known)], SizeSource.CAMERA)
    found = compute_forecast(block, on(0), on(4))
    it = found.fruitlets[-1]
    assert (it.state, it.rate_mm_per_day) == (state, rate)
    assert found.counts.initial == 22


@pytest.mark.parametrize("source", SizeSource)
def test_a_cluster_that_was_tagged_later_is_not_counted(source: SizeSource) -> None:
    block = made_block([*steady(0, 2, 4), made_fruitlet(2, "it", {2: 8.0, 4: 9.0})], source)
    found = compute_forecast(block, on(0), on(4))
    assert (state_of(found, "it"), found.counts.initial) == (FruitletState.NEW, 20)


def test_counts_and_percent() -> None:
    others = [
        made_fruitlet(2, "slow", {0: 8.0, 4: 8.5}),
        made_fruitlet(2, "fell", {0: 8.0, 4: FALLEN}),
        made_fruitlet(2, "hid", {0: 8.0, 4: NOT_SEEN}),
        made_fruitlet(3, "late", {4: 12.0}),
        made_fruitlet(3, "unsized", {0: SEEN, 4: 12.0}),
    ]
    found = compute_forecast(made_block([*fast_ones(), *others]), on(0), on(4))
    counts = found.counts
    assert (counts.initial, counts.persist, counts.abscise) == (25, 20, 2)
    assert (counts.fallen, counts.not_seen) == (1, 3)
    # The three without a rate count like the 21 rated ones, or if not seen, like the 22 from day 0.
    assert found.set_pct == pytest.approx(100 * (20 + 2 * 20 / 21 + 20 / 22) / 25)


def test_growth_rate_uses_each_fruitlets_own_dates() -> None:
    """Cluster 1 is measured on days 0 and 4, and cluster 2 a day later and a day earlier."""
    fruitlets = [
        *(made_fruitlet(1, f"a{i}", {0: 8.0, 5: 13.0}) for i in range(20)),
        made_fruitlet(2, "same rate", {1: 8.0, 6: 13.0}),
        made_fruitlet(3, "shorter", {1: 8.0, 5: 10.2}),
    ]
    block = made_block(fruitlets)
    assert [visit.days for visit in group_visits(block)] == [(on(0), on(1)), (on(5), on(6))]
    found = compute_forecast(block, on(0), on(6))
    rates = {each.fruitlet.fruitlet: each.rate_mm_per_day for each in found.fruitlets}
    assert rates["same rate"] == pytest.approx(1.0)
    assert rates["shorter"] == pytest.approx(0.55)
    assert state_of(found, "shorter") is FruitletState.PERSIST


def test_a_block_walked_daily_has_a_visit_each_day() -> None:
    block = made_block([made_fruitlet(1, "a", {0: 8.0, 1: 8.5, 2: 9.0, 3: 9.5})])
    assert len(group_visits(block)) == 4
    assert [each.first for each in select_interval(block)] == [on(0), on(3)]


@pytest.mark.parametrize(
    ("days", "chosen"),
    [((0, 4), (0, 4)), ((0, 2, 4), (0, 4)), ((0, 3, 6, 8), (3, 8)), ((0, 2), (0, 2))],
)
def test_default_start_is_at_least_three_days_before_the_end(
    days: tuple[int, ...], chosen: tuple[int, int]
) -> None:
    block = made_block([made_fruitlet(1, "a", {day: 8.0 + day for day in days})])
    assert [each.first for each in select_interval(block)] == list(map(on, chosen))


@pytest.mark.parametrize("count", [1, 5, 19])
def test_reference_uses_all_fruitlets_if_fewer_than_twenty(count: int) -> None:
    found = compute_forecast(made_block(fast_ones(count)), on(0), on(4))
    assert get_reference(found).n == count
    assert get_reference(found).rate_mm_per_day == pytest.approx(1.0)
    assert found.set_pct == 100.0


def test_no_fruitlet_persists_if_all_shrink() -> None:
    found = compute_forecast(made_block(fast_ones(25, rate=-0.2)), on(0), on(4))
    assert get_reference(found).cutoff_mm_per_day == 0.0
    assert found.set_pct == 0.0


def test_initial_count_comes_from_the_first_visit() -> None:
    fruitlets = [
        *(made_fruitlet(1, f"a{i}", {0: 6.0, 4: 9.0, 8: 13.0}) for i in range(20)),
        *(made_fruitlet(2, f"b{i}", {0: 6.0, 4: FALLEN, 8: FALLEN}) for i in range(20)),
    ]
    found = compute_forecast(made_block(fruitlets), on(4), on(8))
    assert (found.counts.initial, found.counts.fallen, found.set_pct) == (40, 20, 50.0)


def test_typo_does_not_affect_other_fruitlets() -> None:
    others = [
        made_fruitlet(tag, name, {0: 8.0, 4: 8.5 + tag / 9})
        for tag in range(2, 12)
        for name in "abc"
    ]
    right = compute_forecast(made_block(others), on(0), on(4))
    slip = made_fruitlet(2, "d", {0: 8.0, 4: 95.0})
    found = compute_forecast(made_block([*others, slip]), on(0), on(4))
    assert get_reference(found).rate_mm_per_day == get_reference(right).rate_mm_per_day
    assert found.counts == replace(right.counts, initial=31, not_seen=1)


@pytest.mark.parametrize(
    ("first", "last", "written"),
    [
        (date(2026, 5, 14), date(2026, 5, 14), "2026-05-14"),
        (date(2026, 5, 14), date(2026, 5, 15), "2026-05-14/15"),
        (date(2026, 5, 31), date(2026, 6, 1), "2026-05-31/06-01"),
        (date(2026, 12, 31), date(2027, 1, 1), "2026-12-31/2027-01-01"),
    ],
)
def test_visit_label_includes_all_its_days(first: date, last: date, written: str) -> None:
    days = tuple(dict.fromkeys((first, last)))
    assert str(BlockVisit(days, {})) == written


REFUSED: dict[str, tuple[list[FruitletRecord], str]] = {
    "no visits": ([], "Block Gala has no visits, but a growth forecast needs two."),
    "one visit": ([made_fruitlet(1, "a", {0: 8.0})], "Block Gala has only one visit (2026-05-10)"),
    "all fallen": (
        [made_fruitlet(1, name, {0: 8.0, 4: FALLEN}) for name in "ab"],
        "No fruitlet of block Gala has sizes on both 2026-05-10 and 2026-05-14: all 2 have",
    ),
    "all too fast": (
        [made_fruitlet(1, name, {0: 8.0, 1: 10.6}) for name in "ab"],
        "All fruitlets of block Gala with sizes on both 2026-05-10 and 2026-05-11 grew",
    ),
    "none seen again": (
        [made_fruitlet(1, "a", {0: 8.0, 4: NOT_SEEN})],
        "No fruitlet of block Gala has sizes on both",
    ),
}


@pytest.mark.parametrize(("fruitlets", "message"), REFUSED.values(), ids=REFUSED)
def test_missing_forecast_is_explained(fruitlets: list[FruitletRecord], message: str) -> None:
    block = made_block(fruitlets)
    with pytest.raises(InputError) as refused:
        compute_forecast(block)
    assert refused.value.message.startswith(message)


def test_hint_mentions_unanalyzed_captures_first() -> None:
    block = made_block([made_fruitlet(1, "a", {0: 8.0})])
    waiting = {on(4): 2}
    for one, hint in (
        (replace(block, unanalyzed=waiting), "fieldcam recover` to analyze them"),
        (replace(block, undecided=waiting), "app's check"),
    ):
        with pytest.raises(InputError) as refused:
            select_interval(one)
        assert "(2 on 2026-05-14)" in refused.value.hint
        assert hint in refused.value.hint


@pytest.mark.parametrize(
    ("start", "end", "message"),
    [
        (on(4), on(0), "The visit on 2026-05-10 is not later than the visit on 2026-05-14."),
        (on(0), on(0), "The visit on 2026-05-10 is not later than"),
        (on(0), on(9), "Block Gala was not measured on 2026-05-19."),
        (None, on(0), "Block Gala has no visit before 2026-05-10."),
    ],
)
def test_invalid_visits_are_rejected(start: date | None, end: date, message: str) -> None:
    block = made_block(fast_ones())
    with pytest.raises(InputError) as refused:
        compute_forecast(block, start, end)
    assert refused.value.message.startswith(message)


SIZES = st.integers(70, 120).map(lambda tenths: tenths / 10)
LATER_SIZES = st.integers(100, 160).map(lambda tenths: tenths / 10)


@pytest.mark.integration
@settings(max_examples=25)
@given(st.lists(st.tuples(SIZES, st.none() | LATER_SIZES), min_size=21, max_size=60))
def test_forecast_matches_the_spreadsheet_rule(pairs: list[tuple[float, float | None]]) -> None:
    """The rule is reimplemented exactly in tenths of a millimeter; there, ties persist."""
    if not any(after is not None for _, after in pairs):
        return
    # The spreadsheet has no rule for a fruitlet that shrinks implausibly, which is left out here.
    pairs = [(before, after and max(after, round(before - 0.3, 1))) for before, after in pairs]
    grown = [None if after is None else round(10 * after) - round(10 * b) for b, after in pairs]
    fastest = sorted(g for g in grown if g is not None)[-20:]
    persist = sum(g is not None and g * 2 * len(fastest) > max(sum(fastest), 0) for g in grown)
    block = made_block(
        [
            made_fruitlet(i % 9, str(i), {0: before, 8: FALLEN if after is None else after})
            for i, (before, after) in enumerate(pairs)
        ]
    )
    found = compute_forecast(block, on(0), on(8))
    assert found.counts.persist == persist
    assert found.set_pct == pytest.approx(100 * persist / len(pairs))


@pytest.fixture(scope="module")
def planned() -> BlockRecord:
    return measured_block(BlockPlan.plan(41, 70), Measuring(SizeSource.CAMERA, (0, 2, 4, 8)), 41)


@pytest.mark.integration
def test_the_trend_has_a_forecast_for_each_visit_after_the_first(planned: BlockRecord) -> None:
    steps = [(each.start.first, each.end.first) for each in compute_growth_report(planned).trend]
    days = [(0, 2), (0, 4), (4, 8)]
    assert steps == [(day_date(a), day_date(b)) for a, b in days]


def test_noise_free_forecast_matches_ground_truth() -> None:
    block = BlockPlan.plan(42, 70)
    record = measured_block(block, Measuring(SizeSource.CALIPERS, (0, 4), noisy=False), 42)
    found = compute_forecast(record, day_date(0), day_date(4))
    assert found.set_pct == pytest.approx(true_set_pct(block, 0, 4))


def with_match_confidence(fruitlet: FruitletRecord, day: int, confidence: float) -> FruitletRecord:
    flagged = replace(fruitlet.sightings[on(day)], confidence=confidence)
    return replace(fruitlet, sightings={**fruitlet.sightings, on(day): flagged})


@pytest.mark.parametrize("source", list(SizeSource))
def test_uncertain_match_is_flagged_and_not_in_the_reference(source: SizeSource) -> None:
    fast = made_fruitlet(2, "fast", {0: 6.0, 4: 11.5})
    slow = [made_fruitlet(1, f"slow {mm}", {0: 4.0 + mm, 4: 4.5 + mm}) for mm in range(12)]
    others = [*fast_ones(30), *slow]
    sure = compute_forecast(made_block([*others, fast], source), on(0), on(4))
    found = compute_forecast(
        made_block([*others, with_match_confidence(fast, 4, 0.53)], source), on(0), on(4)
    )
    assert get_reference(found).measured_mm_per_day == pytest.approx(1.0)
    assert get_reference(found).measured_mm_per_day < get_reference(sure).measured_mm_per_day
    assert get_reference(found).corrected_mm_per_day < get_reference(sure).corrected_mm_per_day
    flags = {each.fruitlet.fruitlet: each.flags for each in found.fruitlets}
    assert flags["fast"] == (GrowthFlag.MATCH,)
    assert set(flags.values()) == {(), (GrowthFlag.MATCH,)}
    (match,) = found.uncertain_matches
    assert (match.tag_id, match.fruitlet, match.certainty, match.day) == (2, "fast", 0.53, on(4))


@pytest.mark.integration
@pytest.mark.parametrize("certain", [0, 1])
def test_uncertain_matches_give_no_rates_even_if_there_are_no_others(certain: int) -> None:
    fruitlets = [made_fruitlet(tag, "1", {0: 8.0, 4: 12.0}) for tag in range(40)]
    fruitlets[certain:] = [with_match_confidence(each, 4, 0.5) for each in fruitlets[certain:]]
    report = compute_growth_report(made_block(fruitlets, SizeSource.CAMERA), plan=CropPlan(100, 50))
    summary = summarize_forecast(report)
    assert len(report.forecast.growth) == certain
    assert len(summary.uncertain_matches) == 40 - certain
    assert summary.advice.cause is WarningCode.TOO_FEW_RATES
    assert (growth_document(summary)["set_pct_of_initial"] is None) == (not certain)
    assert render_forecast_page(summary) and list(format_forecast(summary, details=True))


@pytest.mark.parametrize("day_4", [11.0, Presence.SEEN, Presence.NOT_SEEN])
def test_scanning_again_the_next_day_does_not_hide_an_uncertain_match(day_4: Known) -> None:
    others = [made_fruitlet(tag, "1", {0: 8.0, 4: 12.0}) for tag in range(30)]
    again = with_match_confidence(made_fruitlet(99, "1", {0: 8.0, 4: day_4, 5: 12.0}), 4, 0.0)
    found = compute_forecast(made_block([*others, again], SizeSource.CAMERA))
    assert found.by_tag[99][0].growth is None
    assert [(each.tag_id, each.day) for each in found.uncertain_matches] == [(99, on(4))]


def test_an_uncertain_match_before_the_interval_costs_no_rate() -> None:
    known: dict[int, Known] = {0: 8.0, 4: 11.0, 8: 14.0}
    fruitlets = [with_match_confidence(made_fruitlet(k, "1", known), 4, 0.0) for k in range(5)]
    assert len(compute_forecast(made_block(fruitlets, SizeSource.CAMERA)).growth) == 5


def test_an_uncertain_match_shows_no_typo() -> None:
    other_fruit = with_match_confidence(made_fruitlet(2, "other", {0: 5.0, 4: 14.0}), 4, 0.0)
    assert not compute_forecast(made_block([*fast_ones(), other_fruit], SizeSource.CAMERA)).typos


def test_implausible_growth_is_flagged() -> None:
    leaf = made_fruitlet(2, "leaf", {0: 12.8, 1: 16.8})
    found = compute_forecast(made_block([*fast_ones(5, days=1), leaf]), on(0), on(1))
    assert [each.size.fruitlet for each in found.typos] == ["leaf"]
    assert found.fruitlets[-1].state is FruitletState.NOT_SEEN
    (flagged,) = find_flagged_sizes(leaf, [on(0), on(1)])
    assert (flagged.flag, flagged.day) == (GrowthFlag.GROWTH, on(1))
    assert flagged.value == pytest.approx(4.0)


def with_size_sds(fruitlet: FruitletRecord, sds_mm: dict[int, float]) -> FruitletRecord:
    """Return the fruitlet with these standard deviations for its sizes, by day."""
    sightings = {
        day: replace(seen, sd_mm=sds_mm.get((day - on(0)).days))
        for day, seen in fruitlet.sightings.items()
    }
    return replace(fruitlet, sightings=sightings)


@pytest.mark.parametrize(
    ("source", "sds_mm", "grown_mm", "shrunk"),
    [
        (SizeSource.CAMERA, {0: 0.3, 4: 0.4}, -1.45, False),
        (SizeSource.CAMERA, {0: 0.3, 4: 0.4}, -1.55, True),
        (SizeSource.CAMERA, {0: 0.06, 4: 0.08}, -0.25, False),
        (SizeSource.CAMERA, {0: 0.06, 4: 0.08}, -0.35, True),
        (SizeSource.CAMERA, {0: 0.06}, -0.35, False),
        (SizeSource.CAMERA, {}, -1.1, False),
        (SizeSource.CAMERA, {}, -1.2, True),
        (SizeSource.CALIPERS, {}, -0.5, False),
        (SizeSource.CALIPERS, {}, -0.9, True),
    ],
)
def test_shrinkage_beyond_measurement_error_is_flagged(
    source: SizeSource, sds_mm: dict[int, float], grown_mm: float, shrunk: bool
) -> None:
    it = with_size_sds(made_fruitlet(2, "it", {0: 9.5, 4: 9.5 + grown_mm}), sds_mm)
    found = compute_forecast(made_block([*steady(0, 4), it], source), on(0), on(4))
    marked = found.fruitlets[-1]
    assert (marked.state, marked.flags) == (FruitletState.ABSCISE, (GrowthFlag.SHRUNK,) * shrunk)
    flagged = list(find_flagged_sizes(it, [on(0), on(4)], source))
    assert [each.flag for each in flagged] == [GrowthFlag.SHRUNK] * shrunk
    assert [each.value for each in flagged] == pytest.approx([-grown_mm] * shrunk)


def test_shrunken_fruitlet_stays_in_a_small_reference() -> None:
    few = [made_fruitlet(1, "a", {0: 8.0, 4: 12.0}), made_fruitlet(1, "b", {0: 12.0, 4: 8.0})]
    found = compute_forecast(made_block(few, SizeSource.CAMERA), on(0), on(4))
    assert get_reference(found).rate_mm_per_day == 0.0


def test_fruit_per_tree_counts_clusters_that_lost_everything() -> None:
    lost = [made_fruitlet(2, name, {0: 8.0, 4: FALLEN}) for name in "abcde"]
    found = compute_forecast(made_block([*fast_ones(), *lost]), plan=CropPlan(bloom_clusters=50))
    assert found.fruit_per_tree == pytest.approx(50 * 20 / 2)


def test_crop_load_is_also_given_per_trunk_area() -> None:
    trunk = trunk_cm2(girth_mm=math.pi * 40)
    assert trunk == pytest.approx(4 * math.pi)
    report = compute_growth_report(made_block(fast_ones()), plan=CropPlan(6.5, 100, trunk))
    assert "10.3 fruit per cm² TCSA" in basis_lines(report)


def test_trend_of_a_daily_series_is_thinned_out() -> None:
    days = tuple(date(2026, 5, 1) + timedelta(k) for k in range(30))
    fruitlets = tuple(
        FruitletRecord(
            tag_id,
            "1",
            {day: Sighting(Presence.SIZED, 6 + k * tag_id / 40) for k, day in enumerate(days)},
        )
        for tag_id in range(1, 21)
    )
    visited = dict.fromkeys(days, frozenset(range(1, 21)))
    block = BlockRecord("Daily", SizeSource.CALIPERS, days, visited, fruitlets)
    ends = [forecast.end.first for forecast in compute_growth_report(block).trend]
    assert (len(ends), ends[0], ends[-1]) == (9, days[1], days[-1])
    assert {(later - earlier).days for earlier, later in pairwise(ends)} == {3, 4}

    skipped = days[10]
    trend = compute_growth_report(block, between=(None, skipped)).trend
    assert skipped not in ends
    assert len(trend) == 9 and skipped in [forecast.end.first for forecast in trend]
