"""The script from `fieldcam completion`, run in a real shell."""

import subprocess
from pathlib import Path

import pytest
from support.cli import Capture, assert_one_line_error, run

from fieldcam.errors import ExitCode
from fieldcam.ui.cli.commands import NAMES

COMPLETE = """
source ./script
read -ra COMP_WORDS <<<"$1"
[[ $1 == *" " ]] && COMP_WORDS+=("")
COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
_fieldcam fieldcam "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}" 2>/dev/null
printf '%s\\n' "${COMPREPLY[@]}"
"""
"""A script that imitates pressing Tab in bash after the text in its first argument."""


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("fieldcam exp", {"export"}),
        ("fieldcam export c", {"csv", "coco"}),
        ("fieldcam size --stereo ", {"raft", "sgbm"}),
        ("fieldcam forecast --calip", {"--calipers"}),
        ("fieldcam forecast ", {"script", r"north\ 1.csv"}),
        ("fieldcam --data ", {"script", r"north\ 1.csv"}),
        ("fieldcam --data x fore", {"forecast"}),
        ("fieldcam nothing-like-it", {""}),
    ],
)
@pytest.mark.integration
def test_bash_completes(typed: str, offered: set[str], tmp_path: Path, capsys: Capture) -> None:
    _, script, _ = run(capsys, "completion", "bash")
    (tmp_path / "script").write_text(script)
    (tmp_path / "north 1.csv").touch()
    command = ["bash", "-c", COMPLETE, "bash", typed]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert set(done.stdout.removesuffix("\n").split("\n")) == offered, done.stderr


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
@pytest.mark.integration
def test_every_shell_script_lists_every_command(shell: str, capsys: Capture) -> None:
    code, script, narrated = run(capsys, "completion", shell)
    assert (code, narrated) == (0, "")
    assert all(name in script for name in NAMES)


def test_unknown_shell_is_rejected(capsys: Capture) -> None:
    assert_one_line_error(*run(capsys, "completion", "cmd.exe"), ExitCode.BAD_INPUT)
