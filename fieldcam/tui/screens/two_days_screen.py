"""The Two days screen, which compares a cluster on two visits and corrects matches."""

from collections.abc import Iterable
from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from fieldcam.growth.warnings.doubtful import DoubtfulMatch
from fieldcam.session.over_days.followed import FollowedPictures, Pair, followed_pictures
from fieldcam.tui.keys import CHOOSE, key
from fieldcam.tui.looks import PictureStyle
from fieldcam.tui.screens.cluster_page import NO_CLUSTERS, ONWARD, ClusterPage
from fieldcam.tui.screens.pair_changes import places_of, told_changes
from fieldcam.tui.screens.pair_sketch import TwoStills
from fieldcam.tui.screens.pairs import (
    PairRow,
    pair_lines,
    pair_rows,
    said_word,
    unplaced,
)
from fieldcam.tui.text.news import News
from fieldcam.tui.widgets.days_view import Past
from fieldcam.tui.widgets.fitting_picture import picture_view
from fieldcam.tui.widgets.picture_view import PictureView
from fieldcam.tui.widgets.sketch import Sketch
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values import Answer, Place, cluster_name
from fieldcam.values.commands import MatchFruit, TellMissing, UndoLast, UndoMatch, Walk
from fieldcam.values.state import WalkState

LOOKING = "Matching fruitlets across days."
TOO_FEW = "This cluster does not have two accepted photos to compare yet."
HINT = "1-9: match the selected one (>) to this one on the other side; 0: no match."
QUESTION = "Selected one (>): F fallen, H hidden."
WITHOUT_ROW = "An unlisted fruitlet without depth is missing: F fallen, H hidden."
NO_OTHER_DAYS = "This cluster has no photos from other days."
NO_OTHER_VIEWS = "There are no other photos from these days."
NOTHING = "A match needs one fruitlet from each photo."
TALL = 36
"""The window height in rows from which the table gets more space."""


