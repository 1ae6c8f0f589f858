"""A command of the palette that only one kind of camera has."""

from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ExtraCommand:
    """A palette command that controls a virtual camera."""

    name: str
    description: str
    """The text shown below the name."""
    run: Callable[[], str]
    """Runs the command and returns a status message."""
