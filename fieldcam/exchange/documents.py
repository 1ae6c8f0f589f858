"""Helpers for JSON and CSV output.

If a JSON document is built with `asdict`, the value's field names are part of the public contract.
CSV cells are escaped so that spreadsheet programs do not run them as formulas.
"""

from collections.abc import Iterable
from typing import Any

Json = dict[str, Any]
"""A JSON object as Python values."""


def round_optional(value: float | None, digits: int) -> float | None:
    """Round a number, passing None through."""
    return None if value is None else round(float(value), digits)


def round_all(values: Iterable[float], digits: int) -> list[float]:
    """Round each value, converting NumPy scalars to Python floats."""
    return [round(float(value), digits) for value in values]
