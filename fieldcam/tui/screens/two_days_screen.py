"""The Two days screen, which compares a cluster on two visits and corrects matches."""

from collections.abc import Iterable
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from fieldcam.dataset.comparison import ClusterComparison, Pair, load_comparison
from fieldcam.growth.forecast import UncertainMatch
from fieldcam.tui.appearance import ImageStyle
from fieldcam.tui.keys import FRUITLET_BINDINGS
from fieldcam.tui.screens.base import (
    CLUSTER_BINDINGS,
    NO_CLUSTERS,
    ClusterPage,
    create_capture_view,
)
from fieldcam.tui.screens.matches import (
    PairRow,
    build_match_annotation,
    build_pair_rows,
    collect_refs,
    find_unmatchable,
    format_pair_table,
    format_side_effects,
)
from fieldcam.tui.screens.pair_sketch import PairSketch
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.widgets.basic import PlainText
from fieldcam.tui.widgets.capture_view import CaptureView
from fieldcam.tui.widgets.sizes import ScrollPanel
from fieldcam.tui.widgets.sketch import Sketch
from fieldcam.types import Answer, FruitletRef, Presence, cluster_name
from fieldcam.types.commands import MarkMissing, MatchFruit, UndoMatch, Walk
from fieldcam.types.state import WalkState

LOADING = "Matching fruitlets across days."
TOO_FEW = "This cluster does not have two photos to compare yet."
HINT = "Press 1-9 to match the selected fruitlet to that number, or 0 for no match."
QUESTION = "Press F if it fell or H if it is hidden."
NO_OTHER_DAYS = "This cluster has no photos from other days."
NO_OTHER_VIEWS = "There are no other photos from these days."
INVALID_MATCH = "A match needs one fruitlet from each photo."
TALL_ROWS = 36
"""The window height in rows from which the table gets more space."""


