"""Four quality lights: a word each, never colour alone."""

from textual.app import ComposeResult
from textual.containers import Horizontal

from fieldcam.tui.text.telling import LIGHTS, lights
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values.state import Shown

WORDS = {True: "good", False: "BAD", None: "-"}


class LightsView(Horizontal):
    """Quality lights for tag, sharpness, light and depth, each with text as well as color."""

    def compose(self) -> ComposeResult:
        for name in LIGHTS:
            yield Words(f"{name} -", id=f"light-{name}")

    def show(self, shown: Shown | None) -> None:
        """Display the lights for a capture."""
        for name, good in lights(shown).items():
            lamp = self.query_one(f"#light-{name}", Words)
            lamp.update(f"{name} {WORDS[good]}")
            lamp.set_class(good is True, "-good")
            lamp.set_class(good is False, "-bad")
