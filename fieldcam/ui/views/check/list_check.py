"""The view model of a check, in which a person corrects and confirms a list on its picture.

`ListCheck` takes taps, holds the step that they have led to, and sends the commands. A screen or
the page displays its `CheckView` and runs that view's actions, and decides nothing itself.
"""

import math
from collections.abc import Callable, Hashable
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import partial

from fieldcam.season.commands import CommandOutcome, checks
from fieldcam.season.commands.checks import Pick
from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.season.queries.best_views import VisitComparison
from fieldcam.season.queries.checks import ListPhotos
from fieldcam.types import DetectionRef, Ellipse, EntryId
from fieldcam.types.checked_lists import Outline
from fieldcam.types.fruitlet_lists import (
    Ambiguity,
    FruitletList,
    ListedFruitlet,
    ScanOutcome,
)
from fieldcam.types.results import PointPx, SpanPx, find_tapped, make_unsized
from fieldcam.ui.views import check_text as text
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.sketch import (
    Marks,
    PhotoSketch,
    Window,
    estimate_width_px,
    frame_cluster,
    list_unlisted,
    mark_list,
    sketch_photo,
)
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import Measured

CLOSE_UP_WIDTHS = 3.0
"""The side of the picture in which a circle is fitted, in widths of the first circle."""
MIN_CIRCLE_PX = 12.0
FINGER_REACH = 0.03
"""A tap this near a ring means it, as a fraction of the picture's side. It is 1.5 mm on a phone."""
POINTER_STEPS = 40
"""The key presses that move the crosshair across the picture. One moves a circle by a pixel."""


class Control(StrEnum):
    """The role of an action, which decides its key."""

    CONFIRM = "confirm"
    DENY = "deny"
    EARLIER = "earlier"
    HIDDEN = "hidden"
    BARE = "bare"
    ADD = "add"
    REMOVE = "remove"
    MEASURE = "measure"
    REOPEN = "reopen"
    CLOSE_UPS = "close_ups"
    LEFT = "left"
    RIGHT = "right"
    SMALLER = "smaller"
    LARGER = "larger"
    BACK = "back"


@dataclass(frozen=True, slots=True)
class Action:
    """Something that the operator can do now."""

    control: Control | None
    """None if it is one of several choices, which has no key."""
    label: str
    run: Callable[[], object]
    takes_enter: bool = False
    """Whether Enter runs it too. Remotes and calipers send Enter, so few actions may."""


@dataclass(frozen=True, slots=True, eq=False)
class CheckView:
    """What a check shows at one moment, whatever the display."""

    listed: FruitletList
    sketch: PhotoSketch
    subject: Hashable
    """What the actions are about. An action that was offered for another subject is out of date."""
    band: Band | None = None
    """The band of a step that is open, or None for the list's own."""
    tally: str = ""
    caption: str = ""
    """The text between the two `steps`."""
    earlier: PhotoSketch | None = None
    """The last visit's picture, if the operator must compare the two."""
    close_ups: VisitComparison | None = None
    """The close-ups, if they take the place of the picture."""
    chosen: int | None = None
    """The number of the selected fruitlet."""
    circle: Ellipse | None = None
    """The circle that is being fitted, which the sketch lacks."""
    main: tuple[Action, ...] = ()
    others: tuple[Action, ...] = ()
    rare: tuple[Action, ...] = ()
    steps: tuple[Action, ...] = ()
    """Two actions that can be repeated and store nothing: other views, or the circle's size."""

    def list_buttons(self, limit: int) -> list[Action]:
        """Return the actions that get one of a terminal's buttons. The others have only a key."""
        shown = Control.REOPEN, Control.CLOSE_UPS
        rare = [action for action in self.rare if action.control in shown]
        actions = [*self.main, *self.others, *rare]
        return [*actions[: limit - len(self.steps)], *self.steps]

    def find_action(self, control: Control) -> Action | None:
        """Return the action with a role, or None if none is offered."""
        actions = *self.main, *self.others, *self.rare, *self.steps
        return next((action for action in actions if action.control is control), None)