class TwoDaysScreen(ClusterPage):
    """A comparison that opens on the last two days, or on those of an uncertain match."""

    CSS_PATH = "two_days_screen.tcss"
    TITLE = "Two days"
    about = (
        "The Two days screen connects matching fruitlets with lines. Press F or H to\nmark a"
        " missing fruitlet as fallen or hidden."
    )
    DATA_ACTIONS = frozenset({"match", "mark_missing", "undo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "back", "Back", tooltip="Back"),
        Binding("t,v", "app.cluster", "Cluster", show=False, tooltip="Cluster screen"),
        Binding("left", "browse(-1)", "Days", key_display="←→", tooltip="Earlier or later days"),
        Binding("right", "browse(1)", "Later days", show=False),
        *CLUSTER_BINDINGS,
        Binding("s", "other_views", "Views", tooltip="Other photos from these days"),
        *FRUITLET_BINDINGS,
        Binding("1", "match(1)", "Same", key_display="1-9", tooltip="Match with that fruitlet"),
        *(
            Binding(
                str(n), f"match({n})", f"Match the selected fruitlet with fruitlet {n}", show=False
            )
            for n in range(2, 10)
        ),
        Binding("0", "match(0)", "No match", tooltip="Mark as having no match"),
        Binding(
            "f",
            "mark_missing('fallen')",
            "Fallen",
            show=False,
            tooltip="Mark the fruitlet as fallen",
        ),
        Binding(
            "h",
            "mark_missing('hidden')",
            "Hidden",
            show=False,
            tooltip="Mark the fruitlet as hidden",
        ),
        Binding("u", "undo", "Undo", tooltip="Undo the last match or mark"),
        # These do not fit in the footer.
        Binding("o", "app.route", "Route", show=False),
        Binding("i", "app.device", "Device", show=False),
    ]

    def __init__(
        self,
        walk: Walk,
        state: WalkState | None = None,
        over_walk: bool = False,
        match: UncertainMatch | None = None,
    ) -> None:
        """Create the screen. It returns to Walk if `over_walk`, else to Growth or Cluster."""
        super().__init__(walk, state)
        self._over_walk, self.match = over_walk, match
        self._comparison: ClusterComparison | None = None
        self._group = -1
        self._pair = 0
        self._chosen: FruitletRef | None = None
        self._last_notice = ""

    def body(self) -> ComposeResult:
        """Yield the side-by-side images, the table of matches and the hints."""
        yield PlainText(id="heading")
        yield create_capture_view(self.image_style)
        with ScrollPanel(id="pairs"):
            yield PlainText(LOADING, id="pair-lines")
        yield PlainText(HINT, id="hint")
        yield PlainText(id="message")

    def show(self, state: WalkState) -> None:
        """Display a new state and reload the comparison."""
        super().show(state)
        self.set_class(self.image_style is ImageStyle.NONE, "-no-images")
        self.set_class(self.app.size.height >= TALL_ROWS, "-tall")
        question = partial(
            load_comparison, state=state, requested=self.selected_tag, before=self._comparison
        )
        self.query_store(state.folder, question, self._set_comparison)

    def show_notice(self, notice: Notice) -> None:
        """Show a status message and remember it for appending side effects."""
        super().show_notice(notice)
        self._last_notice = notice.text

    def on_capture_view_picked(self, event: CaptureView.Picked) -> None:
        """Select a fruitlet clicked on the left, or match it to one clicked on the right."""
        row = next((r for r in self._rows if event.place in (r.one, r.other)), None)
        if row is not None and event.place == row.one:
            self._choose(row)
        elif row is not None:
            self.action_match(row.number)

    def action_browse(self, by: int) -> None:
        """Show the previous or next pair of days."""
        if len(self._groups) > 1:
            self._group, self._pair = (self._group + by) % len(self._groups), 0
            self._redraw()
        elif self._groups:
            self.show_notice(Notice(NO_OTHER_DAYS))

    def action_other_views(self) -> None:
        """Show the next pair of captures of the same two days."""
        if len(self._pairs) > 1:
            self._pair = (self._pair + 1) % len(self._pairs)
            self._redraw()
        elif self._pairs:
            self.show_notice(Notice(NO_OTHER_VIEWS))

    def action_choose(self, by: int) -> None:
        """Select the previous or next fruitlet."""
        if rows := self._rows:
            self._choose(rows[(self._row + by) % len(rows)])

    def action_match(self, number: int) -> None:
        """Match the selected fruitlet to the one with this number, or to none for 0."""
        if (pair := self._captures) is None:
            return
        if number and all(row.number != number for row in self._rows):
            self.show_notice(
                Notice(f"There is no fruitlet {number} in these two photos.", bad=True)
            )
            return
        annotation = build_match_annotation(self._rows, self._number, number, pair)
        if annotation is None:
            self.show_notice(Notice(INVALID_MATCH, bad=True))
        else:
            self.walk.submit(MatchFruit(annotation))

    def action_mark_missing(self, answer: str) -> None:
        """Mark the selected missing fruitlet as fallen or hidden."""
        row = next((row for row in self._rows if row.number == self._number), None)
        if (pair := self._captures) is None or row is None:
            return
        if row.is_missing:
            self.walk.submit(MarkMissing(Answer(answer), row.number, pair[1].id))
        else:
            self.show_notice(
                Notice(
                    (
                        f"Fruitlet {row.number} is not missing. Use Up and Down to select a missing"
                        " one."
                    ),
                    bad=True,
                )
            )

    async def action_back(self) -> None:
        """Return to the previous screen."""
        before = "app.cluster" if self.match is None else "app.growth"
        await self.run_action("app.pop_screen" if self._over_walk else before)

    def action_undo(self) -> None:
        """Undo the cluster's last match or answer."""
        if self.tag_id is not None:
            self.walk.submit(UndoMatch(self.tag_id))

    @property
    def _groups(self) -> tuple[tuple[Pair, ...], ...]:
        """The capture pairs to compare, grouped by each two consecutive visits."""
        return () if self._comparison is None else self._comparison.groups

    @property
    def _pairs(self) -> tuple[Pair, ...]:
        """The capture pairs of the two visits being shown."""
        return self._groups[self._group] if self._groups else ()

    @property
    def _captures(self) -> Pair | None:
        return self._pairs[self._pair] if self._pairs else None

    @property
    def _unexplained(self) -> list[PairRow]:
        """The rows of the fruitlets that were not seen on the later day, and have no answer."""
        return [r for r in self._rows if r.presences[1] is Presence.NOT_SEEN and r.answer is None]

    @property
    def _rows(self) -> tuple[PairRow, ...]:
        """The table rows, one per tracked fruitlet in the two captures being compared."""
        if (comparison := self._comparison) is None or (pair := self._captures) is None:
            return ()
        return build_pair_rows(comparison.tracks, pair, comparison.rows.matches)

    @property
    def _row(self) -> int:
        """The index of the selected row, or else of the first that awaits an answer."""
        rows = self._rows
        if self._chosen is None:
            return next(map(rows.index, self._unexplained), 0)
        return next((n for n, r in enumerate(rows) if self._chosen in (r.one, r.other)), 0)

    @property
    def _number(self) -> int:
        """The track number of the selected fruitlet, or 0 if there is none."""
        return self._rows[self._row].number if self._rows else 0

    def _choose(self, row: PairRow) -> None:
        self._chosen = row.one or row.other
        self._redraw()

    def _set_comparison(self, comparison: ClusterComparison | None) -> None:
        """Adopt and display a newly loaded comparison of a cluster's visits, or None.

        The choice of days and photos is reset if the cluster or its number of day pairs has
        changed.
        """
        before, self._comparison = self._comparison, comparison
        self.tags = () if comparison is None else comparison.tags
        self.tag_id = None if comparison is None else comparison.rows.tag_id
        if (
            before is None
            or comparison is None
            or _get_view_key(before) != _get_view_key(comparison)
        ):
            self._group, self._pair = -1, 0
        if before is None and comparison is not None and self.match is not None:
            self._go_to(self.match, comparison)
        self._pair = min(self._pair, max(0, len(self._pairs) - 1))
        self._redraw()
        if before is not None and comparison is not None and (pair := self._captures) is not None:
            self._show_side_effects(before, comparison, pair)

    def _go_to(self, match: UncertainMatch, comparison: ClusterComparison) -> None:
        """Select the pair of captures and the row that show an uncertain match.

        The match's day is compared with the previous one, preferring captures that both show the
        fruitlet.
        """
        shown = [
            (group, number, row)
            for group, pairs in enumerate(comparison.groups)
            for number, pair in enumerate(pairs)
            if pair[0].record.day != match.day == pair[1].record.day
            for row in build_pair_rows(comparison.tracks, pair)
            if str(row.number) == match.fruitlet and row.other is not None
        ]
        if shown:
            self._group, self._pair, row = max(shown, key=lambda each: each[2].one is not None)
            self._chosen = row.other

    def _show_side_effects(
        self, before: ClusterComparison, now: ClusterComparison, pair: Pair
    ) -> None:
        """Report the other fruitlets that a manual match has affected."""
        if before.rows.tag_id != now.rows.tag_id or before.rows.visits != now.rows.visits:
            return
        edited = collect_refs({*before.rows.matches} ^ {*now.rows.matches})
        notice = format_side_effects(before.tracks, now.tracks, pair, edited)
        if notice:
            self.show_notice(Notice(f"{self._last_notice} {notice}".lstrip()))

    def _redraw(self) -> None:
        """Redraw the heading, images and match table, or explain why there is no comparison."""
        name = "" if self.tag_id is None else cluster_name(self.tag_id).capitalize()
        if self._comparison is None or (pair := self._captures) is None:
            self._fill(name, None, [NO_CLUSTERS if self.tag_id is None else TOO_FEW], HINT)
            return
        rows, number = self._rows, self._number
        days = " and ".join(f"{shown.record.day:%d %b}" for shown in pair)
        views = f"   photos {self._pair + 1}/{len(self._pairs)}" if len(self._pairs) > 1 else ""
        unfinished = "   not finished" if pair[1].record.action is None else ""
        alone = find_unmatchable(self._comparison.tracks, pair)
        self._fill(
            f"{name}   {days}{views}{unfinished}",
            PairSketch(pair, rows, number, alone),
            format_pair_table(rows, pair, number, alone),
            QUESTION if any(row.number == number for row in self._unexplained) else HINT,
        )
        self.query_one("#pairs", ScrollPanel).scroll_to(y=self._row - 1, animate=False)

    def _fill(self, heading: str, sketch: Sketch | None, lines: Iterable[str], hint: str) -> None:
        self.query_one("#heading", PlainText).update(heading)
        self.query_one(CaptureView).draw(sketch)
        self.query_one("#pair-lines", PlainText).update("\n".join(lines))
        self.query_one("#hint", PlainText).update(hint)


def _get_view_key(comparison: ClusterComparison) -> tuple[int, int]:
    """Return a comparison's tag and number of day pairs, whose change resets the view."""
    return comparison.rows.tag_id, len(comparison.groups)
