"""The app under a private systemd: readiness, the watchdog, and termination when it hangs."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from fieldcam._util.systemd import BUNDLED_FOLDER

SYSTEMD = Path("/usr/lib/systemd/systemd")
WATCHDOG_S = 10
SCRIPT = """
set -e
# systemd runs only where it finds that it was booted.
mount -t tmpfs tmpfs /run; mkdir -p /run/systemd/system
{systemd} --user --log-target=null & manager=$!
trap 'kill $manager; wait $manager' EXIT
until systemctl --user list-units >/dev/null 2>&1; do sleep 0.2; done
unit=fieldcam-console.service
systemctl --user start $unit
sleep {outlived_s}
systemctl --user show $unit --property SubState --value
# Below the terminal are the launcher and, below that, the screens.
terminal=$(systemctl --user show $unit --property MainPID --value)
kill -STOP $(pgrep --parent $(pgrep --parent $terminal))
until ls {reported} >/dev/null 2>&1; do sleep 0.5; done
cat {reported}/*
"""
IN_A_TERMINAL = """
[Unit]
ConditionPathExists=
[Service]
ExecStart=
ExecStart=script -qefc "{program} --data {data} demo" /dev/null
WatchdogSec={watchdog_s}
Restart=no
Environment=TERM=xterm
StandardInput=null
StandardOutput=null
StandardError=null
TTYPath=
TTYReset=no
TTYVHangup=no
TTYVTDisallocate=no
"""
"""Overrides that replace the machine's real console."""


@pytest.mark.slow
@pytest.mark.skipif(os.getuid() != 0 or not SYSTEMD.exists(), reason="needs root and systemd")
def test_frozen_ui_is_terminated_and_reported(tmp_path: Path) -> None:
    units, runtime = tmp_path / "config/systemd/user", tmp_path / "run"
    program = Path(sys.executable).with_name("fieldcam")
    runtime.mkdir(mode=0o700)
    for name in ("fieldcam-console.service", "fieldcam-notify@.service"):
        (units / f"{name}.d").mkdir(parents=True)
        shutil.copy(BUNDLED_FOLDER / name, units)
    here = IN_A_TERMINAL.format(program=program, data=tmp_path / "demo", watchdog_s=WATCHDOG_S)
    (units / "fieldcam-console.service.d/here.conf").write_text(here)
    tells = f"[Service]\nExecStart=\nExecStart={program} systemd notify %i\nPrivateNetwork=no\n"
    (units / "fieldcam-notify@.service.d/here.conf").write_text(tells)
    reported = tmp_path / "state/fieldcam/units"
    script = SCRIPT.format(systemd=SYSTEMD, outlived_s=WATCHDOG_S + 5, reported=reported)
    folders = {"CONFIG_HOME": "config", "RUNTIME_DIR": "run", "STATE_HOME": "state"}
    environment = {f"XDG_{name}": str(tmp_path / below) for name, below in folders.items()}
    done = subprocess.run(
        ["unshare", "--mount", "bash", "-c", script],
        env={**os.environ, **environment},
        capture_output=True,
        text=True,
        timeout=240,
        check=False,
    )
    assert done.stdout.startswith("running\nThe app failed on "), done
    assert "It stopped responding." in done.stdout
