"""Walk the demo's loops through the real drivers, from emulated cameras that follow the clock.

The whole app runs in a terminal with sixel graphics, and in a plain one. Both are compared with the
base's walk with sixel. The hand aims until the pass starts, circles in seven seconds whatever the
app does, turns away, and waits for the list. This needs umockdev.
"""

import math
import shutil
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import partial
from pathlib import Path
from statistics import quantiles
from tempfile import TemporaryDirectory, mkdtemp
from time import monotonic, process_time, thread_time

import cv2
import numpy as np
from support.emulated_camera.bus import UsbBus
from support.emulated_camera.plugged_bus import PluggedBus
from support.emulated_camera.scenes import mosaic
from support.emulated_camera.sensor import Sensor
from support.emulated_camera.shapes import Shape, make_emulated_rig
from support.emulated_uvc import Camera, Format, VideoBus
from support.recordings import FRAMES_PER_S, read_frames
from support.terminals import Terminal

from benchmarks import logged_walk
from benchmarks.checkouts import Checkout, run_by_turns
from benchmarks.demo_walk import CpuMeter, list_times_s, read_log, read_terminal
from benchmarks.figures import Figure, Outcome, Run, compare_runs
from export.simulator.passes import AIM_S, LOOP_S, PAN_S, PASS_S, draw_oval_deg, follow_path_deg
from fieldcam.ui.demo.block import VISITS
from fieldcam.ui.terminal.appearance import ImageStyle


class Driver(StrEnum):
    """An emulated camera."""

    MODULE = "module"
    ZED = "zed"
    RIG = "rig"


PREVIEW = Figure("time between analyzed previews", "ms")
GAP = Figure("longest gap between them")
SPREAD = Figure("farthest that the path is from a view", "degrees")
WORKER_CPU = Figure("CPU time of the analysis worker per view")
APP_CPU = Figure("CPU time of the other processes during a loop")
EMULATOR_CPU = Figure("CPU time of the emulator during a loop")
LIST = Figure("end of the loop to its list", goal=0.5)
BUSY = Figure("time in which a view of the loop awaits its result")
KEY_PRESS = Figure("key press to screen, 95th percentile", "ms", goal=50)
BROKEN = Figure("loops that are not one complete pass of eight views", "%", 1, limit=100 * 2 / 36)
PICTURE = Figure("time between live pictures", "ms", limit=250)
BROKEN_PLAIN = Figure("such loops in a plain terminal", "%", limit=0)
UNLIMITED = APP_CPU, EMULATOR_CPU, LIST
"""The CPU times grow with the number of previews, and only explain the other figures.

A list's delay is what the analysis takes beyond the loop, so its ratio magnifies any drift in the
computer's speed. Two walks of the same code can differ by half. `BUSY` judges the whole time.
"""
MAX_ROUNDS = 3
TERMINAL_VARIABLES = {"COLORTERM": "truecolor", "LC_ALL": "C.UTF-8"}
MIN_VIEWS, KEY_EVERY_S, LOST_KEY_S, AIMING_S, PATIENCE_S = 8, 0.4, 3.0, 10.0, 120.0


@dataclass(frozen=True, slots=True)
class Loop:
    """What was measured of one loop."""

    figures: Run
    is_whole: bool
    key_delays_s: list[float]
    picture_ms: float = math.inf
    """The mean time between the live pictures that were sent to the terminal."""


@dataclass(slots=True)
class Walks:
    """One camera's loops: this checkout's with and without sixel, and the base's with it."""

    sixel: list[Loop] = field(default_factory=list)
    plain: list[Loop] = field(default_factory=list)
    base: list[Loop] = field(default_factory=list)


