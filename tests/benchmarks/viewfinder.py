"""Measure the viewfinder on the demo's walk, with a small client in place of a browser.

The demo runs with and without a client by turns, in a terminal without graphics. There, every
picture is extra work. A shared machine's speed can change by half between two runs, so their CPU
times are divided by those of the analysis, which gets the same photos in both.
"""

import asyncio
import json
import math
import os
import re
import sys
from bisect import bisect
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from time import monotonic

import numpy as np
from support.terminals import Terminal

from benchmarks.checkouts import CURRENT
from benchmarks.demo_walk import PATIENCE_S, CpuMeter, Log, read_log, read_terminal
from benchmarks.figures import Figure, Run
from benchmarks.workloads import log_events
from fieldcam.ui.demo.app import HOLD_S, DemoApp, DemoRun, run_demo
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.web.addresses import LOOPBACK, ListenAddress

FRAMES = Figure("frames that do not reach the page", "%", limit=10)
SURPLUS = Figure("frames that the page got beyond those shown", "", limit=0)
LATENCY = Figure("change of the band to the page, 95th percentile", "ms", limit=200)
DATA = Figure("data during the largest loop", "Mbit/s", limit=4)
CPU = Figure("CPU time with a client against without", "", limit=1.1)
RAW_CPU = Figure("the same without the correction for the machine's speed", "")
"""The correction also hides any slowdown of the analysis that the client causes."""


@dataclass(frozen=True, slots=True)
class WalkedDemo:
    """The measurements of one run of the demo."""

    total_cpu_s: float
    analysis_cpu_s: float
    app_log: Log
    client_log: Log


def run_logged_demo(folder: Path, is_served: bool) -> None:
    """Run the demo, and log each new frame and headline of its Walk screen."""
    start = DemoRun.start_walk
    refresh = DemoApp._refresh_viewfinder  # noqa: SLF001
    latest: dict[str, object] = {}

    def log_view(app: DemoApp) -> None:
        if isinstance(app.screen, WalkScreen) and (view := app.screen.view):
            headline = view.band.headline
            live = view.live if app.screen.check_view is None else None  # A check replaces it.
            for kind, value in ("shown", live and live.key), ("band", headline):
                if value is not None and latest.get(kind) != value:
                    latest[kind] = value
                    line = json.dumps({"kind": kind, "at_s": monotonic(), "headline": headline})
                    with (folder / "log").open("a") as file:
                        file.write(f"{line}\n")
        refresh(app)

    os.environ.update(FIELDCAM_IMAGES="blocks", TERM="xterm-256color", XDG_STATE_HOME=str(folder))
    DemoApp._refresh_viewfinder = log_view  # type: ignore[method-assign, assignment]  # noqa: SLF001
    DemoRun.start_walk = lambda run, hear: start(run, log_events(folder / "log", hear))
    run_demo(folder / "data", folder, viewfinder=ListenAddress(LOOPBACK, 0) if is_served else None)


async def watch_page(link: str) -> Log:
    """Receive updates and load their pictures until the app quits, and return their times."""
    from support.viewfinder import pair_client

    updates: Log = []
    loads: dict[str, asyncio.Task[None]] = {}

    async def load(name: str) -> None:
        jpeg = await (await page.session.get(f"/pictures/{name}")).read()
        page.received_bytes += len(jpeg)

    async with pair_client(link) as page:
        with suppress(ConnectionError):
            while content := await page.receive():
                totals = {"frames": page.frames, "bytes": page.received_bytes}
                updates.append({"at_s": monotonic(), "headline": content.headline, **totals})
                close_ups = [picture for row in content.rows for picture in row.pictures]
                for picture in *content.photos, *close_ups:
                    if picture.name not in loads:
                        loads[picture.name] = asyncio.create_task(load(picture.name))
    return updates


def wait_for_forecast(terminal: Terminal) -> float:
    """Quit the demo at its forecast, and return the CPU seconds of both visits' analysis."""
    end_s = monotonic() + PATIENCE_S
    tail = ""
    checked_s = 0.0
    cpu_meter = CpuMeter(terminal.pid)
    while "Crop load" not in tail:
        assert monotonic() < end_s, "The demo has stalled."
        tail = tail[-20:] + read_terminal(terminal).decode(errors="replace")
        # The demo holds each list for `HOLD_S`, so a worker is read again after its last view.
        if monotonic() - checked_s > HOLD_S / 2:
            checked_s = monotonic()
            cpu_meter.read_s()
    analysis_s, _ = cpu_meter.read_s()
    terminal.press("\x11")
    assert terminal.ended() == 0
    return analysis_s


async def watch_demo(terminal: Terminal) -> tuple[Log, float]:
    terminal.wait_for("\n")
    (link, *_) = re.findall(r"http://\S+", terminal.seen)
    ending = asyncio.to_thread(wait_for_forecast, terminal)
    return await asyncio.gather(watch_page(link), ending)


def walk_demo(has_client: bool) -> WalkedDemo:
    """Run the demo up to its forecast, with or without a client on the viewfinder."""
    before = os.times()
    updates: Log = []
    with TemporaryDirectory() as folder:
        command = ["-m", "benchmarks.viewfinder", folder]
        command += ["--served"] * has_client
        with CURRENT.start_in_terminal(*command) as terminal:
            if has_client:
                updates, analysis_s = asyncio.run(watch_demo(terminal))
            else:
                analysis_s = wait_for_forecast(terminal)
        log = read_log(Path(folder))
    after = os.times()
    user_s = after.children_user - before.children_user
    system_s = after.children_system - before.children_system
    return WalkedDemo(user_s + system_s, analysis_s, log, updates)


def compute_figures(log: Log, updates: Log) -> dict[Figure, float]:
    """Compare what the app showed with what the client received."""
    received_s = [update["at_s"] for update in updates]
    bands = [event for event in log if event["kind"] == "band"]
    delays_s = []
    for band in bands:
        # A band that was replaced before it was sent counts until its successor arrives.
        arrived_s = math.inf
        for update in updates[bisect(received_s, band["at_s"]) :]:
            since = [other for other in bands if band["at_s"] <= other["at_s"] <= update["at_s"]]
            if any(other["headline"] == update["headline"] for other in since):
                arrived_s = update["at_s"]
                break
        delays_s.append(arrived_s - band["at_s"])
    starts_s = [event["at_s"] for event in log if event["kind"] == "PassStarted"]
    ends_s = [event["at_s"] for event in log if event["kind"] == "PassEnded"]
    total_bytes = [update["bytes"] for update in updates]
    loop_bytes = np.diff(np.interp([starts_s, ends_s], received_s, total_bytes), axis=0)
    shown = sum(event["kind"] == "shown" for event in log)
    received = updates[-1]["frames"]
    return {
        FRAMES: 100 - 100 * received / shown,
        SURPLUS: max(received - shown, 0),
        LATENCY: 1000 * float(np.quantile(delays_s, 0.95, method="inverted_cdf")),
        DATA: float(np.max(8e-6 * loop_bytes / np.subtract(ends_s, starts_s))),
    }


def measure_page() -> Run:
    """Walk the demo once without and once with a client."""
    alone = walk_demo(has_client=False)
    watched = walk_demo(has_client=True)
    raw_ratio = watched.total_cpu_s / alone.total_cpu_s
    slowdown = watched.analysis_cpu_s / alone.analysis_cpu_s
    figures = compute_figures(watched.app_log, watched.client_log)
    return figures | {CPU: raw_ratio / slowdown, RAW_CPU: raw_ratio}


if __name__ == "__main__":
    run_logged_demo(Path(sys.argv[1]), "--served" in sys.argv)
