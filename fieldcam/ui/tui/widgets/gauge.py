"""The gauge of a forecast's crop load against its target."""

from textual.content import Content
from textual.widget import Widget

from fieldcam.report.summary import Gauge

STYLES = {"predicted": "bold $primary", "target": "bold $success"}


class CropGauge(Widget):
    """A scale from zero, with the predicted crop load, its confidence interval and the target."""

    _gauge: Gauge | None = None

    def show(self, gauge: Gauge | None) -> None:
        """Display a gauge, or take no room if the crop load is unknown."""
        self._gauge = gauge
        self.display = gauge is not None
        self.refresh()

    def render(self) -> Content:
        """Draw the scale, and under it the labels, which lead away from each other."""
        gauge = self._gauge
        width = self.size.width
        if gauge is None or not width:
            return Content()

        def to_column(fruit: float) -> int:
            return round(gauge.locate(fruit) * (width - 1))

        cells = [("─", "$line")] * width
        for column in range(to_column(gauge.interval[0]), to_column(gauge.interval[1]) + 1):
            cells[column] = "■", "$primary"
        labels = Content()
        marks = sorted(gauge.marks.items(), key=lambda mark: mark[1])
        for name, fruit in marks:
            column = to_column(fruit)
            cells[column] = "█", STYLES[name]
            label = Content.styled(f"{name} {fruit:.0f}", STYLES[name])
            if labels:
                start = max(min(column, width - len(label)), len(labels) + 1)
            else:
                start = max(column + 1 - len(label), 0)
            labels += label.pad_left(start - len(labels))
        return Content.assemble(*cells, "\n", labels)
