"""The app on a recording: the demo's two visits and its sync, or its finished season."""

import asyncio
import math
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import date
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Any, ClassVar

from textual import work
from textual.binding import Binding, BindingType
from textual.screen import Screen

from fieldcam.camera.autocapture.machine import PassEnded
from fieldcam.camera.recording import Playback
from fieldcam.season.commands.state import WalkState
from fieldcam.storage.store.recovery import run_startup_check
from fieldcam.storage.store.store import Store
from fieldcam.storage.store.tables import open_with_tables
from fieldcam.storage.sync.status import count_unsynced
from fieldcam.types import DataKind, EntryId
from fieldcam.types.state import AnalysisState
from fieldcam.ui.demo.block import OPERATOR, VISITS, count_sample_clusters, create_block, open_visit
from fieldcam.ui.demo.office import DemoOffice, open_office
from fieldcam.ui.terminal.appearance import Switch
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.dialogs.basic import NoticeDialog
from fieldcam.ui.tui.runner import run_app
from fieldcam.ui.tui.screens.base import FullScreen, list_mounted_screens
from fieldcam.ui.tui.screens.check_screen import CHECK_GROUP
from fieldcam.ui.tui.screens.sync_control import SyncEnded
from fieldcam.ui.tui.screens.tasks import Task
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.widgets.pictures import PICTURE_GROUP
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.web.addresses import ListenAddress
from fieldcam.vision.model_registry import find_models
from fieldcam.workflows.syncing import SyncResult
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import Listener
from fieldcam.workflows.walk.setup import WalkSetup

INTRODUCTION = (
    "fieldcam measures young apples, to tell whether a tree needs thinning. In this demo, a"
    " rendered video is the camera. The rest is the real app. It takes under three minutes.",
    "1. The camera circles a cluster, and you see its sizes.\n"
    "2. The first loop breaks off, so the app asks for a retake.\n"
    "3. Four days later, each fruitlet gets its growth rate.\n"
    "4. The forecast says whether to thin again.\n"
    "5. The data is synced to a drive, and an office confirms it.",
    "Two of the 40 clusters are filmed, and the others are samples. During the walk, P pauses,"
    " and B opens a sharp photo in your browser.",
)
PLAYING = "Visit {visit} of 2: a rendered, flash-lit video. The other {count} clusters are samples."
BASIS = "Two clusters are from the video. The other {count} are samples from a table."
PAUSED = "Paused. On the keyboard, P goes on and Ctrl+R starts again."
YOUR_TURN = "Your turn: click a fruit to correct the list, or confirm it as it is."
SYNCING = "The demo syncs to a drive, as S does. The top bar shows the progress."
AT_OFFICE = "The drive goes to the office, which runs `fieldcam office ingest`."
TRUSTING = "The laptop's next sync has found that receipt. The demo trusts this office."
THE_END = "The office has confirmed all photos. That is the whole job. Press Q to quit."
TURN_S = 10.0
"""How long a card, the last list and the forecast wait for the user, who may only be watching."""
READ_S = 4.0
"""How long it takes to read the retake's reason, or a step of the sync."""
POLL_S = 0.2
HOLD_S = 3.0
"""How long the video stands still once a loop's result is there. The next aim takes two more."""


