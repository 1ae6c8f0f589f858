"""The caliper spreadsheets that were opened in the app, and their forecasts.

A spreadsheet is never changed or imported. It is read again each time, so the grower can keep
adding visits to it. Only the answers about it are kept, in a file in the data folder.
"""

from __future__ import annotations

from contextlib import suppress
from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING, Self

import msgspec

from fieldcam._util.atomic import write_durably
from fieldcam._util.paths import get_documents_folder
from fieldcam.errors import InputError, StorageError
from fieldcam.formats.spreadsheets.ledger import is_positional
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption, Assumptions
from fieldcam.growth.crop import plan_crop, plan_trees
from fieldcam.growth.report import compute_growth_report
from fieldcam.report.summary import ForecastSummary, summarize_forecast
from fieldcam.season.queries.forecast import write_report
from fieldcam.types import Setting, SprayRecord

if TYPE_CHECKING:
    from fieldcam.formats.spreadsheets.calipers import CaliperTable

LIST_NAME = "spreadsheets.json"


class Spreadsheet(msgspec.Struct, frozen=True):
    """A caliper spreadsheet's path, with the user's saved settings and answers about it."""

    path: str
    group: str | None = None
    """The block to read, if the file has several."""
    dates: tuple[date, ...] = ()
    """The dates of the visits, if the file only numbers them."""
    bloom_clusters: float | None = None
    target_fruit: float | None = None
    sprayed_on: date | None = None
    """The date of the last thinning spray."""
    is_unsprayed: bool = False
    """Whether the user said that there was no such spray."""
    answers: tuple[str, ...] = ()
    """The names of the `Assumption`s that the user chose."""
    baseline: date | None = None
    answered_version: int = 0
    """The file's modification time in ns when the user answered. A change voids the answers."""
    roles: dict[str, str] = {}
    """What parts of the file are; see `Roles`."""
    roles_version: int = 0
    """Like `answered_version`, but a change voids only the roles of parts named by position."""
    ignored: frozenset[str] = msgspec.field(default=frozenset(), name="confirmed")
    """The `LeftOut.contents` that don't matter. Only other unread content is asked about."""

    def load_roles(self) -> dict[str, str]:
        """Return the roles that the user gave the file's parts, unless an edit has voided them."""
        is_same = self._read_version() == self.roles_version
        return {k: role for k, role in self.roles.items() if is_same or not is_positional(k)}

    def with_role(self, part: str, role: str) -> Self:
        """Return this record with a role for a part of the file, or without one if it is ""."""
        roles = {
            name: part_role
            for name, part_role in (self.load_roles() | {part: role}).items()
            if part_role
        }
        return msgspec.structs.replace(self, roles=roles, roles_version=self._read_version())

    def load_assumptions(self) -> Assumptions:
        """Return the answers about the data, or none if the file has changed since."""
        if self._read_version() != self.answered_version:
            return NO_ASSUMPTIONS
        chosen = frozenset(
            assumption for assumption in Assumption if assumption.name in self.answers
        )
        return Assumptions(chosen, self.baseline)

    def with_assumptions(self, given: Assumptions) -> Self:
        """Return this record with answers about the file as it is now."""
        names = tuple(sorted(assumption.name for assumption in given.answers))
        return msgspec.structs.replace(
            self, answers=names, baseline=given.baseline, answered_version=self._read_version()
        )

    def _read_version(self) -> int:
        with suppress(OSError):  # Reading the file reports this.
            return Path(self.path).stat().st_mtime_ns
        return 0

    @property
    def name(self) -> str:
        """The file's name, followed by the group if there is one."""
        return " ".join(filter(None, (Path(self.path).name, self.group)))

    @property
    def key(self) -> tuple[str, str | None]:
        """The file and block, which together identify the measurements."""
        return self.path, self.group


def load_spreadsheets(data: Path) -> tuple[Spreadsheet, ...]:
    """Return the spreadsheets opened with a data folder, newest first, or raise StorageError."""
    try:
        return msgspec.json.decode((data / LIST_NAME).read_bytes(), type=tuple[Spreadsheet, ...])
    except FileNotFoundError:
        return ()
    except (OSError, ValueError) as error:
        raise StorageError(
            f"Cannot read {data / LIST_NAME}.", "Delete it, and open your spreadsheets again."
        ) from error


def save_spreadsheet(data: Path, sheet: Spreadsheet) -> None:
    """Remember a spreadsheet's answers and make it the newest, or raise StorageError."""
    others = (other for other in load_spreadsheets(data) if other.key != sheet.key)
    write_durably(data / LIST_NAME, msgspec.json.encode([sheet, *others]))


def read_spreadsheet(sheet: Spreadsheet) -> CaliperTable:
    """Read a spreadsheet's sizes, raising InputError as `read_calipers` does."""
    from fieldcam.formats.spreadsheets.calipers import (
        read_calipers,  # The app starts faster without it.
    )

    table = read_calipers(
        Path(sheet.path), sheet.dates, block=sheet.group, roles=sheet.load_roles()
    )
    return table.ignore_unread(sheet.ignored)


def forecast_spreadsheet(sheet: Spreadsheet, today: date) -> ForecastSummary:
    """Read a spreadsheet and compute its forecast, raising InputError if there is none."""
    return forecast_table(read_spreadsheet(sheet), sheet, today)


def forecast_table(table: CaliperTable, sheet: Spreadsheet, today: date) -> ForecastSummary:
    """Compute the forecast of a spreadsheet that has been read, or raise InputError."""
    # This loads SciPy, which the app must not do at startup.
    from fieldcam.growth.trees import compute_tree_forecasts

    entered = {
        Setting.BLOOM_CLUSTERS_PER_TREE: sheet.bloom_clusters,
        Setting.TARGET_FRUIT_PER_TREE: sheet.target_fruit,
    }
    common = {setting: value for setting, value in entered.items() if value is not None}
    assumptions = sheet.load_assumptions()
    plan = plan_crop(table.observed, common)
    sprays: list[SprayRecord] | None = [] if sheet.is_unsprayed else None
    if sheet.sprayed_on is not None:
        sprays = [SprayRecord(sheet.sprayed_on)]
    report = compute_growth_report(table.stated, (None, None), plan, sprays, today, assumptions)
    trees = compute_tree_forecasts(report.forecast, plan_trees(table.observed, common))
    return summarize_forecast(report, table.notes, trees=trees, table=table.summary)


def is_provisional(table: CaliperTable, sheet: Spreadsheet, today: date) -> bool:
    """Return whether a spreadsheet's unread content could change its advice."""
    if not table.stated.alternatives:
        return False
    with suppress(InputError):  # Its screen says why there is no forecast.
        return forecast_table(table, sheet, today).is_provisional
    return False


def write_spreadsheet_report(sheet: Spreadsheet, today: date) -> Path:
    """Write a spreadsheet's HTML report beside it, or else in Documents, and return its path."""
    forecast = forecast_spreadsheet(sheet, today)
    path = Path(sheet.path)
    name = f"{path.stem} {sheet.group or ''}"
    if not any(part.startswith(".") for part in path.parent.parts):
        with suppress(StorageError):  # The folder may be read-only.
            return write_report(path.parent, name, forecast)
    return write_report(get_documents_folder(), name, forecast)
