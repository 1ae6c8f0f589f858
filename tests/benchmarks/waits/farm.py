"""Build a farm's data folder from the demo's photos: `python farm.py DEMO FOLDER BLOCKS`.

A block has 70 clusters on five trees, three visits and eight views of each. The photos and results
are the demo's, and each view also has one tiny file of its own, so that a sync has as many to copy.

The base commit runs this file too, so it may use only what both versions have.
"""

import sys
from dataclasses import replace
from datetime import timedelta
from itertools import count
from pathlib import Path
from shutil import copytree

from msgspec import structs

from fieldcam.storage.journal import events
from fieldcam.storage.store.captures import save_file
from fieldcam.storage.store.store import now, open_read_only, open_store
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import DataKind, Setting
from fieldcam.workflows.walk.setup import to_visit_date

TAGS = range(100, 170)
CLUSTERS_PER_TREE = 14
DAYS_AGO = 8, 4, 0
VIEWS = 8
_serials = count()


def load_loops(demo):
    """Return the views of the demo's two clusters for each visit. The first is used twice."""
    with open_read_only(demo) as source:
        season = source.choose_season(None)
    first, second = season.visits
    return [
        [season.get_scan(tag_id, day).captures[-VIEWS:] for day in (first, first, second)]
        for tag_id in season.route[:2]
    ]


def add_loop(store, block, visit, tag_id, views):
    store.append(events.Moved(visit, tag_id))
    pass_id = next(_serials)
    keys = []
    for number, view in enumerate(views, 1):
        content = b"P5 8 1 255\n" + next(_serials).to_bytes(8)
        taken = structs.replace(
            view.taken,
            visit=visit,
            right=save_file(store.objects, content, ".pgm"),
            exposure=replace(view.taken.exposure, simulated=False),
            tag_expected=tag_id,
            view=number,
            pass_id=pass_id,
            retake_of=None,
            requested_at=None,
            tree=None,
        )
        keys.append(store.append(taken))
        store.append(structs.replace(view.result, capture=keys[-1], tag_read=tag_id))
    store.append(events.PassRecorded(block, tuple(keys), True))


def add_block(store, name, loops):
    today = to_visit_date(now())
    block = store.append(events.BlockCreated(name, "Home", "Gala", today.year))
    trees = {tag_id: str(1 + index // CLUSTERS_PER_TREE) for index, tag_id in enumerate(TAGS)}
    store.append(*(events.TagAssigned(block, tag_id, tree) for tag_id, tree in trees.items()))
    store.append(
        events.SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, 70),
        events.SettingChanged(block, Setting.TARGET_FRUIT_PER_TREE, 100),
    )
    for index, days_ago in enumerate(DAYS_AGO):
        visit = store.append(events.VisitStarted(block, today - timedelta(days_ago)))
        for tag_id in TAGS:
            store.transact(add_loop, store, block, visit, tag_id, loops[tag_id % 2][index])
    store.append(events.WalkOpened(block, visit))


def build_farm(demo, folder, block_count):
    loops = load_loops(demo)
    with open_store(folder, DataKind.FIELD) as store:
        copytree(demo / "objects", folder / "objects", dirs_exist_ok=True)
        store.operator = "Ana"
        store.append(events.SignedIn())
        for number in range(block_count):
            add_block(store, f"Block{number}", loops)
        update_tables(store)


if __name__ == "__main__":
    build_farm(Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]))
