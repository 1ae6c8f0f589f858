"""Plausible ranges for numbers that are entered by hand.

A value outside its range is possible, but more likely a typo or the wrong unit. The app asks
for approval and the command line prints a warning. Some quantities also have wider limits,
beyond which a value is rejected.
"""

import math
from dataclasses import dataclass

from fieldcam.types.blocks import Setting


@dataclass(frozen=True, slots=True)
class PlausibleRange:
    """The usual values of a quantity, including both limits."""

    label: str
    low: float
    high: float
    unit: str
    hint: str = ""
    """The most likely mistake and how to avoid it."""
    scale: float = 1.0
    """The factor from the stored value to `unit`, in which the limits are given."""
    possible: tuple[float, float] = (0, math.inf)
    """The lowest and highest values that are accepted at all, in `unit`."""

    def is_possible(self, value: float) -> bool:
        """Return whether a value in its stored unit is accepted, with or without a warning."""
        return self.possible[0] <= value * self.scale <= self.possible[1]

    def format_warning(self, value: float) -> str | None:
        """Return a warning for a value in its stored unit, or None if it is plausible."""
        shown = value * self.scale
        if self.low <= shown <= self.high:
            return None
        usual = f"the usual range of {self.low:g} to {self.high:g}"
        return f"{self.label} {shown:g} {self.unit} is outside {usual}. {self.hint}".rstrip()


FRUITLET_DIAMETER_MM = PlausibleRange("Fruitlet diameter", 3, 35, "mm")
BALL_DIAMETER_MM = PlausibleRange(
    "Ball diameter", 6, 45, "mm", "Measure it with calipers, in mm.", possible=(1, 200)
)
BOARD_SQUARE_MM = PlausibleRange("Square size", 5, 100, "mm", "Measure one square, in mm.")
SETTING_RANGES = {
    Setting.TAG_SIZE_MM: PlausibleRange(
        "Tag size", 15, 60, "mm", "Measure the whole black square, in mm."
    ),
    # A bearing tree is at least 2 cm thick; smaller girths are usually diameters. The possible
    # girths range from a first-year whip to the oldest standard trees.
    Setting.TRUNK_GIRTH_MM: PlausibleRange(
        "Trunk girth",
        7,
        100,
        "cm",
        "Check the unit, and write a diameter as d 4 cm.",
        scale=0.1,
        possible=(2, 300),
    ),
    Setting.BLOOM_CLUSTERS_PER_TREE: PlausibleRange(
        "Bloom count", 15, 1000, "clusters/tree", "Count all the clusters on one tree."
    ),
    Setting.TARGET_FRUIT_PER_TREE: PlausibleRange("Target", 15, 600, "fruit/tree"),
    # More than five times the typical load is a typo or a number for the whole tree.
    Setting.TARGET_FRUIT_PER_CM2: PlausibleRange(
        "Target", 2, 12, "fruit/cm\N{SUPERSCRIPT TWO} TCSA", possible=(0, 30)
    ),
}


def format_setting_warning(setting: Setting, value: float | None) -> str | None:
    """Return a warning for an implausible setting, or None if it is plausible or unknown."""
    plausible = SETTING_RANGES.get(setting)
    return None if plausible is None or value is None else plausible.format_warning(value)
