"""Four quality lights: a word each, never colour alone."""

from textual.app import ComposeResult
from textual.containers import Horizontal

from fieldcam.tui.text.telling import LIGHTS, get_lights
from fieldcam.tui.widgets.steady_text import PlainText
from fieldcam.values.state import DisplayedCapture

LIGHT_LABELS = {True: "good", False: "BAD", None: "-"}


class LightsView(Horizontal):
    """Quality lights for tag, sharpness, light and depth, each with text as well as color."""

    def compose(self) -> ComposeResult:
        for name in LIGHTS:
            yield PlainText(f"{name} -", id=f"light-{name}")

    def show(self, shown: DisplayedCapture | None) -> None:
        """Display the lights for a capture."""
        for name, good in get_lights(shown).items():
            lamp = self.query_one(f"#light-{name}", PlainText)
            lamp.update(f"{name} {LIGHT_LABELS[good]}")
            lamp.set_class(good is True, "-good")
            lamp.set_class(good is False, "-bad")
