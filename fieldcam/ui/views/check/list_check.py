"""The view model of a check, in which a person corrects and confirms a list on its picture.

`ListCheck` takes taps, holds the step that they have led to, and sends the commands. A screen or
the page displays its `CheckView` and runs that view's actions, and decides nothing itself.
"""

from collections.abc import Callable
from dataclasses import replace
from enum import StrEnum
from functools import partial

from fieldcam.season.commands import CommandOutcome, checks
from fieldcam.season.commands.checks import Pick
from fieldcam.season.queries.checks import ListPhotos
from fieldcam.types import DetectionRef
from fieldcam.types.fruitlet_lists import Ambiguity, FruitletList, ListedFruitlet, ScanOutcome
from fieldcam.types.results import PointPx
from fieldcam.ui.views import check_text as text
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.check.browser import PhotoBrowser, Target
from fieldcam.ui.views.check.close_ups import PairReview
from fieldcam.ui.views.check.matching import Matching
from fieldcam.ui.views.check.measuring import HandMeasurement
from fieldcam.ui.views.check.view import Action, CheckView, Control
from fieldcam.ui.views.rows import format_row
from fieldcam.ui.views.sketch import list_unlisted
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import Measured


class _Question(StrEnum):
    """A step that needs no data of its own."""

    CORRECT = "correct"
    SAME_CLUSTER = "same_cluster"
    BARE = "bare"
    REOPEN = "reopen"


_Step = Target | _Question | HandMeasurement | Matching
"""A target is selected, a question is open, or a fruit is being measured or matched."""