class Hand:
    """The position in the video, which moves on by the clock until it reaches a stop."""

    def __init__(self) -> None:
        self._clock_s = [monotonic()]
        self._video_s = [0.0]

    def move_to(self, video_s: float) -> float:
        """Start moving on to a time of the video, and return when that will be reached."""
        now_s = monotonic()
        here_s = self._video_s[-1]
        self._video_s += [here_s, video_s]
        self._clock_s += [now_s, now_s + video_s - here_s]
        return self._clock_s[-1]

    def find_frame(self, time_s: float) -> int:
        """Return the index of the frame that the camera saw at a time. Any thread may ask."""
        clock_s = self._clock_s.copy()
        return int(FRAMES_PER_S * np.interp(time_s, clock_s, self._video_s[: len(clock_s)]))


@contextmanager
def attach_camera(driver: Driver, video: Path, hand: Hand) -> Iterator[dict[str, str]]:
    """Emulate a camera that sees a video, and yield the variables with which to find it."""
    frames = read_frames(video)
    cv2.setNumThreads(1)  # Its idle threads would spin after each of the emulator's frames.
    if driver is Driver.RIG:
        halves = (np.hsplit(frame[..., ::-1], 2) for frame in frames)
        pairs = [(mosaic(left), mosaic(right)) for left, right in halves]
        with PluggedBus(UsbBus()) as usb:
            make_emulated_rig(
                usb.bus, Shape.TWO_DEVICES, lambda _: pairs[hand.find_frame(monotonic())], Sensor()
            ).plug()
            yield usb.environment
        return
    if driver is Driver.ZED:
        mode = Format(b"YUYV", 2880, 1080, 15)
        contents = [cv2.cvtColor(frame, cv2.COLOR_BGR2YUV_YUYV).tobytes() for frame in frames]
    else:
        mode = Format(b"MJPG", 2880, 1080, 60)
        quality = [cv2.IMWRITE_JPEG_QUALITY, 85]
        contents = [cv2.imencode(".jpg", frame, quality)[1].tobytes() for frame in frames]
    camera = Camera((mode,), speed_mbps=5000, has_controls=False)
    camera.expose = lambda time_s, sequence, mode: contents[hand.find_frame(time_s)]
    with VideoBus() as bus:
        bus.plug(camera)
        yield bus.environment


