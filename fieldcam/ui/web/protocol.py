"""The messages between the app and the viewfinder page.

For each update, the server sends any new live frame as a JPEG, and then the `PageContent` as JSON.
The page answers with an `Acknowledgment`. Its only other message is a `Tap`.

A token is a random name for one command about one scan, question or photo. The app issues it, and
accepts it once, unless its command stores nothing. An empty token means that a tap does nothing.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Annotated

import msgspec

from fieldcam.types import ImageU8
from fieldcam.types.aiming import DirectionMap, RangeGauge

Renderer = Callable[[], ImageU8]
"""Draws an (H, W, 3) RGB picture. The server calls it in a worker thread, and only on demand."""
_Fraction = Annotated[float, msgspec.Meta(ge=0, le=1)]


@dataclass(frozen=True, slots=True)
class PageButton:
    """A button, which is disabled without a token."""

    label: str
    token: str
    needs_look: bool = False
    """Whether it takes no tap until the photos have been shown for a moment."""


@dataclass(frozen=True, slots=True)
class PagePicture:
    """A still picture, which the page loads from `/pictures/NAME`. It is blank without a name."""

    name: str
    caption: str
    token: str = ""


@dataclass(frozen=True, slots=True)
class PageCircle:
    """A circle that the operator can drag and resize, in fractions of its picture's side."""

    x: float
    y: float
    radius: float
    token: str


@dataclass(frozen=True, slots=True)
class PageSteps:
    """Two buttons that can be tapped again at once, and the text between them."""

    buttons: tuple[PageButton, ...]
    caption: str


@dataclass(frozen=True, slots=True)
class PageRow:
    """One fruitlet, with its close-ups if the operator has asked for them."""

    number: int
    size: str
    detail: str
    token: str
    pictures: tuple[PagePicture, ...] = ()
    speed: str = ""
    """The word "fast" or "slow", by the block's provisional cutoff, or empty if that is unknown."""


@dataclass(frozen=True, slots=True)
class PageContent:
    """Everything that the page shows, apart from the pixels."""

    color: str
    """The fill of the band."""
    headline: str
    sentence: str
    tally: str = ""
    place: str = ""
    progress: str = ""
    message: str = ""
    is_error: bool = False
    """Whether the message reports a problem."""
    is_live: bool = False
    """Whether the last frame is current."""
    gauge: RangeGauge | None = None
    directions: DirectionMap | None = None
    photos: tuple[PagePicture, ...] = ()
    """The one or two photos that take the place of the live picture."""
    circle: PageCircle | None = None
    steps: PageSteps | None = None
    rows: tuple[PageRow, ...] = ()
    units: tuple[str, ...] = ()
    """The units of the rows' sizes and details, if those have no room for them."""
    choices: tuple[PageButton, ...] = ()
    """The answers to a prompt that has more than two."""
    main_buttons: tuple[PageButton, ...] = ()
    other_buttons: tuple[PageButton, ...] = ()


@dataclass(frozen=True, slots=True)
class PageUpdate:
    """The content with the means to draw its pictures."""

    content: PageContent
    pictures: Mapping[str, Renderer] = field(default_factory=dict)
    """The still pictures by name."""
    frame: Renderer | None = None
    """The live picture. It is sent again only if it is another object."""


class Acknowledgment(msgspec.Struct, frozen=True, tag="ack"):
    """The page has displayed one update."""


class Tap(msgspec.Struct, frozen=True, tag="tap"):
    """The operator tapped a button, a row or a photo, or has let go of the circle."""

    token: str
    at: tuple[_Fraction, _Fraction] | None = None
    """The x and y in a photo, as fractions of its width and height."""
    radius: _Fraction | None = None
    """The circle's radius, whose center is `at`."""
