"""A season of three visits to 50 clusters, sketched without ray tracing or networks."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from pathlib import Path

import numpy as np

from export.simulator.capture import FIRST_DAY, get_calibration
from export.simulator.plan import BlockPlan, ClusterPlan, FruitletPlan, Variety
from fieldcam.growth.rates import NOISE
from fieldcam.season.commands.blocks import import_route
from fieldcam.season.commands.checks import confirm_list
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.entries import Moment
from fieldcam.storage.journal.events import (
    BlockCreated,
    Calipered,
    Kept,
    PhotoNoted,
    SettingChanged,
    Sprayed,
    TagCorrected,
    WalkOpened,
)
from fieldcam.storage.store.store import Store, open_store
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import DataKind, EntryId, PlannedRoute, PlannedStop, Setting, SizeSource
from fieldcam.types.serialization import parse_result
from fieldcam.ui.demo.block import CROP_PLAN, OPERATOR
from fieldcam.vision.calibration.rig import format_rectified_calibration
from support.requests import apply, on_list
from support.sketched_captures import (
    ClusterSketch,
    SketchedVisit,
    downsample_calibration,
    sketch_visits,
)

SEED = 13
TREES, PER_TREE = 10, 5
DAYS = (0, 4, 8)
"""The days of the season's visits."""
SPRAY_DAYS = (-8, -1)
FROST_DAY = 5.0
"""The frost occurs during the night before this day."""
LOW_TREES = 3
"""The number of trees at the end of the row that are in a frost pocket."""
_KILLED_FRACTION = 0.6
BLOCK = BlockCreated("Hollow", "The made-up orchard", "Gala", FIRST_DAY.year)
GIRTHS_MM = (128, 141, 133, 126, 145, 138, 122, 130, 137, 119)
"""The trunk girth of each tree."""
SPRAYS = (("ATS", "1.5 %"), ("6-BA", "150 ppm"))
"""The product and rate for each spray day."""
CHECKED = (2, 11, 23, 34)
"""The clusters that were also measured by caliper on the first and last visits."""
LOST_NOTE = "the tag was lost and replaced by this one"
FROST_NOTE = "The fruit is brown inside after frost on the night of May 25."


_VARIETY = Variety(mean_diameter_mm=6.6, persist_fraction=0.36, elongation=1.08)


@dataclass(frozen=True, slots=True)
class LostTag:
    """A tag that was missing on the last visit, and its replacement."""

    cluster_index: int
    new_tag_id: int


LOST_TAG = LostTag(17, 90)
FROST_CHECKED_CLUSTERS = (36, 42, 45)
"""The clusters on the low trees whose fruitlets were cut open after the frost."""
UNDECIDED = TREES * PER_TREE - 1
"""The index of the cluster at which the last visit was interrupted. It has lost a fruitlet."""


def plan_block() -> BlockPlan:
    """Return the season's block, which is always the same."""
    block = BlockPlan.plan(SEED, TREES * PER_TREE, _VARIETY)
    low = (TREES - LOW_TREES) * PER_TREE
    clusters = [_apply_frost(each) if at >= low else each for at, each in enumerate(block.clusters)]
    clusters[UNDECIDED] = _drop_smallest(block.clusters[UNDECIDED])
    return replace(block, clusters=tuple(clusters))


def _apply_frost(plan: ClusterPlan) -> ClusterPlan:
    """Apply frost damage, sparing the cluster's largest fruitlet."""
    rng = np.random.default_rng([plan.seed, 9])
    largest = max(plan.fruitlets, key=lambda each: each.diameter_mm(FROST_DAY))

    def after_frost(each: FruitletPlan) -> FruitletPlan:
        if each is largest or rng.random() > _KILLED_FRACTION:
            return each
        falls = min(each.falls_on_day, FROST_DAY + rng.uniform(0.5, 2.5))
        return replace(each, persists=False, falls_on_day=falls)

    return replace(plan, fruitlets=tuple(map(after_frost, plan.fruitlets)))


def _drop_smallest(plan: ClusterPlan) -> ClusterPlan:
    """Make only the smallest fruitlet fall, between the last two visits."""
    smallest = min(plan.fruitlets, key=lambda each: each.first_diameter_mm)

    def falls(each: FruitletPlan) -> float:
        return (DAYS[1] + DAYS[2]) / 2 if each is smallest else np.inf

    fruitlets = (replace(each, falls_on_day=falls(each)) for each in plan.fruitlets)
    return replace(plan, fruitlets=tuple(fruitlets))


