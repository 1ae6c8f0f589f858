"""A scan is measured, bare or unknown, and only the first two reach the tables and the forecast."""

import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from seasons.equipment import OrchardWalk, Scene
from seasons.orchard import LEAF, OTHER_CLUSTER, Fruit
from support.factories.clusters import RING, Sphere, later, ring
from support.outcomes import read_counted
from support.requests import SHOOT, START_PREVIEW, WALK_ON, apply, ask, do, keep_hidden, on, on_list
from support.scans import TAG_ID, add_views
from support.walks.grown import photograph
from support.walks.live import open_walk_harness
from support.walks.stored import StoredWalk, small_store

from fieldcam.growth.crop import CropPlan
from fieldcam.growth.report import GrowthReport, compute_growth_report
from fieldcam.report.growth_text import format_reason
from fieldcam.season.commands.calipers import enter_caliper
from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.checks import mark_same_cluster
from fieldcam.season.commands.counts import enter_count
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.undo import undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.tracking.tracks import build_block_record
from fieldcam.types import Answer, Presence, ScanState
from fieldcam.types.fruitlet_lists import ScanOutcome
from fieldcam.ui.views.walk_text import build_band

SIZES_MM = 9.0, 8.0, 7.5, 8.5
CLUSTER = tuple(Fruit(tuple(RING[k]), size_mm, 0.7) for k, size_mm in enumerate(SIZES_MM))


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[OrchardWalk]:
    """A second visit, four days after the cluster was measured."""
    with open_walk_harness(tmp_path, 4) as harness:
        add_views(harness.made, 0, ring(SIZES_MM), 0)
        started = OrchardWalk(harness, {})
        started.plug(True)
        started.send(START_PREVIEW)
        yield started


def circle(walk: OrchardWalk, fruit: tuple[Fruit, ...], degrees: float = 80) -> None:
    walk.scene = Scene(TAG_ID, walk.state.day, fruit)
    walk.scan(TAG_ID, degrees)
    walk.deliver_results()
    walk.play(walk.hand.walk_to(None), walk.hand.hold(1))


def open_visit(walk: OrchardWalk, day: int = 4) -> OpenVisit:
    return OpenVisit(walk.harness.store, walk.harness.made.visit(day))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("fruit", "degrees", "headline"),
    [(CLUSTER, 0, "✗ RETAKE"), ((), 80, "? CHECK"), (OTHER_CLUSTER, 80, "? CHECK")],
)
def test_unknown_scan_stays_to_do_until_a_good_loop(
    walk: OrchardWalk, fruit: tuple[Fruit, ...], degrees: float, headline: str
) -> None:
    circle(walk, fruit, degrees)
    concluded = replace(walk.state, fruitlets=walk.state.fruitlets.conclude())
    assert build_band(concluded, None).headline == headline
    walk.send(do(go_to, 12))
    assert walk.state.route.next_tag(22) == TAG_ID and not read_counted(open_visit(walk))
    circle(walk, CLUSTER)
    rates = [row.rate_mm_per_day for row in walk.state.fruitlets.fruitlets]
    assert rates == pytest.approx([0.7] * 4) and read_counted(open_visit(walk))


@pytest.mark.integration
def test_one_photo_needs_no_key_and_replaces_an_ambiguous_loop(walk: OrchardWalk) -> None:
    circle(walk, OTHER_CLUSTER)
    walk.send(ask("set_preview", True, False))
    walk.scene = Scene(TAG_ID, walk.state.day, CLUSTER[:3])
    walk.play(walk.hand.walk_to(TAG_ID), walk.hand.hold(0.5))
    walk.send(SHOOT)
    walk.expose()
    walk.deliver_results()
    assert walk.state.fruitlets.present == 3 and read_counted(open_visit(walk))


def test_failed_analysis_leaves_the_cluster_to_do(walk: OrchardWalk) -> None:
    walk.scene = Scene(TAG_ID, walk.state.day, CLUSTER, is_failing=True)
    walk.scan(TAG_ID)
    assert walk.state.scan_state is ScanState.WAITING
    walk.deliver_results()
    assert walk.state.route.get_state(TAG_ID).is_due


