"""The app with whichever camera is attached, and a log of its walk.

The arguments are the folder, the index of the demo's visit, and the value of `FIELDCAM_IMAGES`.
The base commit runs its own copy of this file, so keep the arguments and the log's format.
"""

import json
import os
import sys
from pathlib import Path
from time import monotonic, time

from textual.events import Key

from benchmarks.workloads import use_sixel
from fieldcam.camera.autocapture.machine import PassEnded
from fieldcam.camera.discovery import CameraFinder
from fieldcam.season.queries.calibration import store_fixed_calibration
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind, Preview
from fieldcam.types.aiming import PreviewResult
from fieldcam.types.state import WorkerConfig
from fieldcam.ui.demo.block import CALIBRATION, DAYS
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.runner import run_app
from fieldcam.ui.tui.screens.base import FullScreen
from fieldcam.ui.views.notices import Notice
from fieldcam.worker.previews import PreviewProcess
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.live_walk import LiveWalk, WalkConfig

KEY, ANSWER = "~", "Pressed"


def answer_key(app: FieldcamApp, event: Key) -> None:
    if event.character == KEY and isinstance(app.screen, FullScreen):
        app.screen.show_notice(Notice(f"{ANSWER} {monotonic()}"))


def main(folder: Path, visit_index: int, image_style: str) -> None:
    analyze = PreviewProcess.analyze
    write_pixels = FieldcamApp.write_pixels

    def record(kind: str, **values: object) -> None:
        log.write(json.dumps({"kind": kind, "at_s": monotonic()} | values) + "\n")

    def record_preview(process: PreviewProcess, frame: Preview, file: Path | None) -> PreviewResult:
        result = analyze(process, frame, file)
        record("Analyzed")
        return result

    def record_picture(app: FieldcamApp, text: str, may_drop: bool = False) -> bool:
        is_sent = write_pixels(app, text, may_drop)
        if is_sent and may_drop:  # Only a live picture may be dropped.
            record("Picture")
        return is_sent

    def record_message(message: messages.Message) -> None:
        match message:
            case messages.Changed(state):
                record(state.analysis.state.name)
            case messages.Saved(capture):
                taken_at = store.load_capture(capture.key).taken.exposure.taken_at
                record("Saved", at_s=taken_at.timestamp() - time() + monotonic())
            case PassEnded(views=views, is_complete=is_complete):
                record("PassEnded", views=views, is_complete=is_complete)
            case _:
                record(type(message).__name__)

    def start_walk(listener: messages.Listener) -> LiveWalk:
        def notify(message: messages.Message) -> None:
            listener(message)
            record_message(message)

        calibration = store_fixed_calibration(store, CALIBRATION)
        worker = WorkerConfig(CALIBRATION, data=folder)
        config = WalkConfig(CameraFinder(None).open, worker, calibration=calibration)
        block = store.ensure_block(BlockCreated("North"))
        return config.start_walk(store, store.ensure_visit(block, DAYS[visit_index]), notify)

    use_sixel(folder)
    os.environ["FIELDCAM_IMAGES"] = image_style
    FieldcamApp.write_pixels = record_picture
    PreviewProcess.analyze = record_preview
    FieldcamApp.on_key = answer_key
    with (
        (folder / "log").open("a", buffering=1) as log,
        open_store(folder / "data", DataKind.FIELD) as store,
    ):
        store.operator = "benchmark"
        run_app(start_walk)


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3])
