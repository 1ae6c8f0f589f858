"""Helpers for running CLI commands and checking their error output."""

import pytest

from fieldcam.errors import ExitCode
from fieldcam.ui.cli import main

WIDTH, HEIGHT = 640, 480
CAMERA_INFO = """\
height: {height}
width: {width}
distortion_model: "plumb_bob"
D: [0.0, 0.0, 0.0, 0.0, 0.0]
K: [760.0, 0.0, 320.0, 0.0, 760.0, 240.0, 0.0, 0.0, 1.0]
R: [1.0, 0.0, 0.0, 0.0, 1.0, 0.0, 0.0, 0.0, 1.0]
P: [760.0, 0.0, 320.0, {tx}, 0.0, 760.0, 240.0, 0.0, 0.0, 0.0, 1.0, 0.0]
"""
Capture = pytest.CaptureFixture[str]


def run(capsys: Capture, *argv: object) -> tuple[int, str, str]:
    code = main([str(each) for each in argv])
    out, err = capsys.readouterr()
    return code, out, err


def assert_one_line_error(code: int, out: str, err: str, expected: ExitCode) -> None:
    assert code == expected
    assert out == ""
    assert err.startswith("fieldcam: ") and err.endswith((".\n", "?\n")), err
    assert len(err.splitlines()) == 1 and "Traceback" not in err
