"""The Walk screen, with the current cluster's capture, sizes and verdict."""

from dataclasses import replace
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal

from fieldcam.growth.second_look import cutoff_so_far
from fieldcam.session.over_days.days import cluster_days
from fieldcam.session.over_days.last_visit import LastVisit
from fieldcam.tui.keys import CHOOSE
from fieldcam.tui.own_keys import movable
from fieldcam.tui.questions.asking import AskText, AskWords
from fieldcam.tui.ready_words import ReadyList, ready_words
from fieldcam.tui.screens.at_cluster import AtCluster
from fieldcam.tui.text.news import News
from fieldcam.tui.text.since_words import (
    grown_words,
    last_heading,
    last_title,
    missing_label,
    missing_lines,
    second_view_words,
    sure_rates,
)
from fieldcam.tui.text.telling import (
    Banner,
    banner,
    counted,
    not_saved,
    progress,
    sizes_heading,
)
from fieldcam.tui.widgets.banner_view import BannerView
from fieldcam.tui.widgets.buttons import BigButtons
from fieldcam.tui.widgets.days_view import DaysView
from fieldcam.tui.widgets.fitting_picture import picture_view
from fieldcam.tui.widgets.lights_view import LightsView
from fieldcam.tui.widgets.picture_view import PictureView
from fieldcam.tui.widgets.sizes_view import SizesView
from fieldcam.tui.widgets.sketch import Still, Unseen
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values import Answer
from fieldcam.values.commands import (
    Accept,
    AnswerQuestion,
    Command,
    CorrectTag,
    NextTree,
    OtherTarget,
    Retake,
    SecondView,
    Strike,
    Walk,
    WriteNote,
)
from fieldcam.values.state import CameraState, WalkState


