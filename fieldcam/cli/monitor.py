"""`fieldcam monitor` and `fieldcam serve`: a read-only view of a running walk."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Annotated

from fieldcam._util.command_line import parse_count, parse_with
from fieldcam._util.subprocesses import PYTHON
from fieldcam.cli.console import is_terminal, narrate
from fieldcam.cli.options import DataFolder
from fieldcam.errors import FieldcamError, InputError
from fieldcam.store.folder import resolve_data_path

LOOPBACK = "127.0.0.1"
PORT = 8000
HIGHEST_PORT = 65_535
DRIVER_VARIABLE = "TEXTUAL_DRIVER"
"""Textual's variable that indicates output to a server instead of a terminal."""


def _parse_port(text: str) -> int:
    """Parse a TCP port, where 0 means any free port."""
    found = parse_count(text)
    if found > HIGHEST_PORT:
        raise ValueError(f"{text!r} is not a port: the highest is {HIGHEST_PORT}")
    return found


def monitor(*, data: DataFolder = None) -> None:
    """Show a running walk in this terminal."""
    if not (is_terminal() or DRIVER_VARIABLE in os.environ):
        raise InputError(
            "`fieldcam monitor` needs an interactive terminal.",
            "Use `fieldcam serve` to show the walk in a browser.",
        )
    from fieldcam.tui.monitor_app import run_monitor

    run_monitor(resolve_data_path(data))


def serve(
    *,
    host: str = LOOPBACK,
    port: Annotated[int, parse_with(_parse_port, "N")] = PORT,
    data: DataFolder = None,
) -> None:
    """Show a running walk in a phone's browser.

    Args:
        host: The address to listen on, or 0.0.0.0 for all (browsers then need an access code).
        port: The TCP port, or 0 for any free one.
    """
    from fieldcam.web.access import Gate, get_page_url, is_loopback, listen
    from fieldcam.web.server import PhoneServer, redirect_logs, run_server

    data = resolve_data_path(data)
    with listen(host, port) as listener:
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
