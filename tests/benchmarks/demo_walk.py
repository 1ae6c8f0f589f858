"""Time one of the demo's pairs, and measure the memory of a long walk through its video."""

import json
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from select import select
from statistics import median
from tempfile import TemporaryDirectory
from time import monotonic, sleep
from typing import Any

import psutil
from support.terminals import Terminal

from benchmarks.checkouts import CURRENT, ROOT, Checkout
from benchmarks.figures import Figure, Run
from benchmarks.workloads import log_events, use_sixel
from fieldcam._util.subprocesses import FunctionProcess
from fieldcam.camera.recording import Playback, RecordedCamera
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind, Preview, SideBySideFrame
from fieldcam.types.aiming import PreviewResult
from fieldcam.ui.demo.block import VISITS
from fieldcam.ui.tui.runner import run_app
from fieldcam.worker.previews import PreviewProcess
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.live_walk import LiveWalk

PAIR = Figure("analysis of one pair", goal=0.35)
AGAINST_SGBM = Figure("analysis of one pair, against SGBM", "times", goal=0.4)
FRAME = ROOT / "fieldcam/vision/sample_pair.jpg"
MEMORY_GROWTH = Figure("growth of memory from 200 to 1,000 views", "MB", limit=50)
MEMORY = Figure("memory of all processes up to 500 views", "MB", goal=1200)
PATIENCE_S = 600.0
PASS_S, TAGS = 9.5, 2
Log = list[dict[str, Any]]


def read_terminal(terminal: Terminal) -> bytes:
    return os.read(terminal.master, 1 << 20) if select([terminal.master], [], [], 0.02)[0] else b""


def read_log(folder: Path) -> Log:
    lines = (folder / "log").read_text().splitlines(keepends=True)
    return [json.loads(line) for line in lines if line.endswith("\n")]


def list_times_s(log: Log, kind: str) -> list[float]:
    return sorted(event["at_s"] for event in log if event["kind"] == kind)


class CpuMeter:
    """The CPU times of an app's processes. One that has ended keeps its last reading."""

    def __init__(self, pid: int) -> None:
        self._app = psutil.Process(pid)
        self._cpu_s: dict[int, float] = {}
        self._worker_pids: set[int] = set()

    def read_s(self) -> tuple[float, float]:
        """Return the CPU time so far of the analysis workers, and that of the other processes."""
        for process in (self._app, *self._app.children(recursive=True)):
            with suppress(psutil.NoSuchProcess):
                times = process.cpu_times()
                self._cpu_s[process.pid] = times.user + times.system
                if "fieldcam.worker.main" in process.cmdline():
                    self._worker_pids.add(process.pid)
        analysis_s = sum(self._cpu_s[pid] for pid in self._worker_pids)
        return analysis_s, sum(self._cpu_s.values()) - analysis_s


def time_pair(checkout: Checkout) -> Run:
    """Time `fieldcam.size` on a frame of the recording."""
    return {PAIR: float(checkout.run_workload("time_pair", FRAME))}


def time_against_sgbm() -> Run:
    return {AGAINST_SGBM: float(CURRENT.run_workload("time_against_sgbm", FRAME))}


class EndlessRow(RecordedCamera):
    """The first video, over and over, with new tags each time."""

    def __init__(self, count_waiting: Callable[[], int]) -> None:
        self._count_waiting, self._painter, self.laps = count_waiting, FunctionProcess(), 0
        super().__init__(VISITS[0].video, VISITS[0].started_at, simulated=True)

    def preview(self, deadline_s: float) -> Preview | None:
        while self._count_waiting() > 2:
            sleep(0.05)
        if (found := super().preview(deadline_s)) is None:
            self.laps += 1
            self.close()
            super().__init__(VISITS[0].video, VISITS[0].started_at, simulated=True)
            return self.preview(deadline_s)
        return replace(found, time_s=found.time_s + self.laps * TAGS * PASS_S)

    def capture(self, deadline_s: float, at_s: float | None = None) -> SideBySideFrame:
        from support.recordings import shift_tag_ids

        frame = super().capture(deadline_s)
        content = self._painter.call(shift_tag_ids, frame.content, TAGS * self.laps)
        return replace(frame, content=content)


def run_long_walk(folder: Path) -> None:
    waiting = [0]
    camera, analyze = EndlessRow(lambda: waiting[0]), PreviewProcess.analyze

    def rename(
        process: PreviewProcess, preview: Preview, calibration: Path | None
    ) -> PreviewResult:
        seen = analyze(process, preview, calibration)
        return replace(
            seen, tags=tuple(replace(t, id=t.id + TAGS * camera.laps) for t in seen.tags)
        )

    def start(listener: messages.Listener) -> LiveWalk:
        def hear(event: messages.Message) -> None:
            listener(event)
            waiting[0] = event.state.waiting if isinstance(event, messages.Changed) else waiting[0]

        config = VISITS[0].configure_walk(store, folder, Playback())
        visit = store.ensure_visit(store.ensure_block(BlockCreated("Long row")), VISITS[0].day)
        config = replace(config, open_camera=lambda: camera)
        return config.start_walk(store, visit, log_events(folder / "log", hear))

    use_sixel(folder)
    PreviewProcess.analyze = rename
    with open_store(folder / "data", DataKind.SIMULATED) as store:
        store.operator = "benchmark"
        run_app(start)


def measure_memory() -> Run:
    """Analyze 1,000 views, and measure the memory of all processes once a second."""
    samples_mb: list[list[float]] = [[] for _ in range(10)]
    views = 0
    checked_s = 0.0
    with TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "log").touch()
        # A fork would start out with the memory that the earlier parts of the benchmark have used.
        with CURRENT.start_in_terminal("-m", __name__, folder) as terminal:
            app = psutil.Process(terminal.pid)
            while views < 1000:
                read_terminal(terminal)
                if monotonic() - checked_s < 1:
                    continue
                checked_s = monotonic()
                assert app.status() != psutil.STATUS_ZOMBIE, "The walk has ended early."
                samples_mb[views // 100].append(measure_resident_mb(app))
                views = (folder / "log").read_text().count('"VerdictReady"')
    return summarize_memory(samples_mb)


def summarize_memory(samples_mb: list[list[float]]) -> Run:
    """Return the growth and the peak, given the samples during each 100 views."""
    medians_mb = [median(samples) for samples in samples_mb]
    peaks_mb = [max(samples) for samples in samples_mb]
    sys.stderr.write(f"Median of each 100 views, in MB: {list(map(round, medians_mb))}\n")
    sys.stderr.write(f"Peak of each 100 views, in MB: {list(map(round, peaks_mb))}\n")
    # Growth uses the medians, because whether a brief peak is sampled is a matter of chance.
    return {MEMORY_GROWTH: medians_mb[-1] - medians_mb[1], MEMORY: max(peaks_mb[:5])}


def measure_resident_mb(app: psutil.Process) -> float:
    """Return the resident memory of the long walk with its subprocesses."""
    # The first subprocess paints the new tags, and is no part of the app.
    children = sorted(app.children(recursive=True), key=psutil.Process.create_time)[1:]
    total_bytes = app.memory_info().rss
    for child in children:
        with suppress(psutil.NoSuchProcess):
            # Between fork and exec, a child reports the app's memory as its own.
            if child.cmdline() != app.cmdline():
                total_bytes += child.memory_info().rss
    return float(total_bytes) / 1e6


if __name__ == "__main__":
    run_long_walk(Path(sys.argv[1]))
