"""A walk with the attached camera: `python -m support.uvc_walk DATA BLOCK DAYS_AGO`."""

import sys
from contextlib import closing
from datetime import date, timedelta
from pathlib import Path
from queue import SimpleQueue

from fieldcam.camera.discovery import CameraFinder
from fieldcam.season.commands.navigation import claim_tag
from fieldcam.season.queries.calibration import LatestCalibration
from fieldcam.storage.journal.events import BlockCreated, TagAssigned
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind
from fieldcam.types.state import WorkerConfig, WorkerLimits
from fieldcam.worker.submission import AnalysisFailed, VerdictReady
from fieldcam.workflows.walk.live_walk import WalkConfig
from fieldcam.workflows.walk.messages import CameraFailed, Message, Saved
from support.requests import SHOOT, STOP_PREVIEW, do

TAG_ID = 8
PATIENCE_S = 300.0


def scan_cluster(data: Path, name: str, days_ago: int) -> None:
    """Take one photo of a cluster as the app does, and wait for its verdict."""
    events: SimpleQueue[Message] = SimpleQueue()
    with open_store(data, DataKind.FIELD) as store:
        store.operator = "Ana"
        block = store.ensure_block(BlockCreated(name))
        store.append(TagAssigned(block, TAG_ID))
        worker, limits = WorkerConfig(None, data=data), WorkerLimits(pair_s=PATIENCE_S)
        config = WalkConfig(
            CameraFinder(data).open, worker, limits, PATIENCE_S, LatestCalibration(store)
        )
        visit = store.ensure_visit(block, date.today() - timedelta(days_ago))
        with closing(config.start_walk(store, visit, events.put)) as live:
            do(claim_tag, TAG_ID).send(live)  # Each test block has this tag.
            SHOOT.send(live)
            while not isinstance(event := events.get(timeout=PATIENCE_S), VerdictReady):
                if isinstance(event, CameraFailed | AnalysisFailed):
                    raise event.error
                if isinstance(event, Saved):
                    STOP_PREVIEW.send(live)


if __name__ == "__main__":
    scan_cluster(Path(sys.argv[1]), sys.argv[2], int(sys.argv[3]))
