"""Why a command of the operator is not simply carried out."""

from collections.abc import Callable

from fieldcam.errors import BadInput
from fieldcam.values.events import AnotherDay, Instead


class NotNow(BadInput):
    """The command makes no sense here; the sentence says why."""

    def __init__(self, message: str, instead: Instead | None = None) -> None:
        super().__init__(message)
        self.instead = instead


class NewDay(BadInput):
    """The calendar has gone on since the visit was opened: is a new one begun?"""

    def __init__(self, day: AnotherDay) -> None:
        super().__init__("The calendar has gone on since the visit was opened.")
        self.day = day


class Doubtful(BadInput):
    """Most likely a slip, but the operator may insist."""


class ConfirmationRequired(BadInput):
    """A setup change was not written because it may be a mistake; `apply` writes it anyway."""

    def __init__(self, warning: str, apply: Callable[[], str]) -> None:
        super().__init__(warning)
        self.apply = apply
