"""The Walk screen, with the live preview, the next step and the cluster's fruitlet list."""

import math
from collections.abc import Callable
from functools import partial
from time import monotonic
from typing import ClassVar, cast

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal

from fieldcam.commands import captures, counts, fruitlets, navigation, scans
from fieldcam.commands.fruitlets import Pick
from fieldcam.commands.state import DisplayedCapture, WalkState
from fieldcam.dataset.best_views import VisitComparison, load_comparison
from fieldcam.dataset.history import load_last_photo
from fieldcam.dataset.strips import load_tiles
from fieldcam.session.interface import Walk
from fieldcam.session.messages import ConfirmationRequested, Listener, Previewed
from fieldcam.tui.appearance import Switch
from fieldcam.tui.base_app import REPEAT_S, BaseApp
from fieldcam.tui.dialogs.basic import PresetDialog, TextDialog
from fieldcam.tui.dialogs.presets import PresetList, load_presets
from fieldcam.tui.dialogs.walk import WalkQuestion, ask_for_count
from fieldcam.tui.keys import (
    MENU_BINDING,
    SHUTTER_BINDING,
    bind_to_menu,
    find_action_key,
    get_key_label,
    make_configurable,
)
from fieldcam.tui.screens.base import RoutePage
from fieldcam.tui.screens.photo_screen import open_photo
from fieldcam.tui.sound import Tune
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.text.walk import format_tally, get_answer_labels, has_question
from fieldcam.tui.walk_view import WalkView
from fieldcam.tui.widgets.basic import BandPanel, BigButton, PlainText, Table
from fieldcam.tui.widgets.pictures import Picture
from fieldcam.tui.widgets.scan import ScanPanel
from fieldcam.types import Answer, EntryId
from fieldcam.types.results import PointPx
from fieldcam.types.scans import FruitletList, ListedFruitlet, NextStep
from fieldcam.types.state import CameraState

REMOTE_ANSWERS = {
    **dict.fromkeys(("pageup", "lower_volume"), "fallen"),
    **dict.fromkeys(("pagedown", "raise_volume"), "hidden"),
}
"""A remote's two buttons during a question. One with a single button gives the harmless answer."""
PROBLEM_S = 10.0
HEARING_S = 0.8
"""The time needed to hear a question. A remote's button is ignored until then."""
STRIP_GROUP = "strip"
"""The group of the workers that load the best views."""
NEED_A_PHOTO = ("retake", "one_more", "correct_tag", "other_target", "strike")


