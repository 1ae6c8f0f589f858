"""Time the demo in a terminal with sixel graphics, and measure the memory of a long walk."""

import json
import os
import sys
from bisect import bisect
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from select import select
from statistics import median, quantiles
from tempfile import TemporaryDirectory
from time import monotonic, sleep
from typing import Any

import psutil
from support.terminals import Terminal

from benchmarks.checkouts import ROOT, TERMINAL_SIZE, Checkout, measure_by_turns
from benchmarks.figures import Figure, Outcome, Run
from benchmarks.workloads import ANSWER, KEY, log_events, use_sixel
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
TOTAL_CPU = Figure("CPU time of the demo's walk")
APP_CPU = Figure("  the app's own process")
WORKER_CPU = Figure("  the analysis worker")
PREVIEW_CPU = Figure("  previews, decoding and the rest")
VERDICT = Figure("last view to verdict", goal=0.5)
KEY_PRESS = Figure("key press to screen, 95th percentile", "ms", goal=50)
PASS = Figure("length of a pass, which slow previews stretch")
MEMORY_GROWTH = Figure("growth of memory from 200 to 1,000 views", "MB", limit=50)
MEMORY = Figure("memory of all processes up to 500 views", "MB", goal=1200)
RATIOS_TO_080 = {TOTAL_CPU: 1.05, VERDICT: 0.7}
"""The live rings must cost little, and the list must come sooner than in version 0.8.0."""
SIXEL, PATIENCE_S = b"\x1bP0;1q", 600.0
PASS_S, TAGS = 9.5, 2
KEY_EVERY_S, LOST_KEY_S = 0.4, 3.0
Log = list[dict[str, Any]]


def read_terminal(terminal: Terminal) -> bytes:
    return os.read(terminal.master, 1 << 20) if select([terminal.master], [], [], 0.02)[0] else b""


def read_log(folder: Path) -> Log:
    lines = (folder / "log").read_text().splitlines(keepends=True)
    return [json.loads(line) for line in lines if line.endswith("\n")]


def list_times_s(log: Log, kind: str) -> list[float]:
    return sorted(event["at_s"] for event in log if event["kind"] == kind)


def time_pair(checkout: Checkout) -> Run:
    """Time `fieldcam.size` on a frame of the recording."""
    frame = ROOT / "fieldcam/vision/sample_pair.jpg"
    return {PAIR: float(checkout.run_workload("time_pair", frame))}


@dataclass
class Observations:
    """What is seen of the demo from outside. Times are on the monotonic clock."""

    key_delays_s: dict[float, float] = field(default_factory=dict)
    """The time until each key was answered, by the time at which it was pressed."""
    worker_cpu_s: dict[int, float] = field(default_factory=dict)
    """By process ID, because each visit has its own worker."""
    app_cpu_s: float = 0.0
    total_cpu_s: float = 0.0

    def sample_cpu(self, app: psutil.Process) -> None:
        """Update the CPU times, which include those of the subprocesses that have ended."""
        times = app.cpu_times()
        self.app_cpu_s = times.user + times.system
        self.total_cpu_s = self.app_cpu_s + times.children_user + times.children_system
        for child in app.children(recursive=True):
            with suppress(psutil.NoSuchProcess):
                times = child.cpu_times()
                self.total_cpu_s += times.user + times.system
                if "fieldcam.worker.main" in child.cmdline():
                    self.worker_cpu_s[child.pid] = times.user + times.system


