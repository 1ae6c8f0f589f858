"""What must be right before a picture is taken: a line each, and the range as a bar."""

from rich.text import Text

from fieldcam.tui.text.aim_telling import CueLine, cue_lines, range_bar
from fieldcam.tui.widgets.lights_view import WORDS
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values.cue import Cue

COLOURS = {True: "success", False: "error", None: "foreground"}


class CuesView(Words):
    """The tag, range, stillness and flash cues of a preview."""

    def show(self, cue: Cue | None) -> None:
        """Display a cue."""
        self.update(Text("\n").join(map(self._line, cue_lines(cue))))

    def _line(self, line: CueLine) -> Text:
        colour = self.app.theme_variables[COLOURS[line.good]]
        return Text(f"{line.name:6} {line.found:22} ").append(WORDS[line.good], f"bold {colour}")


class RangeView(Words):
    """A range bar, with a marker if the range is known."""

    _range_mm: float | None = None

    def show(self, range_mm: float | None) -> None:
        """Display a range."""
        self._range_mm = range_mm
        self.update("\n".join(range_bar(range_mm, self.content_size.width)))

    def on_resize(self) -> None:
        self.show(self._range_mm)
