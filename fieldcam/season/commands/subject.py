"""The scan that the operator saw when giving a command.

The walk follows the camera by itself, so it may have moved on by the time that a command arrives.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Concatenate, Self

from fieldcam.season.commands import CommandOutcome
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.season import Capture
from fieldcam.types import EntryId

TOO_LATE = "Nothing was changed, because the walk had moved on. Check the screen and try again."


@dataclass(frozen=True, slots=True)
class CommandSubject:
    """The current cluster and the latest attempt to scan it."""

    tag_id: int | None
    attempt: int | EntryId | None
    """The ID of the latest pass or single photo, or None if the cluster has neither."""

    @classmethod
    def from_capture(cls, tag_id: int | None, last: Capture | None) -> Self:
        """Return the subject for a cluster and its last capture."""
        if last is None:
            return cls(tag_id, None)
        return cls(tag_id, last.id if last.taken.pass_id is None else last.taken.pass_id)

    @classmethod
    def from_state(cls, state: WalkState) -> Self:
        """Return the subject that a screen shows for a state."""
        return cls.from_capture(state.tag_id, state.shown.capture if state.shown else None)


def run_if_current[**Params](
    visit: OpenVisit,
    subject: CommandSubject,
    command: Callable[Concatenate[OpenVisit, Params], str | CommandOutcome],
    /,
    *args: Params.args,
    **kwargs: Params.kwargs,
) -> str | CommandOutcome:
    """Run a command that was given about `subject`, and return its outcome.

    Raises:
        CommandRefusedError: If the walk is now at another cluster, pass or photo.
    """
    if subject != CommandSubject.from_capture(visit.now.tag_id, visit.now.last_capture):
        raise CommandRefusedError(TOO_LATE)
    return command(visit, *args, **kwargs)