@dataclass(slots=True)
class DemoRun:
    """The block that the demo is walking, and the visit that it has reached."""

    store: Store
    networks: Path
    """The data folder that may hold custom networks."""
    office: DemoOffice
    visit_index: int = 0
    playback: Playback = field(default_factory=Playback)
    setup: WalkSetup = field(init=False)
    earlier_seqs: dict[EntryId, int] = field(init=False)
    """Each device's last entry from earlier runs, whose temporary offices are gone."""

    def __post_init__(self) -> None:
        devices = self.store.journal.list_devices()
        self.earlier_seqs = {device: summary.last_seq for device, summary in devices.items()}
        self.setup = WalkSetup(self.store, lambda: self.today)
        self.setup.sign_in(OPERATOR)

    @property
    def today(self) -> date:
        """The date of the current visit."""
        return VISITS[self.visit_index].day

    def begin(self, visit_index: int) -> None:
        """Prepare a visit. The first starts a new block."""
        block = (self.setup.block if visit_index else None) or create_block(self.store)
        self.visit_index = visit_index
        self.setup.block = block
        self.setup.visit = open_visit(self.store, block, self.today)

    def resume_season(self) -> None:
        """Go to the last visit of the newest block that was walked twice."""
        block = self.store.choose_season(None, len(VISITS)).block.id
        self.visit_index = len(VISITS) - 1
        self.setup.block = block
        self.setup.visit = self.store.ensure_visit(block, self.today)

    def start_walk(self, listener: Listener) -> LiveWalk:
        """Start the current visit's walk, from the beginning of its video."""
        assert self.setup.visit is not None
        config = VISITS[self.visit_index].configure_walk(self.store, self.networks, self.playback)
        return config.start_walk(self.store, self.setup.visit, listener)


