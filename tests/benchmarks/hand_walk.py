"""Let a scripted hand walk a block on two days through the real app, and time it.

    PYTHONPATH=tests python -m benchmarks.hand_walk [--clusters N] [--camera zed-mini] [--sloppy]

The app runs in a 120x36 pseudo-terminal with sixel video. The hand needs 1.5 s per move, and walks
on from a question. The only key pressed is S, which times the screen. Frames are kept in
`build/frames`. The usual three are rendered beforehand, in 25 s per cluster, and any other when it
is needed. Only a second run therefore gives true times.
"""

import argparse
import json
import os
import pickle
import random
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import replace
from datetime import timedelta
from functools import partial
from itertools import pairwise, product
from pathlib import Path
from select import select
from statistics import mean, median, quantiles
from tempfile import TemporaryDirectory
from time import monotonic
from typing import Any

import numpy as np
from support.processes import children, resident_mib
from support.terminals import Terminal

from fieldcam._util.atomic import write_durably
from fieldcam.camera.hand import HandHeldCamera, Stance
from fieldcam.camera.simulated import OrchardDay, OrchardProcess, SimulatedVisit, plan_block
from fieldcam.camera.virtual import CaptureRequest, Prepared
from fieldcam.session.simulation import ensure_tagged_block
from fieldcam.session.walk import LiveWalk
from fieldcam.store.store import open_store
from fieldcam.tui.demo import start_virtual_walk
from fieldcam.tui.runner import run_app
from fieldcam.types import ClusterState, DataKind, ImageU8, RawPair
from fieldcam.types.cameras import CameraPreset
from fieldcam.types.events import Changed, Listener, LiveEvent, Saved, VerdictReady
from fieldcam.types.scans import NextStep
from fieldcam.types.state import WalkState, WorkerConfig

FRAMES = Path("build/frames")
SEED, DAYS = 1, (0, 4)
STALL_S = 60.0
NEIGHBOR_MM = (-115.0, -50.0, 470.0)
"""Where a sloppy walk sees the next cluster's tag."""


class CachedOrchard(OrchardProcess):
    """An orchard that renders each view only once, and keeps it in `FRAMES`."""

    def __init__(self, clusters: int, camera: CameraPreset = CameraPreset.FLASH_RIG) -> None:
        super().__init__(partial(plan_block, SEED, clusters, camera))
        self._camera = camera

    def render(self, visit: SimulatedVisit) -> Prepared:
        path = FRAMES / f"{self._camera}_{visit.cluster_index}_{visit.day}_{visit.view}.pickle"
        if not path.exists():
            write_durably(path, pickle.dumps(super().render(visit)))
        prepared: Prepared = pickle.loads(path.read_bytes())
        return prepared

    def render_ahead(self, clusters: int) -> None:
        """Render the three views that most scans of the first clusters take."""
        for index, day, view in product(range(clusters), DAYS, range(3)):
            self.render(SimulatedVisit(index, day, view))


def _render_card(tag_id: int) -> ImageU8:
    from fieldcam.vision.tags import render_tag_cells

    return np.pad(render_tag_cells(tag_id), 1, constant_values=230)


class CrowdedDay(OrchardDay):
    """A day on which the next cluster's tag is in every picture."""

    def make(self, request: CaptureRequest) -> Prepared:
        view, camera = super().make(request), self.orchard.row.calibration
        other = self.tag_ids[(self.tag_ids.index(request.tag_id) + 1) % len(self.tag_ids)]
        cell_px = 2 * round(3.5 * camera.px_per_mm(NEIGHBOR_MM[2]) / 2)
        card = _render_card(other).repeat(cell_px, 0).repeat(cell_px, 1)
        x, y = camera.project(np.array(NEIGHBOR_MM)).astype(int) // 2 * 2
        assert view.live is not None
        shift_px = round(camera.disparity_px(NEIGHBOR_MM[2]))
        for image, x0, step in (
            (view.pair.left, x, 1),
            (view.pair.right, x - shift_px, 1),
            (view.live, x, 2),
        ):
            small = card[::step, ::step, None]
            top, left = y // step, max(x0, 0) // step
            image[top : top + len(small), left : left + len(small)] = small
        return view


class LoggingHand(HandHeldCamera):
    """A hand that reports which cluster each photo really shows."""

    log: Callable[..., None]

    def capture(self, deadline_s: float) -> RawPair:
        self.log("shutter", tag=self._goal.tag_id)
        return super().capture(deadline_s)


class SloppyHand(LoggingHand):
    """A hand that trembles, turns the wrong way one time in four, and picks clusters at random."""

    _random = random.Random(SEED)

    def react(self, state: WalkState) -> None:
        self.tremor_px = 6.0
        left = [stop.tag_id for stop in state.route.stops if stop.state is ClusterState.TODO]
        super().react(replace(state, next_tag=self._random.choice(left) if left else None))

    def _choose_stance(self, tag_id: int, step: NextStep) -> Stance:
        wrong = {NextStep.LEFT: NextStep.RIGHT, NextStep.RIGHT: NextStep.LEFT}.get(step, step)
        return super()._choose_stance(tag_id, wrong if self._random.random() < 0.25 else step)


