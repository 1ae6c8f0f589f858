"""`fieldcam completion`: shell completion scripts for commands, options and files."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from pathlib import Path

from fieldcam.cli.arguments import Parser, Subparsers, add_command, parse_folder
from fieldcam.cli.console import emit

SHELLS = ("bash", "zsh", "fish")
_PATH_TYPES = (Path, parse_folder)
"""The argument types that name files and folders."""


def register(commands: Subparsers[Parser]) -> None:
    """Register the `completion` command."""
    parser = add_command(commands, "completion", "print a shell completion script", _run_completion)
    parser.add_argument("shell", choices=SHELLS, help="the shell to print the script for")


def _run_completion(arguments: argparse.Namespace) -> None:
    """Run `fieldcam completion`: print the completion script for the chosen shell."""
    import shtab

    parser: Parser = arguments.whole_parser
    for action in _iter_actions(parser):
        if action.type in _PATH_TYPES:
            setattr(action, "complete", shtab.FILE)  # noqa: B010 (argparse does not know it)
    emit(shtab.complete(parser, arguments.shell).rstrip())


def _iter_actions(parser: argparse.ArgumentParser) -> Iterator[argparse.Action]:
    for action in parser._actions:
        yield action
        if isinstance(action, argparse._SubParsersAction):
            for command in action.choices.values():
                yield from _iter_actions(command)
