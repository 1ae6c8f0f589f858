"""Time the app on a farm's season of 10 blocks, 70 clusters, 4 visits and 5 views (`make bench`).

The results are synthetic and the images tiny, because neither is read to open a season. The app is
the real command in a terminal, so the first screen includes starting Python.

Each version builds its season and drives its app with its own copy of this file. So `make_season`,
`measure` and the figures must keep their names.
"""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter

from msgspec.structs import replace as replace_event
from support.factories.clusters import later, made_scan, ring
from support.factories.results import encoded
from support.terminals import ESCAPE, Terminal
from support.walks.stored import raw_pair, small_store

from benchmarks.checkouts import CURRENT, Checkout, measure_by_turns
from benchmarks.figures import Figure, Outcome, Run
from fieldcam.storage.journal import events
from fieldcam.storage.store.store import Store, now
from fieldcam.types import EntryId
from fieldcam.workflows.walk.setup import to_visit_date

BLOCKS, TAGS, DAYS, ORBITS_DEG = 10, range(100, 170), (12, 8, 4, 0), (-40, -20, 0, 20, 40)
"""The days count back from the app's current visit date, so that it resumes the last visit."""
FIRST_SCREEN = Figure("first screen of a farm's season", goal=1.0)
NEXT_CLUSTER = Figure("key press to the next cluster", "ms")
FORECAST = Figure("forecast of a block", goal=1.0)
STEPS = 15
F5 = "\x1b[15~"
APP = """
from runpy import run_module
from fieldcam.camera import discovery
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
discovery.check_camera_present = lambda data: None
WalkScreen.key_f5 = lambda screen: screen.action_step(1)
run_module("fieldcam", run_name="__main__")
"""
"""The app, with a key for Next tag. It opens on the walk only if a camera seems to be attached."""
MAKE_SEASON = """
import pathlib, sys
from benchmarks.farm_season import make_season
make_season(pathlib.Path(sys.argv[1]))
"""
MEASURE = """
import json, pathlib, sys
from benchmarks.checkouts import CURRENT
from benchmarks.farm_season import measure
run = measure(CURRENT, pathlib.Path(sys.argv[1]))
print(json.dumps({figure.name: value for figure, value in run.items()}))
"""

View = tuple[events.Captured, events.Analyzed]


def make_views(store: Store) -> dict[int, list[View]]:
    """Store one cluster's files, and return each day's events, which all clusters then repeat."""
    block, spheres, views = store.ensure_block(events.BlockCreated("Sample")), ring(), {}
    visit = store.ensure_visit(block, to_visit_date(now()))
    for day in DAYS:
        own = views[day] = list[View]()
        for view in made_scan(day, spheres := later(spheres), *ORBITS_DEG).views:
            key = store.save(raw_pair(day * 10 + len(own)), visit, view=len(own) + 1).key
            analyzed = store.save_result(key, encoded(view.result), 400.0)
            own.append((store.load_capture(key).taken, analyzed))
    return views


def add_scan(store: Store, visit: EntryId, tag_id: int, views: list[View]) -> None:
    """Store the entries that a walk leaves for one cluster."""
    store.append(events.Moved(visit, tag_id))
    for taken, analyzed in views:
        key = store.append(replace_event(taken, visit=visit, tag_expected=tag_id))
        store.append(replace_event(analyzed, capture=key, tag_read=tag_id))


def make_season(data: Path) -> None:
    """Store the season, and leave the walk in the last block."""
    with small_store(data) as store:
        store.operator, views = "Ana", make_views(store)
        store.append(events.SignedIn())
        for number in range(BLOCKS):
            block = store.ensure_block(events.BlockCreated(f"Block{number}"))
            store.append(*(events.TagAssigned(block, tag, str(tag // 7)) for tag in TAGS))
            for day in DAYS:
                visit = store.ensure_visit(block, to_visit_date(now()) - timedelta(day))
                for tag_id in TAGS:
                    store.transact(add_scan, store, visit, tag_id, views[day])
        store.append(events.WalkOpened(block, visit))


def time_until(terminal: Terminal, text: str, started_s: float) -> float:
    while text not in ESCAPE.sub("", terminal.seen):
        assert perf_counter() - started_s < 30, ESCAPE.sub("", terminal.seen)[-2000:]
        terminal.read_output(0.5)
    return perf_counter() - started_s


def measure(checkout: Checkout, data: Path) -> Run:
    """Return the times of opening the season, of walking on and of a forecast."""
    with small_store(data) as store:
        store.append(events.Moved(list(store.choose_season(None).days)[-1], TAGS[0]))
    os.environ["FIELDCAM_IMAGES"] = "blocks"  # This terminal would not answer the app's query.
    os.environ["XDG_CONFIG_HOME"] = str(data.with_name("config"))
    steps_s = []
    started_s = perf_counter()
    with checkout.start_in_terminal("-c", APP, "--data", data) as terminal:
        first_s = time_until(terminal, f"Tag {TAGS[0]}", started_s)
        terminal.read_for(5.0)
        for tag_id in TAGS[1 : 1 + STEPS]:
            terminal.forget()
            started_s = perf_counter()
            terminal.press(F5)
            steps_s.append(time_until(terminal, f"Tag {tag_id}", started_s))
            terminal.read_for(0.3)
    # One second of work varies by half on a shared computer, and its best time hardly does.
    forecasts_s = [float(checkout.run_workload("time_forecast", data)) for _ in range(4)]
    return {
        FIRST_SCREEN: first_s,
        NEXT_CLUSTER: 1000 * median(steps_s),
        FORECAST: min(forecasts_s),
    }


def compare_with(base: Checkout, run_count: int) -> list[Outcome]:
    """Let the base and this checkout each build a season, and measure them by turns."""

    def build_season(checkout: Checkout) -> None:
        checkout.run_python("-c", MAKE_SEASON, seasons[checkout])
        checkout.run_workload("build_tables", seasons[checkout])

    def measure_season(checkout: Checkout) -> Run:
        values = json.loads(checkout.run_python("-c", MEASURE, seasons[checkout]))
        return {figure: values[figure.name] for figure in (FIRST_SCREEN, NEXT_CLUSTER, FORECAST)}

    with TemporaryDirectory(prefix="farm-") as folder, ThreadPoolExecutor() as pool:
        seasons = {base: Path(folder) / "base", CURRENT: Path(folder) / "current"}
        for build in [pool.submit(build_season, checkout) for checkout in seasons]:
            build.result()
        return measure_by_turns(measure_season, base, run_count)
