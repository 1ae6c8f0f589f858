"""Count the right and wrong growth rates of rendered passes in an untidy orchard."""

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from functools import cache, partial
from typing import Annotated

from export.common import open_process_pool
from export.data.render_sweeps import MAX_CLUSTERS
from export.evaluate.crop_load import compare_forecasts
from export.evaluate.list_errors import format_list_errors
from export.evaluate.operators import Operator, check_cluster
from export.evaluate.pass_scores import (
    PassedCluster,
    compute_figures,
    rate_other_clusters,
    score_cluster,
    takes_stray,
)
from export.evaluate.walks import ClusterWalk, Loop, walk_block
from export.simulator.cameras import CameraPreset
from fieldcam._util.command_line import Count, PositiveCount, parse_count, parse_with
from fieldcam._util.text import format_count

ClusterCount = Annotated[int, parse_with(partial(parse_count, least=1, most=MAX_CLUSTERS), "N")]
OPERATOR_FIGURES = (
    "right_rate_pct",
    "wrong_rate_pct",
    "right_list_pct",
    "taps_per_scan",
    "extra_views_per_scan",
    "circle_mae_mm",
)


def check_by_all(walk: ClusterWalk) -> dict[Operator, PassedCluster]:
    """Return a walked cluster as each operator leaves it."""
    cluster = walk.load_cluster()
    measure = cache(walk.measure_at)
    return {operator: check_cluster(cluster, operator, measure) for operator in Operator}


def format_loops(loops: Sequence[Loop]) -> str:
    """Say how many scans were complete at the first and the second try, and with how many views."""
    first = [loop.is_complete for loop in loops if loop.attempt == 0]
    second = [loop.is_complete for loop in loops if loop.attempt > 0]
    views = Counter(ended.views for loop in loops for ended in loop.passes if ended.is_complete)
    counts = ", ".join(f"{views[count]} with {count}" for count in sorted(views, reverse=True))
    return (
        f"{sum(first)} of {len(first)} loops were complete at the first try, and {sum(second)} of"
        f" {len(second)} at the second. Complete passes by their views: {counts or 'none'}."
    )


def format_operators(outcomes: Sequence[Mapping[Operator, PassedCluster]]) -> Iterator[str]:
    """Yield a Markdown table with each operator's figures, and then their forecasts."""
    checked = {operator: [outcome[operator] for outcome in outcomes] for operator in Operator}
    figures = [compute_figures(list(map(score_cluster, clusters))) for clusters in checked.values()]
    yield f"| figure (90% interval) | {' | '.join(checked)} |"
    yield f"| --- |{' ---: |' * len(checked)}"
    for name in OPERATOR_FIGURES:
        digits = 1 if name.endswith("pct") else 2
        cells = []
        for value, low, high in (by_name[name] for by_name in figures):
            text = f"{value:.{digits}f} ({low:.{digits}f} to {high:.{digits}f})"
            cells.append("" if math.isnan(value) else text)
        yield f"| {name} | {' | '.join(cells)} |"
    for operator, clusters in checked.items():
        yield f"\nAn operator who {operator}: {compare_forecasts(clusters)}"


def format_report(clusters: Sequence[PassedCluster]) -> Iterator[str]:
    """Yield the lines of a Markdown report of the figures, the errors and the forecast."""
    counts = list(map(score_cluster, clusters))
    totals = {key: sum(each.get(key, 0) for each in counts) for key in sorted(set().union(*counts))}
    stayed = format_count(round(totals["stayed"]), "fruitlet")
    yield f"In {format_count(len(clusters), 'cluster')}, {stayed} stayed on the tree.\n"
    yield "| figure | value | 90% interval |\n| --- | ---: | ---: |"
    for name, (value, low, high) in compute_figures(counts).items():
        digits = 1 if name.endswith("pct") else 3
        if not math.isnan(value):
            yield f"| {name} | {value:.{digits}f} | {low:.{digits}f} to {high:.{digits}f} |"
    yield f"| wrongly_fallen | {totals.get('wrongly_fallen', 0):.0f} | |"
    yield f"| strays_taken | {sum(map(takes_stray, clusters, clusters[1:], strict=False))} | |"
    trials = rate_other_clusters(clusters)
    yield f"| other_cluster_rated | {sum(trials)} of {len(trials)} | |\n"
    yield from (f"- {key}: {count:.0f}" for key, count in totals.items() if ": " in key)
    for index, each in enumerate(counts):
        if each["wrong"]:
            yield f"- cluster {index} has wrong rates: {each['wrong']:.0f}"
    yield ""
    yield from format_list_errors(clusters)
    yield f"\n{compare_forecasts(clusters)}"


def evaluate_passes(
    *,
    seed: Count,
    daylight_seed: Count | None = None,
    clusters: ClusterCount = 20,
    processes: PositiveCount = 2,
) -> None:
    """Walk rendered clusters with the app, and count the right and wrong growth rates.

    `python -m export evaluate-passes --seed N` circles each cluster on two days with an unsteady
    hand, and half of them in wind. The app chooses, saves and analyzes the views, on a simulated
    clock. If a pass breaks off, the operator circles once more. The report scores the lists, the
    crop load, and simulated operators who check the lists. It also gives the rates of misses and
    false positives that the simulated blocks use.

    Each cluster's data folder is kept, so an interrupted run resumes, and a change to the tracker
    is judged without rendering. Another version or network analyzes the kept photos again. After a
    change to the capture or the simulator, delete `export/.cache/passes`.

    Args:
        seed: The seed of a block for the flash rig. The app was tuned on 101, 721, 722, 1091,
            1092, 1201, 1202, 1301, 1302, 5311, 5312, 6311, 6312, 6411 and 6412.
        daylight_seed: Also walk a block of this seed with a ZED Mini, and score the operators on
            both blocks together.
        clusters: The number of clusters in each block.
        processes: The number of processes.
    """
    blocks = {CameraPreset.FLASH_RIG: walk_block(seed, CameraPreset.FLASH_RIG, clusters, processes)}
    if daylight_seed is not None:
        camera = CameraPreset.ZED_MINI
        blocks[camera] = walk_block(daylight_seed, camera, clusters, processes)
    pooled = []
    for camera, walks in blocks.items():
        with open_process_pool(processes) as pool:
            outcomes = list(pool.map(check_by_all, walks))
        print(f"Seed {walks[0].block.seed}, {camera}:")
        print(format_loops([loop for walk in walks for loop in walk.load_loops()]))
        print(*format_report([outcome[Operator.WALKS_ON] for outcome in outcomes]), "", sep="\n")
        print(*format_operators(outcomes), "", sep="\n", flush=True)
        pooled += outcomes
    if daylight_seed is not None:
        print("Both blocks:", *format_operators(pooled), sep="\n")
