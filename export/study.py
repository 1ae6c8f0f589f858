"""Reproduce the paper's tables on the simulated sets from `capture-study`.

`python -m export evaluate-study [--clusters N] [--views N] [--report HTML]` evaluates the available
captures and prints the tables of docs/growth-quality.md. Caliper measurements are simulated by
adding the paper's errors to the true sizes.
"""

import argparse
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from itertools import repeat
from pathlib import Path
from statistics import mean

from export.study_captures import CLUSTERS, DAYS, STUDY, VIEWS, StudySet
from export.study_sets.data import StudyCluster, day_of, study_clusters, with_counts
from export.study_sets.truth import StudyTruth, study_truth
from fieldcam.errors import InputError
from fieldcam.growth.evaluation import (
    NO_FATES,
    Evaluation,
    ResultSetScore,
    TrackingScore,
    aapd,
    score_results,
)
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.tracks import Association
from fieldcam.report.evaluation_page import render_evaluation_page
from fieldcam.types import BlockRecord

ONLY_GEOMETRY = (Association.GEOMETRY,)
OPERATOR = "RAFT and operator"
"""The same results, plus the operator's count of dropped and occluded fruitlets at each tag."""


@dataclass(frozen=True, slots=True)
class SetResult:
    """The evaluation of one study set."""

    clusters: int
    pictures: int
    evaluation: Evaluation
    true_persist_pct: float
    """The growth model's prediction from the exact sizes."""


def persist_pct(block: BlockRecord) -> float | None:
    """Return the predicted fruit set (%) from the first to the last visit, or None."""
    try:
        return compute_forecast(block, day_of(DAYS[0]), day_of(DAYS[-1])).set_pct
    except InputError:
        return None


def evaluate(of: StudySet, clusters: int, views: int) -> SetResult:
    """Evaluate one study set with both stereo matchers."""
    found = list(study_clusters(of, "raft", views, clusters))
    truth = study_truth(of, [c.plan for c in found])
    true_pct = persist_pct(truth.exact)
    assert true_pct is not None  # every simulated block grows
    readings = (
        _scored("RAFT", found, truth, tuple(Association)),
        _scored(OPERATOR, map(with_counts, found), truth, ONLY_GEOMETRY),
        _scored("SGBM", study_clusters(of, "sgbm", views, clusters), truth, ONLY_GEOMETRY),
    )
    evaluation = Evaluation(of.name, persist_pct(truth.calipers), readings, simulated=True)
    pictures = sum(len(v.views) for c in found for v in c.visits)
    return SetResult(len(found), pictures, evaluation, true_pct)


def _scored(
    name: str,
    clusters: Iterable[StudyCluster],
    truth: StudyTruth,
    methods: Sequence[Association],
) -> ResultSetScore:
    named = (cluster.named for cluster in clusters)
    return score_results(name, named, truth.calipers, persist_pct, methods)


def sizing_table(results: Sequence[SetResult]) -> Iterator[str]:
    """Yield the lines of the paper's Table 2."""
    yield "| set | day | MAE mm | MAPE % | % sized | R2 | bias mm | limits of agreement mm |"
    yield "| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: |"
    for result in results:
        for readings in (r for r in result.evaluation.result_sets if r.name != OPERATOR):
            scores = [(f"{d:%d}", s) for d, s in readings.by_day.items()]
            days = [(str(DAYS[k] + 1), s) for k, (_, s) in enumerate(scores)]
            for day, score in [*days, ("all", readings.all_days)]:
                agreed = score.agreement
                limits = None if agreed is None else agreed.limits_mm
                yield (
                    f"| {result.evaluation.block}, {readings.name} | {day}"
                    f" | {_number(score.mae_mm, '.3f')} | {_number(score.mape_pct, '.2f')}"
                    f" | {_number(score.sized_pct, '.1f')} | {_number(score.r2, '.3f')}"
                    f" | {'-' if agreed is None else f'{agreed.bias_mm:+.3f}'}"
                    f" | {'-' if limits is None else f'{limits[0]:+.2f} to {limits[1]:+.2f}'} |"
                )


