"""Measure how often a scan follows the right cluster among close neighbors.

`python -m export evaluate-crowding --seed N` scans simulated clusters whose neighboring spurs are
60 to 90 mm away and whose tag hangs on any side. A scan is right if most of the fruitlets that it
found belong to the tagged cluster.
"""

import argparse
from collections import Counter
from collections.abc import Iterator, Sequence

from export.data.render_sweeps import DAYS, YOUNG_FRUIT
from export.evaluate.study import find_majority_name
from export.evaluate.study_captures import identify_detections, scan_cluster, to_study_date
from export.simulator import BlockPlan
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import DetectionRef

SHARP_MM = 105.0
"""A distance from the aiming point that includes the neighbors."""


def count_listed(block: BlockPlan, index: int, days: Sequence[int]) -> Iterator[tuple[int, int]]:
    """Yield each visit's counts of the cluster's own fruitlets and of others in its list."""
    views: dict[int, list[View]] = {day: [] for day in days}
    names: dict[DetectionRef, str] = {}
    for each in scan_cluster(block, index, days, sharp_mm=SHARP_MM):
        views[each.day].append(each.view)
        ids = identify_detections(each.view.result, each.shot)
        names |= {DetectionRef(each.view.id, own): str(true) for own, true in ids.items()}
    visits = tuple(ScanInput(to_study_date(day), tuple(own)) for day, own in views.items())
    tracks = track_fruitlets(visits).tracks
    for visit in visits:
        found = [t.visits[visit.day].refs for t in tracks if visit.day in t.visits]
        is_own = [find_majority_name(refs, names) is not None for refs in found if refs]
        yield is_own.count(True), is_own.count(False)


def main() -> None:
    """Scan a crowded block and print the totals after each cluster."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--clusters", type=int, default=40)
    parser.add_argument("--visits", type=int, default=len(DAYS), choices=(1, 2))
    arguments = parser.parse_args()
    block = BlockPlan.plan(arguments.seed, arguments.clusters, YOUNG_FRUIT).crowd()
    n = Counter[str]()
    for index in range(arguments.clusters):
        for own, foreign in count_listed(block, index, DAYS[: arguments.visits]):
            n.update(scans=1, right=own > foreign, fruitlets=own + foreign, foreign=foreign)
        print(
            f"right cluster in {n['right']} of {n['scans']} scans;"
            f" {n['foreign']} of {n['fruitlets']} listed fruitlets are not the cluster's",
            flush=True,
        )


if __name__ == "__main__":
    main()