@pytest.mark.integration
def test_ambiguous_scan_is_no_reference_until_it_is_confirmed(walk: OrchardWalk) -> None:
    circle(walk, OTHER_CLUSTER)
    walk.send(WALK_ON)
    third = add_views(walk.harness.made, 5, later(ring(SIZES_MM)))
    rates = [row.rate_mm_per_day for row in third.now.load_list(TAG_ID).fruitlets]
    assert rates == pytest.approx([0.9 / 5] * 4)
    walk.send(on_list(mark_same_cluster, tag_id=TAG_ID))
    assert open_visit(walk).now.load_list(TAG_ID).outcome is ScanOutcome.MEASURED


@pytest.mark.integration
@pytest.mark.parametrize("fruit", [None, (), (LEAF,), OTHER_CLUSTER])
def test_count_of_zero_says_bare_until_fruit_is_seen(
    walk: OrchardWalk, fruit: tuple[Fruit, ...] | None
) -> None:
    if fruit is not None:
        circle(walk, fruit)
    visit = open_visit(walk)
    before = visit.now.route
    for command in (do(enter_count, TAG_ID, visit.now.day, 0), do(undo_last)):
        apply(visit, command, is_approved=True)
    assert visit.now.route == before
    apply(visit, do(enter_count, TAG_ID, visit.now.day, 0), is_approved=True)
    assert list(read_counted(visit).values()) == [(Presence.FALLEN, None)] * 4
    assert open_visit(walk, 8).now.route.get_state(TAG_ID) is ScanState.BARE
    third = add_views(walk.harness.made, 8, later(ring(SIZES_MM)))
    assert third.now.route.get_state(TAG_ID).is_due  # The fruit may be a neighbor's.
    apply(third, on_list(mark_same_cluster, tag_id=TAG_ID))
    assert open_visit(walk, 8).now.load_list(TAG_ID).outcome is ScanOutcome.MEASURED
    assert open_visit(walk, 12).now.route.get_state(TAG_ID) is ScanState.TODO


@pytest.mark.integration
def test_one_answer_does_not_make_an_empty_scan_count(walk: OrchardWalk) -> None:
    circle(walk, ())
    walk.send(on(1, keep_hidden))
    walk.send(WALK_ON)
    assert not read_counted(open_visit(walk))


@pytest.mark.parametrize(("fruit", "degrees"), [((), 80), ((), 0), (OTHER_CLUSTER, 80)])
def test_advice_waits_while_empty_or_ambiguous_scans_could_change_it(
    walk: OrchardWalk, fruit: tuple[Fruit, ...], degrees: float
) -> None:
    def make_report(target: int) -> GrowthReport:
        lists = made.season.load_lists(TAG_ID).all_by_day
        block = build_block_record("North", dict(enumerate([good] * 56 + [lists] * 14)))
        block = replace(block, tree_of={tag: str(tag) for tag in range(70)})
        return compute_growth_report(block, plan=CropPlan(100, target), sprays=[])

    def advise(target: int) -> tuple[float | None, str]:
        report = make_report(target)
        return report.forecast.fruit_per_tree, report.recommendation.code

    made = walk.harness.made
    photograph(made, made.visit(0), 12, SIZES_MM)
    photograph(made, made.visit(4), 12, [size_mm + 2.8 for size_mm in SIZES_MM])
    good = made.season.load_lists(12).by_day
    walk.send(do(go_to, TAG_ID))
    circle(walk, fruit, degrees)
    assert (advise(360), advise(200)) == ((400, "none"), (400, "thin_again"))
    figures = re.findall(r"\d+", format_reason(make_report(360)))
    assert list(map(int, figures)) == [320, 400, *range(56, 70)]
    apply(open_visit(walk), do(enter_count, TAG_ID, walk.state.day, 0), is_approved=True)
    assert (advise(360), advise(520)) == ((320, "none"), (320, "do_not_thin"))
    assert make_report(360).recommendation.question is None


@pytest.mark.parametrize(("sd_mm", "presence"), [(1.7, Presence.SIZED), (1.9, Presence.SEEN)])
def test_imprecise_size_is_only_seen(tmp_path: Path, sd_mm: float, presence: Presence) -> None:
    king, *laterals = ring()
    with small_store(tmp_path) as store:
        visit = add_views(StoredWalk(store), 0, [replace(king, sd_mm=sd_mm), *laterals], 0)
        assert visit.now.load_list(TAG_ID).fruitlets[0].presence is presence


