"""Basic widgets: text, buttons, the footer, scroll bars, and the clock and battery."""

from textual.visual import VisualType
from textual.widgets import Static


class PlainText(Static):
    """A `Static` without markup that is cheap to update with every state.

    Textual lays out the whole screen on each update of a `Static`. This one does so only if its
    content changed and its size depends on the content.
    """

    def __init__(self, content: VisualType = "", *, id: str | None = None) -> None:
        super().__init__(content, id=id, markup=False)

    def update(self, content: VisualType = "", *, layout: bool = True) -> None:
        """Replace the content if it has changed."""
        if content != self.content:
            super().update(content, layout=layout and self.styles.auto_dimensions)
