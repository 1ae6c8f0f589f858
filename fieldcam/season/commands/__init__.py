"""The operator's commands. Each is a function that checks the season and appends events.

A command takes the `OpenVisit` and its own arguments, and returns a status message or a
`CommandOutcome`. A screen runs it with `walk.do(command, *arguments)`, in one transaction. If it
raises CommandRefusedError or ApprovalRequiredError, nothing is written.

Read `visit.py` first, and then `checks.py`.
"""

from dataclasses import dataclass

from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.types import HIGHEST_TAG_ID, EntryId

MAX_MM = 100.0
"""No apple is this large in its first weeks."""


@dataclass(frozen=True, slots=True)
class CommandOutcome:
    """A command's status message, with the tags of today's scans that the camera must know of."""

    message: str
    finished: int | None = None
    """A scan that wants no more views."""
    reopened: int | None = None
    """A scan that wants another view."""
    retaken: int | None = None
    """A scan that wants another pass."""
    to_reanalyze: tuple[EntryId, ...] = ()
    """The captures that must be analyzed again."""


def check_tag_id(tag_id: int) -> None:
    """Raise CommandRefusedError if there is no such tag."""
    if not 0 <= tag_id <= HIGHEST_TAG_ID:
        raise CommandRefusedError(
            f"There is no tag {tag_id}. Tags range from 0 to {HIGHEST_TAG_ID}."
        )


def check_diameter(diameter_mm: float) -> None:
    """Raise CommandRefusedError unless a typed diameter is above 0 and at most `MAX_MM`."""
    if not 0 < diameter_mm <= MAX_MM:
        raise CommandRefusedError(f"The diameter must be between 0 and {MAX_MM:g} mm.")
