"""Time to open the Growth screen on a large block (`make run-benchmark SCRIPT=growth_speed`).

The block consists of synthetic results derived from the simulated orchard's ground truth, without
images.
"""

import argparse
import os
import sys
import tempfile
from datetime import timedelta
from pathlib import Path
from time import perf_counter, process_time

from export.simulator.capture import FIRST_DAY
from export.simulator.plan import BlockPlan
from export.simulator.sketch import SketchedVisit, sketch_visits
from fieldcam.dataset.forecast import forecast_block_cached
from fieldcam.store.captures import build_result_row, get_camera_metadata
from fieldcam.store.rows.annotations import Decision
from fieldcam.store.rows.base import Draft, new_id
from fieldcam.store.rows.orchard import Block, Cluster
from fieldcam.store.rows.walk import Capture
from fieldcam.store.store import Store, open_store
from fieldcam.types import Action, DataKind, EntryId
from fieldcam.types.serialization import parse_result

SEED, DAYS_APART = 5, 2


def made_block(store: Store, trees: int, visits: int) -> EntryId:
    """Create a block with one tagged cluster on each tree."""
    plan = BlockPlan.plan(SEED, trees)
    block = store.ensure_block(Block("Large"))
    days = range(0, visits * DAYS_APART, DAYS_APART)
    for index, cluster in enumerate(plan.clusters):
        tree = store.ensure_tree(block, str(index + 1))
        store.append(Cluster(block, cluster.tag_id, tree))
        wanted = [SketchedVisit(day, cluster.tag_id) for day in days]
        for day, sketch in zip(days, sketch_visits(plan, index, wanted), strict=True):
            visit = store.ensure_visit(block, (FIRST_DAY + timedelta(days=day)).date())
            key = new_id()
            capture = Capture(
                visit=visit,
                tag_expected=cluster.tag_id,
                view=1,
                retake_of=None,
                left_file=f"{key}-left.pgm",
                right_file=f"{key}-right.pgm",
                left_bytes=0,
                right_bytes=0,
                **get_camera_metadata(sketch.raw),
            )
            read = build_result_row(key, parse_result(sketch.text), 0.0)
            store.append(Draft(capture, key), read, Decision(key, Action.ACCEPT))
    return block


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trees", type=int, default=100)
    parser.add_argument("--visits", type=int, default=7)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="growth-") as folder:
        os.environ["XDG_CACHE_HOME"] = str(Path(folder, "cache"))
        with open_store(Path(folder, "data"), DataKind.SIMULATED) as store:
            block = store.transact(made_block, store, arguments.trees, arguments.visits)
            _say("| Growth opens | s | of the processor |\n| --- | ---: | ---: |")
            for known in ("with a cold cache", "with a warm cache"):
                started, computed = perf_counter(), process_time()
                forecast_block_cached(
                    store.database, block, {}, None, lambda cluster, done, of: True
                )
                took_s, own_s = perf_counter() - started, process_time() - computed
                _say(f"| {known} | {took_s:.1f} | {own_s:.1f} |")


def _say(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    main()
