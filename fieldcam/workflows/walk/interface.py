"""The interface between the screens and a walk. Requests return at once, and get messages."""

from collections.abc import Callable
from typing import Concatenate, Protocol

from fieldcam.season.commands import CommandOutcome
from fieldcam.season.commands.checks import Pick
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import EntryId
from fieldcam.types.results import PointPx, SpanPx


class Walk(Protocol):
    """A running walk, which `LiveWalk` implements."""

    def do[**Params](
        self,
        command: Callable[Concatenate[OpenVisit, Params], str | CommandOutcome],
        *args: Params.args,
        **kwargs: Params.kwargs,
    ) -> None:
        """Queue one of `season/commands/`, to be called with the open visit and these arguments.

        The answer is a message such as `Done`, `Refused` or `ApprovalRequested`.
        """

    def shoot(self) -> None:
        """Take one photo, as the camera's shutter button does."""

    def set_preview(
        self, is_on: bool, is_automatic: bool = True, interval_s: float | None = None
    ) -> None:
        """Start or stop the live preview, with which the walk follows the camera from tag to tag.

        Args:
            is_on: Whether to take preview frames.
            is_automatic: Whether to take photos automatically once the aim is good. If false, the
                walk only guides the aim, and the operator presses the shutter.
            interval_s: The mean time between the frames that the screen gets. With None, it gets
                all of them, or fewer while the analysis is behind.
        """

    def measure_at(
        self, capture: EntryId, at_px: PointPx | SpanPx, pick: Pick | None = None
    ) -> None:
        """Measure a fruit in a photo by hand.

        If the network sizes the fruit at a point, that joins the list. In every other case, the
        answer is `Measured`, and nothing is stored.

        Args:
            capture: The ID of an analyzed capture, of any visit.
            at_px: The x, y of a point on the fruit, or the x1, y1, x2, y2 of a circle's diameter,
                in the rectified left image.
            pick: The listed fruitlet that it is, if that is known.
        """

    def restart_analysis(self) -> None:
        """Restart the analysis worker if it has stopped, and analyze the pending captures."""

    def refresh(self) -> None:
        """Send the current state to the screen again, as after another process wrote data."""

    @property
    def is_responsive(self) -> bool:
        """Whether all threads are alive and the analysis process responds or is reported down."""

    def close(self) -> None:
        """End the walk and release its resources."""
