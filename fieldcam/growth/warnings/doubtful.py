"""Which matches of a forecast are doubtful, in one list for the whole block."""

from dataclasses import dataclass
from datetime import date

from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState
from fieldcam.growth.warnings.doubts import Doubt


@dataclass(frozen=True, slots=True)
class DoubtfulMatch:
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


def doubtful_matches(found: Forecast) -> tuple[DoubtfulMatch, ...]:
    """Return a forecast's uncertain matches, least certain first."""
    doubtful = (_match(each, found) for each in found.fruitlets if Doubt.MATCH in each.doubts)
    return tuple(sorted(doubtful, key=lambda each: each.rank))


def _match(each: FruitletForecast, found: Forecast) -> DoubtfulMatch:
    record = each.fruitlet
    day, seen = min(record.sightings.items(), key=lambda visit: visit[1].confidence)
    return DoubtfulMatch(
        record.tag_id,
        found.block.tree_of.get(record.tag_id),
        record.fruitlet,
        each.state,
        seen.confidence,
        day,
    )
