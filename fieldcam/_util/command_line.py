"""The conventions and value types that `fieldcam` and `python -m export` share.

A command is a function. Cyclopts reads its arguments from the signature and its help from the
docstring: parameters before `/` are positional, and those after `*` are options.
"""

import math
import sys
from collections.abc import Callable, Sequence
from functools import partial
from typing import Annotated

from cyclopts import (
    App,
    CycloptsError,
    Group,
    MissingArgumentError,
    Parameter,
    Token,
    UnusedCliTokensError,
)
from cyclopts.validators import mutually_exclusive

from fieldcam._util.text import parse_decimal
from fieldcam.errors import InputError

ARGUMENTS = Group("Arguments", sort_key=0)
OPTIONS = Group("Options", sort_key=100)
"""The heading of the options that have no other. It follows the commands in the help."""


def create_app(name: str, description: str) -> App:
    """Return a program without commands, to be parsed with `parse_command`."""
    app = App(
        name=name,
        help=description,
        version_flags=(),
        group_arguments=ARGUMENTS,
        group_parameters=OPTIONS,
        # There are no --no-X flags, the last of a repeated option counts, and no value is JSON.
        default_parameter=Parameter(negative=(), allow_repeating=True, json_list=False),
        print_error=False,
        exit_on_error=False,
    )
    app["--help"].group = OPTIONS
    return app


def create_group(name: str, description: str) -> App:
    """Return a command that has subcommands."""
    return App(
        name=name,
        help=description,
        version_flags=(),
        group_arguments=ARGUMENTS,
        group_parameters=OPTIONS,
    )


def parse_command(app: App, tokens: Sequence[str], **context: object) -> Callable[[], object]:
    """Return the command that `tokens` name, with its arguments bound.

    Args:
        app: The program.
        tokens: The command line without the program's name.
        context: Values for the command's parameters that are marked `parse=False`.

    Raises:
        InputError: For any usage mistake, with one line that points to the help.
    """
    try:
        command, bound, unparsed = app.parse_args(tokens)
    except CycloptsError as error:
        message = str(error)
        if isinstance(error, UnusedCliTokensError):
            message = f"Unexpected arguments: {' '.join(error.unused_tokens or ())}"
        elif isinstance(error, MissingArgumentError) and error.argument and not error.keyword:
            message = f"{error.argument.name} is required."
        raise _make_usage_error(app, tokens, message) from error
    if getattr(command, "__func__", None) is not App.help_print:
        supplied = {name: context[name] for name in unparsed}
        return partial(command, *bound.args, **bound.kwargs, **supplied)
    # Cyclopts also answers a missing subcommand with the help, and with the status 0.
    if set(tokens).isdisjoint(app.help_flags):
        raise _make_usage_error(app, tokens, "A command is required.")
    # Rich would exit with the status 1 if the reader closed the pipe, as `| head` does.
    with bound.arguments["console"].capture() as page:
        command(*bound.args, **bound.kwargs)
    return partial(sys.stdout.write, page.get())


def _make_usage_error(app: App, tokens: Sequence[str], message: str) -> InputError:
    names, _, _ = app.parse_commands(tokens)

    command = " ".join([app.name[0], *(name for name in names if not name.startswith("-"))])
    sentence = " ".join(message.splitlines())
    if not sentence.endswith((".", "?")):
        sentence += "."
    return InputError(sentence[0].upper() + sentence[1:], f"See `{command} --help`.")


def parse_with(parse: Callable[[str], object], metavar: str, repeated: bool = False) -> Parameter:
    """Return the annotation for a value that `parse` reads from one word.

    Args:
        parse: Raises ValueError or InputError, whose text is shown, for an invalid word.
        metavar: The value's placeholder in the help.
        repeated: Whether the parameter is a sequence, to which each use of the option adds.
    """

    def convert(_type: object, tokens: Sequence[Token]) -> object:
        try:
            values = tuple(parse(token.value) for token in tokens)
        except InputError as error:
            raise ValueError(str(error)) from error
        return values if repeated else values[-1]

    return Parameter(
        converter=convert,
        metavar=metavar,
        n_tokens=1,
        accepts_keys=False,
        show_default=False if repeated else None,
    )


def make_exclusive() -> Parameter:
    """Return an annotation for options of which at most one may be given."""
    return Parameter(group=(OPTIONS, Group(validator=mutually_exclusive)))


def parse_positive_number(text: str) -> float:
    """Parse a finite number greater than zero, with a decimal point or comma."""
    value = parse_decimal(text)
    if not math.isfinite(value) or value <= 0:
        raise ValueError(f"{text!r} is not a number greater than zero")
    return value


def parse_count(text: str, least: int = 0, most: int | None = None) -> int:
    """Parse an integer from `least` to `most` with up to nine digits."""
    if not (text.isascii() and text.isdigit() and len(text) < 10 and int(text) >= least):
        raise ValueError(f"{text!r} is not a whole number of at least {least}")
    if most is not None and int(text) > most:
        raise ValueError(f"{text} is more than the maximum of {most}")
    return int(text)


def _parse_role(text: str) -> tuple[str, str]:
    part, _, role = text.rpartition("=")
    if not (part.strip() and role.strip()):
        raise ValueError(f'{text!r} is not PART=ROLE, such as "column F=ignore"')
    return part, role


Switch = Annotated[bool, Parameter(show_default=False)]
Count = Annotated[int, parse_with(parse_count, "N")]
PositiveCount = Annotated[int, parse_with(partial(parse_count, least=1), "N")]
PositiveNumber = Annotated[float, parse_with(parse_positive_number, "NUMBER")]
Json = Annotated[Switch, Parameter(name="--json", help="Print one JSON document.")]
Roles = Annotated[
    Sequence[tuple[str, str]],
    parse_with(_parse_role, "PART=ROLE", repeated=True),
    Parameter(
        help='What a part of the table is, as in "column F=2026-05-26", "column B=cluster",'
        ' "sheet Old=ignore" or "text lost=fallen". Can be repeated.'
    ),
]
