"""A stored, untagged block that was walked twice."""

from datetime import timedelta
from pathlib import Path

import numpy as np
from benchmarks.size_coverage import walked

from fieldcam.growth.untagged import SizeSample
from fieldcam.simulator.plan import BlockPlan, Variety
from fieldcam.store.captures import build_result_row
from fieldcam.store.rows.annotations import Decision
from fieldcam.store.rows.orchard import Block, BlockSetting
from fieldcam.store.store import Store
from fieldcam.types import FIRST_UNTAGGED_ID, Action, EntryId, Expectation, Setting
from support.factories.results import encoded, made_fruitlet, make_analysis_result
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

DAYS = (3, 12)
CLUSTERS = 24
NAME = "Free"


def untagged_block(store: Store) -> EntryId:
    block = store.ensure_block(Block(NAME))
    store.append(BlockSetting(block, Setting.WITHOUT_TAGS, 1))
    return block


def untagged_field(folder: Path) -> Path:
    """Create a data folder with block Free, with CLUSTERS different clusters per walk."""
    variety = Variety(mean_diameter_mm=8.0, persist_fraction=0.4, elongation=1.08)
    with small_store(folder) as store:
        made, block = StoredWalk(store), untagged_block(store)
        for place, day in enumerate(DAYS):
            sample = walked(BlockPlan.plan(place, CLUSTERS, variety), day, place)
            store.transact(_keep, made, block, sample, FIRST_UNTAGGED_ID * (place + 1), day)
    return folder


def _keep(made: StoredWalk, block: EntryId, sample: SizeSample, first: int, day: int) -> None:
    visit = made.store.ensure_visit(block, FIRST_DAY + timedelta(days=day))
    for number, cluster in enumerate(sample.clusters, start=first + 1):
        fruitlets = [
            made_fruitlet(n, (100.0 + 30 * n, 100.0), float(np.round(mm, 2)))
            for n, mm in enumerate(cluster.diameters_mm)
        ]
        result = make_analysis_result(fruitlets, tag=None, expectation=Expectation(number))
        capture = made.take(visit, number).key
        row = build_result_row(capture, encoded(result), 400.0)
        made.store.append(row, Decision(capture, Action.ACCEPT))
