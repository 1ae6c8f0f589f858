"""One cluster that a crew circles on several visits, without a camera or threads."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import date, timedelta
from itertools import count

import numpy as np

from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.types import AnalysisResult
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.workflows.importing.withdrawal import withdraw
from support.checking import Checker, open_check
from support.exchange import send_all
from support.factories.clusters import FIRST_DAY, Pose, Sphere, made_view, ring, zigzag
from support.factories.results import encoded
from support.walks.stored import StoredWalk, raw_pair

TAG = 11
DAYS = 0, 4, 8
RATE_MM_PER_DAY = 0.7
ANGLES_DEG = 0, -30, 30
OWN = ring((9, 8, 7.5, 8.5, 6.5))
BESIDE = [Sphere(10 + k, ring()[k].center_mm * 0.8 + (62, 48, 5), 6.0 + k) for k in range(3)]
"""A second cluster in the picture, which the app does not choose."""
OUTLIER = Sphere(9, np.array([-42.0, -34.0, 10.0]), 7.0)
OTHER = [replace(sphere, id=20 + sphere.id) for sphere in zigzag(14.0, 0.5)]


def to_date(day: int) -> date:
    return FIRST_DAY + timedelta(day)


def detect(spheres: Sequence[Sphere], day: int, angle_deg: float) -> AnalysisResult:
    grown = [
        replace(
            sphere,
            diameter_mm=(sphere.diameter_mm or 0) + RATE_MM_PER_DAY * day,
            center_mm=sphere.center_mm * (1 + 0.015 * day),
        )
        for sphere in spheres
    ]
    result = made_view("", grown, Pose(orbit_deg=angle_deg), has_depth_map=False).result
    assert result.tag is not None
    return replace(result, tag=replace(result.tag, id=TAG))


class Crew:
    """A laptop with one cluster."""

    def __init__(self, walk: StoredWalk, first_seed: int) -> None:
        self.walk = walk
        self._seeds = count(first_seed)

    def open(self, day: int) -> OpenVisit:
        return OpenVisit(self.walk.store, self.walk.visit(day))

    def circle(
        self, day: int, spheres: Sequence[Sphere], turn_deg: float = 0, is_complete: bool = True
    ) -> list[str]:
        """Store a pass, and return its captures."""
        store = self.walk.store
        pass_id = next(self._seeds)
        keys = []
        for _ in ANGLES_DEG:
            pair = raw_pair(next(self._seeds))
            saved = store.save(
                pair, self.walk.visit(day), tag_expected=TAG, pass_id=pass_id, is_followed=True
            )
            keys.append(saved.key)
        self.analyze(keys, day, spheres, turn_deg)
        store.append(events.PassRecorded(self.walk.block, tuple(keys), is_complete))
        return keys

    def analyze(
        self, keys: Sequence[str], day: int, spheres: Sequence[Sphere], turn_deg: float = 0
    ) -> None:
        for key, angle_deg in zip(keys, ANGLES_DEG, strict=True):
            self.walk.store.save_result(
                key, encoded(detect(spheres, day, angle_deg + turn_deg)), 1.0
            )

    def withdraw(self, keys: Sequence[str]) -> None:
        withdraw(self.walk.store, [self.walk.season.captures[key] for key in keys])

    def check(self, day: int, is_at_tree: bool = False) -> Checker:
        return open_check(self.open(day), is_at_tree=is_at_tree)

    def load(self, day: int) -> FruitletList:
        return self.walk.season.load_list(TAG, to_date(day))

    def list_members(self, day: int) -> list[int]:
        """Return the ID of each sphere on the tree, or -1 for a row that is in no photo."""
        rows = (row for row in self.load(day).fruitlets if row.is_present)
        return sorted(row.refs[0].detection if row.refs else -1 for row in rows)

    def list_known_days(self) -> list[int]:
        return [(day - FIRST_DAY).days for day in self.walk.season.load_lists(TAG).by_day]

    def sync(self, other: Crew) -> None:
        send_all(self.walk.store, other.walk.store)
        send_all(other.walk.store, self.walk.store)
