"""Parsing of a table's dates, using all of them together to resolve the day order.

5/10/2026 could be October 5 or May 10, but 5/14/2026 in the same file decides it. If the order
stays ambiguous, the error lists both interpretations instead of guessing.
"""

import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass
from datetime import MAXYEAR, MINYEAR, date, timedelta
from enum import StrEnum
from functools import lru_cache

from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.sheets import Problems, quote


class DateOrder(StrEnum):
    """The order of the numbers in a date."""

    DAY_FIRST = "the day first"
    MONTH_FIRST = "the month first"
    YEAR_FIRST = "the year first"
    """Applies only to two-digit years, since four-digit ones are unambiguous."""


@dataclass(frozen=True, slots=True)
class DateCell:
    """A date as written in a table."""

    text: str
    location: str
    typed: bool = True
    """False if the spreadsheet program had already converted the cell to a date."""


@dataclass(frozen=True, slots=True)
class Calendar:
    """The parsed dates of a file."""

    days: Mapping[str, date]
    """The dates by their text."""
    notes: tuple[str, ...]
    """The assumptions made while parsing."""


_CLOCK = r"\d{1,2}:\d{2}(?::\d{2}(?:[.,]\d+)?)?(?: ?[ap]\.? ?m\.?| (?:vorm|nachm)\.)?"
_OFFSET = r"(?:utc|gmt)? ?[+\u2212-]\d{1,2}(?::?\d{2})?"
_ZONE_NAME = r"[a-z]{0,4}[tz]|utc|msk|(?:[a-z]+ ){1,4}time|[a-z]+/[a-z/ ]+"
"""A time zone such as EST, MESZ, Eastern Daylight Time or America/New_York."""
_TIME = re.compile(
    rf"(?:t|,? (?:at |- )?){_CLOCK} ?(?P<zone>{_OFFSET}|{_ZONE_NAME})?"
    rf"(?: ?[(\[](?:{_ZONE_NAME})[)\]])?(?P<year> \d{{4}})?$"
)
"""A time within or after a date, as written by spreadsheets, form apps and Field Book."""
_UTC = re.compile(r"z|(?:utc|gmt)(?:[+-]0{1,2}(?::?00)?)?|[+-]0{1,2}(?::?00)?")
_WEEKDAY = re.compile(r"^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*\.?,? ")
_ISO = re.compile(r"(?P<year>\d{4})([-./])(?P<month>\d{1,2})\2(?P<day>\d{1,2})")
_COMPACT = re.compile(r"(?P<year>(?:19|20)\d{2})(?P<month>\d{2})(?P<day>\d{2})")
_NUMBERS = re.compile(r"(\d{1,2})([-./ ])(\d{1,2})\2(\d{4}|\d{2})")
_NAME = r"([a-z]{3,10})\.?"
_MONTH = r"(?P<month>[a-z]{3,10})\.?"
_YEAR = r"(?P<year>\d{4}|\d{2})"
_UNAMBIGUOUS = (
    _ISO,
    _COMPACT,
    re.compile(rf"(?P<day>\d{{1,2}})(?:\.|st|nd|rd|th)?[-/ ]?{_MONTH},?[-/ ]?{_YEAR}"),
    re.compile(rf"{_MONTH}(?! \d+-\d\d$)[-/ ]?(?P<day>\d{{1,2}})(?:st|nd|rd|th)?,?[-/ ]{_YEAR}"),
)
"""Unambiguous date formats. May 18-20 is a range of days, and not in 2020."""
_DAY = r"\d{1,2}(?:st|nd|rd|th)?"
_NO_YEAR = re.compile(
    rf"{_DAY}[-./ ]*{_NAME}|{_NAME}[-/ ]*{_DAY}|\d{{1,2}}(?:[-/]\d{{1,2}}|\.\d{{1,2}}\.)"
)
_PLACEHOLDER_YEAR = 2001
"""A substitute for a missing year until the day order is known."""
_YEAR_IN_TITLE = re.compile(r"(?<!\d)20\d{2}(?!\d)")
_SERIAL = re.compile(r"\d{5}(?:\.\d+)?")
_FIRST_SERIAL, _LAST_SERIAL = 36526, 73050
"""2000-01-01 and 2099-12-31, in days since the end of 1899."""
_SPREADSHEET_EPOCH = date(1899, 12, 30)
_MONTHS = {
    name: month
    for month, names in enumerate(
        (
            "jan ene gen",
            "feb fev",
            "mar mrz",
            "apr abr avr",
            "may mai mag",
            "jun giu juin",
            "jul lug juil",
            "aug ago aou",
            "sep set",
            "oct okt ott out",
            "nov",
            "dec dez dic",
        ),
        start=1,
    )
    for name in names.split()
}
"""Unaccented month prefixes in English, German, French, Spanish, Italian and Portuguese."""
_ONE_SEASON = timedelta(days=366)
DATE_FORMAT_HINT = "Write dates as 2026-05-21."
Candidates = Mapping[DateOrder, date]