class TwoDaysScreen(ClusterPage):
    """A comparison that opens on the last two days, or on those of an uncertain match."""

    CSS_PATH = "two_days_screen.tcss"
    TITLE = "Two days"
    about = (
        "Two days: lines join matching fruitlets. In an undecided photo,\nF or H marks"
        " each missing fruitlet as fallen or hidden."
    )
    DATA_ACTIONS = frozenset({"match", "tell", "undo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "back", "Back", tooltip="Back"),
        Binding("t,v", "app.cluster", "Cluster", show=False, tooltip="Cluster screen"),
        Binding("left", "browse(-1)", "Days", key_display="←→", tooltip="Earlier or later days"),
        Binding("right", "browse(1)", "Later days", show=False),
        *ONWARD,
        Binding("s", "other_views", "Views", tooltip="Other photos of these days"),
        *CHOOSE,
        Binding("1", "match(1)", "Same", key_display="1-9", tooltip="Match the selected (>) to it"),
        *(
            Binding(
                str(n), f"match({n})", f"Match the selected fruitlet with fruitlet {n}", show=False
            )
            for n in range(2, 10)
        ),
        Binding("0", "match(0)", "No match", tooltip="The selected has no match"),
        Binding("f", "tell('fallen')", "Fallen", show=False, tooltip="Mark the selected as fallen"),
        Binding("h", "tell('hidden')", "Hidden", show=False, tooltip="Mark the selected as hidden"),
        Binding("u", "undo", "Undo", tooltip="Undo the last match or answer"),
        # These do not fit in the footer.
        Binding("o", "app.route", "Route", show=False),
        Binding("i", "app.device", "Device", show=False),
    ]

    def __init__(
        self,
        walk: Walk,
        state: WalkState | None = None,
        over_walk: bool = False,
        match: DoubtfulMatch | None = None,
    ) -> None:
        """Create the screen. It returns to Walk if `over_walk`, else to Growth or Cluster."""
        super().__init__(walk, state)
        self._over_walk, self.match = over_walk, match
        self._followed: FollowedPictures | None = None
        self._group = -1
        self._pair = 0
        self._chosen: Place | None = None
        self._heard = ""

    def body(self) -> ComposeResult:
        """Yield the sketch, the table and the hints."""
        yield Words(id="heading")
        yield picture_view(self.pictures)
        with Past(id="pairs"):
            yield Words(LOOKING, id="pair-lines")
        yield Words(HINT, id="hint")
        yield Words(id="said")

    def show(self, state: WalkState) -> None:
        """Display a new state and reload the comparison."""
        walked_on = self.state is not None and self.state.tag_id != state.tag_id
        super().show(state)
        if walked_on and self._over_walk and self.looks_at is None and self.app.screen is self:
            # The last answer moved the walk to another cluster.
            self.app.pop_screen()
            return
        self.set_class(self.pictures is PictureStyle.NONE, "-words")
        self.set_class(self.app.size.height >= TALL, "-tall")
        question = partial(
            followed_pictures, state=state, asked=self.looks_at, before=self._followed
        )
        self.look_up(state.folder, question, self._found)

    def hear(self, told: News) -> None:
        """Show a status message and remember it for appending side effects."""
        super().hear(told)
        self._heard = told.sentence

    def on_picture_view_picked(self, event: PictureView.Picked) -> None:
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
            self._write()
        elif self._groups:
            self.hear(News(NO_OTHER_DAYS))

    def action_other_views(self) -> None:
        """Show the next pair of captures of the same two days."""
        if len(self._pairs) > 1:
            self._pair = (self._pair + 1) % len(self._pairs)
            self._write()
        elif self._pairs:
            self.hear(News(NO_OTHER_VIEWS))

    def action_choose(self, by: int) -> None:
        """Select the previous or next fruitlet."""
        if rows := self._rows:
            self._choose(rows[(self._row + by) % len(rows)])

    def action_match(self, number: int) -> None:
        """Match the selected fruitlet to the one with this number, or to none for 0."""
        if (pair := self._pictures) is None:
            return
        if number and all(row.number != number for row in self._rows):
            self.hear(News(f"There is no fruitlet {number} in these two photos.", bad=True))
            return
        word = said_word(self._rows, self._number, number, pair)
        if word is None:
            self.hear(News(NOTHING, bad=True))
        else:
            self.walk.do(MatchFruit(word))

    def action_tell(self, answer: str) -> None:
        """Mark the selected missing fruitlet as fallen or hidden."""
        row = next((row for row in self._rows if row.number == self._number), None)
        if (pair := self._pictures) is None or row is None:
            return
        without_row = self._left > 0 and not self._untold
        if without_row or (row.one is not None and row.missing):
            place = None if without_row else row.one
            self.walk.do(TellMissing(pair[1].id, place, Answer(answer)))
        else:
            self.hear(News(f"{row.number} is not missing. Select one with Up and Down.", bad=True))

    async def action_back(self) -> None:
        """Return to the previous screen."""
        before = "app.cluster" if self.match is None else "app.growth"
        await self.run_action("app.pop_screen" if self._over_walk else before)

    def action_undo(self) -> None:
        """Undo the last answer if there is one, or else the last match."""
        pair = self._pictures
        if self._followed is not None and pair is not None and self._followed.told(pair):
            self.walk.do(UndoLast())
        elif self.tag_id is not None:
            self.walk.do(UndoMatch(self.tag_id))

    @property
    def _groups(self) -> tuple[tuple[Pair, ...], ...]:
        return () if self._followed is None else self._followed.groups

    @property
    def _pairs(self) -> tuple[Pair, ...]:
        return self._groups[self._group] if self._groups else ()

    @property
    def _pictures(self) -> Pair | None:
        """The two captures being compared."""
        return self._pairs[self._pair] if self._pairs else None

    @property
    def _asking(self) -> int:
        """The index of the latest days' pair that awaits answers, or 0."""
        left = {} if self._followed is None else self._followed.left
        pairs = self._groups[-1] if self._groups else ()
        return next((n for n, pair in enumerate(pairs) if pair[1].id in left), 0)

    @property
    def _left(self) -> int:
        """The number of answers that the later capture awaits."""
        if self._followed is None or (pair := self._pictures) is None:
            return 0
        return self._followed.left.get(pair[1].id, 0)

    @property
    def _untold(self) -> bool:
        """Whether a listed fruitlet awaits an answer. Those without depth are not listed."""
        return any(row.missing and row.told is None for row in self._rows)

    @property
    def _rows(self) -> tuple[PairRow, ...]:
        if (followed := self._followed) is None or (pair := self._pictures) is None:
            return ()
        return pair_rows(followed.tracks, pair, followed.rows.words, followed.told(pair))

    @property
    def _row(self) -> int:
        """The index of the selected row, or else of the first that awaits an answer."""
        rows = self._rows
        if self._chosen is None:
            asked = (n for n, row in enumerate(rows) if row.missing and row.told is None)
            return next(asked, 0) if self._left else 0
        return next((n for n, r in enumerate(rows) if self._chosen in (r.one, r.other)), 0)

    @property
    def _number(self) -> int:
        """The track number of the selected fruitlet, or 0 if there is none."""
        return self._rows[self._row].number if self._rows else 0

    def _choose(self, row: PairRow) -> None:
        self._chosen = row.one or row.other
        self._write()

    def _found(self, followed: FollowedPictures | None) -> None:
        before, self._followed = self._followed, followed
        self.tags = () if followed is None else followed.tags
        self.tag_id = None if followed is None else followed.rows.tag_id
        if before is None or followed is None or _days(before) != _days(followed):
            self._group, self._pair = -1, self._asking
        if before is None and followed is not None and self.match is not None:
            self._go_to(self.match, followed)
        self._pair = min(self._pair, max(0, len(self._pairs) - 1))
        self._write()
        if before is not None and followed is not None and (pair := self._pictures) is not None:
            self._tell_changes(before, followed, pair)

    def _go_to(self, match: DoubtfulMatch, followed: FollowedPictures) -> None:
        """Show a match's day and the previous one, preferring captures that both show it."""
        shown = [
            (group, number, row)
            for group, pairs in enumerate(followed.groups)
            for number, pair in enumerate(pairs)
            if pair[0].record.day != match.day == pair[1].record.day
            for row in pair_rows(followed.tracks, pair)
            if str(row.number) == match.fruitlet and row.other is not None
        ]
        if shown:
            self._group, self._pair, row = max(shown, key=lambda each: each[2].one is not None)
            self._chosen = row.other

    def _tell_changes(self, before: FollowedPictures, now: FollowedPictures, pair: Pair) -> None:
        """Report the other fruitlets that a manual match has affected."""
        if before.rows.tag_id != now.rows.tag_id or before.rows.visits != now.rows.visits:
            return
        said = places_of({*before.rows.words} ^ {*now.rows.words})
        told = told_changes(before.tracks, now.tracks, pair, said)
        if told:
            self.hear(News(f"{self._heard} {told}".lstrip()))

    def _write(self) -> None:
        name = "" if self.tag_id is None else cluster_name(self.tag_id).capitalize()
        if self._followed is None or (pair := self._pictures) is None:
            self._fill(name, None, [NO_CLUSTERS if self.tag_id is None else TOO_FEW], HINT)
            return
        rows, number = self._rows, self._number
        days = " and ".join(f"{shown.record.day:%d %b}" for shown in pair)
        views = f"   photos {self._pair + 1}/{len(self._pairs)}" if len(self._pairs) > 1 else ""
        asked = pair[1].record.action is None
        left = f"   {self._left} missing to mark" if self._left else ""
        undecided = f"   undecided{left}" if asked else ""
        alone = unplaced(self._followed.tracks, pair)
        again = f"{QUESTION} {key('R')} on Walk: retake."
        asking = again if self._untold else WITHOUT_ROW
        self._fill(
            f"{name}   {days}{views}{undecided}",
            TwoStills(pair, rows, number, alone),
            pair_lines(rows, pair, number, alone, asked),
            asking if self._left else HINT,
        )
        self.query_one("#pairs", Past).scroll_to(y=self._row - 1, animate=False)

    def _fill(self, heading: str, sketch: Sketch | None, lines: Iterable[str], hint: str) -> None:
        self.query_one("#heading", Words).update(heading)
        self.query_one(PictureView).draw(sketch)
        self.query_one("#pair-lines", Words).update("\n".join(lines))
        self.query_one("#hint", Words).update(hint)


def _days(followed: FollowedPictures) -> tuple[int, int]:
    """Return the tag and the number of day pairs."""
    return followed.rows.tag_id, len(followed.groups)
