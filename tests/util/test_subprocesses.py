"""Function calls in a subprocess: results, errors, crashes and timeouts."""

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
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
    """Delay the exit of each thread, as a busy machine can."""
    run = threading.Thread.run

    def run_and_linger(thread: threading.Thread) -> None:
        run(thread)
        time.sleep(0.2)

    monkeypatch.setattr(threading.Thread, "run", run_and_linger)
    baseline = LeakBaseline()
    with FunctionProcess() as process:
        process.call(len, bytes(10_000))
        process.call(len, bytes(10_000))
    assert baseline.find_leaks() == []


@pytest.fixture
def starved() -> Iterator[FunctionProcess]:
    """A process that shares its one core with four busy ones."""
    if sys.platform != "linux":
        pytest.skip("needs Linux to choose a core")
    core = {min(os.sched_getaffinity(0))}
    with FunctionProcess() as process:
        process.call(os.sched_setaffinity, 0, core)
        rivals = [subprocess.Popen(["sh", "-c", "while :; do :; done"]) for _ in range(4)]
        for rival in rivals:
            os.sched_setaffinity(rival.pid, core)
        yield process
        for rival in rivals:
            rival.kill()
            rival.wait()


@pytest.mark.integration
def test_waiting_for_a_core_is_no_timeout(starved: FunctionProcess) -> None:
    work = "from time import process_time as now\nend = now() + 0.3\nwhile now() < end: pass"
    started_s = time.monotonic()
    starved.call(exec, work, timeout_s=0.8)
    assert time.monotonic() - started_s > 0.8


@pytest.mark.integration
@pytest.mark.parametrize("step", ["pass", "time.sleep(0.01)", "time.sleep(600)"])
def test_hang_times_out_on_a_busy_computer(starved: FunctionProcess, step: str) -> None:
    with pytest.raises(TimeoutError):
        starved.call(exec, f"import time\nwhile True: {step}", timeout_s=0.1)
