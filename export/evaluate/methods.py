"""Compare the paper's method with ours on the photos of rendered loops."""

import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import product
from pathlib import Path

import msgspec

from export.data.render_sweeps import (
    DAYS,
    PassShape,
    ViewTruth,
    get_stem,
    plan_block,
    render_cluster,
)
from export.evaluate.crop_load import compare_forecasts
from export.evaluate.pass_scores import PassedCluster, compute_figures, score_cluster
from export.evaluate.passes import FOLDER, ClusterCount
from export.evaluate.study_captures import load_pipeline, to_study_date
from export.simulator import BlockPlan, get_calibration
from export.simulator.cameras import CameraPreset
from fieldcam._util.command_line import Count
from fieldcam.storage.formats.images import read_pair
from fieldcam.tracking.tracks import Association, ScanInput, View
from fieldcam.types import Expectation, Method, Settings, StereoPair

FIGURES = ("right_rate_pct", "wrong_rate_pct", "size_mae_mm", "rate_mae_mm_per_day")


def choose_photos(folder: Path, index: int, day: int) -> dict[Path, ViewTruth]:
    """Return the stems and truths of the views that a careful operator would have taken.

    Those are the view from the front, which shows the tag, and the one that best adds to it.
    """
    stems = [get_stem(folder, index, day, view) for view in PassShape.LOOP.order_views(index, day)]
    truths = {
        stem: msgspec.json.decode(stem.with_suffix(".json").read_bytes(), type=ViewTruth)
        for stem in stems
    }

    def measure_visibility(other: Path) -> float:
        visible: dict[int, float] = {}
        for each in (*truths[stems[0]].fruitlets, *truths[other].fruitlets):
            if each.in_target:
                visible[each.id] = max(visible.get(each.id, 0.0), each.visible_fraction)
        return sum(visible.values())

    return {stem: truths[stem] for stem in (stems[0], max(stems[1:], key=measure_visibility))}


def photograph_cluster(folder: Path, block: BlockPlan, index: int, method: Method) -> PassedCluster:
    """Size a rendered cluster in two photos of each day."""
    plan = block.clusters[index]
    scans = []
    truths = {}
    for day in DAYS:
        views = []
        for stem, truth in choose_photos(folder, index, day).items():
            pair = StereoPair(*read_pair(Path(f"{stem}_left.png"), Path(f"{stem}_right.png")))
            result = load_pipeline().analyze(
                pair, get_calibration(block), Expectation(plan.tag_id), Settings(method=method)
            )
            views.append(View(stem.name, result))
            truths[stem.name] = truth
        scans.append(ScanInput(to_study_date(day), tuple(views)))
    return PassedCluster(plan, tuple(scans), truths)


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
    *, seed: Count, clusters: ClusterCount = 40, camera: CameraPreset = CameraPreset.FLASH_RIG
) -> None:
    """Compare the paper's sizing and matching with ours, on the same one or two photos.

    `python -m export evaluate-methods --seed N` uses the renders of `evaluate-passes`, which gives
    the figures of the whole loops.

    Args:
        seed: The seed of the block.
        clusters: The number of clusters.
        camera: The simulated camera.
    """
    block = plan_block(seed, camera)
    folder = FOLDER / f"{camera}-{PassShape.LOOP}-{seed}"
    sized: dict[Method, list[PassedCluster]] = {Method.PAPER: [], Method.DEFAULT: []}
    for index in range(clusters):
        render_cluster(folder, block, PassShape.LOOP, index)
        for method, found in sized.items():
            found.append(photograph_cluster(folder, block, index, method))
        print(f"Analyzed cluster {index + 1} of {clusters}.", file=sys.stderr)
    variants = {}
    for photos, (method, found), association in product((1, 2), sized.items(), Association):
        variants[f"{photos}, {method}, {association}"] = [
            replace(each, scans=_keep_views(each.scans, photos), association=association)
            for each in found
        ]
    print(*format_comparison(variants), sep="\n")
