"""The scores of a cluster's passes on two days against the truth."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from functools import cached_property

import numpy as np

from export.data.render_sweeps import DAYS, ShownFruitlet, ViewTruth
from export.evaluate.common import to_visit_date
from export.simulator import ClusterPlan
from fieldcam.tracking.fusion import is_usable
from fieldcam.tracking.listing import list_fruitlets, list_visits
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import Association, ScanInput, View
from fieldcam.types import Detection, Presence
from fieldcam.types.fruitlet_lists import Ambiguity, FruitletList, ListedFruitlet, NextStep

Counts = dict[str, float]
GOOD_SIZE = 0.1
"""A view that is this near a fruitlet's true diameter has given the tracker what it needs."""
FIGURES = {
    "right_rate_pct": ("right", "stayed", 100),
    "wrong_rate_pct": ("wrong", "rates", 100),
    "mixed_row_pct": ("mixed", "rows", 100),
    "right_list_pct": ("right_lists", "scans", 100),
    "taps_per_scan": ("taps", "scans", 1),
    "extra_views_per_scan": ("extra_views", "scans", 1),
    "circle_mae_mm": ("circle_error_mm", "circles", 1),
    "exact_count_pct": ("exact", "clusters", 100),
    "false_done_pct": ("false_done", "done", 100),
    "question_pct": ("questions", "scans", 100),
    "unlike_last_visit_pct": ("unlike_last_visit", "clusters", 100),
    "size_mae_mm": ("size_error_mm", "sizes", 1),
    "rate_mae_mm_per_day": ("rate_error", "right", 1),
    "within_1.96_sd_pct": ("covered", "sizes", 100),
    "tracker_right_pct": ("trackable_right", "trackable", 100),
    "sized_if_80_to_100_visible_pct": ("sized_80", "visible_80", 100),
    "sized_if_60_to_80_visible_pct": ("sized_60", "visible_60", 100),
}
"""The numerator, denominator and factor of each figure."""


@dataclass(frozen=True, eq=False)
class PassedCluster:
    """A cluster's analyzed passes, with the truth of each view by its ID."""

    plan: ClusterPlan
    scans: tuple[ScanInput, ...]
    truths: Mapping[str, ViewTruth]
    association: Association = Association.GEOMETRY
    effort: Mapping[str, int] = field(default_factory=dict)
    """The numbers of an operator's taps and extra views."""

    @cached_property
    def lists(self) -> dict[date, FruitletList]:
        """The list of each day, as it was on that day."""
        return {
            scan.day: list_fruitlets(track_fruitlets(self.scans[:k], self.association), scan.day)
            for k, scan in enumerate(self.scans, 1)
        }

    @cached_property
    def finished_lists(self) -> dict[date, FruitletList]:
        """The list of each day that has views, as the forecast gets it after both visits."""
        scans = [scan for scan in self.scans if scan.views]
        return list_visits(track_fruitlets(scans, self.association))

    @property
    def rated_lists(self) -> dict[date, FruitletList]:
        """The lists between which the rates are taken. The second may have revised the first."""
        return self.lists | self.finished_lists

    def identify(self, view: View, found: Detection) -> ShownFruitlet | None:
        """Return the cluster's fruitlet that a detection lies on, if any."""
        offsets = {
            each: math.dist(found.center_px, each.center_px) / max(0.6 * each.width_px, 12)
            for each in self.truths[view.id].fruitlets
        }
        nearest = min(offsets, key=offsets.__getitem__, default=None)
        return nearest if nearest and offsets[nearest] < 1 and nearest.in_target else None

    def find_owner(self, row: ListedFruitlet) -> int | None:
        """Return the true ID that most of a row's detections have, or None if it is not ours."""
        votes = self.count_owners(row)
        return votes.most_common(1)[0][0] if votes else None

    def count_owners(self, row: ListedFruitlet) -> Counter[int | None]:
        """Count a row's detections by their true ID, which is None if they are not ours."""
        views = {view.id: view for scan in self.scans for view in scan.views}
        votes = Counter[int | None]()
        for ref in row.refs:
            (found,) = (each for each in views[ref.view].fruitlets if each.id == ref.detection)
            true = self.identify(views[ref.view], found)
            votes[None if true is None else true.id] += 1
        return votes

    def get_sizes_mm(self, day: int) -> dict[int, float]:
        """Return the true diameter of each fruitlet on the tree by its ID."""
        return {
            each.id: each.diameter_mm(day) for each in self.plan.fruitlets if each.is_present(day)
        }


def score_cluster(cluster: PassedCluster) -> Counts:
    """Return the counts behind `FIGURES`, and those of each cause of a lost or wrong rate."""
    counts: Counts = defaultdict(float, cluster.effort)
    for name, value in (*_score_views(cluster), *_score_scans(cluster), *_score_rates(cluster)):
        counts[name] += value
    return counts


def _score_views(cluster: PassedCluster) -> Iterator[tuple[str, float]]:
    for view in (view for scan in cluster.scans for view in scan.views):
        sized = {cluster.identify(view, each) for each in view.fruitlets if each.diameter_mm}
        for each in cluster.truths[view.id].fruitlets:
            if each.in_target and each.visible_fraction >= 0.6:
                level = 80 if each.visible_fraction >= 0.8 else 60
                yield from ((f"visible_{level}", 1), (f"sized_{level}", each in sized))


