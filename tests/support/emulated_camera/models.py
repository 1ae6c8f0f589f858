"""The I/O traits of real camera models, and how docs/how-to/build-a-flash-rig.md wires them.

They are from the documents that this page names. Where those leave a trait open, the one that is
harder for the driver is used.
"""

from dataclasses import dataclass

INPUT, OUTPUT, EITHER = ("Input",), ("Output",), ("Input", "Output")


@dataclass(frozen=True, slots=True, eq=False)
class Model:
    """A camera's lines."""

    modes: dict[str, tuple[str, ...]]
    """The modes that each line allows, with its default first."""
    strobe_line: str = "Line1"
    sync_line: str = "Line2"
    """The line at both ends of the sync wire."""
    line_sources: tuple[str, ...] = ("Off", "ExposureActive", "Timer0Active", "UserOutput0")
    trigger: str = "FrameStart"
    is_active_low: bool = False
    """Whether an active output pulls its wire down. The flash fires while it conducts."""
    stamps_end: bool = False
    """Whether a frame's timestamp marks the end of its exposure."""

    @property
    def lines(self) -> dict[str, int]:
        """The index of each line."""
        return {line: index for index, line in enumerate(self.modes)}


GENERIC = Model(dict.fromkeys(("Line0", "Line1", "Line2"), EITHER))
BASLER_ACE = Model(
    {"Line1": INPUT, "Line2": OUTPUT, "Line3": EITHER, "Line4": EITHER},
    strobe_line="Line2",
    sync_line="Line3",
    line_sources=("ExposureActive", "UserOutput1"),
    is_active_low=True,
)
BLACKFLY_S = Model(
    {"Line0": INPUT, "Line1": OUTPUT, "Line2": EITHER, "Line3": INPUT},
    line_sources=("ExposureActive", "Off", "UserOutput0"),
    is_active_low=True,
    stamps_end=True,
)
MODELS = {"generic": GENERIC, "ace": BASLER_ACE, "blackfly": BLACKFLY_S}