@dataclass(frozen=True, slots=True)
class Operator:
    """The person at a running app, whose log is in `folder`."""

    terminal: Terminal
    folder: Path
    hand: Hand
    cpu_meter: CpuMeter

    def count(self, kind: str) -> int:
        return (self.folder / "log").read_text().count(f'"{kind}"')

    def watch(self, until_s: float, is_done: Callable[[], object] = lambda: False) -> bool:
        """Read the screen until a time, and return whether `is_done` ended that early."""
        while monotonic() < until_s:
            if not read_terminal(self.terminal) and is_done():
                return True
        return False

    def press_keys(self, until_s: float) -> dict[float, float]:
        """Press a key now and then until a time, and return each answer's delay by its press."""
        delays_s = {}
        while (pressed_s := monotonic()) < until_s:
            self.terminal.press(logged_walk.KEY)
            output = b""
            while (
                logged_walk.ANSWER.encode() not in output and monotonic() < pressed_s + LOST_KEY_S
            ):
                output = output[-20:] + read_terminal(self.terminal)
            delays_s[pressed_s] = monotonic() - pressed_s
            self.watch(min(monotonic() + KEY_EVERY_S, until_s))
        return delays_s

    def measure_cpu_s(self) -> dict[Figure, float]:
        """Return the CPU times so far. The emulator is this process's other threads."""
        analysis_s, others_s = self.cpu_meter.read_s()
        emulator_s = process_time() - thread_time()
        return {WORKER_CPU: analysis_s, APP_CPU: others_s, EMULATOR_CPU: emulator_s}

    def is_listed(self) -> bool:
        """Return whether every pass has ended, and every view has its result."""
        has_ended = self.count("PassEnded") == self.count("PassStarted")
        return has_ended and self.count("VerdictReady") == self.count("Saved")

    def circle(self, origin_s: float) -> Loop:
        """Scan the cluster whose pass begins at this time of the video."""
        known = len(read_log(self.folder))
        passes = self.count("PassStarted")
        at_arrival = self.measure_cpu_s()
        self.watch(self.hand.move_to(origin_s + PAN_S + AIM_S))
        self.watch(monotonic() + AIMING_S, lambda: self.count("PassStarted") > passes)

        at_start = self.measure_cpu_s()
        start_s = monotonic()
        end_s = start_s + LOOP_S
        away_s = self.hand.move_to(origin_s + PASS_S - 1 / FRAMES_PER_S)
        key_delays_s = self.press_keys(end_s)
        at_end = self.measure_cpu_s()
        self.watch(away_s)
        if not self.watch(away_s + PATIENCE_S, self.is_listed):
            kept = shutil.copytree(self.folder, mkdtemp(prefix="stalled-"), dirs_exist_ok=True)
            raise AssertionError(f"The list has not come. The logs and the data are in {kept}.")
        self.watch(monotonic() + 1)  # The screen loads the check.

        log = read_log(self.folder)[known:]
        previews_s = [at_s for at_s in list_times_s(log, "Analyzed") if start_s < at_s < end_s]
        views_s = list_times_s(log, "Saved")
        assert views_s, "No pass has started."
        ends = [event for event in log if event["kind"] == "PassEnded"]
        results_s = list_times_s(log, "VerdictReady")
        listed_s = max(results_s[-1], ends[-1]["at_s"])
        figures = {
            PREVIEW: 1000 * LOOP_S / len(previews_s),
            GAP: np.diff([start_s, *previews_s, end_s]).max(),
            SPREAD: measure_spread_deg([at_s - start_s for at_s in views_s]),
            WORKER_CPU: (self.measure_cpu_s()[WORKER_CPU] - at_arrival[WORKER_CPU]) / len(views_s),
            APP_CPU: at_end[APP_CPU] - at_start[APP_CPU],
            EMULATOR_CPU: at_end[EMULATOR_CPU] - at_start[EMULATOR_CPU],
            LIST: listed_s - end_s,
            BUSY: measure_busy_s(views_s, [*results_s[:-1], listed_s]),
        }
        is_whole = len(ends) == 1 and ends[0]["is_complete"] and ends[0]["views"] >= MIN_VIEWS
        during_pass_s = [delay for at_s, delay in key_delays_s.items() if at_s <= ends[-1]["at_s"]]
        pictures = sum(start_s < at_s < end_s for at_s in list_times_s(log, "Picture"))
        return Loop(figures, is_whole, during_pass_s, 1000 * LOOP_S / max(pictures, 1))


def measure_busy_s(views_s: list[float], results_s: list[float]) -> float:
    """Return how long any view was waiting, given when each was taken and had its result."""
    starts_s = np.maximum(views_s, [-math.inf, *results_s[:-1]])
    return float(np.sum(results_s - starts_s))


def measure_spread_deg(views_s: list[float]) -> float:
    """Return how far the oval gets from the nearest view, given their times in the loop."""
    path_deg = draw_oval_deg()
    views_deg = np.array([follow_path_deg(path_deg, at_s / LOOP_S) for at_s in views_s])
    return float(np.linalg.norm(path_deg[:, None] - views_deg, axis=2).min(axis=1).max())


def walk_visit(
    driver: Driver, checkout: Checkout, style: ImageStyle, folder: Path, index: int
) -> list[Loop]:
    """Start the app on the data in a folder, and walk the loops of one of the demo's visits."""
    (folder / "log").write_text("")
    hand = Hand()
    command = "-m", logged_walk.__name__, folder, str(index), style
    with (
        attach_camera(driver, VISITS[index].video, hand) as variables,
        checkout.start_in_terminal(*command, variables=variables | TERMINAL_VARIABLES) as terminal,
    ):
        operator = Operator(terminal, folder, hand, CpuMeter(terminal.pid))
        for kind in ("READY", "Analyzed"):
            assert operator.watch(monotonic() + PATIENCE_S, partial(operator.count, kind)), kind
        operator.watch(monotonic() + 1)
        return [operator.circle(number * PASS_S) for number in range(len(VISITS[index].tag_ids))]


