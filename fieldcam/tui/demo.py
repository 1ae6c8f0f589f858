"""The app without camera hardware: the simulated row, the tutorial season and replays.

The virtual camera follows the operator along the route and can simulate faults on command.
"""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from datetime import date, timedelta
from functools import partial
from itertools import groupby
from pathlib import Path
from shutil import rmtree

from fieldcam._util import system
from fieldcam._util.atomic import make_temp_path
from fieldcam._util.subprocesses import run_task
from fieldcam._util.text import format_count
from fieldcam.camera.gps import GPS_VARIABLE
from fieldcam.camera.replay import RecordedDay
from fieldcam.camera.simulated import OrchardDay, OrchardProcess, plan_block, plan_season
from fieldcam.camera.virtual import CONNECTION_FAULTS, CameraFault, CaptureProcess, VirtualCamera
from fieldcam.dataset.numbers import open_numbered_store
from fieldcam.errors import InputError
from fieldcam.io.capture_folders import CaptureFile, read_capture_folder
from fieldcam.session.calibration import store_fixed_calibration
from fieldcam.session.setup import WalkSetup
from fieldcam.session.simulation import (
    OPERATOR,
    RENDER_DEADLINE_S,
    SIMULATION_LIMITS,
    ensure_tagged_block,
)
from fieldcam.session.view import VisitView
from fieldcam.session.walk import LiveWalk, WalkConfig
from fieldcam.store.folder import find_database, resolve_data_path
from fieldcam.store.queries.blocks import list_blocks, list_visits
from fieldcam.store.queries.walks import load_route
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.store.rows.orchard import Block, Cluster
from fieldcam.store.store import Store
from fieldcam.tui.palette import ExtraCommand
from fieldcam.tui.runner import print_notice, run_app
from fieldcam.types import DataKind, EntryId
from fieldcam.types.cameras import CameraPreset
from fieldcam.types.events import Changed, Listener, LiveEvent
from fieldcam.types.state import WorkerConfig
from fieldcam.vision.model_registry import find_models

FAULT_TEXTS = {
    CameraFault.UNPLUGGED: (
        "unplug it",
        "The camera is unplugged.",
        ("Stays off until you plug it in"),
    ),
    CameraFault.SLOW: ("time out", "The next photo will time out.", "The next photo times out"),
    CameraFault.DARK: ("too dark", "The next photo will be dark.", "The next photo is too dark"),
    CameraFault.BLURRED: (
        "shake it",
        "The next photo will be blurred.",
        "The next photo is blurred",
    ),
    CameraFault.MISPAIRED: (
        "desynchronize",
        "The next photo's images will be out of sync.",
        "The images are out of sync",
    ),
    CameraFault.SWAPPED_CAMERAS: (
        "swap left and right",
        "The next photo's images will be swapped.",
        "The images are swapped",
    ),
}
"""The name, confirmation message and description of each simulated fault."""
RENDERING_NOTICE = "Rendering the first demo photo, which takes a few seconds …"
DELAY_NOTICE = "The demo is rendering the photo. A real camera is faster."
NEXT_DAY_HINT = "Restart the demo to continue with the next day."
Days = dict[date, list[CaptureFile]]


def iter_gps_notices(environ: Mapping[str, str]) -> Iterator[str]:
    """Yield a notice if a GPS receiver is configured, because it is ignored here."""
    if environ.get(GPS_VARIABLE, "").strip().lower() not in ("", "none"):
        yield (
            f"{GPS_VARIABLE} is ignored because these photos are not taken at the receiver's"
            " position."
        )


def start_virtual_walk(
    store: Store,
    visit: EntryId,
    camera: VirtualCamera,
    setup: WorkerConfig,
    listener: Listener,
) -> LiveWalk:
    """Start a walk in which the virtual camera is aimed at the current cluster."""

    def aim_and_notify(event: LiveEvent) -> None:
        if isinstance(event, Changed):
            camera.aim(event.state.tag_id)
        listener(event)

    calibration = store_fixed_calibration(store, setup.camera)
    rig = WalkConfig(camera.open, setup, SIMULATION_LIMITS, RENDER_DEADLINE_S, calibration)
    return rig.start_walk(store, visit, aim_and_notify)


def build_camera_commands(
    camera: VirtualCamera, mishaps: Iterable[CameraFault]
) -> tuple[ExtraCommand, ...]:
    """Return the command palette entries that control the virtual camera."""
    press = "Takes a photo, like the button on the camera"
    return (
        *(_build_fault_command(camera, mishap) for mishap in mishaps),
        ExtraCommand("Camera: plug it in", "Reconnects in a moment", partial(_plug_in, camera)),
        ExtraCommand("Camera: press its shutter", press, partial(_press, camera)),
    )


def _build_fault_command(camera: VirtualCamera, mishap: CameraFault) -> ExtraCommand:
    name, _, description = FAULT_TEXTS[mishap]
    return ExtraCommand(f"Camera: {name}", description, partial(_inject_fault, camera, mishap))


