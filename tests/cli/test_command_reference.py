"""docs/reference/cli.md matches the argument parsers."""

import re
from pathlib import Path

import pytest

from fieldcam.cli.main import build_parser, main
from fieldcam.cli.reference import build_reference
from fieldcam.errors import ExitCode

PAGE = Path(__file__).resolve().parents[2] / "docs/reference/cli.md"


def test_page_matches_generated_reference() -> None:
    assert PAGE.read_text() == build_reference(), "run `make update-reference`"


def test_page_lists_every_command_and_exit_status() -> None:
    page = build_reference()
    for action in build_parser()._actions:
        for name in action.choices or ():
            assert f"## `fieldcam {name}" in page
    assert all(f"| {int(code)} | {code.meaning} |" in page for code in ExitCode)


def test_options_with_their_values_and_choices() -> None:
    page = build_reference()
    assert "| `--calibration FILE` | the camera's calibration; see --rectify |" in page
    assert "| `--stereo raft/sgbm` |" in page
    assert "%(" not in page


def test_help_is_short_and_says_how_to_list_every_command(
    capsys: pytest.CaptureFixture[str],
) -> None:
    parser, command = build_parser(), re.compile(r"^    (\S+)  +\S", re.MULTILINE)
    (commands,) = (each.choices for each in parser._actions if isinstance(each.choices, dict))
    assert len(command.findall(parser.format_help())) <= 10
    assert "fieldcam --help-all" in parser.format_help()
    assert main(["--help-all"]) == 0
    assert sorted(command.findall(capsys.readouterr().out)) == sorted(commands)
