"""The JSON and CSV output of `fieldcam evaluate`."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict

from fieldcam.evaluation.agreement import (
    SizePair,
    SizingScore,
    group_by_day,
    only_by_calipers,
    only_by_camera,
    score_sizes,
)
from fieldcam.evaluation.blocks import CaliperComparison
from fieldcam.evaluation.tracks import RateScore
from fieldcam.io.output import Json, format_csv, round_all, round_optional

SCHEMA_VERSION = 3
STORED_RESULTS = "stored results"
"""The name of the result set that the data folder holds."""
ALL_DAYS = "all"
CSV_COLUMNS = ("block", "source", "day", "association", "measure", "value")
CsvRow = tuple[str, str, str, str, float | int | None]


def comparison_document(found: CaliperComparison) -> Json:
    """Return the document that `--json` prints. Differences are camera minus calipers."""
    sizes = {
        day.isoformat(): score_document(score_sizes(pairs))
        for day, pairs in group_by_day(found.pairs).items()
    }
    sizes[ALL_DAYS] = score_document(score_sizes(found.pairs))
    results = {"name": STORED_RESULTS, "sizes": sizes} | pairs_document(found.pairs, found.unnamed)
    results["lists"] = {day.isoformat(): asdict(each) for day, each in found.tracks.lists.items()}
    results["rates"] = _describe_rates(found.tracks.rates)
    results["tags"] = {fault.value: tags for fault, tags in found.tracks.tag_ids.items()}
    return {
        "schema": SCHEMA_VERSION,
        "block": found.block,
        "simulated": found.simulated,
        "notes": list(found.notes),
        "refused": list(found.withheld),
        # A list, so that scripts find each figure where the paper's fuller document has it.
        "result_sets": [results],
    }


def _describe_rates(score: RateScore) -> Json:
    bias = score.agreement.reportable_bias_mm if score.agreement else None
    limits = score.agreement.limits_mm if score.agreement else None
    return {
        "by_calipers": score.by_calipers,
        "by_camera": score.by_camera,
        "wrong": score.wrong,
        "bias_mm_per_day": round_optional(bias, 4),
        "limits95_mm_per_day": None if limits is None else round_all(limits, 4),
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


def comparison_csv(found: CaliperComparison) -> str:
    """Return the statistics of `comparison_document` as CSV."""
    (results,) = comparison_document(found)["result_sets"]
    rows = list(flatten_sizes(results))
    for day, counts in results["lists"].items():
        rows += flatten_measures(results["name"], day, "", {"list": counts})
    rows += flatten_measures(results["name"], ALL_DAYS, "", {"rates": results["rates"]})
    return format_measures(found.block, rows)


def format_measures(block: str, rows: Iterable[CsvRow]) -> str:
    """Format statistics as CSV, one per row, omitting unknown ones."""
    return format_csv([CSV_COLUMNS, *([block, *row] for row in rows if row[-1] is not None)])


def flatten_sizes(results: Json) -> Iterator[CsvRow]:
    """Flatten the size statistics of one of a document's result sets to CSV rows."""
    for day, sizes in results["sizes"].items():
        yield from flatten_measures(results["name"], day, "", sizes)
    yield (results["name"], ALL_DAYS, "", "unnamed", results["unnamed"])


def flatten_measures(source: str, day: str, association: str, figures: Json) -> Iterator[CsvRow]:
    """Flatten the statistics in `figures` to CSV rows: scalars first, then nested ones.

    Each row starts with `source`, `day` and `association` (the matching method). Nested statistics
    get their parent's name as a prefix.
    """
    for measure, value in sorted(figures.items(), key=lambda item: isinstance(item[1], dict)):
        if isinstance(value, dict):
            inner = {f"{measure}_{each}": figure for each, figure in value.items()}
            yield from flatten_measures(source, day, association, inner)
        elif isinstance(value, list):
            ends = zip(("low", "high"), value, strict=True)
            yield from ((source, day, association, f"{measure}_{end}", mm) for end, mm in ends)
        else:
            yield (source, day, association, measure, value)


def _pair(pair: SizePair) -> Json:
    """Convert one fruit's camera and caliper sizes on one day to JSON."""
    return _name(pair) | {
        "camera_mm": round_optional(pair.camera_mm, 3),
        "calipers_mm": round_optional(pair.calipers_mm, 3),
        "outlier": pair.outlier,
    }


def _name(pair: SizePair) -> Json:
    return {"date": pair.day.isoformat(), "tag": pair.tag_id, "fruit": pair.fruit}
