"""The app without camera hardware: the simulated row, the tutorial season and replays.

A simulated hand holds the camera, which can also simulate faults on command.
"""

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from datetime import date, timedelta
from functools import partial
from itertools import groupby
from pathlib import Path
from shutil import rmtree
from threading import Event
from typing import TYPE_CHECKING, Any, ClassVar

from textual import work
from textual.binding import Binding, BindingType

from fieldcam._util import system
from fieldcam._util.atomic import make_temp_path
from fieldcam._util.subprocesses import run_task
from fieldcam.camera.gps import GPS_VARIABLE
from fieldcam.camera.hand import HandHeldCamera
from fieldcam.camera.replay import RecordedDay
from fieldcam.camera.simulated import OrchardDay, OrchardProcess, plan_block, plan_season
from fieldcam.camera.virtual import CONNECTION_FAULTS, CameraFault, CaptureProcess, VirtualCamera
from fieldcam.dataset.numbers import open_numbered_store
from fieldcam.errors import InputError
from fieldcam.io.capture_folders import CaptureFile, read_capture_folder
from fieldcam.session.actions.scans import walk_on
from fieldcam.session.calibration import store_fixed_calibration
from fieldcam.session.setup import WalkSetup
from fieldcam.session.simulation import (
    OPERATOR,
    RENDER_DEADLINE_S,
    SIMULATION_LIMITS,
    ensure_tagged_block,
)
from fieldcam.session.view import VisitView, WalkView
from fieldcam.session.walk import LiveWalk, WalkConfig
from fieldcam.store.folder import find_database, resolve_data_path
from fieldcam.store.queries.blocks import list_blocks, list_visits
from fieldcam.store.queries.walks import load_route
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.store.rows.orchard import Block, Cluster
from fieldcam.store.store import Store
from fieldcam.tui.app import FieldcamApp
from fieldcam.tui.palette import ExtraCommand
from fieldcam.tui.runner import print_notice, run_app
from fieldcam.tui.screens.walk_screen import WalkScreen
from fieldcam.tui.text.notices import Notice
from fieldcam.types import DataKind, EntryId
from fieldcam.types.cameras import CameraPreset
from fieldcam.types.commands import StopPreview, Walk
from fieldcam.types.events import Changed, Listener, LiveEvent
from fieldcam.types.state import CameraState, WalkState, WorkerConfig
from fieldcam.vision.model_registry import find_models

if TYPE_CHECKING:
    from fieldcam.simulator import BlockPlan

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
PLAYING = "A simulated hand follows the cues. Any key pauses it."
PAUSED = "Paused. The arrow keys move the camera, and Enter goes to the next tag."
MOVES = {"left": (-1, 0), "right": (1, 0), "up": (0, 1), "down": (0, -1)}
"""The steps by which each arrow key turns the camera, and brings it closer."""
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
    """Start a walk to whose states the virtual camera reacts."""

    def react_and_notify(event: LiveEvent) -> None:
        if isinstance(event, Changed):
            camera.react(event.state)
        listener(event)

    calibration = store_fixed_calibration(store, setup.camera)
    rig = WalkConfig(camera.open, setup, SIMULATION_LIMITS, RENDER_DEADLINE_S, calibration)
    return rig.start_walk(store, visit, react_and_notify)


def build_camera_commands(
    get_camera: Callable[[], VirtualCamera], faults: Iterable[CameraFault]
) -> tuple[ExtraCommand, ...]:
    """Return the command palette entries that control the virtual camera."""

    def inject(fault: CameraFault | None, message: str) -> str:
        get_camera().inject_fault(fault)
        return message

    def press() -> str:
        get_camera().press()
        return "The camera's shutter button was pressed."

    texts = ((fault, *FAULT_TEXTS[fault]) for fault in faults)
    plug_in = partial(inject, None, "The camera is plugged in and will reconnect in a moment.")
    return (
        *(
            ExtraCommand(f"Camera: {name}", description, partial(inject, fault, message))
            for fault, name, message, description in texts
        ),
        ExtraCommand("Camera: plug it in", "Reconnects in a moment", plug_in),
        ExtraCommand("Camera: press its shutter", "Like the button on the camera", press),
    )


@dataclass(slots=True)
class SimulatedRowWalk:
    """The visits to a simulated row, of which one is being walked."""

    store: Store
    orchard: OrchardProcess
    block: EntryId
    days: Sequence[int]
    """The offsets from the row's first day, beginning with the current visit's."""
    sketch_rest: Callable[[Sequence[int]], None]
    """Completes these days with simulated sizes. It must run in a subprocess."""
    camera: HandHeldCamera = field(init=False)

    @property
    def today(self) -> date:
        """The date of the current visit."""
        return self.orchard.row.first_day + timedelta(days=self.days[0])

    def start(self, networks: Path, listener: Listener) -> LiveWalk:
        """Start walking the current visit with a new camera."""
        visit = self.store.ensure_visit(self.block, self.today)
        self.camera = HandHeldCamera(OrchardDay(self.orchard, self.days[0]))
        self.camera.aim(VisitView(self.store, visit).get_current_tag())
        analysis = WorkerConfig(self.orchard.row.calibration, data=networks)
        return start_virtual_walk(self.store, visit, self.camera, analysis, listener)


