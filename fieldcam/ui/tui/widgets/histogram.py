"""The histogram of a forecast's growth rates."""

import math
from collections import Counter

from textual.content import Content
from textual.widget import Widget

from fieldcam.report.summary import GrowthRates

EIGHTHS = " ▁▂▃▄▅▆▇█"
STEPS_MM_PER_DAY = (0.05, 0.1, 0.2, 0.25, 0.5, 1.0)
AXIS_CELLS, MIN_BAR_CELLS = 5, 2


class RateHistogram(Widget):
    """Bars of fruitlets by growth rate, on either side of the cutoff."""

    _rates: GrowthRates | None = None
    _fallen = 0

    def show(self, rates: GrowthRates | None, fallen: int) -> None:
        """Display a forecast's rates, or nothing. The `fallen` fruitlets have no rate."""
        self._fallen = fallen
        self._rates = rates
        self.refresh()

    def render(self) -> Content:
        """Draw the bars as finely as the width allows, above an axis and a legend."""
        columns, rows = self.size
        rates = self._rates
        if rates is None or not rates.judged or rows < 5:
            return Content()
        cutoff = rates.reference.cutoff_mm_per_day
        room = columns - AXIS_CELLS - 3
        for step in STEPS_MM_PER_DAY:
            bins, counts = rates.count_bins(step)
            if len(bins) * (MIN_BAR_CELLS + 1) <= room:
                break
        width = max(room // len(bins), 1)
        most = max(counts.values())
        legend = _draw_legend(rates, self._fallen, columns)
        height = rows - 2 - len(legend)
        lines = [_draw_row(counts, bins, width, most, row, height) for row in range(height)]
        left, right = -bins.start * width, bins.stop * width + 1
        axis = f"{'0 └':>{AXIS_CELLS}}{'─' * left}┴{'─' * right}"
        ends = (
            f"{round(cutoff + bins.start * step, 1) + 0.0:.1f}",
            f"{cutoff + bins.stop * step:.1f} mm/day",
        )
        middle = f"cutoff {cutoff:.2f}"
        scale = f"{'':{AXIS_CELLS}}{ends[0]:{max(left - len(middle) // 2, 5)}}{middle} "
        scale += ends[1].rjust(len(axis) - len(scale))
        footer = Content.styled(axis, "$line"), Content.styled(scale, "$secondary"), *legend
        return Content("\n").join([*lines, *footer])


def _draw_legend(rates: GrowthRates, fallen: int, columns: int) -> list[Content]:
    """Draw the counts on one line, or on two if they do not fit."""
    bars = Content.assemble(
        (f"{'■':>{AXIS_CELLS + 1}} ", "$secondary"),
        f"{len(rates.dropping)} will drop   ",
        ("■ ", "$success"),
        f"{len(rates.setting)} will set",
    )
    if not fallen:
        return [bars]
    gone = Content(f"{fallen} already fell")
    line = bars + gone.pad_left(3)
    return [line] if len(line) <= columns else [bars, gone.pad_left(AXIS_CELLS + 2)]


def _draw_row(
    counts: Counter[int], bins: range, width: int, most: int, row: int, rows: int
) -> Content:
    """Draw one line of the bars, counted from the top. Bin 0 is the first above the cutoff."""
    parts = [(f"{most if row == 0 else '':>{AXIS_CELLS - 2}} ", "$secondary"), ("│", "$line")]
    for index in bins:
        eighths = math.ceil(8 * rows * counts[index] / most) - 8 * (rows - 1 - row)
        bar = EIGHTHS[min(max(eighths, 0), 8)] * max(width - 1, 1)
        if index == 0:
            parts.append(("│ ", "$foreground"))
        parts.append((bar.ljust(width), "$success" if index >= 0 else "$secondary"))
    return Content.assemble(*parts)
