"""Sketched data for the demo: the tutorial season, and the rest of a visit that is skipped.

The UI process must not import this module, because rendering loads OpenCV.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

import numpy as np

from fieldcam.calibration.rig import format_rectified_calibration
from fieldcam.dataset.numbers import update_fruitlet_numbers
from fieldcam.growth.rates import NOISE
from fieldcam.session.blocks import import_route
from fieldcam.session.simulation import CROP_PLAN, OPERATOR
from fieldcam.simulator import plan as season
from fieldcam.simulator.capture import FIRST_DAY, get_calibration
from fieldcam.simulator.plan import BlockPlan
from fieldcam.simulator.sketch import (
    ClusterSketch,
    SketchedVisit,
    downsample_calibration,
    sketch_visits,
)
from fieldcam.store.captures import build_result_row
from fieldcam.store.queries.blocks import get_trees
from fieldcam.store.queries.walks import load_route
from fieldcam.store.rows.annotations import Decision, Note, TagCorrection
from fieldcam.store.rows.base import Moment, Row
from fieldcam.store.rows.fruit import CaliperIdentity, CaliperSize, MissingFruitlet
from fieldcam.store.rows.orchard import Block, BlockSetting, Spray
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.store.store import Store, open_store
from fieldcam.types import (
    Action,
    Answer,
    DataKind,
    EntryId,
    PlannedRoute,
    PlannedStop,
    Setting,
    SizeSource,
)
from fieldcam.types.serialization import parse_result

BLOCK = Block("Hollow", "The made-up orchard", "Gala", FIRST_DAY.year)
GIRTHS_MM = (128, 141, 133, 126, 145, 138, 122, 130, 137, 119)
"""The trunk girth of each tree."""
SPRAYS = (("ATS", "1.5 %"), ("6-BA", "150 ppm"))
"""The product and rate for each spray day."""
CHECKED = (2, 11, 23, 34)
"""The clusters that were also measured by caliper on the first and last visits."""
LOST_NOTE = "the tag was lost and replaced by this one"
FROST_NOTE = "The fruit is brown inside after frost on the night of May 25."


@dataclass(slots=True)
class SeasonClock:
    """A clock that returns the simulated time that it is set to."""

    at: datetime = FIRST_DAY + timedelta(days=season.SPRAY_DAYS[0])

    def __call__(self) -> Moment:
        """Return the next timestamp."""
        since = self.at - FIRST_DAY + timedelta(days=-season.SPRAY_DAYS[0])
        return Moment(self.at, 0, "season", since // timedelta(microseconds=1) * 1000)


def write_season(path: Path) -> None:
    """Write the simulated demo season to a new data folder.

    An interrupted run leaves an unusable folder.
    """
    clock = SeasonClock()
    with open_store(path, DataKind.SIMULATED, clock) as store:
        store.sign_in(OPERATOR)
        _SeasonWriter(store, clock, season.plan_demo_block()).write()
        update_fruitlet_numbers(store)


def sketch_rest(
    path: Path, block: EntryId, make_plan: Callable[[], BlockPlan], days: Sequence[int]
) -> None:
    """Store a finished sketch of each cluster that has no photo yet on these days of a block."""
    plan = make_plan()
    with open_store(path, DataKind.SIMULATED) as store:
        store.sign_in(OPERATOR)
        small = downsample_calibration(get_calibration(plan))
        camera = store.save_calibration(format_rectified_calibration(small))

        def write(visit: EntryId, tag_id: int, sketch: ClusterSketch) -> None:
            saved = store.save(sketch.raw, visit=visit, tag_expected=tag_id, calibration=camera)
            store.append(build_result_row(saved.key, parse_result(sketch.text), 0.0))
            store.append(Decision(saved.key, Action.ACCEPT))

        for day in days:
            visit = store.ensure_visit(block, (FIRST_DAY + timedelta(days=day)).date())
            photographed = {s.tag_id for s in load_route(store.database, visit).stops if s.captures}
            for index, cluster in enumerate(plan.clusters):
                if cluster.tag_id not in photographed:
                    (sketch,) = sketch_visits(plan, index, [SketchedVisit(day, cluster.tag_id)])
                    store.transact(write, visit, cluster.tag_id, sketch)


@dataclass(frozen=True, slots=True)
class _SeasonCapture:
    """One capture of the season."""

    visit: int
    """The visit's index, from 0."""
    cluster: int
    sketch: ClusterSketch


