"""The rules of the command line that hold for every command."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from cyclopts import App
from support.cli import Capture, assert_one_line_error, run

from fieldcam.errors import ExitCode
from fieldcam.ui.cli.commands import NAMES, build_commands


def iter_commands(app: App) -> Iterator[App]:
    for name, command in app.resolved_commands().items():
        if not name.startswith("-"):
            yield command
            yield from iter_commands(command)


@pytest.mark.parametrize(
    ("line", "named", "command"),
    [
        ("forcast", "forecast", "fieldcam"),  # codespell:ignore
        ("--data", "--data", "fieldcam"),
        ("camera", "command", "fieldcam camera"),
        ("camera lst", "list", "fieldcam camera"),
        ("doctor --data=", "--data", "fieldcam doctor"),
        ("doctor --version", "--version", "fieldcam doctor"),
        ("doctor --no-json", "--no-json", "fieldcam doctor"),
        ("doctor extra", "extra", "fieldcam doctor"),
        ("size a", "--calibration is required", "fieldcam size"),
        ("size a --calibration", "--calibration requires", "fieldcam size"),
        ("backup", "FOLDER is required", "fieldcam backup"),
        ("backup --folder x", "--folder", "fieldcam backup"),
        ("forecast --target 1,2,3", "--target", "fieldcam forecast"),
        ("forecast --from none", "--from", "fieldcam forecast"),
        ("forecast --blank none", "unmeasured", "fieldcam forecast"),
        ("reprocess --use --back", "--back", "fieldcam reprocess"),
        ("camera features --xml a --serial b", "--serial", "fieldcam camera features"),
        ("size a b --calibration c --tag 0 --without-tag", "--without-tag", "fieldcam size"),
    ],
)
def test_mistake_gets_one_line(line: str, named: str, command: str, capsys: Capture) -> None:
    code, out, err = run(capsys, *line.split())
    assert_one_line_error(code, out, err, ExitCode.BAD_INPUT)
    assert named in err and err.endswith(f"See `{command} --help`.\n")


@pytest.mark.parametrize(
    "line", ["--data {} block list", "block --data={} list", "--data other block list --data {}"]
)
def test_last_data_option_counts_wherever_it_is(line: str, tmp_path: Path, capsys: Capture) -> None:
    folder = tmp_path / "missing"
    _, _, err = run(capsys, *(word.format(folder) for word in line.split()))
    assert str(folder) in err


@pytest.mark.integration
def test_every_argument_has_help() -> None:
    for command in iter_commands(build_commands(show_all=True, described=NAMES)):
        if command.default_command is not None:
            arguments = command.assemble_argument_collection(parse_docstring=True)
            shown = arguments.filter_by(show=True)
            assert [each.name for each in shown if not each.parameter.help] == [], command.name


def test_help_of_a_command_has_its_whole_docstring(capsys: Capture) -> None:
    code, out, _ = run(capsys, "demo", "--help")
    assert code == ExitCode.OK and "fieldcam-demo" in out
