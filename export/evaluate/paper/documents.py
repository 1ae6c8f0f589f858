"""The JSON and CSV output of `python -m export evaluate-block`."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict

from export.evaluate.paper.pairs import (
    SizePair,
    SizingScore,
    only_by_calipers,
    only_by_camera,
)
from export.evaluate.paper.scores import Evaluation, ResultSetScore, Timing, TrackingScore, aapd
from export.evaluate.paper.sizes import SizeErrors
from fieldcam.formats.output import Json, format_csv, round_all, round_optional
from fieldcam.workflows.evaluation.documents import flatten_figures

SCHEMA_VERSION = 2
ALL_DAYS = "all"
CSV_COLUMNS = ("block", "source", "day", "association", "measure", "value")
CsvRow = tuple[str, str, str, str, float | int | None]


def evaluation_report(found: Evaluation) -> Json:
    """Return the document that `--json` prints, rounded to meaningful precision.

    `r2` is for a linear fit of camera on caliper sizes, as in the paper. Differences are camera
    minus calipers.
    """
    return {
        "schema": SCHEMA_VERSION,
        "block": found.block,
        "simulated": found.simulated,
        "notes": list(found.notes),
        "refused": list(found.withheld),
        "calipers": _forecast(found.persist_pct),
        "result_sets": [_result_set(each, found.persist_pct) for each in found.result_sets],
        "seconds_per_cluster": {what: _timing(each) for what, each in found.seconds.items()},
    }


def evaluation_csv(found: Evaluation) -> str:
    """Return the same statistics as CSV, one per row, omitting unknown ones."""
    return format_measures(found.block, _csv_rows(evaluation_report(found)))


def _csv_rows(document: Json) -> Iterator[CsvRow]:
    yield from flatten_measures("calipers", "", "", document["calipers"])
    for each in document["result_sets"]:
        yield from flatten_sizes(each)
        yield from flatten_measures(each["name"], "", "known", each["known_association"])
        for run in each["end_to_end"]:
            method = run["method"]
            figures = {k: v for k, v in run.items() if k != "method"}
            yield from flatten_measures(each["name"], "", method, figures)
    for what, seconds in document["seconds_per_cluster"].items():
        yield from flatten_measures(what, "", "", seconds)


def _result_set(found: ResultSetScore, truth_pct: float | None) -> Json:
    """Convert one set of camera results to JSON: size errors, forecasts and size pairs.

    `truth_pct` is the fruit set predicted from the caliper sizes.
    """
    days = {day.isoformat(): _sizing(score) for day, score in found.by_day.items()}
    return {
        "name": found.name,
        "sizes": days | {ALL_DAYS: _sizing(found.all_days)},
        "known_association": _scored_forecast(found.known_persist_pct, truth_pct),
        "end_to_end": [_tracking(each, truth_pct) for each in found.tracking],
        **pairs_document(found.pairs, found.unnamed),
    }


def _sizing(score: SizeErrors) -> Json:
    """Convert camera-versus-caliper size error statistics to JSON."""
    return score_document(score) | {
        "sized_pct": round_optional(score.sized_pct, 2),
        "mae_mm": round_optional(score.mae_mm, 4),
        "mape_pct": round_optional(score.mape_pct, 3),
        "r2": round_optional(score.r2, 4),
    }


def _tracking(run: TrackingScore, truth_pct: float | None) -> Json:
    """Convert one tracking method's matching accuracy and forecast to JSON.

    `truth_pct` is the fruit set predicted from the caliper sizes.
    """
    matches = run.association
    fates = run.fates
    rates = {
        "precision_pct": round_optional(matches.precision_pct, 2),
        "recall_pct": round_optional(matches.recall_pct, 2),
    }
    return {
        "method": run.method.value,
        "association": asdict(matches) | rates,
        "fates": asdict(fates) | {"right_pct": round_optional(fates.right_pct, 2)},
        **_scored_forecast(run.persist_pct, truth_pct),
    }


def _scored_forecast(persist_pct: float | None, truth_pct: float | None) -> Json:
    return _forecast(persist_pct) | {"aapd_pct": round_optional(aapd(persist_pct, truth_pct), 2)}


def _forecast(persist_pct: float | None) -> Json:
    abscise_pct = None if persist_pct is None else 100.0 - persist_pct
    return {
        "persist_pct": round_optional(persist_pct, 2),
        "abscise_pct": round_optional(abscise_pct, 2),
    }


def _timing(found: Timing) -> Json:
    """Convert the statistics of time spent per cluster to JSON."""
    return {
        "clusters": found.n,
        "mean_s": round(found.mean_s, 2),
        "median_s": round(found.median_s, 2),
        "times_faster_than_calipers": round_optional(found.times_faster, 1),
    }


def score_document(score: SizingScore) -> Json:
    """Convert the counts, the bias and the limits of agreement to JSON."""
    return {
        "measured": score.measured,
        "sized": score.sized,
        "outliers": score.outliers,
        "bias_mm": round_optional(score.bias_mm, 4),
        "limits95_mm": None if score.limits_mm is None else round_all(score.limits_mm, 4),
    }


def pairs_document(pairs: Sequence[SizePair], unnamed: int) -> Json:
    """Convert all pairs to JSON, and list the fruit that only one instrument measured."""
    return {
        "pairs": [_pair(pair) for pair in pairs],
        "only_by_camera": [_name(pair) for pair in only_by_camera(pairs)],
        "only_by_calipers": [_name(pair) for pair in only_by_calipers(pairs)],
        "unnamed": unnamed,
    }


def format_measures(block: str, rows: Iterable[CsvRow]) -> str:
    """Format statistics as CSV, one per row, omitting unknown ones."""
    return format_csv([CSV_COLUMNS, *([block, *row] for row in rows if row[-1] is not None)])


def flatten_sizes(results: Json) -> Iterator[CsvRow]:
    """Flatten the size statistics of one of a document's result sets to CSV rows."""
    for day, sizes in results["sizes"].items():
        yield from flatten_measures(results["name"], day, "", sizes)
    yield (results["name"], ALL_DAYS, "", "unnamed", results["unnamed"])


def _pair(pair: SizePair) -> Json:
    """Convert one fruit's camera and caliper sizes on one day to JSON."""
    return _name(pair) | {
        "camera_mm": round_optional(pair.camera_mm, 3),
        "calipers_mm": round_optional(pair.calipers_mm, 3),
        "outlier": pair.outlier,
    }


def _name(pair: SizePair) -> Json:
    return {"date": pair.day.isoformat(), "tag": pair.tag_id, "fruit": pair.fruit}


def flatten_measures(source: str, day: str, association: str, figures: Json) -> Iterator[CsvRow]:
    """Flatten statistics to CSV rows that start with their source, day and matching method."""
    for measure, value in flatten_figures(figures):
        yield source, day, association, measure, value
