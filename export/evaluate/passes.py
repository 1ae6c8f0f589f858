"""Count the right and wrong growth rates of rendered passes in an untidy orchard."""

import gzip
import math
import sys
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Annotated

import msgspec
import numpy as np

from export.data.render_sweeps import (
    DAYS,
    MAX_CLUSTERS,
    PassShape,
    ViewTruth,
    get_stem,
    plan_block,
    render_cluster,
    render_view,
)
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
from export.evaluate.study_captures import expect_view, get_cache_name, load_pipeline, to_study_date
from export.simulator import BlockPlan, get_calibration
from export.simulator.cameras import CameraPreset
from fieldcam._util.atomic import write_durably
from fieldcam._util.command_line import Count, PositiveCount, Switch, parse_count, parse_with
from fieldcam.errors import InputError
from fieldcam.storage.formats.images import read_pair
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import AnalysisResult, Detection, Expectation, Mask, StereoPair
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.types.serialization import dump_json, unpack_array

ClusterCount = Annotated[int, parse_with(partial(parse_count, least=1, most=MAX_CLUSTERS), "N")]
FOLDER = Path("export/.cache/passes")
DISPARITY_CELL_PX = 6
"""A cached disparity map only has to show what hides a fruitlet, so it is coarse."""
OPERATOR_FIGURES = (
    "right_rate_pct",
    "wrong_rate_pct",
    "right_list_pct",
    "taps_per_scan",
    "extra_views_per_scan",
    "circle_mae_mm",
)


@dataclass(frozen=True, slots=True, eq=False)
class CachedView:
    """One analyzed view, with its truth."""

    day: int
    result: AnalysisResult
    truth: ViewTruth


def analyze_cluster(
    folder: Path, block: BlockPlan, shape: PassShape, is_walked: bool, index: int
) -> Path:
    """Render and analyze a cluster unless that is cached, and return the file of its results."""
    path = folder / ("walked" if is_walked else get_cache_name()) / f"{index:02d}.json.gz"
    if path.exists() and not is_walked:
        return path
    render_cluster(folder, block, shape, index)
    scans: list[ScanInput] = []
    cached = []
    tag_id = block.clusters[index].tag_id
    for day in DAYS:
        scans.append(ScanInput(to_study_date(day), ()))
        for view in shape.order_views(index, day):
            stem = get_stem(folder, index, day, view)
            pair = StereoPair(*read_pair(Path(f"{stem}_left.png"), Path(f"{stem}_right.png")))
            expected = expect_view(tag_id, scans) if is_walked else Expectation(tag_id)
            result = load_pipeline().analyze(pair, get_calibration(block), expected)
            scans[-1] = replace(scans[-1], views=(*scans[-1].views, View(stem.name, result)))
            truth = msgspec.json.decode(stem.with_suffix(".json").read_bytes(), type=ViewTruth)
            cached.append(CachedView(day, _shrink(result), truth))
    write_durably(path, gzip.compress(dump_json(cached), mtime=0))
    return path


def _shrink(result: AnalysisResult) -> AnalysisResult:
    """Return a result without the clouds, outlines and detail that the tracker does not read."""
    if (window := result.window) is not None:
        rows, columns = (
            np.arange(n) // DISPARITY_CELL_PX * DISPARITY_CELL_PX for n in window.disparity_px.shape
        )
        window = replace(window, disparity_px=window.disparity_px[np.ix_(rows, columns)].round())
    no_mask = Mask(0, 0, np.zeros((1, 1), bool))
    fruitlets = tuple(
        replace(each, cloud_mm=each.cloud_mm[:0], mask=no_mask, outline=None)
        for each in result.fruitlets
    )
    return replace(result, fruitlets=fruitlets, window=window, timing_ms={})


def load_cluster(path: Path, block: BlockPlan) -> PassedCluster:
    """Load a file of `analyze_cluster`, whose name is its cluster's index in the block."""
    content = gzip.decompress(path.read_bytes())
    cached = msgspec.json.decode(content, type=list[CachedView], dec_hook=unpack_array)
    views = {View(str(k), each.result): each for k, each in enumerate(cached)}
    scans = (
        ScanInput(to_study_date(day), tuple(v for v, each in views.items() if each.day == day))
        for day in DAYS
    )
    truths = {view.id: each.truth for view, each in views.items()}
    return PassedCluster(block.clusters[int(path.name[:2])], tuple(scans), truths)