def is_date_like(text: str) -> bool:
    """Return whether text looks like a date, even an invalid one."""
    written = strip_time(text)
    forms = (_ISO, _COMPACT, _NUMBERS)
    return (
        any(form.fullmatch(written) for form in forms)
        or bool(_parse_candidates(text))
        or _lacks_year(text)
    )


def count_days(texts: Set[str], limit: int) -> int:
    """Return the number of different days among some texts, or any number above `limit`."""
    days = set()
    for candidates in filter(None, map(_parse_candidates, texts)):
        days.add(tuple(candidates.values()))
        if len(days) > limit:
            break
    return len(days)


def may_be_same_day(one: str, other: str) -> bool:
    """Return whether two dates have the same month and day in some order of their numbers."""
    ones, others = (
        {(day.month, day.day) for day in _parse_candidates(text).values()} for text in (one, other)
    )
    return not ones.isdisjoint(others)


def parse_dates(
    written: Iterable[DateCell], problems: Problems, today: date, titles: Sequence[str] = ()
) -> Calendar:
    """Parse all dates of a file together.

    Args:
        written: The date cells of the file.
        problems: Receives an error for each invalid date, and for an ambiguous day order.
        today: Dates without a year are put in the latest season that is not after this day,
            unless another date or a title gives the year.
        titles: Text that may contain the year, such as title rows and the file name.

    Returns:
        The dates that could be parsed. After an error they are only a best guess, which lets the
        caller look for further problems.
    """
    first: dict[str, DateCell] = {}
    for cell in written:
        first.setdefault(cell.text, cell)
    parsed = {text: candidates for text in first if (candidates := _parse_candidates(text))}
    problems.add(*(_make_date_error(cell) for text, cell in first.items() if text not in parsed))
    order = _infer_order(first, parsed, problems)
    parsed = {text: candidates for text, candidates in parsed.items() if order in candidates}
    days = {text: candidates[order] for text, candidates in parsed.items()}
    year_note = []
    if yearless := [text for text in days if _lacks_year(text)]:
        dated = [day for text, day in days.items() if text not in yearless]
        completed, basis = _add_years([days[text] for text in yearless], dated, titles, today)
        days |= dict(zip(yearless, completed, strict=True))
        year_note = [f"{yearless[0]} has no year and was read as {completed[0]}, {basis}."]
    with problems.collect():
        _reject_swapped({text: first[text] for text in parsed}, parsed, days)
    return Calendar(days, (*year_note, *_notes(parsed, days, order)))


def _add_years(
    days: Sequence[date], dated: Sequence[date], titles: Sequence[str], today: date
) -> tuple[list[date], str]:
    """Give years to dates that had none; return them and a phrase on how it was chosen.

    The year comes from `dated`, the file's complete dates, or else from `titles` or `today`.
    """

    def nearest(anchor: date) -> list[date]:
        # In the southern hemisphere a season may include New Year.
        years = range(max(anchor.year - 1, MINYEAR), min(anchor.year + 1, MAXYEAR) + 1)
        options = ([day.replace(year=year) for year in years] for day in days)
        return [min(days, key=lambda day: abs(day - anchor)) for days in options]

    if dated:
        return nearest(dated[0]), "to match the dates that have one"
    start = min(nearest(days[0]))
    title_years = {int(year) for title in titles for year in _YEAR_IN_TITLE.findall(title)}
    if len(title_years) == 1:
        return nearest(start.replace(year=title_years.pop())), "from the year in the title"
    seasons = (nearest(start.replace(year=today.year - back)) for back in range(3))
    return next(season for season in seasons if min(season) <= today), "the most recent season"


