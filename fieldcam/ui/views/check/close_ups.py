"""Close-ups: each fruitlet beside itself on the last visit, for a person to say if it is one."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial

from fieldcam._util.text import format_day
from fieldcam.report.photos import Ring
from fieldcam.season.commands import checks
from fieldcam.season.queries.best_views import FruitletPair, FruitletVisit, VisitComparison
from fieldcam.season.queries.strips import MIN_FIELD_MM, format_remark
from fieldcam.types.fruitlet_lists import ListedFruitlet
from fieldcam.ui.views.band import FILLS, Band, Tone
from fieldcam.ui.views.check.browser import PhotoBrowser, Target
from fieldcam.ui.views.check.view import Action, CheckView, CloseUp, Control, Pair, SendCommand
from fieldcam.ui.views.sketch import Marks, PhotoSketch

FIELD_LENGTHS = 2.2
"""A close-up's side in lengths of its fruit. The calyx and the stalk tell one from another."""


def build_pair(pair: FruitletPair, comparison: VisitComparison) -> Pair:
    """Return a fruitlet's close-ups at one scale, the earlier one first."""
    visits = [visit for visit in (pair.before, pair.now) if visit is not None]
    # An outline without a size may be that of a whole leaf.
    sized = (visit.view for visit in visits if visit.row.diameter_mm is not None)
    lengths_mm = [view.outline.major_px / view.px_per_mm for view in sized if view is not None]
    field_mm = max(MIN_FIELD_MM, FIELD_LENGTHS * max(lengths_mm, default=0.0))
    sides = (_build_side(visit, comparison, field_mm) for visit in visits)
    return Pair(pair.now.row.number, tuple(sides))


def _build_side(visit: FruitletVisit, comparison: VisitComparison, field_mm: float) -> CloseUp:
    row = visit.row
    view = visit.view
    is_unsized = row.diameter_mm is None
    size = format_remark(row, comparison.listed) if is_unsized else f"{row.diameter_mm:.1f} mm"
    day = format_day(visit.day)
    if view is None or view.photo is None:
        return CloseUp(day, size, None)
    tone = Tone.GOOD if visit.day == comparison.day else Tone.BUSY
    ring = Ring(view.outline, "", FILLS[Tone.ASK if is_unsized else tone], is_dashed=is_unsized)
    window = view.outline.center_px, field_mm * view.px_per_mm
    return CloseUp(day, size, PhotoSketch(view.photo, Marks((ring,)), window))


class PairReview:
    """A pass through a list's close-ups, which outlasts the changes that it leads to."""

    def __init__(
        self, browser: PhotoBrowser, send: SendCommand, rematch: Callable[[ListedFruitlet], None]
    ) -> None:
        """Begin with the uncertain rows. `rematch` asks which earlier fruitlet a row is."""
        assert browser.photos is not None
        self._browser = browser
        self._send = send
        self._rematch = rematch
        rows = (pair.now.row for pair in browser.photos.comparison.pairs)
        self._order = [_identify(row) for row in sorted(rows, key=_rank)]
        self._index = 0
        self._is_finished = False

    def list_pairs(self) -> list[FruitletPair]:
        """Return the list's pairs as they are now, in the order that they had at first."""
        assert self._browser.photos is not None
        pairs = {_identify(pair.now.row): pair for pair in self._browser.photos.comparison.pairs}
        return [pairs[key] for key in dict.fromkeys((*self._order, *pairs)) if key in pairs]

    def turn(self, by: int) -> None:
        """Show the previous or the next pair, without any answer."""
        self._index = (self._index + by) % len(self.list_pairs())
        self._is_finished = False

    def _go_on(self) -> None:
        self._is_finished = self._index >= len(self.list_pairs()) - 1
        self._index += not self._is_finished

    def _accept(self, row: ListedFruitlet) -> None:
        self._go_on()
        self._send(checks.match, self._browser.pick(row), row.number)

    def extend_view(self, view: CheckView) -> CheckView:
        """Return a list's view with the close-ups in place of its photo, and the answers."""
        assert self._browser.photos is not None
        pairs = self.list_pairs()
        index = self._index = min(self._index, len(pairs) - 1)
        band, main = self._ask(pairs[index])
        turns = (
            Action(Control.LEFT, "◀", partial(self.turn, -1), is_repeatable=True),
            Action(Control.RIGHT, "▶", partial(self.turn, 1), is_repeatable=True),
        )
        comparison = self._browser.photos.comparison
        return replace(
            view,
            subject=(view.subject, _identify(pairs[index].now.row)),
            band=band,
            tally=f"{index + 1} of {len(pairs)}",
            caption=" ".join("●" if pair is pairs[index] else "○" for pair in pairs),
            close_ups=tuple(build_pair(pair, comparison) for pair in pairs),
            chosen=pairs[index].now.row.number,
            main=main,
            steps=turns if len(pairs) > 1 else (),
        )

    def _ask(self, pair: FruitletPair) -> tuple[Band, tuple[Action, ...]]:
        """Return the question about a pair with its answers."""
        assert self._browser.photos is not None
        if self._is_finished:  # One press too many must not reach the button that confirms.
            return Band(Tone.GOOD, "✓ CLOSE-UPS", "That was the last one."), ()
        row = pair.now.row
        before = pair.before
        headline = f"NUMBER {row.number}"
        go_on = Action(Control.CONFIRM, "Next", self._go_on, is_repeatable=True)
        if before is None or not row.refs:
            sentence = "It has no earlier photo." if row.refs else "No photo of this visit has it."
            return Band(Tone.PLAIN, f"○ {headline}", sentence), (go_on,)
        if not checks.can_match(row, self._browser.listed):
            sentence = "If these are two different fruitlets, go back and reopen the list."
            return Band(Tone.PLAIN, f"○ {headline}", sentence), (go_on,)
        rematch = partial(self._rematch, row)
        different = Action(Control.DENY, "Different", rematch)
        if not row.is_uncertain:
            same = replace(go_on, label="Same")
            return Band(Tone.PLAIN, f"○ {headline}", "Is it the same fruitlet?"), (same, different)
        if before.view is None or before.day != self._browser.photos.last_day:
            sentence = "Its match is uncertain, and the last visit has no photo of it."
            return Band(Tone.ASK, f"? {headline}", sentence), (
                Action(Control.MATCH, "Match", rematch),
            )
        same = Action(Control.CONFIRM, "Same", partial(self._accept, row), needs_look=True)
        sentence = "Its match is uncertain. Is it the same fruitlet?"
        return Band(Tone.ASK, f"? {headline}", sentence), (same, different)


def _rank(row: ListedFruitlet) -> tuple[bool, bool, bool]:
    """Sort uncertain matches first, then fruit that was ruled out, and then the other pairs."""
    return not row.is_uncertain, not row.is_gained, not (row.before and row.refs)


def _identify(row: ListedFruitlet) -> Target:
    """Return what finds a row again, although a match may change its number."""
    return row.refs[0] if row.refs else row.number