def _inject_fault(camera: VirtualCamera, mishap: CameraFault) -> str:
    camera.inject_fault(mishap)
    return FAULT_TEXTS[mishap][1]


def _plug_in(camera: VirtualCamera) -> str:
    camera.inject_fault(None)
    return "The camera is plugged in and will reconnect in a moment."


def _press(camera: VirtualCamera) -> str:
    camera.press()
    return "The camera's shutter button was pressed."


@dataclass(frozen=True, slots=True)
class OrchardWalk:
    """A visit to a simulated orchard."""

    block: EntryId
    visit: EntryId
    day: date
    completion_hint: str = ""
    """An extra hint shown when no cluster is due."""


def run_simulated_row(
    data: Path | None,
    seed: int,
    clusters: int,
    days: Sequence[int],
    camera: CameraPreset = CameraPreset.FLASH_RIG,
) -> None:
    """Run the app on a simulated row until the operator quits. `data` is the `--data` option."""
    path = resolve_data_path(data, DataKind.SIMULATED)
    with ExitStack() as stack:
        store = stack.enter_context(open_numbered_store(path, DataKind.SIMULATED))
        orchard = stack.enter_context(
            closing(OrchardProcess(partial(plan_block, seed, clusters, camera)))
        )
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
    """Run the app on a simulated visit until the operator quits.

    `data` is the `--data` option, and `lines` holds extra messages to show at startup.
    """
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
    """Return the message that the demo has no more days and how to start over."""
    return (
        f"The demo ends after {format_count(len(days), 'day')}. To start over, delete {path}"
        " or choose another folder with --data."
    )


def find_due_visit(
    store: Store, block: EntryId, first_day: date, days: Sequence[int]
) -> tuple[int, EntryId]:
    """Return the day offset and ID of the first incomplete visit, or else of the last.

    `days` holds offsets from `first_day`. Visits are created as needed.
    """
    for day in days:
        visit = store.ensure_visit(block, first_day + timedelta(days=day))
        if not load_route(store.database, visit).is_complete:
            break
    return day, visit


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
        store = stack.enter_context(open_numbered_store(path, DataKind.FIELD))
        process = stack.enter_context(closing(CaptureProcess()))
        found = (*run_startup_check(store).messages, *iter_gps_notices(os.environ))
        store.sign_in("replay")
        day, visit = choose_visit(store, folder.resolve().name, days)
        setup = WorkerConfig(days[day][0].calibration, data=default_path)
        taken = {
            stop.tag_id: len(stop.captures) for stop in load_route(store.database, visit).stops
        }
        camera = VirtualCamera(RecordedDay(process, days[day]), taken)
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
    """Return the date and visit ID of the first replay day with clusters left to capture.

    If all are complete, the last day is used. The block, visits and clusters are created as needed.
    """
    block = store.ensure_block(Block(f"Replay of {name}"))
    for day, captures in days.items():
        visit = store.ensure_visit(block, day)
        known = {stop.tag_id for stop in load_route(store.database, visit).stops}
        tags = dict.fromkeys(capture.tag_id for capture in captures)
        store.append(*(Cluster(block, tag_id) for tag_id in tags if tag_id not in known))
        if load_route(store.database, visit).next_tag() is not None:
            break
    return day, visit


def get_season_folder(data: Path | None) -> Path:
    """Return the `--data` folder, or else a folder next to the demo's."""
    path = resolve_data_path(data, DataKind.SIMULATED)
    return path if data is not None else path.with_name(f"{path.name}-season")


def ensure_season(path: Path) -> None:
    """Create the tutorial season atomically, unless it exists.

    It has three visits, the last of which is unfinished.

    Raises:
        InputError: If the folder holds something else.
    """
    if find_database(path).exists():
        return
    if path.exists() and any(path.iterdir()):
        raise InputError(f"{path} is not empty.", "Choose a new folder with --data.")
    print_notice("Generating a season of 50 clusters, which takes a few seconds …")
    temp_path = make_temp_path(path)
    try:
        run_task(_write_season, temp_path)  # Rendering loads OpenCV, which the UI must not.
        system.rename(temp_path, path)
        system.flush_folder(path.parent)
    finally:
        rmtree(temp_path, ignore_errors=True)


def run_season(data: Path | None) -> None:
    """Run the app on the season's last visit until the operator quits."""
    path = get_season_folder(data)
    with ExitStack() as stack:
        orchard = stack.enter_context(closing(OrchardProcess(plan_season)))
        ensure_season(path)
        store = stack.enter_context(open_numbered_store(path, DataKind.SIMULATED))
        block = list_blocks(store.database)[0]
        last = list_visits(store.database, block.id)[-1]
        run_simulated_visit(store, orchard, OrchardWalk(block.id, last.id, last.day), data)


def _write_season(path: Path) -> None:
    """Write the simulated demo season to a new data folder, importing the writer lazily."""
    from fieldcam.dataset.demo_season import write_season

    write_season(path)
