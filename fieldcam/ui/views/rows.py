"""A fruitlet's row on a list, as the texts that the terminal and the page display."""

from dataclasses import dataclass
from enum import StrEnum

from fieldcam.season.queries.strips import format_remark
from fieldcam.types import Presence, SizeSource
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet

NO_SIZE = "\N{EN DASH}"


class Speed(StrEnum):
    """How a fruitlet's growth rate compares with its block's provisional cutoff."""

    FAST = "fast"
    SLOW = "slow"


@dataclass(frozen=True, slots=True)
class RowText:
    """The texts of one fruitlet. Those that are unknown are empty."""

    number: int
    size: str
    sd: str
    rate: str
    speed: Speed | None
    """None if it has no certain rate, or the block no cutoff."""
    remark: str
    """Why it has no rate."""
    needs_attention: bool


def format_row(
    row: ListedFruitlet, listed: FruitletList, cutoff_mm_per_day: float | None = None
) -> RowText:
    """Return the texts of a list's row, and judge its rate by the cutoff if that is known."""
    remark = format_remark(row, listed)
    needs_attention = row.is_uncertain or not row.is_settled
    if not listed.used and row.presence is Presence.NOT_SEEN and row.answer is None:
        remark = "" if row.last_mm is None else f"was {row.last_mm:.1f}"
        needs_attention = False
    if row.diameter_mm is None:
        return RowText(row.number, "", "", "", None, remark, needs_attention)
    sd = "" if row.sd_mm is None else f"±{max(row.sd_mm, 0.1):.1f}"
    if listed.source is SizeSource.CALIPERS:
        sd = "hand"
    elif row.is_circled:
        sd = "circle"
    rate = ""
    speed = None
    if row.rate_mm_per_day is not None:
        rate = f"{row.rate_mm_per_day:+.2f}"
        if cutoff_mm_per_day is not None:
            speed = Speed.FAST if row.rate_mm_per_day > cutoff_mm_per_day else Speed.SLOW
    return RowText(row.number, f"{row.diameter_mm:.1f}", sd, rate, speed, remark, needs_attention)
