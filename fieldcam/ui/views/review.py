"""The view model of a check away from the tree, which leads through a block's lists."""

from dataclasses import dataclass
from datetime import date

from fieldcam._util.text import format_count, format_day
from fieldcam.season.commands.state import WalkState
from fieldcam.season.queries.checks import OpenedCheck
from fieldcam.types import SizeSource
from fieldcam.types.fruitlet_lists import ScanOutcome
from fieldcam.ui.views.band import Band, ControlNames, Tone
from fieldcam.ui.views.check_text import format_reason
from fieldcam.ui.views.walk_text import build_check_band, name_place


@dataclass(frozen=True, slots=True, eq=False)
class ReviewView:
    """What surrounds the list of any visit at one moment, whatever the display."""

    state: WalkState
    subject: tuple[int | None, date | None]
    """The tag and the day of the list that is shown or being loaded."""
    opened: OpenedCheck
    is_loaded: bool
    remaining: int
    """The number of other lists that need a check."""

    @property
    def title(self) -> tuple[str, ...]:
        """The day, the cluster and its tree. A narrow phone cuts off the end."""
        tag_id, day = self.subject
        return format_day(day or self.state.day), *reversed(name_place(self.state.route, tag_id))

    @property
    def progress(self) -> str:
        """How many lists need a check."""
        return f"{len(self.opened.unchecked)} to check"

    def build_band(self, names: ControlNames) -> Band:
        """Return the list's state, and what is left to do."""
        if not self.is_loaded:
            return Band(Tone.BUSY, "● WORKING", "Loading the list.")
        if self.subject[0] is None:
            return Band(Tone.GOOD, "✓ ALL DONE", "No list needs a check.")
        left = "No other list needs a check."
        if self.remaining:
            lists = format_count(self.remaining, "more list")
            left = f"{lists} to check. Press {names.next_list}."
        if self.opened.photos is None:
            if self.opened.shown and self.opened.shown.listed.source is SizeSource.CALIPERS:
                return Band(Tone.PLAIN, "○ CALIPERS", f"This visit's sizes are by hand. {left}")
            return Band(Tone.PLAIN, "○ NO PHOTOS", f"This visit has no usable photo. {left}")
        listed = self.opened.photos.shown.listed
        if listed.needs_check or self.subject in self.opened.unchecked:
            return build_check_band(format_reason(listed))
        if not listed.is_confirmed:
            return Band(Tone.GOOD, "✓ DONE", left)
        headline = "✓ BARE" if listed.outcome is ScanOutcome.BARE else "✓ CONFIRMED"
        return Band(Tone.GOOD, headline, left)