def _infer_order(
    first: Mapping[str, DateCell], parsed: Mapping[str, Candidates], problems: Problems
) -> DateOrder:
    """Return the day/month/year order that fits all dates, recording any ambiguity.

    `first` maps each date text to its first cell, and `parsed` maps it to its date in each valid
    order.
    """
    possible: Sequence[DateOrder] = [
        order for order in DateOrder if all(order in candidates for candidates in parsed.values())
    ]
    if not possible:
        problems.add(_make_mixed_order_error(first, parsed))
        return max(
            DateOrder, key=lambda order: sum(order in by_order for by_order in parsed.values())
        )
    numeric = filter(None, (_NUMBERS.fullmatch(strip_time(text)) for text in parsed))
    if any(len(date_match[4]) == 2 for date_match in numeric):  # The year may have two digits.
        possible = _filter_single_season(possible, parsed)
    for text, candidates in parsed.items():
        if len({candidates[order] for order in possible}) > 1:
            form = "{0:%B} {0.day}" if _lacks_year(text) else "{0}"
            both = " or ".join(f"{form.format(candidates[order])} ({order})" for order in possible)
            message = (
                f"{first[text].location}: {text!r} could be {both}, and no other date"
                " resolves the ambiguity."
            )
            problems.add(InputError(message, DATE_FORMAT_HINT))
            break
    return possible[0]


def _filter_single_season(
    orders: Sequence[DateOrder], parsed: Mapping[str, Candidates]
) -> Sequence[DateOrder]:
    """Return the date orders that put all dates in one season, or all orders if none does.

    A date with a two-digit year, such as 05/06/24, is often valid in several orders.
    """
    near = [
        order
        for order in orders
        if max(by_order[order] for by_order in parsed.values())
        - min(by_order[order] for by_order in parsed.values())
        < _ONE_SEASON
    ]
    return near or orders


def _make_mixed_order_error(
    first: Mapping[str, DateCell], parsed: Mapping[str, Candidates]
) -> InputError:
    """Build the error for dates that are ambiguous or disagree on day and month order.

    `first` maps each date text to its first cell, and `parsed` to its possible readings.
    """
    by_order = {
        order: next(
            (text for text, candidates in parsed.items() if set(candidates) == {order}), None
        )
        for order in DateOrder
    }
    apart = [(order, first[text]) for order, text in by_order.items() if text is not None]
    if len(apart) < 2:
        text = next(
            text for text, candidates in parsed.items() if len(set(candidates.values())) > 1
        )
        return InputError(f"{first[text].location}: {text!r} is ambiguous.", DATE_FORMAT_HINT)
    (one_order, one), (other_order, other), *_ = apart
    return InputError(
        f"{other.location}: {other.text!r} has {other_order}, but {one.text!r} has {one_order}"
        f" ({one.location}).",
        DATE_FORMAT_HINT,
    )


def _reject_swapped(
    first: Mapping[str, DateCell], parsed: Mapping[str, Candidates], days: Mapping[str, date]
) -> None:
    """Reject dates that a spreadsheet program with the other day order has swapped.

    Such a program leaves the dates that it cannot parse as text and swaps the rest.
    """
    taken = [text for text, cell in first.items() if not cell.typed]
    left = [
        text for text, cell in first.items() if cell.typed and len(parsed[text]) < len(DateOrder)
    ]
    if not taken or not left:
        return
    if all(days[text].day <= 12 for text in taken) and all(days[text].day > 12 for text in left):
        swapped = first[taken[0]]
        day = days[swapped.text]
        raise InputError(
            f"{swapped.location}: {day} may really be"
            f" {day.replace(month=day.day, day=day.month)}. {left[0]!r}"
            f" ({first[left[0]].location}) was left as text, so the spreadsheet program seems"
            " to have swapped day and month.",
            DATE_FORMAT_HINT,
        )