@pytest.mark.integration
@pytest.mark.parametrize("fruit", [(), OTHER_CLUSTER])
def test_caliper_sheet_measures_a_cluster_whose_scan_failed(
    walk: OrchardWalk, fruit: tuple[Fruit, ...]
) -> None:
    circle(walk, fruit)
    walk.send(WALK_ON)
    walk.send(do(go_to, TAG_ID))
    for _ in CLUSTER:
        walk.send(do(enter_caliper, 11.0))
    assert walk.state.route.get_state(TAG_ID) is ScanState.MEASURED
    assert list(read_counted(open_visit(walk)).values()) == [(Presence.SIZED, 11.0)] * 4


@pytest.mark.parametrize(("angles_deg", "is_measured"), [((0,), False), ((0, 30, -30), True)])
def test_only_a_majority_settles_mixed_views(
    tmp_path: Path, angles_deg: tuple[float, ...], is_measured: bool
) -> None:
    other = [Sphere(k, np.array(fruit.center_mm), 15.0) for k, fruit in enumerate(OTHER_CLUSTER)]
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        add_views(made, 0, ring(), *angles_deg)
        visit = add_views(made, 0, other, 50)
        assert visit.now.load_list(TAG_ID).ambiguity is not None
        assert bool(read_counted(visit)) == is_measured


def shoot(walk: OrchardWalk, fruit: tuple[Fruit, ...]) -> None:
    """Take one photo without the live preview."""
    walk.scene = Scene(TAG_ID, walk.state.day, fruit)
    walk.send(SHOOT)
    walk.expose()
    walk.deliver_results()


def test_photo_without_a_preview_supersedes_an_ambiguous_one_until_it_is_undone(
    walk: OrchardWalk,
) -> None:
    shoot(walk, OTHER_CLUSTER)
    for tag_id in (12, TAG_ID):
        walk.send(do(go_to, tag_id))
    ambiguous = walk.state.fruitlets
    shoot(walk, CLUSTER)
    assert walk.state.fruitlets.outcome is ScanOutcome.MEASURED
    walk.send(do(undo_last))
    assert walk.state.fruitlets == ambiguous


def test_one_retake_discards_all_of_an_empty_scan(walk: OrchardWalk) -> None:
    for _ in range(2):
        shoot(walk, ())
    walk.send(do(retake))
    assert not walk.state.fruitlets.is_empty


@pytest.mark.integration
def test_count_after_a_new_loop_does_not_revive_what_was_called_bare(walk: OrchardWalk) -> None:
    circle(walk, OTHER_CLUSTER)
    apply(open_visit(walk), do(enter_count, TAG_ID, walk.state.day, 0), is_approved=True)
    walk.send(do(retake))
    circle(walk, CLUSTER)
    assert walk.state.fruitlets.needs_check and not read_counted(open_visit(walk))
    walk.send(do(enter_count, TAG_ID, walk.state.day, 4))
    assert [state for state, _ in read_counted(open_visit(walk)).values()] == [Presence.SIZED] * 4
    assert walk.state.fruitlets.ambiguity is None


def test_counted_fruit_ends_bare(walk: OrchardWalk) -> None:
    walk.send(do(enter_count, TAG_ID, walk.state.day, 0))
    third = add_views(walk.harness.made, 8, [])
    assert third.now.route.get_state(TAG_ID) is ScanState.BARE
    apply(third, do(enter_count, TAG_ID, third.now.day, 4))
    for day in (8, 12):
        assert open_visit(walk, day).now.route.get_state(TAG_ID).is_due


def test_caliper_size_ends_bare(walk: OrchardWalk) -> None:
    for command in (do(go_to, 12), do(enter_count, 12, walk.state.day, 0), do(enter_caliper, 9.0)):
        walk.send(command)
    assert walk.state.route.get_state(12).is_due and not read_counted(open_visit(walk), 12)


@pytest.mark.integration
def test_sheet_on_which_every_row_fell_says_bare_despite_an_ambiguity(
    walk: OrchardWalk,
) -> None:
    circle(walk, OTHER_CLUSTER)
    visit = open_visit(walk)
    for _ in range(4):
        apply(visit, do(enter_caliper, Answer.FALLEN))
    assert visit.now.route.get_state(TAG_ID) is ScanState.BARE


def test_empty_first_scan_stays_a_question_if_the_cluster_is_bare_later(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        first, second = (add_views(made, day, []) for day in (0, 4))
        apply(second, do(enter_count, TAG_ID, second.now.day, 0))
        block = build_block_record("North", {TAG_ID: made.season.load_lists(TAG_ID).all_by_day})
        assert block.empty_scans == {(TAG_ID, first.now.day)}
