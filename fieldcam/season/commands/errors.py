"""The errors that stop an operator's command from running as given."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import date

from fieldcam.errors import InputError


@dataclass(frozen=True, slots=True)
class DateChange:
    """The date changed during a visit."""

    visit_date: date
    now: date


class CommandRefusedError(InputError):
    """The command is not possible in the current state."""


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
