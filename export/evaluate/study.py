"""Reproduce the paper's tables on six simulated blocks."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import repeat
from pathlib import Path
from statistics import mean

from export.common import open_process_pool
from export.evaluate.paper.clusters import NamedCluster
from export.evaluate.paper.page import render_evaluation_page
from export.evaluate.paper.scores import NO_FATES, Evaluation, TrackingScore, aapd, score_results
from export.evaluate.study_captures import (
    CLUSTERS,
    DAYS,
    SETS,
    STUDY,
    Job,
    StudySet,
    capture_study,
    to_study_date,
)
from export.evaluate.study_data import build_study_truth, load_study_clusters
from fieldcam._util.command_line import Count, PositiveCount
from fieldcam.errors import InputError
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.tracking.listing import list_visits
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import Association, Track, build_block_record
from fieldcam.types import BlockRecord, DetectionRef, Matcher


@dataclass(frozen=True, slots=True)
class SetResult:
    """The evaluation of one study set."""

    clusters: int
    captures: int
    evaluation: Evaluation
    true_persist_pct: float
    """The growth model's prediction from the exact sizes."""
    crop_error_pct: float
    """The error of the crop load, relative to the model's prediction from the exact sizes."""
    own_rate_pct: float
    """The fruitlets on the tree at the end that got a growth rate from their own two sizes."""
    wrong_rate_pct: float
    """The other growth rates, as a percentage of all."""


def compute_study_forecast(block: BlockRecord) -> Forecast:
    """Compute the forecast from the first to the last visit, or raise InputError."""
    return compute_forecast(block, to_study_date(DAYS[0]), to_study_date(DAYS[-1]))


def predict_set_pct(block: BlockRecord) -> float | None:
    """Return the predicted fruit set (%) from the first to the last visit, or None."""
    try:
        return compute_study_forecast(block).set_pct
    except InputError:
        return None


def evaluate(study_set: StudySet, clusters: int) -> SetResult:
    """Evaluate the scanned clusters of one study set with both stereo matchers."""
    jobs = [job for k in range(clusters) if (job := Job(study_set, k)).path.exists()]
    found = list(load_study_clusters(jobs, Matcher.RAFT))
    sgbm = load_study_clusters(jobs, Matcher.SGBM)
    plans = [study_set.plan_block().clusters[job.cluster] for job in jobs]
    truth = build_study_truth(study_set, plans)
    scores = (
        score_results("RAFT", found, truth.calipers, predict_set_pct),
        score_results("SGBM", sgbm, truth.calipers, predict_set_pct, [Association.GEOMETRY]),
    )
    tracked = [track_fruitlets(c.visits) for c in found]
    lists = {c.tag_id: list_visits(t) for c, t in zip(found, tracked, strict=True)}
    exact = compute_study_forecast(truth.exact)
    forecast = compute_study_forecast(build_block_record(study_set.name, lists))
    assert exact.set_pct and exact.persisting and forecast.persisting  # Every block grows.
    own = sum(count_own_rates(c, t.tracks, forecast) for c, t in zip(found, tracked, strict=True))
    return SetResult(
        len(found),
        sum(len(visit.views) for cluster in found for visit in cluster.visits),
        Evaluation(study_set.name, predict_set_pct(truth.calipers), scores, simulated=True),
        exact.set_pct,
        crop_error_pct=100 * (forecast.persisting / exact.persisting - 1),
        own_rate_pct=100 * own / len(exact.growth),
        wrong_rate_pct=100 * (1 - own / len(forecast.growth)),
    )


def count_own_rates(cluster: NamedCluster, tracks: Iterable[Track], forecast: Forecast) -> int:
    """Count a cluster's true fruitlets whose rate in a forecast comes from their own two sizes."""
    by_number = {str(track.number): track for track in tracks}
    own = set()
    for each in forecast.by_tag.get(cluster.tag_id, ()):
        visits = by_number[each.fruitlet.fruitlet].visits.values()
        sized = [visit.refs for visit in visits if visit.sighting.diameter_mm]
        if each.growth is not None and len(sized) > 1:
            first, last = (
                find_majority_name(refs, cluster.names) for refs in (sized[0], sized[-1])
            )
            own.add(first if first == last else None)
    return len(own - {None})


def find_majority_name(
    refs: Iterable[DetectionRef], names: Mapping[DetectionRef, str]
) -> str | None:
    """Return the name that most of some detections have, or None if most have none."""
    return Counter(map(names.get, refs)).most_common(1)[0][0]


def format_sizing_table(results: Sequence[SetResult]) -> Iterator[str]:
    """Yield the lines of the paper's Table 2."""
    yield "| set | day | MAE mm | MAPE % | % sized | R2 | bias mm | limits of agreement mm |"
    yield "| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: |"
    for result in results:
        for measured in result.evaluation.result_sets:
            scores = [(f"{d:%d}", s) for d, s in measured.by_day.items()]
            days = [(str(DAYS[k] + 1), s) for k, (_, s) in enumerate(scores)]
            for day, score in [*days, ("all", measured.all_days)]:
                agreed = score.agreement
                limits = None if agreed is None else agreed.limits_mm
                yield (
                    f"| {result.evaluation.block}, {measured.name} | {day}"
                    f" | {_format_number(score.mae_mm, '.3f')} |"
                    f" {_format_number(score.mape_pct, '.2f')} |"
                    f" {_format_number(score.sized_pct, '.1f')} |"
                    f" {_format_number(score.r2, '.3f')} |"
                    f" {'-' if agreed is None else f'{agreed.bias_mm:+.3f}'} |"
                    f" {'-' if limits is None else f'{limits[0]:+.2f} to {limits[1]:+.2f}'} |"
                )


