"""What the Growth screen says of a block that nobody tagged; no widgets."""

from collections.abc import Iterator

from fieldcam.growth.by_sizes.outlook import SizeOutlook
from fieldcam.words import number_of


def untagged_heading(growth: SizeOutlook) -> str:
    """Format the dates of an untagged block's two walks."""
    found = growth.found
    days = f"{found.before.day:%d %b} to {found.after.day:%d %b}"
    return f"{days}   {number_of(found.days, 'day')}   without tags"


def size_warning_lines(growth: SizeOutlook) -> Iterator[str]:
    """Yield the warnings of an untagged block's report."""
    yield from (f"! {each.text}" for each in growth.warnings)
