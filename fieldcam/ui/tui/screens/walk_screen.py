"""The Walk screen, with the live preview, the next step and the check of each list."""

import math
from collections.abc import Callable
from functools import partial
from time import monotonic
from typing import ClassVar, cast

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.events import Key
from textual.timer import Timer

from fieldcam.season.commands import captures, navigation
from fieldcam.season.commands.state import DisplayedCapture, WalkState
from fieldcam.season.commands.subject import CommandSubject
from fieldcam.season.commands.undo import redo
from fieldcam.season.queries.checks import ListPhotos, load_list_photos
from fieldcam.season.queries.history import load_last_photo
from fieldcam.types.state import CameraState
from fieldcam.ui.terminal.appearance import Switch
from fieldcam.ui.terminal.base_app import BaseApp
from fieldcam.ui.terminal.keys import MENU_BINDING, SHUTTER_BINDING, KeyCommand, bind_to_menu
from fieldcam.ui.tui.dialogs.basic import PresetDialog, TextDialog
from fieldcam.ui.tui.dialogs.walk import WalkQuestion, ask_for_count
from fieldcam.ui.tui.screens.base import RoutePage
from fieldcam.ui.tui.screens.check_screen import CHECK_BINDINGS, CHECK_GROUP, CheckingPage
from fieldcam.ui.tui.widgets.basic import BandPanel, PlainText
from fieldcam.ui.tui.widgets.check import CheckPanel
from fieldcam.ui.tui.widgets.scan import NO_FRAME, ScanPanel
from fieldcam.ui.views.band import Band, Tone, Tune
from fieldcam.ui.views.commands import Commands, Prompt, build_retake, list_walk_commands
from fieldcam.ui.views.notices import LOW_BATTERY, Notice
from fieldcam.ui.views.presets import NOTES
from fieldcam.ui.views.walk import WalkView
from fieldcam.ui.views.walk_text import SKIP_REMEDY
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import Previewed
from fieldcam.workflows.walk.previews import LIVE_S

PROBLEM_S = 10.0
WATCH_EVERY_S = 0.2
"""How often the screen checks that its live picture is current."""
MOSAIC_INTERVAL_S = 0.225
"""A coarse picture must change four times a second to be followed. More would delay the keys."""
NEED_A_PHOTO = ("retake", "correct_tag")


