"""The Walk screen, with the current cluster's photo, fruitlet list and next step."""

from dataclasses import replace
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal

from fieldcam.dataset.history import load_cluster_days
from fieldcam.tui.dialogs.basic import PresetDialog, TextDialog
from fieldcam.tui.dialogs.presets import PresetList, load_presets
from fieldcam.tui.keys import FRUITLET_BINDINGS, make_configurable
from fieldcam.tui.screens.base import CapturePage, create_capture_view
from fieldcam.tui.screens.photo_screen import open_photo
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.text.walk import (
    build_banner,
    build_not_saved_banner,
    format_fruitlet_count,
    format_last_title,
    format_progress,
    has_question,
    suggest_actions,
)
from fieldcam.tui.widgets.basic import BigButtons, PlainText
from fieldcam.tui.widgets.capture_view import CaptureView
from fieldcam.tui.widgets.indicators import BannerView, LightsView
from fieldcam.tui.widgets.sizes import DaysView, FruitletListView
from fieldcam.tui.widgets.sketch import CaptureSketch, Unseen
from fieldcam.types import Answer
from fieldcam.types.commands import (
    AddByHand,
    Command,
    CorrectTag,
    FinishScan,
    MarkMissing,
    MeasureAt,
    NextTree,
    Retake,
    Strike,
    SwitchTarget,
    Walk,
    WriteNote,
)
from fieldcam.types.state import CameraState, WalkState