class WalkScreen(RoutePage):
    """The main screen. The walk runs by itself while it is on top, and keys only correct it."""

    TITLE = "Walk"
    about = (
        "Aim at a tag from the front. At the tone, draw one oval around the cluster."
        "\nWhen it is done, aim at the next tag. A question can wait until later."
    )
    skip_hint = "scan it instead."
    follows_camera = True
    DATA_ACTIONS = frozenset(
        {"shoot", "finish", "fallen", "hidden", "undo", "next_tree", "start_again", *NEED_A_PHOTO}
        - {"correct_tag"}
    )
    BINDINGS: ClassVar[list[BindingType]] = [
        SHUTTER_BINDING,
        *make_configurable(
            Binding("enter", "finish", "Finish", tooltip="Finish the scan and go on"),
            Binding("r,backspace", "retake", "Retake", tooltip="Discard the last pass"),
            Binding("z", "zoom", "Zoom", tooltip="Zoom, add a fruitlet"),
            Binding("u", "undo", "Undo", tooltip="Undo the last step"),
            Binding(
                "plus", "one_more", "One more", show=False, tooltip="There is one more fruitlet"
            ),
            Binding("number_sign", "count", "Count", show=False, tooltip="Enter a count by eye"),
            Binding("f", "fallen", "Fallen", show=False, tooltip="Fallen, or not a fruitlet"),
            Binding("h", "hidden", "Hidden", show=False, tooltip="Still there, or is a fruitlet"),
            Binding("m", "app.calipers", "Calipers", show=False, tooltip="Measure with calipers"),
            MENU_BINDING,
            bind_to_menu("Skip", "skip", "Skip this cluster today"),
            bind_to_menu("Start again", "start_again", "Start this cluster again"),
            bind_to_menu("Next tree", "next_tree", "Next tree"),
            bind_to_menu("Tag", "correct_tag", "Tag: correct the pass's tag"),
            bind_to_menu("Target", "other_target", "Target another cluster"),
            bind_to_menu("Strike", "strike", "Strike the selected fruitlet"),
            bind_to_menu("Note", "note", "Note on the photo"),
            bind_to_menu("Automatic", "automatic", "Automatic photos on, off"),
            bind_to_menu("Previous tag", "step(-1)", "Previous tag"),
            bind_to_menu("Next tag", "step(1)", "Next tag"),
            bind_to_menu("Previous fruitlet", "choose(-1)", "Previous fruitlet"),
            bind_to_menu("Next fruitlet", "choose(1)", "Next fruitlet"),
        ),
        Binding("escape", "back", "Deselect", show=False),
    ]

    def __init__(
        self,
        walk: Walk,
        play: Callable[[Tune, str], None],
        ask: Listener,
        on_change: Callable[[], None],
    ) -> None:
        """Create the screen.

        Args:
            walk: The running walk.
            play: Is called whenever the band asks for something new.
            ask: Receives the screen's own requests for confirmation.
            on_change: Is called whenever `view` or `notice` is replaced.
        """
        super().__init__(walk)
        self._play = play
        self._ask = ask
        self._report_change = on_change
        self.view: WalkView | None = None
        """What the screen shows, or None before the first state."""
        self.is_paused = False
        self._wants_preview = True
        self._viewfinder_line = PlainText(id="viewfinder")
        self._is_watched = False
        """Whether the viewfinder is open."""
        self._unsaved = ""
        self._frame: Previewed | None = None
        self._last: DisplayedCapture | None = None
        """The photo of the last visit, possibly of the previous cluster."""
        self._loaded_for: WalkState | None = None
        self._comparison: VisitComparison | None = None
        """The best views that were loaded last, possibly of an earlier state."""
        self._compared: object = None
        """What the last request for best views depended on."""
        self._wants_live = False
        """Whether the operator has put this scan's strip away."""
        self._heard: object = None
        self._heard_s = -math.inf
        self._expiry_s = math.inf
        self._last_press = "", -math.inf
        """The last action that would do something else if it were repeated, and its time."""
        self._offered: object = None
        """What the footer's keys last depended on."""

    def body(self) -> ComposeResult:
        """Yield the band, the scan, the answers to a question and the status line."""
        yield BandPanel()
        yield ScanPanel(self.appearance)
        yield self._viewfinder_line
        yield PlainText(id="message")
        with Horizontal(id="answers"):
            yield BigButton(id="do-fallen", action="screen.fallen")
            yield BigButton(id="do-hidden", action="screen.hidden")

    def on_screen_resume(self) -> None:
        """Start the live preview, and with it the hands-free walk."""
        switches = cast(BaseApp[None], self.app).switches
        self.walk.set_preview(self._wants_preview, Switch.MANUAL_SHUTTER not in switches)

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
        self._redraw()

    def show_viewfinder(self, status: str, is_watched: bool) -> None:
        """Show the viewfinder's status, if it has one, and note whether its page is open."""
        line = self._viewfinder_line
        if status != line.content:
            line.update(status)
            line.display = bool(status)
        if is_watched != self._is_watched:
            self._is_watched = is_watched
            self.call_later(self._redraw)

    def show(self, state: WalkState) -> None:
        """Display a new state, and load the photo of the cluster's last visit."""
        if self.state is not None and self.state.tag_id != state.tag_id:
            self.query_one(ScanPanel).table.pick(None)
        if self.state is not None and self.state.fruitlets.used != state.fruitlets.used:
            self._wants_live = False
        was_lost = self.state is not None and self.state.camera is CameraState.LOST
        if was_lost and state.camera is not CameraState.LOST:
            self._heard = None  # A second loss must be heard too.
        super().show(state)
        if state.camera is CameraState.LOST:
            self._frame = None  # An old frame must not appear to be live.
        self._redraw()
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
        self._frame = frame if self._wants_preview else None
        self._redraw()

    def show_notice(self, notice: Notice) -> None:
        """Show a status message, or put it in the band if something was not saved."""
        # Neither the end of the pass, nor an earlier photo's verdict, nor a refusal may hide it.
        is_success = notice.tune is Tune.PHOTO or not (notice.is_routine or notice.bad)
        unsaved = self._unsaved
        if notice.unsaved or is_success:
            self._unsaved = notice.text if notice.unsaved else ""
        if not (notice.unsaved or notice.is_routine):
            super().show_notice(notice)
            self._expiry_s = monotonic() + PROBLEM_S if notice.bad else math.inf
        if self._unsaved != unsaved:
            self._redraw()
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
        self._redraw()

    @property
    def comparison(self) -> VisitComparison | None:
        """The best views of the current scan, or None if they are not loaded."""
        found = self._comparison
        state = self.state
        if found is None or state is None or not found.pairs:
            return None
        is_current = found.tag_id == state.tag_id and found.listed.used == state.fruitlets.used
        return found if is_current else None

    def _request_comparison(self, state: WalkState) -> None:
        """Load the best views in the background, unless that was done for this list."""
        wanted = state.season, state.tag_id, state.day
        tag_id = state.tag_id
        if tag_id is None or not state.fruitlets.used or wanted == self._compared:
            return

        def load() -> VisitComparison:
            comparison = load_comparison(state.season, tag_id, state.day, state.fruitlets)
            load_tiles(comparison)  # If the picture read the photos, live frames would wait.
            return comparison

        self._compared = wanted
        self.load_in_background(load, self._set_comparison, group=STRIP_GROUP)

    def _set_comparison(self, comparison: VisitComparison) -> None:
        self._comparison = comparison
        self._redraw()

    def _redraw(self) -> None:
        """Show the state with the latest frame, and play the band's sound if that is new."""
        if (state := self.state) is None or not self.children:
            return
        view = WalkView(
            state, self._frame, self._unsaved, self.is_paused, self.last, self.comparison
        )
        self.view = view
        self._report_change()
        band = view.band
        self.query_one(BandPanel).show(band, format_tally(state.fruitlets, self.size.width >= 100))
        panel = self.query_one(ScanPanel)
        if view.needs_comparison and (panel.can_show_strip or self._is_watched):
            self._request_comparison(state)
        panel.show(view, self._wants_live, self._is_watched)
        is_asking = has_question(state)
        labels = get_answer_labels(state.fruitlets if is_asking else FruitletList())
        offered = is_asking, labels, state.shown is None, _has_photos(state)
        if offered != self._offered:  # Listing the keys is too slow to do for each live frame.
            self._offered = offered
            self._show_answers(is_asking, labels)
            self.refresh_bindings()
        heard = band.tune, band.speech, state.tag_id, state.shown and state.shown.id
        if band.tune is not None and heard != self._heard and self.is_active:
            self._heard = heard
            self._heard_s = monotonic()
            self._play(band.tune, band.speech)

    def _show_answers(self, is_asking: bool, labels: tuple[str, str]) -> None:
        self.set_class(is_asking, "-asking")
        for action, label in zip(("fallen", "hidden"), labels, strict=True):
            key = find_action_key(self, action)
            self.query_one(f"#do-{action}", BigButton).label = f"{key}  {label}"

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer only the keys that do something now."""
        has_photo = self.state is not None and self.state.shown is not None
        if action in (*NEED_A_PHOTO, "finish", "zoom") and not has_photo:
            can_zoom = self.state is not None and _has_photos(self.state) and not self.too_small
            return action == "zoom" and can_zoom
        return super().check_action(action, parameters)

    def answer_by_remote(self, key: str) -> bool:
        """Answer an open question if the key is a remote's button, and return whether it was."""
        if self.state is None or not has_question(self.state) or key not in REMOTE_ANSWERS:
            return False
        if monotonic() >= self._heard_s + HEARING_S:
            self.call_later(self.run_action, REMOTE_ANSWERS[key])
        return True

    def action_shoot(self) -> None:
        """Take a photo."""
        self.walk.shoot()

    def action_automatic(self) -> None:
        """Turn automatic capture on or off, and remember that."""
        is_manual = cast(BaseApp[None], self.app).toggle(Switch.MANUAL_SHUTTER)
        self.on_screen_resume()
        self.show_notice(Notice(f"Automatic photos are {'off' if is_manual else 'on'}."))

    def action_finish(self) -> None:
        """Finish the scan with the views that it has, asking first if it needs more.

        Some Bluetooth shutters send Enter.
        """

        def finish() -> None:
            self.send(scans.finish_scan)

        state = self.state
        listed = state.fruitlets if state else FruitletList()
        if listed.used and listed.next_step is not NextStep.DONE:
            self._ask(ConfirmationRequested("This scan is not complete. Finish it anyway?", finish))
        else:
            finish()

    def action_one_more(self) -> None:
        """Say that the cluster has a fruitlet that the list lacks."""
        if (state := self.state) is None or self._is_repeat("one_more"):
            return
        if state.tag_id is None:
            self.show_notice(Notice("This photo's tag is not known yet.", bad=True))
        else:
            new = Pick.of_new(state.season, state.tag_id, state.day, state.fruitlets)
            self.send(fruitlets.add_by_hand, new)

    def action_count(self) -> None:
        """Ask how many fruitlets the operator has counted in the cluster."""
        if self.state is not None and self.state.tag_id is not None:
            ask_for_count(self.app, self.walk, self.state.tag_id, self.state.day)
        else:
            self.show_notice(Notice("Scan a cluster first.", bad=True))

    def action_retake(self) -> None:
        """Discard the last pass, or the last single photo."""
        self.send(captures.retake)

    def action_start_again(self) -> None:
        """Discard all of today's work on the cluster."""
        self.send(captures.start_again)

    def action_fallen(self) -> None:
        """Say that the fruitlet in question has fallen or, if a photo shows it, that it is none."""
        self._answer(Answer.FALLEN)

    def action_hidden(self) -> None:
        """Say that the fruitlet in question is still on the tree."""
        self._answer(Answer.HIDDEN)

    def _answer(self, answer: Answer) -> None:
        if not self._is_repeat(answer):
            self.answer(answer, self.query_one(ScanPanel).table.picked)

    def answer(self, answer: Answer, picked: ListedFruitlet | None = None) -> None:
        """Answer about the cluster, a `picked` fruitlet without a size, or the first such."""
        if (state := self.state) is None:
            return
        first = state.fruitlets.unsettled[:1]
        row = picked if picked and picked.diameter_mm is None else next(iter(first), None)
        is_about_bare = has_question(state) and state.fruitlets.is_empty and picked is None
        if is_about_bare and answer is Answer.FALLEN and state.tag_id is not None:
            self.send(counts.enter_count, state.tag_id, state.day, 0)
        elif is_about_bare:
            self.send(captures.retake)
        elif has_question(state) and state.fruitlets.ambiguity and answer is Answer.FALLEN:
            self.send(captures.switch_target)
        elif has_question(state) and state.fruitlets.ambiguity and state.tag_id is not None:
            self.send(scans.confirm_cluster, state.tag_id, state.day)
        elif has_question(state) and (by_hand := state.fruitlets.lookalike) is not None:
            is_same = answer is Answer.FALLEN
            self.send(fruitlets.answer_lookalike, self._to_pick(by_hand), is_same)
        elif row is None:
            hint = f"If the list lacks one, press {get_key_label('+')}."
            self.show_notice(Notice(f"No fruitlet is missing. {hint}", bad=True))
        elif answer is Answer.FALLEN and row.refs and has_question(state) and row in first:
            self.send(fruitlets.strike, self._to_pick(row))
        else:
            self.send(fruitlets.mark_missing, self._to_pick(row), answer)

    def _to_pick(self, row: ListedFruitlet) -> Pick:
        assert (
            self.state is not None and self.state.tag_id is not None
        )  # Otherwise there is no row.
        return Pick.of(self.state.tag_id, self.state.day, row)

    def _is_repeat(self, action: str) -> bool:
        last, at_s = self._last_press
        self._last_press = (action, monotonic())
        return last == action and monotonic() - at_s < REPEAT_S

    def _forget_press(self) -> None:
        """Let the next answer count at once, because it is about a new selection."""
        self._last_press = "", -math.inf

    def action_other_target(self) -> None:
        """Make another cluster in the photo the target."""
        self.send(captures.switch_target)

    def action_strike(self) -> None:
        """Mark the selected row as not being a fruitlet."""
        table = self.query_one(ScanPanel).table
        if (picked := table.picked) is None:
            self.show_notice(Notice("Select a fruitlet in the table first.", bad=True))
        else:
            self.send(fruitlets.strike, self._to_pick(picked))
            table.pick(None)

    def action_next_tree(self) -> None:
        """Move to the next tree."""
        self.walk.do(navigation.go_to_next_tree)

    def action_choose(self, by: int) -> None:
        """Select the previous or next fruitlet."""
        self.query_one(ScanPanel).table.choose(by)
        self._forget_press()
        self._redraw()

    def action_back(self) -> None:
        """Deselect the fruitlet or, if none is selected, put the strip away or bring it back."""
        panel = self.query_one(ScanPanel)
        if panel.table.picked is None:
            self._wants_live = panel.has_class("-strip")
        self._pick(None)

    def on_table_clicked(self, event: Table.Clicked) -> None:
        """Select the fruitlet whose row was clicked."""
        if self.state is not None:
            self._pick(self.state.fruitlets.fruitlets[event.row].number)

    def on_picture_picked(self, event: Picture.Picked) -> None:
        """Select the fruitlet whose ring was clicked."""
        if self.state is not None:
            self._pick(self.state.fruitlets.numbers.get(event.ref))

    def on_picture_card_picked(self, event: Picture.CardPicked) -> None:
        """Select the fruitlet whose card was clicked."""
        self._pick(event.number)

    def _pick(self, number: int | None) -> None:
        table = self.query_one(ScanPanel).table
        table.pick(None if table.picked_number == number else number)
        self._forget_press()
        self._redraw()

    def on_picture_pointed(self, event: Picture.Pointed) -> None:
        """Measure the fruit that was clicked in one of today's photos."""
        self.measure(event.capture, event.point_px)

    def measure(self, capture: EntryId, point_px: PointPx) -> None:
        """Measure the fruit at a point of the rectified left image, if the photo is today's."""
        if (state := self.state) is None or state.shown is None:
            return
        if capture in (state.shown.id, *state.fruitlets.used):
            self.show_notice(Notice("Measuring …"))
            self.walk.measure_at(capture, point_px)

    def action_zoom(self) -> None:
        """Open the Photo screen on today's photo, or else on the last visit's."""
        number = self.query_one(ScanPanel).table.picked_number
        today = self.view.choose_photo(number) if self.view else None
        open_photo(self, today or self.last, number)

    def action_note(self) -> None:
        """Ask for a note on the photo or visit."""
        subject = "photo" if self.state and self.state.shown else "visit"
        asked = PresetDialog(f"Note on this {subject}:", load_presets(PresetList.NOTES))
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


def _has_photos(state: WalkState) -> bool:
    return state.tag_id is not None and bool(state.season.get_cluster(state.tag_id).captures)