class _SeasonWriter:
    """A writer of the season's rows in chronological order."""

    def __init__(self, store: Store, clock: SeasonClock, plan: BlockPlan) -> None:
        self._store, self._clock, self._plan = store, clock, plan
        self._block = store.ensure_block(BLOCK)
        self._first_seen: dict[tuple[int, int], tuple[EntryId, int]] = {}
        """The result and detection that first showed each fruitlet, by cluster and true ID."""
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
        for number, day in enumerate(season.DAYS):
            of_day = [each for each in taken if each.visit == number]
            self._store.transact(self._write_visit, FIRST_DAY + timedelta(days=day), of_day)

    def _set_up(self) -> None:
        """Store the demo block's route, settings and trunk girths."""
        tags = [cluster.tag_id for cluster in self._plan.clusters]
        stops = (PlannedStop(_get_tree_label(at), tag_id) for at, tag_id in enumerate(tags))
        import_route(self._store, self._block, PlannedRoute(tuple(stops), ()))
        self._store.append(*(BlockSetting(self._block, *each) for each in CROP_PLAN.items()))
        for tree, girth_mm in zip(
            get_trees(self._store.database, self._block), GIRTHS_MM, strict=True
        ):
            self._store.append(BlockSetting(self._block, Setting.TRUNK_GIRTH_MM, girth_mm, tree))
        for day, spray in zip(season.SPRAY_DAYS, SPRAYS, strict=True):
            sprayed_on = (FIRST_DAY + timedelta(days=day)).date()
            self._store.append(Spray(self._block, sprayed_on, *spray))

    def _render_cluster(self, cluster: int) -> Iterator[_SeasonCapture]:
        """Yield a simulated capture for each visit of the cluster with this index.

        One designated cluster has a replacement tag on the last visit.
        """
        own, lost = self._plan.clusters[cluster].tag_id, season.LOST_TAG
        tags = [own] * len(season.DAYS)
        if cluster == lost.cluster_index:
            tags[-1] = lost.new_tag_id
        visits = [SketchedVisit(day, tag) for day, tag in zip(season.DAYS, tags, strict=True)]
        for number, sketch in enumerate(sketch_visits(self._plan, cluster, visits)):
            yield _SeasonCapture(number, cluster, sketch)

    def _write_visit(self, starts: datetime, taken: list[_SeasonCapture]) -> None:
        self._clock.at = starts
        visit = self._store.ensure_visit(self._block, starts.date())
        self._store.append(Event(EventKind.VISIT_OPENED, visit))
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
            position=season.simulate_position(taken.cluster, taken.visit),
        ).key
        encoded = parse_result(sketch.text)
        (result_id,) = store.append(build_result_row(capture, encoded, 0.0))
        if encoded.parsed.tag is not None and encoded.parsed.tag.id != tag_id:
            store.append(TagCorrection(capture, tag_id), why=LOST_NOTE)
        last = taken.visit == len(season.DAYS) - 1
        rows: list[Row] = []
        if not (last and taken.cluster == season.UNDECIDED):
            rows += [Decision(capture, Action.ACCEPT), *self._iter_falls(visit, taken)]
        for index, each in enumerate(sketch.fruit):
            self._first_seen.setdefault((taken.cluster, each.id), (result_id, index))
        if last and taken.cluster in season.FROST_CHECKED_CLUSTERS:
            rows.append(Note(FROST_NOTE, capture))
        if taken.cluster in CHECKED and taken.visit in (0, len(season.DAYS) - 1):
            rows += self._iter_caliper_rows(result_id, taken)
        store.append(*rows)

    def _iter_falls(self, visit: EntryId, taken: _SeasonCapture) -> Iterator[Row]:
        """Yield the operator's answer for each fruitlet that fell since the previous visit."""
        since, day = season.DAYS[max(taken.visit - 1, 0)], season.DAYS[taken.visit]
        cluster = self._plan.clusters[taken.cluster]
        for each in cluster.fruitlets:
            seen = self._first_seen.get((taken.cluster, each.id))
            if seen is not None and since < each.falls_on_day <= day:
                yield MissingFruitlet(visit, cluster.tag_id, *seen, Answer.FALLEN)

    def _iter_caliper_rows(self, result_id: EntryId, taken: _SeasonCapture) -> Iterator[Row]:
        """Yield database rows for a capture's simulated caliper sizes (true size plus noise)."""
        day, fruit = season.DAYS[taken.visit], taken.sketch.fruit
        tag_id = self._plan.clusters[taken.cluster].tag_id
        true = np.array([each.diameter_mm(day) for each in fruit])
        rng = np.random.default_rng([self._plan.seed, taken.cluster, day])
        measured = true + NOISE[SizeSource.CALIPERS].sample(rng, true)
        on = taken.sketch.raw.taken_at.date()
        for number, (each, size) in enumerate(zip(fruit, measured, strict=True)):
            name = str(each.id + 1)
            yield CaliperIdentity(result_id, number, name)
            yield CaliperSize(self._block, tag_id, on, name, round(float(size), 2))


def _get_tree_label(cluster: int) -> str:
    return str(cluster // season.PER_TREE + 1)
