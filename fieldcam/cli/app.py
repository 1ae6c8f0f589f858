"""`fieldcam` alone: the app on the camera and the data folder of this machine."""

from functools import partial
from pathlib import Path

from fieldcam.cli.arguments import Parser
from fieldcam.cli.console import is_terminal
from fieldcam.cli.launcher import launch
from fieldcam.cli.networks import load_verified_models
from fieldcam.errors import (
    FieldcamError,
    InputError,
)
from fieldcam.models import Models
from fieldcam.store.folder import get_demo_path, resolve_data_path

NO_TERMINAL = (
    "The app needs an interactive terminal.",
    "Run `fieldcam demo --headless` to walk a simulated row without one, or see `fieldcam --help`.",
)


def open_app(data: Path | None, parser: Parser) -> None:
    """Run the app for the bare `fieldcam` command, raising InputError without a terminal."""
    if not is_terminal():
        raise InputError(*NO_TERMINAL)
    launch(partial(_run_app_or_demo, data, parser))


def _run_app_or_demo(data: Path | None, parser: Parser) -> None:
    from fieldcam.app.beginning import launch_app

    path = resolve_data_path(data)

    def demo() -> None:
        chosen = parser.parse_args(["demo"])
        chosen.data = None if data is None else get_demo_path(path)
        chosen.handler(chosen)

    launch_app(path, partial(_try_load_models, data), demo)


def _try_load_models(data: Path | None) -> tuple[Models | None, list[str]]:
    """Return the verified networks, or None with the error. A walk can proceed without them."""
    try:
        return load_verified_models(data), []
    except FieldcamError as error:
        return None, [str(error)]
