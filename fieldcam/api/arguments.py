"""The types of the API's arguments and records, and the checks that raise InputError."""

import json
import math
import os
from collections.abc import Iterable, Mapping, Sequence
from datetime import date, datetime
from enum import StrEnum
from numbers import Integral, Real
from pathlib import Path
from typing import Any

import numpy as np

from fieldcam.errors import InputError
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions, Question
from fieldcam.types import Setting, SprayRecord
from fieldcam.types.results import (
    PointPx,
    SpanPx,
)
from fieldcam.types.trunks import check_load

StrPath = str | os.PathLike[str]
Day = date | str
"""A date, or its ISO form such as "2026-05-21"."""
Record = dict[str, Any]


def check_path(name: str, value: object, expected: str = "a path") -> Path:
    """Convert the argument called `name` to a Path, or raise InputError.

    `expected` describes the accepted types in the error message.
    """
    if not isinstance(value, str | os.PathLike) or "\0" in str(value):
        raise InputError(f"{name} must be {expected}, not {type(value).__name__}.")
    return Path(value)


def check_choice[Choice: StrEnum](name: str, value: object, choices: type[Choice]) -> Choice:
    """Return the enum member that equals `value`, or raise InputError naming `name`."""
    for choice in choices:
        if isinstance(value, str) and value == choice:
            return choice
    raise InputError(
        f"{name} must be one of {[choice.value for choice in choices]}, not {value!r}."
    )


def check_assumptions(answers: object, baseline: object = None) -> Assumptions:
    """Convert answers, by their names, and a baseline to assumptions, or raise InputError."""
    if not isinstance(answers, Mapping | None):
        raise InputError(f'answers must be a dict such as {{"blank": "fallen"}}, not {answers!r}.')
    given = NO_ASSUMPTIONS
    for name, answer in (answers or {}).items():
        possible = check_choice("A key of answers", name, Question).answers
        if not isinstance(answer, str) or answer not in possible:
            raise InputError(f"{name} must be one of {list(possible)}, not {answer!r}.")
        given = given.with_answers(possible[answer])
    return Assumptions(given.answers, None if baseline is None else check_day("baseline", baseline))


def check_count(name: str, value: object, highest: float = math.inf) -> int | None:
    """Return `value` as an int from 0 to `highest`, or raise InputError naming `name`.

    None is returned unchanged.
    """
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, Integral) or not 0 <= int(value) <= highest:
        limit = "or more" if highest == math.inf else f"to {highest}"
        raise InputError(f"{name} must be a whole number, 0 {limit}, not {value!r}.")
    return int(value)


def check_positive(name: str, value: object) -> float:
    """Return `value` as a finite positive float, or raise InputError naming `name`."""
    if isinstance(value, bool) or not isinstance(value, Real) or not 0 < float(value) < math.inf:
        raise InputError(f"{name} must be a positive number, not {value!r}.")
    return float(value)


def check_positions(
    name: str, positions: Iterable[Sequence[float]], example: tuple[int, ...]
) -> list[list[float]]:
    """Return rows of finite numbers as long as `example`, or raise InputError naming `name`."""
    try:
        checked = np.array(list(positions), np.float64)
    except TypeError, ValueError:
        checked = np.array([math.nan])
    if len(checked) and (checked.shape[1:] != (len(example),) or not np.isfinite(checked).all()):
        raise InputError(
            f"{name} must be a list of tuples of {len(example)} numbers, not {positions!r}.",
            f"For one, pass {name}=[{example}].",
        )
    return [list(row) for row in checked.tolist()]


def check_place(at: Sequence[float]) -> PointPx | SpanPx:
    """Return a point or a span as a tuple of floats, or raise InputError."""
    try:
        if len(at) == 2:
            ((x, y),) = check_positions("at", [at], (702, 488))
            return x, y
        ((x1, y1, x2, y2),) = check_positions("at", [at], (700, 540, 735, 545))
    except InputError, TypeError:
        raise InputError(f"at must be (x, y) or (x1, y1, x2, y2), not {at!r}.") from None
    return x1, y1, x2, y2


def check_optional(name: str, value: object) -> float | None:
    """Return None or a finite positive float, or raise InputError naming `name`."""
    return None if value is None else check_positive(name, value)


def check_day(name: str, value: object) -> date:
    """Convert a date, datetime or ISO text to a date, or raise InputError naming `name`."""
    if isinstance(value, date):
        return value.date() if isinstance(value, datetime) else value
    try:
        return date.fromisoformat(str(value))
    except ValueError:
        raise InputError(f'{name} must be a date such as "2026-05-21", not {value!r}.') from None


def check_days(name: str, values: object) -> Sequence[date]:
    """Return a list of dates; a single date counts as a list of one."""
    days = values if isinstance(values, Iterable) and not isinstance(values, str) else [values]
    return [check_day(name, day) for day in days]


def check_settings(
    bloom_clusters: object, target: object, trunk_girth_mm: object, per_cm2: object
) -> dict[Setting, float]:
    """Return those of a block's settings that are not None, or raise InputError."""
    density = check_optional("per_cm2", per_cm2)
    given = {
        Setting.BLOOM_CLUSTERS_PER_TREE: check_optional("bloom_clusters", bloom_clusters),
        Setting.TARGET_FRUIT_PER_TREE: check_optional("target", target),
        Setting.TRUNK_GIRTH_MM: check_optional("trunk_girth_mm", trunk_girth_mm),
        Setting.TARGET_FRUIT_PER_CM2: density if target or not density else check_load(density),
    }
    return {setting: value for setting, value in given.items() if value is not None}


def check_sprays(sprayed: object, as_of: date | None = None) -> list[SprayRecord] | None:
    """Return the sprays on the days in `sprayed` up to `as_of`, passing None through."""
    if sprayed is None:
        return None
    return [SprayRecord(day) for day in check_days("sprayed", sprayed) if day <= (as_of or day)]


def check_interval(start: object, end: object) -> tuple[date | None, date | None]:
    """Convert the start and end arguments to dates, keeping None, or raise InputError."""
    return (
        None if start is None else check_day("start", start),
        None if end is None else check_day("end", end),
    )


def to_plain(document: Mapping[str, object]) -> Record:
    """Convert enums, tuples and dates to the types that parsing the JSON output would give."""
    plain: Record = json.loads(json.dumps(document, default=str))
    return plain
