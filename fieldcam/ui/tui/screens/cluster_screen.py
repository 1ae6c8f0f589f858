"""The Cluster screen, with a cluster's fruitlets and photos beside those of the visit before."""

from datetime import date
from functools import partial
from itertools import starmap
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Container, Horizontal
from textual.widgets import TabbedContent, TabPane, Tabs

from fieldcam.errors import InputError
from fieldcam.report.growth_warnings import format_day
from fieldcam.season.commands import fruitlets
from fieldcam.season.commands.checks import Pick
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.undo import redo, undo_in_cluster
from fieldcam.season.queries.history import ClusterHistory, load_history
from fieldcam.types import EntryId, SizeSource
from fieldcam.ui.terminal.keys import FRUITLET_BINDINGS
from fieldcam.ui.tui.dialogs import answers
from fieldcam.ui.tui.dialogs.basic import Field, FormDialog, TextDialog
from fieldcam.ui.tui.dialogs.walk import ask_for_count
from fieldcam.ui.tui.screens.base import Page, format_place
from fieldcam.ui.tui.text import history as text
from fieldcam.ui.tui.widgets.basic import PlainText, ScrollPanel, Table, TopBar, set_titles, titled
from fieldcam.ui.tui.widgets.pictures import Picture, create_picture
from fieldcam.ui.tui.widgets.scan import FruitletTable
from fieldcam.ui.tui.widgets.strip import StripSketch
from fieldcam.ui.views.band import Tone
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.sketch import mark_expected, sketch_photo
from fieldcam.workflows.walk.interface import Walk

NO_PHOTO = "This cluster has no photo yet."
NO_EARLIER_PHOTO = "There is no earlier photo."
MAX_NUMBER = 999
PANES = ("list", "visits", "changes")


