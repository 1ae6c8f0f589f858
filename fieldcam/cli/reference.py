"""The generator of docs/commands.md from the parsers, run by `make reference`."""

import argparse
from collections.abc import Iterator

from fieldcam.cli.arguments import Parser
from fieldcam.cli.console import emit
from fieldcam.cli.main import build_parser
from fieldcam.errors import ExitCode

INTRODUCTION = """\
# Commands

Made from the parsers of the program by `make reference`. What each command is for, with examples,
stands in the guides; `fieldcam COMMAND --help` prints the same as here.
"""
_COMMON = ("help", "data", "json")
"""The options that are documented once for all commands."""


def build_reference() -> str:
    """Return the reference of all commands and their arguments as Markdown."""
    parser = build_parser()
    parts = [
        INTRODUCTION,
        *_format_common_options(parser),
        *_format_commands(parser),
        *_format_exit_codes(),
    ]
    return "\n".join(parts)


def _format_common_options(parser: Parser) -> Iterator[str]:
    yield "## Common options\n"
    yield from _format_table(action for action in parser._actions if not _is_group(action))
    yield "`--json` prints one JSON document, for the commands that support it.\n"


def _format_commands(parser: Parser) -> Iterator[str]:
    """Yield the sections of all subcommands, recursively and in `--help` order."""
    for group in parser._actions:
        if not isinstance(group, argparse._SubParsersAction):
            continue
        summaries = {choice.dest: choice.help for choice in group._choices_actions}
        for name, command in group.choices.items():
            yield f"## `{_format_usage(command)}`\n"
            yield f"{_punctuate(summaries[name] or '')}\n"
            yield from _format_table(
                action
                for action in command._actions
                if action.dest not in _COMMON and not _is_group(action)
            )
            yield from _format_commands(command)


def _format_usage(command: Parser) -> str:
    """Format a command's name with its required arguments."""
    needed = (
        f"{action.option_strings[-1]} {_format_value(action)}"
        if action.option_strings
        else _format_value(action)
        for action in command._actions
        if not _is_group(action) and (action.required or not action.option_strings)
    )
    return " ".join([command.prog, *needed])


def _format_table(actions: Iterator[argparse.Action]) -> Iterator[str]:
    lines = [f"| {_format_name(action)} | {_format_help(action)} |" for action in actions]
    if lines:
        yield "\n".join(["| argument | meaning |", "| --- | --- |", *lines, ""])


def _format_name(action: argparse.Action) -> str:
    value = "" if action.nargs == 0 else f" {_format_value(action)}"
    names = [f"`{option}{value}`" for option in action.option_strings]
    return _escape_cell(", ".join(names or [f"`{_format_value(action)}`"]))


def _format_value(action: argparse.Action) -> str:
    """Return the placeholder for an argument's value."""
    if action.metavar is not None:
        shown = action.metavar if isinstance(action.metavar, str) else " ".join(action.metavar)
    elif action.choices is not None:
        shown = "/".join(map(str, action.choices))
    else:
        shown = action.dest.upper()
    if action.nargs in ("*", "?"):
        return f"[{shown}]"
    return f"{shown} ..." if action.nargs == "+" else shown


def _format_help(action: argparse.Action) -> str:
    return _escape_cell((action.help or "").replace("%(default)s", str(action.default)))


def _escape_cell(text: str) -> str:
    return text.replace("|", "\\|")


def _format_exit_codes() -> Iterator[str]:
    yield "## Exit status\n"
    lines = [f"| {code.value} | {_punctuate(code.meaning)} |" for code in ExitCode]
    yield "\n".join(["| status | meaning |", "| --- | --- |", *lines, ""])


def _is_group(action: argparse.Action) -> bool:
    return isinstance(action, argparse._SubParsersAction)


def _punctuate(text: str) -> str:
    text = text[:1].upper() + text[1:]
    return text if text.endswith(".") else f"{text}."


if __name__ == "__main__":
    emit(build_reference().rstrip())
