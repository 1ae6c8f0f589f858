"""Time the app on a farm's season of 10 blocks, 70 clusters, 4 visits and 5 views (`make bench`).

The results are synthetic and the images tiny, because neither is read to open a season. The app is
the real command in a terminal, so the first screen includes starting Python.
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
from fieldcam._util.atomic import write_durably
from fieldcam.storage.journal import events
from fieldcam.storage.store.folder import MARKER_NAME
from fieldcam.storage.store.store import Store, now
from fieldcam.types import EntryId
from fieldcam.workflows.walk.setup import to_visit_date

BLOCKS, TAGS, DAYS, ORBITS_DEG = 10, range(100, 170), (12, 8, 4, 0), (-40, -20, 0, 20, 40)
"""The days count back from the app's current visit date, so that it resumes the last visit."""
FIRST_SCREEN = Figure("first screen of a farm's season", goal=1.0)
NEXT_CLUSTER = Figure("key press to the next cluster", "ms")
FORECAST = Figure("forecast of a block", goal=1.0)
STEPS = 15
NEXT_KEY, NEXT_KEY_CODE = "f5", "\x1b[15~"
"""A key that neither version uses, and what a terminal sends for it."""
APP_WITH_CAMERA = """
from runpy import run_module
from fieldcam.camera import discovery
discovery.check_camera_present = lambda data: None
run_module("fieldcam", run_name="__main__")
"""
"""The app opens on the walk only if a camera seems to be attached."""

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


def restore_old_format(data: Path) -> None:
    """Let the base open a folder that this version has written. All of its events are old ones."""
    marker = json.loads((data / MARKER_NAME).read_bytes())
    (data / MARKER_NAME).write_text(json.dumps(marker | {"schema": 3}))


def time_until(terminal: Terminal, text: str, started_s: float) -> float:
    while text not in ESCAPE.sub("", terminal.seen):
        assert perf_counter() - started_s < 30, ESCAPE.sub("", terminal.seen)[-2000:]
        terminal.read_output(0.5)
    return perf_counter() - started_s


def measure(checkout: Checkout, data: Path) -> Run:
    """Return the times of opening the season, of walking on and of a forecast."""
    with small_store(data) as store:
        store.append(events.Moved(list(store.choose_season(None).days)[-1], TAGS[0]))
    if checkout is not CURRENT:
        restore_old_format(data)
    os.environ["FIELDCAM_IMAGES"] = "blocks"  # This terminal would not answer the app's query.
    config = data.with_name("config")
    os.environ["XDG_CONFIG_HOME"] = str(config)
    write_durably(config / "fieldcam/keys.toml", f'next_tag = "{NEXT_KEY}"'.encode())
    steps_s = []
    started_s = perf_counter()
    with checkout.start_in_terminal("-c", APP_WITH_CAMERA, "--data", data) as terminal:
        first_s = time_until(terminal, f"Tag {TAGS[0]}", started_s)
        terminal.read_for(5.0)
        for tag_id in TAGS[1 : 1 + STEPS]:
            terminal.forget()
            started_s = perf_counter()
            terminal.press(NEXT_KEY_CODE)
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
    """Give the base and this checkout the same season each, and measure them by turns."""
    with TemporaryDirectory(prefix="farm-") as folder, ThreadPoolExecutor() as pool:
        seasons = {base: Path(folder) / "base", CURRENT: Path(folder) / "current"}
        builds = []
        for checkout, data in seasons.items():
            make_season(data)
            restore_old_format(data)
            builds.append(pool.submit(checkout.run_workload, "build_tables", data))
        for build in builds:
            build.result()
        return measure_by_turns(
            lambda checkout: measure(checkout, seasons[checkout]), base, run_count
        )
