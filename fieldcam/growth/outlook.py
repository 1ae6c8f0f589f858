"""What the growth of a block promises: the forecast, and all that stands beside it.

Stored pictures and caliper tables both end here, and text, document, page and screen
begin here.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import date, timedelta
from statistics import median

from fieldcam.growth.by_sizes.outlook import SizeOutlook, outlook_of_tagged
from fieldcam.growth.crop import CropForecast, CropPlan, crop_forecast
from fieldcam.growth.forecast import Forecast, FruitletState, forecast, trend
from fieldcam.growth.influence import ClusterInfluence, influences
from fieldcam.growth.turning import target_limits, what_ifs
from fieldcam.growth.visits import chosen_interval
from fieldcam.growth.warnings.block import spray_warnings, warnings_about
from fieldcam.growth.warnings.dates import last_spray
from fieldcam.growth.warnings.warning import Warning
from fieldcam.values import BlockRecord, SprayRecord

SPRAY_MM = 15.0
"""Thinners other than ethephon do little to fruitlets above 15 to 20 mm."""
MAX_DAYS_AHEAD = 21
"""A rate of some days says nothing of the weather beyond."""


@dataclass(frozen=True, slots=True, eq=False)
class Outlook:
    """All that is known about the growth of a block."""

    found: Forecast
    trend: tuple[Forecast, ...]
    """A forecast at each visit that has one."""
    by_size_order: Forecast
    """The same as `found` with fruitlets matched by the order of their sizes alone."""
    crop: CropForecast | None
    """None where the bloom clusters of a tree were not counted."""
    warnings: tuple[Warning, ...]
    clusters: tuple[ClusterInfluence, ...]
    """The most influential first."""
    sprays: tuple[SprayRecord, ...]
    by_sizes: SizeOutlook | None = None
    """What the sizes say alone, those of the second visit against the first one of the block; None
    where they cannot yet."""

    @property
    def would_change(self) -> tuple[str, ...]:
        """Cases in which the forecast, or what to do, would be another one; no full stops."""
        told = (each.sentence for each in what_ifs(self.found, self.crop))
        return tuple(filter(None, (*told, target_limits(self.crop))))

    @property
    def time_to_thin(self) -> str:
        """Until when a spray still works, by the median of those that stay; no full stop."""
        stay = (each for each in self.found.fruitlets if each.state is FruitletState.PERSIST)
        grown = [each.growth for each in stay if each.growth is not None]
        if not grown:
            return ""
        size_mm = median(each.end_mm for each in grown)
        told = f"Those that stay measure {size_mm:.1f} mm; sprays weaken from {SPRAY_MM:g} mm"
        days = (SPRAY_MM - size_mm) / median(each.rate_mm_per_day for each in grown)
        if not 0 < days < MAX_DAYS_AHEAD:
            return told
        return f"{told}, about {self.found.end.first + timedelta(round(days)):%d %b}"

    @property
    def last_spray(self) -> SprayRecord | None:
        """The last one before the second of the two visits, or on its day."""
        return last_spray(self.sprays, self.found.end.first)

    @property
    def days_since_spray(self) -> int | None:
        """From the last spray to the second of the two visits."""
        spray = self.last_spray
        return None if spray is None else (self.found.end.first - spray.sprayed_on).days


def outlook(
    block: BlockRecord,
    in_size_order: BlockRecord,
    between: tuple[date | None, date | None] = (None, None),
    plan: CropPlan | None = None,
    sprays: Sequence[SprayRecord] = (),
    today: date | None = None,
) -> Outlook:
    """Between two visits, each named by a day of it; else of the newest visit against the one
    that it is best compared with. `in_size_order` is the block matched by size order alone;
    `today` is what the clock says, None where the block's days are made up.

    Raises BadInput where there are no such visits, or nothing grew between them.
    """
    interval = chosen_interval(block, *between)
    steps = trend(block)
    same = (each for each in steps if (each.start.first, each.end.first) == interval)
    found = next(same, None) or forecast(block, *interval)
    by_size_order = forecast(in_size_order, *interval)
    pending = any(spray_warnings(found.end, sprays))
    return Outlook(
        found,
        steps,
        by_size_order,
        None if plan is None else replace(crop_forecast(found, plan), spray_pending=pending),
        (*(plan.doubts if plan else ()), *warnings_about(found, sprays, by_size_order, today)),
        influences(found),
        tuple(sprays),
        outlook_of_tagged(block, found.end),
    )
