"""The Cluster screen, with all captures and annotations of one cluster by day."""

from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal

from fieldcam.session.over_days.cluster_history import ClusterHistory, history_of
from fieldcam.tui.keys import CHOOSE
from fieldcam.tui.questions import answers
from fieldcam.tui.questions.asking import AskText, AskYes
from fieldcam.tui.questions.forms import AskForm, Field
from fieldcam.tui.screens.cluster_page import (
    NO_CLUSTERS,
    ONWARD,
    ClusterPage,
)
from fieldcam.tui.text.history_words import (
    agreement_line,
    named,
    picture_heading,
    picture_line,
    word_line,
)
from fieldcam.tui.text.news import News
from fieldcam.tui.widgets.days_view import DaysView, Past
from fieldcam.tui.widgets.fitting_picture import picture_view
from fieldcam.tui.widgets.picture_view import PictureView
from fieldcam.tui.widgets.sizes_view import SizesView
from fieldcam.tui.widgets.sketch import Still, letter_in
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values import EntryId, cluster_name
from fieldcam.values.commands import (
    AcceptPicture,
    AddByHand,
    CrownKing,
    GoTo,
    NameFruit,
    UndoFruit,
    Walk,
)
from fieldcam.values.state import Shown, WalkState
from fieldcam.words import number_of

NO_PICTURE = "This cluster has no photo yet."
NO_OTHER = "This cluster has no other photo."
DECIDED = "This photo is already decided."
NO_FRUITLET = "No fruitlets of this cluster were found in this photo."


