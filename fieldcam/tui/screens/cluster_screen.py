"""The Cluster screen, with all captures and annotations of one cluster by day."""

from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal

from fieldcam._util.text import format_count
from fieldcam.dataset.history import ClusterHistory, load_history
from fieldcam.tui.dialogs import answers
from fieldcam.tui.dialogs.basic import ConfirmDialog, Field, FormDialog, TextDialog
from fieldcam.tui.keys import FRUITLET_BINDINGS
from fieldcam.tui.screens.base import (
    CLUSTER_BINDINGS,
    NO_CLUSTERS,
    ClusterPage,
    create_capture_view,
)
from fieldcam.tui.screens.photo_screen import open_photo
from fieldcam.tui.text.history import (
    format_agreement,
    format_annotation,
    format_caption,
    format_capture_heading,
    format_fruit_name,
)
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.widgets.basic import PlainText
from fieldcam.tui.widgets.capture_view import CaptureView
from fieldcam.tui.widgets.sizes import DaysView, ScrollPanel, SizesView
from fieldcam.tui.widgets.sketch import CaptureSketch, get_name
from fieldcam.types import EntryId, cluster_name
from fieldcam.types.commands import (
    AddByHand,
    FinishScan,
    GoTo,
    MarkKing,
    MeasureAt,
    NameFruit,
    UndoFruit,
    Walk,
)
from fieldcam.types.state import DisplayedCapture, WalkState

NO_PHOTO = "This cluster has no photo yet."
NO_OTHER_PHOTO = "This cluster has no other photo."
ALREADY_DECIDED = "This photo's scan is finished, or the photo was rejected."
NO_FRUITLET = "No fruitlets of this cluster were found in this photo."


