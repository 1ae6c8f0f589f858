"""Logging of unexpected exceptions for bug reports."""

import logging
import os
import sys
from pathlib import Path

from fieldcam._util.paths import UserFolder, get_temp_folder, get_user_folder
from fieldcam._version import __version__
from fieldcam.errors import FieldcamError, InternalError


def log_internal_error(error: Exception) -> str:
    """Log the traceback and return a message that names the exception and the log file."""
    return (
        f"internal error ({type(error).__name__}). Please send {_append_to_log(error)} to the"
        " developers."
    )


def as_fieldcam_error(error: Exception) -> FieldcamError:
    """Return an error that can be shown to the operator.

    A FieldcamError is returned as it is. Any other exception is a bug: its traceback is
    logged, and an InternalError that names the log file is returned.
    """
    if isinstance(error, FieldcamError):
        return error
    internal = InternalError(
        f"Internal error ({type(error).__name__}).",
        f"Try again, and send {_append_to_log(error)} to the developers.",
    )
    internal.__cause__ = error
    return internal


def _append_to_log(error: Exception) -> Path:
    """Append the error's traceback to fieldcam.log and return the log's path.

    The log is in the user's state folder, or in the temporary folder if that cannot be written.
    """
    user = get_user_folder(UserFolder.STATE)
    folders = [] if user is None else [user / "fieldcam"]
    for folder in [*folders, get_temp_folder()]:
        path = folder / "fieldcam.log"
        try:
            folder.mkdir(parents=True, exist_ok=True)
            handler = logging.FileHandler(path, encoding="utf-8")
        except OSError:
            continue
        handler.setFormatter(logging.Formatter("%(asctime)s %(name)s %(message)s"))
        logger = logging.getLogger("fieldcam")
        logger.propagate = False
        logger.addHandler(handler)
        logger.error("version=%s argv=%r", __version__, sys.argv, exc_info=error)
        logger.removeHandler(handler)
        handler.close()
        return path
    return Path(os.devnull)
