"""Time the demo in a terminal with sixel graphics, or measure the memory of a long walk.

    PYTHONPATH=tests python -m benchmarks.demo_walk [--views 1000]

With `--views`, the first video is repeated with new tags, as fast as it can be analyzed. It fails
if a figure is a third worse than its record in `records.py`.
"""

import argparse
import json
import os
import sys
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from itertools import pairwise
from pathlib import Path
from select import select
from statistics import median, quantiles
from tempfile import TemporaryDirectory
from time import monotonic, sleep
from typing import Any

import psutil
from support.terminals import Terminal
from textual.events import Key

from benchmarks.records import measure_pace_s, report
from fieldcam._util.subprocesses import FunctionProcess
from fieldcam.camera.recording import Playback, RecordedCamera
from fieldcam.capturing.analysis import VerdictReady
from fieldcam.demo.app import DemoApp, DemoRun, run_demo
from fieldcam.demo.block import CALIBRATION, VISITS
from fieldcam.journal.events import BlockCreated
from fieldcam.session import messages
from fieldcam.session.walk import LiveWalk
from fieldcam.store.store import open_store
from fieldcam.tui.runner import run_app
from fieldcam.tui.screens.base import FullScreen
from fieldcam.tui.text.notices import Notice
from fieldcam.types import DataKind, Presence, Preview, SideBySideFrame
from fieldcam.types.aiming import PreviewResult
from fieldcam.worker.previews import PreviewProcess

SIZE, SIXEL, PATIENCE_S = (120, 36), b"\x1bP0;1q", 300.0
STEADY_AFTER_S = 0.5
"""The time into each pass of the recording at which the camera has come to rest."""
PASS_S, TAGS = 9.5, 2
KEY, ANSWER, KEY_EVERY_S, LOST_KEY_S = "~", "Pressed", 0.4, 3.0
Log = list[dict[str, Any]]


def log_events(path: Path, listener: messages.Listener) -> messages.Listener:
    """Return a listener that also appends the events of interest to a file."""

    def hear(event: messages.Message) -> None:
        listener(event)
        facts: dict[str, object] = {}
        match event:
            case messages.Previewed():
                facts = {"kind": "frame"}
            case messages.Saved(tag_id=tag_id, duration_ms=duration_ms):
                facts = {"kind": "saved", "tag": tag_id, "saving_s": duration_ms / 1000}
            case VerdictReady(tag_id=tag_id):
                facts = {"kind": "result", "tag": tag_id}
            case messages.Changed(state):
                facts = {"kind": "state", "sized": state.fruitlets.count(Presence.SIZED)}
        with path.open("a") as file:
            file.write(
                json.dumps({"kind": type(event).__name__, "at_s": monotonic(), **facts}) + "\n"
            )

    return hear


def use_sixel(folder: Path) -> None:
    os.environ.update(FIELDCAM_IMAGES="sixel", TERM="xterm-256color", XDG_STATE_HOME=str(folder))


def run_logged_demo(folder: Path) -> None:
    """Run the demo, logging its events and when each frame of the video is due."""
    start, preview = DemoRun.start_walk, RecordedCamera.preview

    def log_rest(camera: RecordedCamera, deadline_s: float) -> Preview | None:
        found = preview(camera, deadline_s)
        if found is not None and found.time_s % PASS_S == STEADY_AFTER_S:
            with (folder / "log").open("a") as file:
                file.write(json.dumps({"kind": "steady", "at_s": monotonic()}) + "\n")
        return found

    def answer(app: DemoApp, event: Key) -> None:
        if event.character == KEY and isinstance(app.screen, FullScreen):
            app.screen.show_notice(Notice(f"{ANSWER} {monotonic()}"))

    use_sixel(folder)
    DemoApp.on_key = answer  # type: ignore[method-assign, assignment]
    RecordedCamera.preview = log_rest  # type: ignore[method-assign, assignment]
    DemoRun.start_walk = lambda run, hear: start(run, log_events(folder / "log", hear))  # type: ignore[method-assign, assignment]
    run_demo(folder / "data", folder)


def read_terminal(terminal: Terminal) -> bytes:
    return os.read(terminal.master, 1 << 20) if select([terminal.master], [], [], 0.02)[0] else b""


def read_log(folder: Path) -> Log:
    lines = (folder / "log").read_text().splitlines(keepends=True)
    return [json.loads(line) for line in lines if line.endswith("\n")]


def time_api(folder: Path) -> dict[str, float]:
    """Return the median times of `fieldcam.size` and `Scan.add` on the recording."""
    from benchmarks import speed

    loops = speed.write_demo_loops(folder)
    with ExitStack() as stack:
        timers = [speed.start_timer(stack, speed.HERE)]
        names = "one pair", "a later view of a scan"
        return {name: speed.time_views_s(timers, name, CALIBRATION, loops)[0] for name in names}


