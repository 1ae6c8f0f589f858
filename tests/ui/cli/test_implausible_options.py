"""Implausible numbers on the command line get a warning on stderr."""

from pathlib import Path

import pytest
from support.cli import Capture, run

CROP = ("forecast", "missing.csv", "--bloom-clusters")


@pytest.mark.parametrize(
    ("command", "usual", "implausible"),
    [
        (CROP, "70", "7000"),
        ((*CROP, "70", "--target"), "100", "6"),
        ((*CROP, "70", "--trunk"), "d 3.8 cm", "3.8 cm"),
        ((*CROP, "70", "--trunk", "12 cm", "--per-cm2"), "6", "25"),
        (("tags-print", "tags.txt", "--tag-size-mm"), "28", "5"),
        (("tags", "missing.png", "--tag-size-mm"), "28", "2.8"),
        (("import", "missing", "--block", "North", "--tag-size-mm"), "28", "280"),
        (("calibrate", "missing", "--square-mm"), "25", "0.025"),
    ],
)
def test_an_implausible_option_adds_one_line_to_stderr(
    capsys: Capture,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    command: tuple[str, ...],
    usual: str,
    implausible: str,
) -> None:
    # Each command then fails on its file, which keeps the test fast.
    monkeypatch.chdir(tmp_path)
    _, _, baseline = run(capsys, *command, usual)
    _, out, warned = run(capsys, *command, implausible)
    assert out == ""
    assert len(warned.splitlines()) == len(baseline.splitlines()) + 1
