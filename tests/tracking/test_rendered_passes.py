"""The tracker on the cached results of rendered passes, which were made by the real networks.

The files are the first clusters of `python -m export evaluate-passes --seed 101 --shape arc`. The
tracker was tuned on that seed, so these limits catch regressions and say nothing about accuracy.
"""

from collections import Counter
from dataclasses import replace
from pathlib import Path
from random import Random

import numpy as np
import pytest

from export.data.render_sweeps import DAYS, PassShape, plan_block
from export.evaluate.list_errors import SIZE_CLASSES, list_events
from export.evaluate.pass_scores import PassedCluster, compute_figures, score_cluster, takes_stray
from export.evaluate.passes import format_report, load_cluster
from export.simulator.cameras import CameraPreset
from fieldcam.types import Presence

FILES = sorted((Path(__file__).parents[1] / "samples/passes").glob("*.json.gz"))


@pytest.fixture(scope="module")
def clusters() -> list[PassedCluster]:
    block = plan_block(101, CameraPreset.FLASH_RIG)
    return [load_cluster(each, block) for each in FILES]


def test_enough_rates_are_right_and_few_are_wrong(clusters: list[PassedCluster]) -> None:
    figures = compute_figures(list(map(score_cluster, clusters)))
    assert figures["right_rate_pct"][0] >= 60 and figures["wrong_rate_pct"][0] <= 3
    assert not any(map(takes_stray, clusters, clusters[1:]))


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


@pytest.mark.integration
def test_report_accounts_for_every_lost_rate(clusters: list[PassedCluster]) -> None:
    counts, lines = list(map(score_cluster, clusters)), list(format_report(clusters))
    lost = sum(int(line.split()[-1]) for line in lines if line.startswith("- lost"))
    assert lost == sum(each["stayed"] - each["right"] for each in counts) > 0
    assert "from the exact sizes" in lines[-1]


def test_list_errors_account_for_every_row(clusters: list[PassedCluster]) -> None:
    events = Counter(event for cluster in clusters for event in list_events(cluster))
    lists = (listed for cluster in clusters for listed in cluster.lists.values())
    rows = sum(each.count(Presence.SIZED, Presence.SEEN) for each in lists)
    on_tree = sum(len(cluster.get_sizes_mm(day)) for cluster in clusters for day in DAYS)
    unlisted = sum(events[f"unlisted, {size}", True] for size in SIZE_CLASSES)
    assert unlisted > 0 and rows == on_tree - unlisted + events["strays", True]


def test_a_loop_starts_in_front_and_runs_both_ways() -> None:
    orders = {tuple(PassShape.LOOP.order_views(k, day)) for k in range(8) for day in DAYS}
    assert orders == {tuple(range(9)), (0, *range(8, 0, -1))}
    front, *oval = PassShape.LOOP.directions_deg
    assert np.abs(oval).max(axis=0) == pytest.approx((55, 30))
    assert not any(front)
