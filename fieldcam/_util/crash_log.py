"""Logging of unexpected exceptions for bug reports."""

import logging
import os
import sys
import traceback
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.paths import UserFolder, get_temp_folder, get_user_folder
from fieldcam._version import __version__
from fieldcam.errors import FieldcamError, InternalError, UnsupportedSystemError


def log_internal_error(error: Exception) -> str:
    """Log the traceback and return a message that names the exception and the log file."""
    return (
        f"internal error ({type(error).__name__}). Please send {_append_to_log(error)} to the"
        " developers."
    )


def explain_import_error(error: BaseException) -> UnsupportedSystemError | None:
    """Return the error for a library that this system cannot load, or None for any other cause."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    callers = [frame.f_globals.get("__name__", "") for frame in reversed(frames)]
    # The library is the first one whose import was under way, or else the one that failed.
    loading = (frame for frame in frames if frame.f_code.co_name == "<module>")
    modules = [frame.f_globals.get("__name__", "") for frame in loading]
    if isinstance(error, ImportError):
        modules.append(error.name or "")
    elif not isinstance(error, OSError):
        return None
    elif callers[:1] == ["ctypes"]:
        modules += callers
    packages = (name.partition(".")[0] for name in modules)
    own = {"", "fieldcam", "__main__", *sys.stdlib_module_names}
    library = next((package for package in packages if package not in own), None)
    if library is None:  # The command line's parser wraps the errors of a command's imports.
        return None if error.__cause__ is None else explain_import_error(error.__cause__)
    remedy = "Install any system library that this names, or else install fieldcam again."
    if system.IS_WINDOWS:
        remedy = "Install the Microsoft Visual C++ Redistributable, or else fieldcam again."
    cause = " ".join(str(error).split()).rstrip(".")
    return UnsupportedSystemError(f"The library {library} cannot be loaded: {cause}.", remedy)


def as_fieldcam_error(error: Exception) -> FieldcamError:
    """Return an error that can be shown to the operator.

    A FieldcamError is returned as it is, and a library that cannot be loaded is named. Any other
    exception is a bug: its traceback is logged, and an InternalError that names the log file is
    returned.
    """
    if isinstance(error, FieldcamError):
        return error
    if (unloadable := explain_import_error(error)) is not None:
        return unloadable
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
