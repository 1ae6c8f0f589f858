"""A worker that hangs, crashes or sends garbage loses one capture but never the app."""

import os
import select
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from queue import SimpleQueue
from random import Random
from time import perf_counter, sleep

import psutil
import pytest
import support.supervisor
from support.factories.results import CAMERA
from support.processes import LeakBaseline
from support.recorded_pairs import write_pairs
from support.supervisor import HASTY, LONG_S, PATIENT, TESTS, Watch, pair, scripted

from fieldcam.errors import (
    AnalysisError,
    AnalysisTimeoutError,
    ImageReadError,
    ModelError,
    WorkerStoppedError,
)
from fieldcam.types import Expectation, SavedCapture
from fieldcam.types.serialization import EncodedResult
from fieldcam.types.state import AnalysisState, AnalysisStatus, WorkerConfig, WorkerLimits
from fieldcam.worker import supervisor as supervising
from fieldcam.worker.protocol import Ping, Reply, Request, WarmUp
from fieldcam.worker.supervisor import Supervisor, WorkerProcess
from fieldcam.workflows.importing.requests import ImportRequest, Outcome
from fieldcam.workflows.importing.run import run_import

pytestmark = pytest.mark.integration


def ends_within(pid: int, seconds: float) -> float | None:
    """Return how long a process took to exit, or None if it outlived the timeout."""
    started = perf_counter()
    with suppress(psutil.NoSuchProcess):
        process = psutil.Process(pid)
        while process.status() != psutil.STATUS_ZOMBIE:
            if perf_counter() - started > seconds:
                return None
            sleep(0.005)
    return perf_counter() - started


def test_crash_in_a_preload_does_not_fail_the_current_pair(watch: Watch) -> None:
    watched = watch()
    watched.supervisor.preload(pair("segfault"))
    assert watched.reads()
    assert watched.settled().restarts == 1


def test_captures_are_analyzed_in_order_with_urgent_ones_first(watch: Watch, gate: Path) -> None:
    watched = watch("Waiting", data=gate)
    done: list[str] = []
    futures = []
    for key, urgent in (("nothing a", False), ("nothing b", False), ("nothing c", True)):
        future = watched.submit(pair(key), Expectation(), urgent=urgent)
        future.add_done_callback(lambda _, key=key: done.append(key[-1]))
        futures.append(future)
    unwanted = watched.submit(pair("segfault"), Expectation())
    assert unwanted.cancel()
    assert watched.supervisor.status == AnalysisStatus(AnalysisState.STARTING, pending=4)
    gate.write_bytes(b"go")
    for future in futures:
        future.result(LONG_S)
    assert done == ["c", "a", "b"]
    assert watched.wait_for(AnalysisState.READY) == AnalysisStatus(AnalysisState.READY)


def test_limits_match_the_design() -> None:
    limits = WorkerLimits()
    assert (limits.pair_s, limits.restarts, limits.span_s, limits.tries) == (10, 5, 60, 2)


LOSSES = {
    "segfault": "(segmentation fault)",
    "fall": "(exit status 3)",
    "leave": "(exit status 0)",
    "garbage": "an invalid reply",
    "huge": "an invalid reply",
    "forged": "an invalid reply",
}


def test_worker_crash_loses_only_its_capture(watch: Watch) -> None:
    watched = watch(limits=WorkerLimits(pair_s=LONG_S, restarts=100, tries=1))
    good = [watched.submit(pair("nothing"), Expectation())]
    bad = {}
    for key in LOSSES:
        bad[key] = watched.submit(pair(key), Expectation())
        good.append(watched.submit(pair("nothing"), Expectation()))
    for key, sentence in LOSSES.items():
        error = bad[key].exception(LONG_S)
        assert type(error) is AnalysisError
        assert sentence in error.message
        assert error.hint == "The photo is saved."
    assert all(future.result(LONG_S) for future in good)
    status = watched.supervisor.status
    assert status.restarts == len(LOSSES)
    assert LOSSES["forged"] in status.last_error


