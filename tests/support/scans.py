"""Scans of one cluster in a store, and their fruitlet lists."""

from collections.abc import Sequence
from dataclasses import replace

from fieldcam.season.commands.visit import OpenVisit, VisitReader
from support.factories.clusters import Sphere, made_scan
from support.factories.results import encoded
from support.walks.stored import StoredWalk

TAG_ID = 11


def add_views(
    walk: StoredWalk, day: int, spheres: Sequence[Sphere], *orbits_deg: float
) -> OpenVisit:
    """Store the views of `made_scan`, and return the visit."""
    visit = OpenVisit(walk.store, walk.visit(day))
    for view in made_scan(day, spheres, *orbits_deg).views:
        assert view.result.tag is not None
        result = replace(view.result, tag=replace(view.result.tag, id=TAG_ID))
        walk.store.save_result(walk.take(visit.id, TAG_ID).key, encoded(result), 400.0)
    return visit


def get_numbers_by_id(visit: VisitReader) -> dict[int, int]:
    """Return the number of each sphere that the scan or an earlier one shows."""
    pairs = {(ref.detection, number) for ref, number in visit.now.load_list(TAG_ID).numbers.items()}
    assert len(dict(pairs)) == len(pairs)
    return dict(pairs)
