"""The JSON and CSV output of `fieldcam evaluate`."""

from collections.abc import Iterator
from dataclasses import asdict

from fieldcam.evaluation.agreement import SizePair, SizingScore, only_by_calipers, only_by_camera
from fieldcam.evaluation.scores import Evaluation, ResultSetScore, Timing, TrackingScore, aapd
from fieldcam.io.output import Json, format_csv, round_all, round_optional

SCHEMA_VERSION = 2
ALL_DAYS = "all"
CSV_COLUMNS = ("block", "source", "day", "association", "measure", "value")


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
    rows = _csv_rows(evaluation_report(found))
    return format_csv([CSV_COLUMNS, *([found.block, *row] for row in rows if row[-1] is not None)])


CsvRow = tuple[str, str, str, str, float | int | None]


def _csv_rows(document: Json) -> Iterator[CsvRow]:
    yield from _measures("calipers", "", "", document["calipers"])
    for each in document["result_sets"]:
        for day, sizes in each["sizes"].items():
            yield from _measures(each["name"], day, "", sizes)
        yield (each["name"], ALL_DAYS, "", "unnamed", each["unnamed"])
        yield from _measures(each["name"], "", "known", each["known_association"])
        for run in each["end_to_end"]:
            method, figures = run["method"], {k: v for k, v in run.items() if k != "method"}
            yield from _measures(each["name"], "", method, figures)
    for what, seconds in document["seconds_per_cluster"].items():
        yield from _measures(what, "", "", seconds)


def _measures(source: str, day: str, association: str, figures: Json) -> Iterator[CsvRow]:
    """Flatten the statistics in `figures` to CSV rows: scalars first, then nested ones.

    Each row starts with `source`, `day` and `association` (the matching method). Nested statistics
    get their parent's name as a prefix.
    """
    for measure, value in sorted(figures.items(), key=lambda item: isinstance(item[1], dict)):
        if isinstance(value, dict):
            inner = {f"{measure}_{each}": figure for each, figure in value.items()}
            yield from _measures(source, day, association, inner)
        elif isinstance(value, list):
            ends = zip(("low", "high"), value, strict=True)
            yield from ((source, day, association, f"{measure}_{end}", mm) for end, mm in ends)
        else:
            yield (source, day, association, measure, value)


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
        "pairs": [_pair(pair) for pair in found.pairs],
        "only_by_camera": [_name(pair) for pair in only_by_camera(found.pairs)],
        "only_by_calipers": [_name(pair) for pair in only_by_calipers(found.pairs)],
        "unnamed": found.unnamed,
    }


def _sizing(score: SizingScore) -> Json:
    """Convert camera-versus-caliper size error statistics to JSON."""
    agreed = score.agreement
    limits = None if agreed is None else agreed.limits_mm
    return {
        "measured": score.measured,
        "sized": score.sized,
        "sized_pct": round_optional(score.sized_pct, 2),
        "outliers": score.outliers,
        "mae_mm": round_optional(score.mae_mm, 4),
        "mape_pct": round_optional(score.mape_pct, 3),
        "r2": round_optional(score.r2, 4),
        "bias_mm": round_optional(None if agreed is None else agreed.reportable_bias_mm, 4),
        "limits95_mm": None if limits is None else round_all(limits, 4),
    }


def _tracking(run: TrackingScore, truth_pct: float | None) -> Json:
    """Convert one tracking method's matching accuracy and forecast to JSON.

    `truth_pct` is the fruit set predicted from the caliper sizes.
    """
    matches, fates = run.association, run.fates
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


def _pair(pair: SizePair) -> Json:
    """Convert one fruit's camera and caliper sizes on one day to JSON."""
    return _name(pair) | {
        "camera_mm": round_optional(pair.camera_mm, 3),
        "calipers_mm": round_optional(pair.calipers_mm, 3),
        "outlier": pair.outlier,
    }


def _name(pair: SizePair) -> Json:
    return {"date": pair.day.isoformat(), "tag": pair.tag_id, "fruit": pair.fruit}
