"""The app's own walk around a rendered cluster on two days, and the data folder that it leaves."""

import shutil
import sys
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

import msgspec

from export.common import open_process_pool
from export.data.render_sweeps import DAYS, ViewTruth, describe_view, is_windy, plan_block
from export.evaluate.common import load_pipeline, to_visit_date
from export.evaluate.pass_scores import PassedCluster
from export.simulator import BlockPlan
from export.simulator.cameras import CameraPreset
from export.simulator.hand_held import HandHeldCamera
from fieldcam import __version__
from fieldcam._util.atomic import write_durably
from fieldcam._util.text import format_count
from fieldcam.camera.autocapture.machine import PassEnded, PassStarted
from fieldcam.errors import InputError
from fieldcam.season.queries.calibration import store_fixed_calibration
from fieldcam.season.queries.images import load_rectified_pair
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store, open_read_only, open_store
from fieldcam.tracking.listing import list_fruitlets
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ScanInput
from fieldcam.types import AnalysisResult, DataKind, Detection, EntryId, StereoPair
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.types.serialization import dump_json, parse_result
from fieldcam.types.state import WorkerConfig
from fieldcam.types.stored_lists import UNTOUCHED
from fieldcam.vision.model_registry import find_models
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.headless import walk_to_end
from fieldcam.workflows.walk.live_walk import WalkConfig

FOLDER = Path("export/.cache/passes")
MAX_ATTEMPTS = 2


@dataclass(frozen=True, slots=True)
class Loop:
    """The passes that one loop around a cluster produced, and the ground truth of its views."""

    attempt: int
    """0 for the first of its day."""
    passes: list[PassEnded]
    truths: dict[EntryId, ViewTruth]

    @property
    def is_complete(self) -> bool:
        """Whether it gave a complete pass, so that the app asks for no other loop."""
        return any(ended.is_complete for ended in self.passes)


def circle(store: Store, visit: EntryId, camera: HandHeldCamera, attempt: int) -> Loop:
    """Let the walk take, save and analyze its views while the hand circles a cluster once."""
    loop = Loop(attempt, [], {})

    def configure(on_end: Callable[[], None]) -> WalkConfig:
        camera.on_end = on_end
        stored = store_fixed_calibration(store, camera.calibration)
        worker = WorkerConfig(camera.calibration)
        return WalkConfig(lambda: camera, worker, calibration=stored, frame_s=None)

    def react(message: messages.Message) -> None:
        match message:
            case messages.Saved(capture):
                assert camera.last_truth is not None
                loop.truths[capture.key] = describe_view(camera.last_truth, camera.calibration)
            case PassStarted():
                camera.start_loop()
            case PassEnded():
                loop.passes.append(message)
                # An extra view would depend on when the results arrive, and so on the computer.
                if message.is_complete:
                    camera.close()

    walk_to_end(store, visit, configure, react)
    return loop


@dataclass(frozen=True)
class ClusterWalk:
    """Both visits to one cluster of a block. Its folder has a data folder and the truth."""

    block: BlockPlan
    index: int
    folder: Path

    @property
    def is_done(self) -> bool:
        """Whether both visits were walked, and their data folder is still there."""
        return (self.folder / "loops.json").exists() and (self.folder / "data").exists()

    def run(self) -> None:
        """Walk both visits, in place of whatever the folder has."""
        shutil.rmtree(self.folder, ignore_errors=True)
        loops = []
        with open_store(self.folder / "data", DataKind.SIMULATED) as store:
            store.operator = "simulator"
            block_id = store.ensure_block(BlockCreated("Rendered"))
            for day in DAYS:
                visit = store.ensure_visit(block_id, to_visit_date(day))
                for attempt in range(MAX_ATTEMPTS):
                    camera = HandHeldCamera(
                        self.block, self.index, day, attempt, is_windy(self.index)
                    )
                    loops.append(circle(store, visit, camera, attempt))
                    if loops[-1].is_complete:
                        break
        write_durably(self.folder / "loops.json", dump_json(loops))

    def update(self) -> None:
        """Walk both visits or, if another version has walked them, analyze its photos again.

        The walk's choice of photos does not depend on their results. As on a walk, each photo is
        searched where the earlier ones have located the cluster.
        """
        if not self.is_done:
            self.run()
        stored_scans = self.load_cluster().scans
        if all(_is_current(view.result) for scan in stored_scans for view in scan.views):
            return
        pipeline = load_pipeline()
        scans: list[ScanInput] = []
        for stored in stored_scans:
            scan = replace(stored, views=())
            for view in stored.views:
                old = view.result
                listed = list_fruitlets(track_fruitlets([*scans, scan]), scan.day)
                expected = listed.build_expectation(old.expectation.tag_id, view.is_followed)
                new = pipeline.analyze(self.load_pair(view.id), old.calibration, expected)
                scan = replace(scan, views=(*scan.views, replace(view, result=new)))
            scans.append(scan)
        with open_store(self.folder / "data", DataKind.SIMULATED) as store:
            for view in (view for scan in scans for view in scan.views):
                encoded = parse_result(dump_json(view.result))
                store.save_result(view.id, encoded, view.result.timing_ms["total"])

    def load_loops(self) -> list[Loop]:
        """Return the loops of both days, in order."""
        return msgspec.json.decode((self.folder / "loops.json").read_bytes(), type=list[Loop])

    def load_cluster(self) -> PassedCluster:
        """Return the scans as the app has them. A day without a view gives an empty scan."""
        plan = self.block.clusters[self.index]
        # Their lists are left out, because today's tracker is to be judged.
        loaded = self._season.load_scans(plan.tag_id)
        stored = {scan.day: replace(scan, stored=UNTOUCHED) for scan in loaded}
        scans = (stored.get(day, ScanInput(day, ())) for day in map(to_visit_date, DAYS))
        truths = {key: truth for loop in self.load_loops() for key, truth in loop.truths.items()}
        return PassedCluster(plan, tuple(scans), truths)

    def load_pair(self, view_id: EntryId) -> StereoPair:
        """Load a view's rectified images."""
        capture = self._season.captures[view_id]
        calibration = self._season.load_view(capture).result.calibration
        return load_rectified_pair(self._season, capture, calibration)

    def measure_at(self, view_id: EntryId, at_px: PointPx | SpanPx) -> Detection | None:
        """Measure at a point or span of a view, and return None if that fails."""
        result = self._season.load_view(self._season.captures[view_id]).result
        try:
            return load_pipeline().measure_at(self.load_pair(view_id), result, at_px)
        except InputError:
            return None

    @cached_property
    def _season(self) -> StoredSeason:
        with open_read_only(self.folder / "data") as store:
            return store.choose_season(None)


def _is_current(result: AnalysisResult) -> bool:
    return (result.software_version, result.models) == (__version__, find_models().hashes)


def walk_block(seed: int, camera: CameraPreset, clusters: int, processes: int) -> list[ClusterWalk]:
    """Walk the first clusters of a seed's block. The photos of an earlier run are used again."""
    block = plan_block(seed, camera)
    folder = FOLDER.resolve() / f"{camera}-{seed}"
    walks = [ClusterWalk(block, index, folder / f"{index:02d}") for index in range(clusters)]
    if reused := sum(walk.is_done for walk in walks):
        print(f"Reusing {format_count(reused, 'cluster')} from {folder}.", file=sys.stderr)
    with open_process_pool(processes) as pool:
        for done, _ in enumerate(pool.map(ClusterWalk.update, walks), 1):
            print(f"Walked {done} of {format_count(clusters, 'cluster')}.", file=sys.stderr)
    return walks
