"""The options with which `forecast` and `import` read a caliper table."""

from dataclasses import dataclass
from datetime import date
from typing import Annotated

from cyclopts import Group, Parameter

from fieldcam._util.command_line import PositiveNumber, Roles, Switch, parse_with
from fieldcam.types import Setting
from fieldcam.types.plausibility import SETTING_RANGES
from fieldcam.types.trunks import parse_girth_mm
from fieldcam.ui.cli.console import narrate
from fieldcam.ui.cli.options import parse_day, warn_if_implausible


def _parse_dates(text: str) -> tuple[date, ...]:
    return tuple(parse_day(part.strip()) for part in text.split(","))


@Parameter(
    name="*", group=Group("Options for a table (a stored block uses its Setup)", sort_key=101)
)
@dataclass(frozen=True, kw_only=True)
class TableOptions:
    """The options that apply only to a caliper table.

    Attributes:
        dates: The visit dates, if the table only numbers its visits.
        ignore_unread: State that the table's unread text and formats don't matter.
        bloom_clusters: Mean flower clusters per tree, for the trees without a bloom count.
        target: Target crop load in fruit/tree.
        trunk: Mean trunk girth, as "12.6 cm", or diameter, as "d 4 cm".
        per_cm2: Target fruit per cm2 of trunk cross-section.
    """

    bloom_clusters: PositiveNumber | None = None
    target: PositiveNumber | None = None
    dates: Annotated[tuple[date, ...] | None, parse_with(_parse_dates, "D1,D2,...")] = None
    role: Roles = ()
    ignore_unread: Switch = False
    trunk: Annotated[str | None, Parameter(metavar="GIRTH")] = None
    per_cm2: PositiveNumber | None = None

    def check_plan(self) -> dict[str, float | None]:
        """Return the crop's arguments for the API, and warn on stderr about implausible ones."""
        girth_mm = None if self.trunk is None else parse_girth_mm(self.trunk)
        given = {
            "bloom_clusters": (Setting.BLOOM_CLUSTERS_PER_TREE, self.bloom_clusters),
            "target": (Setting.TARGET_FRUIT_PER_TREE, self.target),
            "per_cm2": (Setting.TARGET_FRUIT_PER_CM2, self.per_cm2),
            "trunk_girth_mm": (Setting.TRUNK_GIRTH_MM, girth_mm),
        }
        for setting, value in given.values():
            if value is not None:
                warn_if_implausible(value, SETTING_RANGES[setting])
        if self.per_cm2 is not None and self.target is not None:
            narrate("--per-cm2 was ignored, because --target takes precedence.")
        return {name: value for name, (_, value) in given.items()}


NO_TABLE_OPTIONS = TableOptions()