class ListCheck:
    """The check of one list at a time. Only one thread may use it."""

    def __init__(self, walk: Walk) -> None:
        self._walk = walk
        self._is_at_tree = False
        self._browser = PhotoBrowser()
        self._measurement = HandMeasurement(walk, self._browser, self._send)
        self._matching = Matching(self._browser, self._send)
        self._step: _Step | None = None
        self._pairs: PairReview | None = None
        """The close-ups, if they are open. They are shown while no other step is."""

    @property
    def photos(self) -> ListPhotos | None:
        """The list that is being checked, with its photos."""
        return self._browser.photos

    @property
    def is_busy(self) -> bool:
        """Whether a step is open, which the operator has yet to finish."""
        return self._step is not None or self._pairs is not None

    def show(self, photos: ListPhotos | None, is_at_tree: bool) -> None:
        """Take a list as it is now. Any change to its rows ends the open step."""
        before = self._browser.subject
        views = self.photos and self._browser.listed.used
        self._browser.show(photos)
        self._is_at_tree = is_at_tree
        if self._browser.subject != before:
            self._step = None
        listed = FruitletList() if photos is None else photos.shown.listed
        if listed.used != views or listed.is_link_in_doubt or not _has_pairs(listed):
            self._pairs = None

    # What the operator does, apart from the view's actions.

    def tap(self, point_px: PointPx) -> None:
        """Act on a tap at a pixel of the rectified left image of the photo on the screen."""
        step = self._step
        if self._browser.listed.is_confirmed:
            self._step = _Question.REOPEN
        elif isinstance(step, HandMeasurement | Matching):
            step.tap(point_px)
        elif isinstance(target := self._browser.find_target(point_px), DetectionRef):
            self._send(checks.include, self._browser.shown, target, self._pick_sought())
        elif target is not None:
            self.select(target)
        elif step in (None, _Question.CORRECT) or self._pick_sought():
            self._point_at(point_px)
        else:
            self._step = None

    def tap_earlier(self, point_px: PointPx) -> None:
        """Act on a tap at a pixel of the earlier visit's photo."""
        if isinstance(self._step, Matching):
            self._step.tap_earlier(point_px)

    def open_match(self, number: int) -> None:
        """Begin to match the fruitlet with a number, or only select it if that is not possible."""
        listed = self._browser.listed
        if (row := listed.find(number)) is None:
            return
        if checks.can_match(row, listed):
            self._matching.begin(row)
            self._step = self._matching
        else:
            self._step = number

    def select(self, number: int) -> None:
        """Act on a tap on the row of the fruitlet with a number."""
        if isinstance(self._step, Matching):
            self._step.select(number)
        elif self._browser.listed.find(number) is not None:
            self._step = None if self._step == number else number

    def move(self, right: int, down: int) -> None:
        """Act on an arrow key: move the crosshair or the circle, or choose a photo or a fruit."""
        if isinstance(self._step, HandMeasurement):
            self._step.move(right, down)
        elif self._step is None and self._pairs is not None:
            self._pairs.turn(right or down)
        elif right:
            self._turn(right)
        elif isinstance(self._step, Matching):
            self._step.select_next(down)
        else:
            self._select_next(down)

    def place_circle(self, center_px: PointPx, width_px: float) -> None:
        """Move or resize the circle, if there is one, and have it measured."""
        if isinstance(self._step, HandMeasurement):
            self._step.place_circle(center_px, width_px)

    def on_measured(self, measured: Measured) -> None:
        """Take the walk's answer to a measurement by hand, if that is still open."""
        if isinstance(self._step, HandMeasurement):
            self._step.on_measured(measured)

    # The steps.

    def _pick_sought(self) -> Pick | None:
        """Return the selected fruitlet, if it has no ring in any photo."""
        row = self._browser.listed.find(self._step) if isinstance(self._step, int) else None
        return None if row is None or row.refs else self._browser.pick(row)

    def _select_next(self, by: int) -> None:
        listed = self._browser.listed
        targets: list[_Step] = [row.number for row in listed.fruitlets if row.is_listed]
        if not listed.is_confirmed:
            gray = list_unlisted(self._browser.photo, listed)
            targets += [DetectionRef(self._browser.photo.id, fruitlet.id) for fruitlet in gray]
        if targets:
            index = targets.index(self._step) + by if self._step in targets else min(by, 0)
            self._step = targets[index % len(targets)]

    def _turn(self, by: int) -> None:
        """Show another photo, in which only a listed fruitlet can stay selected."""
        self._browser.turn(by)
        if not isinstance(self._step, int | Matching):
            self._step = None

    def _point_at(self, point_px: PointPx) -> None:
        self._measurement.point_at(point_px, self._pick_sought())
        self._step = self._measurement

    def _measure_row(self, row: ListedFruitlet) -> None:
        self._step = self._measurement
        self._measurement.measure_row(row)

    def _open_pairs(self) -> None:
        self._pairs = PairReview(self._browser, self._send, self._rematch)

    def _close_pairs(self) -> None:
        self._pairs = None

    def _rematch(self, row: ListedFruitlet) -> None:
        self._step = self._matching
        self._matching.begin(row, is_rejected=True)

    def _open(self, step: _Step | None) -> None:
        self._step = step

    def _send(self, command: Callable[..., CommandOutcome | str], *arguments: object) -> None:
        self._step = None
        self._walk.do(command, *arguments)

    # What is shown.

    def build_view(self) -> CheckView | None:
        """Return what to show and offer now, or None if there is no list."""
        if self.photos is None:
            return None
        step = self._step
        photos = self.photos.photos
        chosen = step if isinstance(step, Target) else None
        if isinstance(step, Matching):
            chosen = step.number
        turns = (
            Action(Control.LEFT, "◀", partial(self._turn, -1), is_repeatable=True),
            Action(Control.RIGHT, "▶", partial(self._turn, 1), is_repeatable=True),
        )
        view = CheckView(
            self._browser.listed,
            self._browser.sketch(chosen),
            subject=(self._browser.subject, type(step).__name__, chosen),
            tally=text.format_tally(self._browser.listed.conclude()),
            caption=" ".join("●" if photo is self._browser.photo else "○" for photo in photos),
            elsewhere=text.format_elsewhere(self._browser.list_elsewhere()),
            steps=turns if len(photos) > 1 else (),
        )
        if step is None and self._browser.listed.is_link_in_doubt:
            return self._show_link_question(view)
        if step is None and self._pairs is not None:
            back = Action(Control.BACK, "Back", self._close_pairs)
            return self._pairs.extend_view(replace(view, others=(back,)))
        if step is None:
            return self._show_list(view)
        back = Action(Control.BACK, "Back", partial(self._open, None))
        view = replace(view, others=(back,))
        if isinstance(step, _Question):
            return self._show_question(view, step)
        if isinstance(step, HandMeasurement | Matching):
            return step.extend_view(view)
        if isinstance(step, int):
            return self._show_row(view, step)
        add = partial(self._send, checks.include, self._browser.shown, step)
        band = Band(Tone.ASK, "? NOT LISTED", "Is it the cluster's?")
        return replace(view, band=band, main=(Action(Control.CONFIRM, "Add", add),))

    def _show_list(self, view: CheckView) -> CheckView:
        listed = self._browser.listed
        close_ups = Action(Control.CLOSE_UPS, "Close-ups", self._open_pairs)
        rare = [close_ups] if _has_pairs(listed) else []
        reopen = self._offer_reopen()
        if listed.is_confirmed:
            is_open = not listed.present and listed.outcome is ScanOutcome.UNKNOWN
            return replace(view, others=self._offer_bare() if is_open else (), rare=(*rare, reopen))

        label = text.format_confirmation(listed, self._is_at_tree)
        confirm = partial(self._send, checks.confirm_list, self._browser.shown, self._is_at_tree)
        others = [Action(Control.DENY, "Correct", partial(self._open, _Question.CORRECT))]
        if listed.ambiguity is Ambiguity.OTHER_CLUSTER:
            others = [*self._offer_bare(), reopen]
        uncertain = [
            row for row in listed.fruitlets if row.is_uncertain and checks.can_match(row, listed)
        ]
        if uncertain:
            rare.append(self._offer_match(uncertain[0]))
        main = (Action(Control.CONFIRM, label, confirm),)
        return replace(view, main=main, others=tuple(others), rare=tuple(rare))

    def _offer_bare(self) -> tuple[Action, ...]:
        ask = Action(Control.BARE, "It is bare", partial(self._open, _Question.BARE))
        return () if self._browser.listed.is_partial else (ask,)

    def _offer_reopen(self) -> Action:
        reopen = partial(self._send, checks.reopen, self._browser.shown)
        return Action(Control.DENY, "Reopen", reopen)

    def _offer_match(self, row: ListedFruitlet) -> Action:
        return Action(Control.MATCH, "Match", partial(self.open_match, row.number))

    def _show_link_question(self, view: CheckView) -> CheckView:
        listed = self._browser.listed
        shown = self._browser.shown
        same = partial(self._open, _Question.SAME_CLUSTER)
        wrong = partial(self._send, checks.mark_other_cluster, shown)
        is_after_bare = listed.ambiguity is Ambiguity.AFTER_BARE
        days = [shown.day]
        if listed.compared_with is not None and not is_after_bare:
            days.append(listed.compared_with)
        # The large buttons, which are pressed by habit, only leave a list out.
        main = tuple(
            Action(control, text.format_wrong(day), partial(wrong, day))
            for control, day in zip((Control.DENY, Control.EARLIER), days, strict=False)
        )
        bare = partial(self._send, checks.call_bare, shown)
        label = "Not bare" if is_after_bare else "Same cluster"
        others = (
            Action(Control.BARE, "It is bare", bare, needs_look=True),
            Action(Control.CONFIRM, label, same, needs_look=True),
        )
        band = Band(Tone.ASK, "? CHECK", text.format_reason(listed))
        return replace(self._browser.compare(view), band=band, main=main, others=others)

    def _show_question(self, view: CheckView, question: _Question) -> CheckView:
        shown = self._browser.shown
        if question is _Question.REOPEN:
            band = Band(Tone.ASK, "? CONFIRMED", "Reopen the list to change it.")
            return replace(view, band=band, main=(self._offer_reopen(),))
        if question is _Question.BARE:
            band = Band(Tone.ASK, "? BARE", "Has the tag's spur lost all of its fruit?")
            bare = Action(
                Control.CONFIRM, "It is bare", partial(self._send, checks.call_bare, shown)
            )
            return replace(view, band=band, main=(bare,))
        if question is _Question.SAME_CLUSTER:  # A Yes by habit must not join two clusters.
            band = Band(Tone.ASK, "? SAME CLUSTER", "Has this tag been on the same spur all along?")
            join = partial(self._send, checks.mark_same_cluster, shown)
            same = Action(Control.CONFIRM, "Same spur", join, needs_look=True)
            return replace(self._browser.compare(view), band=band, main=(same,))
        return self._show_corrections(view)

    def _show_corrections(self, view: CheckView) -> CheckView:
        """Offer the corrections that begin at no ring."""
        missing = self._browser.listed.missing
        hide = partial(self._send, checks.add_hidden, self._browser.shown)
        hidden = tuple(
            Action(
                Control.CONFIRM if len(missing) == 1 else None,
                f"{row.number} is hidden",
                partial(hide, row.number),
            )
            for row in missing
        )
        center_px, _ = self._browser.window
        point = Action(Control.MEASURE, "Point at one", partial(self._point_at, center_px))
        return replace(
            view,
            band=Band(Tone.ASK, "? CORRECT", "Select a wrong fruitlet, or add one that it lacks."),
            main=hidden or (Action(Control.CONFIRM, "One is hidden", hide),),
            others=(point, *self._offer_bare(), *view.others),
        )

    def _show_row(self, view: CheckView, number: int) -> CheckView:
        row = self._browser.listed.find(number)
        assert row is not None  # A change to the rows ends the step.
        shown = self._browser.shown
        pick = self._browser.pick(row)
        actions = []
        if self._browser.listed.is_confirmed:
            sentence = "The list is confirmed. Reopen it to change it."
            actions.append(self._offer_reopen())
        elif checks.can_remove(row):
            sentence = text.format_choice(row, self._browser.photo.id)
            actions.append(Action(Control.DENY, "Remove", partial(self._send, checks.remove, pick)))
            if row.refs and not self._browser.photo.capture.taken.is_phone:
                actions.append(Action(Control.MEASURE, "Measure", partial(self._measure_row, row)))
            if row.refs and row.is_added:
                choose = partial(self._send, checks.choose_cluster, pick)
                others = Action(Control.CLUSTER, "Its cluster", choose), *view.others
                view = replace(view, others=others)
            if checks.can_match(row, self._browser.listed):
                view = replace(view, others=(self._offer_match(row), *view.others))
        else:
            sentence = "It was not found. If the photo shows it, tap it there."
            keep = partial(self._send, checks.add_hidden, shown, number)
            actions.append(Action(Control.CONFIRM, "It is hidden", keep))
        if not (row.refs or self._browser.listed.is_confirmed):
            actions.append(Action(Control.MEASURE, "Point at it", partial(self._measure_row, row)))
        band = Band(Tone.ASK, f"? NUMBER {number}", sentence)
        texts = format_row(row, self._browser.listed)
        size = " ".join(filter(None, (texts.size, "mm", texts.sd))) if texts.size else ""
        return replace(view, band=band, tally=size, chosen=number, main=tuple(actions))


def _has_pairs(listed: FruitletList) -> bool:
    return any(row.is_listed for row in listed.fruitlets)
