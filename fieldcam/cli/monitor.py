"""`fieldcam monitor` and `fieldcam serve`: a read-only view of a running walk."""

from __future__ import annotations

import argparse
import os
from pathlib import Path

from fieldcam._util.subprocesses import PYTHON
from fieldcam.cli.arguments import Parser, Subparsers, add_command, parse_port
from fieldcam.cli.console import is_terminal, narrate
from fieldcam.errors import FieldcamError, InputError
from fieldcam.store.folder import resolve_data_path

LOOPBACK = "127.0.0.1"
PORT = 8000
DRIVER_VARIABLE = "TEXTUAL_DRIVER"
"""Textual's variable that indicates output to a server instead of a terminal."""


def register(commands: Subparsers[Parser]) -> None:
    """Register the `monitor` and `serve` commands."""
    add_command(commands, "monitor", "show a running walk in this terminal", _run_monitor)
    serve = add_command(commands, "serve", "show a running walk in a phone's browser", _run_serve)
    serve.add_argument(
        "--host",
        default=LOOPBACK,
        metavar="ADDRESS",
        help="the address to listen on, or 0.0.0.0 for all (browsers then need an access code)",
    )
    serve.add_argument("--port", type=parse_port, default=PORT, metavar="N", help="8000")


def _run_monitor(arguments: argparse.Namespace) -> None:
    """Run `fieldcam monitor`: show the running walk, or raise InputError if no terminal."""
    if not (is_terminal() or DRIVER_VARIABLE in os.environ):
        raise InputError(
            "`fieldcam monitor` needs an interactive terminal.",
            "Use `fieldcam serve` to show the walk in a browser.",
        )
    from fieldcam.tui.monitor_app import run_monitor

    run_monitor(resolve_data_path(arguments.data))


def _run_serve(arguments: argparse.Namespace) -> None:
    """Run `fieldcam serve`: serve a read-only web page of the walk until stopped."""
    from fieldcam.web.access import Gate, get_page_url, is_loopback, listen
    from fieldcam.web.server import PhoneServer, redirect_logs, run_server

    data = resolve_data_path(arguments.data)
    with listen(arguments.host, arguments.port) as listener:
        narrate(f"Serving the walk at {get_page_url(listener)} (Ctrl+C stops).")
        _warn_if_unreadable(data)
        redirect_logs(data)
        gate = None if is_loopback(listener) else Gate(_show_code)
        command = (*PYTHON, "-m", "fieldcam", "--data", str(data))
        run_server(PhoneServer((*command, "monitor"), gate), listener)


def _warn_if_unreadable(data: Path) -> None:
    """Warn if the data folder cannot be opened, since a mistyped path would wait forever."""
    from fieldcam.store.store import open_read_only

    try:
        open_read_only(data).close()
    except FieldcamError as error:
        narrate(f"There is no walk to show yet, so the page will wait for one. {error}")


def _show_code(code: str) -> None:
    narrate(f"Access code for the next browser: {code[:4]} {code[4:]}")
