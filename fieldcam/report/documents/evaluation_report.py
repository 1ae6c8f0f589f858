"""The JSON and CSV output of `fieldcam evaluate`."""

from collections.abc import Iterator
from dataclasses import asdict

from fieldcam.exchange.documents import Json, each_rounded, rounded
from fieldcam.exchange.tables.written import csv_text
from fieldcam.growth.evaluation.evaluating import (
    Evaluation,
    FollowingScore,
    ReadingsScore,
    Seconds,
    aapd,
)
from fieldcam.growth.evaluation.sizing import (
    SizePair,
    SizingScore,
    only_by_calipers,
    only_by_camera,
)

SCHEMA_VERSION = 1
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
        "refused": list(found.refused),
        "calipers": _forecast(found.persist_pct),
        "readings": [_readings(each, found.persist_pct) for each in found.readings],
        "seconds_per_cluster": {what: _seconds(each) for what, each in found.seconds.items()},
    }


def evaluation_csv(found: Evaluation) -> str:
    """Return the same statistics as CSV, one per row, omitting unknown ones."""
    rows = _csv_rows(evaluation_report(found))
    return csv_text([CSV_COLUMNS, *([found.block, *row] for row in rows if row[-1] is not None)])


CsvRow = tuple[str, str, str, str, float | int | None]


def _csv_rows(document: Json) -> Iterator[CsvRow]:
    yield from _measures("calipers", "", "", document["calipers"])
    for each in document["readings"]:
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
    """Flatten statistics into rows: scalars first, then nested ones with a prefix."""
    for measure, value in sorted(figures.items(), key=lambda item: isinstance(item[1], dict)):
        if isinstance(value, dict):
            inner = {f"{measure}_{each}": figure for each, figure in value.items()}
            yield from _measures(source, day, association, inner)
        elif isinstance(value, list):
            ends = zip(("low", "high"), value, strict=True)
            yield from ((source, day, association, f"{measure}_{end}", mm) for end, mm in ends)
        else:
            yield (source, day, association, measure, value)


def _readings(found: ReadingsScore, truth_pct: float | None) -> Json:
    days = {day.isoformat(): _sizing(score) for day, score in found.by_day.items()}
    return {
        "name": found.name,
        "sizes": days | {ALL_DAYS: _sizing(found.all_days)},
        "known_association": _judged(found.known_persist_pct, truth_pct),
        "end_to_end": [_following(each, truth_pct) for each in found.following],
        "pairs": [_pair(pair) for pair in found.pairs],
        "only_by_camera": [_name(pair) for pair in only_by_camera(found.pairs)],
        "only_by_calipers": [_name(pair) for pair in only_by_calipers(found.pairs)],
        "unnamed": found.unnamed,
    }


def _sizing(score: SizingScore) -> Json:
    agreed = score.agreement
    limits = None if agreed is None else agreed.limits_mm
    return {
        "measured": score.measured,
        "sized": score.sized,
        "sized_pct": rounded(score.sized_pct, 2),
        "outliers": score.outliers,
        "mae_mm": rounded(score.mae_mm, 4),
        "mape_pct": rounded(score.mape_pct, 3),
        "r2": rounded(score.r2, 4),
        "bias_mm": rounded(None if agreed is None else agreed.stated_bias_mm, 4),
        "limits95_mm": None if limits is None else each_rounded(limits, 4),
    }


def _following(run: FollowingScore, truth_pct: float | None) -> Json:
    matches, fates = run.association, run.fates
    shares = {
        "precision_pct": rounded(matches.precision_pct, 2),
        "recall_pct": rounded(matches.recall_pct, 2),
    }
    return {
        "method": run.method.value,
        "association": asdict(matches) | shares,
        "fates": asdict(fates) | {"right_pct": rounded(fates.right_pct, 2)},
        **_judged(run.persist_pct, truth_pct),
    }


def _judged(persist_pct: float | None, truth_pct: float | None) -> Json:
    return _forecast(persist_pct) | {"aapd_pct": rounded(aapd(persist_pct, truth_pct), 2)}


def _forecast(persist_pct: float | None) -> Json:
    abscise_pct = None if persist_pct is None else 100.0 - persist_pct
    return {"persist_pct": rounded(persist_pct, 2), "abscise_pct": rounded(abscise_pct, 2)}


def _seconds(found: Seconds) -> Json:
    return {
        "clusters": found.n,
        "mean_s": round(found.mean_s, 2),
        "median_s": round(found.median_s, 2),
        "times_faster_than_calipers": rounded(found.times_faster, 1),
    }


def _pair(pair: SizePair) -> Json:
    return _name(pair) | {
        "camera_mm": rounded(pair.camera_mm, 3),
        "calipers_mm": rounded(pair.calipers_mm, 3),
        "outlier": pair.outlier,
    }


def _name(pair: SizePair) -> Json:
    return {"date": pair.day.isoformat(), "tag": pair.tag_id, "fruit": pair.fruit}
