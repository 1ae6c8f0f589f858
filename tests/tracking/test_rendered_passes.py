"""The tracker on the analyzed views of rendered loops, which were made by the real networks.

They are the first eight clusters of a seed in each light. Each visit has nine photos at fixed times
of the simulated hand's loop. To save space, the depth maps are coarse and the point clouds empty.

The limits are what the tracker reaches on these few clusters. They catch regressions, and say
little about accuracy.
"""

import gzip
import re
from collections import Counter
from dataclasses import dataclass, replace
from functools import cache
from itertools import pairwise
from pathlib import Path
from random import Random

import msgspec
import numpy as np
import pytest
from support.factories.clusters import edit_last

from export.data.render_sweeps import DAYS, ViewTruth, plan_block
from export.evaluate.common import to_visit_date
from export.evaluate.crop_load import Cause, compare_forecasts, forecast_clusters, split_error
from export.evaluate.list_errors import SIZE_CLASSES, list_events
from export.evaluate.operators import Operator, check_cluster
from export.evaluate.pass_scores import (
    PassedCluster,
    compute_figures,
    rate_other_clusters,
    score_cluster,
    takes_stray,
)
from export.evaluate.passes import format_operators, format_report
from export.simulator.cameras import CameraPreset
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import AnalysisResult, Presence, Sighting
from fieldcam.types.fruitlet_lists import Ambiguity, NextStep
from fieldcam.types.serialization import unpack_array
from fieldcam.workflows.evaluation.comparison import compare_scans
from fieldcam.workflows.evaluation.unaided_lists import TrialScan

pytestmark = pytest.mark.integration
LOOPS = Path(__file__).parents[1] / "samples/loops"
BLOCKS = {"daylight": (6312, CameraPreset.ZED_MINI), "flash": (6311, CameraPreset.FLASH_RIG)}


@dataclass(frozen=True, slots=True, eq=False)
class StoredView:
    day: int
    result: AnalysisResult
    truth: ViewTruth


@cache
def load_loop(light: str, path: Path) -> PassedCluster:
    """Load a loop once, so that all tests share its tracking."""
    content = gzip.decompress(path.read_bytes())
    views: dict[int, list[View]] = {day: [] for day in DAYS}
    truths = {}
    stored = msgspec.json.decode(content, type=list[StoredView], dec_hook=unpack_array)
    for index, view in enumerate(stored):
        views[view.day].append(View(str(index), view.result))
        truths[str(index)] = view.truth
    scans = tuple(ScanInput(to_visit_date(day), tuple(views[day])) for day in DAYS)
    return PassedCluster(plan_block(*BLOCKS[light]).clusters[int(path.name[:2])], scans, truths)


def load_loops(light: str, limit: int | None = None) -> list[PassedCluster]:
    paths = sorted((LOOPS / light).glob("*.json.gz"))
    return [load_loop(light, path) for path in paths[:limit]]


@pytest.fixture(scope="module")
def clusters() -> list[PassedCluster]:
    """A few loops, for the tests that track them again."""
    return load_loops("daylight", limit=6)


@pytest.mark.parametrize(("light", "wrong_pct"), [("daylight", 3), ("flash", 0)])
def test_enough_rates_are_right_and_few_are_wrong(light: str, wrong_pct: float) -> None:
    loops = load_loops(light)
    assert len(loops) == 8
    figures = compute_figures(list(map(score_cluster, loops)))
    assert figures["right_rate_pct"][0] >= 85
    assert figures["wrong_rate_pct"][0] <= wrong_pct
    assert figures["unlike_last_visit_pct"][0] == 0
    assert not any(map(takes_stray, loops, loops[1:], strict=False))
    assert not any(rate_other_clusters(loops))


@pytest.mark.parametrize("light", ["daylight", "flash"])
def test_no_finished_list_has_a_size_far_outside_its_sd(light: str) -> None:
    for loop in load_loops(light):
        for day, listed in zip(DAYS, loop.lists.values(), strict=True):
            for row in listed.fruitlets if listed.next_step is NextStep.DONE else ():
                if row.diameter_mm and (owner := loop.find_owner(row)) is not None:
                    error_mm = abs(row.diameter_mm - loop.get_sizes_mm(day)[owner])
                    assert error_mm <= max(1, 3 * row.sd_mm)


def change_detections(scan: ScanInput, change) -> ScanInput:
    """Replace each detection by `change(view, detection)`, and leave out those that become None."""
    views = []
    for view in scan.views:
        fruitlets = tuple(filter(None, (change(view, each) for each in view.result.fruitlets)))
        views.append(View(view.id, replace(view.result, fruitlets=fruitlets)))
    return replace(scan, views=tuple(views))


