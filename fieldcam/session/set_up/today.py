"""The day that a walk counts for, and why the clock's word on it may be doubted."""

from collections.abc import Iterable
from datetime import date, datetime, timedelta

from fieldcam import EARLIEST_DAY
from fieldcam.exchange.capture_folder import recording_day
from fieldcam.growth.warnings.dates import MAX_SEASON
from fieldcam.store.clock import Moment


def to_visit_date(moment: Moment) -> date:
    """Return the visit date for a moment, so that a walk past midnight stays one visit."""
    local: datetime = moment.utc + timedelta(minutes=moment.utc_offset_min)
    return recording_day(local)


def format_day(day: date) -> str:
    """Format a date as in `19 May 2026`."""
    return f"{day:%d %b %Y}"


def format_clock_warning(day: date, walked: Iterable[date]) -> str | None:
    """Return a warning if the clock cannot be right, given the dates of earlier visits."""
    last = max(walked, default=day)
    if last > day:
        reason = f", but the last visit was on {format_day(last)}"
    elif day < EARLIEST_DAY:
        reason = ", which is before this version of fieldcam was released"
    else:
        return None
    return f"The clock says {format_day(day)}{reason}. Is today {format_day(day)}?"


def format_season_warning(block: str, day: date, walked: Iterable[date]) -> str | None:
    """Return a warning if a day is too long after the block's last visit."""
    last = max(walked, default=day)
    if day - last <= MAX_SEASON:
        return None
    return (
        f"Block {block} was last walked on {format_day(last)}, and a block covers one season."
        f" Does today's walk ({format_day(day)}) still belong to {block}?"
    )
