"""Generation of the tutorial season: captures, decisions, sprays, calipers and notes.

The UI process must not import this module, because rendering loads OpenCV.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

import numpy as np

from fieldcam.app.rendered import OPERATOR
from fieldcam.calibration.rectified_file import rectified_file
from fieldcam.codec.readings import parse_reading
from fieldcam.growth.noise import NOISE
from fieldcam.session.set_up.planning import keep_route
from fieldcam.simulator import season
from fieldcam.simulator.capture import FIRST_DAY, calibration_of
from fieldcam.simulator.plan import BlockPlan, FruitletPlan
from fieldcam.simulator.sketch import ClusterSketch, SketchedVisit, sketches, small_camera
from fieldcam.store.clock import Moment
from fieldcam.store.queries.blocks import trees
from fieldcam.store.readings import reading_row
from fieldcam.store.rows.fruit import CaliperIdentity, CaliperSize
from fieldcam.store.rows.judgements import Decision, Note, TagCorrection
from fieldcam.store.rows.orchard import Block, BlockSetting, Spray
from fieldcam.store.rows.row import Row
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.store.store import Store, open_store
from fieldcam.values import (
    Action,
    DataKind,
    EntryId,
    PlannedRoute,
    PlannedStop,
    Setting,
    SizeSource,
)

BLOCK = Block("Hollow", "The made-up orchard", "Gala", FIRST_DAY.year)
NUMBERS = {
    Setting.BLOOM_CLUSTERS_PER_TREE: 70,
    Setting.TARGET_FRUIT_PER_TREE: 100,
    Setting.PRICE_PER_FRUIT: 0.15,
}
GIRTHS_MM = (128, 141, 133, 126, 145, 138, 122, 130, 137, 119)
"""The trunk girth of each tree."""
SPRAYS = (("ATS", "1.5 %"), ("6-BA", "150 ppm"))
"""The product and rate for each spray day."""
CHECKED = (2, 11, 23, 34)
"""The clusters that were also measured by caliper on the first and last visits."""
LOST_NOTE = "the tag was lost and replaced by this one"
FROST_NOTE = "Brown inside: frost on the night before May 26."


@dataclass(slots=True)
class SeasonClock:
    """A clock that returns the simulated time that it is set to."""

    at: datetime = FIRST_DAY + timedelta(days=season.SPRAY_DAYS[0])

    def __call__(self) -> Moment:
        since = self.at - FIRST_DAY + timedelta(days=-season.SPRAY_DAYS[0])
        return Moment(self.at, 0, "season", since // timedelta(microseconds=1) * 1000)


def write_season(path: Path) -> None:
    """Write the season to a new data folder. An interrupted run leaves an unusable folder."""
    clock = SeasonClock()
    with open_store(path, DataKind.SIMULATED, clock) as store:
        store.sign_in(OPERATOR)
        _Season(store, clock, season.season_block()).write()


@dataclass(frozen=True, slots=True)
class _Taken:
    """One capture of the season."""

    visit: int
    """The visit's index, from 0."""
    cluster: int
    sketch: ClusterSketch


class _Season:
    """A writer of the season's rows in chronological order."""

    def __init__(self, store: Store, clock: SeasonClock, plan: BlockPlan) -> None:
        self._store, self._clock, self._plan = store, clock, plan
        self._block = store.block(BLOCK)
        self._camera = store.keep_calibration(rectified_file(small_camera(calibration_of(plan))))

    def write(self) -> None:
        self._store.together(self._set_up)
        taken = [each for index in range(len(self._plan.clusters)) for each in self._taken(index)]
        for number, day in enumerate(season.DAYS):
            of_day = [each for each in taken if each.visit == number]
            self._store.together(self._walk, FIRST_DAY + timedelta(days=day), of_day)

    def _set_up(self) -> None:
        tags = [cluster.tag_id for cluster in self._plan.clusters]
        stops = (PlannedStop(_tree(at), tag_id) for at, tag_id in enumerate(tags))
        keep_route(self._store, self._block, PlannedRoute(tuple(stops), ()))
        self._store.append(*(BlockSetting(self._block, *each) for each in NUMBERS.items()))
        for tree, girth_mm in zip(trees(self._store.database, self._block), GIRTHS_MM, strict=True):
            self._store.append(BlockSetting(self._block, Setting.TRUNK_GIRTH_MM, girth_mm, tree))
        for day, spray in zip(season.SPRAY_DAYS, SPRAYS, strict=True):
            sprayed_on = (FIRST_DAY + timedelta(days=day)).date()
            self._store.append(Spray(self._block, sprayed_on, *spray))

    def _taken(self, cluster: int) -> Iterator[_Taken]:
        own, lost = self._plan.clusters[cluster].tag_id, season.LOST
        tags = [own] * len(season.DAYS)
        if cluster == lost.cluster_index:
            tags[-1] = lost.new_tag_id
        visits = [SketchedVisit(day, tag) for day, tag in zip(season.DAYS, tags, strict=True)]
        for number, sketch in enumerate(sketches(self._plan, cluster, visits)):
            yield _Taken(number, cluster, sketch)

    def _walk(self, starts: datetime, taken: list[_Taken]) -> None:
        self._clock.at = starts
        visit = self._store.visit(self._block, starts.date())
        self._store.append(Event(EventKind.VISIT_OPENED, visit))
        for each in taken:
            self._clock.at = each.sketch.raw.taken_at
            self._keep(visit, each)

    def _keep(self, visit: EntryId, taken: _Taken) -> None:
        """Store a capture with its result and annotations."""
        store, sketch = self._store, taken.sketch
        tag_id = self._plan.clusters[taken.cluster].tag_id
        capture = store.save(
            sketch.raw,
            visit=visit,
            tag_expected=tag_id,
            shutter=self._clock(),
            calibration=self._camera,
            position=season.position_of(taken.cluster, taken.visit),
        ).key
        read = parse_reading(sketch.text)
        (reading,) = store.append(reading_row(capture, read, 0.0))
        if read.form.tag is not None and read.form.tag.id != tag_id:
            store.append(TagCorrection(capture, tag_id), why=LOST_NOTE)
        last = taken.visit == len(season.DAYS) - 1
        rows: list[Row] = []
        if not (last and taken.cluster == season.UNDECIDED):
            rows.append(Decision(capture, Action.ACCEPT))
        if last and taken.cluster in season.BROWN:
            rows.append(Note(FROST_NOTE, capture))
        if taken.cluster in CHECKED and taken.visit in (0, len(season.DAYS) - 1):
            rows += self._by_caliper(reading, taken)
        store.append(*rows)

    def _by_caliper(self, reading: EntryId, taken: _Taken) -> Iterator[Row]:
        day, fruit = season.DAYS[taken.visit], taken.sketch.fruit
        tag_id = self._plan.clusters[taken.cluster].tag_id
        true = np.array([each.diameter_mm(day) for each in fruit])
        rng = np.random.default_rng([self._plan.seed, taken.cluster, day])
        measured = true + NOISE[SizeSource.CALIPERS].drawn(rng, true)
        on = taken.sketch.raw.taken_at.date()
        for number, (each, size) in enumerate(zip(fruit, measured, strict=True)):
            name = _name(each)
            yield CaliperIdentity(reading, number, name)
            yield CaliperSize(self._block, tag_id, on, name, round(float(size), 2))


def _tree(cluster: int) -> str:
    return str(cluster // season.PER_TREE + 1)


def _name(fruit: FruitletPlan) -> str:
    return str(fruit.id + 1)
