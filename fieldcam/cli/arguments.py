"""Shared options and argument types of the commands."""

from __future__ import annotations

import argparse
import math
from collections.abc import Callable
from datetime import date
from pathlib import Path
from typing import NoReturn

from fieldcam._util.text import is_valid_name, normalize_name, parse_decimal
from fieldcam.cli.console import narrate
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import Question
from fieldcam.types import HIGHEST_TAG_ID, Matcher, Method
from fieldcam.types.plausibility import PlausibleRange

Subparsers = argparse._SubParsersAction  # argparse has no public name for this type.
Handler = Callable[[argparse.Namespace], None]
HIGHEST_PORT = 65_535

_QUESTIONS = {
    Question.BLANK: "what an empty cell of a caliper table means",
    Question.SKIPPED: "which clusters without any size in a caliper table were skipped; likely"
    " means those that the drop rate cannot explain",
    Question.BARE_TREES: "what happened to a tree that alone is marked as having lost all fruit",
    Question.SUSPECT: "what to do with sizes that give unusual but possible growth",
    Question.UNSEEN: "how often fruitlets set that were not found; weak is half the average",
    Question.MATCHES: "what to do with uncertain matches between photos",
    Question.REFERENCE: "which fruitlets set the reference rate: the 20 fastest, or only those"
    " that grow normally",
    Question.ODD_TREES: "what to use for an unusual bloom count or trunk size",
}


class Parser(argparse.ArgumentParser):
    """An argument parser that raises InputError, so that usage errors are handled uniformly."""

    def error(self, message: str) -> NoReturn:
        """Raise InputError with a pointer to the help."""
        text = message[:1].upper() + message[1:]
        sentence = text if text.endswith(".") else f"{text}."
        raise InputError(sentence, f"See `{self.prog} --help`.")


def add_command(commands: Subparsers[Parser], name: str, summary: str, handler: Handler) -> Parser:
    """Add a subcommand with the options that every command has."""
    parser = commands.add_parser(name, help=summary, description=summary)
    parser.set_defaults(handler=handler)
    # SUPPRESS keeps a default from overwriting `fieldcam --data DIR size …`.
    parser.add_argument(
        "--data",
        type=parse_folder,
        default=argparse.SUPPRESS,
        metavar="DIR",
        help="the data folder",
    )
    return parser


def parse_folder(text: str) -> Path:
    """Parse a folder path. An empty one, as from an unset variable, is rejected."""
    if not text:
        raise argparse.ArgumentTypeError("the folder name is empty.")
    return Path(text)


def add_group(
    commands: Subparsers[Parser], name: str, summary: str, what: str = "action"
) -> Subparsers[Parser]:
    """Add a command that has subcommands, and return the collection to add them to.

    `what` is the singular noun that the help text uses for a subcommand, such as "command".
    """
    parser = commands.add_parser(name, help=summary, description=summary)
    return parser.add_subparsers(title=f"{what}s", metavar=what.upper(), required=True)


def add_block(parser: Parser, which: str, required: bool = False) -> None:
    """Add `--block` with `which` as its help text."""
    parser.add_argument("--block", type=parse_name, required=required, metavar="NAME", help=which)


def add_question(parser: argparse._ActionsContainer, question: Question) -> None:
    """Add the option that answers a question about the data, such as `--blank`."""
    parser.add_argument(
        f"--{question}", dest=question, choices=list(question.answers), help=_QUESTIONS[question]
    )


def add_roles(parser: Parser) -> None:
    """Add `--role`, which says what a part of a caliper table is."""
    parser.add_argument(
        "--role",
        dest="roles",
        type=_parse_role,
        action="append",
        default=[],
        metavar="PART=ROLE",
        help='what a part of the table is, as in "column F=2026-05-26", "column B=cluster",'
        ' "sheet Old=ignore" or "text lost=fallen" (can be repeated)',
    )


