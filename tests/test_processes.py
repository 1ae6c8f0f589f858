"""The test suite's own isolation from the environment that started it."""

import subprocess
import sys
from pathlib import Path


def test_subprocesses_do_not_inherit_ignored_or_blocked_signals() -> None:
    script = """
import signal, subprocess
from support.processes import stop_inheriting_signal_handling

for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
    signal.signal(number, signal.SIG_IGN)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
stop_inheriting_signal_handling()
signal.raise_signal(signal.SIGHUP)  # A run under nohup must still survive this.
for name in ("HUP", "INT", "QUIT", "TERM"):
    print(subprocess.run(["sh", "-c", f"ulimit -c 0; kill -{name} $$"]).returncode)
"""
    command, folder = [sys.executable, "-c", script], Path(__file__).parent
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["-1", "-2", "-3", "-15"]
