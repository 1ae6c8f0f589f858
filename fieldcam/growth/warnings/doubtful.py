"""Which matches of a forecast are doubtful, in one list for the whole block."""

from dataclasses import dataclass
from datetime import date

from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState
from fieldcam.growth.warnings.doubts import GrowthFlag


@dataclass(frozen=True, slots=True)
class UncertainMatch:
    """A fruitlet whose match with earlier visits is uncertain."""

    tag_id: int
    tree: str | None
    fruitlet: str
    state: FruitletState
    certainty: float
    """The lowest match confidence over its visits, from 0 to 1."""
    day: date
    """The date of that visit."""

    @property
    def rank(self) -> tuple[float, int, str]:
        """A sort key that puts the least certain match first."""
        return self.certainty, self.tag_id, self.fruitlet


def find_uncertain_matches(forecast: Forecast) -> tuple[UncertainMatch, ...]:
    """Return a forecast's uncertain matches, least certain first."""
    matches = (
        _make_uncertain_match(each, forecast)
        for each in forecast.fruitlets
        if GrowthFlag.MATCH in each.flags
    )
    return tuple(sorted(matches, key=lambda each: each.rank))


def _make_uncertain_match(each: FruitletForecast, forecast: Forecast) -> UncertainMatch:
    record = each.fruitlet
    day, seen = min(record.sightings.items(), key=lambda visit: visit[1].confidence)
    return UncertainMatch(
        record.tag_id,
        forecast.block.tree_of.get(record.tag_id),
        record.fruitlet,
        each.state,
        seen.confidence,
        day,
    )
