"""The errors that stop an operator's command from running as given."""

from collections.abc import Callable

from fieldcam.errors import InputError


class CommandRefusedError(InputError):
    """The command is not possible in the current state."""


class ApprovalRequiredError(InputError):
    """The command is probably a mistake, but the operator may approve it."""


class SetupApprovalError(InputError):
    """A setup change was not written because it may be a mistake; `apply` writes it anyway."""

    def __init__(self, warning: str, apply: Callable[[], str]) -> None:
        super().__init__(warning)
        self.apply = apply