def test_stalks_make_the_members_clearer() -> None:
    def score(loop: PassedCluster, scan: ScanInput) -> float:
        """Return the Brier score of the landmarks that several views show."""
        errors = []
        for landmark, probability in fuse_views(scan.views).membership.items():
            owners = [loop.identify(seen.view, seen.fruitlet) for seen in landmark.observations]
            if landmark.support >= 2:
                errors.append(probability - (2 * owners.count(None) < len(owners)))
        return np.square(errors).mean()

    with_votes, without = [], []
    for loop in (*load_loops("daylight"), *load_loops("flash")):
        first = loop.scans[0]
        with_votes.append(score(loop, first))
        without.append(score(loop, change_detections(first, lambda _, k: replace(k, spur=None))))
    assert np.mean(with_votes) < np.mean(without)


def check_all(clusters: list[PassedCluster], operator: Operator) -> list[PassedCluster]:
    """The loops have no images, so nothing can be measured by hand."""
    return [check_cluster(cluster, operator, lambda view, at_px: None) for cluster in clusters]


def test_taps_on_rings_leave_no_false_row_and_no_wrong_rate() -> None:
    clusters = load_loops("daylight")
    checked = check_all(clusters, Operator.ATTENTIVE)
    for cluster in checked:
        for day in DAYS:
            listed = cluster.lists[to_visit_date(day)]
            owners = [cluster.find_owner(row) for row in listed.fruitlets if row.refs]
            assert None not in owners and len(set(owners)) == len(owners)
            assert listed.is_confirmed and listed.present == len(cluster.get_sizes_mm(day))
        # A tap turns a ring gray, and no other fruit may then continue that ring's track.
        reopened = edit_last(*cluster.scans).reopen().listed
        assert None not in [cluster.find_owner(row) for row in reopened.fruitlets if row.refs]
    before, after = (
        sum(map(Counter, map(score_cluster, k)), Counter()) for k in (clusters, checked)
    )
    assert after["right"] >= before["right"] and after["wrong"] == 0 < before["wrong"]


def test_confirming_an_ambiguous_list_gives_no_rates_or_falls_from_another_cluster(
    clusters: list[PassedCluster],
) -> None:
    """In version 0.8.0, it gave rates between unrelated fruit in about half of such cases."""
    pairs = (edit_last(one.scans[0], other.scans[1]) for one, other in pairwise(clusters))
    ambiguous = [scans for scans in pairs if scans.listed.ambiguity is Ambiguity.UNLIKE_LAST_VISIT]
    assert len(ambiguous) >= 3
    for scans in ambiguous:
        alone = scans.select(scans.scans[0].day).mark_other_cluster().select(scans.day)
        for listed in scans.confirm(is_at_tree=True).listed, alone.confirm(is_at_tree=True).listed:
            assert not any(row.rate_mm_per_day for row in listed.fruitlets)
            assert not listed.count(Presence.FALLEN)


def test_operators_differ_in_their_taps(clusters: list[PassedCluster]) -> None:
    checked = {operator: check_all(clusters, operator) for operator in Operator}
    taps = {
        operator: sum(cluster.effort.get("taps", 0) for cluster in found)
        for operator, found in checked.items()
    }
    tapped = {
        operator: sum("taps" in cluster.effort for cluster in found)
        for operator, found in checked.items()
    }
    assert 0 == tapped[Operator.WALKS_ON] < tapped[Operator.PROMPTED] < tapped[Operator.ATTENTIVE]
    assert len(DAYS) * len(clusters) <= taps[Operator.HASTY] < taps[Operator.ATTENTIVE]
    outcomes = [
        dict(zip(Operator, row, strict=True)) for row in zip(*checked.values(), strict=True)
    ]
    (row,) = (line for line in format_operators(outcomes) if line.startswith("| taps_per_scan"))
    assert f"| {taps[Operator.HASTY] / len(DAYS) / len(clusters):.2f} (" in row


def test_pairing_by_size_gives_the_agreement_of_the_true_identities() -> None:
    """The caliper table has the true sizes with 0.3 mm of noise."""
    rng = np.random.default_rng(0)
    scans = []
    true_errors_mm = []
    for tag_id, loop in enumerate([*load_loops("daylight"), *load_loops("flash")]):
        calipers: dict[str, Sighting] = {}
        for day in DAYS:
            calipers = dict.fromkeys(calipers, Sighting(Presence.FALLEN))
            for fruit, size_mm in loop.get_sizes_mm(day).items():
                calipers[str(fruit)] = Sighting(Presence.SIZED, rng.normal(size_mm, 0.3))
            scan = TrialScan(tag_id, to_visit_date(day), loop.lists[to_visit_date(day)], calipers)
            scans.append(scan)
            for row in scan.camera.fruitlets:
                if row.number in scan.camera_mm and (fruit_id := loop.find_owner(row)) is not None:
                    true_errors_mm.append(
                        scan.camera_mm[row.number] - scan.calipers_mm[str(fruit_id)]
                    )
    for is_numbered in True, False:
        matches = compare_scans("Loops", scans, is_numbered).sizes
        errors_mm = [match.camera - match.calipers for match in matches]
        assert np.mean(errors_mm) == pytest.approx(np.mean(true_errors_mm), abs=0.05)
        assert np.std(errors_mm) == pytest.approx(np.std(true_errors_mm), rel=0.15)


