"""The errors that stop an operator's command from running as given."""

from collections.abc import Callable

from fieldcam.errors import InputError
from fieldcam.session.messages import Alternative, DateChange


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


class ConfirmationRequiredError(InputError):
    """The command is probably a mistake, but the operator may confirm it."""


class SetupConfirmationError(InputError):
    """A setup change was not written because it may be a mistake; `apply` writes it anyway."""

    def __init__(self, warning: str, apply: Callable[[], str]) -> None:
        super().__init__(warning)
        self.apply = apply