class ClusterScreen(ClusterPage):
    """A cluster's history, with keys for annotating individual fruitlets."""

    CSS_PATH = "cluster_screen.tcss"
    TITLE = "Cluster"
    about = "Cluster: all photos of one cluster, with sizes and the history of changes."
    DATA_ACTIONS = frozenset({"king", "undo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,v", "back", "Back", tooltip="Back"),
        Binding("left", "browse(-1)", "Photo", key_display="←→", tooltip="Previous or next photo"),
        Binding("right", "browse(1)", "Next photo", show=False),
        *ONWARD,
        *CHOOSE,
        Binding("enter", "decide", "Decide", show=False, tooltip="Decide on this photo"),
        Binding("k", "king", "King", show=False, tooltip="Mark the selected one as king"),
        Binding("m", "add_by_hand", "Add", show=False, tooltip="Add a hand-measured fruitlet"),
        Binding("c", "caliper", "Size", tooltip="Enter a caliper size"),
        Binding("t", "app.two_days", "Days", tooltip="Two days: match fruitlets"),
        Binding("u", "undo", "Undo", tooltip="Undo the last size or name"),
        Binding("pageup", "scroll_words(-1)", "Scroll up", show=False, tooltip="Scroll up"),
        Binding("pagedown", "scroll_words(1)", "Scroll down", show=False, tooltip="Scroll down"),
    ]

    def __init__(
        self, walk: Walk, state: WalkState | None = None, back: str = "app.pop_screen"
    ) -> None:
        """Create the screen. `back` is the action that returns to the previous screen."""
        super().__init__(walk, state)
        self._back = back

    _history: ClusterHistory | None = None
    _picture: EntryId | None = None
    """The selected capture, or None for the last one."""

    def body(self) -> ComposeResult:
        """Yield the image, sizes, days and annotations."""
        yield Words(id="heading")
        with Horizontal(id="findings"):
            yield picture_view(self.pictures)
            yield SizesView(id="sizes")
        yield Words(id="caption")
        yield Words(id="agreement")
        with Horizontal(id="past"):
            yield DaysView()
            with Past(id="words"):
                yield Words(id="word-lines")
        yield Words(id="said")

    def show(self, state: WalkState) -> None:
        """Display a new state and reload the history."""
        super().show(state)
        self._look()

    async def action_back(self) -> None:
        """Return to the previous screen."""
        await self.run_action(self._back)

    def action_browse(self, by: int) -> None:
        """Show the previous or next capture."""
        pictures = () if self._history is None else self._history.pictures
        ids = [picture.id for picture in pictures]
        if len(ids) < 2:
            self.hear(News(NO_OTHER if ids else NO_PICTURE))
            return
        here = ids.index(self._picture) if self._picture in ids else len(ids) - 1
        self._picture = ids[(here + by) % len(ids)]
        self._look()

    def action_choose(self, by: int) -> None:
        """Select the previous or next fruitlet."""
        self.query_one(SizesView).choose(by)
        self._point()

    def on_picture_view_picked(self, event: PictureView.Picked) -> None:
        self.query_one(SizesView).pick(event.place.fruitlet)
        self._point()

    def action_decide(self) -> None:
        """Go to the Walk screen to decide on the capture, or ask if it is from another visit."""
        shown, state = self._shown, self.state
        if shown is None or state is None or self.tag_id is None:
            self.hear(News(NO_PICTURE))
        elif shown.record.action is not None:
            self.hear(News(DECIDED))
        elif shown.record.visit != state.route.visit:
            self._ask_to_accept(shown)
        else:
            self.walk.do(GoTo(self.tag_id))
            self.app.pop_screen()

    def _ask_to_accept(self, shown: Shown) -> None:
        """Ask whether to accept a capture from an earlier visit."""

        def answered(yes: bool | None) -> None:
            if yes:
                self.walk.do(AcceptPicture(shown.id))

        reasons = () if shown.reading is None else shown.reading.verdict.reasons
        asked = " ".join(["This photo is from an earlier visit.", *(r.text for r in reasons)])
        self.app.push_screen(AskYes(f"{asked} Accept it?"), answered)

    def action_king(self) -> None:
        """Mark the selected fruitlet as the king fruit."""
        if (found := self._chosen()) is not None:
            self.walk.do(CrownKing(found[0].id, found[1]))

    def action_add_by_hand(self) -> None:
        """Ask for the diameter of an undetected fruitlet and add it."""
        shown = self._shown
        if shown is None:
            self.hear(News(NO_PICTURE))
            return

        def measured(text: str | None) -> None:
            if text:
                self.walk.do(AddByHand(shown.id, float(text)))

        self.app.push_screen(AskText("Caliper diameter in mm:", "number"), measured)

    def action_caliper(self) -> None:
        """Ask for the selected fruitlet's caliper size and name."""
        if (found := self._chosen()) is None or self._history is None:
            return
        shown, fruitlet = found
        known = self._history.names.get(fruitlet)

        def measured(answer: tuple[float | None, str] | None) -> None:
            if answer is not None:
                size_mm, fruit = answer
                self.walk.do(NameFruit(shown.id, fruitlet, fruit, size_mm))

        fields = [
            Field("Diameter in mm (optional)", check=answers.size_mm),
            Field("Number or name", "" if known is None else known.fruit),
        ]
        question = f"Fruitlet {letter_in(shown, fruitlet)} by caliper:"
        self.app.push_screen(AskForm(question, fields, _measurement), measured)

    def action_undo(self) -> None:
        """Undo the cluster's last size, name or king mark."""
        if self.tag_id is not None:
            self.walk.do(UndoFruit(self.tag_id))

    def action_scroll_words(self, by: int) -> None:
        """Scroll the annotations by one page."""
        words = self.query_one("#words", Past)
        words.scroll_relative(y=by * max(1, words.size.height - 1), animate=False)

    def _point(self) -> None:
        """Highlight the selected fruitlet in the image."""
        shown, chosen = self._shown, self.query_one(SizesView).chosen
        sketch = None if shown is None else Still(shown, chosen)
        self.query_one(PictureView).draw(sketch)

    def _chosen(self) -> tuple[Shown, int] | None:
        """Return the capture and selected fruitlet, or show a message and return None."""
        shown, fruitlet = self._shown, self.query_one(SizesView).chosen
        if shown is not None and fruitlet is not None:
            return shown, fruitlet
        self.hear(News(NO_PICTURE if shown is None else NO_FRUITLET))
        return None

    @property
    def _shown(self) -> Shown | None:
        return None if self._history is None else self._history.shown

    def _look(self) -> None:
        if (state := self.state) is not None:
            question = partial(history_of, state=state, asked=self.looks_at, picture=self._picture)
            self.look_up(state.folder, question, self._found)

    def _found(self, found: ClusterHistory) -> None:
        if self.tag_id != found.tag_id:
            self._picture = None
        self.tag_id, self.tags, self._history = found.tag_id, found.tags, found
        self._write(found)

    @property
    def _heading(self) -> str:
        if self.tag_id is None or self.state is None or self._history is None:
            return NO_CLUSTERS
        stop = self.state.route.stop(self.tag_id)
        days, pictures = len(self._history.days), len(self._history.pictures)
        parts = [
            cluster_name(self.tag_id).capitalize(),
            "" if stop is None or not stop.tree_label else f"tree {stop.tree_label}",
            f"{number_of(days, 'day')}, {number_of(pictures, 'picture')}",
        ]
        return "   ".join(filter(None, parts))

    def _write(self, history: ClusterHistory) -> None:
        places = {picture.id: n + 1 for n, picture in enumerate(history.pictures)}
        shown = history.shown
        self.query_one("#heading", Words).update(self._heading)
        self.query_one(SizesView).show(
            "" if shown is None else picture_heading(shown.record),
            None if shown is None else shown.record.result,
            {fruitlet: named(fruit) for fruitlet, fruit in history.names.items()},
        )
        self._point()
        measured = agreement_line(history.agreement)
        self.query_one("#agreement", Words).update(measured)
        self.query_one("#agreement").display = bool(measured)
        caption = "" if self.tag_id is None else NO_PICTURE
        if shown is not None:
            caption = picture_line(shown.record, places[shown.id], len(places))
        self.query_one("#caption", Words).update(caption)
        self.query_one(DaysView).show(history.days)
        newest_first = [word_line(word, places) for word in reversed(history.words)]
        self.query_one("#word-lines", Words).update("\n".join(newest_first))


def _measurement(size: str, fruit: str) -> tuple[float | None, str]:
    return answers.size_mm(size), answers.words(fruit)
