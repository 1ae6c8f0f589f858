"""Compare the paper's method with ours on the photos of rendered loops."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import product

from export.data.render_sweeps import ViewTruth
from export.evaluate.common import load_pipeline
from export.evaluate.crop_load import compare_forecasts
from export.evaluate.pass_scores import PassedCluster, compute_figures, score_cluster
from export.evaluate.passes import ClusterCount
from export.evaluate.walks import ClusterWalk, walk_block
from export.simulator.cameras import CameraPreset
from fieldcam._util.command_line import Count, PositiveCount
from fieldcam.tracking.tracks import Association, ScanInput, View
from fieldcam.types import Expectation, Method, Settings

FIGURES = ("right_rate_pct", "wrong_rate_pct", "size_mae_mm", "rate_mae_mm_per_day")


def choose_photos(views: Sequence[View], truths: Mapping[str, ViewTruth]) -> list[View]:
    """Return the views of a loop that a careful operator would have taken as single photos.

    Those are the view from the front, which shows the tag, and the one that best adds to it.
    """
    if len(views) < 2:
        return list(views)
    front, *others = views

    def measure_visibility(other: View) -> float:
        visible: dict[int, float] = {}
        for shown in (*truths[front.id].fruitlets, *truths[other.id].fruitlets):
            if shown.in_target:
                visible[shown.id] = max(visible.get(shown.id, 0.0), shown.visible_fraction)
        return sum(visible.values())

    return [front, max(others, key=measure_visibility)]


def photograph_cluster(walk: ClusterWalk, method: Method) -> PassedCluster:
    """Size a walked cluster in two of each day's photos, without knowledge of the others."""
    cluster = walk.load_cluster()
    expected = Expectation(cluster.plan.tag_id)
    settings = Settings(method=method)
    scans = []
    for scan in cluster.scans:
        views = []
        for view in choose_photos(scan.views, cluster.truths):
            pair = walk.load_pair(view.id)
            result = load_pipeline().analyze(pair, view.result.calibration, expected, settings)
            views.append(View(view.id, result))
        scans.append(ScanInput(scan.day, tuple(views)))
    return replace(cluster, scans=tuple(scans))


def format_comparison(variants: Mapping[str, Sequence[PassedCluster]]) -> Iterator[str]:
    """Yield the lines of a Markdown table of each variant's figures with their 90% intervals."""
    yield f"| photos, sizing, matching | {' | '.join(FIGURES)} | forecast |"
    yield f"| --- |{' ---: |' * len(FIGURES)} --- |"
    for name, clusters in variants.items():
        figures = compute_figures(list(map(score_cluster, clusters)))
        cells = ("{:.3g} ({:.3g} to {:.3g})".format(*figures[each]) for each in FIGURES)
        yield f"| {name} | {' | '.join(cells)} | {compare_forecasts(clusters)} |"


def _keep_views(scans: Sequence[ScanInput], count: int) -> tuple[ScanInput, ...]:
    return tuple(replace(scan, views=scan.views[:count]) for scan in scans)


def evaluate_methods(
    *, seed: Count, clusters: ClusterCount = 20, processes: PositiveCount = 2
) -> None:
    """Compare the paper's sizing and matching with ours, on the same one or two photos.

    `python -m export evaluate-methods --seed N` uses the flash photos of `evaluate-passes`, which
    gives the figures of the whole loops.

    Args:
        seed: The seed of the block.
        clusters: The number of clusters.
        processes: The number of processes.
    """
    walks = walk_block(seed, CameraPreset.FLASH_RIG, clusters, processes)
    sized = {
        method: [photograph_cluster(walk, method) for walk in walks]
        for method in (Method.PAPER, Method.DEFAULT)
    }
    variants = {}
    for photos, (method, found), association in product((1, 2), sized.items(), Association):
        variants[f"{photos}, {method}, {association}"] = [
            replace(each, scans=_keep_views(each.scans, photos), association=association)
            for each in found
        ]
    print(*format_comparison(variants), sep="\n")
