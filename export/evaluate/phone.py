"""Import a phone's rendered clips as one block, and score its sizes, rates and crop load."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from export.common import open_process_pool
from export.data.render_phone import (
    get_clip_path,
    get_start,
    plan_clip,
    plan_phone_block,
    render_clips,
)
from export.data.render_sweeps import DAYS, ShownFruitlet, ViewTruth, is_windy
from export.evaluate.common import to_visit_date
from export.evaluate.crop_load import compare_forecasts
from export.evaluate.list_errors import format_list_errors
from export.evaluate.pass_scores import PassedCluster, compute_figures, score_cluster
from export.evaluate.passes import ClusterCount
from export.simulator import BlockPlan
from export.simulator.phone import PhoneLoop
from fieldcam._util.command_line import Count, PositiveCount
from fieldcam.errors import InputError
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import open_read_only
from fieldcam.tracking.tracks import ScanInput
from fieldcam.types import TAG_SIZE_MM
from fieldcam.workflows.importing.requests import ImportRequest, Outcome
from fieldcam.workflows.importing.run import run_import

FOLDER = Path("export/.cache/phone")
BLOCK = "Phone"
FIGURES = ("right_rate_pct", "wrong_rate_pct", "mixed_row_pct", "size_mae_mm", "within_1.96_sd_pct")


def describe_view(filmed: PhoneLoop, time_s: float) -> ViewTruth:
    """Return where the fruit is in a frame. Its visible fraction is unknown, and given as 0."""
    places_px = filmed.locate_fruitlets_px(time_s).tolist()
    return ViewTruth(
        [
            ShownFruitlet(each.id, each.in_target, each.diameter_mm, (x, y), width_px, 0.0)
            for each, (x, y, width_px) in zip(filmed.scene.fruitlets, places_px, strict=True)
        ]
    )


def load_cluster(season: StoredSeason, block: BlockPlan, index: int) -> PassedCluster:
    """Return a cluster's stored views with their truth. A refused clip gives an empty scan."""
    plan = block.clusters[index]
    stored = {scan.day: scan.views for scan in season.load_scans(plan.tag_id)}
    scans = []
    truths = {}
    for day in DAYS:
        views = stored.get(get_start(index, day).date(), ())
        scans.append(ScanInput(to_visit_date(day), views))
        filmed = plan_clip(block, index, day)
        for view in views:
            taken_at = season.captures[view.id].taken.exposure.taken_at
            truths[view.id] = describe_view(
                filmed, (taken_at - get_start(index, day)).total_seconds()
            )
    return PassedCluster(plan, tuple(scans), truths)


def format_report(clusters: Sequence[PassedCluster]) -> Iterator[str]:
    """Yield the lines of a Markdown table of the figures with their 90% intervals."""
    counts = list(map(score_cluster, clusters))
    kinds = {
        "still air": [each for index, each in enumerate(counts) if not is_windy(index)],
        "wind": [each for index, each in enumerate(counts) if is_windy(index)],
        "both": counts,
    }
    figures = [compute_figures(each) for each in kinds.values()]
    yield f"| figure | {' | '.join(kinds)} |\n| --- | ---: | ---: | ---: |"
    stayed = (f"{sum(each['stayed'] for each in own):.0f}" for own in kinds.values())
    yield f"| fruitlets that stay | {' | '.join(stayed)} |"
    for name in FIGURES:
        digits = 1 if name.endswith("pct") else 3
        cells = (
            f"{value:.{digits}f} ({low:.{digits}f} to {high:.{digits}f})"
            for value, low, high in (each[name] for each in figures)
        )
        yield f"| {name} | {' | '.join(cells)} |"
    yield ""
    for cause in sorted({key for each in counts for key in each if ": " in key}):
        yield f"- {cause}: {sum(each.get(cause, 0) for each in counts):.0f}"
    yield ""
    yield from format_list_errors(clusters)
    yield f"\n{compare_forecasts(clusters)}"


def evaluate_phone(
    *, seed: Count, clusters: ClusterCount = 32, cache: Path = FOLDER, processes: PositiveCount = 2
) -> None:
    """Score the sizes and growth rates from a phone's rendered clips.

    `python -m export evaluate-phone --seed N` renders a loop per cluster and day, and imports
    them into one block. An interrupted run resumes. To analyze the clips again, delete the folder
    `data` in the seed's cache.

    Args:
        seed: The seed of the block. The mode was tuned on 731.
        clusters: The number of clusters, of which half are in wind.
        cache: The folder for the clips and the data folder.
        processes: The number of processes that render.
    """
    if clusters < 3:
        raise InputError("--clusters must be at least 3, so that one is in wind.")
    folder = cache / str(seed)
    block = plan_phone_block(seed)
    with open_process_pool(processes) as pool:
        list(pool.map(partial(render_clips, folder, block), range(clusters)))
    paths = [get_clip_path(folder, index, day) for day in DAYS for index in range(clusters)]
    request = ImportRequest(tuple(paths), folder / "data", BLOCK, True, tag_size_mm=TAG_SIZE_MM)
    # The simulator's days may be long past, which would otherwise hold them back.
    report = run_import(replace(request, is_forced=True))
    with open_read_only(folder / "data") as store:
        season = store.choose_season(BLOCK)
    passed = [load_cluster(season, block, index) for index in range(clusters)]
    print(*format_report(passed), "", *(each.label for each in report.retakes), sep="\n")
    for each in report.files:
        if each.outcome not in (Outcome.MEASURED, Outcome.KNOWN):
            print(f"{each.name} is {each.outcome.value}. {each.reason}")
