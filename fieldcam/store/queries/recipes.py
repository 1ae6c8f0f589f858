"""What stored readings were made by, and which pictures have one of a kind."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import date

from sqlite_utils import Database

from fieldcam import __version__
from fieldcam.store.connection import rows, rows_as
from fieldcam.store.rows.row import EntryReason
from fieldcam.values import EntryId, Settings, cluster_name


@dataclass(frozen=True, slots=True)
class Recipe:
    """What makes a reading: pictures that were read by the same one can be compared."""

    models: Mapping[str, str]
    """SHA-256 of each network's file, by its role."""
    settings: Settings
    """Whole images apart: they are only for looking into a picture."""
    software_version: str = __version__


@dataclass(frozen=True, slots=True)
class ReadPicture:
    """A stored picture with two of its readings, which may be the same."""

    id: EntryId
    visit: EntryId | None
    day: date | None
    tag_id: int | None
    view: int
    result: EntryId | None
    """The one that counts now."""
    made: EntryId | None
    """The newest one of those that were asked for, whether it counts or not."""

    @property
    def name(self) -> str:
        """Such as `tag 17 on 19 May 2026, view 1`."""
        what = "a picture of no tag" if self.tag_id is None else cluster_name(self.tag_id)
        when = "" if self.day is None else f" on {self.day:%d %b %Y}"
        return f"{what}{when}, view {self.view}"


def pictures_by(
    database: Database, recipe: Recipe, block: EntryId | None = None
) -> tuple[ReadPicture, ...]:
    """Of a block or of all, the oldest first; discarded ones apart."""
    made = (
        "result.software_version = ? AND result.method = ? AND result.stereo = ?"
        " AND json_extract(result.models, '$.segmentation') = ?"
        " AND json_extract(result.models, '$.stereo') = ?"
    )
    settings, models = recipe.settings, recipe.models
    return _pictures(
        database,
        block,
        made,
        recipe.software_version,
        settings.method,
        settings.stereo,
        models["segmentation"],
        models["stereo"],
    )


def pictures_as_first_read(
    database: Database, block: EntryId | None = None
) -> tuple[ReadPicture, ...]:
    """The same with the readings that walks and imports gave, whatever made them."""
    return _pictures(database, block, "entry.reason IS NOT ?", EntryReason.COMPARISON)


def _pictures(
    database: Database, block: EntryId | None, made: str, *parameters: str
) -> tuple[ReadPicture, ...]:
    return rows_as(
        database,
        ReadPicture,
        "SELECT capture.*, visit.day, ("
        " SELECT result.id FROM result JOIN entry USING (id)"
        f" WHERE result.capture = capture.id AND {made} ORDER BY entry.logical_time DESC LIMIT 1"
        ") AS made FROM current_capture AS capture"
        " LEFT JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE capture.action IS NOT 'discard' AND coalesce(visit.block = ?, ? IS NULL)"
        " ORDER BY capture.logical_time",
        *parameters,
        block,
        block,
    )


@dataclass(frozen=True, slots=True)
class ReadingTotals:
    """What a set of readings says, all together."""

    accept: int
    confirm: int
    retake: int
    sized: int
    """Fruitlets of the tagged clusters with a diameter."""
    mean_mm: float | None
    """Of their diameters."""


def totals(database: Database, readings: Iterable[EntryId]) -> ReadingTotals:
    """As the analysis gave them, without the operator's words."""
    (found,) = rows_as(
        database,
        ReadingTotals,
        "WITH here AS (SELECT result.* FROM result"
        " WHERE id IN (SELECT value FROM json_each(?))),"
        " sizes AS (SELECT json_extract(size.value, '$.diameter_mm') AS mm"
        " FROM here, json_each(here.sizes) AS size WHERE json_extract(size.value,"
        " '$.in_target')) SELECT (SELECT count(*) FROM here WHERE status = 'accept') AS"
        " accept, (SELECT count(*) FROM here WHERE status = 'confirm') AS confirm,"
        " (SELECT count(*) FROM here WHERE status = 'retake') AS retake,"
        " count(mm) AS sized, avg(mm) AS mean_mm FROM sizes",
        json.dumps(list(readings)),
    )
    return found


def read_otherwise(database: Database, block: EntryId) -> int:
    """Of a block's accepted pictures, those read by other networks or methods than most.

    Readings that no network made, such as those of the made-up season, are not compared.
    """
    kinds = rows(
        database,
        "SELECT count(*) AS pictures FROM current_capture AS capture"
        " JOIN visit ON visit.id = capture.visit JOIN result ON result.id = capture.result"
        " WHERE visit.block = ? AND capture.action = 'accept' AND result.models != '{}'"
        " GROUP BY result.models, result.method, result.stereo ORDER BY pictures DESC",
        block,
    )
    return sum(kind["pictures"] for kind in kinds[1:])