class ClusterScreen(Page):
    """A cluster's history, in which matches are corrected and caliper sizes are entered."""

    TITLE = "Cluster"
    about = (
        "A fruitlet has the same number on both visits. To correct a match, select a\nfruitlet and"
        " type the number that it wrongly has on the other visit."
    )
    DATA_ACTIONS = frozenset({"king", "undo", "match", "redo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,v", "app.pop_screen", "Back", tooltip="Back"),
        Binding("left", "browse(-1)", "Photo", key_display="←→", tooltip="Previous or next photo"),
        Binding("right", "browse(1)", "Next photo", show=False),
        Binding("n", "other_tag(1)", "Tag", key_display="n/p", tooltip="Next or previous tag"),
        Binding("p", "other_tag(-1)", "Previous tag", show=False),
        *FRUITLET_BINDINGS,
        Binding("1", "match(1)", "Match", key_display="1-9", tooltip="It is that fruitlet"),
        *(Binding(str(n), f"match({n})", "Match", show=False) for n in range(2, 10)),
        Binding("0", "match(0)", "No match", show=False, tooltip="It is another fruitlet"),
        Binding("k", "king", "King", show=False, tooltip="Mark the fruitlet as the king"),
        Binding("m", "add_by_hand", "Add", show=False, tooltip="Add a hand-measured fruitlet"),
        Binding("c", "caliper", "Size", show=False, tooltip="Enter a caliper size"),
        Binding("number_sign", "count", "Count", show=False, tooltip="Enter a count by eye"),
        Binding("z", "check", "Check", tooltip="Check this list on its picture"),
        Binding("w", "whole", "Whole", show=False, tooltip="Whole photos, or close-ups"),
        Binding("u", "undo", "Undo", show=False, tooltip="Undo the last change here"),
        Binding("ctrl+y", "redo", "Redo", show=False, tooltip="Redo what was undone"),
        Binding("tab", "next_pane", "Next tab", show=False, tooltip="Visits and changes"),
        Binding("pageup", "scroll(-1)", "Scroll", show=False, tooltip="Scroll the changes up"),
        Binding("pagedown", "scroll(1)", "Scroll", show=False, tooltip="Scroll the changes down"),
    ]

    def __init__(
        self,
        walk: Walk,
        state: WalkState | None = None,
        tag_id: int | None = None,
        day: date | None = None,
        number: int | None = None,
    ) -> None:
        """Open on a cluster, day and fruitlet, by default the current cluster's last day."""
        super().__init__(walk, state)
        self._tag_id = tag_id
        self._wanted = number
        self._capture: EntryId | date | None = day
        self._history = ClusterHistory()
        self._table = FruitletTable("fruitlets")
        self._wants_whole = False
        """Whether the earlier visit's whole photo takes the place of the strip."""

    def body(self) -> ComposeResult:
        """Yield the strip or the earlier photo, this visit's photo, and the tabs below them."""
        with Horizontal(id="photos"):
            for name in ("before", "now"):
                with titled(Container(id=f"{name}-panel"), ""):
                    yield create_picture(self.appearance, name)
        with TabbedContent():
            yield TabPane("Fruitlets", self._table, id="list")
            yield TabPane("Visits", Table("days"), PlainText(id="agreement"), id="visits")
            yield TabPane("Changes", ScrollPanel(PlainText(id="change-lines")), id="changes")
        yield PlainText(id="message")

    def on_mount(self) -> None:
        """Keep the arrow keys from the tabs."""
        self.query_one(Tabs).can_focus = False
        self.set_focus(None)

    def show(self, state: WalkState) -> None:
        """Display a new state and reload the history."""
        self.state = state
        load = partial(load_history, state, self._tag_id, self._capture)
        self.load_in_background(load, partial(self._set_history, state))

    def _set_history(self, state: WalkState, history: ClusterHistory) -> None:
        self._history = history
        self._tag_id = history.tag_id
        listed = history.fruitlets
        place = format_place(state.route, history.tag_id)
        self.query_one(TopBar).show(
            place, state.block, state.day, state.simulated, state.free_bytes
        )
        self._table.show(listed, _list_notes(history))
        self.query_one(TabbedContent).get_tab("list").label = text.format_list_title(history)
        if self._table.picked is None:
            uncertain = (row for row in listed.fruitlets if row.may_be or row.is_uncertain)
            rows = (*listed.unsettled, *uncertain)
            first = next(iter((*rows, *listed.fruitlets)), None)
            self._table.pick(self._wanted or (first.number if first else None))
        self._wanted = None
        numbers = {capture.id: n for n, capture in enumerate(history.captures, 1)}
        self.query_one("#days", Table).fill(
            text.DAY_HEADINGS, starmap(text.format_day_row, history.days)
        )
        self.query_one("#agreement", PlainText).update(text.format_agreement(history.paired_mm))
        changes = (
            text.format_correction(correction, numbers)
            for correction in reversed(history.corrections)
        )
        self.query_one("#change-lines", PlainText).update("\n".join(changes))
        if listed.needs_check:
            self.show_notice(Notice("This list needs a check. Press Z."))
        self._draw_photos()

    def _draw_photos(self) -> None:
        history = self._history
        chosen = self._table.picked_number
        missing = mark_expected(history.shown, history.fruitlets) if history.shown else ()
        now = sketch_photo(history.shown, Tone.GOOD, chosen, missing)
        self.query_one("#now", Picture).draw(now, NO_PHOTO)
        caption = format_day(history.day)
        if history.shown is not None:
            ids = [capture.id for capture in history.captures]
            place = ids.index(history.shown.id) + 1
            caption = text.format_caption(history.shown.capture, place, len(ids), history.fruitlets)
        before = sketch_photo(history.earlier, Tone.BUSY, chosen)
        picture, panel = self.query_one("#before", Picture), self.query_one("#before-panel")
        if history.comparison and picture.can_show_strip and not self._wants_whole:
            strip = StripSketch(history.comparison, chosen, before)
            self.add_class("-strip")
            picture.draw(strip, NO_EARLIER_PHOTO)
            set_titles(panel, strip.title, f"{strip.units}. W shows the whole photo")
            # The photo beside the strip is too narrow for its caption in one line.
            set_titles(self.query_one("#now-panel"), *caption.split(", ", 1))
        else:
            self.remove_class("-strip")
            picture.draw(before, NO_EARLIER_PHOTO)
            earlier = history.earlier
            set_titles(panel, format_day(earlier.capture.day) if earlier else "Visit before")
            set_titles(self.query_one("#now-panel"), caption)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer to put the strip away only in a terminal that can show it."""
        if action == "whole" and not self.appearance.image_style.has_pixels:
            return False
        return super().check_action(action, parameters)

    def action_whole(self) -> None:
        """Switch between the strip and the earlier visit's whole photo."""
        self._wants_whole = not self._wants_whole
        self._draw_photos()

    def action_browse(self, by: int) -> None:
        """Show the previous or next photo, or a visit that has none."""
        history = self._history
        pages = self._history.pages
        if pages and self.state is not None:
            # The display may lag one key behind the selection.
            shown = history.day if history.shown is None else history.shown.id
            index = pages.index(self._capture if self._capture in pages else shown)
            self._capture = pages[(index + by) % len(pages)]
            self.show(self.state)

    def action_other_tag(self, by: int) -> None:
        """Show the next or previous tag."""
        if self.state is not None and (tags := self._history.tags):
            index = tags.index(self._tag_id) if self._tag_id in tags else -by
            self._tag_id = tags[(index + by) % len(tags)]
            self._capture = None
            self.show_notice(Notice(""))
            self.show(self.state)

    def action_next_pane(self) -> None:
        """Show the next tab."""
        tabs = self.query_one(TabbedContent)
        tabs.active = PANES[(PANES.index(tabs.active) + 1) % len(PANES)]

    def action_scroll(self, by: int) -> None:
        """Scroll the changes by one page."""
        panel = self.query_one(ScrollPanel)
        panel.scroll_relative(y=by * max(1, panel.size.height - 1), animate=False)

    def action_choose(self, by: int) -> None:
        """Select the previous or next fruitlet."""
        self._table.choose(by)
        self._draw_photos()

    def on_table_clicked(self, event: Table.Clicked) -> None:
        """Select the fruitlet whose row was clicked."""
        if self.query_one(TabbedContent).active == "list":
            self._table.pick(self._history.fruitlets.fruitlets[event.row].number)
            self._draw_photos()

    def on_picture_picked(self, event: Picture.Picked) -> None:
        """Select the fruitlet whose ring was clicked."""
        self._table.pick(self._history.fruitlets.numbers.get(event.ref))
        self._draw_photos()

    def on_picture_card_picked(self, event: Picture.CardPicked) -> None:
        """Select the fruitlet whose card was clicked."""
        self._table.pick(event.number)
        self._draw_photos()

    async def action_check(self) -> None:
        """Open the Check screen on the displayed visit's list."""
        history = self._history
        if history.tag_id is None or not history.days:
            self.show_notice(Notice(NO_PHOTO))
        else:
            await self.run_action(f"app.check({history.tag_id}, '{history.day}')")

    def action_match(self, number: int) -> None:
        """Say that the selected fruitlet is the one with this number, or for 0 that it is new."""
        if (pick := self._require_selection()) is not None:
            self.walk.do(fruitlets.match, pick, number)

    def action_king(self) -> None:
        """Mark the selected fruitlet as the king fruit."""
        if (pick := self._require_selection()) is not None:
            self.walk.do(fruitlets.mark_king, pick)

    def action_add_by_hand(self) -> None:
        """Ask for the diameter of an undetected fruitlet and add it."""
        history = self._history
        if self.state is None or not history.days or history.tag_id is None:
            self.show_notice(Notice(NO_PHOTO))
            return
        new = Pick(history.tag_id, history.day, history.fruitlets.next_number)

        def measured(text: str | None) -> None:
            if text:
                self.walk.do(fruitlets.add_by_hand, new, float(text))

        self.app.push_screen(TextDialog("Caliper diameter in mm:", "number"), measured)

    def action_count(self) -> None:
        """Ask how many fruitlets were counted in the cluster on the displayed visit."""
        history = self._history
        if history.tag_id is None or not history.days:
            self.show_notice(Notice(NO_PHOTO))
        else:
            ask_for_count(self.app, self.walk, history.tag_id, history.day)

    def action_caliper(self) -> None:
        """Ask for the selected fruitlet's caliper size, and the number on its marker."""
        if (pick := self._require_selection()) is None:
            return

        def measured(answer: tuple[int, float | None] | None) -> None:
            if answer is not None:
                self.walk.do(fruitlets.enter_size, pick, *answer)

        fields = [
            Field("Diameter in mm (optional)", check=answers.parse_size_mm),
            Field("Number", str(pick.number)),
        ]
        question = f"Caliper size of fruitlet {pick.number}:"
        self.app.push_screen(FormDialog(question, fields, _parse_measurement), measured)

    def action_undo(self) -> None:
        """Undo the last change to the cluster."""
        if self._tag_id is not None:
            self.walk.do(undo_in_cluster, self._tag_id)

    def action_redo(self) -> None:
        """Take back the last undo, if it was of this cluster."""
        if self._tag_id is not None:
            self.walk.do(redo, self._tag_id)

    def _require_selection(self) -> Pick | None:
        """Return the selected fruitlet of the displayed visit, or say that there is none."""
        history = self._history
        row = self._table.picked
        if history.tag_id is None or row is None:
            self.show_notice(Notice("Select a fruitlet first." if history.shown else NO_PHOTO))
            return None
        return Pick.of(history.tag_id, history.day, row)


def _list_notes(history: ClusterHistory) -> dict[int, str]:
    """Return by number what was entered about the displayed visit's fruitlets."""
    notes = {}
    for row in history.fruitlets.fruitlets:
        parts = list(row.marks)
        checked = history.calipers.get(row.number)
        if row.source and row.source.is_camera and checked and checked.diameter_mm:
            parts.append(f"caliper {checked.diameter_mm:.2f}")
        if row.source is SizeSource.CALIPERS and row.camera_mm:
            parts.append(f"camera {row.camera_mm:.2f}")
        notes[row.number] = " ".join(parts)
    return notes


def _parse_measurement(size: str, number: str) -> tuple[int, float | None]:
    if not number.strip():
        raise InputError("Type the fruitlet's number.")
    return answers.parse_count(number, 1, MAX_NUMBER), answers.parse_size_mm(size)
