"""The `fieldcam` command, which runs a subcommand and maps errors to exit statuses."""

import gc
import io
import os
import signal
import sys
from collections.abc import Sequence
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.command_line import parse_command
from fieldcam._util.cores import BLAS_VARIABLES
from fieldcam._util.crash_log import explain_import_error, log_internal_error
from fieldcam._util.safe_path import enable_safe_path
from fieldcam.errors import SIGNAL_EXIT_BASE, ExitCode, FieldcamError, OutputError, SignalInterrupt
from fieldcam.ui.cli.commands import build_app
from fieldcam.ui.cli.console import flush, narrate

GC_THRESHOLD = 50_000
"""The number of new objects after which garbage is collected. The app sets its own."""


def entry_point() -> None:
    """Run the installed command and exit with its status."""
    enable_safe_path()
    os.environ.update({**BLAS_VARIABLES, **os.environ})
    # Modules, seasons and tables are no garbage, but scanning them takes a fifth of a command.
    gc.set_threshold(GC_THRESHOLD)
    status = main()
    gc.freeze()  # Python would otherwise scan everything once more as it ends.
    sys.exit(status)


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command and return its exit status."""
    _open_closed_streams()
    _configure_output()
    try:
        tokens = sys.argv[1:] if argv is None else argv
        command = parse_command(build_app(described=tokens), tokens)
        command()
        flush()
        return ExitCode.OK
    except OutputError as error:
        _discard_output()
        narrate(f"fieldcam: {error}")
        return error.exit_code
    except FieldcamError as error:
        narrate(f"fieldcam: {error}")
        return error.exit_code
    except KeyboardInterrupt as end:
        narrate("fieldcam: stopped.")
        return SIGNAL_EXIT_BASE + (
            end.number if isinstance(end, SignalInterrupt) else signal.SIGINT
        )
    except BrokenPipeError:
        # The reader closed the pipe, as `| head` does. Python would report that again when flushing
        # at exit.
        _discard_output()
        return ExitCode.OK
    except Exception as error:  # The operator must never see a traceback.
        if (unloadable := explain_import_error(error)) is not None:
            narrate(f"fieldcam: {unloadable}")
            return unloadable.exit_code
        narrate(f"fieldcam: {log_internal_error(error)}")
        return ExitCode.INTERNAL


def _open_closed_streams() -> None:
    """Replace streams that were closed at startup, which Python sets to None."""
    for name in ("stdout", "stderr"):
        if getattr(sys, name) is None:
            setattr(sys, name, Path(os.devnull).open("w"))  # noqa: SIM115 (it is the stream)


def _configure_output() -> None:
    """Replace characters that stdout cannot encode, and write the same bytes on every system."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="replace")
        if system.IS_WINDOWS and not sys.stdout.isatty():
            sys.stdout.reconfigure(encoding="utf-8", errors="replace", newline="\n")


def _discard_output() -> None:
    """Redirect stdout to the null device so that later writes cannot fail."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