class ClusterScreen(ClusterPage):
    """A cluster's history, with keys for annotating individual fruitlets."""

    CSS_PATH = "cluster_screen.tcss"
    TITLE = "Cluster"
    about = "The Cluster screen shows one cluster's photos, sizes and history of changes."
    DATA_ACTIONS = frozenset({"king", "undo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,v", "back", "Back", tooltip="Back"),
        Binding("left", "browse(-1)", "Photo", key_display="←→", tooltip="Previous or next photo"),
        Binding("right", "browse(1)", "Next photo", show=False),
        *CLUSTER_BINDINGS,
        *FRUITLET_BINDINGS,
        Binding("enter", "decide", "Decide", show=False, tooltip="Finish this photo's scan"),
        Binding("k", "king", "King", show=False, tooltip="Mark the fruitlet as the king"),
        Binding("m", "add_by_hand", "Add", show=False, tooltip="Add a hand-measured fruitlet"),
        Binding("z", "zoom", "Zoom", show=False, tooltip="Zoom, add a missed fruitlet"),
        Binding("c", "caliper", "Size", tooltip="Enter a caliper size"),
        Binding("t", "app.two_days", "Days", tooltip="Two days: match fruitlets"),
        Binding("u", "undo", "Undo", tooltip="Undo the last size or name"),
        Binding("pageup", "scroll_details(-1)", "Scroll up", show=False, tooltip="Scroll up"),
        Binding("pagedown", "scroll_details(1)", "Scroll down", show=False, tooltip="Scroll down"),
    ]

    def __init__(
        self, walk: Walk, state: WalkState | None = None, back: str = "app.pop_screen"
    ) -> None:
        """Create the screen. `back` is the action that returns to the previous screen."""
        super().__init__(walk, state)
        self._back = back

    _history: ClusterHistory | None = None
    _capture_id: EntryId | None = None
    """The selected capture, or None for the last one."""

    def body(self) -> ComposeResult:
        """Yield the image, sizes, days and annotations."""
        yield PlainText(id="heading")
        with Horizontal(id="findings"):
            yield create_capture_view(self.image_style)
            yield SizesView(id="sizes")
        yield PlainText(id="caption")
        yield PlainText(id="agreement")
        with Horizontal(id="past"):
            yield DaysView()
            with ScrollPanel(id="details"):
                yield PlainText(id="detail-lines")
        yield PlainText(id="message")

    def show(self, state: WalkState) -> None:
        """Display a new state and reload the history."""
        super().show(state)
        self._load_history()

    async def action_back(self) -> None:
        """Return to the previous screen."""
        await self.run_action(self._back)

    def action_browse(self, by: int) -> None:
        """Show the previous or next capture."""
        captures = () if self._history is None else self._history.captures
        ids = [capture.id for capture in captures]
        if len(ids) < 2:
            self.show_notice(Notice(NO_OTHER_PHOTO if ids else NO_PHOTO))
            return
        index = ids.index(self._capture_id) if self._capture_id in ids else len(ids) - 1
        self._capture_id = ids[(index + by) % len(ids)]
        self._load_history()

    def action_choose(self, by: int) -> None:
        """Select the previous or next fruitlet."""
        self.query_one(SizesView).choose(by)
        self._highlight_selected()

    def on_capture_view_picked(self, event: CaptureView.Picked) -> None:
        """Select and highlight the fruitlet that was clicked in the image."""
        self.query_one(SizesView).pick(event.place.fruitlet)
        self._highlight_selected()

    def on_capture_view_pointed(self, event: CaptureView.Pointed) -> None:
        """Measure the fruit that was clicked in the photo."""
        if (shown := self._displayed) is not None:
            self.show_notice(Notice("Measuring …"))
            self.walk.submit(MeasureAt(shown.id, event.point_px))

    def action_zoom(self) -> None:
        """Open the Photo screen on the displayed capture."""
        open_photo(self, self._displayed, self.query_one(SizesView).chosen)

    def action_decide(self) -> None:
        """Go to the Walk screen to finish the capture's scan, or ask if it is of another visit."""
        shown, state = self._displayed, self.state
        if shown is None or state is None or self.tag_id is None:
            self.show_notice(Notice(NO_PHOTO))
        elif shown.record.action is not None:
            self.show_notice(Notice(ALREADY_DECIDED))
        elif shown.record.visit != state.route.visit:
            self._ask_to_accept(shown)
        else:
            self.walk.submit(GoTo(self.tag_id))
            self.app.pop_screen()

    def _ask_to_accept(self, shown: DisplayedCapture) -> None:

        def answered(yes: bool | None) -> None:
            if yes:
                self.walk.submit(FinishScan(shown.id))

        reasons = () if shown.result is None else shown.result.verdict.reasons
        asked = " ".join(["This photo is from an earlier visit.", *(r.text for r in reasons)])
        self.app.push_screen(ConfirmDialog(f"{asked} Finish its scan?"), answered)

    def action_king(self) -> None:
        """Mark the selected fruitlet as the king fruit."""
        if (found := self._require_selection()) is not None:
            self.walk.submit(MarkKing(found[0].id, found[1]))

    def action_add_by_hand(self) -> None:
        """Ask for the diameter of an undetected fruitlet and add it."""
        shown = self._displayed
        if shown is None:
            self.show_notice(Notice(NO_PHOTO))
            return

        def measured(text: str | None) -> None:
            if text:
                self.walk.submit(AddByHand(shown.id, float(text)))

        self.app.push_screen(TextDialog("Caliper diameter in mm:", "number"), measured)

    def action_caliper(self) -> None:
        """Ask for the selected fruitlet's caliper size and name."""
        if (found := self._require_selection()) is None or self._history is None:
            return
        shown, fruitlet = found
        known, number = self._history.names.get(fruitlet), get_name(shown, fruitlet)

        def measured(answer: tuple[float | None, str] | None) -> None:
            if answer is not None:
                size_mm, fruit = answer
                self.walk.submit(NameFruit(shown.id, fruitlet, fruit, size_mm))

        fields = [
            Field("Diameter in mm (optional)", check=answers.parse_size_mm),
            Field("Number or name", number if known is None else known.fruit),
        ]
        question = f"Caliper size of fruitlet {number}:" if number else "Caliper size:"
        self.app.push_screen(FormDialog(question, fields, _parse_measurement), measured)

    def action_undo(self) -> None:
        """Undo the cluster's last size, name or king mark."""
        if self.tag_id is not None:
            self.walk.submit(UndoFruit(self.tag_id))

    def action_scroll_details(self, by: int) -> None:
        """Scroll the annotations by one page."""
        panel = self.query_one("#details", ScrollPanel)
        panel.scroll_relative(y=by * max(1, panel.size.height - 1), animate=False)

    def _highlight_selected(self) -> None:
        shown, chosen = self._displayed, self.query_one(SizesView).chosen
        sketch = None if shown is None else CaptureSketch(shown, chosen)
        self.query_one(CaptureView).draw(sketch)

    def _require_selection(self) -> tuple[DisplayedCapture, int] | None:
        """Return the capture and selected fruitlet, or show a message and return None."""
        shown, fruitlet = self._displayed, self.query_one(SizesView).chosen
        if shown is not None and fruitlet is not None:
            return shown, fruitlet
        self.show_notice(Notice(NO_PHOTO if shown is None else NO_FRUITLET))
        return None

    @property
    def _displayed(self) -> DisplayedCapture | None:
        return None if self._history is None else self._history.shown

    def _load_history(self) -> None:
        """Start loading the selected cluster's history in the background, then display it."""
        if (state := self.state) is not None:
            question = partial(
                load_history, state=state, requested=self.selected_tag, capture=self._capture_id
            )
            self.query_store(state.folder, question, self._set_history)

    def _set_history(self, found: ClusterHistory) -> None:
        """Remember and display a loaded history, resetting the chosen photo for a new cluster."""
        if self.tag_id != found.tag_id:
            self._capture_id = None
        self.tag_id, self.tags, self._history = found.tag_id, found.tags, found
        self._show_history(found)

    @property
    def _heading(self) -> str:
        """The heading with the cluster's name, tree and numbers of days and photos."""
        if self.tag_id is None or self.state is None or self._history is None:
            return NO_CLUSTERS
        stop = self.state.route.find_stop(self.tag_id)
        days, captures = len(self._history.days), len(self._history.captures)
        parts = [
            cluster_name(self.tag_id).capitalize(),
            "" if stop is None or not stop.tree_label else f"tree {stop.tree_label}",
            f"{format_count(days, 'day')}, {format_count(captures, 'photo')}",
        ]
        return "   ".join(filter(None, parts))

    def _show_history(self, history: ClusterHistory) -> None:
        """Fill the screen's heading, image, sizes and lists from a cluster's history."""
        numbers = {capture.id: n + 1 for n, capture in enumerate(history.captures)}
        shown = history.shown
        self.query_one("#heading", PlainText).update(self._heading)
        self.query_one(SizesView).show(
            "" if shown is None else format_capture_heading(shown.record),
            None if shown is None else shown.record.result,
            {fruitlet: format_fruit_name(fruit) for fruitlet, fruit in history.names.items()},
        )
        self._highlight_selected()
        measured = format_agreement(history.agreement)
        self.query_one("#agreement", PlainText).update(measured)
        self.query_one("#agreement").display = bool(measured)
        caption = "" if self.tag_id is None else NO_PHOTO
        if shown is not None:
            caption = format_caption(shown.record, numbers[shown.id], len(numbers))
        self.query_one("#caption", PlainText).update(caption)
        self.query_one(DaysView).show(history.days)
        newest_first = [
            format_annotation(annotation, numbers) for annotation in reversed(history.annotations)
        ]
        self.query_one("#detail-lines", PlainText).update("\n".join(newest_first))


def _parse_measurement(size: str, fruit: str) -> tuple[float | None, str]:
    return answers.parse_size_mm(size), answers.parse_text(fruit)
