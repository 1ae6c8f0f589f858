"""Writing a report from the app and opening it in the browser."""

from collections.abc import Callable
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.crash_log import log_internal_error
from fieldcam._util.subprocesses import run_task
from fieldcam.errors import FieldcamError
from fieldcam.ui.views.notices import Notice


def publish_report[*Arguments](
    write: Callable[[*Arguments], Path], *arguments: *Arguments
) -> Notice:
    """Call `write`, open the file that it returns, and describe the outcome. This takes seconds.

    It runs in a subprocess, which keeps matplotlib out of the app.
    """
    try:
        path = run_task(write, *arguments)
    except FieldcamError as error:
        return Notice(str(error), bad=True)
    except Exception as error:  # A failed report must not end the app.
        return Notice(f"The report was not written: {log_internal_error(error)}", bad=True)
    system.open_in_browser(path)
    return Notice(f"Wrote {path}")
