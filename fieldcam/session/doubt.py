"""The errors that stop an operator's command from running as given."""

from collections.abc import Callable

from fieldcam.errors import BadInput
from fieldcam.values.events import AnotherDay, Instead


class NotNow(BadInput):
    """The command is not possible in the current state."""

    def __init__(self, message: str, instead: Instead | None = None) -> None:
        super().__init__(message)
        self.instead = instead


class NewDay(BadInput):
    """The date has changed since the visit was opened, so a new visit may be needed."""

    def __init__(self, day: AnotherDay) -> None:
        super().__init__("The date has changed since the visit was opened.")
        self.day = day


class Doubtful(BadInput):
    """The command is probably a mistake, but the operator may confirm it."""


class ConfirmationRequired(BadInput):
    """A setup change was not written because it may be a mistake; `apply` writes it anyway."""

    def __init__(self, warning: str, apply: Callable[[], str]) -> None:
        super().__init__(warning)
        self.apply = apply
