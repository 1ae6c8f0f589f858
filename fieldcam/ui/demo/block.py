"""The demo's block: two recorded visits to two clusters, and sample sizes for the others.

`make record-demo` renders the files in `recording/`.
"""

import csv
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from functools import partial
from itertools import count
from pathlib import Path

from fieldcam.camera.recording import Playback
from fieldcam.growth.recommendation import SPRAY_ACTS_AFTER_DAYS
from fieldcam.season.commands.blocks import import_route
from fieldcam.season.queries.calibration import store_fixed_calibration
from fieldcam.storage.journal import events
from fieldcam.storage.store.store import Store
from fieldcam.types import Answer, EntryId, PlannedRoute, PlannedStop, Setting
from fieldcam.types.state import WorkerConfig
from fieldcam.ui.demo.camera import DemoCamera
from fieldcam.ui.demo.truth import load_truth
from fieldcam.workflows.walk.live_walk import WalkConfig

FOLDER = Path(__file__).with_name("recording")
CALIBRATION, SAMPLES = FOLDER / "camera.yml", FOLDER / "samples.csv"
DAYS = date(2026, 5, 21), date(2026, 5, 25)
NAME, OPERATOR = "Hollow", "demo"
CROP_PLAN = {Setting.BLOOM_CLUSTERS_PER_TREE: 70, Setting.TARGET_FRUIT_PER_TREE: 100}


@dataclass(frozen=True, slots=True)
class RecordedVisit:
    """One of the demo's two videos."""

    day: date

    @property
    def video(self) -> Path:
        """Its file, beside which are the true sizes."""
        return FOLDER / f"{self.day}.mp4"

    @property
    def started_at(self) -> datetime:
        """The time of its first frame."""
        return datetime.combine(self.day, time(12), UTC)

    @property
    def tag_ids(self) -> list[int]:
        """The tags that it shows, in order."""
        return [true_pass.tag_id for true_pass in load_truth(self.video).passes]

    def configure_walk(self, store: Store, networks: Path, playback: Playback) -> WalkConfig:
        """Return a walk whose camera is the video. `networks` may hold custom networks."""
        camera = partial(DemoCamera, self.video, self.started_at, playback, self.day == DAYS[0])
        stored = store_fixed_calibration(store, CALIBRATION)
        analysis = WorkerConfig(CALIBRATION, data=networks)
        return WalkConfig(camera, analysis, calibration=stored, frame_s=None)


VISITS = tuple(map(RecordedVisit, DAYS))


def create_block(store: Store) -> EntryId:
    """Create a new block with the route, the crop plan and the spray."""
    # Nothing is ever deleted from a data folder, so each run gets a block of its own.
    names = (NAME if run == 1 else f"{NAME} {run}" for run in count(1))
    name = next(name for name in names if store.load_catalog().find_block(name) is None)
    recorded = (PlannedStop("1", tag_id) for tag_id in VISITS[0].tag_ids)
    sampled = (PlannedStop(row["tree"], int(row["tag"])) for row in _read_samples())
    route = PlannedRoute(tuple(dict.fromkeys((*recorded, *sampled))), ())

    def write() -> EntryId:
        block = store.ensure_block(
            events.BlockCreated(name, "A simulated orchard", "Gala", DAYS[0].year)
        )
        import_route(store, block, route)
        settings = (events.SettingChanged(block, *setting) for setting in CROP_PLAN.items())
        sprayed_on = DAYS[-1] - timedelta(days=SPRAY_ACTS_AFTER_DAYS)
        store.append(*settings, events.Sprayed(block, sprayed_on, "6-BA", "150 ppm"))
        return block

    store.operator = OPERATOR
    return store.transact(write)


def open_visit(store: Store, block: EntryId, day: date) -> EntryId:
    """Create a visit on which the sample clusters are already measured, as if with calipers."""
    visit = store.ensure_visit(block, day)
    # An earlier run's block has the same tags, and nobody is there to say which block this is.
    confirmed = events.BlockConfirmed(visit, RecordedVisit(day).tag_ids[0])
    store.append(confirmed, *_iter_sample_events(visit, day))
    return visit


def count_sample_clusters() -> int:
    """Count the clusters whose sizes come from the table."""
    return len({row["tag"] for row in _read_samples()})


def _iter_sample_events(visit: EntryId, day: date) -> Iterator[events.Event]:
    samples = _read_samples()
    for row in samples:
        tag_id = int(row["tag"])
        number = int(row["fruit"])
        cell = row[str(day)]
        if cell == Answer.FALLEN:
            yield events.Missing(visit, tag_id, number=number, answer=Answer.FALLEN)
        else:
            yield events.Calipered(visit, tag_id, number=number, diameter_mm=float(cell))
    for tag_id in dict.fromkeys(int(row["tag"]) for row in samples):
        yield events.CalipersFinished(visit, tag_id)


def _read_samples() -> list[dict[str, str]]:
    return list(csv.DictReader(SAMPLES.read_text(encoding="utf-8").splitlines()))
