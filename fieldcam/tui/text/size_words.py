"""What the Growth screen says of a block that nobody tagged; no widgets."""

from collections.abc import Iterator

from fieldcam.growth.by_sizes.outlook import UntaggedReport
from fieldcam.words import format_count


def format_untagged_heading(growth: UntaggedReport) -> str:
    """Format the dates of an untagged block's two walks."""
    found = growth.forecast
    days = f"{found.before.day:%d %b} to {found.after.day:%d %b}"
    return f"{days}   {format_count(found.days, 'day')}   without tags"


def format_untagged_warnings(growth: UntaggedReport) -> Iterator[str]:
    """Yield the warnings of an untagged block's report."""
    yield from (f"! {each.text}" for each in growth.warnings)