def watch_demo(terminal: Terminal) -> Observations:
    """Watch the demo up to its recommendation, pressing a key now and then."""
    seen = Observations()
    app = psutil.Process(terminal.pid)
    started_s = monotonic()
    answered_s = started_s
    pressed_s = None
    has_picture = False
    tail = b""
    while b"Crop load" not in tail:
        assert monotonic() - started_s < PATIENCE_S, "The demo has stalled."
        output = read_terminal(terminal)
        assert output or app.status() != psutil.STATUS_ZOMBIE, "The demo has ended early."
        tail = tail[-20:] + output
        has_picture = has_picture or SIXEL in output
        if pressed_s is not None:
            # A change of the visit may take the answer away.
            if ANSWER.encode() in tail or monotonic() > pressed_s + LOST_KEY_S:
                answered_s = monotonic()
                seen.key_delays_s[pressed_s] = answered_s - pressed_s
                pressed_s = None
                seen.sample_cpu(app)
        elif has_picture and monotonic() > answered_s + KEY_EVERY_S:
            tail = tail.replace(ANSWER.encode(), b"")
            pressed_s = monotonic()
            terminal.press(KEY)
    seen.sample_cpu(app)
    terminal.press("\x11")
    terminal.ended()
    return seen


def time_demo(checkout: Checkout) -> Run:
    """Play the whole demo. Keys are timed during its passes, when the networks run."""
    with TemporaryDirectory() as folder:
        with checkout.start_in_terminal("-m", "benchmarks.workloads", "play_demo", folder) as demo:
            seen = watch_demo(demo)
        log = read_log(Path(folder))
    views_s = list_times_s(log, "Saved")
    verdicts_s = list_times_s(log, "VerdictReady")
    assert len(views_s) == len(verdicts_s), "Some views were not analyzed."
    waits_s = []
    key_delays_s = []
    pass_times_s = []
    passes = zip(list_times_s(log, "PassStarted"), list_times_s(log, "PassEnded"), strict=True)
    for start_s, end_s in passes:
        last_view = bisect(views_s, end_s) - 1
        waits_s.append(verdicts_s[last_view] - views_s[last_view])
        for pressed_s, delay_s in seen.key_delays_s.items():
            if start_s <= pressed_s <= end_s:
                key_delays_s.append(delay_s)
        pass_times_s.append(end_s - start_s)
    worker_cpu_s = sum(seen.worker_cpu_s.values())
    return {
        TOTAL_CPU: seen.total_cpu_s,
        APP_CPU: seen.app_cpu_s,
        WORKER_CPU: worker_cpu_s,
        PREVIEW_CPU: seen.total_cpu_s - seen.app_cpu_s - worker_cpu_s,
        VERDICT: median(waits_s),
        KEY_PRESS: 1000 * quantiles(key_delays_s, n=20)[-1],
        PASS: median(pass_times_s),
    }


def compare_with(base: Checkout, run_count: int) -> list[Outcome]:
    """Play the demo with the base and with this checkout by turns."""
    ratios = RATIOS_TO_080 if base.version == "0.8.0" else {}
    return [
        replace(outcome, max_ratio=ratios.get(outcome.figure, outcome.max_ratio))
        for outcome in measure_by_turns(time_demo, base, run_count)
    ]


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
    PreviewProcess.analyze = rename  # type: ignore[method-assign, assignment]
    with open_store(folder / "data", DataKind.SIMULATED) as store:
        store.operator = "benchmark"
        run_app(start)


def measure_memory() -> Run:
    """Analyze 1,000 views, and compare the peak memory of the first 200 with that of the last."""
    peaks_mb = [0.0] * 10
    views = 0
    checked_s = 0.0
    with TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "log").touch()
        with Terminal(partial(run_long_walk, folder), TERMINAL_SIZE) as terminal:
            app = psutil.Process(terminal.pid)
            while views < 1000:
                read_terminal(terminal)
                if monotonic() - checked_s < 1:
                    continue
                checked_s = monotonic()
                assert app.status() != psutil.STATUS_ZOMBIE, "The walk has ended early."
                used_mb = measure_resident_mb(app)
                peaks_mb[views // 100] = max(peaks_mb[views // 100], used_mb)
                views = (folder / "log").read_text().count('"VerdictReady"')
    sys.stderr.write(f"Peak of each 100 views, in MB: {list(map(round, peaks_mb))}\n")
    return {MEMORY_GROWTH: max(peaks_mb[-2:]) - max(peaks_mb[:2]), MEMORY: max(peaks_mb[:5])}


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
