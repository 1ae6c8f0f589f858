"""Scans of one cluster in a store, and their fruitlet lists."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta

from fieldcam.session.actions.scans import StoredScan
from fieldcam.store.captures import build_result_row
from support.factories.clusters import Sphere, made_scan
from support.factories.results import encoded
from support.walks.stored import FIRST_DAY, StoredWalk

TAG_ID = 11


def get_scan(walk: StoredWalk, day: int) -> StoredScan:
    return StoredScan(walk.store, walk.block, walk.visit(day), FIRST_DAY + timedelta(day), TAG_ID)


def add_views(
    walk: StoredWalk, day: int, spheres: Sequence[Sphere], *orbits_deg: float
) -> StoredScan:
    """Store the views of `made_scan`, and return the scan, which is still open."""
    scan = get_scan(walk, day)
    for view in made_scan(day, spheres, *orbits_deg).views:
        assert view.result.tag is not None
        result = replace(view.result, tag=replace(view.result.tag, id=TAG_ID))
        capture = walk.take(scan.visit, TAG_ID).key
        walk.store.append(build_result_row(capture, encoded(result), 400.0))
    return scan


def get_numbers_by_id(scan: StoredScan) -> dict[int, int]:
    """Return the number of each sphere that the scan or an earlier one shows."""
    pairs = {(ref.fruitlet, number) for ref, number in scan.load_list().numbers.items()}
    assert len(dict(pairs)) == len(pairs)
    return dict(pairs)
