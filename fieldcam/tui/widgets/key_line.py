"""The keys of a screen in its last row."""

from textual.content import Content
from textual.events import MouseDown, MouseMove
from textual.screen import Screen
from textual.style import Style
from textual.widgets import Static

KEY_STYLE = "bold $footer-key-foreground"


class KeyLine(Static):
    """A footer like Textual's, but as one widget instead of one per key.

    It is rebuilt whenever a screen opens, and the many widgets took half of that time. Clicking an
    entry presses its key, and hovering shows its tooltip.
    """

    def on_mount(self) -> None:
        self.screen.bindings_updated_signal.subscribe(self, self._show_bindings)

    def _show_bindings(self, screen: Screen[object]) -> None:
        keys: dict[str, Content] = {}
        for _, binding, _, tooltip in screen.active_bindings.values():
            if binding.show and binding.action not in keys:
                shown = Content.styled(self.app.get_key_display(binding), KEY_STYLE)
                meta_style = Style.from_meta({"key": binding.key, "name": tooltip})
                keys[binding.action] = (shown + f" {binding.description}").stylize(meta_style)
        self.update(Content(" ").join(keys.values()))

    def on_mouse_move(self, event: MouseMove) -> None:
        self.tooltip = event.style.meta.get("name")

    def on_mouse_down(self, event: MouseDown) -> None:
        if key := event.style.meta.get("key"):
            self.app.simulate_key(key)