def measure_in_view(
    folder: Path,
    block: BlockPlan,
    shape: PassShape,
    index: int,
    view_id: str,
    at_px: PointPx | SpanPx,
) -> Detection | None:
    """Measure at a point or span of a view of `load_cluster`, and return None if that fails.

    A cached result has no masks, so the view is analyzed again, and rendered if it is not there.
    The measurement is cached too.
    """
    taken = [(day, view) for day in DAYS for view in shape.order_views(index, day)]
    stem = render_view(folder, block, shape, index, *taken[int(view_id)])
    place = "_".join(f"{coordinate:.1f}" for coordinate in at_px)
    path = folder / get_cache_name() / f"{stem.name}_{place}.json"
    if not path.exists():
        pair = StereoPair(*read_pair(Path(f"{stem}_left.png"), Path(f"{stem}_right.png")))
        expected = Expectation(block.clusters[index].tag_id)
        result = load_pipeline().analyze(pair, get_calibration(block), expected)
        try:
            outline = load_pipeline().measure_at(pair, result, at_px)
        except InputError:
            outline = None
        write_durably(path, dump_json([outline] if outline else []))
    outlines = msgspec.json.decode(path.read_bytes(), type=list[Detection], dec_hook=unpack_array)
    return next(iter(outlines), None)


def check_by_all(
    folder: Path, block: BlockPlan, shape: PassShape, path: Path
) -> dict[Operator, PassedCluster]:
    """Return the cluster in a file of `analyze_cluster` as each operator leaves it."""
    cluster = load_cluster(path, block)
    measure = partial(measure_in_view, folder, block, shape, int(path.name[:2]))
    return {operator: check_cluster(cluster, operator, measure) for operator in Operator}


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
    yield f"{len(clusters)} clusters, in which {totals['stayed']:.0f} fruitlets stay on the tree.\n"
    yield "| figure | value | 90% interval |\n| --- | ---: | ---: |"
    for name, (value, low, high) in compute_figures(counts).items():
        digits = 1 if name.endswith("pct") else 3
        yield f"| {name} | {value:.{digits}f} | {low:.{digits}f} to {high:.{digits}f} |"
    yield f"| wrongly_fallen | {totals.get('wrongly_fallen', 0):.0f} | |"
    yield f"| strays_taken | {sum(map(takes_stray, clusters, clusters[1:]))} | |"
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
    clusters: ClusterCount = 40,
    camera: CameraPreset = CameraPreset.FLASH_RIG,
    daylight_seed: Count | None = None,
    shape: PassShape = PassShape.LOOP,
    uncached: Switch = False,
    results: Path | None = None,
    processes: PositiveCount = 2,
) -> None:
    """Count the right and wrong growth rates of rendered passes.

    `python -m export evaluate-passes --seed N` renders one loop of nine views around each cluster
    on two days, analyzes each view, and scores the tracker and the crop load. It also prints the
    rates of misses and strays that the simulated blocks use. Images and results are cached,
    so that a change to the tracker is judged in seconds. An interrupted run resumes. Last, it
    scores simulated operators who check the lists.

    Each cached view was searched in full. A walk searches most views only around the cluster, so
    confirm a figure with `--uncached`, which analyzes the views as a walk does.

    Args:
        seed: The seed of the block. The tracker was tuned on 101, 721 and 722.
        clusters: The number of clusters.
        camera: The simulated camera.
        daylight_seed: Also scan as many clusters of this seed with a ZED Mini, and score the
            operators on both blocks together.
        shape: The camera's path. The arc has five views over 80°, and is for comparison.
        uncached: Analyze the views as a walk does.
        results: A folder with this seed's results, such as tests/samples/loops/flash. Only the
            views in which an operator measures are then rendered.
        processes: The number of processes.
    """
    if results is not None and daylight_seed is not None:
        raise InputError("--results holds only one block.", "Leave out --daylight-seed.")
    blocks = [(seed, camera)]
    if daylight_seed is not None:
        blocks.append((daylight_seed, CameraPreset.ZED_MINI))
    pooled = []
    for block_seed, preset in blocks:
        block = plan_block(block_seed, preset)
        folder = FOLDER / f"{preset}-{shape}-{block_seed}"
        with ProcessPoolExecutor(processes) as pool:
            if results is None:
                analyze = partial(analyze_cluster, folder, block, shape, uncached)
                analyzed = pool.map(analyze, range(clusters))
            else:
                analyzed = iter(sorted(results.glob("*.json.gz"))[:clusters])
            paths = []
            for path in analyzed:
                paths.append(path)
                print(f"Analyzed cluster {len(paths)} of {clusters}.", file=sys.stderr)
            outcomes = list(pool.map(partial(check_by_all, folder, block, shape), paths))
        print(f"Seed {block_seed}, {preset}, {shape}, {'uncached' if uncached else 'cached'}:")
        print(*format_report([outcome[Operator.WALKS_ON] for outcome in outcomes]), "", sep="\n")
        print(*format_operators(outcomes), "", sep="\n", flush=True)
        pooled += outcomes
    if daylight_seed is not None:
        print("Both blocks:", *format_operators(pooled), sep="\n")
