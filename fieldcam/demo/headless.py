"""The demo without a screen: the same walk at full speed, and its sizes beside the true ones."""

from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from datetime import date, datetime
from pathlib import Path
from queue import SimpleQueue
from shutil import rmtree

from fieldcam._util import system
from fieldcam._util.atomic import make_temp_path
from fieldcam.camera.recording import Playback
from fieldcam.dataset.numbers import open_numbered_store
from fieldcam.demo.block import DAYS, VISITS, RecordedVisit, create_block, open_visit
from fieldcam.demo.truth import TrueFruitlet, load_truth
from fieldcam.errors import AnalysisError, InputError
from fieldcam.session.actions.scans import walk_on
from fieldcam.session.view import VisitView, WalkView
from fieldcam.store.captures import fetch_result
from fieldcam.store.queries.history import list_cluster_captures
from fieldcam.store.store import Store
from fieldcam.types import DataKind, EntryId, FruitletRef, Presence, events
from fieldcam.types.commands import StartPreview
from fieldcam.types.scans import NextStep
from fieldcam.types.state import AnalysisState, WalkState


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
        view = WalkView(store, open_visit(store, block, recorded.day))
        _play(view, recorded, networks)
        finish_visit(view)
        yield from (_compare_scan(view, recorded, tag_id) for tag_id in recorded.tag_ids)


def finish_visit(view: WalkView) -> None:
    """Walk on from the last cluster of a closed walk, which finishes its scan."""
    view.store.transact(walk_on, view, view.get_current_tag())


def write_season(path: Path, networks: Path) -> None:
    """Create a data folder with both visits, atomically.

    Raises:
        InputError: If the folder holds something else.
    """
    if path.exists() and any(path.iterdir()):
        raise InputError(f"{path} is not empty.", "Choose a new folder with --data.")
    temp_path = make_temp_path(path)
    try:
        with open_numbered_store(temp_path, DataKind.SIMULATED) as store:
            list(walk_block(store, create_block(store), networks))
        if path.exists():
            path.rmdir()  # Windows cannot rename onto an empty folder.
        system.rename(temp_path, path)
        system.flush_folder(path.parent)
    finally:
        rmtree(temp_path, ignore_errors=True)


def _play(view: WalkView, recorded: RecordedVisit, networks: Path) -> None:
    """Play a video until it has ended and all its views are analyzed."""
    heard: SimpleQueue[events.LiveEvent | None] = SimpleQueue()
    playback = Playback(on_end=lambda: heard.put(None), is_real_time=False)
    config = recorded.configure_walk(view.store, networks, playback)
    state: WalkState | None = None
    with closing(config.start_walk(view.store, view.visit, heard.put)) as walk:
        walk.submit(StartPreview())
        while (event := heard.get()) is not None or state is None or state.waiting:
            match event:
                case events.Changed(changed) if changed.analysis.state is AnalysisState.STOPPED:
                    raise AnalysisError(f"The analysis stopped. {changed.analysis.last_error}")
                case events.Changed(changed):
                    state = changed
                case (
                    events.AnalysisFailed(error=error)
                    | events.CameraFailed(error)
                    | events.StorageFailed(error)
                    | events.TaskFailed(error)
                    | events.WalkCrashed(error)
                ):
                    raise error


def _compare_scan(view: WalkView, recorded: RecordedVisit, tag_id: int) -> ComparedScan:
    listed = view.get_list(tag_id)
    at = identify_detections(view, recorded.video, recorded.started_at, tag_id)
    first = next(each for each in load_truth(VISITS[0].video).passes if each.tag_id == tag_id)
    first_mm, days = {e.id: e.diameter_mm for e in first.fruitlets}, (recorded.day - DAYS[0]).days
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
    return ComparedScan(tag_id, recorded.day, len(listed.used), listed.final_step, tuple(rows))


def identify_detections(
    view: VisitView, video: Path, started_at: datetime, tag_id: int
) -> dict[FruitletRef, TrueFruitlet | None]:
    """Return the true fruitlet at the position of each detection of a rendered scan."""
    database, truth = view.store.database, load_truth(video)
    found = {}
    for record in list_cluster_captures(database, view.get_route().block, tag_id):
        if record.visit == view.visit and record.result is not None:
            time_s = (record.taken_at - started_at).total_seconds()
            for each in fetch_result(database, record.result.id).fruitlets:
                ref = FruitletRef(record.result.id, each.id)
                found[ref] = truth.find_fruitlet(time_s, each.center_px)
    return found
