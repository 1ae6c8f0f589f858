"""What the Cluster screen and Two days share: both show one cluster, and step to any other."""

from textual.binding import Binding

from fieldcam.tui.screens.page import Page
from fieldcam.tui.text.news import Notice

NO_CLUSTERS = "This block has no clusters yet."

CLUSTER_BINDINGS = (
    Binding("n", "other_tag(1)", "Tag", key_display="n/p", tooltip="Next or previous tag"),
    Binding("p", "other_tag(-1)", "Previous tag", show=False),
    Binding("g", "app.growth", "Growth", show=False, tooltip="Growth: predicted fruit set"),
)
"""The bindings shared by the Cluster and Two days screens."""


class ClusterPage(Page):
    """The base of screens that show the selected cluster, or else the current one."""

    tag_id: int | None = None
    """The displayed tag."""
    tags: tuple[int, ...] = ()
    """All tags that can be displayed."""

    def action_other_tag(self, by: int) -> None:
        """Show the next or previous tag."""
        if self.state is None or not self.tags:
            return
        # The display may lag one key behind the selection.
        last = self.tag_id if self.selected_tag is None else self.selected_tag
        index = self.tags.index(last) if last in self.tags else -by
        self.selected_tag = self.tags[(index + by) % len(self.tags)]
        # Clear the message about the previous cluster.
        self.show_notice(Notice(""))
        self.show(self.state)