def run_day(options: argparse.Namespace, folder: Path, day: int) -> None:
    """Run the app for one day, appending its events to a file."""
    os.environ.update(FIELDCAM_IMAGES="sixel", TERM="xterm-256color", XDG_STATE_HOME=str(folder))

    def log(kind: str, **facts: object) -> None:
        with (folder / f"{day}.jsonl").open("a") as file:
            file.write(json.dumps({"kind": kind, "at_s": monotonic(), **facts}) + "\n")

    def start(listener: Listener) -> LiveWalk:
        def hear(event: LiveEvent) -> None:
            listener(event)
            if isinstance(event, Saved):
                log("saved", tag=event.tag_id)
            elif isinstance(event, VerdictReady):
                log("cue", tag=event.tag_id, step=event.next_step)
            elif isinstance(event, Changed) and event.state.next_tag is None:
                steps = NextStep.DONE, NextStep.CONFIRM
                log("last" if event.state.fruitlets.next_step in steps else "state")

        return start_virtual_walk(store, visit, hand, WorkerConfig(orchard.row.calibration), hear)

    with (
        open_store(folder / "data", DataKind.SIMULATED) as store,
        closing(CachedOrchard(options.clusters, options.camera)) as orchard,
    ):
        store.sign_in("hand")
        block = ensure_tagged_block(store, SEED, orchard.row, DAYS)
        visit = store.ensure_visit(block, orchard.row.first_day + timedelta(days=day))
        source = (CrowdedDay if options.sloppy else OrchardDay)(orchard, day)
        hand = (SloppyHand if options.sloppy else LoggingHand)(source)
        hand.log = log
        run_app(start)


def watch_day(
    options: argparse.Namespace, folder: Path, day: int, figures: dict[str, list[float]]
) -> list[Any]:
    """Watch one day's walk, add its figures of keys, video and memory, and return its events."""
    path, events, changed_s = folder / f"{day}.jsonl", list[Any](), monotonic()
    path.touch()
    with Terminal(partial(run_day, options, folder, day), (120, 36)) as terminal:
        terminal.wait_for("Live")
        while not any(each["kind"] == "last" for each in events):
            terminal.forget()
            pressed_s = monotonic()
            terminal.press("s")
            frames, seen = 0, b""
            while b"The sound is" not in seen and monotonic() - pressed_s < 2:
                seen = seen[-20:] + _read(terminal)
            figures["key_ms"].append(1000 * (monotonic() - pressed_s))
            started_s = monotonic()
            while monotonic() - started_s < 1:
                frames += _read(terminal).count(b"\x1bP0;1q")
            figures["frames"].append(frames)
            lines = path.read_text().splitlines()
            changed_s = changed_s if len(lines) == len(events) else monotonic()
            assert monotonic() - changed_s < STALL_S, f"The walk stalled after {events[-3:]}."
            events = [json.loads(line) for line in lines]
            processes = [terminal.pid, *children(terminal.pid)]
            own = [p for p in processes if p == terminal.pid or b"worker" in _get_command(p)]
            figures["memory_mb"].append(1.049 * sum(map(resident_mib, own)))
        terminal.press("\r\x11")
        terminal.ended()
    return events


def _read(terminal: Terminal) -> bytes:
    return os.read(terminal.master, 1 << 20) if select([terminal.master], [], [], 0.02)[0] else b""


def _get_command(process: int) -> bytes:
    return Path(f"/proc/{process}/cmdline").read_bytes()


def format_report(days: Sequence[list[Any]], figures: dict[str, list[float]]) -> str:
    """Format the figures of all days."""
    cluster_s, later_s, photos = list[float](), list[float](), list[int]()
    endings, misfiled = list[str](), 0
    for events in days:
        shutters, saved, cues = (
            [e for e in events if e["kind"] == k] for k in ("shutter", "saved", "cue")
        )
        misfiled += sum(a["tag"] != b["tag"] for a, b in zip(shutters, saved, strict=False))
        photos += Counter(each["tag"] for each in saved).values()
        last = {each["tag"]: each for each in cues}
        endings += [each["step"] for each in last.values()]
        cluster_s += [b - a for a, b in pairwise(sorted(each["at_s"] for each in last.values()))]
        for (before, shutter), cue in zip(pairwise(shutters), cues[1:], strict=False):
            later_s += [cue["at_s"] - shutter["at_s"]] * (before["tag"] == shutter["tag"])
    memory_mb, frames = figures["memory_mb"], sorted(figures["frames"])
    third = len(memory_mb) // 3
    return (
        f"- {len(endings)} scans, of which {endings.count('confirm')} asked a question\n"
        f"- {mean(photos):.2f} photos per scan, {misfiled} filed under a wrong tag\n"
        f"- time per cluster: median {median(cluster_s):.1f} s\n"
        f"- shutter to next cue, later views: median {median(later_s):.2f} s\n"
        f"- key press to screen: median {median(figures['key_ms']):.0f} ms,"
        f" 95th percentile {quantiles(figures['key_ms'], n=20)[-1]:.0f} ms\n"
        f"- video: {frames[len(frames) * 9 // 10]:.0f} frames per second while aiming,"
        f" {frames[len(frames) // 10]:.0f} in the slowest tenth of the seconds\n"
        f"- memory of app and worker: at most {max(memory_mb[:third]):.0f} MB in the first third,"
        f" {max(memory_mb[-third:]):.0f} MB in the last\n"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--clusters", type=int, default=20)
    parser.add_argument("--camera", type=CameraPreset, default=CameraPreset.FLASH_RIG)
    parser.add_argument("--sloppy", action="store_true", help="tremor, wrong turns and more")
    options = parser.parse_args()
    with closing(CachedOrchard(options.clusters, options.camera)) as orchard:
        orchard.render_ahead(options.clusters)
    figures: dict[str, list[float]] = defaultdict(list)
    with TemporaryDirectory() as folder:
        days = [watch_day(options, Path(folder), day, figures) for day in DAYS]
    hand = "sloppy" if options.sloppy else "steady"
    sys.stdout.write(f"\n{options.camera}, {hand} hand:\n{format_report(days, figures)}")


if __name__ == "__main__":
    main()
