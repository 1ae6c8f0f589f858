"""Measuring a fruit by hand: pointing at it and, if the network fails there, fitting a circle."""

from dataclasses import dataclass, replace
from functools import partial

from fieldcam.season.commands import checks
from fieldcam.season.commands.checks import Pick
from fieldcam.types import Ellipse
from fieldcam.types.fruitlet_lists import ListedFruitlet
from fieldcam.types.results import PointPx, SpanPx, make_unsized
from fieldcam.types.stored_lists import Outline
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.check.browser import PhotoBrowser
from fieldcam.ui.views.check.view import Action, CheckView, Control, SendCommand
from fieldcam.ui.views.sketch import Marks, PhotoSketch, Window, estimate_width_px
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import Measured

CLOSE_UP_WIDTHS = 3.0
"""The side of the picture in which a circle is fitted, in widths of the first circle."""
MIN_CIRCLE_PX = 12.0
POINTER_STEPS = 40
"""The key presses that move the crosshair across the picture. One moves a circle by a pixel."""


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


class HandMeasurement:
    """The step of a check in which the operator measures one fruit on the photo."""

    def __init__(self, walk: Walk, browser: PhotoBrowser, send: SendCommand) -> None:
        self._walk = walk
        self._browser = browser
        self._send = send
        self._stage: _Pointing | _Fitting | None = None
        self._awaited_span: SpanPx | None = None
        """The circle that is being measured. Later ones wait for its answer."""

    def point_at(self, point_px: PointPx, pick: Pick | None) -> None:
        """Begin with a crosshair, for a new fruit or for the picked one that has no ring."""
        self._stage = _Pointing(point_px, pick)

    def measure_row(self, row: ListedFruitlet) -> None:
        """Begin at a listed fruitlet's ring, or ask where it is if this photo lacks it."""
        photo = self._browser.photo
        pick = self._browser.pick(row)
        for fruitlet in photo.target:
            if photo.numbers.get(fruitlet.id) == row.number:
                self._measure(fruitlet.center_px, pick)
                return
        outline = dict(row.expected).get(photo.id)
        center_px, _ = self._browser.window
        self._stage = _Pointing(center_px if outline is None else outline.center_px, pick)

    def tap(self, point_px: PointPx) -> None:
        """Put the crosshair or the circle at a pixel."""
        stage = self._stage
        if isinstance(stage, _Fitting):
            self.place_circle(point_px, stage.circle.major_px)
        elif stage is not None and not stage.is_sent:
            self._stage = _Pointing(point_px, stage.pick)

    def move(self, right: int, down: int) -> None:
        """Move the crosshair or the circle by one key press."""
        stage = self._stage
        if isinstance(stage, _Fitting):
            x, y = stage.circle.center_px
            self.place_circle((x + right, y + down), stage.circle.major_px)
        elif stage is not None:
            _, side_px = self._browser.window
            x, y = stage.point_px
            step_px = side_px / POINTER_STEPS
            moved = _clip((x + right * step_px, y + down * step_px), self._browser.window)
            self._stage = _Pointing(moved, stage.pick)

    def place_circle(self, center_px: PointPx, width_px: float) -> None:
        """Move or resize the circle, if there is one, and have it measured."""
        if not isinstance(stage := self._stage, _Fitting):
            return
        _, side_px = stage.window
        width_px = min(max(width_px, MIN_CIRCLE_PX), side_px)
        circle = Ellipse(_clip(center_px, stage.window), width_px, width_px, 0.0)
        is_fitted = stage.is_fitted or abs(width_px - stage.circle.major_px) > 0.5
        self._stage = _Fitting(stage.window, circle, stage.pick, is_fitted=is_fitted)
        self._request_size()

    def on_measured(self, measured: Measured) -> None:
        """Take a circle's size from the walk, or offer a circle if the network has failed."""
        stage = self._stage
        if measured.at_px == self._awaited_span:
            self._awaited_span = None
        if isinstance(stage, _Fitting) and stage.measured is None:
            if (measured.capture, measured.at_px) == (self._browser.photo.id, stage.span_px):
                self._stage = replace(stage, measured=measured)
            else:
                self._request_size()
        elif isinstance(stage, _Pointing) and measured.at_px == stage.point_px:
            self._start_fitting(stage.point_px, stage.pick)

    def _measure(self, point_px: PointPx, pick: Pick | None) -> None:
        """Measure a fruit with the network, or with a circle if it is listed with a size."""
        row = None if pick is None else self._browser.listed.find(pick.number)
        if self._browser.photo.capture.taken.is_phone:
            width_px = estimate_width_px(self._browser.photo)
            self._list_without_size(Ellipse(point_px, width_px, width_px, 0.0), pick)
        elif row is not None and row.diameter_mm is not None:
            self._start_fitting(point_px, pick)
        else:
            self._stage = _Pointing(point_px, pick, is_sent=True)
            self._walk.measure_at(self._browser.photo.id, point_px, pick)

    def _start_fitting(self, point_px: PointPx, pick: Pick | None) -> None:
        row = None if pick is None else self._browser.listed.find(pick.number)
        width_px = estimate_width_px(self._browser.photo, None if row is None else row.diameter_mm)
        window = point_px, CLOSE_UP_WIDTHS * width_px
        self._stage = _Fitting(window, Ellipse(point_px, width_px, width_px, 0.0), pick)
        self._awaited_span = None
        self._request_size()

    def _request_size(self) -> None:
        if isinstance(self._stage, _Fitting) and self._awaited_span is None:
            self._awaited_span = self._stage.span_px
            self._walk.measure_at(self._browser.photo.id, self._awaited_span)

    def _resize_circle(self, by_px: float) -> None:
        if isinstance(self._stage, _Fitting):
            circle = self._stage.circle
            self.place_circle(circle.center_px, circle.major_px + by_px)

    def _list_without_size(self, circle: Ellipse, pick: Pick | None) -> None:
        photo = self._browser.photo
        outline = Outline(photo.id, make_unsized(circle), photo.files.correction)
        self._send(checks.add_outline, outline, pick)

    def extend_view(self, view: CheckView) -> CheckView:
        """Return a list's view with the crosshair or the circle, and their actions."""
        if isinstance(self._stage, _Fitting):
            return self._show_fitting(view, self._stage)
        assert self._stage is not None
        return self._show_pointing(view, self._stage)

    def _show_pointing(self, view: CheckView, stage: _Pointing) -> CheckView:
        marks = replace(view.sketch.marks, crosshair_px=stage.point_px)
        view = replace(view, sketch=replace(view.sketch, marks=marks), steps=(), caption="")
        if stage.is_sent:
            return replace(view, band=Band(Tone.BUSY, "● MEASURING", "One moment."))
        label = "Add here" if self._browser.photo.capture.taken.is_phone else "Measure here"
        measure = partial(self._measure, stage.point_px, stage.pick)
        return replace(
            view,
            subject=(view.subject, stage),
            band=Band(Tone.ASK, "? POINT", "Put the crosshair on the fruit, or go back."),
            main=(Action(Control.CONFIRM, label, measure),),
        )

    def _show_fitting(self, view: CheckView, stage: _Fitting) -> CheckView:
        sentence = "Resize the circle to its widest part."
        size = ""
        main: tuple[Action, ...] = ()
        outline = None if stage.measured is None else stage.measured.outline
        if outline is not None and stage.is_fitted:
            size = f"{outline.detection.diameter_mm:.1f} mm"
            use = partial(self._send, checks.add_outline, outline, stage.pick)
            main = (Action(Control.CONFIRM, f"Use {size}", use),)
        elif outline is None and stage.measured is not None:
            sentence = (
                f"{stage.measured.problem or 'It has no depth.'} Go back, and try another photo."
            )
        others = view.others
        row = stage.pick and self._browser.listed.find(stage.pick.number)
        if not (row and row.refs):
            no_size = partial(self._list_without_size, stage.circle, stage.pick)
            others += (Action(Control.DENY, "No size", no_size),)
        return replace(
            view,
            sketch=PhotoSketch(self._browser.photo, Marks(), stage.window),
            subject=(view.subject, stage.circle),
            band=Band(Tone.ASK, "? MEASURE", sentence),
            tally=size,
            caption="Drag to move it",
            circle=stage.circle,
            main=main,
            others=others,
            steps=(
                Action(Control.SMALLER, "-", partial(self._resize_circle, -1), is_repeatable=True),
                Action(Control.LARGER, "+", partial(self._resize_circle, 1), is_repeatable=True),
            ),
        )


def _clip(point_px: PointPx, window: Window) -> PointPx:
    (center_x, center_y), side_px = window
    x, y = point_px
    reach_px = side_px / 2
    return (
        min(max(x, center_x - reach_px), center_x + reach_px),
        min(max(y, center_y - reach_px), center_y + reach_px),
    )
