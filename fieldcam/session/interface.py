"""What a screen can ask of a walk. Every request returns at once, and is answered by messages."""

from collections.abc import Callable
from typing import Concatenate, ParamSpec, Protocol

from fieldcam.session.actions import Outcome
from fieldcam.session.visit import OpenVisit
from fieldcam.types import EntryId
from fieldcam.types.results import PointPx, SpanPx

_Params = ParamSpec("_Params")


class Walk(Protocol):
    """A running walk, which `LiveWalk` implements."""

    def do(
        self,
        command: Callable[Concatenate[OpenVisit, _Params], str | Outcome],
        *args: _Params.args,
        **kwargs: _Params.kwargs,
    ) -> None:
        """Run one of the commands in `actions/`, with its arguments."""

    def shoot(self) -> None:
        """Add a view to the current scan."""

    def set_preview(self, is_on: bool, is_automatic: bool = True) -> None:
        """Start or stop the previews."""

    def measure_at(self, capture: EntryId, at_px: PointPx | SpanPx) -> None:
        """Measure the fruit at a point or span of a capture."""

    def restart_analysis(self) -> None:
        """Restart a stopped worker."""

    def start_sync(self, target: str = "") -> None:
        """Sync in the background."""

    def refresh(self) -> None:
        """Publish the state again."""

    @property
    def is_responsive(self) -> bool:
        """Whether all threads are alive and the analysis process responds or is reported down."""

    def close(self) -> None:
        """End the walk and release its resources."""
