"""Reading a data folder: its blocks, with their measurements and forecasts."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Self

from fieldcam.api.arguments import (
    Day,
    Record,
    StrPath,
    check_assumptions,
    check_choice,
    check_interval,
    check_path,
    check_sprays,
    to_plain,
)
from fieldcam.api.forecasts import Forecast
from fieldcam.errors import InputError
from fieldcam.tracking.tracks import Association, SizeRule

if TYPE_CHECKING:
    from fieldcam.season.queries.forecast import Progress
    from fieldcam.storage.store.store import StoreReader


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Block:
    """One stored block: one variety of one orchard in one season."""

    _folder: DataFolder
    _id: str
    name: str
    """The block's name, with its orchard or season if another block has the same one."""

    def to_records(self) -> list[Record]:
        """Return the rows of `fieldcam export csv`: one dict per fruitlet and capture.

        Retaken captures and fruitlets of neighboring clusters are included. For the measurements
        in use, keep the rows that have a `state`.
        docs/reference/file-formats.md describes the columns.
        """
        from fieldcam.season.queries.export import FRUITLET_COLUMNS, iter_fruitlet_rows

        rows = iter_fruitlet_rows(self._folder.store.load_season(self._id))
        return [to_plain({name: row.get(name) for name in FRUITLET_COLUMNS}) for row in rows]

    def forecast(
        self,
        *,
        start: Day | None = None,
        end: Day | None = None,
        baseline: Day | None = None,
        sprayed: Iterable[Day] | None = None,
        answers: Mapping[str, str] | None = None,
        associate: str | None = None,
        same_day: str | None = None,
        photos: bool = False,
        progress: Progress | None = None,
    ) -> Forecast:
        """Predict fruit set, using the bloom counts, target and sprays stored with the block.

        Args:
            start: The earlier visit. By default, the latest one at least three days before `end`.
            end: The later visit. By default, the newest.
            baseline: The visit whose clusters are counted. By default, the first that was not cut
                short.
            sprayed: The dates of thinning sprays besides the stored ones, or [] if there was no
                other. They are not stored.
            answers: Answers to questions about the data, such as {"skipped": "none"}. They are
                named like the options of `fieldcam forecast`.
            associate: How to match fruitlets between captures: "geometry" (the default), "paper"
                or "size-order".
            same_day: How to combine a fruitlet's sizes in the views of a day: "mean" or "larger".
            photos: Whether `Forecast.to_html` should show a photo of each cluster.
            progress: A function that takes an iterable of clusters and its length, and yields the
                same items while it shows progress.

        Raises:
            InputError: If an argument is invalid, or no fruitlet has a size on both visits.
        """
        from fieldcam.season.queries.forecast import forecast_block

        if not (progress is None or callable(progress)):
            raise InputError(f"progress must be a function or None, not {progress!r}.")
        details = forecast_block(
            self._folder.store.load_season(self._id),
            check_interval(start, end),
            check_assumptions(answers, baseline),
            sprays=check_sprays(sprayed),
            method=check_choice("associate", associate or Association.GEOMETRY, Association),
            size_rule=None if same_day is None else check_choice("same_day", same_day, SizeRule),
            with_strips=photos,
            progress=progress,
        )
        return Forecast(details)

    def __repr__(self) -> str:
        return f"<Block {self.name!r}>"


@dataclass(slots=True, eq=False, repr=False)
class DataFolder:
    """A data folder that is open for reading. The app may keep writing to it meanwhile."""

    path: Path
    _store: StoreReader | None = field(default=None)

    @property
    def store(self) -> StoreReader:
        """The internal read-only store, whose interface may change.

        Access raises InputError after the folder has been closed.
        """
        if self._store is None:
            raise InputError(f"{self.path} has been closed.", "Use it inside the `with` block.")
        return self._store

    @property
    def blocks(self) -> tuple[Block, ...]:
        """All blocks in the folder."""
        return tuple(
            Block(self, block.id, block.label) for block in self.store.load_catalog().blocks
        )

    def block(self, name: str | None = None) -> Block:
        """Return the block with this name, or by default the newest one with two visits.

        Raises:
            InputError: If no block, or more than one, has the name.
        """
        found = self.store.choose_season(None if name is None else str(name), min_visits=2).block
        return Block(self, found.id, found.label)

    def close(self) -> None:
        """Close the database. Forecasts and records that were already computed stay usable."""
        if self._store is not None:
            self._store.close()
        self._store = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        state = (
            "closed" if self._store is None else f"blocks {[block.name for block in self.blocks]}"
        )
        return f"<DataFolder {str(self.path)!r}, {state}>"


def open(path: StrPath | None = None) -> DataFolder:
    """Open a data folder read-only.

    Args:
        path: The folder. By default it is `FIELDCAM_DATA`, or else the user's data folder.

    Raises:
        FieldcamError: If the path is not a data folder that this version can read.

    Examples:
        >>> import fieldcam
        >>> with fieldcam.open("season") as data:
        ...     data.blocks
        ...     data.block("Hollow").forecast().recommendation.code
        (<Block 'Hollow'>,)
        'thin_again'
    """
    from fieldcam.storage.store.folder import resolve_data_path
    from fieldcam.storage.store.store import open_read_only

    folder = resolve_data_path(None if path is None else check_path("path", path))
    return DataFolder(folder, open_read_only(folder))
