"""Where commands write their output, and which files they leave behind."""

import os
import shlex
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from fieldcam.errors import ExitCode
from fieldcam.formats.images import write_png
from fieldcam.ui.cli import main

GRAY = np.full((64, 64), 110, np.uint8)


@pytest.mark.parametrize("name", ["image.jpg", "missing/image.png", "folder.png"])
def test_unwritable_overlay_is_rejected_before_analysis(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, name: str
) -> None:
    (tmp_path / "folder.png").mkdir()
    pair = [tmp_path / "left.png", tmp_path / "right.png"]
    overlay = ["--calibration", tmp_path / "none.yml", "--overlay", tmp_path / name]
    assert main(["size", *map(str, [*pair, *overlay])]) == ExitCode.BAD_INPUT
    assert name.split("/")[0] in capsys.readouterr().err


@pytest.mark.parametrize("redirection", [">&-", "2>&-", ">/dev/full"])
@pytest.mark.integration
def test_unwritable_stdout_is_not_internal_error(tmp_path: Path, redirection: str) -> None:
    image = tmp_path / "image.png"
    write_png(image, GRAY)
    command = f"{shlex.quote(sys.executable)} -m fieldcam tags {shlex.quote(str(image))}"
    done = subprocess.run(
        ["sh", "-c", f"{command} --json {redirection}"], capture_output=True, check=False
    )
    full = redirection == ">/dev/full"
    assert done.returncode == (ExitCode.STORAGE if full else ExitCode.OK)
    assert (b"Cannot write the result" in done.stderr) == full


@pytest.mark.integration
def test_commands_write_nothing_to_user_directory(tmp_path: Path) -> None:
    home = tmp_path / "home"
    home.mkdir()
    image = tmp_path / "image.png"
    write_png(image, GRAY)
    environment = {k: v for k, v in os.environ.items() if not k.startswith(("XDG_", "CI", "ORT_"))}
    subprocess.run(
        [sys.executable, "-m", "fieldcam", "segment", str(image)],
        env=environment | {"HOME": str(home)}, check=True, capture_output=True,
    )  # fmt: skip
    assert list(home.rglob("*")) == []