def _score_scans(cluster: PassedCluster) -> Iterator[tuple[str, float]]:
    for day in DAYS:
        listed = cluster.lists[to_visit_date(day)]
        true_mm = cluster.get_sizes_mm(day)
        sized = set()
        for row in listed.fruitlets:
            owners = cluster.count_owners(row).keys() - {None}
            yield from (("rows", bool(owners)), ("mixed", len(owners) > 1))
            if row.diameter_mm and (owner := cluster.find_owner(row)) is not None:
                error_mm = abs(row.diameter_mm - true_mm[owner])
                yield from (("sizes", 1), ("size_error_mm", error_mm))
                yield "covered", error_mm <= 1.96 * (row.sd_mm or 0)
                sized.add(owner)
                if row.is_circled:
                    yield from (("circles", 1), ("circle_error_mm", error_mm))
        yield "right_lists", sized == true_mm.keys() and listed.present == len(true_mm)
        is_done = listed.next_step is NextStep.DONE
        yield from (("scans", 1), ("done", is_done), ("questions", not is_done))
        yield "false_done", is_done and sized != true_mm.keys()


def _score_rates(cluster: PassedCluster) -> Iterator[tuple[str, float]]:
    first, last = cluster.rated_lists.values()
    before_mm, after_mm = map(cluster.get_sizes_mm, DAYS)
    owners = {row.number: cluster.find_owner(row) for row in first.fruitlets}
    right = set()
    for row in last.fruitlets:
        before, after = owners.get(row.number), cluster.find_owner(row)
        yield "wrongly_fallen", row.presence is Presence.FALLEN and before in after_mm
        if row.rate_mm_per_day is None:
            continue
        yield "rates", 1
        if after is not None and before == after and after not in right:
            right.add(after)
            true_rate = (after_mm[after] - before_mm[after]) / (DAYS[1] - DAYS[0])
            yield "rate_error", abs(row.rate_mm_per_day - true_rate)
        else:
            cause = "not the cluster's fruit" if None in (before, after) else "two fruitlets mixed"
            yield from (("wrong", 1), (f"wrong: {cause}", 1))
    causes = {each: _explain_loss(cluster, each) for each in after_mm}
    trackable = {each for each, cause in causes.items() if cause.startswith("tracker")}
    yield from ((f"lost: {cause}", 1) for each, cause in causes.items() if each not in right)
    yield from (("trackable", len(trackable)), ("trackable_right", len(trackable & right)))
    yield from (("right", len(right)), ("stayed", len(after_mm)), ("clusters", 1))
    yield "unlike_last_visit", last.ambiguity is Ambiguity.UNLIKE_LAST_VISIT
    yield "exact", len(last.fruitlets) == len(before_mm)


def _explain_loss(cluster: PassedCluster, fruitlet: int) -> str:
    """Return the first stage at which a fruitlet's rate can have been lost."""
    if not all(any(map(is_usable, scan.views)) for scan in cluster.scans):
        return "no usable view on one day"
    errors = [
        [
            abs((each.diameter_mm or math.inf) / true.diameter_mm - 1)
            for view in scan.views
            for each in view.fruitlets
            if (true := cluster.identify(view, each)) and true.id == fruitlet
        ]
        for scan in cluster.scans
    ]
    if not all(errors):
        return "networks, never detected on one day"
    if max(map(min, errors)) > GOOD_SIZE:
        return "networks, not sized to 10% on one day"
    before, after = (
        {
            row.number
            for row in listed.fruitlets
            if row.diameter_mm and cluster.find_owner(row) == fruitlet
        }
        for listed in cluster.rated_lists.values()
    )
    if not (before and after):
        return "tracker, not listed with a size on one day"
    return "tracker, too uncertain for a rate" if before & after else "tracker, not matched"


def takes_stray(cluster: PassedCluster, other: PassedCluster) -> bool:
    """Return whether a view of another cluster, without its tag, changes a one-view list."""
    if not (cluster.scans[0].views and other.scans[0].views):
        return False
    own = cluster.scans[0].views[0]
    stray = other.scans[0].views[0]
    unclaimed = tuple(replace(each, in_target=False) for each in stray.result.fruitlets)
    stray = View("stray", replace(stray.result, tag=None, fruitlets=unclaimed))
    scan = replace(cluster.scans[0], views=(own, stray))
    return (
        own.result.tag is not None
        and stray.id in list_fruitlets(track_fruitlets([scan]), scan.day).used
    )


def rate_other_clusters(clusters: Sequence[PassedCluster], others: int = 3) -> list[bool]:
    """Give each cluster the second visit of the next few, as if its tag had been moved.

    Returns:
        For each such trial, whether it gave a growth rate without a question about the cluster.
    """
    trials = []
    for index, cluster in enumerate(clusters):
        for step in range(1, min(others + 1, len(clusters))):
            later = clusters[(index + step) % len(clusters)].scans[-1]
            listed = list_fruitlets(track_fruitlets([cluster.scans[0], later]), later.day)
            has_rate = any(each.rate_mm_per_day is not None for each in listed.fruitlets)
            trials.append(has_rate and listed.ambiguity is None)
    return trials


def compute_figures(counts: Sequence[Counts]) -> dict[str, tuple[float, float, float]]:
    """Return each of `FIGURES` with its 90% interval, from a bootstrap over the clusters."""
    figures = {}
    for name, (part, whole, factor) in FIGURES.items():
        parts, wholes = ([each.get(key, 0) for each in counts] for key in (part, whole))
        value, low, high = estimate_ratio(parts, wholes)
        figures[name] = factor * value, factor * low, factor * high
    return figures


def estimate_ratio(parts: Sequence[float], wholes: Sequence[float]) -> tuple[float, float, float]:
    """Return the ratio of two sums over clusters, and its 90% interval from a bootstrap of them."""
    draws = np.random.default_rng(0).integers(len(parts), size=(2000, len(parts)))
    resampled = np.take(parts, draws).sum(axis=1) / np.take(wholes, draws).sum(axis=1).clip(min=1)
    low, high = np.percentile(resampled, (5, 95))
    return sum(parts) / sum(wholes) if any(wholes) else math.nan, low, high
