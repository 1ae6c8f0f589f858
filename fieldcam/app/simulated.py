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

from fieldcam.app.hand_aimed import start_walk, tricks, unused_receiver
from fieldcam.app.rendered import OPERATOR, RENDER_DEADLINE_S, kept_row
from fieldcam.app.running import run, say
from fieldcam.camera.aimed import AimedCamera, Mishap
from fieldcam.camera.simulated import OrchardDay, OrchardProcess, plan_block
from fieldcam.models import find_models
from fieldcam.session.live import LiveWalk
from fieldcam.session.set_up.setting_up import SetUp
from fieldcam.session.viewing import VisitView
from fieldcam.store.folder import data_path
from fieldcam.store.queries.walks import walk_route
from fieldcam.store.recovery.startup import startup_check
from fieldcam.store.store import Store, open_store
from fieldcam.values import DataKind, EntryId
from fieldcam.values.events import Changed, Listener, LiveEvent
from fieldcam.values.status import Setup
from fieldcam.words import number_of

RENDERING = "Rendering the first demo photo, which takes a few seconds …"
PATIENCE = "The demo is rendering the photo. A real camera is faster."
NEXT_DAY = "Restart the demo to continue with its next day."


@dataclass(frozen=True, slots=True)
class OrchardWalk:
    """A visit to a simulated orchard."""

    block: EntryId
    visit: EntryId
    day: date
    afterwards: str = ""
    """An extra hint shown when no cluster is due."""


def walk_simulated_row(data: Path | None, seed: int, clusters: int, days: Sequence[int]) -> None:
    """Run the app on a simulated row until the operator quits. `data` is the `--data` option."""
    path = data_path(data, DataKind.SIMULATED)
    with ExitStack() as stack:
        store = stack.enter_context(open_store(path, DataKind.SIMULATED))
        orchard = stack.enter_context(closing(OrchardProcess(partial(plan_block, seed, clusters))))
        block = kept_row(store, seed, orchard.row, "by hand")
        day, visit = due_visit(store, block, orchard.row.first_day, days)
        last = _last_day(path, days)
        found = (last,) if walk_route(store.database, visit).settled else ()
        afterwards = last if day == days[-1] else NEXT_DAY
        of_day = orchard.row.first_day + timedelta(days=day)
        walk_orchard(store, orchard, OrchardWalk(block, visit, of_day, afterwards), data, found)


def walk_orchard(
    store: Store,
    orchard: OrchardProcess,
    walk: OrchardWalk,
    data: Path | None,
    lines: Sequence[str] = (),
) -> None:
    """Run the app on a simulated visit until the operator quits. `data` is the `--data` option."""
    found = (*startup_check(store).sentences, *unused_receiver(os.environ), *lines)
    set_up = SetUp(store, lambda: walk.day)
    set_up.sign_in(OPERATOR)
    set_up.block, set_up.visit = walk.block, walk.visit
    stops = walk_route(store.database, walk.visit).stops
    taken = {stop.tag_id: len(stop.captures) for stop in stops}
    day = (walk.day - orchard.row.first_day).days
    camera = AimedCamera(OrchardDay(orchard, day), taken)
    first = VisitView(store, walk.visit).standing()
    if first is not None and not taken.get(first):
        say(RENDERING)
        camera.make_first(first, RENDER_DEADLINE_S)

    def start(listener: Listener) -> LiveWalk:
        analysis = Setup(orchard.row.calibration, data=data_path(data))

        def tell(event: LiveEvent) -> None:
            if isinstance(event, Changed):
                state = replace(event.state, afterwards=walk.afterwards, patience=PATIENCE)
                event = replace(event, state=state)
            listener(event)

        return start_walk(store, set_up.visit or walk.visit, camera, analysis, tell)

    run(start, found, tricks(camera, Mishap), find_models(data_path(data)), set_up)


def _last_day(path: Path, days: Sequence[int]) -> str:
    return (
        f"The demo ends after {number_of(len(days), 'day')}. To start over, delete {path}"
        " or choose another folder with --data."
    )


def due_visit(
    store: Store, block: EntryId, first_day: date, days: Sequence[int]
) -> tuple[int, EntryId]:
    """Return the first day and visit that is not complete, or else the last one."""
    for day in days:
        visit = store.visit(block, first_day + timedelta(days=day))
        if not walk_route(store.database, visit).settled:
            break
    return day, visit
