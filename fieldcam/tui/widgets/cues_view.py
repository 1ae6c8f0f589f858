"""What must be right before a picture is taken: a line each, and the range as a bar."""

from rich.text import Text

from fieldcam.tui.text.aim_telling import CueLine, build_cue_lines, format_range_bar
from fieldcam.tui.widgets.lights_view import LIGHT_LABELS
from fieldcam.tui.widgets.steady_text import PlainText
from fieldcam.values.cue import Cue

CUE_COLORS = {True: "success", False: "error", None: "foreground"}


class CuesView(PlainText):
    """The tag, range, stillness and flash cues of a preview."""

    def show(self, cue: Cue | None) -> None:
        """Display a cue."""
        self.update(Text("\n").join(map(self._format_cue, build_cue_lines(cue))))

    def _format_cue(self, line: CueLine) -> Text:
        color = self.app.theme_variables[CUE_COLORS[line.good]]
        return Text(f"{line.name:6} {line.found:22} ").append(
            LIGHT_LABELS[line.good], f"bold {color}"
        )


class RangeView(PlainText):
    """A range bar, with a marker if the range is known."""

    _range_mm: float | None = None

    def show(self, range_mm: float | None) -> None:
        """Display a range."""
        self._range_mm = range_mm
        self.update("\n".join(format_range_bar(range_mm, self.content_size.width)))

    def on_resize(self) -> None:
        self.show(self._range_mm)
