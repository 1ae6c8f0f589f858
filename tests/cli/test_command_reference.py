"""docs/reference/cli.md matches the argument parsers."""

import re
from pathlib import Path

from fieldcam.cli.main import build_parser
from fieldcam.cli.reference import build_reference
from fieldcam.errors import ExitCode

PAGE = Path(__file__).resolve().parents[2] / "docs/reference/cli.md"


def test_page_matches_generated_reference() -> None:
    assert PAGE.read_text() == build_reference(), "run `make reference`"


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


def test_help_lists_every_command_once_under_a_heading() -> None:
    parser = build_parser()
    (commands,) = (each.choices for each in parser._actions if isinstance(each.choices, dict))
    listed = re.findall(r"^    (\S+)  +\S", parser.format_help(), re.MULTILINE)
    assert sorted(listed) == sorted(commands)
