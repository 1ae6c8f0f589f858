"""Matching by hand: saying which fruitlet of the last visit a photographed one is, if any."""

from dataclasses import replace
from functools import partial

from fieldcam._util.text import format_day
from fieldcam.season.commands.checks import match
from fieldcam.types import DetectionRef
from fieldcam.types.fruitlet_lists import ListedFruitlet
from fieldcam.types.results import PointPx, find_tapped
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.check.browser import PhotoBrowser
from fieldcam.ui.views.check.view import Action, Candidates, CheckView, Control, SendCommand


class Matching:
    """The step of a check in which one fruitlet is compared with those of the last visit."""

    def __init__(self, browser: PhotoBrowser, send: SendCommand) -> None:
        self._browser = browser
        self._send = send
        self.number = 0
        """The photographed fruitlet that is being matched."""
        self._candidate: int | None = None
        """The earlier fruitlet that is selected, if any."""

    @property
    def _earlier_rows(self) -> tuple[ListedFruitlet, ...]:
        return tuple(row for row in self._browser.listed.fruitlets if row.before is not None)

    def begin(self, row: ListedFruitlet, is_rejected: bool = False) -> None:
        """Take a photographed fruitlet, and select its present match unless that is rejected."""
        self.number = row.number
        self._browser.turn_to(row)
        self._candidate = None if row.before is None or is_rejected else row.number

    def select(self, number: int) -> None:
        """Select the earlier fruitlet with a number, if there is one."""
        if any(row.number == number for row in self._earlier_rows):
            self._candidate = number

    def select_next(self, by: int) -> None:
        """Select the previous or the next earlier fruitlet."""
        numbers = [row.number for row in self._earlier_rows]
        index = min(by, 0) if self._candidate is None else numbers.index(self._candidate) + by
        self._candidate = numbers[index % len(numbers)]

    def tap(self, point_px: PointPx) -> None:
        """Go on with the listed fruitlet at a pixel of this visit's photo, if there is one."""
        target = self._browser.find_target(point_px)
        if isinstance(target, int) and (row := self._browser.listed.find(target)):
            self.begin(row)

    def tap_earlier(self, point_px: PointPx) -> None:
        """Select the earlier fruitlet at a pixel of the earlier photo, if there is one."""
        assert self._browser.photos is not None
        photo = self._browser.photos.earlier
        if photo is None or (tapped := find_tapped(photo.target, point_px)) is None:
            return
        if number := self._browser.listed.numbers.get(DetectionRef(photo.id, tapped.id)):
            self.select(number)

    def extend_view(self, view: CheckView) -> CheckView:
        """Return a list's view with the last visit beside it, and the two answers."""
        assert self._browser.photos is not None
        row = self._browser.listed.find(self.number)
        assert row is not None  # A change to the rows ends the step.
        send = partial(self._send, match, self._browser.pick(row))
        answers = []
        if self._candidate is not None:
            label = f"It is number {self._candidate}"
            answers.append(Action(Control.CONFIRM, label, partial(send, self._candidate)))
        if row.before is not None:
            answers.append(Action(Control.DENY, "It is new", partial(send, None)))

        last_day = self._browser.photos.last_day
        visit = "the last visit" if last_day is None else format_day(last_day)
        size = "" if row.diameter_mm is None else f" ({row.diameter_mm:.1f} mm)"
        question = f"Which fruitlet of {visit} is number {row.number}{size}?"
        return replace(
            self._browser.compare(view, self._candidate),
            subject=(view.subject, self._candidate),
            band=Band(Tone.ASK, "? MATCH", question),
            candidates=Candidates(visit, self._earlier_rows, self._candidate),
            main=tuple(answers),
        )
