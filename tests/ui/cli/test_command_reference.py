"""docs/reference/cli.md matches the commands."""

import re
from pathlib import Path

import pytest

from fieldcam.errors import ExitCode
from fieldcam.ui.cli import main
from fieldcam.ui.cli.commands import COMMANDS, NAMES, build_commands
from fieldcam.ui.cli.reference import build_reference

PAGE = Path(__file__).resolve().parents[3] / "docs/reference/cli.md"


@pytest.mark.integration
def test_page_matches_generated_reference() -> None:
    assert PAGE.read_text() == build_reference(), "run `make update-reference`"


@pytest.mark.integration
def test_page_lists_every_command_and_exit_status() -> None:
    page = build_reference()
    for name in NAMES:
        assert f"## fieldcam {name}\n" in page
    assert all(f"| {int(code)} | {code.meaning} |" in page for code in ExitCode)


@pytest.mark.integration
def test_options_with_their_values_and_choices() -> None:
    page = build_reference()
    assert "* `--calibration PATH`: The camera's calibration; see `--rectify`." in page
    assert re.search(r"`--stereo CHOICE`.*choices: raft, sgbm", page)


def test_each_summary_is_the_first_line_of_the_docstring() -> None:
    app = build_commands(show_all=True, described=NAMES)
    for commands in COMMANDS.values():
        for name, (_, summary) in commands.items():
            assert app[name].help.splitlines()[0] == summary


def test_help_is_short_and_says_how_to_list_every_command(
    capsys: pytest.CaptureFixture[str],
) -> None:
    command = re.compile(r"^│ ([a-z]\S+)  +\S", re.MULTILINE)
    assert main(["--help"]) == 0
    short = capsys.readouterr().out
    assert command.findall(short) == [*COMMANDS["Everyone"], *COMMANDS["With a camera"]]
    assert len(command.findall(short)) <= 10 and "--help-all" in short
    assert main(["--help-all"]) == 0
    assert command.findall(capsys.readouterr().out) == list(NAMES)
