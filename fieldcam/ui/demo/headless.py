"""The demo without a screen: the same walk at full speed, and its sizes beside the true ones."""

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import date, datetime
from functools import partial
from pathlib import Path
from shutil import rmtree

from fieldcam._util import system
from fieldcam._util.atomic import make_temp_path
from fieldcam._util.text import format_count
from fieldcam.camera.recording import Playback
from fieldcam.errors import InputError
from fieldcam.season.commands.location import VisitState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.store.store import Store
from fieldcam.storage.store.tables import open_with_tables
from fieldcam.types import DataKind, DetectionRef, EntryId, Presence
from fieldcam.types.fruitlet_lists import NextStep
from fieldcam.ui.demo.block import DAYS, VISITS, RecordedVisit, create_block, open_visit
from fieldcam.ui.demo.office import open_office
from fieldcam.ui.demo.truth import TrueFruitlet, load_truth
from fieldcam.workflows.syncing import SyncResult, format_sync_result, sync_to_remote
from fieldcam.workflows.walk.headless import walk_to_end
from fieldcam.workflows.walk.live_walk import WalkConfig


@dataclass(frozen=True, slots=True)
class ComparedFruitlet:
    """A row of a fruitlet list, beside the true fruitlet at its position in the photos."""

    number: int
    state: Presence
    diameter_mm: float | None
    rate_mm_per_day: float | None
    true_id: int | None
    """None if no photo of the visit shows it, or if it is no fruitlet of the cluster."""
    true_diameter_mm: float | None
    true_rate_mm_per_day: float | None


@dataclass(frozen=True, slots=True)
class ComparedScan:
    """The scan of a recorded cluster."""

    tag: int
    date: date
    interrupted_views: int
    """The views of the loops that covered too little, and had to be retaken."""
    views: int
    next_step: NextStep
    fruitlets: tuple[ComparedFruitlet, ...]


def walk_block(store: Store, block: EntryId, networks: Path) -> Iterator[ComparedScan]:
    """Play both visits through the walk, and yield the scans of each once it has ended.

    Raises:
        AnalysisError: If the analysis stops, or fails on a photo.
        FieldcamError: If the video cannot be played, or a photo cannot be saved.
    """
    for recorded in VISITS:
        visit = OpenVisit(store, open_visit(store, block, recorded.day))
        _play(visit, recorded, networks)
        yield from (_compare_scan(visit.now, recorded, tag_id) for tag_id in recorded.tag_ids)


def sync_to_office(store: Store) -> tuple[SyncResult, list[str]]:
    """Sync to a temporary drive, have a temporary office ingest that, and fetch the receipt.

    Returns:
        The result of the last sync, and a line on each of the three steps.
    """
    with open_office(store.folder.path) as office:
        target = str(office.drive.folder)
        sync = partial(sync_to_remote, store, target, lambda *_: None, lambda question: True)
        photos = format_count(sync().remote.sent, "photo")
        ingested = office.ingest()
        result = sync()
    _, receipt, *problems = format_sync_result(result)
    return result, [f"Synced {photos} to a temporary drive.", ingested, receipt, *problems]


def write_season(path: Path, networks: Path) -> None:
    """Create a data folder with both visits, atomically.

    Raises:
        InputError: If the folder holds something else.
    """
    if path.exists() and any(path.iterdir()):
        raise InputError(f"{path} is not empty.", "Choose a new folder with --data.")
    temp_path = make_temp_path(path)
    try:
        with open_with_tables(temp_path, DataKind.SIMULATED) as store:
            list(walk_block(store, create_block(store), networks))
        if path.exists():
            path.rmdir()  # Windows cannot rename onto an empty folder.
        system.rename(temp_path, path)
        system.flush_folder(path.parent)
    finally:
        rmtree(temp_path, ignore_errors=True)


def _play(visit: OpenVisit, recorded: RecordedVisit, networks: Path) -> None:
    """Play a video until it has ended and all its views are analyzed."""

    def configure(on_end: Callable[[], None]) -> WalkConfig:
        return recorded.configure_walk(visit.store, networks, Playback(on_end, is_real_time=False))

    walk_to_end(visit.store, visit.id, configure)


def _compare_scan(now: VisitState, recorded: RecordedVisit, tag_id: int) -> ComparedScan:
    listed = now.load_list(tag_id)
    at = identify_detections(now, recorded.video, recorded.started_at, tag_id)
    first = next(
        true_pass for true_pass in load_truth(VISITS[0].video).passes if true_pass.tag_id == tag_id
    )
    first_mm = {fruitlet.id: fruitlet.diameter_mm for fruitlet in first.fruitlets}
    days = (recorded.day - DAYS[0]).days
    rows = []
    for row in listed.fruitlets:
        votes = Counter(at[ref] for ref in row.refs)
        true = max(votes, key=votes.__getitem__, default=None)
        true_rate = (true.diameter_mm - first_mm[true.id]) / days if true and days else None
        rows.append(
            ComparedFruitlet(
                number=row.number,
                state=row.presence,
                diameter_mm=row.diameter_mm,
                rate_mm_per_day=row.rate_mm_per_day,
                true_id=true.id if true else None,
                true_diameter_mm=true.diameter_mm if true else None,
                true_rate_mm_per_day=true_rate,
            )
        )
    scan = now.season.get_scan(tag_id, now.day)
    interrupted = len(scan.active) - len(scan.conclusive)
    views = len(listed.used)
    return ComparedScan(tag_id, recorded.day, interrupted, views, listed.final_step, tuple(rows))


def identify_detections(
    now: VisitState, video: Path, started_at: datetime, tag_id: int
) -> dict[DetectionRef, TrueFruitlet | None]:
    """Return the true fruitlet at the position of each detection of a rendered scan."""
    truth = load_truth(video)
    found = {}
    for capture in now.season.get_scan(tag_id, now.day).captures:
        time_s = (capture.taken.exposure.taken_at - started_at).total_seconds()
        if capture.result and time_s >= 0:  # The earlier ones are of the false start.
            for fruitlet in now.season.load_view(capture).fruitlets:
                found[DetectionRef(capture.id, fruitlet.id)] = truth.find_fruitlet(
                    time_s, fruitlet.center_px
                )
    return found