class WalkScreen(AtCluster):
    """The main screen. Each key submits one command, whose outcome arrives later."""

    CSS_PATH = "walk_screen.tcss"
    TITLE = "Walk"
    about = (
        "Walk: one cluster. Space takes the photo, and you can move on once it is"
        " saved.\nCONFIRM asks whether missing fruitlets fell or are hidden. Two days"
        " helps."
    )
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
        *movable(
            Binding("a", "app.aim", "Aim", tooltip="Aim with the live view"),
            Binding("enter", "accept", "Accept", show=False, tooltip="Accept the photo"),
            Binding("r,backspace", "retake", "Retake", show=False, tooltip="Retake the photo"),
            Binding("s", "second_view", "2nd view", show=False, tooltip="Add a second view"),
            Binding("f", "fallen", "Fallen", show=False, tooltip="Missing fruitlets fell"),
            Binding("h", "hidden", "Hidden", show=False, tooltip="Missing fruitlets are hidden"),
            Binding(
                "2", "two_days", "Two days", show=False, tooltip="Two days: compare and answer"
            ),
            Binding("t", "correct_tag", "Tag", tooltip="Set the photo's tag"),
            Binding("c", "other_target", "Target", show=False, tooltip="Target another cluster"),
            Binding("x", "strike", "Strike", show=False, tooltip="Strike out the selected (>)"),
            Binding("n", "note", "Note", tooltip="Add a note to the photo"),
            Binding("k", "skip", "Skip", tooltip="Skip this cluster today"),
            Binding("u", "undo", "Undo", tooltip="Undo the last decision"),
            Binding("w", "next_tree", "Next tree", show=False, tooltip="Go to the next tree"),
        ),
        *CHOOSE,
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
            yield picture_view(self.pictures)
            yield SizesView(id="sizes")
            yield DaysView()
        yield Words(id="said")
        yield Words(id="progress")
        yield BigButtons(id="buttons")

    def show(self, state: WalkState) -> None:
        """Display a new state."""
        super().show(state)
        self._write()

    def show_last(self) -> None:
        """Record the cluster's growth rates and redraw."""
        if self.last is not None and self.last.grown:
            self._rates[self.last.tag_id] = sure_rates(self.last)
        self._write()
        self._look_further_back()

    def _write(self) -> None:
        """Show the current capture, or else the last visit's."""
        if (state := self.state) is None:
            return
        if state.camera is CameraState.EXPOSING:
            # The previous capture's numbers must not appear to be the next one's.
            state = replace(state, shown=None)
        said = self._banner(state) if not self._unsaved else not_saved(self._unsaved)
        self.query_one(BannerView).show(said, "" if self._unsaved else counted(state))
        self.query_one(LightsView).show(state.shown)
        self._list(state)
        self.query_one(PictureView).draw(self._still(state))
        self.query_one(BigButtons).show(question=state.missing > 0)
        self.query_one("#progress", Words).update(progress(state))

    def _banner(self, state: WalkState) -> Banner:
        """Return the banner, with a hint if a second view could help."""
        said, since = banner(state), self._since(state)
        if since is None or state.shown is None:
            return said
        cutoff = cutoff_so_far(rate for rates in self._rates.values() for rate in rates)
        more = second_view_words(since, state.shown, cutoff)
        return replace(said, sentence=f"{said.sentence} {more}".rstrip())

    def _list(self, state: WalkState) -> None:
        sizes, since = self.query_one(SizesView), self._since(state)
        if state.shown is None and self.last is not None:
            sizes.show(last_heading(self.last), self.last.shown.record.result)
            return
        reading = None if state.shown is None else state.shown.record.result
        grown, missing = ({}, ()) if since is None else (grown_words(since), missing_lines(since))
        sizes.show(sizes_heading(state), reading, grown, missing)

    def _still(self, state: WalkState) -> Still | None:
        if state.shown is not None:
            since = self._since(state)
            return Still(state.shown, self._chosen, () if since is None else _unseen(since))
        if self.last is None:
            return None
        return Still(self.last.shown, self._chosen, title=last_title(self.last))

    def _since(self, state: WalkState) -> LastVisit | None:
        """Return the last visit if it was compared with the displayed capture."""
        reading, last = state.shown and state.shown.record.result, self.last
        return last if last and reading and last.reading == reading.id else None

    def _look_further_back(self) -> None:
        """Load the cluster's earlier days if the screen is wide enough."""
        days, state = self.query_one(DaysView), self.state
        if state is None or state.tag_id is None:
            days.show(())
        elif self.has_class("-wide"):
            question = partial(cluster_days, block=state.route.block, tag_id=state.tag_id)
            self.look_up(state.folder, question, days.show)

    def hear(self, told: News) -> None:
        """Show a status message, and remember it if something was not saved."""
        super().hear(told)
        self._unsaved = told.sentence if told.unsaved else ""

    def ask(self, sentence: str, command: Command) -> None:
        """Submit a command and acknowledge it at once, since the walk replies after committing."""
        said = self.query_one("#said", Words)
        said.update(sentence)
        said.remove_class("-bad")
        super().ask(sentence, command)

    def action_accept(self) -> None:
        """Accept the capture."""
        self.ask("Accepting …", Accept())

    def action_retake(self) -> None:
        """Mark the capture for retake."""
        self.ask("Retake …", Retake())

    def action_second_view(self) -> None:
        """Take a second view of the cluster."""
        self.ask("Second view …", SecondView())

    def action_fallen(self) -> None:
        """Mark the missing fruitlets as fallen."""
        self.ask("Fallen …", AnswerQuestion(Answer.FALLEN))

    def action_hidden(self) -> None:
        """Mark the missing fruitlets as hidden."""
        self.ask("Hidden …", AnswerQuestion(Answer.HIDDEN))

    async def action_two_days(self) -> None:
        """Open the Two days screen, which helps to answer CONFIRM."""
        await self.run_action("app.two_days")

    def action_other_target(self) -> None:
        """Make another cluster in the capture the target."""
        self.ask("Switching target …", OtherTarget())

    def action_strike(self) -> None:
        """Mark the selected detection as not being a fruitlet."""
        if self._has_picture() and (chosen := self._chosen) is not None:
            self.ask("Strike …", Strike(chosen))

    def action_next_tree(self) -> None:
        """Move to the next tree."""
        self.ask("Next tree …", NextTree())

    def action_choose(self, by: int) -> None:
        """Select the previous or next fruitlet."""
        self.query_one(SizesView).choose(by)
        self._write()

    def on_picture_view_picked(self, event: PictureView.Picked) -> None:
        self.query_one(SizesView).pick(event.place.fruitlet)
        self._write()

    def action_note(self) -> None:
        """Ask for a note on the capture or visit."""
        subject = "picture" if self.state and self.state.shown else "visit"
        asked = AskWords(f"Note on this {subject}:", ready_words(ReadyList.NOTES))
        self.app.push_screen(asked.kept_by(self.app), self._noted)

    def action_correct_tag(self) -> None:
        """Ask for the capture's correct tag."""
        if self._has_picture():
            asked = AskText("Which tag is in this photo?", "integer")
            self.app.push_screen(asked, self._corrected)

    def _has_picture(self) -> bool:
        """Return whether this visit has a capture here, showing a message if it has none."""
        found = self.state is not None and self.state.shown is not None
        if not found:
            self.hear(News("This cluster has no photo yet.", bad=True))
        return found

    @property
    def _chosen(self) -> int | None:
        """The fruitlet selected in the list."""
        return self.query_one(SizesView).chosen

    def _noted(self, text: str | None) -> None:
        if text is not None:
            self.walk.do(WriteNote(text.strip()))

    def _corrected(self, text: str | None) -> None:
        if text:
            self.walk.do(CorrectTag(int(text)))


def _unseen(since: LastVisit) -> tuple[Unseen, ...]:
    """Return the missing fruitlets to outline in the current capture."""
    places = ((missing_label(each), each.outline) for each in since.missing)
    return tuple(Unseen(name, outline) for name, outline in places if outline is not None)
