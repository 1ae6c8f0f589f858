"""Checking a list through the view model's actions, as a screen or the page does."""

from collections.abc import Callable
from datetime import date
from typing import Any, cast

from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.checks import load_list_photos
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import DetectionRef
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.ui.views.check.list_check import ListCheck
from fieldcam.ui.views.check.view import CheckView, Control
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import Measured
from support.factories.states import StubWalk
from support.requests import Request, apply


class Checker:
    """A person in front of one list's picture."""

    def __init__(
        self,
        load_season: Callable[[], StoredSeason],
        send: Callable[[Request], Measured | None],
        scan: tuple[int, date],
        is_at_tree: bool,
    ) -> None:
        """Open the check of a tag on a day. `send` runs a request, and returns any measurement."""
        self._load_season = load_season
        self._send = send
        self._scan = scan
        self._is_at_tree = is_at_tree
        self._walk = StubWalk()
        self._season: StoredSeason | None = None
        self.model = ListCheck(cast(Walk, self._walk))

    @property
    def listed(self) -> FruitletList:
        return self._load_season().load_list(*self._scan)

    @property
    def view(self) -> CheckView:
        """What the screen shows once all requests are answered."""
        while self._walk.asked:
            if (measured := self._send(self._walk.asked.pop(0))) is not None:
                self.model.on_measured(measured)
        if (season := self._load_season()) is not self._season:
            self._season = season
            self.model.show(load_list_photos(season, *self._scan, self.listed), self._is_at_tree)
        view = self.model.build_view()
        assert view is not None, "The scan has no list to check."
        return view

    @property
    def labels(self) -> list[str]:
        """The labels of the large buttons."""
        return [action.label for action in self.view.main]

    def press(self, *controls: Control) -> CheckView:
        for control in controls:
            action = self.view.find_action(control)
            assert action is not None, f"{control} is not offered"
            action.run()
        return self.view

    def tap(self, point_px: tuple[float, float]) -> CheckView:
        assert self.view
        self.model.tap(point_px)
        return self.view

    def select(self, number: int) -> CheckView:
        assert self.view
        self.model.select(number)
        return self.view

    def tap_detection(self, ref: DetectionRef) -> CheckView:
        """Step to a detection's view, and tap its center."""
        while self.view.sketch.shown.id != ref.view:
            self.press(Control.RIGHT)
        result = self.view.sketch.shown.result
        assert result is not None
        (fruitlet,) = (fruitlet for fruitlet in result.fruitlets if fruitlet.id == ref.detection)
        return self.tap(fruitlet.center_px)

    def remove(self, number: int) -> CheckView:
        self.select(number)
        return self.press(Control.DENY)

    def choose_cluster(self, number: int) -> CheckView:
        self.select(number)
        return self.press(Control.CLUSTER)

    def match(self, number: int, earlier: int | None) -> CheckView:
        """Say which earlier fruitlet a photographed one is or, for None, that it is new."""
        self.select(number)
        self.press(Control.MATCH)
        if earlier is None:
            return self.press(Control.DENY)
        self.select(earlier)
        return self.press(Control.CONFIRM)

    def add_hidden(self) -> CheckView:
        """Say that one more fruitlet is on the tree, on a list without missing ones."""
        return self.press(Control.DENY, Control.CONFIRM)

    def keep_hidden(self, number: int) -> CheckView:
        self.select(number)
        return self.press(Control.CONFIRM)

    def reopen(self) -> CheckView:
        action = self.view.find_action(Control.DENY)
        assert action is not None and action.label == "Reopen"
        return self.press(Control.DENY)

    def call_same_cluster(self) -> CheckView:
        assert self.listed.is_link_in_doubt
        return self.press(Control.CONFIRM, Control.CONFIRM)

    def call_bare(self) -> CheckView:
        """Say that the cluster has no fruit, by the shortest way that the list offers."""
        if self.view.find_action(Control.BARE) is None:
            self.press(Control.DENY)
        self.press(Control.BARE)
        return self.press(Control.CONFIRM) if self.model.is_busy else self.view

    def measure(self, point_px: tuple[float, float]) -> CheckView:
        """Point at a fruit without a ring, and fit and use the circle if one is offered."""
        self.press(Control.DENY, Control.MEASURE)
        self.tap(point_px)
        if self.press(Control.CONFIRM).circle is not None:
            self.press(Control.LARGER, Control.CONFIRM)
        return self.view


def open_check(
    visit: OpenVisit,
    tag_id: int = 11,
    day: date | None = None,
    is_at_tree: bool = True,
    measure: Callable[..., Measured | None] | None = None,
) -> Checker:
    """Check a list without a walk's threads. `measure` stands for `Walk.measure_at`."""

    def send(request: Request) -> Any:
        if request.method == "do":
            apply(visit, request)
            return None
        assert measure is not None
        return measure(*request.arguments)

    return Checker(lambda: visit.now.season, send, (tag_id, day or visit.now.day), is_at_tree)
