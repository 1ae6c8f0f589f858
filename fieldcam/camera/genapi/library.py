"""Starting the subprocess that holds the native `genicam` library.

The library's wheel links against `libpython`, although every interpreter already exports those
symbols. Debian's `python3` and many others are linked statically and come without that file. The
subprocess therefore finds a link of that name to one of the wheel's own libraries.
"""

import ctypes
import os
import pickle
import sys
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory

from fieldcam._util.subprocesses import (
    PYTHON,
    ProtocolError,
    Subprocess,
    SubprocessExitedError,
    serve,
)
from fieldcam.errors import GenicamLibraryError

LIBPYTHON = f"libpython{sys.version_info.major}.{sys.version_info.minor}.so.1.0"
START_TIMEOUT_S = 60.0
REINSTALL_HINT = "The camera is not at fault. Reinstall fieldcam on Linux on x86-64."


def start_evaluator() -> Subprocess:
    """Start the evaluator's process, and wait until it has loaded the library.

    Raises:
        GenicamLibraryError: If the library is missing or can't be loaded, with the reason.
    """
    package = find_spec("genicam")
    if package is None or package.origin is None:
        raise GenicamLibraryError(
            "The package genicam, which USB3 Vision cameras need, is not installed.",
            "Install fieldcam on Linux on x86-64, and connect the camera there.",
        )
    try:
        with TemporaryDirectory(prefix="fieldcam-") as folder:
            environment = _provide_libpython(Path(folder), Path(package.origin).parent)
            process = Subprocess((*PYTHON, "-m", __name__), environment=environment)
            problem = _wait_for_library(process)
    except OSError as error:
        raise GenicamLibraryError(
            f"Cannot start the GenICam library: {error.strerror}.",
            "Close other programs, and check that the disk is not full.",
        ) from error
    if problem:
        process.close()
        raise GenicamLibraryError(f"Cannot load the GenICam library: {problem}.", REINSTALL_HINT)
    return process


def _provide_libpython(folder: Path, package: Path) -> dict[str, str]:
    """Return the environment, with a stand-in for `libpython` in `folder` if one is needed."""
    environment = dict(os.environ)
    stand_in = next(package.glob("libGCBase*.so"), None)
    # An interpreter that is linked dynamically would take the stand-in for its own library.
    if stand_in is not None and not is_libpython_loaded():
        (folder / LIBPYTHON).symlink_to(stand_in.resolve())
        paths = [str(folder), environment.get("LD_LIBRARY_PATH", "")]
        environment["LD_LIBRARY_PATH"] = os.pathsep.join(filter(None, paths))
    return environment


def is_libpython_loaded() -> bool:
    """Return whether this interpreter uses a shared `libpython`. Debian's `sysconfig` misleads."""
    try:
        ctypes.CDLL(LIBPYTHON, mode=os.RTLD_NOLOAD)
    except OSError:
        return False
    return True


def _wait_for_library(process: Subprocess) -> str:
    """Return why the process could not load the library, or "" once it has."""
    try:
        kind, content = pickle.loads(process.request(("check", ""), START_TIMEOUT_S))
    except (SubprocessExitedError, ProtocolError) as error:
        return f"its process ended ({error})"
    except TimeoutError:
        return "its process did not respond"
    return str(content) if kind == "error" else ""


def main() -> None:
    """Run the evaluator, or else answer each request with the reason why it can't be imported."""
    try:
        from fieldcam.camera.genapi import evaluator
    except Exception as error:  # A broken installation can fail in any way.
        reply = pickle.dumps(("error", str(error).rstrip(".") or type(error).__name__))
        serve(lambda request: reply)
    else:
        evaluator.serve_parent()


if __name__ == "__main__":
    main()