def test_own_cluster_gets_rates_and_another_rarely_does(clusters: list[PassedCluster]) -> None:
    assert sum(rate_other_clusters(clusters)) <= 2
    assert sum(score_cluster(each)["right"] for each in clusters) >= 15


def test_order_of_the_views_changes_no_fruitlet(clusters: list[PassedCluster]) -> None:
    def describe(cluster: PassedCluster) -> object:
        rows = (each for listed in cluster.lists.values() for each in listed.fruitlets if each.refs)
        return sorted(
            (sorted(e.refs), round(e.diameter_mm or 0, 6), round(e.rate_mm_per_day or 0, 6))
            for e in rows
        )

    rng = Random(1)
    for cluster in clusters:
        scans = (replace(e, views=tuple(rng.sample(e.views, len(e.views)))) for e in cluster.scans)
        assert describe(replace(cluster, scans=tuple(scans))) == describe(cluster)


def test_report_accounts_for_every_lost_rate(clusters: list[PassedCluster]) -> None:
    counts, lines = list(map(score_cluster, clusters)), list(format_report(clusters))
    lost = sum(int(line.split()[-1]) for line in lines if line.startswith("- lost"))
    assert lost == sum(each["stayed"] - each["right"] for each in counts) > 0
    assert "from the exact sizes" in lines[-1]


def test_cluster_that_the_camera_dropped_stays_in_the_truth(clusters: list[PassedCluster]) -> None:
    def read_true_fruit(passed: list[PassedCluster]) -> list[str]:
        return re.findall(r"of (\d+) that persist", compare_forecasts(passed))

    best = max(clusters, key=lambda cluster: score_cluster(cluster)["right"])
    first, second = best.scans
    dropped = replace(best, scans=(first, replace(second, views=())))
    others = [cluster for cluster in clusters if cluster is not best]
    assert read_true_fruit([*others, dropped]) == read_true_fruit(clusters) != []


def test_error_of_the_crop_load_goes_to_its_cause(clusters: list[PassedCluster]) -> None:
    camera, exact = forecast_clusters(clusters)
    tag_id = next(
        index
        for index, counts in enumerate(map(score_cluster, clusters))
        if counts["right"] == counts["stayed"] >= 2 and counts["exact"]
    )
    cluster = clusters[tag_id]
    first, *rest = (replace(row, persistence=1.0) for row in camera.by_tag[tag_id] if row.growth)
    truth = [replace(fruit, persistence=1.0) for fruit in exact.by_tag[tag_id] if fruit.growth]
    no_error = dict.fromkeys(Cause, 0.0)
    assert split_error(cluster, [first, *rest], truth) == no_error
    unrated = replace(first, growth=None, persistence=0.25)
    dropping = replace(first, persistence=0.0)
    for rows, cause, error in (
        (rest, Cause.MISSED, -1),
        ([unrated, first, *rest], Cause.STRAY, 0.25),
        ([unrated, *rest], Cause.UNRATED, -0.75),
        ([dropping, *rest], Cause.SIZING, -1),
    ):
        assert split_error(cluster, rows, truth) == no_error | {cause: error}
    other_fruit = {view.id: ViewTruth([]) for view in cluster.scans[0].views}
    mismatched = replace(cluster, truths={**cluster.truths, **other_fruit})
    assert split_error(mismatched, [dropping, *rest], truth) == no_error | {Cause.WRONG_RATE: -1}


def test_list_errors_account_for_every_row(clusters: list[PassedCluster]) -> None:
    events = Counter(event for cluster in clusters for event in list_events(cluster))
    lists = (listed for cluster in clusters for listed in cluster.lists.values())
    rows = sum(each.count(Presence.SIZED, Presence.SEEN) for each in lists)
    on_tree = sum(len(cluster.get_sizes_mm(day)) for cluster in clusters for day in DAYS)
    unlisted = sum(events[f"unlisted, {size}", True] for size in SIZE_CLASSES)
    assert unlisted > 0 and rows == on_tree - unlisted + events["strays", True]


def test_rates_lost_to_a_refused_pass_are_not_blamed_on_the_networks(
    clusters: list[PassedCluster],
) -> None:
    first, second = clusters[0].scans
    counts = score_cluster(replace(clusters[0], scans=(first, replace(second, views=()))))
    assert counts["lost: no usable view on one day"] == counts["stayed"] > 0
    assert counts["trackable"] == 0


def test_fruit_that_was_hidden_does_not_take_the_rate_of_a_photographed_one(clusters) -> None:
    for loop in clusters:

        def hide_half(view, detection, loop=loop):
            owner = loop.identify(view, detection)
            return None if owner and owner.id % 2 else detection

        scans = change_detections(loop.scans[0], hide_half), loop.scans[1]
        (checked,) = check_all([replace(loop, scans=scans)], Operator.ATTENTIVE)
        assert not all(row.refs for row in checked.lists[scans[0].day].fruitlets)
        assert score_cluster(checked)["wrong"] == 0