def forecast_table(results: Sequence[SetResult]) -> Iterator[str]:
    """Yield the lines of the paper's Table 4, against both calipers and ground truth."""
    names = [r.evaluation.block for r in results]
    yield "| | " + " | ".join([*names, "mean"]) + " |"
    yield "| --- | " + " | ".join(["---:"] * (len(names) + 1)) + " |"
    yield _row("clusters, captures", [f"{r.clusters}, {r.pictures}" for r in results])
    yield _row("persist %, exact sizes", [f"{r.true_persist_pct:.1f}" for r in results])
    yield _row("persist %, calipers", [_number(r.evaluation.persist_pct, ".1f") for r in results])
    for k, readings in enumerate(results[0].evaluation.result_sets):
        if readings.name != OPERATOR:
            yield from _known_rows(results, k, readings.name)
        for n, run in enumerate(readings.tracking):
            name = f"{readings.name}, {run.method}"
            if readings.name != OPERATOR:
                yield from _association_rows(results, k, n, name)
            if run.method is Association.GEOMETRY:
                yield from _fate_rows(results, k, n, name)
            yield from _end_to_end_rows(results, k, n, name)


def _known_rows(results: Sequence[SetResult], k: int, name: str) -> Iterator[str]:
    known = [r.evaluation.result_sets[k].known_persist_pct for r in results]
    yield _row(f"{name}: KA persist %", [_number(x, ".1f") for x in known])
    yield _differences(f"{name}: KA AAPD", results, known)


def _association_rows(results: Sequence[SetResult], k: int, n: int, name: str) -> Iterator[str]:
    scores = [run.association for run in _runs(results, k, n)]
    yield _measure(f"{name}: precision %", [score.precision_pct for score in scores])
    yield _measure(f"{name}: recall %", [score.recall_pct for score in scores])


def _fate_rows(results: Sequence[SetResult], k: int, n: int, name: str) -> Iterator[str]:
    scores = [run.fates for run in _runs(results, k, n)]
    whole = sum(scores, NO_FATES)
    cells = [_number(score.right_pct, ".1f") for score in scores]
    yield _row(f"{name}: dropped vs. occluded accuracy %", cells, _number(whole.right_pct, ".1f"))
    yield _row(f"{name}: cases", [str(score.cases) for score in scores], str(whole.cases))
    wrongly = [score.fallen_but_hangs for score in scores]
    yield _row(f"{name}: occluded, reported as dropped", map(str, wrongly), str(sum(wrongly)))


def _end_to_end_rows(results: Sequence[SetResult], k: int, n: int, name: str) -> Iterator[str]:
    found = [run.persist_pct for run in _runs(results, k, n)]
    yield _row(f"{name}: E2E persist %", [_number(x, ".1f") for x in found])
    yield _differences(f"{name}: E2E AAPD", results, found)
    exact = [aapd(x, r.true_persist_pct) for x, r in zip(found, results, strict=True)]
    yield _measure(f"{name}: E2E AAPD vs. ground truth", exact)


def _runs(results: Sequence[SetResult], k: int, n: int) -> list[TrackingScore]:
    return [result.evaluation.result_sets[k].tracking[n] for result in results]


def _differences(name: str, results: Sequence[SetResult], found: Sequence[float | None]) -> str:
    against = [r.evaluation.persist_pct for r in results]
    return _measure(name, [aapd(x, y) for x, y in zip(found, against, strict=True)])


def _measure(name: str, values: Sequence[float | None]) -> str:
    known = [v for v in values if v is not None]
    last = f"{mean(known):.1f}" if known else "-"
    return _row(name, [_number(v, ".1f") for v in values], last)


def _row(name: str, cells: Iterable[str], last: str = "") -> str:
    return f"| {name} | " + " | ".join([*cells, last]) + " |"


def _number(value: float | None, form: str) -> str:
    return "-" if value is None else f"{value:{form}}"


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
    print("\n".join([*forecast_table(results), "", *sizing_table(results)]))
    if arguments.report is not None:
        arguments.report.write_text(render_evaluation_page([r.evaluation for r in results]))


if __name__ == "__main__":
    main()
