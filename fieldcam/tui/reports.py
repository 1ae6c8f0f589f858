"""Writing a report from the app and opening it in the browser."""

import subprocess
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TypeVarTuple

from fieldcam._util import system
from fieldcam._util.crash_log import log_internal_error
from fieldcam._util.subprocesses import PYTHON, run_task
from fieldcam.errors import FieldcamError
from fieldcam.tui.text.notices import Notice

Arguments = TypeVarTuple("Arguments")
BROWSER_TIMEOUT_S = 5.0


def publish_report(write: Callable[[*Arguments], Path], *arguments: *Arguments) -> Notice:
    """Call `write`, open the file that it returns, and describe the outcome. This takes seconds.

    Both steps run in subprocesses, which keep matplotlib and the browser's output out of the app.
    """
    try:
        path = run_task(write, *arguments)
    except FieldcamError as error:
        return Notice(str(error), bad=True)
    except Exception as error:  # A failed report must not end the app.
        return Notice(f"The report was not written: {log_internal_error(error)}", bad=True)
    if system.has_desktop():
        with suppress(OSError, subprocess.TimeoutExpired):  # Some launchers wait for the browser.
            command = [*PYTHON, "-m", "webbrowser", "-t", path.resolve().as_uri()]
            nothing = subprocess.DEVNULL
            subprocess.Popen(command, stdin=nothing, stdout=nothing, stderr=nothing).wait(
                BROWSER_TIMEOUT_S
            )
    return Notice(f"Wrote {path}")
