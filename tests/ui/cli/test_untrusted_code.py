"""Python modules in the working directory are never imported."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from fieldcam._util.subprocesses import PYTHON

ROOT = Path(__file__).resolve().parents[3]
TRAP = "from pathlib import Path\nPath({marker!r}).write_text(__name__)\n"
NAMES = ("pickle", "json", "secrets", "selectors", "signal", "argparse", "struct", "cv2", "numpy")
SCRIPT = """
import os
from fieldcam._util.subprocesses import run_task

assert run_task(os.getpid) != os.getpid()
"""
COMMANDS = {
    "command": ["-m", "fieldcam", "tags-print", "--help"],
    "networks": ["-m", "fieldcam", "models", "list"],
    "script": ["script.py"],
}


@pytest.mark.integration
@pytest.mark.parametrize("command", COMMANDS.values(), ids=COMMANDS)
def test_modules_in_working_directory_never_run(tmp_path: Path, command: list[str]) -> None:
    card, marker = tmp_path / "card", tmp_path / "ran"
    card.mkdir()
    for name in NAMES:
        (card / f"{name}.py").write_text(TRAP.format(marker=str(marker)))
    script = tmp_path / "script.py"
    script.write_text(SCRIPT)
    argv = [str(script) if part == script.name else part for part in command]
    kept = {k: v for k, v in os.environ.items() if k != "PYTHONSAFEPATH"}
    done = subprocess.run(
        [sys.executable, *argv],
        cwd=card,
        env={**kept, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert done.returncode == 0, done.stderr
    assert not marker.exists()


def test_subprocesses_use_safe_path() -> None:
    assert PYTHON[1] == "-P"
    package = ROOT / "fieldcam"
    bare = [
        path
        for path in package.rglob("*.py")
        if "sys.executable" in path.read_text() and path.name != "subprocesses.py"
    ]
    assert bare == []
