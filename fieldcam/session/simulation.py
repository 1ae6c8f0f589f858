"""Walks of the simulated orchard: the shared setup, and a walk without a screen."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from datetime import timedelta
from itertools import product
from pathlib import Path
from queue import SimpleQueue
from threading import TIMEOUT_MAX
from typing import TYPE_CHECKING

from fieldcam._util.text import format_count
from fieldcam.camera.simulated import SimulatedCamera, SimulatedRow, SimulatedVisit, describe_block
from fieldcam.growth.recommendation import SPRAY_ACTS_AFTER_DAYS
from fieldcam.session.blocks import import_route
from fieldcam.session.calibration import store_fixed_calibration
from fieldcam.session.walk import LiveWalk, WalkConfig
from fieldcam.store.captures import fetch_result
from fieldcam.store.clusters import load_fruitlet_list
from fieldcam.store.queries.captures import get_row
from fieldcam.store.queries.walks import is_planned
from fieldcam.store.rows.orchard import Block, BlockSetting, Spray
from fieldcam.store.store import Store
from fieldcam.types import (
    AnalysisResult,
    EntryId,
    PlannedRoute,
    PlannedStop,
    Setting,
)
from fieldcam.types.commands import FinishScan, GoTo, Shoot
from fieldcam.types.events import (
    AnalysisFailed,
    CameraFailed,
    Changed,
    ConfirmationRequested,
    CorruptionFound,
    LiveEvent,
    Saved,
    StorageFailed,
    TaskFailed,
    VerdictReady,
    WalkCrashed,
)
from fieldcam.types.scans import MAX_VIEWS, FruitletList, NextStep
from fieldcam.types.state import AnalysisState, WorkerConfig, WorkerLimits

if TYPE_CHECKING:
    from fieldcam.simulator import BlockPlan
    from fieldcam.simulator.truth import Truth

OPERATOR = "demo"
CLUSTERS_PER_TREE = 5
CROP_PLAN = {Setting.BLOOM_CLUSTERS_PER_TREE: 70, Setting.TARGET_FRUIT_PER_TREE: 100}
RENDER_DEADLINE_S = TIMEOUT_MAX
"""No limit: rendering can take minutes on a busy machine, and a crash is reported anyway."""
SIMULATION_LIMITS = WorkerLimits(pair_s=30.0)
"""Rendering competes for the cores that the worker has to itself in the field."""
Reporter = Callable[[str], None]


def ensure_tagged_block(
    store: Store, seed: int, row: SimulatedRow, days: Sequence[int], suffix: str = ""
) -> EntryId:
    """Return a simulated row's block, creating it with all that a forecast needs if it is new.

    `days` are those of its visits, and `suffix` ends its name.
    """
    clusters = format_count(len(row.tag_ids), "cluster")
    block = store.ensure_block(Block(f"Row {seed}, {clusters}{suffix}"))
    if not is_planned(store.database, block):
        trees = (str(index // CLUSTERS_PER_TREE + 1) for index in range(len(row.tag_ids)))
        import_route(store, block, PlannedRoute(tuple(map(PlannedStop, trees, row.tag_ids)), ()))
        sprayed_on = row.first_day + timedelta(days=days[-1] - SPRAY_ACTS_AFTER_DAYS)
        settings = (BlockSetting(block, *each) for each in CROP_PLAN.items())
        store.append(*settings, Spray(block, sprayed_on, "6-BA", "150 ppm"))
    return block


@dataclass(frozen=True, slots=True, eq=False)
class RowView:
    """One analyzed view of a simulated scan, with its ground truth."""

    result_id: EntryId
    result: AnalysisResult
    truth: Truth
    duration_ms: float
    """The time from saving the capture to having the result."""


@dataclass(frozen=True, slots=True, eq=False)
class RowScan:
    """The scan of a simulated cluster."""

    tag_id: int
    day: int
    views: tuple[RowView, ...]
    fruitlets: FruitletList


def walk_row(
    store: Store,
    block: EntryId,
    plan: BlockPlan,
    days: Sequence[int],
    networks: Path,
    report: Reporter,
) -> Iterator[RowScan]:
    """Scan each cluster of a plan on each day with the shutter button, and yield the scans.

    `report` receives messages about problems. `networks` is the data folder that may hold custom
    networks. Camera and storage errors are raised, because nothing more can be saved.
    """
    row = describe_block(plan)
    calibration = store_fixed_calibration(store, row.calibration)
    analysis = WorkerConfig(row.calibration, data=networks)
    stops = list(product(days, range(len(row.tag_ids))))
    with SimulatedCamera(plan) as camera:
        rig = WalkConfig(
            lambda: camera, analysis, SIMULATION_LIMITS, RENDER_DEADLINE_S, calibration
        )
        for day in days:
            visit = store.ensure_visit(block, row.first_day + timedelta(days=day))
            events: SimpleQueue[LiveEvent] = SimpleQueue()
            with closing(rig.start_walk(store, visit, events.put)) as walk:
                for index, tag_id in enumerate(row.tag_ids):
                    for on, ahead in stops[stops.index((day, index)) :][:2]:
                        for view in range(3):
                            camera.prepare(SimulatedVisit(ahead, on, view))
                    camera.aim(index, day)
                    walk.submit(GoTo(tag_id))
                    views = tuple(_take_views(store, walk, camera, events, report))
                    listed = load_fruitlet_list(
                        store.database, block, tag_id, row.first_day + timedelta(days=day)
                    )
                    yield RowScan(tag_id, day, views, listed)


def _take_views(
    store: Store,
    walk: LiveWalk,
    camera: SimulatedCamera,
    events: SimpleQueue[LiveEvent],
    report: Reporter,
) -> Iterator[RowView]:
    """Press the shutter until the current scan needs no more views, and then finish it."""
    for _ in range(MAX_VIEWS):
        walk.submit(Shoot())
        outcome = _wait_for_analysis(events, report)
        if isinstance(outcome, str):
            report(f"The photo is saved, but has no sizes: {outcome}")
            return
        assert camera.last is not None
        found = get_row(store.database, "current_capture", outcome.capture.key)["result"]
        result = fetch_result(store.database, found)
        yield RowView(found, result, camera.last.truth, outcome.duration_ms)
        if outcome.next_step in (NextStep.DONE, NextStep.CONFIRM):
            break
    walk.submit(FinishScan())


def _wait_for_analysis(events: SimpleQueue[LiveEvent], report: Reporter) -> VerdictReady | str:
    """Return the outcome of the photo that is being taken, or the reason why it has none."""
    saved, stopped = None, ""
    while saved is None or not stopped:
        match event := events.get():
            case (
                CameraFailed(error) | StorageFailed(error) | TaskFailed(error) | WalkCrashed(error)
            ):
                raise error
            case ConfirmationRequested():
                event.confirm()
            case CorruptionFound(message):
                report(message)
            case Saved(capture):
                saved = capture.key
            case VerdictReady(capture) if capture.key == saved:
                return event
            case AnalysisFailed(capture, _, error) if capture.key == saved:
                return str(error)
            case Changed(state) if state.analysis.state is AnalysisState.STOPPED:
                stopped = state.analysis.last_error
    return stopped
