"""The message about a mistyped cell, shared by read errors and forecast warnings."""

from fieldcam.growth.typos import Typo


def format_typo(typo: Typo) -> str:
    """Return a sentence that names a suspect size, its cell, and the size it disagrees with."""
    size = typo.size
    other = typo.neighbor
    return (
        f"{typo.location or size.day}: {size.diameter_mm:g} mm looks wrong; fruitlet"
        f" {size.fruitlet} of cluster {size.tag_id} measured {other.diameter_mm:g} mm on"
        f" {other.day}."
    )