class WalkScreen(RoutePage, CheckingPage):
    """The main screen. The walk runs by itself while it is on top, and keys only correct it."""

    view: WalkView | None
    TITLE = "Walk"
    about = (
        "Aim at a tag from the front. At the tone, draw one loop around the cluster."
        "\nThen confirm its list with Y or correct it with N, or aim at the next tag."
    )
    skip_hint = SKIP_REMEDY
    follows_camera = True
    DATA_ACTIONS = frozenset({"shoot", "retake", "control", "undo", "redo", "next_tree"})
    BINDINGS: ClassVar[list[BindingType]] = [
        SHUTTER_BINDING,
        Binding("r,backspace", "retake", "Retake", tooltip="Discard the last loop"),
        Binding("c", "check", "Check", tooltip="Check the list"),
        Binding("u", "undo", "Undo", show=False, tooltip="Undo the last step"),
        Binding("tab", "next_list", "Next", show=False, priority=True),
        Binding("number_sign", "count", "Count", show=False),  # The band names these two keys.
        Binding("k", "skip", "Skip", show=False, tooltip="Skip the cluster that is due"),
        Binding("x,ctrl+t", "next_tree", "Next tree", show=False, tooltip="Go to the next tree"),
        Binding("l", "note", "Note", show=False, tooltip="Log a note on the photo"),
        Binding("m", "app.calipers", "Calipers", show=False, tooltip="Measure with calipers"),
        MENU_BINDING,
        bind_to_menu("Count", "count", "Type a count by eye"),
        bind_to_menu("Tag", "correct_tag", "Correct the tag of the last loop"),
        bind_to_menu("Automatic", "automatic", "Automatic photos on or off"),
        bind_to_menu("Previous tag", "step(-1)", "Go back along the route"),
        bind_to_menu("Next tag", "step(1)", "Go on along the route"),
        *CHECK_BINDINGS,
        Binding("escape", "back", "Back", show=False),
    ]

    def __init__(
        self,
        walk: Walk,
        play: Callable[[Tune, str], None],
        on_change: Callable[[], None],
    ) -> None:
        """Create the screen.

        Args:
            walk: The running walk.
            play: Is called whenever the band asks for something new.
            on_change: Is called whenever `view` or `notice` is replaced.
        """
        super().__init__(walk, None, on_change)
        self._play = play
        self.is_paused = False
        self._wants_preview = True
        self._unsaved = ""
        self._frame: Previewed | None = None
        self._frame_due_s = math.inf
        """When the next frame is overdue. Some rigs never send one, so the first has no limit."""
        self._is_picture_lost = False
        self._watchdog: Timer | None = None
        """It runs only while frames are expected, so that the app can idle."""
        self._last: DisplayedCapture | None = None
        """The photo of the last visit, possibly of the previous cluster."""
        self._loaded_for: WalkState | None = None
        self._photos: ListPhotos | None = None
        """The photos that were loaded last for the check, possibly of an earlier state."""
        self._requested: object = None
        """What the last request for those photos depended on."""
        self._wants_check: bool | None = None
        """Whether the operator has opened this list's check or put it away, if either."""
        self._retake_question: WalkQuestion | None = None
        self._heard: object = None
        self._expiry_s = math.inf
        self._offered: object = None
        """What the footer's keys last depended on."""

    def body(self) -> ComposeResult:
        """Yield the band, the scan, the check that replaces it, and the status line."""
        yield BandPanel()
        yield ScanPanel(self.appearance)
        yield CheckPanel(self.appearance)
        yield self._viewfinder_line
        yield PlainText(id="message")

    def on_mount(self) -> None:
        """Say what the screen waits for, until the first state arrives."""
        self.query_one(BandPanel).show(Band(Tone.BUSY, "● WORKING", "Opening the visit."))
        self.query_one(ScanPanel).picture.draw(None, NO_FRAME)

    def _start_watchdog(self) -> None:
        if self._watchdog is None:
            self._frame_due_s = max(self._frame_due_s, monotonic() + LIVE_S)
            self._watchdog = self.set_interval(WATCH_EVERY_S, self._watch_picture)

    def _watch_picture(self) -> None:
        """Remove a frame that has expired, and report a lost picture if the next one is overdue.

        The screen does this, because any of the walk's threads may hang.
        """
        now_s = monotonic()
        is_ready = self.state is not None and self.state.camera is CameraState.READY
        is_wanted = self._wants_preview and self.is_active
        if not (is_ready and is_wanted):
            self._frame_due_s = max(self._frame_due_s, now_s + LIVE_S)
        has_expired = self._frame is not None and now_s > self._frame.expires_s
        if has_expired:
            self._frame = None
        is_lost = now_s > self._frame_due_s
        if has_expired or is_lost != self._is_picture_lost:
            self._is_picture_lost = is_lost
            self.redraw()
        if self._watchdog is not None and self._frame is None and not is_wanted:
            self._watchdog.stop()
            self._watchdog = None

    def on_screen_resume(self) -> None:
        """Start the live preview, and with it the hands-free walk."""
        switches = cast(BaseApp[None], self.app).switches
        is_automatic = Switch.MANUAL_SHUTTER not in switches
        interval_s = None if self.appearance.image_style.has_pixels else MOSAIC_INTERVAL_S
        self.walk.set_preview(self._wants_preview, is_automatic, interval_s)
        if self._frame_due_s < math.inf:
            self._start_watchdog()

    def on_screen_suspend(self) -> None:
        """Stop the live preview, so that nothing happens behind another screen."""
        if not isinstance(self.app.screen, WalkQuestion):
            self.walk.set_preview(False)

    def toggle_pause(self, stops_preview: bool = True) -> None:
        """Pause the hands-free walk, or resume it. Stopping the preview ends a pass."""
        self.is_paused = not self.is_paused
        self._wants_preview = not (self.is_paused and stops_preview)
        if not self._wants_preview:
            self._frame = None
        self.on_screen_resume()
        self.redraw()

    def show(self, state: WalkState) -> None:
        """Display a new state, and load the photo of the cluster's last visit."""
        if self.state is None or _get_progress(self.state) != _get_progress(state):
            self._wants_check = None
        has_moved = self.view is None or self.view.subject != CommandSubject.from_state(state)
        if has_moved and self._retake_question is not None:
            self._retake_question.dismiss(None)
            self._retake_question = None
        self.drop_other_cutoff(state)
        super().show(state)
        if state.camera is CameraState.LOST:
            self._frame = None  # An old frame must not appear to be live.
        self.redraw()
        if self.view is not None and not (self.view.awaits_views or state.waiting):
            # It tracks the whole block, so it waits for a loop, its analysis and this redraw.
            self.call_after_refresh(self.request_cutoff, state, state.day, state.tag_id)
        loaded = self._loaded_for
        is_loaded = loaded and loaded.tag_id == state.tag_id and loaded.season is state.season
        if state.tag_id is not None and not is_loaded and not (self.last and state.shown):
            load = partial(load_last_photo, state.season, state.tag_id, state.day)
            self.load_in_background(load, partial(self._set_last, state))

    def show_preview(self, frame: Previewed) -> None:
        """Display a live frame, and drop a complaint that nobody has a hand free to dismiss."""
        if monotonic() > self._expiry_s:
            super().show_notice(Notice(""))
            self._expiry_s = math.inf
        self._is_picture_lost = False
        self._frame = frame if self._wants_preview else None
        self._frame_due_s = frame.expires_s
        self._start_watchdog()
        self.redraw(is_frame=True)

    def show_notice(self, notice: Notice) -> None:
        """Show a status message, or put it in the band if something was not saved."""
        # Neither the end of the pass, nor an earlier photo's verdict, nor a refusal may hide it.
        is_success = notice.tune is Tune.PHOTO or not (notice.is_routine or notice.bad)
        unsaved = self._unsaved
        if notice.unsaved or is_success:
            self._unsaved = notice.text if notice.unsaved else ""
        if not (notice.unsaved or notice.is_routine):
            super().show_notice(notice)
            expires = notice.bad and notice is not LOW_BATTERY
            self._expiry_s = monotonic() + PROBLEM_S if expires else math.inf
        elif notice.tune is Tune.PHOTO and self.notice.is_reply:
            super().show_notice(Notice(""))
        if self._unsaved != unsaved:
            self.redraw()
        else:
            self._report_change()

    @property
    def last(self) -> DisplayedCapture | None:
        """The current cluster's photo of its last visit, or None if it has none or is loading."""
        last = self._last
        state = self.state
        if last is None or state is None or last.capture.tag_id != state.tag_id:
            return None
        return last.with_list(state.fruitlets)

    def _set_last(self, state: WalkState, last: DisplayedCapture | None) -> None:
        self._loaded_for = state
        self._last = last
        self.redraw()

    def _request_photos(self, state: WalkState) -> None:
        """Load the current list's photos in the background, unless that was done for this state."""
        wanted = state.season, state.tag_id, state.day
        if state.tag_id is not None and wanted != self._requested:
            self._requested = wanted
            load = partial(load_list_photos, state.season, state.tag_id, state.day, state.fruitlets)
            self.load_in_background(load, self._set_photos, group=CHECK_GROUP)

    def _set_photos(self, photos: ListPhotos | None) -> None:
        self._photos = photos
        self.redraw()

    def _update_check(self, view: WalkView, is_frame: bool) -> None:
        """Show the check if it is due or wanted, and if its photos are there."""
        state = view.state
        is_wanted = view.is_check_due if self._wants_check is None else self._wants_check
        is_wanted = view.can_check and (is_wanted or self.check.is_busy)
        if is_wanted:
            self._request_photos(state)
        photos = self._photos
        if photos is not None and photos.shown.listed.used != state.fruitlets.used:
            photos = None
        if is_frame and is_wanted and self.check_view is not None:
            return  # Building the view is too slow to do for each live frame.
        self.check.show(photos, state.is_at_tree)
        self.show_check(self.check.build_view() if is_wanted else None)

    def redraw(self, is_frame: bool = False) -> None:
        """Show the state with the latest frame, and play the band's sound if that is new.

        If `is_frame`, nothing but the frame has changed.
        """
        if (state := self.state) is None or not self.children:
            return
        view = WalkView(
            state, self._frame, self._unsaved, self.is_paused, self.last, self._is_picture_lost
        )
        if self.view is not None and self.view.is_camera_failing and not view.is_camera_failing:
            self._heard = None  # A second loss must be heard too.
        self.view = view
        self._update_check(view, is_frame)
        self._report_change()
        band = view.band
        tally = view.format_tally(has_dots=self.size.width >= 100)
        check = self.check_view
        shown = band if check is None else check.choose_band(band)
        self.query_one(BandPanel).show(shown, check.tally if check and shown is not band else tally)
        scan_panel = self.query_one(ScanPanel)
        if scan_panel.display != (check is None):
            pictures = scan_panel.picture, self.query_one(CheckPanel).picture
            old, new = pictures if scan_panel.display else reversed(pictures)
            new.continue_from(old)
            scan_panel.display = check is None
        if check is None:
            scan_panel.show(view, self.cutoff_mm_per_day)
        offered = check is None, view.can_check, state.shown is None
        if offered != self._offered:  # Listing the keys is too slow to do for each live frame.
            self._offered = offered
            self.refresh_bindings()
        heard = band.tune, band.speech, state.tag_id, state.shown and state.shown.id
        if band.tune is not None and heard != self._heard and self.is_active:
            self._heard = heard
            self._play(band.tune, band.speech)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer only the keys that do something now."""
        if action in NEED_A_PHOTO and (self.state is None or self.state.shown is None):
            return False
        if action == "next_tree" and self.check.is_busy:
            return False
        if action == "check" and (self.check_view or not (self.view and self.view.can_check)):
            return False
        return super().check_action(action, parameters)

    def list_commands(self) -> Commands:
        """Return the walk's commands."""
        assert self.view is not None
        run_action = partial(self.call_later, self.run_action)
        return list_walk_commands(self.view, self.walk, self.check_view is not None, run_action)

    def list_help(self) -> list[KeyCommand]:
        """Return the commands of the help page, without those whose key the check shows."""
        shown = self.list_shown_actions()
        return [command for command in super().list_help() if command.action not in shown]

    def action_shoot(self) -> None:
        """Take a photo."""
        self.walk.shoot()

    async def action_next_list(self) -> None:
        """Open the lists to check, but only at the end, because some remotes send this key."""
        if self.state is not None and self.state.due_tag is None and self.state.route.unchecked:
            await self.run_action("app.check")

    def action_automatic(self) -> None:
        """Turn automatic capture on or off, and remember that."""
        is_manual = cast(BaseApp[None], self.app).toggle(Switch.MANUAL_SHUTTER)
        self.on_screen_resume()
        self.show_notice(Notice(f"Automatic photos are {'off' if is_manual else 'on'}."))

    def action_check(self) -> None:
        """Open the check, although the scan asks for another view or the camera is aiming."""
        self._wants_check = True
        self.redraw()

    def on_key(self, event: Key) -> None:
        """Answer Y or N by showing a list that is not on the screen. That records nothing."""
        if event.key in ("y", "n") and not self._has_digits and self.check_action("check", ()):
            event.stop()
            if self._wants_check is None:
                self.action_check()
            else:  # It was put away, as by a sync, whose answers must not reach it.
                self.show_notice(Notice("Press C to see the list."))

    def action_back(self) -> None:
        """Close the check's open step, put the check away, or else leave unless a loop is on."""
        if self.check_view is None:
            if self.view is None or self.view.is_camera_failing or not self.view.awaits_views:
                self.call_later(self.run_action, "app.start")
        elif not self.go_back():
            self.put_check_away()

    def put_check_away(self) -> None:
        """Close the check with all its steps, so that no key answers it."""
        while self.go_back():
            pass
        self._wants_check = False
        self.redraw()

    def action_undo(self) -> None:
        """Close the check's open question, or else undo the operator's last step."""
        if not self.go_back():
            super().action_undo()

    def action_redo(self) -> None:
        """Take back the last undo."""
        self.send(redo)

    def action_count(self) -> None:
        """Ask how many fruitlets the operator has counted in the cluster."""
        if self.state is not None and self.state.tag_id is not None:
            ask_for_count(self.app, self.walk, self.state.tag_id, self.state.day)
        else:
            self.show_notice(Notice("Photograph a cluster first.", bad=True))

    def action_retake(self) -> None:
        """Discard the last pass or the last single photo, after any question about that."""
        assert self.view is not None  # The key is offered only with a photo.
        effect = build_retake(self.view, self.walk)
        if not isinstance(effect, Prompt):
            effect()
            return
        (discard,) = effect.choices.values()

        def answered(yes: bool | None) -> None:
            if yes and not isinstance(discard, Prompt):
                discard()

        self._retake_question = WalkQuestion(effect.band.sentence)
        self.app.push_screen(self._retake_question, answered)

    def action_next_tree(self) -> None:
        """Move to the next tree."""
        self.walk.do(navigation.go_to_next_tree)

    def action_note(self) -> None:
        """Ask for a note on the photo or visit."""
        subject = "photo" if self.state and self.state.shown else "visit"
        asked = PresetDialog(f"Note on this {subject}:", NOTES)
        self.app.push_screen(asked.get_cached(self.app), self._save_note)

    def action_correct_tag(self) -> None:
        """Ask for the photo's correct tag."""
        self.app.push_screen(TextDialog("Which tag is this cluster's?", "integer"), self._save_tag)

    def _save_note(self, text: str | None) -> None:
        if text is not None:
            self.walk.do(captures.write_note, text)

    def _save_tag(self, text: str | None) -> None:
        if text:
            self.walk.do(captures.correct_tag, int(text))


def _get_progress(state: WalkState) -> object:
    """Return a value that changes when the scan gets a view, asks for one, or is confirmed."""
    listed = state.fruitlets
    return state.tag_id, listed.used, listed.next_step.is_move, listed.is_confirmed
