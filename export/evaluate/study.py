"""Reproduce the paper's tables on the simulated sets from `capture-study`.

`python -m export evaluate-study [--clusters N] [--views N] [--report HTML]` evaluates the available
captures and prints the tables of docs/explanation/forecast-accuracy.md. Caliper measurements are
simulated by adding the paper's errors to the true sizes.
"""

import argparse
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from itertools import repeat
from pathlib import Path
from statistics import mean

from export.evaluate.study_captures import CLUSTERS, DAYS, STUDY, VIEWS, StudySet
from export.evaluate.study_data import (
    StudyCluster,
    StudyTruth,
    add_operator_counts,
    build_study_truth,
    load_study_clusters,
    to_study_date,
)
from fieldcam.errors import InputError
from fieldcam.growth.forecast import Forecast, FruitletState, compute_forecast
from fieldcam.report.evaluation_page import render_evaluation_page
from fieldcam.tracking.evaluation import (
    NO_FATES,
    Evaluation,
    ResultSetScore,
    TrackingScore,
    aapd,
    score_results,
)
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import Association, Track
from fieldcam.types import BlockRecord, FruitletRef, Presence

ONLY_GEOMETRY = (Association.GEOMETRY,)
OPERATOR = "RAFT and operator"
"""The same results, plus the operator's count of dropped and occluded fruitlets at each tag."""


@dataclass(frozen=True, slots=True)
class SetResult:
    """The evaluation of one study set."""

    clusters: int
    captures: int
    evaluation: Evaluation
    true_persist_pct: float
    """The growth model's prediction from the exact sizes."""
    not_seen: Counter[FruitletState]
    """The true states of the fruitlets that are left out because the last visit missed them."""


def compute_study_forecast(block: BlockRecord) -> Forecast:
    """Compute the forecast from the first to the last visit, or raise InputError."""
    return compute_forecast(block, to_study_date(DAYS[0]), to_study_date(DAYS[-1]))


def predict_set_pct(block: BlockRecord) -> float | None:
    """Return the predicted fruit set (%) from the first to the last visit, or None."""
    try:
        return compute_study_forecast(block).set_pct
    except InputError:
        return None


def evaluate(study_set: StudySet, clusters: int, views: int) -> SetResult:
    """Evaluate one study set with both stereo matchers."""
    found = list(load_study_clusters(study_set, "raft", views, clusters))
    truth = build_study_truth(study_set, [c.plan for c in found])
    exact = compute_study_forecast(truth.exact)
    assert exact.set_pct is not None  # every simulated block grows
    measured = (
        _score_clusters("RAFT", found, truth, tuple(Association)),
        _score_clusters(OPERATOR, map(add_operator_counts, found), truth, ONLY_GEOMETRY),
        _score_clusters(
            "SGBM", load_study_clusters(study_set, "sgbm", views, clusters), truth, ONLY_GEOMETRY
        ),
    )
    evaluation = Evaluation(
        study_set.name, predict_set_pct(truth.calipers), measured, simulated=True
    )
    captures = sum(len(v.views) for c in found for v in c.visits)
    return SetResult(len(found), captures, evaluation, exact.set_pct, _count_not_seen(found, exact))


def find_not_seen_ids(tracks: Iterable[Track], identities: Mapping[FruitletRef, int]) -> set[int]:
    """Return the true IDs of one cluster's fruitlets that the last visit reports as not seen.

    A track has the ID of its first detection. False detections have none and are omitted.
    """
    first_refs = (
        track.visits[min(track.visits)].refs[0]
        for track in tracks
        if track.visits[max(track.visits)].sighting.presence is Presence.NOT_SEEN
    )
    return {identities[ref] for ref in first_refs if ref in identities}


def _count_not_seen(clusters: Iterable[StudyCluster], exact: Forecast) -> Counter[FruitletState]:
    states = {(f.fruitlet.tag_id, int(f.fruitlet.fruitlet)): f.state for f in exact.fruitlets}
    return Counter(
        states[cluster.plan.tag_id, true_id]
        for cluster in clusters
        for true_id in find_not_seen_ids(track_fruitlets(cluster.visits), cluster.identities)
    )


def _score_clusters(
    name: str,
    clusters: Iterable[StudyCluster],
    truth: StudyTruth,
    methods: Sequence[Association],
) -> ResultSetScore:
    named = (cluster.named for cluster in clusters)
    return score_results(name, named, truth.calipers, predict_set_pct, methods)


def format_sizing_table(results: Sequence[SetResult]) -> Iterator[str]:
    """Yield the lines of the paper's Table 2."""
    yield "| set | day | MAE mm | MAPE % | % sized | R2 | bias mm | limits of agreement mm |"
    yield "| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: |"
    for result in results:
        for measured in (r for r in result.evaluation.result_sets if r.name != OPERATOR):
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
    for state in (FruitletState.PERSIST, FruitletState.ABSCISE, FruitletState.FALLEN):
        counts = [r.not_seen[state] for r in results]
        yield _format_row(f"RAFT: not seen, true state {state}", map(str, counts), str(sum(counts)))
    for k, measured in enumerate(results[0].evaluation.result_sets):
        if measured.name != OPERATOR:
            yield from _format_known_rows(results, k, measured.name)
        for n, run in enumerate(measured.tracking):
            name = f"{measured.name}, {run.method}"
            if measured.name != OPERATOR:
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


def main() -> None:
    """Evaluate all study sets and print the tables."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--clusters", type=int, default=CLUSTERS)
    parser.add_argument("--views", type=int, default=VIEWS)
    parser.add_argument("--processes", type=int, default=2)
    parser.add_argument("--report", type=Path)
    arguments = parser.parse_args()
    with ProcessPoolExecutor(arguments.processes) as pool:
        found = pool.map(evaluate, STUDY, repeat(arguments.clusters), repeat(arguments.views))
        results = list(found)
    print("\n".join([*format_forecast_table(results), "", *format_sizing_table(results)]))
    if arguments.report is not None:
        arguments.report.write_text(render_evaluation_page([r.evaluation for r in results]))


if __name__ == "__main__":
    main()