def walk_block(driver: Driver, checkout: Checkout, style: ImageStyle) -> list[Loop]:
    """Walk the four loops of both visits."""
    loops = []
    with TemporaryDirectory() as folder:
        for index in range(len(VISITS)):
            loops += walk_visit(driver, checkout, style, Path(folder), index)
    return loops


def compare_loops(name: str, loops: list[Loop], base_loops: list[Loop]) -> Iterator[Outcome]:
    """Yield one camera's figures, which are medians over its loops, with their limits."""

    def summarize_keys_ms(some: list[Loop]) -> list[float]:
        delays_s = [delay_s for loop in some for delay_s in loop.key_delays_s]
        return [1000 * quantiles(delays_s, n=20)[-1]]

    outcomes = compare_runs([loop.figures for loop in loops], [loop.figures for loop in base_loops])
    outcomes.append(Outcome(KEY_PRESS, summarize_keys_ms(loops), summarize_keys_ms(base_loops)))
    for outcome in outcomes:
        named = replace(outcome.figure, name=f"{name}: {outcome.figure.name}")
        max_ratio = math.inf if outcome.figure in UNLIMITED else outcome.max_ratio
        yield replace(outcome, figure=named, max_ratio=max_ratio)


def compare_styles(driver: Driver, walks: Walks) -> Iterator[Outcome]:
    """Yield the figures of one camera in both kinds of terminal."""
    yield from compare_loops(driver, walks.sixel, walks.base)
    yield from compare_loops(f"{driver}, plain", walks.plain, walks.base)
    picture = replace(PICTURE, name=f"{driver}, plain: {PICTURE.name}")
    yield Outcome(picture, [loop.picture_ms for loop in walks.plain])


def walk_by_turns(driver: Driver, base: Checkout, run_count: int) -> Walks:
    """Walk with one camera, with the base and with this checkout by turns.

    A longest gap or a 95th percentile of a dozen loops can be 30% off by chance. While a figure
    fails, more rounds are therefore walked, and the loops of all rounds count.
    """

    def walk_with_each_style(checkout: Checkout) -> list[list[Loop]]:
        styles = [ImageStyle.SIXEL] if checkout is base else [ImageStyle.SIXEL, ImageStyle.BLOCKS]
        return [walk_block(driver, checkout, style) for style in styles]

    walks = Walks()
    for _ in range(MAX_ROUNDS):
        runs, base_runs = run_by_turns(walk_with_each_style, base, run_count)
        for (sixel, plain), (base_loops,) in zip(runs, base_runs, strict=True):
            walks.sixel += sixel
            walks.plain += plain
            walks.base += base_loops
        failed = [outcome for outcome in compare_styles(driver, walks) if not outcome.has_passed]
        if not failed:
            break
        for outcome in failed:
            sys.stderr.write(f"After {len(walks.base)} loops: {outcome.format_line()}\n")
    return walks


def compare_with(base: Checkout, run_count: int, drivers: Sequence[Driver]) -> Iterator[Outcome]:
    """Yield the figures of each camera, and then the share of broken loops of all."""
    all_sixel = []
    all_plain = []
    for driver in drivers:
        walks = walk_by_turns(driver, base, run_count)
        yield from compare_styles(driver, walks)
        kinds = walks.sixel, walks.plain, walks.base
        whole = [sum(loop.is_whole for loop in loops) for loops in kinds]
        sys.stderr.write(f"{driver}: of {len(walks.sixel)} loops, these are whole: {whole}")
        sys.stderr.write(" with sixel, in a plain terminal, and in the base.\n")
        all_sixel += walks.sixel
        all_plain += walks.plain
    for figure, loops in (BROKEN, all_sixel), (BROKEN_PLAIN, all_plain):
        yield Outcome(figure, [100 * sum(not loop.is_whole for loop in loops) / len(loops)])