def test_capture_that_crashes_a_provider_is_analyzed_on_the_cpu(
    watch: Watch, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FIELDCAM_PROVIDERS", "CUDA")
    watched = watch()
    assert watched.submit(pair("segfault_on_provider"), Expectation()).result(LONG_S)
    assert watched.supervisor.status.restarts == 1


def test_capture_that_crashed_twice_is_retried_only_on_request(watch: Watch) -> None:
    watched = watch()
    watched.error("segfault")
    assert watched.wait_for(AnalysisState.RESTARTING, 2).restarts == 2
    assert "not be retried" in watched.error("segfault").message
    asked = watched.submit(pair("segfault"), Expectation(), again=True)
    watched.wait_for(AnalysisState.RESTARTING, 3)
    watched.supervisor.close()
    assert asked.exception(LONG_S) is not None


def test_slow_analysis_times_out(watch: Watch) -> None:
    watched = watch(limits=HASTY)
    for key in ("hang", "hang_with_interpreter"):
        assert watched.reads()  # The first analysis may take longer.
        started = perf_counter()
        assert type(watched.error(key)) is AnalysisTimeoutError
        assert perf_counter() - started >= HASTY.pair_s
    assert watched.wait_for(AnalysisState.RESTARTING, 2).restarts == 2


def test_fieldcam_errors_keep_their_type_and_the_worker_alive(watch: Watch) -> None:
    watched = watch()
    error = watched.error("refuse")
    assert type(error) is ImageReadError
    assert (error.message, error.hint) == ("The left image is empty.", "Take it again.")
    assert "ZeroDivisionError: of all things" in watched.error("stumble").message
    assert "MemoryError" in watched.error("gorge").message
    assert watched.supervisor.status.restarts == 0


def test_library_output_goes_to_the_log(
    watch: Watch, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    watched = watch()
    assert watched.reads("chatter")
    watched.error("stumble")
    log = (tmp_path / "a.log").read_text()
    for phrase in ("printed by", "a warning", "native code", "a grandchild", "Traceback"):
        assert phrase in log
    assert capfd.readouterr() == ("", "")


def test_missing_networks_are_reported_without_stopping_worker(watch: Watch) -> None:
    watched = watch("Untouched")
    assert type(watched.error("nothing")) is ModelError
    status = watched.supervisor.status
    assert status.last_error == "No stereo network is installed."
    assert status.restarts == 0


def test_too_many_restarts_disable_the_worker_until_restarted(watch: Watch) -> None:
    watched = watch("Falling", WorkerLimits(restarts=1))
    waiting = watched.submit(pair("nothing"), Expectation())
    status = watched.wait_for(AnalysisState.STOPPED)
    assert (status.restarts, status.pending) == (1, 0)
    assert "crashed 2 times within 60 s" in status.last_error
    assert type(waiting.exception(LONG_S)) is WorkerStoppedError
    assert type(watched.error("nothing")) is WorkerStoppedError
    watched.supervisor.restart()
    assert watched.wait_for(AnalysisState.STOPPED, 2).restarts == 2


def test_worker_that_exits_voluntarily_is_not_restarted(watch: Watch) -> None:
    watched = watch("Leaving")
    status = watched.wait_for(AnalysisState.STOPPED)
    assert (status.restarts, status.last_error) == (0, "The analysis exited unexpectedly.")
    watched.supervisor.restart()
    watched.wait_for(AnalysisState.READY, 2)


def test_dead_idle_worker_is_replaced_before_the_next_capture(watch: Watch, gate: Path) -> None:
    watched = watch()
    future = watched.submit(pair("nothing", gate), Expectation())
    pid = int(gate.read_text())
    future.result(LONG_S)
    watched.wait_for(AnalysisState.READY)
    os.kill(pid, signal.SIGINT)  # Ctrl+C goes to every process in the terminal.
    assert watched.reads()
    os.kill(pid, signal.SIGKILL)
    watched.wait_for(AnalysisState.RESTARTING)
    assert watched.settled().pending == 0
    assert watched.reads()


def test_unresponsive_idle_worker_is_replaced(watch: Watch) -> None:
    watched = watch("Deaf", WorkerLimits(pair_s=0.3, ping_every_s=0.3))
    assert "longer than 0.3 s" in watched.wait_for(AnalysisState.RESTARTING).last_error


def test_idle_worker_is_pinged_silently(watch: Watch, monkeypatch: pytest.MonkeyPatch) -> None:
    asked: SimpleQueue[Request] = SimpleQueue()
    ask = WorkerProcess.ask

    def noted(process: WorkerProcess, request: Request, deadline_s: float) -> Reply:
        asked.put(request)
        return ask(process, request, deadline_s)

    monkeypatch.setattr(WorkerProcess, "ask", noted)
    watched = watch(limits=WorkerLimits(ping_every_s=0.02))
    kinds = [type(asked.get(timeout=LONG_S)) for _ in range(4)]
    assert kinds == [WarmUp, Ping, Ping, Ping]
    assert watched.listener == [AnalysisStatus(AnalysisState.READY)]


@pytest.mark.parametrize(
    ("work", "state", "answers"),
    [("Scripted", AnalysisState.READY, False), ("Falling", AnalysisState.STOPPED, True)],
)
def test_worker_counts_as_responsive_until_silent_or_off(
    watch: Watch, monkeypatch: pytest.MonkeyPatch, work: str, state: AnalysisState, answers: bool
) -> None:
    watched = watch(work, WorkerLimits(restarts=1))
    watched.wait_for(state)
    assert watched.supervisor.is_responsive
    monkeypatch.setattr(supervising, "monotonic", lambda: perf_counter() + 1e6)
    assert watched.supervisor.is_responsive is answers


@pytest.mark.parametrize("key", ["hang", "hang_with_interpreter"])
def test_close_does_not_wait_for_a_hung_worker(watch: Watch, gate: Path, key: str) -> None:
    watched = watch()
    busy = watched.submit(pair(key, gate), Expectation())
    waiting = watched.submit(pair("nothing"), Expectation())
    pid = int(gate.read_text())
    watched.supervisor.close()
    watched.supervisor.close()
    assert ends_within(pid, LONG_S) is not None
    for future in (busy, waiting, watched.submit(pair("nothing"), Expectation())):
        assert type(future.exception(LONG_S)) is WorkerStoppedError
    watched.supervisor.restart()
    assert watched.supervisor.status.state is AnalysisState.STOPPED


def test_close_leaks_no_descriptors_or_threads(watch: Watch) -> None:
    baseline = LeakBaseline()
    watched = watch(limits=replace(PATIENT, close_s=LONG_S))
    watched.error("segfault")
    watched.supervisor.close()
    assert baseline.find_leaks() == []


def test_supervisor_can_be_closed_from_its_own_thread(watch: Watch) -> None:
    watched = watch()
    closed = threading.Event()

    def close(_: object) -> None:
        watched.supervisor.close()
        closed.set()

    watched.submit(pair("nothing"), Expectation()).add_done_callback(close)
    assert closed.wait(LONG_S)
    watched.wait_for(AnalysisState.STOPPED)


def test_unwritable_log_does_not_stop_analysis(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PYTHONPATH", f"{TESTS}{os.pathsep}{TESTS.parent}")
    log = Path("/proc/nowhere/analysis.log")
    with Supervisor(WorkerConfig(CAMERA), log, command=scripted("Scripted")) as supervisor:
        assert supervisor.submit(pair("chatter"), Expectation()).result(LONG_S)


def test_interpreter_start_failure_is_reported(
    watch: Watch, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(support.supervisor, "PYTHON", ("/nowhere/python", "-P"))
    watched = watch()
    status = watched.wait_for(AnalysisState.STOPPED)
    assert status.restarts == 5
    assert "Cannot start the analysis: No such file" in watched.listener[0].last_error


def test_import_continues_after_a_crash(watch: Watch, tmp_path: Path) -> None:
    watched = watch()
    tags = {17: "nothing 1", 18: "segfault", 19: "nothing 2"}

    class Keyed:
        def submit(
            self,
            saved: SavedCapture,
            expectation: Expectation,
            *,
            urgent: bool = False,
            again: bool = False,
        ) -> Future[EncodedResult]:
            assert expectation.tag_id is not None
            return watched.submit(pair(tags[expectation.tag_id]), expectation)

    folder = write_pairs(tmp_path / "season", [f"2026-05-21/{tag}_1" for tag in tags])
    report = run_import(ImportRequest((folder,), tmp_path / "data", "North"), service=Keyed())
    assert ([row.strip.tag_id for row in report.rows], report.added) == ([17, 19], 2)
    assert report.files[1].outcome is Outcome.UNUSABLE


PARENT = """
import sys
from pathlib import Path
from fieldcam.worker.supervisor import Supervisor
from fieldcam._util.subprocesses import PYTHON
from fieldcam.types import Calibration, Expectation
from fieldcam.types.state import WorkerConfig
from support.supervisor import pair

camera = Calibration(640, 480, 760.0, 320.0, 240.0, 60.0)
command = (*PYTHON, "-m", "support.scripted_worker", "Scripted")
supervisor = Supervisor(WorkerConfig(camera), command=command)
gate = Path(sys.argv[2])
supervisor.submit(pair(sys.argv[1], gate), Expectation())
sys.stdin.read()
"""


@pytest.fixture
def parent(monkeypatch: pytest.MonkeyPatch) -> Callable[..., subprocess.Popen[str]]:
    monkeypatch.setenv("PYTHONPATH", f"{TESTS}{os.pathsep}{TESTS.parent}")

    def start(key: str, gate: Path) -> subprocess.Popen[str]:
        command = [sys.executable, "-c", PARENT, key, str(gate)]
        return subprocess.Popen(command, stdin=subprocess.PIPE, text=True)

    return start


@pytest.mark.parametrize("key", ["hang", "hang_with_interpreter", "nothing"])
def test_worker_dies_with_its_parent(
    parent: Callable[..., subprocess.Popen[str]],
    gate: Path,
    note: Callable[[str], None],
    key: str,
) -> None:
    with parent(key, gate) as app:
        pid = int(gate.read_text())
        app.kill()
        lived_s = ends_within(pid, LONG_S)
        assert lived_s is not None
        note(f"analysis process ({key}) ended {lived_s * 1000:.0f} ms after kill -9 of the app")


def test_app_can_exit_without_closing_the_supervisor(
    parent: Callable[..., subprocess.Popen[str]], gate: Path
) -> None:
    with parent("hang", gate) as app:
        pid = int(gate.read_text())
        app.communicate(timeout=LONG_S)  # Closing its input lets the main thread return.
        assert app.returncode == 0
        assert ends_within(pid, LONG_S) is not None


def test_supervisor_loads_no_vision_library() -> None:
    code = "import fieldcam.worker.supervisor, sys; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    loaded = {name.split(".")[0] for name in done.stdout.split()}
    assert not loaded & {
        "cv2",
        "onnxruntime",
        "pupil_apriltags",
        "pyapriltags",
        "scipy",
        "networkx",
    }


@pytest.mark.slow
def test_every_capture_is_answered_across_200_kills(watch: Watch, gate: Path) -> None:
    watched = watch(limits=WorkerLimits(pair_s=LONG_S, restarts=10_000, tries=1))
    random = Random(1)
    reader = os.open(gate, os.O_RDWR)  # Without a writer, a FIFO is readable even if it is empty.
    for number in range(200):
        future = watched.submit(pair(f"nothing {number}", gate), Expectation())
        while not select.select([reader], [], [], 0.1)[0] and not future.done():
            pass
        if select.select([reader], [], [], 0)[0]:
            pid = os.read(reader, 20)
            sleep(random.uniform(0, 0.004))
            with suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        error = future.exception(LONG_S)
        assert error is None or type(error) is AnalysisError
    os.close(reader)
    assert watched.supervisor.status.state is not AnalysisState.STOPPED


@pytest.mark.slow
def test_no_worker_outlives_a_killed_app(
    parent: Callable[..., subprocess.Popen[str]], tmp_path: Path
) -> None:
    random = Random(2)
    for _ in range(40):
        with parent("hang", tmp_path / "none") as app:
            while not (children := _children(app.pid)):
                assert app.poll() is None
            threading.Event().wait(random.uniform(0, 0.6))
            app.kill()
        for pid in children | _children(app.pid):
            # A worker that is still starting up must first reach the point where it checks its
            # parent.
            assert ends_within(pid, LONG_S) is not None


def _children(parent_pid: int) -> set[int]:
    """Return the workers started by this process, whose ID is their last argument."""
    found = set()
    for entry in Path("/proc").iterdir():
        with suppress(OSError, ValueError):
            arguments = (entry / "cmdline").read_bytes().split(b"\0")
            if b"support.scripted_worker" in arguments and arguments[-2] == b"%d" % parent_pid:
                found.add(int(entry.name))
    return found
