"""The type of forecast warnings, and warnings about implausible visit dates."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ForecastWarning:
    """A warning with a stable `code` and a `text` for the grower."""

    code: str
    text: str
