"""The table of commands, and the options that apply to the whole program."""

from collections.abc import Container
from pathlib import Path
from typing import Annotated, Literal

from cyclopts import App, Group, Parameter

from fieldcam._util.command_line import OPTIONS, create_app, parse_command, parse_with
from fieldcam._version import __version__
from fieldcam.errors import InputError
from fieldcam.ui.cli.console import emit
from fieldcam.ui.web.addresses import ListenAddress, parse_address

COMMANDS = {
    "Everyone": {
        "forecast": (
            "forecast:print_forecast",
            "Predict fruit set and recommend whether to thin again.",
        ),
        "import": (
            "imports:import_captures",
            "Analyze and store the videos of a walk, a folder of photos, or a caliper table.",
        ),
        "demo": ("demo:play_demo", "Play a recorded walk, a retake and a sync."),
        "sync": ("sync:sync", "Copy photos to a remote, and fetch the office's corrections."),
        "office": ("office:app", "Collect the data that several laptops sync."),
        "review": ("app:review", "Check the lists that most need a look, in all blocks."),
        "export": ("export:app", "Export stored data for other programs."),
        "doctor": ("doctor:doctor", "Check that this machine is ready for a walk."),
    },
    "With a camera": {
        "calibrate": ("calibrate:calibrate_camera", "Calibrate the camera from images of a board."),
        "tags-print": ("print_tags:print_tags", "Write a PDF of numbered tags at true size."),
    },
    "Field": {
        "camera": ("camera.commands:app", "Inspect and test cameras."),
        "route": ("imports:route_app", "Manage the order in which a block is walked."),
        "check-accuracy": (
            "check_accuracy:check_accuracy",
            "Test the camera on balls of known diameter.",
        ),
    },
    "Analysis": {
        "size": ("size:size", "Measure the fruitlets in one stereo pair."),
        "scan": ("scan:scan", "Measure each tagged cluster in a video, and store nothing."),
        "evaluate": (
            "evaluate:evaluate",
            "Compare the camera's forecast, counts and sizes with calipers.",
        ),
        "reprocess": (
            "reprocess:reprocess",
            "Reanalyze stored photos with other networks, settings or calibrations.",
        ),
    },
    "Data": {
        "block": ("blocks:app", "List, rename, merge and split blocks."),
        "backup": (
            "maintenance:backup",
            "Copy all photos and records to a folder, and verify every file.",
        ),
        "upgrade": (
            "maintenance:upgrade",
            "Copy a data folder of fieldcam 0.4.0 into a new one.",
        ),
    },
    "Setup": {
        "models": ("models:app", "List, verify or replace the networks."),
        "systemd": ("systemd:app", "Run fieldcam automatically on this laptop."),
        "completion": ("commands:print_completion", "Print a shell completion script."),
    },
    "Diagnostics": {
        "verify": (
            "maintenance:verify",
            "Check all stored files, records and results without changing them.",
        ),
        "recover": (
            "maintenance:recover",
            "Repair the data folder: its database, its log and corrupted results.",
        ),
        "tags": ("size:list_tags", "Detect the AprilTags in an image."),
        "segment": ("size:segment", "Segment the fruitlets in an image."),
        "disparity": ("size:compute_disparity", "Compute the disparity of a rectified pair."),
    },
}
"""Each command's function or group in this package, and its summary, under its heading.

The summary repeats the first line of the docstring, so that listing the commands imports none.
"""
NAMES = tuple(name for commands in COMMANDS.values() for name in commands)
COMMON_HEADINGS = ("Everyone", "With a camera")
"""The headings that `--help` shows. `--help-all` shows the others too."""
DATA_HELP = "The data folder (default: FIELDCAM_DATA, or the user's data folder)."
VIEWFINDER_HELP = "Serve the viewfinder of the app or the demo (default host: 127.0.0.1)."
DESCRIPTION = """\
Measure apple fruitlets with calipers, a phone or a stereo camera, and predict fruit set.

Run `fieldcam` without a command to open the app.

Run `fieldcam COMMAND --help` for the options of a command."""


def _parse_folder(text: str) -> Path:
    """Parse a folder path. An empty one, as from an unset variable, is rejected."""
    if not text:
        raise ValueError("the folder name is empty.")
    return Path(text)


_Token = Annotated[str, Parameter(show=False, allow_leading_hyphen=True)]
_DataOption = Annotated[
    Path | None, parse_with(_parse_folder, "DIR"), Parameter(help=DATA_HELP, group=OPTIONS)
]
_ViewfinderOption = Annotated[
    ListenAddress | None,
    parse_with(parse_address, "[HOST:]PORT"),
    Parameter(help=VIEWFINDER_HELP, group=OPTIONS, accepts_keys=False, n_tokens=1),
]


def build_commands(show_all: bool, described: Container[str]) -> App:
    """Return the commands, each of which is imported when it is first needed.

    Args:
        show_all: Whether the help lists all commands, and not only the common ones.
        described: The commands whose help is their whole docstring instead of their summary.
    """
    app = create_app("fieldcam", DESCRIPTION)
    for heading_index, (heading, commands) in enumerate(COMMANDS.items()):
        group = Group(heading, sort_key=heading_index, show=show_all or heading in COMMON_HEADINGS)
        for index, (name, (path, summary)) in enumerate(commands.items()):
            text = None if name in described else summary
            app.command(f"fieldcam.ui.cli.{path}", name, help=text, group=group, sort_key=index)
    app.command(_print_all_commands, "--help-all", group=OPTIONS)
    app.command(_print_version, "--version", group=OPTIONS)
    return app


def build_app(show_all: bool = False, described: Container[str] = ()) -> App:
    """Return the program, which reads `--data` before or after one of `build_commands`."""
    commands = build_commands(show_all, described)

    # An option of the whole program would otherwise appear in the help of every command.
    is_for_app = not any(name in described for name in NAMES if name != "demo")

    @commands.meta.default
    def fieldcam(
        *tokens: _Token,
        data: _DataOption = None,
        viewfinder: Annotated[_ViewfinderOption, Parameter(show=is_for_app)] = None,
    ) -> None:
        if viewfinder is not None and tokens and tokens[0] != "demo":
            raise InputError(
                f"--viewfinder does not apply to `{tokens[0]}`.",
                "Use it with `fieldcam` or `fieldcam demo`.",
            )
        if tokens:
            command = parse_command(commands, tokens, data=data, viewfinder=viewfinder)
            command()
        else:
            from fieldcam.ui.cli.app import open_app

            open_app(data, viewfinder)

    commands.meta["--help"].group = OPTIONS
    return commands.meta


def _print_all_commands() -> None:
    """List the commands for researchers and maintenance too."""
    print_help = parse_command(build_app(show_all=True), ["--help"])
    print_help()


def _print_version() -> None:
    """Print the version."""
    emit(f"fieldcam {__version__}")


def print_completion(shell: Literal["bash", "zsh", "fish"], /) -> None:
    """Print a shell completion script.

    Args:
        shell: The shell to print the script for.
    """
    emit(build_app(show_all=True).generate_completion(prog_name="fieldcam", shell=shell).rstrip())