def _parse_role(text: str) -> tuple[str, str]:
    part, _, role = text.rpartition("=")
    if not (part.strip() and role.strip()):
        raise argparse.ArgumentTypeError(f'{text!r} is not PART=ROLE, such as "column F=ignore"')
    return part, role


def add_json(parser: Parser) -> None:
    """Add `--json`, which prints the result as one JSON document instead of text."""
    parser.add_argument("--json", action="store_true", help="print one JSON document")


def add_method(parser: Parser) -> None:
    """Add `--method`, which selects the default or the research paper's sizing method."""
    parser.add_argument(
        "--method",
        type=Method,
        choices=list(Method),
        default=Method.DEFAULT,
        help="paper: the paper's original method",
    )


def add_networks(parser: Parser) -> None:
    """Add the `--models` option."""
    parser.add_argument(
        "--models", type=Path, metavar="DIR", help="a folder of networks (default: those in use)"
    )


def add_stereo(parser: Parser) -> None:
    """Add `--stereo`, which selects the stereo matcher: RAFT-Stereo or SGBM."""
    parser.add_argument(
        "--stereo",
        type=Matcher,
        choices=list(Matcher),
        default=Matcher.RAFT,
        help="sgbm: the paper's baseline",
    )


def add_paper(parser: Parser) -> None:
    """Add `--paper`, which selects the page size for printing: A4 or Letter."""
    parser.add_argument(
        "--paper",
        choices=("a4", "letter"),
        default="a4",
        help="the paper size (default: %(default)s)",
    )


def parse_positive_number(text: str) -> float:
    """Parse a finite number greater than zero."""
    try:
        value = parse_decimal(text)
    except InputError as error:
        raise argparse.ArgumentTypeError(str(error)) from error
    if not math.isfinite(value) or value <= 0:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number greater than zero")
    return value


def make_plausible_parser(plausible: PlausibleRange) -> Callable[[str], float]:
    """Return an argparse type that parses a positive number and warns if it is unusual.

    A value outside the `plausible` range is accepted, with a warning on stderr.
    """

    def parse(text: str) -> float:
        return warn_if_implausible(parse_positive_number(text), plausible)

    return parse


def warn_if_implausible(value: float, plausible: PlausibleRange) -> float:
    """Return the value, after printing a warning to stderr if it is outside the range."""
    if warning := plausible.format_warning(value):
        narrate(f"Warning: {warning}")
    return value


def parse_positive_count(text: str) -> int:
    """Parse an integer of at least one."""
    return _parse_integer(text, 1)


def parse_count(text: str) -> int:
    """Parse an integer of at least zero."""
    return _parse_integer(text, 0)


def parse_port(text: str) -> int:
    """Parse a TCP port, where 0 means any free port."""
    found = _parse_integer(text, 0)
    if found > HIGHEST_PORT:
        raise argparse.ArgumentTypeError(f"{text!r} is not a port: the highest is {HIGHEST_PORT}")
    return found


def parse_tag_id(text: str) -> int:
    """Parse a tag36h11 ID."""
    found = _parse_integer(text, 0)
    if found > HIGHEST_TAG_ID:
        raise argparse.ArgumentTypeError(
            f"{text!r} is not a tag36h11 ID: the highest is {HIGHEST_TAG_ID}"
        )
    return found


def parse_name(text: str) -> str:
    """Parse and normalize the name of a block or device (an argparse type)."""
    normalized = normalize_name(text)
    if not is_valid_name(normalized):
        raise argparse.ArgumentTypeError(f"{text!r} is not a valid name")
    return normalized


def parse_day(text: str) -> date:
    """Parse an ISO 8601 date."""
    try:
        return date.fromisoformat(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(f"{text!r} is not a date such as 2026-05-21") from error


def _parse_integer(text: str, least: int) -> int:
    """Parse an integer of at least `least` with up to nine digits (an argparse type)."""
    if not (text.isascii() and text.isdigit() and len(text) < 10 and int(text) >= least):
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number of at least {least}")
    return int(text)
