"""The errors that stop an operator's command from running as given."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import date
from enum import Enum, auto

from fieldcam.errors import InputError


class Alternative(Enum):
    """An alternative to a refused command. Screens supply the wording and the keys."""

    SET_TAG_OR_RETAKE = auto()
    ASSIGN_TREES = auto()
    """Plan a route that assigns each tag to a tree."""


@dataclass(frozen=True, slots=True)
class DateChange:
    """The date changed during a visit."""

    visit_date: date
    now: date


class CommandRefusedError(InputError):
    """The command is not possible in the current state."""

    def __init__(self, message: str, alternative: Alternative | None = None) -> None:
        super().__init__(message)
        self.alternative = alternative


class DateChangedError(InputError):
    """The date has changed since the visit was opened, so a new visit may be needed."""

    def __init__(self, day: DateChange) -> None:
        super().__init__("The date has changed since the visit was opened.")
        self.day = day


class ApprovalRequiredError(InputError):
    """The command is probably a mistake, but the operator may approve it."""


class SetupApprovalError(InputError):
    """A setup change was not written because it may be a mistake; `apply` writes it anyway."""

    def __init__(self, warning: str, apply: Callable[[], str]) -> None:
        super().__init__(warning)
        self.apply = apply
