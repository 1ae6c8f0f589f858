"""The `fieldcam` command, which dispatches subcommands and maps errors to exit statuses."""

import argparse
import io
import os
import signal
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.crash_log import log_internal_error
from fieldcam._util.safe_path import enable_safe_path
from fieldcam._version import __version__
from fieldcam.cli import (
    blocks,
    calibrate,
    check_accuracy,
    completion,
    demo,
    doctor,
    evaluate,
    export,
    growth,
    imports,
    launcher,
    maintenance,
    models,
    monitor,
    office,
    print_tags,
    reprocess,
    size,
    sync,
    systemd,
)
from fieldcam.cli.arguments import Parser, parse_folder
from fieldcam.cli.camera import commands as cameras
from fieldcam.cli.console import flush, narrate
from fieldcam.errors import SIGNAL_EXIT_BASE, ExitCode, FieldcamError, OutputError, SignalInterrupt

COMMANDS = (
    size.register_size,
    size.register_stages,
    imports.register_import,
    growth.register,
    evaluate.register,
    export.register,
    imports.register_route,
    blocks.register,
    demo.register,
    sync.register,
    maintenance.register_backup,
    office.register,
    maintenance.register_recover,
    maintenance.register_verify,
    reprocess.register,
    monitor.register,
    print_tags.register,
    cameras.register,
    calibrate.register,
    check_accuracy.register,
    models.register,
    doctor.register,
    completion.register,
    systemd.register,
)
"""The functions that register the subcommands."""
COMMON_COMMANDS = {
    "everyone": ("growth", "demo", "sync", "backup", "export", "doctor"),
    "with a camera": ("camera", "calibrate", "tags-print", "route"),
}
"""The subcommands that `--help` lists, by heading."""
OTHER_COMMANDS = {
    "field": ("monitor", "serve", "check-accuracy"),
    "analysis": ("size", "evaluate", "reprocess"),
    "data": ("block", "import", "office"),
    "setup": ("models", "systemd", "completion"),
    "diagnostics": ("verify", "recover", "tags", "segment", "disparity"),
}
DESCRIPTION = """\
Measure apple fruitlets with calipers or a stereo camera, and predict fruit set.

Run `fieldcam` without a command to open the app.
Run `fieldcam COMMAND --help` for the options of a command."""
EPILOG = "Run `fieldcam --help-all` to list the commands for offices and researchers too."


class GroupedHelpFormatter(argparse.RawDescriptionHelpFormatter):
    """A help formatter that lists some subcommands under headings."""

    def __init__(self, prog: str, groups: Mapping[str, Sequence[str]] = COMMON_COMMANDS) -> None:
        super().__init__(prog)
        self._groups = groups

    def _format_action(self, action: argparse.Action) -> str:
        if not isinstance(action.choices, Mapping):
            return super()._format_action(action)
        groups = (
            f"  {heading}:\n"
            + "".join(f"    {name:<16}{action.choices[name].description}\n" for name in names)
            for heading, names in self._groups.items()
        )
        return "\n".join(groups)


def _print_all_commands(arguments: argparse.Namespace) -> None:
    parser = arguments.whole_parser
    parser.formatter_class = partial(GroupedHelpFormatter, groups=COMMON_COMMANDS | OTHER_COMMANDS)
    parser.epilog = None
    parser.print_help()


def entry_point() -> None:
    """Run the installed command and exit with its status."""
    enable_safe_path()
    sys.exit(main())


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command and return its exit status."""
    _open_closed_streams()
    _configure_output()
    try:
        return _run(argv)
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
        narrate(f"fieldcam: {log_internal_error(error)}")
        return ExitCode.INTERNAL


def _run(argv: Sequence[str] | None) -> int:
    """Parse the arguments and run the subcommand, or open the app if there is none."""
    parser = build_parser()
    arguments = parser.parse_args(argv)
    if arguments.help_all:
        _print_all_commands(arguments)
    elif arguments.handler is None:
        launcher.open_app(arguments.data, parser)
    else:
        arguments.handler(arguments)
    flush()
    return ExitCode.OK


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


def build_parser() -> Parser:
    """Build the parser with all commands."""
    parser = Parser(
        prog="fieldcam",
        description=DESCRIPTION,
        epilog=EPILOG,
        formatter_class=GroupedHelpFormatter,
    )
    parser.set_defaults(handler=None, whole_parser=parser)
    parser.add_argument("--help-all", action="store_true", help="list all commands")
    parser.add_argument("--version", action="version", version=f"fieldcam {__version__}")
    parser.add_argument(
        "--data",
        type=parse_folder,
        metavar="DIR",
        help="the data folder (default: FIELDCAM_DATA, or the user's data folder)",
    )
    commands = parser.add_subparsers(title="commands", metavar="[COMMAND]")
    for register in COMMANDS:
        register(commands)
    return parser
