"""The types of the options that several commands share."""

from datetime import date
from pathlib import Path
from typing import Annotated, Literal

from cyclopts import Parameter

from fieldcam._util.command_line import parse_count, parse_positive_number, parse_with
from fieldcam._util.text import is_valid_name, normalize_name
from fieldcam.growth.assumptions import Question
from fieldcam.types import HIGHEST_TAG_ID, TAG_SIZE_MM, Matcher, Method, Setting
from fieldcam.types.plausibility import SETTING_RANGES, PlausibleRange
from fieldcam.ui.cli.console import narrate

_QUESTIONS = {
    Question.BLANK: "What an empty cell of a caliper table means.",
    Question.SKIPPED: "Which clusters without any size were skipped, rather than bare; likely"
    " means those that a table's drop rate cannot explain.",
    Question.BARE_TREES: "What happened to a tree that alone is marked as having lost all fruit.",
    Question.SUSPECT: "What to do with sizes that give unusual but possible growth.",
    Question.UNSEEN: "How often fruitlets set that a visit with calipers did not find; weak is"
    " less than average.",
    Question.REFERENCE: "Which fruitlets set the reference rate: the 20 fastest, or only those"
    " that grow normally.",
    Question.ODD_TREES: "What to use for an unusual bloom count or trunk size.",
    Question.EMPTY_SCANS: "What the empty or ambiguous lists mean that nobody called bare.",
    Question.DIFFERENCE: "How often the fruitlets set by which the counts differ from the lists.",
    Question.ODD_CLUSTERS: "What to do with clusters whose visits may not be comparable, as after"
    " a change of instrument, network or tag.",
    Question.RECORDS: "What to do if some of the data folder's records are lost or disputed.",
}


def answer_to(question: Question) -> Parameter:
    """Return the annotation for the option that answers a question, such as `--blank`."""
    return Parameter(choices=tuple(question.answers), help=_QUESTIONS[question])


def parse_plausible(plausible: PlausibleRange, metavar: str) -> Parameter:
    """Return the annotation for a positive number, which gets a warning if it is unusual."""

    def parse(text: str) -> float:
        return warn_if_implausible(parse_positive_number(text), plausible)

    return parse_with(parse, metavar)


def warn_if_implausible(value: float, plausible: PlausibleRange) -> float:
    """Return the value, after printing a warning to stderr if it is outside the range."""
    if warning := plausible.format_warning(value):
        narrate(f"Warning: {warning}")
    return value


def parse_tag_id(text: str) -> int:
    """Parse a tag36h11 ID."""
    found = parse_count(text)
    if found > HIGHEST_TAG_ID:
        raise ValueError(f"{text!r} is not a tag36h11 ID: the highest is {HIGHEST_TAG_ID}")
    return found


def parse_name(text: str) -> str:
    """Parse and normalize the name of a block or device."""
    normalized = normalize_name(text)
    if not is_valid_name(normalized):
        raise ValueError(f"{text!r} is not a valid name")
    return normalized


def parse_day(text: str) -> date:
    """Parse an ISO 8601 date."""
    try:
        return date.fromisoformat(text)
    except ValueError as error:
        raise ValueError(f"{text!r} is not a date such as 2026-05-21") from error


DataFolder = Annotated[Path | None, Parameter(parse=False)]
"""The value of `--data`, which `main` parses for all commands. The parameter is named `data`."""
Name = Annotated[str, parse_with(parse_name, "NAME")]
Day = Annotated[date, parse_with(parse_day, "DATE")]
TagId = Annotated[int, parse_with(parse_tag_id, "ID")]
TagSize = Annotated[
    float | None,
    parse_plausible(SETTING_RANGES[Setting.TAG_SIZE_MM], "MM"),
    Parameter(help=f"The side of the tag's black square (default: the block's, or {TAG_SIZE_MM})."),
]
SizingMethod = Annotated[Method, Parameter(help="Use `paper` for the paper's original method.")]
Stereo = Annotated[Matcher, Parameter(help="The stereo matcher; `sgbm` is the paper's baseline.")]
ModelFolder = Annotated[
    Path | None, Parameter(metavar="DIR", help="A folder of networks (default: those in use).")
]
PaperSize = Annotated[
    Literal["either", "a4", "letter"], Parameter(help="The paper size. `either` fits on both.")
]