def format_forecast_table(results: Sequence[SetResult]) -> Iterator[str]:
    """Yield the lines of the paper's Table 4, against both calipers and ground truth."""
    names = [r.evaluation.block for r in results]
    yield "| | " + " | ".join([*names, "mean"]) + " |"
    yield "| --- | " + " | ".join(["---:"] * (len(names) + 1)) + " |"
    yield _format_row("clusters, captures", [f"{r.clusters}, {r.captures}" for r in results])
    yield _format_row("persist %, exact sizes", [f"{r.true_persist_pct:.1f}" for r in results])
    yield _format_row(
        "persist %, calipers", [_format_number(r.evaluation.persist_pct, ".1f") for r in results]
    )
    errors_pct = [r.crop_error_pct for r in results]
    yield _format_metric_row("crop load error %", errors_pct)
    yield _format_metric_row("crop load absolute error %", [abs(each) for each in errors_pct])
    yield _format_metric_row("fruitlets with their own rate %", [r.own_rate_pct for r in results])
    yield _format_metric_row("wrong rates %", [r.wrong_rate_pct for r in results])
    for k, measured in enumerate(results[0].evaluation.result_sets):
        yield from _format_known_rows(results, k, measured.name)
        for n, run in enumerate(measured.tracking):
            name = f"{measured.name}, {run.method}"
            yield from _format_association_rows(results, k, n, name)
            if run.method is Association.GEOMETRY:
                yield from _format_fate_rows(results, k, n, name)
            yield from _format_end_to_end_rows(results, k, n, name)


def _format_known_rows(results: Sequence[SetResult], k: int, name: str) -> Iterator[str]:
    known = [r.evaluation.result_sets[k].known_persist_pct for r in results]
    yield _format_row(f"{name}: KA persist %", [_format_number(x, ".1f") for x in known])
    yield _format_aapd_row(f"{name}: KA AAPD", results, known)


def _format_association_rows(
    results: Sequence[SetResult], k: int, n: int, name: str
) -> Iterator[str]:
    scores = [run.association for run in _get_tracking_scores(results, k, n)]
    yield _format_metric_row(f"{name}: precision %", [score.precision_pct for score in scores])
    yield _format_metric_row(f"{name}: recall %", [score.recall_pct for score in scores])


def _format_fate_rows(results: Sequence[SetResult], k: int, n: int, name: str) -> Iterator[str]:
    scores = [run.fates for run in _get_tracking_scores(results, k, n)]
    whole = sum(scores, NO_FATES)
    cells = [_format_number(score.right_pct, ".1f") for score in scores]
    yield _format_row(
        f"{name}: dropped vs. occluded accuracy %", cells, _format_number(whole.right_pct, ".1f")
    )
    yield _format_row(f"{name}: cases", [str(score.cases) for score in scores], str(whole.cases))
    wrongly = [score.fallen_but_hangs for score in scores]
    yield _format_row(
        f"{name}: occluded, reported as dropped", map(str, wrongly), str(sum(wrongly))
    )


def _format_end_to_end_rows(
    results: Sequence[SetResult], k: int, n: int, name: str
) -> Iterator[str]:
    found = [run.persist_pct for run in _get_tracking_scores(results, k, n)]
    yield _format_row(f"{name}: E2E persist %", [_format_number(x, ".1f") for x in found])
    yield _format_aapd_row(f"{name}: E2E AAPD", results, found)
    exact = [aapd(x, r.true_persist_pct) for x, r in zip(found, results, strict=True)]
    yield _format_metric_row(f"{name}: E2E AAPD vs. ground truth", exact)
    signed = [
        None if x is None else x - r.true_persist_pct for x, r in zip(found, results, strict=True)
    ]
    yield _format_metric_row(f"{name}: E2E persist % minus ground truth", signed)


def _get_tracking_scores(results: Sequence[SetResult], k: int, n: int) -> list[TrackingScore]:
    return [result.evaluation.result_sets[k].tracking[n] for result in results]


def _format_aapd_row(name: str, results: Sequence[SetResult], found: Sequence[float | None]) -> str:
    against = [r.evaluation.persist_pct for r in results]
    return _format_metric_row(name, [aapd(x, y) for x, y in zip(found, against, strict=True)])


def _format_metric_row(name: str, values: Sequence[float | None]) -> str:
    known = [v for v in values if v is not None]
    last = f"{mean(known):.1f}" if known else "-"
    return _format_row(name, [_format_number(v, ".1f") for v in values], last)


def _format_row(name: str, cells: Iterable[str], last: str = "") -> str:
    return f"| {name} | " + " | ".join([*cells, last]) + " |"


def _format_number(value: float | None, spec: str) -> str:
    return "-" if value is None else f"{value:{spec}}"


def evaluate_study(
    *,
    sets: Count = SETS,
    clusters: Count = CLUSTERS,
    processes: PositiveCount = 2,
    report: Path | None = None,
) -> None:
    """Reproduce the paper's tables on the simulated growth study.

    The clusters are rendered and scanned first, which takes about 12 hours for all of them. An
    interrupted run resumes. Caliper sizes are the true sizes plus the paper's errors.

    Args:
        sets: Use the first N sets.
        clusters: The number of clusters per set.
        processes: The number of processes.
        report: Write an HTML report.
    """
    capture_study(sets, clusters, processes)
    with open_process_pool(processes) as pool:
        found = pool.map(evaluate, STUDY[:sets], repeat(clusters))
        results = list(found)
    print("\n".join([*format_forecast_table(results), "", *format_sizing_table(results)]))
    if report is not None:
        report.write_text(render_evaluation_page([r.evaluation for r in results]))
