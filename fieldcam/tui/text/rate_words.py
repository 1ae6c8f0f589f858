"""The growth rates of a block as bars of text, and what would change its forecast; no widgets."""

import math
from collections import Counter
from collections.abc import Iterator, Sequence

from fieldcam.growth.forecast import Forecast, FruitletState
from fieldcam.growth.outlook import GrowthReport
from fieldcam.report.growth_text import sensitivity_lines
from fieldcam.tui.text.letters import BLOCK

STEPS_MM_PER_DAY = (0.1, 0.2, 0.25, 0.5, 1.0)
LABEL_WIDTH = 8
"""The width of a bar's label, including the space after it."""
JUDGED = (FruitletState.PERSIST, FruitletState.ABSCISE)


def format_rates(growth: GrowthReport, columns: int, rows: int) -> Iterator[str]:
    """Yield a histogram of growth rates in `rows` rows, then the sensitivity analysis."""
    yield from _render_rate_bars(growth.forecast, columns, rows)
    counts = growth.forecast.counts
    yield f"Without a rate: {counts.fallen} fallen, {counts.not_seen} unsized"
    if changes := [*sensitivity_lines(growth.forecast)]:
        yield "Sensitivity"
        yield from (f"  {line}" for line in changes)


def _render_rate_bars(found: Forecast, columns: int, rows: int) -> Iterator[str]:
    """Yield the bars, with the cutoff on a bin edge so that no bar straddles it."""
    cutoff = found.reference.cutoff_mm_per_day
    rates = [
        each.rate_mm_per_day
        for each in found.fruitlets
        if each.state in JUDGED and each.rate_mm_per_day is not None
    ]
    if not rates:
        return
    step = _choose_bin_width(rates, cutoff, rows)
    # Rounded, so that a rate exactly at the cutoff counts as abscising.
    bars = Counter(math.ceil(round((rate - cutoff) / step, 6)) - 1 for rate in rates)
    most = max(bars.values())
    yield "mm/day"
    for index in range(max(*bars, 0), min(*bars, -1) - 1, -1):
        count = bars[index]
        wide = round(count / most * (columns - LABEL_WIDTH - len(f" {most}")))
        bar = f"{BLOCK * max(1, wide)} {count}" if count else ""
        low = round(cutoff + index * step, 2) + 0.0  # Adding 0.0 avoids -0.
        yield f"{low:{LABEL_WIDTH - 2}.2f}  {bar}".rstrip()
        if index == 0:
            yield f"-- {cutoff:.2f}: faster fruit will set --"


def _choose_bin_width(rates: Sequence[float], cutoff: float, rows: int) -> float:
    """Return the finest bin width at which all bars fit, or else the coarsest."""

    def bars(step: float) -> int:
        above, below = (max(rates) - cutoff) / step, (cutoff - min(rates)) / step
        return max(1, math.ceil(above)) + max(1, math.ceil(below))

    return next((s for s in STEPS_MM_PER_DAY if bars(s) + 2 <= rows), STEPS_MM_PER_DAY[-1])
