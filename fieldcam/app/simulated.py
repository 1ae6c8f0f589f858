"""The app without camera hardware: the simulated row, the tutorial season and replays.

The virtual camera follows the operator along the route and can simulate faults on command.
"""

import os
from collections.abc import Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from datetime import date, timedelta
from functools import partial
from pathlib import Path

from fieldcam.app.hand_aimed import build_camera_commands, iter_gps_notices, start_virtual_walk
from fieldcam.app.rendered import OPERATOR, RENDER_DEADLINE_S, ensure_tagged_block
from fieldcam.app.running import print_notice, run_app
from fieldcam.camera.aimed import CameraFault, VirtualCamera
from fieldcam.camera.simulated import OrchardDay, OrchardProcess, plan_block
from fieldcam.models import find_models
from fieldcam.session.live import LiveWalk
from fieldcam.session.set_up.setting_up import WalkSetup
from fieldcam.session.viewing import VisitView
from fieldcam.store.folder import resolve_data_path
from fieldcam.store.queries.walks import load_route
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.store.store import Store, open_store
from fieldcam.values import DataKind, EntryId
from fieldcam.values.events import Changed, Listener, LiveEvent
from fieldcam.values.status import WorkerConfig
from fieldcam.words import format_count

RENDERING_NOTICE = "Rendering the first demo photo, which takes a few seconds …"
DELAY_NOTICE = "The demo is rendering the photo. A real camera is faster."
NEXT_DAY_HINT = "Restart the demo to continue with its next day."


@dataclass(frozen=True, slots=True)
class OrchardWalk:
    """A visit to a simulated orchard."""

    block: EntryId
    visit: EntryId
    day: date
    completion_hint: str = ""
    """An extra hint shown when no cluster is due."""


def run_simulated_row(data: Path | None, seed: int, clusters: int, days: Sequence[int]) -> None:
    """Run the app on a simulated row until the operator quits. `data` is the `--data` option."""
    path = resolve_data_path(data, DataKind.SIMULATED)
    with ExitStack() as stack:
        store = stack.enter_context(open_store(path, DataKind.SIMULATED))
        orchard = stack.enter_context(closing(OrchardProcess(partial(plan_block, seed, clusters))))
        block = ensure_tagged_block(store, seed, orchard.row, "by hand")
        day, visit = find_due_visit(store, block, orchard.row.first_day, days)
        last = _format_demo_end(path, days)
        found = (last,) if load_route(store.database, visit).is_complete else ()
        completion_hint = last if day == days[-1] else NEXT_DAY_HINT
        of_day = orchard.row.first_day + timedelta(days=day)
        run_simulated_visit(
            store, orchard, OrchardWalk(block, visit, of_day, completion_hint), data, found
        )


def run_simulated_visit(
    store: Store,
    orchard: OrchardProcess,
    walk: OrchardWalk,
    data: Path | None,
    lines: Sequence[str] = (),
) -> None:
    """Run the app on a simulated visit until the operator quits. `data` is the `--data` option."""
    found = (*run_startup_check(store).messages, *iter_gps_notices(os.environ), *lines)
    setup = WalkSetup(store, lambda: walk.day)
    setup.sign_in(OPERATOR)
    setup.block, setup.visit = walk.block, walk.visit
    stops = load_route(store.database, walk.visit).stops
    taken = {stop.tag_id: len(stop.captures) for stop in stops}
    day = (walk.day - orchard.row.first_day).days
    camera = VirtualCamera(OrchardDay(orchard, day), taken)
    first = VisitView(store, walk.visit).get_current_tag()
    if first is not None and not taken.get(first):
        print_notice(RENDERING_NOTICE)
        camera.prefetch_first(first, RENDER_DEADLINE_S)

    def start(listener: Listener) -> LiveWalk:
        analysis = WorkerConfig(orchard.row.calibration, data=resolve_data_path(data))

        def notify(event: LiveEvent) -> None:
            if isinstance(event, Changed):
                state = replace(
                    event.state, completion_hint=walk.completion_hint, delay_notice=DELAY_NOTICE
                )
                event = replace(event, state=state)
            listener(event)

        return start_virtual_walk(store, setup.visit or walk.visit, camera, analysis, notify)

    run_app(
        start,
        found,
        build_camera_commands(camera, CameraFault),
        find_models(resolve_data_path(data)),
        setup,
    )


def _format_demo_end(path: Path, days: Sequence[int]) -> str:
    return (
        f"The demo ends after {format_count(len(days), 'day')}. To start over, delete {path}"
        " or choose another folder with --data."
    )


def find_due_visit(
    store: Store, block: EntryId, first_day: date, days: Sequence[int]
) -> tuple[int, EntryId]:
    """Return the first day and visit that is not complete, or else the last one."""
    for day in days:
        visit = store.ensure_visit(block, first_day + timedelta(days=day))
        if not load_route(store.database, visit).is_complete:
            break
    return day, visit