class DemoApp(FieldcamApp):
    """The app on a simulated row, with keys for the hand that holds the camera."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("j", "jump", "Jump", tooltip="Jump to a later day"),
        Binding("p", "resume", "Play", tooltip="Demo: let the hand go on"),
        Binding("g", "growth", "Growth", show=False, id="growth", tooltip="Growth: thin again?"),
    ]

    def __init__(self, row: SimulatedRowWalk, *arguments: Any, **options: Any) -> None:  # noqa: ANN401
        super().__init__(*arguments, **options)
        self._row, self._is_jumping, self._idle = row, False, Event()

    def _begin_walk(self) -> None:
        self._first_notice = None if self.opens_on_advice else Notice(PLAYING)
        self._is_jumping = False
        super()._begin_walk()

    def _show_state(self, state: WalkState) -> None:
        is_busy = state.camera is CameraState.EXPOSING or state.analysis.pending
        self._idle.clear() if is_busy else self._idle.set()
        if not self._is_jumping:  # A walk that is being closed reports its analysis as stopped.
            super()._show_state(state)

    def intercept_key(self, key: str) -> bool:
        """Pause the hand at any key on the Walk screen, and move it with the arrow keys."""
        if not isinstance(self.screen, WalkScreen) or key.lower() in ("j", "p"):
            return super().intercept_key(key)
        camera = self._row.camera
        if camera.follows_cues:
            camera.follows_cues = False
            self.screen.show_notice(Notice(PAUSED))
            self.screen.refresh_bindings()
        if key in MOVES:
            camera.turn(MOVES[key][0])
            camera.approach(MOVES[key][1])
        return key in MOVES or super().intercept_key(key)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer the demo's keys only on the Walk screen."""
        if action not in ("jump", "resume"):
            return super().check_action(action, parameters)
        is_walking = bool(self.screen_stack) and isinstance(self.screen, WalkScreen)
        return is_walking and (action == "jump" or not self._row.camera.follows_cues)

    def action_resume(self) -> None:
        """Let the hand follow the cues again."""
        self._row.camera.follows_cues = True
        self._announce(Notice(PLAYING))
        self.screen.refresh_bindings()
        self.back_to_walk()

    def action_jump(self) -> None:
        """Complete this visit with simulated sizes, and go to the next or else to the advice."""
        if not self._is_jumping and self.walk is not None:
            self._is_jumping = True
            self._announce(Notice("Filling in the other clusters with simulated sizes …"))
            self._jump(self.walk)

    @work(thread=True, group="walk")
    def _jump(self, walk: Walk) -> None:
        walk.submit(StopPreview())
        self._idle.wait(RENDER_DEADLINE_S)  # A photo without a result would keep its scan open.
        walk.close()
        self.walk, row = None, self._row
        view = WalkView(row.store, row.store.ensure_visit(row.block, row.today))
        row.store.transact(walk_on, view, view.get_current_tag())
        run_task(row.sketch_rest, row.days[:1])
        row.days, self.opens_on_advice = row.days[1:] or row.days, not row.days[1:]
        self.call_later(self._open_visit, row.today)


def run_simulated_row(
    data: Path | None,
    seed: int,
    clusters: int,
    days: Sequence[int],
    camera: CameraPreset = CameraPreset.FLASH_RIG,
) -> None:
    """Run the app on a simulated row until the operator quits. `data` is the `--data` option."""
    path, plan = (
        resolve_data_path(data, DataKind.SIMULATED),
        partial(plan_block, seed, clusters, camera),
    )
    with ExitStack() as stack:
        store = stack.enter_context(open_numbered_store(path, DataKind.SIMULATED))
        orchard = stack.enter_context(closing(OrchardProcess(plan)))
        store.sign_in(OPERATOR)
        block = ensure_tagged_block(store, seed, orchard.row, days)
        day, visit = find_due_visit(store, block, orchard.row.first_day, days)
        lines = []
        if load_route(store.database, visit).is_complete:
            lines = [f"The demo is over. To start again, delete {path} or use another --data."]
        sketch = partial(_sketch_rest, path, block, plan)
        row = SimulatedRowWalk(store, orchard, block, days[days.index(day) :], sketch)
        run_simulated_visits(row, data, lines)


def run_simulated_visits(
    row: SimulatedRowWalk, data: Path | None, lines: Sequence[str] = ()
) -> None:
    """Run the app until the operator quits. `lines` are extra messages to show at startup."""
    found = (*run_startup_check(row.store).messages, *iter_gps_notices(os.environ), *lines)
    setup, networks = WalkSetup(row.store, lambda: row.today), resolve_data_path(data)
    setup.sign_in(OPERATOR)
    setup.block, setup.visit = row.block, row.store.ensure_visit(row.block, row.today)
    commands = build_camera_commands(lambda: row.camera, CameraFault)
    start, create = partial(row.start, networks), partial(DemoApp, row)
    run_app(start, found, commands, find_models(networks), setup, create=create)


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
            build_camera_commands(lambda: camera, CONNECTION_FAULTS),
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
        days = [(last.day - orchard.row.first_day).days]
        sketch = partial(_sketch_rest, path, block.id, plan_season)
        run_simulated_visits(SimulatedRowWalk(store, orchard, block.id, days, sketch), data)


def _write_season(path: Path) -> None:
    """Write the simulated demo season to a new data folder, importing the writer lazily."""
    from fieldcam.dataset.demo_season import write_season

    write_season(path)


def _sketch_rest(
    path: Path, block: EntryId, plan: Callable[[], "BlockPlan"], days: Sequence[int]
) -> None:
    """Complete visits with sketches, importing their writer lazily."""
    from fieldcam.dataset.demo_season import sketch_rest

    sketch_rest(path, block, plan, days)
