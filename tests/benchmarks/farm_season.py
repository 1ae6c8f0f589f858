"""Time the app on a farm's season of 10 blocks, 70 clusters, 4 visits and 5 views (`make bench`).

The results are synthetic and the images tiny, because neither is read to open a season. The app is
the real command in a terminal, so the first screen includes starting Python.
"""

import os
import sys
from compileall import compile_dir
from datetime import date, timedelta
from functools import partial
from pathlib import Path
from statistics import quantiles
from tempfile import TemporaryDirectory
from time import perf_counter

from msgspec.structs import replace as replace_event
from support.factories.clusters import later, made_scan, ring
from support.factories.results import encoded
from support.terminals import ESCAPE, Terminal
from support.walks.stored import forget_caches, raw_pair, small_store

import fieldcam
from benchmarks.apps import give_right_arrow_to_next_tag
from benchmarks.records import measure_pace_s, report
from fieldcam.commands.scans import to_pixel
from fieldcam.dataset.forecast import forecast_block
from fieldcam.journal import events
from fieldcam.store.store import Store, open_read_only
from fieldcam.store.tables import update_tables
from fieldcam.types import Action, EntryId

BLOCKS, TAGS, DAYS, ORBITS_DEG = 10, range(100, 170), (12, 8, 4, 0), (-40, -20, 0, 20, 40)
"""The days count back from today, so that the app resumes the last visit."""
RIGHT = "\x1b[C"

View = tuple[events.Captured, events.Analyzed, list[tuple[events.Pixel, int]]]


def make_views(store: Store) -> dict[int, list[View]]:
    """Store one cluster's files, and return each day's events, which all clusters then repeat."""
    block, spheres, views = store.ensure_block(events.BlockCreated("Sample")), ring(), {}
    visit = store.ensure_visit(block, date.today())
    for day in DAYS:
        own = views[day] = list[View]()
        for view in made_scan(day, spheres := later(spheres), *ORBITS_DEG).views:
            key = store.save(raw_pair(day * 10 + len(own)), visit, view=len(own) + 1).key
            analyzed = store.save_result(key, encoded(view.result), 400.0)
            places = [(to_pixel(each.center_px), each.id + 1) for each in view.fruitlets]
            own.append((store.load_capture(key).taken, analyzed, places))
    return views


def add_scan(store: Store, visit: EntryId, tag_id: int, views: list[View]) -> None:
    """Store the entries that a walk leaves for one cluster."""
    store.append(events.Moved(visit, tag_id))
    decisions, numbers = [], list[events.Event]()
    for taken, analyzed, places in views:
        key = store.append(replace_event(taken, visit=visit, tag_expected=tag_id))
        store.append(replace_event(analyzed, capture=key, tag_read=tag_id))
        decisions.append(events.Decided(key, Action.ACCEPT))
        numbers += (events.Numbered(key, at_px, tag_id, number) for at_px, number in places)
    store.append(*decisions, *numbers)


def make_season(data: Path) -> None:
    """Store the season with its tables, and leave the walk in the last block."""
    with small_store(data) as store:
        store.operator, views = "Ana", make_views(store)
        store.append(events.SignedIn())
        for number in range(BLOCKS):
            block = store.ensure_block(events.BlockCreated(f"Block{number}"))
            store.append(*(events.TagAssigned(block, tag, str(tag // 7)) for tag in TAGS))
            for day in DAYS:
                visit = store.ensure_visit(block, date.today() - timedelta(day))
                for tag_id in TAGS:
                    store.transact(add_scan, store, visit, tag_id, views[day])
        store.append(events.WalkOpened(block, visit))
        update_tables(store)


def time_until(terminal: Terminal, text: str, started_s: float) -> float:
    while text not in ESCAPE.sub("", terminal.seen):
        assert perf_counter() - started_s < 30, ESCAPE.sub("", terminal.seen)[-2000:]
        terminal.read_output(0.5)
    return perf_counter() - started_s


def measure(data: Path) -> dict[str, float]:
    """Return the times of opening the season, of walking on and of a forecast."""
    with small_store(data) as store:
        store.append(events.Moved(list(store.choose_season(None).days)[-1], TAGS[0]))
    compile_dir(Path(fieldcam.__file__).parent, quiet=1)  # An installed package has its bytecode.
    command = [sys.executable, "-m", "fieldcam", "--data", str(data)]
    os.environ["FIELDCAM_IMAGES"] = "blocks"  # This terminal would not answer the app's query.
    give_right_arrow_to_next_tag(data)
    started_s, answers_s, keys_s = perf_counter(), [], []
    with Terminal(partial(os.execv, sys.executable, command), (120, 36)) as terminal:
        first_s = time_until(terminal, f"Tag {TAGS[0]}", started_s)
        terminal.read_for(5.0)
        for tag_id in TAGS[1:]:
            terminal.forget()
            started_s = perf_counter()
            terminal.press(RIGHT)
            answers_s.append(time_until(terminal, f"At tag {tag_id}", started_s))
            keys_s.append(time_until(terminal, f"Tag {tag_id}", started_s))
            terminal.read_for(0.3)
    forget_caches()
    with open_read_only(data) as store:
        started_s = perf_counter()
        forecast_block(store.choose_season(f"Block{BLOCKS - 1}"))
    forecast_s = perf_counter() - started_s
    return {
        "first screen of a farm's season": first_s,
        "key press to its answer, 95th percentile": 1000 * quantiles(answers_s, n=20)[-1],
        "key press to the next cluster, 95th percentile, ms": 1000 * quantiles(keys_s, n=20)[-1],
        "forecast of a block": forecast_s,
    }


def main() -> None:
    """Print the times, and fail if one is over its limit. A folder argument keeps the season."""
    with TemporaryDirectory(prefix="farm-") as folder:
        if not (data := Path(sys.argv[1] if sys.argv[1:] else folder) / "data").exists():
            make_season(data)
        pace_s = measure_pace_s()
        figures = measure(data)
    sys.exit(not report(figures, max(pace_s, measure_pace_s())))


if __name__ == "__main__":
    main()
