"""The app on a folder of recorded captures, as if each was taken on the walk."""

import os
from collections.abc import Sequence
from contextlib import ExitStack, closing
from datetime import date
from functools import partial
from itertools import groupby
from pathlib import Path

from fieldcam.app.hand_aimed import build_camera_commands, iter_gps_notices, start_virtual_walk
from fieldcam.app.running import run_app
from fieldcam.camera.aimed import CONNECTION_FAULTS, VirtualCamera
from fieldcam.camera.replay import RecordedDay, ReplayProcess
from fieldcam.exchange.capture_folder import CaptureFile, read_capture_folder
from fieldcam.models import find_models
from fieldcam.store.folder import resolve_data_path
from fieldcam.store.queries.walks import load_route
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.store.rows.orchard import Block, Cluster
from fieldcam.store.store import Store, open_store
from fieldcam.values import DataKind, EntryId
from fieldcam.values.status import WorkerConfig

Days = dict[date, list[CaptureFile]]


def run_replay(data: Path | None, folder: Path) -> None:
    """Run the app on a folder of recorded captures until the operator quits.

    `data` is the `--data` option. Without it, the captures go to a separate replay folder.
    """
    days = group_by_day(read_capture_folder(folder).captures)
    default_path = resolve_data_path(data)
    path = (
        default_path if data is not None else default_path.with_name(f"{default_path.name}-replay")
    )
    with ExitStack() as stack:
        store = stack.enter_context(open_store(path, DataKind.FIELD))
        process = stack.enter_context(closing(ReplayProcess()))
        found = (*run_startup_check(store).messages, *iter_gps_notices(os.environ))
        store.sign_in("replay")
        day, visit = choose_visit(store, folder.resolve().name, days)
        setup = WorkerConfig(days[day][0].calibration, data=default_path)
        camera = VirtualCamera(RecordedDay(process, days[day]))
        start = partial(start_virtual_walk, store, visit, camera, setup)
        run_app(
            start,
            found,
            build_camera_commands(camera, CONNECTION_FAULTS),
            find_models(default_path),
        )


def group_by_day(captures: Sequence[CaptureFile]) -> Days:
    """Group the analyzable captures by day, or all captures if none is analyzable."""
    usable = [capture for capture in captures if not capture.obstacle] or captures
    return {day: list(taken) for day, taken in groupby(usable, key=lambda capture: capture.day)}


def choose_visit(store: Store, name: str, days: Days) -> tuple[date, EntryId]:
    """Return the first day with clusters left, or else the last, after adding its clusters."""
    block = store.ensure_block(Block(f"Replay of {name}"))
    for day, captures in days.items():
        visit = store.ensure_visit(block, day)
        known = {stop.tag_id for stop in load_route(store.database, visit).stops}
        tags = dict.fromkeys(capture.tag_id for capture in captures)
        store.append(*(Cluster(block, tag_id) for tag_id in tags if tag_id not in known))
        if load_route(store.database, visit).next_tag() is not None:
            break
    return day, visit