def _notes(
    parsed: Mapping[str, Candidates], days: Mapping[str, date], order: DateOrder
) -> Iterator[str]:
    """Yield notes on how ambiguous dates and spreadsheet serial numbers were read."""
    decided = [text for text, candidates in parsed.items() if len(set(candidates.values())) > 1]
    if decided:
        yield f"{decided[0]} was read as {days[decided[0]]} because the other dates have {order}."
    if serial := next((text for text in parsed if _is_serial_date(text)), None):
        yield (f"{serial} was read as {days[serial]} (a spreadsheet date, in days since 1900).")
    if utc := next((text for text in parsed if _UTC.fullmatch(_get_time_zone(text))), None):
        yield (
            f"{utc} is a UTC time and was read as {days[utc]}. West of Greenwich, an"
            " evening time may fall on the next day in UTC."
        )


def _parse_candidates(text: str) -> Candidates:
    """Return the date that text means in each day/month/year order in which it is valid.

    An unambiguous date is the same in all orders.
    """
    written = strip_time(text)
    if _lacks_year(text):
        separator = "" if written.endswith(".") else next((c for c in "/-" if c in written), " ")
        written = f"{written}{separator}{_PLACEHOLDER_YEAR}"
    if found := next(filter(None, (form.fullmatch(written) for form in _UNAMBIGUOUS)), None):
        return _in_any_order(found["year"], _parse_month(found["month"]), found["day"])
    if found := _NUMBERS.fullmatch(written):
        return _by_order(found[1], found[3], found[4], dotted=found[2] == ".")
    if _is_serial_date(text):
        day = _SPREADSHEET_EPOCH + timedelta(days=int(float(written)))
        return dict.fromkeys(DateOrder, day)
    return {}


def _in_any_order(year: str, month: str, day: str) -> Candidates:
    """Map every day/month/year order to the same date, or return {} if it is invalid."""
    found = _make_date(year, month, day)
    return {} if found is None else dict.fromkeys(DateOrder, found)


def _by_order(one: str, two: str, three: str, dotted: bool) -> Candidates:
    """Parse three numbers in each order. Dot-separated dates always have the day first."""
    if dotted:
        return _in_any_order(three, two, one)
    found = {
        DateOrder.DAY_FIRST: _make_date(three, two, one),
        DateOrder.MONTH_FIRST: _make_date(three, one, two),
    }
    if len(three) == 2:
        found[DateOrder.YEAR_FIRST] = _make_date(one, two, three)
    elif len(set(found.values())) == 1:
        found[DateOrder.YEAR_FIRST] = found[DateOrder.DAY_FIRST]
    return {order: day for order, day in found.items() if day is not None}


def _make_date(year: str, month: str, day: str) -> date | None:
    """Build a date from digit strings, or None if invalid; two-digit years mean 20xx."""
    full_year = int(year) + (2000 if len(year) <= 2 else 0)
    with suppress(ValueError):
        return date(full_year, int(month), int(day))
    return None


@lru_cache(maxsize=1024)
def strip_time(text: str) -> str:
    """Return a date's text in lowercase, without its time, weekday, accents or underscores."""
    parted = unicodedata.normalize("NFKD", text.strip().lower().replace("_", " "))
    written = " ".join("".join(c for c in parted if not unicodedata.combining(c)).split())
    return _TIME.sub(r"\g<year>", _WEEKDAY.sub("", written)).replace(" de ", " ")


def _parse_month(name: str) -> str:
    """Return a month's number, or "0" if the name is not a month."""
    return name if name.isdigit() else str(_MONTHS.get(name[:4]) or _MONTHS.get(name[:3]) or 0)


def _get_time_zone(text: str) -> str:
    found = _TIME.search(text.strip().lower())
    return (found["zone"] or "") if found else ""


def _is_serial_date(text: str) -> bool:
    written = text.strip()
    return bool(_SERIAL.fullmatch(written)) and (_FIRST_SERIAL <= float(written) < _LAST_SERIAL + 1)


def _lacks_year(text: str) -> bool:
    """Return whether a date has no year, such as 10-May, which Excel shows for 5/10."""
    found = _NO_YEAR.fullmatch(strip_time(text))
    return found is not None and all(int(_parse_month(name)) for name in found.groups() if name)


def _make_date_error(written: DateCell) -> InputError:
    return InputError(f"{written.location}: {quote(written.text)} is not a date.", DATE_FORMAT_HINT)
