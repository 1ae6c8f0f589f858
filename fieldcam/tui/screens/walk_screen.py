"""The Walk screen, with the current cluster's capture, sizes and verdict."""

from dataclasses import replace
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal

from fieldcam.dataset.comparison import LastVisit
from fieldcam.dataset.history import load_cluster_days
from fieldcam.growth.rates import estimate_cutoff
from fieldcam.tui.dialogs.basic import PresetDialog, TextDialog
from fieldcam.tui.dialogs.presets import PresetList, load_presets
from fieldcam.tui.keys import FRUITLET_BINDINGS, make_configurable
from fieldcam.tui.screens.base import CapturePage, create_capture_view
from fieldcam.tui.screens.photo_screen import open_photo
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.text.walk import (
    Banner,
    build_banner,
    build_not_saved_banner,
    format_fruitlet_count,
    format_growth_by_id,
    format_last_heading,
    format_last_title,
    format_missing_label,
    format_missing_lines,
    format_progress,
    format_second_view_hint,
    format_sizes_heading,
    get_reliable_rates,
    suggest_actions,
)
from fieldcam.tui.widgets.basic import BigButtons, PlainText
from fieldcam.tui.widgets.capture_view import CaptureView
from fieldcam.tui.widgets.indicators import BannerView, LightsView
from fieldcam.tui.widgets.sizes import DaysView, SizesView
from fieldcam.tui.widgets.sketch import CaptureSketch, Unseen
from fieldcam.types import Answer
from fieldcam.types.commands import (
    Accept,
    AnswerQuestion,
    Command,
    CorrectTag,
    MeasureAt,
    NextTree,
    Retake,
    SecondView,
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
    about = "The Walk screen shows one cluster. Press Space to take its photo."
    DATA_ACTIONS = frozenset(
        {
            "shoot",
            "accept",
            "retake",
            "second_view",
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
            Binding("enter", "accept", "Accept", show=False, tooltip="Accept the photo"),
            Binding("r,backspace", "retake", "Retake", show=False, tooltip="Retake the photo"),
            Binding("s", "second_view", "2nd view", show=False, tooltip="Add a second view"),
            Binding("f", "fallen", "Fallen", show=False, tooltip="Missing fruitlets fell"),
            Binding("h", "hidden", "Hidden", show=False, tooltip="Mark missing ones as hidden"),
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
        self._rates: dict[int, tuple[float, ...]] = {}
        """The growth rates in mm/day of this walk's clusters, by tag."""

    def body(self) -> ComposeResult:
        """Yield the verdict, image, sizes and buttons."""
        yield BannerView(id="banner")
        yield LightsView(id="lights")
        with Horizontal(id="findings"):
            yield create_capture_view(self.image_style)
            yield SizesView(id="sizes")
            yield DaysView()
        yield PlainText(id="message")
        yield PlainText(id="progress")
        yield BigButtons(id="buttons")

    def show(self, state: WalkState) -> None:
        """Display a new state."""
        super().show(state)
        self._redraw()

    def show_last(self) -> None:
        """Record the cluster's growth rates and redraw."""
        if self.last is not None and self.last.growth:
            self._rates[self.last.tag_id] = get_reliable_rates(self.last)
        self._redraw()
        self._load_days()

    def _redraw(self) -> None:
        """Show the current capture, or else the last visit's."""
        if (state := self.state) is None:
            return
        if state.camera is CameraState.EXPOSING:
            # The previous capture's numbers must not appear to be the next one's.
            state = replace(state, shown=None)
        elif state.shown is not None:
            state = replace(state, shown=state.shown.with_numbers(self.numbers))
        headline = (
            self._build_banner(state)
            if not self._unsaved
            else build_not_saved_banner(self._unsaved)
        )
        self.query_one(BannerView).show(
            headline, "" if self._unsaved else format_fruitlet_count(state)
        )
        self.query_one(LightsView).show(state.shown)
        self._show_sizes(state)
        self.query_one(CaptureView).draw(self._build_sketch(state))
        self.query_one(BigButtons).show(state.missing > 0, suggest_actions(state))
        self.query_one("#progress", PlainText).update(format_progress(state))

    def _build_banner(self, state: WalkState) -> Banner:
        """Return the banner, with a hint if a second view could help."""
        headline, since = build_banner(state), self._get_comparison(state)
        if since is None or state.shown is None:
            return headline
        cutoff = estimate_cutoff(rate for rates in self._rates.values() for rate in rates)
        more = format_second_view_hint(since, state.shown, cutoff)
        return replace(headline, message=f"{headline.message} {more}".rstrip())

    def _show_sizes(self, state: WalkState) -> None:
        """List the current capture's sizes and growth, or else the last visit's sizes."""
        sizes, since = self.query_one(SizesView), self._get_comparison(state)
        if state.shown is None and self.last is not None:
            sizes.show(format_last_heading(self.last), self.last.shown.record.result)
            return
        result = None if state.shown is None else state.shown.record.result
        grown, missing = (
            ({}, ()) if since is None else (format_growth_by_id(since), format_missing_lines(since))
        )
        sizes.show(format_sizes_heading(state), result, grown, missing)

    def _build_sketch(self, state: WalkState) -> CaptureSketch | None:
        """Return the drawing of the current capture, else of the last visit's, else None.

        A current capture also shows the predicted outlines of its missing fruitlets.
        """
        if state.shown is not None:
            since = self._get_comparison(state)
            return CaptureSketch(
                state.shown, self._chosen, () if since is None else _list_unseen(since)
            )
        if self.last is None:
            return None
        return CaptureSketch(self.last.shown, self._chosen, title=format_last_title(self.last))

    def _get_comparison(self, state: WalkState) -> LastVisit | None:
        """Return the last visit if it was compared with the displayed capture, or else None."""
        result, last = state.shown and state.shown.record.result, self.last
        is_current = last and result and last.result_id == result.id
        return last if is_current else None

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

    def action_accept(self) -> None:
        """Accept the capture."""
        self.submit("Accepting …", Accept())

    def action_retake(self) -> None:
        """Mark the capture for retake."""
        self.submit("Retake …", Retake())

    def action_second_view(self) -> None:
        """Take another photo of the same cluster from a different angle."""
        self.submit("Second view …", SecondView())

    def action_fallen(self) -> None:
        """Mark the missing fruitlets as fallen."""
        self.submit("Fallen …", AnswerQuestion(Answer.FALLEN))

    def action_hidden(self) -> None:
        """Mark the missing fruitlets as hidden."""
        self.submit("Hidden …", AnswerQuestion(Answer.HIDDEN))

    async def action_two_days(self) -> None:
        """Open the Two days screen, which helps to answer CONFIRM."""
        await self.run_action("app.two_days")

    def action_other_target(self) -> None:
        """Make another cluster in the capture the target."""
        self.submit("Switching target …", SwitchTarget())

    def action_strike(self) -> None:
        """Mark the selected detection as not being a fruitlet."""
        if self._has_capture() and (chosen := self._chosen) is not None:
            self.submit("Strike …", Strike(chosen))

    def action_next_tree(self) -> None:
        """Move to the next tree."""
        self.submit("Next tree …", NextTree())

    def action_choose(self, by: int) -> None:
        """Select the previous or next fruitlet."""
        self.query_one(SizesView).choose(by)
        self._redraw()

    def on_capture_view_picked(self, event: CaptureView.Picked) -> None:
        """Select the fruitlet that was clicked in the image and redraw."""
        self.query_one(SizesView).pick(event.place.fruitlet)
        self._redraw()

    def on_capture_view_pointed(self, event: CaptureView.Pointed) -> None:
        """Measure the fruit that was clicked in today's photo."""
        if self.state is not None and self.state.shown is not None:
            self.submit("Measuring …", MeasureAt(self.state.shown.id, event.point_px))

    def action_zoom(self) -> None:
        """Open the Photo screen on the displayed capture."""
        sketch = None if self.state is None else self._build_sketch(self.state)
        open_photo(self, None if sketch is None else sketch.shown, self._chosen)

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
    def _chosen(self) -> int | None:
        return self.query_one(SizesView).chosen

    def _save_note(self, text: str | None) -> None:
        if text is not None:
            self.walk.submit(WriteNote(text.strip()))

    def _save_tag(self, text: str | None) -> None:
        if text:
            self.walk.submit(CorrectTag(int(text)))


def _list_unseen(since: LastVisit) -> tuple[Unseen, ...]:
    outlines = ((format_missing_label(each), each.outline) for each in since.missing)
    return tuple(Unseen(name, outline) for name, outline in outlines if outline is not None)
