"""Function calls in a subprocess: results, errors, crashes and timeouts."""

import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest
from support.processes import LeakBaseline

from fieldcam._util.subprocesses import FunctionProcess, SubprocessExitedError, run_task


def test_calls_share_one_process() -> None:
    with FunctionProcess() as process:
        assert process.call(os.getpid) == process.call(os.getpid) != os.getpid()
        assert process.call(len, bytes(3_000_000)) == 3_000_000
        assert process.call(os.write, 1, b"printed output is not a reply") == 29


def test_exception_is_raised_in_the_parent_and_the_process_survives() -> None:
    with FunctionProcess() as process:
        with pytest.raises(ValueError, match="seven"):
            process.call(float, "seven")
        assert process.call(float, "7") == 7


def test_crash_reports_the_signal() -> None:
    with pytest.raises(SubprocessExitedError) as caught:
        run_task(os.abort)
    assert caught.value.status == -signal.SIGABRT


def test_late_reply_is_never_taken_for_the_next_one() -> None:
    with FunctionProcess() as process:
        with pytest.raises(TimeoutError):
            process.call(time.sleep, 600, timeout_s=0.01)
        with pytest.raises(SubprocessExitedError):
            process.call(os.getpid)


def test_close_interrupts_a_call_on_another_thread() -> None:
    process = FunctionProcess()
    threading.Timer(0.05, process.close).start()
    with pytest.raises(SubprocessExitedError):
        process.call(time.sleep, 600)


def test_script_without_a_main_guard_runs_once(tmp_path: Path) -> None:
    """Users of the API write such scripts, and multiprocessing would run them twice."""
    script = tmp_path / "script.py"
    script.write_text(
        "import os\nfrom fieldcam._util.subprocesses import run_task\n"
        "print('started')\nrun_task(os.getpid)\n"
    )
    done = subprocess.run([sys.executable, script], capture_output=True, text=True, check=True)
    assert done.stdout == "started\n"


@pytest.mark.integration
def test_no_thread_outlives_the_process(monkeypatch: pytest.MonkeyPatch) -> None:
    """Delay the exit of each timer thread, as a busy machine can."""
    run = threading.Timer.run

    def run_and_linger(timer: threading.Timer) -> None:
        run(timer)
        time.sleep(0.5)

    monkeypatch.setattr(threading.Timer, "run", run_and_linger)
    baseline = LeakBaseline()
    with FunctionProcess() as process:
        process.call(os.getpid)
        process.call(os.getpid)
    assert baseline.find_leaks() == []