class WalkScreen(CapturePage):
    """The main screen. Each key submits one command, whose outcome arrives later."""

    CSS_PATH = "walk_screen.tcss"
    TITLE = "Walk"
    about = "The Walk screen shows one cluster. Press Space for each view that it asks for."
    DATA_ACTIONS = frozenset(
        {
            "shoot",
            "finish",
            "retake",
            "one_more",
            "fallen",
            "hidden",
            "other_target",
            "strike",
            "undo",
            "next_tree",
        }
    )
    BINDINGS: ClassVar[list[BindingType]] = [
        *make_configurable(
            Binding("a", "app.aim", "Aim", tooltip="Aim with the live view"),
            Binding("z", "zoom", "Zoom", tooltip="Zoom, add a missed fruitlet"),
            Binding("m", "app.calipers", "Calipers", tooltip="Measure with calipers"),
            Binding("enter", "finish", "Finish", show=False, tooltip="Finish the scan and go on"),
            Binding("r,backspace", "retake", "Retake", show=False, tooltip="Reject the last photo"),
            Binding(
                "plus", "one_more", "One more", show=False, tooltip="There is one more fruitlet"
            ),
            Binding("f", "fallen", "Fallen", show=False, tooltip="The fruitlet has fallen"),
            Binding("h", "hidden", "Hidden", show=False, tooltip="The fruitlet is hidden"),
            Binding("2", "two_days", "Two days", show=False, tooltip="Compare with the last visit"),
            Binding("t", "correct_tag", "Tag", show=False, tooltip="Set the photo's tag"),
            Binding("c", "other_target", "Target", show=False, tooltip="Target another cluster"),
            Binding("x", "strike", "Strike", show=False, tooltip="Exclude the selected fruitlet"),
            Binding("n", "note", "Note", show=False, tooltip="Add a note to the photo"),
            Binding("k", "skip", "Skip", tooltip="Skip this cluster today"),
            Binding("u", "undo", "Undo", tooltip="Undo the last decision"),
            Binding("w", "next_tree", "Next tree", show=False, tooltip="Go to the next tree"),
        ),
        *FRUITLET_BINDINGS,
    ]

    def __init__(self, walk: Walk) -> None:
        super().__init__(walk)
        self._unsaved = ""

    def body(self) -> ComposeResult:
        """Yield the verdict, image, sizes and buttons."""
        yield BannerView(id="banner")
        yield LightsView(id="lights")
        with Horizontal(id="findings"):
            yield create_capture_view(self.image_style)
            yield FruitletListView(id="sizes")
            yield DaysView()
        yield PlainText(id="message")
        yield PlainText(id="progress")
        yield BigButtons(id="buttons")

    def show(self, state: WalkState) -> None:
        """Display a new state."""
        super().show(state)
        self._redraw()

    def show_last(self) -> None:
        """Redraw with the last visit's photo."""
        self._redraw()
        self._load_days()

    def _redraw(self) -> None:
        """Show the current capture, or else the last visit's."""
        if (state := self.state) is None:
            return
        if state.camera is CameraState.EXPOSING:
            # The previous capture's numbers must not appear to be the next one's.
            state = replace(state, shown=None)
        headline = build_not_saved_banner(self._unsaved) if self._unsaved else build_banner(state)
        self.query_one(BannerView).show(
            headline, "" if self._unsaved else format_fruitlet_count(state)
        )
        self.query_one(LightsView).show(state.shown)
        self.query_one(FruitletListView).show(state.fruitlets)
        self.query_one(CaptureView).draw(self._build_sketch(state))
        self.query_one(BigButtons).show(has_question(state), suggest_actions(state))
        self.query_one("#progress", PlainText).update(format_progress(state))

    def _build_sketch(self, state: WalkState) -> CaptureSketch | None:
        """Return the drawing of the current capture, else of the last visit's, else None.

        A current capture also shows where the fruitlets without a size should be.
        """
        shown, row = state.shown or self.last, self.query_one(FruitletListView).chosen
        if shown is None:
            return None
        refs, result = () if row is None else (*row.earlier_refs, *row.refs), shown.record.result
        chosen = next((ref.fruitlet for ref in refs if result and ref.result == result.id), None)
        if state.shown is None:
            return CaptureSketch(shown, chosen, title=format_last_title(shown))
        is_used = result is not None and result.id in state.fruitlets.used[-1:]
        missing = (each for each in state.fruitlets.fruitlets if is_used and not each.diameter_mm)
        unseen = (Unseen(f"{each.number}?", each.expected) for each in missing if each.expected)
        return CaptureSketch(shown, chosen, tuple(unseen))

    def _load_days(self) -> None:
        """Load the cluster's earlier days if the screen is wide enough."""
        days, state = self.query_one(DaysView), self.state
        if state is None or state.tag_id is None:
            days.show(())
        elif self.has_class("-wide"):
            question = partial(load_cluster_days, block=state.route.block, tag_id=state.tag_id)
            self.query_store(state.folder, question, days.show)

    def show_notice(self, notice: Notice) -> None:
        """Show a status message, and remember it if something was not saved."""
        super().show_notice(notice)
        self._unsaved = notice.text if notice.unsaved else ""

    def submit(self, message: str, command: Command) -> None:
        """Submit a command and acknowledge it at once, since the walk replies after committing."""
        headline = self.query_one("#message", PlainText)
        headline.update(message)
        headline.remove_class("-bad")
        super().submit(message, command)

    def action_finish(self) -> None:
        """Finish the scan with the views that it has."""
        self.submit("Finishing …", FinishScan())

    def action_one_more(self) -> None:
        """Say that the cluster has a fruitlet that the list lacks."""
        if self._has_capture() and self.state is not None and self.state.shown is not None:
            self.submit("One more …", AddByHand(self.state.shown.id))

    def action_retake(self) -> None:
        """Mark the capture for retake."""
        self.submit("Retake …", Retake())

    def action_fallen(self) -> None:
        """Mark the selected or first missing fruitlet as fallen."""
        self.submit("Fallen …", MarkMissing(Answer.FALLEN, self._unsized))

    def action_hidden(self) -> None:
        """Mark the selected or first missing fruitlet as hidden."""
        self.submit("Hidden …", MarkMissing(Answer.HIDDEN, self._unsized))

    async def action_two_days(self) -> None:
        """Open the Two days screen, which helps to answer CONFIRM."""
        await self.run_action("app.two_days")

    def action_other_target(self) -> None:
        """Make another cluster in the capture the target."""
        self.submit("Switching target …", SwitchTarget())

    def action_strike(self) -> None:
        """Mark the selected row as not being a fruitlet."""
        if self._has_capture() and (chosen := self.query_one(FruitletListView).chosen) is not None:
            self.submit("Strike …", Strike(chosen.number))

    def action_next_tree(self) -> None:
        """Move to the next tree."""
        self.submit("Next tree …", NextTree())

    def action_choose(self, by: int) -> None:
        """Select the previous or next fruitlet."""
        self.query_one(FruitletListView).choose(by)
        self._redraw()

    def on_capture_view_picked(self, event: CaptureView.Picked) -> None:
        """Select the fruitlet that was clicked in the image and redraw."""
        if self.state is not None:
            self.query_one(FruitletListView).pick(self.state.fruitlets.numbers.get(event.place))
            self._redraw()

    def on_capture_view_pointed(self, event: CaptureView.Pointed) -> None:
        """Measure the fruit that was clicked in today's photo."""
        if self.state is not None and self.state.shown is not None:
            self.submit("Measuring …", MeasureAt(self.state.shown.id, event.point_px))

    def action_zoom(self) -> None:
        """Open the Photo screen on the displayed capture."""
        sketch = None if self.state is None else self._build_sketch(self.state)
        open_photo(
            self, None if sketch is None else sketch.shown, sketch.chosen if sketch else None
        )

    def action_note(self) -> None:
        """Ask for a note on the capture or visit."""
        subject = "photo" if self.state and self.state.shown else "visit"
        asked = PresetDialog(f"Note on this {subject}:", load_presets(PresetList.NOTES))
        self.app.push_screen(asked.get_cached(self.app), self._save_note)

    def action_correct_tag(self) -> None:
        """Ask for the capture's correct tag."""
        if self._has_capture():
            asked = TextDialog("Which tag is in this photo?", "integer")
            self.app.push_screen(asked, self._save_tag)

    def _has_capture(self) -> bool:
        """Return whether this visit has a capture here, showing a message if it has none."""
        found = self.state is not None and self.state.shown is not None
        if not found:
            self.show_notice(Notice("This cluster has no photo yet.", bad=True))
        return found

    @property
    def _unsized(self) -> int | None:
        """The selected fruitlet's number if it has no size. Otherwise the walk chooses one."""
        chosen = self.query_one(FruitletListView).chosen
        return chosen.number if chosen is not None and chosen.diameter_mm is None else None

    def _save_note(self, text: str | None) -> None:
        if text is not None:
            self.walk.submit(WriteNote(text.strip()))

    def _save_tag(self, text: str | None) -> None:
        if text:
            self.walk.submit(CorrectTag(int(text)))
