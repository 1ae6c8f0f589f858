"""A warning about the data either cannot change the advice, or withholds it."""

from collections.abc import Callable
from dataclasses import replace
from datetime import date

import pytest
from sample_records import (
    FALLEN,
    counted_as_listed,
    made_block,
    made_fruitlet,
    on,
    on_own_trees,
)

from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.warnings import ForecastWarning, WarningCode
from fieldcam.report.summary import Advice, summarize_forecast
from fieldcam.types import BlockRecord, FruitletRecord, SizeSource

CLUSTERS = 60


def make_cluster(tag: int, *ends_mm: float) -> list[FruitletRecord]:
    return [made_fruitlet(tag, str(n), {0: 8.0, 4: mm}) for n, mm in enumerate(ends_mm)]


def make_block(odd: int = 0, source: SizeSource = SizeSource.CALIPERS) -> BlockRecord:
    """Return a block that sets one fruitlet of three per cluster, but all in the first `odd`."""
    ends_mm = [(11.2, 11.2, 11.2) if tag < odd else (11.2, 8.2, 8.2) for tag in range(CLUSTERS)]
    fruitlets = [each for tag, ends in enumerate(ends_mm) for each in make_cluster(tag, *ends)]
    return counted_as_listed(on_own_trees(made_block(fruitlets, source)))


def advise(
    block: BlockRecord,
    target: int,
    *answers: Assumption,
    today: date | None = None,
    faults: tuple[ForecastWarning, ...] = (),
) -> Advice:
    assumptions = NO_ASSUMPTIONS.with_answers(*answers)
    plan = CropPlan(100, target)
    report = compute_growth_report(block, (None, None), plan, [], today, assumptions, faults)
    return summarize_forecast(report).advice


@pytest.mark.parametrize("target", [50, 100, 200])
def test_a_visit_in_the_future_gives_no_advice(target: int) -> None:
    advice = advise(make_block(), target, today=on(3))
    assert (advice.code, advice.cause) == ("none", WarningCode.FUTURE_DATES)
    assert str(on(4)) in advice.reason
    assert advise(make_block(), target, today=on(4)).code != "none"


def test_a_future_visit_that_is_not_used_only_gets_a_warning() -> None:
    fruitlets = [made_fruitlet(tag, "1", {0: 8.0, 4: 11.2, 8: 14.4}) for tag in range(CLUSTERS)]
    report = compute_growth_report(
        made_block(fruitlets), (None, on(4)), CropPlan(100, 50), [], on(5)
    )
    assert report.recommendation.code == "thin_again"
    assert [warning.code for warning in report.warnings] == [WarningCode.FUTURE_DATES]


def test_a_lost_record_withholds_the_advice_until_the_user_vouches_for_the_block() -> None:
    faults = (ForecastWarning(WarningCode.MISSING_RECORDS, value=2),)
    advice = advise(make_block(), 50, faults=faults)
    assert advice.cause is WarningCode.MISSING_RECORDS
    assert "--records ignore" in advice.reason_with_options
    assert advise(make_block(), 50, Assumption.RECORDS_IGNORE, faults=faults).code == "thin_again"


def change_instrument(block: BlockRecord, tags: range) -> BlockRecord:
    def change(each: FruitletRecord) -> FruitletRecord:
        first = replace(each.sightings[on(0)], source=SizeSource.PHONE)
        return replace(each, sightings={**each.sightings, on(0): first})

    fruitlets = (change(each) if each.tag_id in tags else each for each in block.fruitlets)
    return replace(block, fruitlets=tuple(fruitlets))


def change_network(block: BlockRecord, tags: range) -> BlockRecord:
    methods = {(tag, on(day)): frozenset([day]) for tag in tags for day in (0, 4)}
    return replace(block, methods=dict(methods))


def dispute(block: BlockRecord, tags: range) -> BlockRecord:
    return replace(block, disputed=frozenset((tag, on(4)) for tag in tags))


@pytest.mark.parametrize("spoil", [change_instrument, change_network, dispute])
@pytest.mark.parametrize(
    ("odd", "target", "expected"),
    [(15, 50, "thin_again"), (15, 110, "odd-clusters"), (CLUSTERS, 900, "odd-clusters")],
    ids=["holds without them", "changes without them", "rests on them"],
)
def test_the_advice_must_hold_without_the_clusters_whose_visits_are_not_comparable(
    spoil: Callable[[BlockRecord, range], BlockRecord], odd: int, target: int, expected: str
) -> None:
    advice = advise(spoil(make_block(odd), range(odd)), target)
    assert (advice.question or advice.code) == expected


def test_the_question_about_odd_clusters_names_its_cause_and_takes_an_answer() -> None:
    block = change_network(make_block(15), range(15))
    assert "different networks" in advise(block, 110).reason
    assert advise(block, 110, Assumption.ODD_CLUSTERS_KEEP).code == "thin_again"
    assert advise(block, 110, Assumption.ODD_CLUSTERS_EXCLUDE).code == "do_not_thin"


def test_retagged_clusters_do_not_pass_for_lost_fruit() -> None:
    kept = [each for tag in range(45) for each in make_cluster(tag, 11.2, 8.2)]
    lost = [made_fruitlet(tag, n, {0: 8.0, 4: FALLEN}) for tag in range(45, 60) for n in "12"]
    new = [made_fruitlet(tag, "1", {4: 11.2}) for tag in range(145, 160)]
    assert advise(on_own_trees(made_block([*kept, *lost])), 80).code == "on_target"
    assert advise(on_own_trees(made_block([*kept, *lost, *new])), 80).question == "odd-clusters"


def skip(block: BlockRecord, tags: range) -> BlockRecord:
    fruitlets = [
        replace(each, sightings={on(0): each.sightings[on(0)]}) if each.tag_id in tags else each
        for each in block.fruitlets
    ]
    tree_of = {tag: str(tag // 5) for tag in range(CLUSTERS)}
    return counted_as_listed(replace(made_block(fruitlets, block.source), tree_of=tree_of))


@pytest.mark.parametrize("source", list(SizeSource))
def test_clusters_that_a_visit_passed_over_may_be_bare(source: SizeSource) -> None:
    block = skip(make_block(source=source), range(0, CLUSTERS, 5))
    advice = advise(block, 80)
    assert advice.question == "skipped" and "Check tags 0, 5, 10" in advice.reason
    assert advise(block, 80, Assumption.SKIPPED_ALL).code == "thin_again"
    assert advise(block, 80, Assumption.SKIPPED_NONE).code == "on_target"
    assert advise(block, 40).code == "thin_again"


def test_trees_that_a_visit_did_not_reach_are_not_taken_for_bare() -> None:
    assert advise(skip(make_block(), range(45, CLUSTERS)), 80).code == "thin_again"