def time_demo(folder: Path) -> dict[str, float]:
    """Watch the whole demo, pressing a key now and then, and return its figures."""
    started_s, pictures_s, tail = monotonic(), list[float](), b""
    pressed_s, answered_s = [started_s], [started_s]
    command = sys.executable, sys.executable, "-m", "benchmarks.demo_walk", "--child", str(folder)
    with Terminal(partial(os.execl, *command), SIZE) as terminal:
        while b"THIN" not in tail and b"ON TARGET" not in tail:
            assert monotonic() - started_s < PATIENCE_S, "The demo has stalled."
            tail = tail[-20:] + (new := read_terminal(terminal))
            pictures_s += [monotonic()] * (SIXEL in new)
            if len(answered_s) < len(pressed_s):
                # A change of the visit may take the answer away.
                is_lost = monotonic() > pressed_s[-1] + LOST_KEY_S
                answered_s += [monotonic()] * (ANSWER.encode() in tail or is_lost)
            elif pictures_s and monotonic() > answered_s[-1] + KEY_EVERY_S:
                tail = b""
                pressed_s.append(monotonic())
                terminal.press(KEY)
        total_s = monotonic() - started_s
        terminal.press("\x11")
        terminal.ended()
    log = read_log(folder)

    def list_times_s(kind: str) -> list[float]:
        return [each["at_s"] for each in log if each["kind"] == kind]

    passes = list(zip(list_times_s("PassStarted"), list_times_s("PassEnded"), strict=True))
    views_s = [e["at_s"] - e["saving_s"] for e in log if e["kind"] == "saved"]
    counts = [sum(at_s <= end_s for at_s in views_s) for _, end_s in passes]
    verdicts_s = [sorted(list_times_s("result"))[count - 1] for count in counts]
    aim_s = [b - a for a, b in zip(list_times_s("steady"), verdicts_s, strict=True)]
    wait_s = [at_s - views_s[count - 1] for at_s, count in zip(verdicts_s, counts, strict=True)]
    frames_s = [[at_s for at_s in list_times_s("frame") if a <= at_s <= b] for a, b in passes]
    shown_s = [[at_s for at_s in pictures_s if a <= at_s <= b] for a, b in passes]
    rates = [
        min(len(f), len(s)) / (b - a)
        for f, s, (a, b) in zip(frames_s, shown_s, passes, strict=True)
    ]
    first_s = next(e["at_s"] for e in log if e["kind"] == "state" and e["sized"]) - started_s
    keys_ms = [
        1000 * (at_s - since_s)
        for since_s, at_s in zip(pressed_s, answered_s, strict=False)
        if any(a <= since_s <= b for a, b in passes)
    ]
    return {
        "passes": len(passes),
        "views": len(views_s),
        "first size, s": first_s,
        "recommendation, s": total_s,
        "steady aim to verdict": median(aim_s),
        "last view to verdict": median(wait_s),
        "key press to screen, 95th percentile": quantiles(keys_ms, n=20)[-1],
        "live frames per second in the slowest pass": min(rates),
        "longest gap in a pass, s": max(b - a for each in shown_s for a, b in pairwise(each)),
    }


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

    def capture(self, deadline_s: float) -> SideBySideFrame:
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


def measure_memory(folder: Path, views: int) -> dict[str, float]:
    """Walk until enough views are analyzed, and return the peak memory and how it has grown."""
    peaks_mb, done, checked_s = [0.0] * 5, 0, 0.0
    with Terminal(partial(run_long_walk, folder), SIZE) as terminal:
        while done < views:
            read_terminal(terminal)
            if monotonic() - checked_s < 1:
                continue
            app, checked_s = psutil.Process(terminal.pid), monotonic()
            _painter, *helpers = sorted(
                app.children(recursive=True), key=psutil.Process.create_time
            )
            used_mb = sum(map(measure_resident_mb, (app, *helpers)))
            peaks_mb[5 * done // views] = max(peaks_mb[5 * done // views], used_mb)
            done = (folder / "log").read_text().count('"result"')
        terminal.press("\x11")
    return {"growth, MB": peaks_mb[-1] - peaks_mb[0], "peak memory of all processes": max(peaks_mb)}


def measure_resident_mb(process: psutil.Process) -> float:
    try:
        return float(process.memory_info().rss) / 1e6
    except psutil.NoSuchProcess:
        return 0.0


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--views", type=int, help="measure the memory over this many views")
    parser.add_argument("--child", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.child:
        run_logged_demo(options.child)
        return
    with TemporaryDirectory() as name:
        (Path(name) / "log").touch()
        pace_s = measure_pace_s()
        if options.views:
            figures = measure_memory(Path(name), options.views)
        else:
            figures = time_demo(Path(name)) | time_api(Path(name))
    sys.exit(not report(figures, max(pace_s, measure_pace_s())))


if __name__ == "__main__":
    main()