@dataclass(slots=True)
class SeasonClock:
    """A clock that returns the simulated time that it is set to."""

    at: datetime = FIRST_DAY + timedelta(days=SPRAY_DAYS[0])

    def __call__(self) -> Moment:
        """Return the next timestamp."""
        since = self.at - FIRST_DAY + timedelta(days=-SPRAY_DAYS[0])
        return Moment(self.at, "season", since // timedelta(microseconds=1) * 1000)


def write_season(path: Path) -> None:
    """Write the simulated season to a new data folder.

    An interrupted run leaves an unusable folder.
    """
    clock = SeasonClock()
    with open_store(path, DataKind.SIMULATED, clock) as store:
        store.operator = OPERATOR
        _SeasonWriter(store, clock, plan_block()).write()
        update_tables(store)


@dataclass(frozen=True, slots=True)
class _SeasonCapture:
    """One capture of the season."""

    visit: int
    """The visit's index, from 0."""
    cluster: int
    sketch: ClusterSketch


class _SeasonWriter:
    """A writer of the season's events in chronological order."""

    def __init__(self, store: Store, clock: SeasonClock, plan: BlockPlan) -> None:
        self._store, self._clock, self._plan = store, clock, plan
        self._block = store.ensure_block(BLOCK)
        self._camera = store.save_calibration(
            format_rectified_calibration(downsample_calibration(get_calibration(plan)))
        )

    def write(self) -> None:
        """Simulate every cluster on every visit and store the block and its captures."""
        self._store.transact(self._set_up)
        taken = [
            each
            for index in range(len(self._plan.clusters))
            for each in self._render_cluster(index)
        ]
        for number, day in enumerate(DAYS):
            of_day = [each for each in taken if each.visit == number]
            self._write_visit(FIRST_DAY + timedelta(days=day), of_day)

    def _set_up(self) -> None:
        """Store the demo block's route, settings and trunk girths."""
        tags = [cluster.tag_id for cluster in self._plan.clusters]
        stops = (PlannedStop(_get_tree_label(at), tag_id) for at, tag_id in enumerate(tags))
        import_route(self._store, self._block, PlannedRoute(tuple(stops), ()))
        self._store.append(*(SettingChanged(self._block, *each) for each in CROP_PLAN.items()))
        for tree, girth_mm in zip(
            self._store.load_season(self._block).trees, GIRTHS_MM, strict=True
        ):
            self._store.append(SettingChanged(self._block, Setting.TRUNK_GIRTH_MM, girth_mm, tree))
        for day, spray in zip(SPRAY_DAYS, SPRAYS, strict=True):
            sprayed_on = (FIRST_DAY + timedelta(days=day)).date()
            self._store.append(Sprayed(self._block, sprayed_on, *spray))

    def _render_cluster(self, cluster: int) -> Iterator[_SeasonCapture]:
        """Yield a simulated capture for each visit of the cluster with this index.

        One designated cluster has a replacement tag on the last visit.
        """
        own, lost = self._plan.clusters[cluster].tag_id, LOST_TAG
        tags = [own] * len(DAYS)
        if cluster == lost.cluster_index:
            tags[-1] = lost.new_tag_id
        visits = [SketchedVisit(day, tag) for day, tag in zip(DAYS, tags, strict=True)]
        for number, sketch in enumerate(sketch_visits(self._plan, cluster, visits)):
            yield _SeasonCapture(number, cluster, sketch)

    def _write_visit(self, starts: datetime, taken: list[_SeasonCapture]) -> None:
        self._clock.at = starts
        visit = self._store.ensure_visit(self._block, starts.date())
        self._store.append(WalkOpened(self._block, visit))
        for each in taken:
            self._clock.at = each.sketch.raw.taken_at
            self._write_capture(visit, each)

    def _write_capture(self, visit: EntryId, taken: _SeasonCapture) -> None:
        """Store a capture with its result and annotations."""
        store, sketch = self._store, taken.sketch
        tag_id = self._plan.clusters[taken.cluster].tag_id
        capture = store.save(
            sketch.raw,
            visit=visit,
            tag_expected=tag_id,
            shutter=self._clock(),
            calibration=self._camera,
        ).key
        encoded = parse_result(sketch.content)
        store.save_result(capture, encoded, 0.0)
        if encoded.decoded.tag is not None and encoded.decoded.tag.id != tag_id:
            store.append(TagCorrected(capture, tag_id), why=LOST_NOTE)
        last = taken.visit == len(DAYS) - 1
        if not (last and taken.cluster == UNDECIDED):
            store.append(Kept(capture))
            self._confirm_falls(visit, taken)
        if last and taken.cluster in FROST_CHECKED_CLUSTERS:
            store.append(PhotoNoted(capture, FROST_NOTE))
        if taken.cluster in CHECKED and taken.visit in (0, len(DAYS) - 1):
            for fruit, size_mm in zip(sketch.fruit, self._measure(taken), strict=False):
                store.append(Calipered(visit, tag_id, number=fruit.id + 1, diameter_mm=size_mm))

    def _confirm_falls(self, visit: EntryId, taken: _SeasonCapture) -> None:
        """Confirm the list at the tree if a fruitlet has fallen since the previous visit."""
        since, day = DAYS[max(taken.visit - 1, 0)], DAYS[taken.visit]
        cluster = self._plan.clusters[taken.cluster]
        if any(since < fruit.falls_on_day <= day for fruit in cluster.fruitlets):
            with suppress(CommandRefusedError):  # The list may not fit the last visit.
                confirm = on_list(confirm_list, True, tag_id=cluster.tag_id)
                apply(OpenVisit(self._store, visit), confirm)

    def _measure(self, taken: _SeasonCapture) -> list[float]:
        """Return a capture's simulated caliper sizes in mm: the true ones plus noise."""
        day = DAYS[taken.visit]
        true = np.array([each.diameter_mm(day) for each in taken.sketch.fruit])
        rng = np.random.default_rng([self._plan.seed, taken.cluster, day])
        return [round(float(mm), 2) for mm in true + NOISE[SizeSource.CALIPERS].sample(rng, true)]


def _get_tree_label(cluster: int) -> str:
    return str(cluster // PER_TREE + 1)