class _Question(StrEnum):
    """A step that needs no data of its own."""

    WHICH_HIDDEN = "which_hidden"
    BARE = "bare"
    REOPEN = "reopen"
    CLOSE_UPS = "close_ups"


@dataclass(frozen=True, slots=True)
class _Pointing:
    """The operator moves a crosshair to a fruit, or the network is measuring there."""

    point_px: PointPx
    pick: Pick | None
    is_sent: bool = False


@dataclass(frozen=True, slots=True)
class _Fitting:
    """The operator fits a circle to a fruit."""

    window: Window
    circle: Ellipse
    pick: Pick | None
    measured: Measured | None = None
    """The answer for this circle, once it has come."""
    is_fitted: bool = False
    """Whether the operator has changed its width, which at first is only a guess."""

    @property
    def span_px(self) -> SpanPx:
        x, y = self.circle.center_px
        return x - self.circle.major_px / 2, y, x + self.circle.major_px / 2, y


_Step = int | DetectionRef | _Question | _Pointing | _Fitting
"""A number selects a row, and a detection selects a gray ring."""


class ListCheck:
    """The check of one list at a time. Only one thread may use it."""

    def __init__(self, walk: Walk) -> None:
        self._walk = walk
        self.photos: ListPhotos | None = None
        self._is_at_tree = False
        self._capture: EntryId | None = None
        """The view on the screen, which changes only on request."""
        self._windows: dict[EntryId, Window] = {}
        """The part of each view that is shown. A tap must not move the one on the screen."""
        self._step: _Step | None = None
        self._awaited_span: SpanPx | None = None
        """The circle that is being measured. Later ones wait for its answer."""

    @property
    def is_busy(self) -> bool:
        """Whether a step is open, which the operator has yet to finish."""
        return self._step is not None

    def show(self, photos: ListPhotos | None, is_at_tree: bool) -> None:
        """Take a list as it is now. Any change to its rows ends the open step."""
        before = self.photos
        self.photos = photos
        self._is_at_tree = is_at_tree
        if photos is None or before is None or _get_rows(before) != _get_rows(photos):
            self._step = None
            self._windows = {
                key: kept for key, kept in self._windows.items() if key == self._capture
            }
        ids = [photo.id for photo in photos.photos] if photos else []
        if photos is not None and self._capture not in ids:
            best = photos.shown.listed.best_view
            self._capture = best if best in ids else ids[0]
            self._windows = {}

    # What the operator does, apart from the view's actions.

    def tap(self, point_px: PointPx) -> None:
        """Act on a tap at a pixel of the rectified left image of the view on the screen."""
        step = self._step
        if self._listed.is_confirmed:
            self._step = _Question.REOPEN
        elif isinstance(step, _Fitting):
            self.place_circle(point_px, step.circle.major_px)
        elif isinstance(step, _Pointing):
            self._step = step if step.is_sent else _Pointing(point_px, step.pick)
        elif isinstance(target := self._find_target(point_px), DetectionRef):
            self._send(checks.include, self._shown, target)
        elif target is not None:
            self.select(target)
        elif step is not None:
            self._step = None
        else:
            self._step = _Pointing(point_px, None)

    def select(self, number: int) -> None:
        """Act on a tap on the row of the fruitlet with a number."""
        row = self._listed.find(number)
        if self._step is _Question.WHICH_HIDDEN and row in self._listed.missing:
            self._send(checks.add_hidden, self._shown, number)
        elif row is not None:
            self._step = None if self._step == number else number

    def move(self, right: int, down: int) -> None:
        """Act on an arrow key: move the crosshair or the circle, or choose a view or a fruit."""
        step = self._step
        if isinstance(step, _Fitting):
            x, y = step.circle.center_px
            self.place_circle((x + right, y + down), step.circle.major_px)
        elif isinstance(step, _Pointing):
            _, side_px = self._window
            x, y = step.point_px
            step_px = side_px / POINTER_STEPS
            moved = _clip((x + right * step_px, y + down * step_px), self._window)
            self._step = _Pointing(moved, step.pick)
        elif right:
            self._turn(right)
        else:
            self._select_next(down)

    def place_circle(self, center_px: PointPx, width_px: float) -> None:
        """Move or resize the circle, if there is one, and have it measured."""
        if not isinstance(step := self._step, _Fitting):
            return
        _, side_px = step.window
        width_px = min(max(width_px, MIN_CIRCLE_PX), side_px)
        circle = Ellipse(_clip(center_px, step.window), width_px, width_px, 0.0)
        is_fitted = step.is_fitted or abs(width_px - step.circle.major_px) > 0.5
        self._step = _Fitting(step.window, circle, step.pick, is_fitted=is_fitted)
        self._request_size()

    def on_measured(self, measured: Measured) -> None:
        """Take a circle's size from the walk, or offer a circle if the network has failed."""
        step = self._step
        if measured.at_px == self._awaited_span:
            self._awaited_span = None
        if isinstance(step, _Fitting) and step.measured is None:
            if (measured.capture, measured.at_px) == (self._capture, step.span_px):
                self._step = replace(step, measured=measured)
            else:
                self._request_size()
        elif isinstance(step, _Pointing) and measured.at_px == step.point_px:
            self._start_fitting(step.point_px, step.pick)

    # The steps.

    def _find_target(self, point_px: PointPx) -> int | DetectionRef | None:
        """Return the number of the listed ring at or beside a tap, or a gray ring."""
        photo = self._photo
        gray = list_unlisted(photo, self._listed)
        numbered = [fruitlet for fruitlet in photo.target if fruitlet.id in photo.numbers]
        rings: dict[int | DetectionRef, Ellipse] = {}
        for row in self._listed.fruitlets:
            if row.refs and (outline := dict(row.expected).get(photo.id)):
                if outline.center_px == point_px:  # The tap was on this thin ring's label.
                    return row.number
                rings[row.number] = outline
        tapped = find_tapped([*numbered, *gray], point_px)
        for fruitlet in *numbered, *gray:
            target = photo.numbers.get(fruitlet.id) or DetectionRef(photo.id, fruitlet.id)
            if fruitlet is tapped:
                return target
            rings[target] = fruitlet.get_outline()

        _, side_px = self._window
        gaps_px = {}
        for target, ring in rings.items():
            gap_px = math.dist(ring.center_px, point_px) - ring.major_px / 2
            if gap_px <= FINGER_REACH * side_px:
                gaps_px[target] = gap_px
        return min(gaps_px, key=gaps_px.__getitem__, default=None)

    def _select_next(self, by: int) -> None:
        listed = self._listed
        targets: list[_Step] = [row.number for row in listed.fruitlets if row.is_listed]
        if self._step is _Question.WHICH_HIDDEN:
            targets = [row.number for row in listed.missing]
        elif not listed.is_confirmed:
            gray = list_unlisted(self._photo, listed)
            targets += [DetectionRef(self._photo.id, fruitlet.id) for fruitlet in gray]
        if targets:
            index = targets.index(self._step) + by if self._step in targets else min(by, 0)
            self._step = targets[index % len(targets)]

    def _turn(self, by: int) -> None:
        """Show the previous or the next view, around the loop."""
        assert self.photos is not None
        photos = self.photos.photos
        self._capture = photos[(photos.index(self._photo) + by) % len(photos)].id
        if not isinstance(self._step, int):
            self._step = None

    def _measure(self, point_px: PointPx, pick: Pick | None) -> None:
        """Measure a fruit with the network, or with a circle if it is listed with a size."""
        row = None if pick is None else self._listed.find(pick.number)
        if self._photo.capture.taken.is_phone:
            width_px = estimate_width_px(self._photo)
            self._list_without_size(Ellipse(point_px, width_px, width_px, 0.0))
        elif row is not None and row.diameter_mm is not None:
            self._start_fitting(point_px, pick)
        else:
            self._step = _Pointing(point_px, pick, is_sent=True)
            self._walk.measure_at(self._photo.id, point_px, pick)

    def _measure_row(self, row: ListedFruitlet) -> None:
        """Measure a listed fruitlet at its ring, or ask where it is if this view lacks it."""
        photo = self._photo
        pick = Pick.of(self._shown.tag_id, self._shown.day, row)
        for fruitlet in photo.target:
            if photo.numbers.get(fruitlet.id) == row.number:
                self._measure(fruitlet.center_px, pick)
                return
        outline = dict(row.expected).get(photo.id)
        self._step = _Pointing(self._window[0] if outline is None else outline.center_px, pick)

    def _start_fitting(self, point_px: PointPx, pick: Pick | None) -> None:
        row = None if pick is None else self._listed.find(pick.number)
        width_px = estimate_width_px(self._photo, None if row is None else row.diameter_mm)
        window = point_px, CLOSE_UP_WIDTHS * width_px
        self._step = _Fitting(window, Ellipse(point_px, width_px, width_px, 0.0), pick)
        self._awaited_span = None
        self._request_size()

    def _request_size(self) -> None:
        if isinstance(self._step, _Fitting) and self._awaited_span is None:
            self._awaited_span = self._step.span_px
            self._walk.measure_at(self._photo.id, self._awaited_span)

    def _resize_circle(self, by_px: float) -> None:
        if isinstance(self._step, _Fitting):
            circle = self._step.circle
            self.place_circle(circle.center_px, circle.major_px + by_px)

    def _list_without_size(self, circle: Ellipse) -> None:
        photo = self._photo
        outline = Outline(photo.id, make_unsized(circle), photo.files.correction)
        self._send(checks.add_outline, outline)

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
        photo = self._photo
        chosen = step if isinstance(step, int | DetectionRef) else None
        assert photo.result is not None
        marks = Marks(tuple(mark_list(photo, self._listed, chosen)), photo.result.tag)
        turns = (
            Action(Control.LEFT, "◀", partial(self._turn, -1)),
            Action(Control.RIGHT, "▶", partial(self._turn, 1)),
        )
        view = CheckView(
            self._listed,
            PhotoSketch(photo, marks, self._window, self._listed.needs_check),
            subject=(_get_rows(self.photos), type(step), chosen),
            tally=text.format_tally(self._listed.conclude()),
            caption=" ".join("●" if other is photo else "○" for other in photos),
            steps=turns if len(photos) > 1 else (),
        )
        if step is None and self._listed.is_link_in_doubt:
            return self._show_link_question(view)
        if step is None:
            return self._show_list(view)
        back = Action(Control.BACK, "Back", partial(self._open, None))
        view = replace(view, others=(back,))
        if isinstance(step, _Question):
            return self._show_question(view, step)
        if isinstance(step, _Pointing):
            return self._show_pointing(view, step)
        if isinstance(step, _Fitting):
            return self._show_fitting(view, step)
        if isinstance(step, int):
            return self._show_row(view, step)
        add = Action(Control.ADD, "Add", partial(self._send, checks.include, self._shown, step))
        return replace(
            view, band=Band(Tone.ASK, "? NOT LISTED", "Is it the cluster's?"), main=(add,)
        )

    def _show_list(self, view: CheckView) -> CheckView:
        listed = self._listed
        close_ups = Action(Control.CLOSE_UPS, "Close-ups", partial(self._open, _Question.CLOSE_UPS))
        rare = [close_ups] if any(row.is_listed for row in listed.fruitlets) else []
        ask_if_bare = Action(Control.BARE, "It is bare", partial(self._open, _Question.BARE))
        bare = () if listed.is_partial else (ask_if_bare,)
        reopen = Action(Control.REOPEN, "Reopen", partial(self._send, checks.reopen, self._shown))
        if listed.is_confirmed:
            is_open = not listed.present and listed.outcome is ScanOutcome.UNKNOWN
            return replace(view, others=bare if is_open else (), rare=(*rare, reopen))

        label = text.format_confirmation(listed, self._is_at_tree)
        confirm = partial(self._send, checks.confirm_list, self._shown, self._is_at_tree)
        others = [
            Action(Control.HIDDEN, "One is hidden", partial(self._open, _Question.WHICH_HIDDEN))
        ]
        if listed.ambiguity is Ambiguity.OTHER_CLUSTER:
            others = [*bare, reopen]
        elif listed.present and listed.ambiguity is None:
            rare += bare
        elif listed.present or not self._is_at_tree:
            others += bare
        point = partial(self._open, _Pointing(self._window[0], None))
        rare.append(Action(Control.MEASURE, "Point at a fruit", point))
        takes_enter = text.is_plain_confirmation(listed, self._is_at_tree)
        main = (Action(Control.CONFIRM, label, confirm, takes_enter),)
        return replace(view, main=main, others=tuple(others), rare=tuple(rare))

    def _show_link_question(self, view: CheckView) -> CheckView:
        assert self.photos is not None
        listed = self._listed
        shown = self._shown
        same = partial(self._send, checks.mark_same_cluster, shown)
        wrong = partial(self._send, checks.mark_other_cluster, shown)
        is_after_bare = listed.ambiguity is Ambiguity.AFTER_BARE
        answers = [
            Action(Control.CONFIRM, "Not bare" if is_after_bare else "Same cluster", same),
            Action(Control.BARE, "It is bare", partial(self._send, checks.call_bare, shown)),
            Action(Control.DENY, text.format_wrong(shown.day), partial(wrong, shown.day)),
        ]
        if (day := listed.compared_with) is not None and not is_after_bare:
            answers.append(Action(Control.EARLIER, text.format_wrong(day), partial(wrong, day)))
        earlier = sketch_photo(self.photos.earlier, Tone.BUSY)
        if earlier is not None and earlier.shown.result is not None:
            earlier = replace(earlier, window=frame_cluster(earlier.shown, earlier.marks.rings))
        window = frame_cluster(self._photo, view.sketch.marks.rings)
        return replace(
            view,
            sketch=replace(view.sketch, window=window),
            band=Band(Tone.ASK, "? SAME CLUSTER", text.format_reason(listed)),
            tally="",
            earlier=earlier,
            main=tuple(answers),
        )

    def _show_question(self, view: CheckView, question: _Question) -> CheckView:
        assert self.photos is not None
        shown = self._shown
        if question is _Question.CLOSE_UPS:
            band = Band(Tone.PLAIN, "○ CLOSE-UPS", "Each pair should show one fruitlet.")
            return replace(view, band=band, close_ups=self.photos.comparison, steps=(), caption="")
        if question is _Question.REOPEN:
            band = Band(Tone.ASK, "? CONFIRMED", "Reopen the list to change it.")
            reopen = Action(Control.REOPEN, "Reopen", partial(self._send, checks.reopen, shown))
            return replace(view, band=band, main=(reopen,))
        if question is _Question.BARE:
            band = Band(Tone.ASK, "? BARE", "Has the tag's spur lost all of its fruit?")
            bare = Action(
                Control.CONFIRM, "It is bare", partial(self._send, checks.call_bare, shown)
            )
            return replace(view, band=band, main=(bare,))
        if not (missing := self._listed.missing):
            band = Band(Tone.ASK, "? HIDDEN", "Does the cluster have one more fruitlet?")
            add = Action(Control.CONFIRM, "One more", partial(self._send, checks.add_hidden, shown))
            return replace(view, band=band, main=(add,))
        control = Control.CONFIRM if len(missing) == 1 else None
        choices = tuple(
            Action(control, text.format_missing(row), partial(self.select, row.number))
            for row in missing
        )
        return replace(view, band=Band(Tone.ASK, "? HIDDEN", "Which one is hidden?"), main=choices)

    def _show_row(self, view: CheckView, number: int) -> CheckView:
        row = self._listed.find(number)
        assert row is not None  # A change to the rows ends the step.
        shown = self._shown
        pick = Pick.of(shown.tag_id, shown.day, row)
        actions = []
        if self._listed.is_confirmed:
            sentence = "The list is confirmed."
        elif checks.can_remove(row):
            sentence = text.format_choice(row, self._photo.id)
            actions.append(
                Action(Control.REMOVE, "Remove", partial(self._send, checks.remove, pick))
            )
            if row.refs and not self._photo.capture.taken.is_phone:
                actions.append(Action(Control.MEASURE, "Measure", partial(self._measure_row, row)))
        else:
            sentence = "It was not found. If the picture shows it, tap it there."
            keep = partial(self._send, checks.add_hidden, shown, number)
            actions.append(Action(Control.HIDDEN, "It is hidden", keep))
        band = Band(Tone.ASK, f"? NUMBER {number}", sentence)
        return replace(view, band=band, tally="", chosen=number, main=tuple(actions))

    def _show_pointing(self, view: CheckView, step: _Pointing) -> CheckView:
        marks = replace(view.sketch.marks, crosshair_px=step.point_px)
        view = replace(view, sketch=replace(view.sketch, marks=marks), steps=(), caption="")
        if step.is_sent:
            return replace(view, band=Band(Tone.BUSY, "● MEASURING", "One moment."))
        label = "Add here" if self._photo.capture.taken.is_phone else "Measure here"
        measure = partial(self._measure, step.point_px, step.pick)
        return replace(
            view,
            subject=(view.subject, step),
            band=Band(Tone.ASK, "? POINT", "Put the crosshair on the fruit, or go back."),
            main=(Action(Control.CONFIRM, label, measure, takes_enter=True),),
        )

    def _show_fitting(self, view: CheckView, step: _Fitting) -> CheckView:
        sentence = "Resize the circle to its widest part."
        size = ""
        main: tuple[Action, ...] = ()
        outline = None if step.measured is None else step.measured.outline
        if outline is not None and step.is_fitted:
            size = f"{outline.detection.diameter_mm:.1f} mm"
            use = partial(self._send, checks.add_outline, outline, step.pick)
            main = (Action(Control.CONFIRM, f"Use {size}", use, takes_enter=True),)
        elif outline is None and step.measured is not None:
            sentence = (
                f"{step.measured.problem or 'It has no depth.'} Go back, and try another view."
            )
        others = view.others
        if step.pick is None:
            no_size = partial(self._list_without_size, step.circle)
            others += (Action(Control.DENY, "No size", no_size),)
        return replace(
            view,
            sketch=PhotoSketch(self._photo, Marks(), step.window),
            subject=(view.subject, step.circle),
            band=Band(Tone.ASK, "? MEASURE", sentence),
            tally=size,
            caption="Drag to move it",
            circle=step.circle,
            main=main,
            others=others,
            steps=(
                Action(Control.SMALLER, "-", partial(self._resize_circle, -1)),
                Action(Control.LARGER, "+", partial(self._resize_circle, 1)),
            ),
        )

    @property
    def _shown(self) -> checks.ShownList:
        assert self.photos is not None
        return self.photos.shown

    @property
    def _listed(self) -> FruitletList:
        return self._shown.listed

    @property
    def _photo(self) -> DisplayedCapture:
        assert self.photos is not None
        return next(photo for photo in self.photos.photos if photo.id == self._capture)

    @property
    def _window(self) -> Window:
        photo = self._photo
        if photo.id not in self._windows:
            self._windows[photo.id] = frame_cluster(photo, tuple(mark_list(photo, self._listed)))
        return self._windows[photo.id]


def _get_rows(photos: ListPhotos) -> Hashable:
    """Return a value that changes with anything that a statement about a list depends on."""
    shown = photos.shown
    return shown.tag_id, shown.day, shown.listed.fingerprint


def _clip(point_px: PointPx, window: Window) -> PointPx:
    (center_x, center_y), side_px = window
    x, y = point_px
    reach_px = side_px / 2
    return (
        min(max(x, center_x - reach_px), center_x + reach_px),
        min(max(y, center_y - reach_px), center_y + reach_px),
    )
