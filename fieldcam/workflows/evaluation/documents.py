"""The JSON and CSV output of `fieldcam evaluate`. Differences are camera minus calipers."""

from collections.abc import Iterator, Sequence
from dataclasses import asdict

from fieldcam.formats.output import Json, format_csv, round_all
from fieldcam.workflows.evaluation.comparison import CaliperComparison, sum_counts
from fieldcam.workflows.evaluation.forecasts import BlockForecasts, ComparedForecast
from fieldcam.workflows.evaluation.pairing import FruitletMatch, summarize_matches
from fieldcam.workflows.evaluation.unaided_lists import TrialScan

SCHEMA_VERSION = 4
DIGITS = 4


def comparison_document(comparison: CaliperComparison) -> Json:
    """Return the document that `--json` prints."""
    visits = comparison.visits
    return {
        "schema": SCHEMA_VERSION,
        "block": comparison.block,
        "simulated": comparison.simulated,
        "between": None if visits is None else [str(visit) for visit in visits],
        **_describe_figures(comparison),
        "warnings": [asdict(warning) for warning in comparison.warnings],
        "scans": [_describe_scan(scan, comparison) for scan in comparison.scans],
    }


def comparison_csv(comparison: CaliperComparison) -> str:
    """Return the known figures of `comparison_document` as CSV, one per row."""
    figures = flatten_figures(_describe_figures(comparison))
    rows = [(comparison.block, name, value) for name, value in figures if value is not None]
    return format_csv([("block", "measure", "value"), *rows])


def flatten_figures(figures: Json) -> Iterator[tuple[str, float | None]]:
    """Yield a document's numbers by name. Nested ones come last, with their parent as a prefix."""
    for name, value in sorted(figures.items(), key=lambda item: isinstance(item[1], dict)):
        if isinstance(value, dict):
            yield from ((f"{name}_{inner}", figure) for inner, figure in flatten_figures(value))
        elif isinstance(value, list):
            yield from zip((f"{name}_low", f"{name}_high"), value, strict=True)
        else:
            yield name, value


def _describe_figures(comparison: CaliperComparison) -> Json:
    sizes = _describe_agreement(comparison.sizes, "mm")
    sizes["unrelated_limits95_mm"] = _describe_agreement(comparison.unrelated, "mm")["limits95_mm"]
    rates = _describe_agreement(comparison.rates, "mm_per_day")
    narrowing = comparison.narrowing
    sizes["too_narrow_pct"] = _to_percent(narrowing.sizes if narrowing else None)
    rates["too_narrow_pct"] = _to_percent(narrowing.rates if narrowing else None)
    return {
        "forecast": _describe_forecast(comparison.forecast),
        "whole_block": _describe_whole_block(comparison.whole_block),
        "counts": asdict(sum_counts(comparison.scans)),
        "sizes": sizes,
        "rates": rates,
        "corrections_left_out": sum(scan.corrections for scan in comparison.scans),
    }


def _describe_forecast(forecast: ComparedForecast | None) -> Json:
    if forecast is None:
        return dict.fromkeys(("clusters", "camera", "calipers", "difference_interval90"))
    figures = {"set_pct": forecast.set_pct, "persisting": forecast.persisting}.items()
    return {
        "clusters": forecast.clusters,
        "camera": {name: round(figure.camera, DIGITS) for name, figure in figures},
        "calipers": {name: round(figure.calipers, DIGITS) for name, figure in figures},
        "difference_interval90": {
            name: _round_limits(figure.interval90) for name, figure in figures
        },
    }


def _describe_whole_block(forecasts: BlockForecasts | None) -> Json | None:
    if forecasts is None:
        return None
    return {
        "clusters": forecasts.clusters,
        "growth_per_cluster": round(forecasts.growth, DIGITS),
        "calipers_per_cluster": round(forecasts.calipers, DIGITS),
    }


def _describe_agreement(matches: Sequence[FruitletMatch], unit: str) -> Json:
    agreement = summarize_matches(matches)
    return {
        "pairs": len(matches),
        f"bias_{unit}": None if agreement is None else round(agreement.bias_mm, DIGITS),
        f"limits95_{unit}": None if agreement is None else _round_limits(agreement.limits_mm),
    }


def _describe_scan(scan: TrialScan, comparison: CaliperComparison) -> Json:
    camera_mm, calipers_mm = comparison.find_unpaired(scan)
    matches = (match for match in comparison.sizes if match.scan is scan)
    return {
        "tag": scan.tag_id,
        "date": scan.day.isoformat(),
        "failed": scan.is_failure,
        "camera": scan.camera_count,
        "calipers": scan.caliper_count if scan.is_complete else None,
        "pairs_mm": [round_all((match.camera, match.calipers), DIGITS) for match in matches],
        "only_camera_mm": round_all(list(camera_mm.values()), DIGITS),
        "only_calipers_mm": list(calipers_mm.values()),
    }


def _to_percent(fraction: float | None) -> int | None:
    return None if fraction is None else round(100 * fraction)


def _round_limits(limits: tuple[float, float] | None) -> list[float] | None:
    return None if limits is None else round_all(limits, DIGITS)
