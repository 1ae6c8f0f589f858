"""What a check shows and offers at one moment, whatever the display."""

from collections.abc import Callable, Hashable
from dataclasses import dataclass
from enum import StrEnum

from fieldcam.season.queries.best_views import VisitComparison
from fieldcam.types import Ellipse
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.sketch import PhotoSketch

SendCommand = Callable[..., None]
"""Ends the open step, and runs a command with some arguments."""


class Control(StrEnum):
    """The role of an action, which decides its key."""

    CONFIRM = "confirm"
    DENY = "deny"
    EARLIER = "earlier"
    HIDDEN = "hidden"
    BARE = "bare"
    REMOVE = "remove"
    MEASURE = "measure"
    MATCH = "match"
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
    needs_look: bool = False
    """Whether it states what the pictures show, so that they must have been there for a moment."""


@dataclass(frozen=True, slots=True)
class Candidates:
    """The last visit's fruitlets, among which the operator chooses a match."""

    title: str
    rows: tuple[ListedFruitlet, ...]
    chosen: int | None
    """The number of the selected one."""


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
    candidates: Candidates | None = None
    """The last visit's fruitlets, if they take the place of the list."""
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

    def choose_band(self, band: Band) -> Band:
        """Return the band of the open step, or else the screen's, whose errors come first."""
        return band if self.band is None or band.tone is Tone.BAD else self.band

    def list_buttons(self, limit: int) -> list[Action]:
        """Return the actions that get one of a terminal's buttons. The others have only a key."""
        shown = Control.REOPEN, Control.CLOSE_UPS, Control.MATCH
        rare = [action for action in self.rare if action.control in shown]
        actions = [*self.main, *self.others, *rare]
        return [*actions[: limit - len(self.steps)], *self.steps]

    def find_action(self, control: Control) -> Action | None:
        """Return the action with a role, or None if none is offered."""
        actions = *self.main, *self.others, *self.rare, *self.steps
        return next((action for action in actions if action.control is control), None)
