"""The app on a folder of recorded captures, as if each was taken on the walk."""

import os
from collections.abc import Sequence
from contextlib import ExitStack, closing
from datetime import date
from functools import partial
from itertools import groupby
from pathlib import Path

from fieldcam.app.hand_aimed import start_walk, tricks, unused_receiver
from fieldcam.app.running import run
from fieldcam.camera.aimed import OF_THE_CABLE, AimedCamera
from fieldcam.camera.replay import RecordedDay, ReplayProcess
from fieldcam.exchange.capture_folder import CaptureFile, read_capture_folder
from fieldcam.models import find_models
from fieldcam.store.folder import data_path
from fieldcam.store.queries.walks import walk_route
from fieldcam.store.recovery.startup import startup_check
from fieldcam.store.rows.orchard import Block, Cluster
from fieldcam.store.store import Store, open_store
from fieldcam.values import DataKind, EntryId
from fieldcam.values.status import Setup

Days = dict[date, list[CaptureFile]]


def walk_recorded_folder(data: Path | None, folder: Path) -> None:
    """Run the app on a folder of recorded captures until the operator quits.

    `data` is the `--data` option. Without it, the captures go to a separate replay folder.
    """
    days = by_day(read_capture_folder(folder).captures)
    own = data_path(data)
    path = own if data is not None else own.with_name(f"{own.name}-replay")
    with ExitStack() as stack:
        store = stack.enter_context(open_store(path, DataKind.FIELD))
        process = stack.enter_context(closing(ReplayProcess()))
        found = (*startup_check(store).sentences, *unused_receiver(os.environ))
        store.sign_in("replay")
        day, visit = choose_visit(store, folder.resolve().name, days)
        setup = Setup(days[day][0].calibration, data=own)
        camera = AimedCamera(RecordedDay(process, days[day]))
        start = partial(start_walk, store, visit, camera, setup)
        run(start, found, tricks(camera, OF_THE_CABLE), find_models(own))


def by_day(captures: Sequence[CaptureFile]) -> Days:
    """Group the analyzable captures by day, or all captures if none is analyzable."""
    usable = [capture for capture in captures if not capture.obstacle] or captures
    return {day: list(taken) for day, taken in groupby(usable, key=lambda capture: capture.day)}


def choose_visit(store: Store, name: str, days: Days) -> tuple[date, EntryId]:
    """Return the first day with clusters left, or else the last, after adding its clusters."""
    block = store.block(Block(f"Replay of {name}"))
    for day, captures in days.items():
        visit = store.visit(block, day)
        known = {stop.tag_id for stop in walk_route(store.database, visit).stops}
        tags = dict.fromkeys(capture.tag_id for capture in captures)
        store.append(*(Cluster(block, tag_id) for tag_id in tags if tag_id not in known))
        if walk_route(store.database, visit).next_tag() is not None:
            break
    return day, visit
