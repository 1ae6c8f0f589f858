"""What a check shows and offers at one moment, whatever the display."""

from collections.abc import Callable, Hashable
from dataclasses import dataclass, replace
from enum import StrEnum

from fieldcam.types import Ellipse
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.sketch import PhotoSketch

SendCommand = Callable[..., None]
"""Ends the open step, and runs a command with some arguments."""


class Control(StrEnum):
    """The role of an action, which decides its key."""

    CONFIRM = "confirm"
    """Yes to what the band asks or the picture shows."""
    DENY = "deny"
    """No to the same: the list, the selected fruit or the match is wrong."""
    EARLIER = "earlier"
    BARE = "bare"
    MEASURE = "measure"
    MATCH = "match"
    CLUSTER = "cluster"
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
    needs_look: bool = False
    """Whether it states what the pictures show, so that they must have been there for a moment."""
    is_repeatable: bool = False
    """Whether it stores nothing, so that a quick second press may run it again."""


@dataclass(frozen=True, slots=True)
class Candidates:
    """The last visit's fruitlets, among which the operator chooses a match."""

    title: str
    rows: tuple[ListedFruitlet, ...]
    chosen: int | None
    """The number of the selected one."""


@dataclass(frozen=True, slots=True)
class CloseUp:
    """A fruitlet in its clearest photo of one visit."""

    day: str
    size: str
    """Its size with the unit, or why it has none."""
    sketch: PhotoSketch | None
    """None if the visit has no photo of it."""

    @property
    def caption(self) -> str:
        """The day and the size."""
        return f"{self.day}: {self.size}"


@dataclass(frozen=True, slots=True)
class Pair:
    """A fruitlet's close-up, after that of an earlier visit if it has one."""

    number: int
    sides: tuple[CloseUp, ...]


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
    elsewhere: str = ""
    """A note on the fruitlets that only other photos show, if there are any."""
    earlier: PhotoSketch | None = None
    """The last visit's picture, if the operator must compare the two."""
    candidates: Candidates | None = None
    """The last visit's fruitlets, if they take the place of the list."""
    close_ups: tuple[Pair, ...] = ()
    """The close-ups of all fruitlets, if they take the place of the picture and the list."""
    chosen: int | None = None
    """The number of the selected fruitlet, or of the pair that the band asks about."""
    circle: Ellipse | None = None
    """The circle that is being fitted, which the sketch lacks."""
    main: tuple[Action, ...] = ()
    others: tuple[Action, ...] = ()
    rare: tuple[Action, ...] = ()
    steps: tuple[Action, ...] = ()
    """Two repeatable actions: other views, other pairs, or the circle's size."""

    def choose_band(self, band: Band) -> Band:
        """Return the band of the open step, or else the screen's, whose errors come first."""
        return band if self.band is None or band.tone is Tone.BAD else self.band

    def list_buttons(self, limit: int) -> list[Action]:
        """Return the actions that get one of a terminal's buttons."""
        actions = [*self.main, *self.others, *self.rare]
        return [*actions[: limit - len(self.steps)], *self.steps]

    def find_action(self, control: Control) -> Action | None:
        """Return the action with a role, if any. No closes a step that has no other use for it."""
        actions = *self.main, *self.others, *self.rare, *self.steps
        found = next((action for action in actions if action.control is control), None)
        if found is None and control is Control.DENY and (back := self.find_action(Control.BACK)):
            return replace(back, control=control)
        return found