class DemoApp(FieldcamApp):
    """The app that plays both visits and the sync without a key, and ends on the forecast."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("p", "pause", "Pause", tooltip="Demo: pause, or go on"),
        Binding("ctrl+r", "restart", "Restart demo", show=False),  # A pause names this key.
        Binding("g", "forecast", "Forecast", show=False, tooltip="Forecast: thin again?"),
    ]

    def __init__(self, run: DemoRun, is_over: bool, *arguments: Any, **options: Any) -> None:  # noqa: ANN401
        """Create the app. If the demo `is_over`, it opens on the recommendation."""
        super().__init__(*arguments, **options)
        self._run = run
        self._is_over = is_over
        self._is_changing = False
        self._captioned: FullScreen | None = None
        self._was_turn_offered = False
        self._pressed_s = -math.inf
        """When the user last pressed a key."""
        self._sync_results: asyncio.Queue[SyncResult | None] = asyncio.Queue()
        assert self.sync is not None  # The demo has a data folder.
        self.sync.find_drives = lambda: [run.office.drive]
        self.sync.count_unsynced = partial(count_unsynced, after=run.earlier_seqs)
        self.switches -= {Switch.MANUAL_SHUTTER}  # Nobody is there to press the shutter.
        run.playback.on_end = partial(self.call_later, self._go_on)

    def warn(self, text: str) -> None:
        """Say nothing, because a demo depends neither on sound nor on staying awake."""

    def _begin_walk(self) -> None:
        self.opening_task = Task.ADVICE if self._is_over else Task.CAMERA
        self._is_changing = False
        self._was_turn_offered = False
        self._run.playback.is_paused = False
        self._run.playback.held_until_s = math.inf  # Until the networks are loaded.
        super()._begin_walk()

    def on_mount(self) -> None:
        """Say what will happen, and keep the caption on whichever screen is shown."""
        if not self._is_over:
            self.run_worker(self._show_introduction())
        self.screen_change_signal.subscribe(self, self._caption_new_screen)

    def intercept_key(self, key: str) -> bool:
        """Note that the user is busy, and then treat the key as usual."""
        self._pressed_s = monotonic()
        return super().intercept_key(key)

    def _caption_new_screen(self, screen: Screen[object]) -> None:
        """Caption a screen, unless a dialog has only closed over it and left its message there."""
        if isinstance(screen, FullScreen) and screen is not self._captioned:
            self.call_after_refresh(self._caption)

    def _post_walk_message(self, event: messages.Message) -> None:
        """Stop the video at the end of a pass, even if the screen is behind."""
        if isinstance(event, PassEnded):
            self._run.playback.held_until_s = math.inf
        super()._post_walk_message(event)

    def _handle_walk_message(self, event: messages.Message) -> None:
        """Linger after a pass until its verdict has been read, as an operator would."""
        super()._handle_walk_message(event)
        playback = self._run.playback
        if isinstance(event, PassEnded):  # A state from before that may have ended the hold.
            playback.held_until_s = math.inf
        if playback.held_until_s == math.inf and isinstance(event, messages.Changed):
            is_loading = event.state.analysis.state is AnalysisState.STARTING
            if not (is_loading or event.state.waiting):
                self._hold_for_check()

    def _show_frame(self) -> None:
        """Hold the video for the user's turn, for a correction, and for the viewfinder's prompt."""
        super()._show_frame()
        playback = self._run.playback
        is_prompting = self.viewfinder is not None and self.viewfinder.is_prompting
        screen = self.base_page
        is_correcting = False
        if isinstance(screen, WalkScreen) and screen.check_view is not None:
            listed = screen.check_view.listed
            is_correcting = screen.check.is_busy or (listed.is_changed and not listed.is_confirmed)
            if self._is_users_turn and not self._was_turn_offered:
                self._was_turn_offered = True
                playback.held_until_s = monotonic() + TURN_S
                self._caption()
        if is_prompting or is_correcting:
            playback.held_until_s = max(playback.held_until_s, monotonic() + HOLD_S)

    def _hold_for_check(self) -> None:
        """Hold the video, and start that time again for as long as the check is being loaded."""
        hold_s = HOLD_S
        if self._is_users_turn:
            hold_s = TURN_S
        elif self.state is not None and self.state.fruitlets.is_interrupted:
            hold_s += READ_S  # The next loop begins at once.
        self._run.playback.held_until_s = monotonic() + hold_s
        groups = {worker.group for worker in self.workers if not worker.is_finished}
        if groups & {CHECK_GROUP, PICTURE_GROUP}:
            self.set_timer(POLL_S, self._hold_for_check)

    @property
    def _is_users_turn(self) -> bool:
        """Whether the walk shows the demo's last list, which nobody has confirmed yet."""
        state = self.state
        if state is None or (state.day, state.tag_id) != (VISITS[-1].day, VISITS[-1].tag_ids[-1]):
            return False
        return state.scan_state.is_known and not (state.waiting or state.fruitlets.is_confirmed)

    def _show_state(self, state: WalkState) -> None:
        if self._is_changing:  # A walk that is being closed reports its analysis as stopped.
            return
        has_moved = self.state is None or self.state.tag_id != state.tag_id
        was_users_turn = self._is_users_turn
        super()._show_state(state)
        if was_users_turn and state.fruitlets.is_confirmed:
            self._run.playback.held_until_s = monotonic() + HOLD_S
        has_message = isinstance(self.screen, WalkScreen) and self.screen.notice.text
        if has_moved and not has_message:
            self._caption()

    def _caption(self) -> None:
        """Say on the current screen what is recorded, and what is only a sample."""
        screen = self.screen
        count = count_sample_clusters()
        if screen not in list_mounted_screens(self) or not isinstance(screen, FullScreen):
            return
        self._captioned = screen
        text = BASIS.format(count=count)
        if isinstance(screen, WalkScreen):
            text = PLAYING.format(visit=self._run.visit_index + 1, count=count)
            if self._is_users_turn and screen.check_view is not None:
                text = YOUR_TURN
            text = PAUSED if self._run.playback.is_paused else text
        screen.show_notice(Notice(text))

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer to pause only on the Walk screen, and to restart only outside dialogs."""
        screen = self.screen_stack[-1] if self.screen_stack else None
        if action in ("pause", "restart"):
            return isinstance(screen, WalkScreen if action == "pause" else FullScreen)
        return super().check_action(action, parameters)

    def action_end(self) -> None:
        """Quit without the usual question, because a demo has no walk to resume."""
        if isinstance(self.screen, FullScreen):
            self.exit()

    def action_pause(self) -> None:
        """Pause the video, or let it go on."""
        if isinstance(self.screen, WalkScreen):
            self.screen.toggle_pause(stops_preview=False)  # The recorded pass must go on later.
            self._run.playback.is_paused = self.screen.is_paused
            self._caption()

    def action_restart(self) -> None:
        """Start again with a new block."""
        self._is_over = False
        self.workers.cancel_group(self, "ending")
        self._change_visit(0)

    def _go_on(self) -> None:
        """Go from the end of a video to the next visit or the forecast, once all is analyzed."""
        is_walking = bool(self.screen_stack) and isinstance(self.screen, WalkScreen)
        if self.state is None or self.state.waiting or self._is_over or not is_walking:
            return
        if self._run.visit_index + 1 < len(VISITS):
            self._change_visit(self._run.visit_index + 1)
        elif not self._is_changing:
            self._is_over = True
            self._play_ending()

    @work(group="ending")
    async def _play_ending(self) -> None:
        """Show the forecast. Then sync, let the office ingest, and sync again for its receipt."""
        self.action_forecast()
        self._pressed_s = monotonic()
        while monotonic() < self._pressed_s + TURN_S or not isinstance(self.screen, FullScreen):
            await asyncio.sleep(POLL_S)
        assert self.sync is not None
        sync_to_drive = partial(self.sync.start, str(self._run.office.drive.folder))
        if await self._play_step(SYNCING, sync_to_drive) is None:
            return
        self._announce(Notice(AT_OFFICE))
        ingest = asyncio.to_thread(self._run.office.ingest)
        ingested, _ = await asyncio.gather(ingest, asyncio.sleep(READ_S))
        result = await self._play_step(ingested, sync_to_drive)
        if result is not None and result.remote.unknown_offices:
            trust = partial(self.sync.trust, result.remote.unknown_offices[0])
            result = await self._play_step(TRUSTING, trust)
        if result is not None and result.is_confirmed:
            self._announce(Notice(THE_END))

    async def _play_step(self, caption: str, start: Callable[[], None]) -> SyncResult | None:
        """Run a step of the sync under a caption, and return its result or None on failure."""
        assert self.sync is not None
        while self.sync.is_running:  # The user may be syncing too.
            await asyncio.sleep(POLL_S)
        self._sync_results = asyncio.Queue()
        self._announce(Notice(caption))
        start()
        result, _ = await asyncio.gather(self._sync_results.get(), asyncio.sleep(READ_S))
        return result

    def on_sync_ended(self, event: SyncEnded) -> None:
        """Pass the result of a sync to the demo's ending."""
        self._sync_results.put_nowait(event.result)

    async def _show_introduction(self) -> None:
        """Show the card until it has been read, unless the user closes it first."""
        card = NoticeDialog(INTRODUCTION)
        await self.push_screen(card)
        due_s = monotonic() + TURN_S
        while card in self.screen_stack:
            if monotonic() > due_s:
                card.dismiss()
            await asyncio.sleep(POLL_S)

    def _change_visit(self, visit_index: int) -> None:
        if not self._is_changing:
            self._is_changing = True
            self._replace_walk(visit_index)

    @work(thread=True, group="walk")
    def _replace_walk(self, visit_index: int) -> None:
        if self.walk is not None:
            self.walk.close()
        self._run.begin(visit_index)
        self.call_later(self._begin_walk)


def run_demo(
    path: Path, networks: Path, is_season: bool = False, viewfinder: ListenAddress | None = None
) -> None:
    """Run the demo until the user quits.

    With `is_season`, the folder at `path` already has both visits, and the app opens on the advice.
    """
    with open_with_tables(path, DataKind.SIMULATED) as store, open_office(path) as office:
        lines = run_startup_check(store)
        run = DemoRun(store, networks, office)
        if is_season:
            run.resume_season()
        else:
            run.begin(0)
        create = partial(DemoApp, run, is_season)
        run_app(
            run.start_walk,
            lines,
            find_models(networks),
            run.setup,
            create=create,
            data=path,
            viewfinder=viewfinder,
        )
