"""The result of `fieldcam check-accuracy` as text, as JSON and as a plot."""

from collections.abc import Iterator
from dataclasses import asdict

import numpy as np

from fieldcam._util.text import format_count
from fieldcam.report.canvas import Canvas, Color, Rect, trace_circle
from fieldcam.report.coverage_plot import DROPPED, FAINT, INK, KEPT, PAPER, SMALL_PX, TEXT_PX
from fieldcam.storage.formats.output import Json, round_all, round_optional
from fieldcam.types import ImageU8
from fieldcam.types.accuracy import (
    MIN_MEASUREMENTS,
    TOLERANCE_PCT,
    AccuracyOutcome,
    AccuracyResult,
    Estimate,
)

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
TOLERATED: Color = "#d6ecde"
PLOT = Rect(70, 70, 870, 440)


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


def draw_accuracy(result: AccuracyResult) -> ImageU8:
    """Plot each ball's error against its distance as an (H, W, 3) RGB image. It needs a ball."""
    assert result.bias_pct is not None
    bias = result.bias_pct
    errors = [result.compute_error_pct(size) for size in result.balls]
    ranges_cm = [size.range_mm / 10 for size in result.balls]
    xs = _choose_ticks(min(ranges_cm) - 1, max(ranges_cm) + 1)
    ys = _choose_ticks(min(*errors, -TOLERANCE_PCT) - 0.5, max(*errors, TOLERANCE_PCT) + 0.5)
    canvas = Canvas.blank((900, 500), PAPER)

    def to_x(range_cm: float) -> float:
        return float(np.interp(range_cm, (xs[0], xs[-1]), (PLOT.x0, PLOT.x1)))

    def to_y(error_pct: float) -> float:
        return float(np.interp(error_pct, (ys[0], ys[-1]), (PLOT.y1, PLOT.y0)))

    def shade(low_pct: float, high_pct: float, color: Color, alpha: float) -> None:
        canvas.fill_polygon(
            Rect(PLOT.x0, to_y(high_pct), PLOT.x1, to_y(low_pct)).corners, color, alpha
        )

    shade(-TOLERANCE_PCT, TOLERANCE_PCT, TOLERATED, 1.0)
    for x in xs:
        canvas.draw_lines([[(to_x(x), PLOT.y0), (to_x(x), PLOT.y1)]], FAINT, 1.0)
        canvas.draw_text((to_x(x) - 8, PLOT.y1 + 20), f"{x:g}", SMALL_PX, INK)
    for y in ys:
        canvas.draw_lines([[(PLOT.x0, to_y(y)), (PLOT.x1, to_y(y))]], FAINT if y else INK, 1.0)
        canvas.draw_text((PLOT.x0 - 48, to_y(y) + 5), f"{y:+g}%" if y else "0%", SMALL_PX, INK)
    if bias.interval95 is not None:
        shade(*bias.interval95, DROPPED, 0.2)
    canvas.draw_lines([[(PLOT.x0, to_y(bias.value)), (PLOT.x1, to_y(bias.value))]], DROPPED, 2.0)
    for range_cm, error_pct in zip(ranges_cm, errors, strict=True):
        canvas.fill_polygon(trace_circle((to_x(range_cm), to_y(error_pct)), 4.5), KEPT, 0.8)
    canvas.draw_text(
        (PLOT.x0, 30), f"{result.outcome.upper()}: bias {_format_estimate(bias)}", TEXT_PX, INK
    )
    legend = f"Dots: the error of each ball. Orange: the bias. Green: ±{TOLERANCE_PCT:g}%."
    canvas.draw_text((PLOT.x0, 54), legend, SMALL_PX, INK)
    canvas.draw_text(
        (PLOT.center[0] - 100, PLOT.y1 + 46), "distance from the camera (cm)", SMALL_PX, INK
    )
    return canvas.to_array()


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


def _choose_ticks(low: float, high: float) -> list[float]:
    """Return about six round values that span a range."""
    steps = (factor * 10**power for power in range(9) for factor in (1, 2, 5))
    step = next(step for step in steps if 8 * step >= high - low)
    return [step * n for n in range(int(low // step), int(high // step) + 2)]
