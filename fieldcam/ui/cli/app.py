"""`fieldcam` without a command, and `fieldcam review`, which open the app."""

from functools import partial
from pathlib import Path

from fieldcam._util import system
from fieldcam.errors import FieldcamError, InputError
from fieldcam.storage.store.folder import get_demo_path, resolve_data_path
from fieldcam.ui.cli.common import check_analysis_variables, load_verified_models
from fieldcam.ui.cli.console import is_terminal
from fieldcam.ui.cli.launcher import launch
from fieldcam.ui.cli.options import DataFolder
from fieldcam.ui.web.addresses import ListenAddress
from fieldcam.vision.model_registry import Models

NO_TERMINAL = (
    "The app needs an interactive terminal.",
    "Start it in Windows Terminal. The legacy console cannot show it."
    if system.IS_WINDOWS
    else "Run `fieldcam demo --headless` to play the demo without one, or see `fieldcam --help`.",
)


def review(*, data: DataFolder = None) -> None:
    """Check the lists that most need a look, in all blocks."""
    open_app(data, None, is_review=True)


def open_app(data: Path | None, viewfinder: ListenAddress | None, is_review: bool = False) -> None:
    """Run the app, as for the bare `fieldcam` command, raising InputError without a terminal."""
    if not is_terminal():
        raise InputError(*NO_TERMINAL)
    launch(partial(_run_app_or_demo, data, viewfinder, is_review))


def _run_app_or_demo(data: Path | None, viewfinder: ListenAddress | None, is_review: bool) -> None:
    """Run the app, and then `fieldcam demo` if the user chose it."""
    from fieldcam.ui.cli.demo import play_demo
    from fieldcam.ui.tui.launch import launch_app

    check_analysis_variables()
    path = resolve_data_path(data)
    if launch_app(path, *_try_load_models(data), viewfinder, is_review):
        play_demo(data=None if data is None else get_demo_path(path), viewfinder=viewfinder)


def _try_load_models(data: Path | None) -> tuple[Models | None, list[str]]:
    """Return (verified networks, []), or (None, [error message]) if loading fails.

    The error is not raised because a walk can proceed without the networks.
    """
    try:
        return load_verified_models(data), []
    except FieldcamError as error:
        return None, [str(error)]
