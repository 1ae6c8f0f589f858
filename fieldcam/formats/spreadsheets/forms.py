"""What a heading says about the columns that forms and field sheets have beside the sizes.

Each function takes a heading as `headers.column_names` returns it.
"""

import re
from collections.abc import Sequence

_APP_FIELD = re.compile(
    r"submissiondate|submitter(?:id|name)|meta[-/]instance(?:id|name)|attachments\w+|deviceid|edits"
    r"|formversion|_id|_uuid|_index|_submission_\w+|_submitted_by|__version__"
    r"|_parent_\w+|parent_key"
)
"""What ODK and KoboToolbox add to each submission. Its review state may matter, and is not here."""
_ENTRY_TIME = re.compile(
    r"\b(?:start|end|time ?stamp|(?:submi|enter|entry|creat|upload|edit|modif|complete)\w*)\b"
    r"|\bcompletion\b|^today$"
)
_OTHER_EVENT = re.compile(r"\b(?:spray|appl[iy]|bloom|petal|plant|harvest|next|previous|last)")
_MEASURING = re.compile(
    r"(?:measur|visit|sampl|observe|observation|read|survey|assess|collect|scout|sized|sizing)\w*"
)
_DATE_WORDS = frozenset({"date", "day", "when", "on"})
_DATE_FILLER = re.compile(
    r"of|the|this|w(?:as|ere)|did|you|actual|field|fruit\w*|taken|today|s|and|time|[dmy]{1,4}"
)
_ABOUT_FRUIT = re.compile(r"\b(?:diam|size|width|king|lateral|damag|thin|treat|drop|fall)")
"""Words that make a heading about the fruit after all, as in "Wind damage"."""
_CIRCUMSTANCE = re.compile(
    r"\b(?:temp(?:erature)?|humidity|rh|wind|weather|rainfall|precipitation|gdd|dafb"
    r"|degree(?:s| days)"
    r"|duration|elapsed|seconds|secs|minutes|mins|hours|time (?:spent|taken|of day)|days after"
    r"|gps|geo\w+|latitude|longitude|lon|lng|altitude|elevation|precision|accuracy|satellites"
    r"|[hp]dop|battery)\b|^time$|\u00b0"
)
_PERSON = re.compile(
    r"\b(?:user ?(?:name|id)?|e ?mail|observer|recorder|collector|enumerator|operator|technician"
    r"|scout|sampler|measurer|crew|team|person|worker|initials|your name|who|device)\b"
    r"|\b(?:measured|recorded|collected|entered|sampled|submitted|observed|created) by$"
    r"|^(?:creator|editor)$"
)
_COUNT = re.compile(r"\b(?:count|(?:number|no|nr|num) of|how many|fruitlets|fruits|flowers|n)\b|#")


def _to_words(name: str) -> str:
    return " ".join(re.findall(r"[^\W_]+|[#\u00b0]", name))


def is_visit_date(name: str) -> bool:
    """Return whether a heading only asks when the fruit was measured, as "Measured on" does."""
    words = set(_to_words(name).split())
    rest = words - _DATE_WORDS
    is_plain = all(_MEASURING.fullmatch(word) or _DATE_FILLER.fullmatch(word) for word in rest)
    return is_plain and rest != words


def is_entry_time(name: str) -> bool:
    """Return whether a column of dates says when a row was entered, which may be days later."""
    return _ENTRY_TIME.search(_to_words(name)) is not None


def is_other_event(name: str) -> bool:
    """Return whether a column of dates is about something else than measuring, such as a spray."""
    return _OTHER_EVENT.search(_to_words(name)) is not None


def is_circumstance(name: str, names: Sequence[str]) -> bool:
    """Return whether a heading, one of `names`, is about the weather, time, position or app."""
    words = _to_words(name)
    if words == "lat":  # Without a longitude, it is a lateral.
        return not {"lon", "long", "lng", "longitude"}.isdisjoint(names)
    if words == "long":
        return "lat" in names
    is_described = _CIRCUMSTANCE.search(words) and not _ABOUT_FRUIT.search(words)
    return bool(is_described or _APP_FIELD.fullmatch(name))


def is_person(name: str) -> bool:
    """Return whether a heading asks who measured, or with which device."""
    return _PERSON.search(_to_words(name)) is not None


def is_count(name: str) -> bool:
    """Return whether a heading says that its whole numbers are counts."""
    words = _to_words(name)
    return _COUNT.search(words) is not None and not _ABOUT_FRUIT.search(words)
