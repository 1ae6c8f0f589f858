"""The result of `fieldcam check-accuracy` as text, as JSON and as a plot."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import asdict
from typing import TYPE_CHECKING

from fieldcam._util.text import format_count
from fieldcam.formats.output import Json, round_all, round_optional
from fieldcam.report.plots import CALIPERS, CAMERA, GOOD, render_png
from fieldcam.types.accuracy import (
    MIN_MEASUREMENTS,
    TOLERANCE_PCT,
    AccuracyOutcome,
    AccuracyResult,
    Estimate,
)

if TYPE_CHECKING:
    from matplotlib.figure import Figure

CAUSES = (
    "Board square size: the bias is the same at every distance, and equals the error in\n"
    "  --square-mm. Measure several squares with calipers, and calibrate again.",
    "Print scale: likewise, but the printer may have scaled the two directions\n"
    "  differently. Measure the board both ways, and print it again at 100%.",
    "A moved lens: the error changes with distance, or photos are reported as shifted.\n"
    "  Calibrate again. Turning a lens to focus also voids the calibration.",
    "Lighting: the error changes with the light or the background, and is larger on\n"
    "  small balls. Repeat the check in even shade, with larger matte balls.",
)


def format_accuracy(result: AccuracyResult) -> Iterator[str]:
    """Yield the lines of the text report, with the outcome first."""
    yield f"{result.outcome.upper()}: {_explain_outcome(result)}"
    if result.bias_pct is None:
        return
    ranges_mm = [size.range_mm for size in result.balls]
    photos = format_count(len({size.photo for size in result.balls}), "photo")
    yield ""
    yield (
        f"Measurements  {len(result.balls)} in {photos}, of {result.true_diameter_mm:g} mm balls,"
        f" at {min(ranges_mm) / 10:.0f}–{max(ranges_mm) / 10:.0f} cm"
    )
    yield f"Bias          {_format_estimate(result.bias_pct)}"
    if result.sd_pct is not None:
        sd_mm = result.sd_pct / 100 * result.true_diameter_mm
        yield f"Scatter (sd)  {result.sd_pct:.1f}% ({sd_mm:.2f} mm)"
    if result.trend_pct_per_100mm is None:
        yield "Trend         unknown, because all balls were at about the same distance"
    else:
        yield f"Trend         {_format_estimate(result.trend_pct_per_100mm, ' per 10 cm')}"
    if result.excluded:
        yield f"Excluded      {format_count(len(result.excluded), 'object')} of another size"
    if result.outcome is AccuracyOutcome.FAIL:
        yield from ("", "Check the balls' diameter with calipers first. Other possible causes:")
        yield from (f"- {cause}" for cause in CAUSES)
        yield from ("", "fieldcam does not correct sizes for this bias.")


def accuracy_document(result: AccuracyResult) -> Json:
    """Return the document of `fieldcam check-accuracy --json`. Unknown figures are null."""
    bias = result.bias_pct
    trend = result.trend_pct_per_100mm
    return {
        "outcome": result.outcome.value,
        "count": len(result.balls),
        "diameter_mm": result.true_diameter_mm,
        "bias_pct": bias and round(bias.value, 3),
        "bias_interval95_pct": bias and bias.interval95 and round_all(bias.interval95, 3),
        "sd_pct": round_optional(result.sd_pct, 3),
        "trend_pct_per_100mm": trend and round(trend.value, 3),
        "trend_interval95_pct": trend and trend.interval95 and round_all(trend.interval95, 3),
        "measurements": [asdict(size) for size in result.balls],
        "excluded": [asdict(size) for size in result.excluded],
    }


def plot_accuracy(result: AccuracyResult) -> bytes:
    """Plot each ball's error against its distance as a PNG file. It needs a ball."""
    bias = result.bias_pct
    assert bias is not None
    errors_pct = [result.compute_error_pct(size) for size in result.balls]
    ranges_cm = [size.range_mm / 10 for size in result.balls]

    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        axes.axhspan(-TOLERANCE_PCT, TOLERANCE_PCT, color=GOOD, alpha=0.15, label="tolerance")
        if bias.interval95 is not None:
            axes.axhspan(*bias.interval95, color=CALIPERS, alpha=0.2)
        axes.axhline(bias.value, color=CALIPERS, label="bias")
        axes.scatter(ranges_cm, errors_pct, color=CAMERA, label="one ball")
        axes.set_title(f"{result.outcome.upper()}: bias {_format_estimate(bias)}")
        axes.set(xlabel="distance from the camera (cm)", ylabel="error (%)")
        figure.legend(loc="outside lower center", ncols=3)

    return render_png((9, 5), draw)


def _explain_outcome(result: AccuracyResult) -> str:
    bias = result.bias_pct
    limit = f"±{TOLERANCE_PCT:g}%"
    if bias is None:
        return "no ball was measured. Check the photos, the calibration and the balls' color."
    if result.outcome is AccuracyOutcome.PASS:
        return f"the bias is within {limit}."
    if result.outcome is AccuracyOutcome.FAIL:
        return f"sizes are {abs(bias.value):.1f}% too {'large' if bias.value > 0 else 'small'}."
    if len(result.balls) < MIN_MEASUREMENTS or bias.interval95 is None:
        return f"at least {MIN_MEASUREMENTS} measurements in several photos are needed."
    return f"the bias may or may not be within {limit}. Take more photos."


def _format_estimate(estimate: Estimate, unit: str = "") -> str:
    value = f"{estimate.value:+.1f}%{unit}"
    if estimate.interval95 is None:
        return value
    return "{} (95% CI {:+.1f} to {:+.1f}%)".format(value, *estimate.interval95)
