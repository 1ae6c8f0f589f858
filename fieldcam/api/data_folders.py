"""Reading a data folder: its blocks, with their measurements and forecasts."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

from fieldcam.api.arguments import (
    Day,
    Record,
    StrPath,
    check_assumptions,
    check_choice,
    check_day,
    check_interval,
    check_path,
    check_sprays,
    to_plain,
)
from fieldcam.api.forecasts import Comparison, Forecast, compare_groups
from fieldcam.errors import InputError
from fieldcam.tracking.tracks import Association, SizeRule
from fieldcam.types import Group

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
    _group: Group | None = None
    """The only treatment to forecast, if one was chosen."""

    @property
    def treatments(self) -> tuple[str, ...]:
        """The treatments of the block's trees."""
        return tuple(self._folder.store.load_season(self._id).treatments)

    def to_fruitlet_records(self) -> list[Record]:
        """Return the rows of `fieldcam export fruitlets`: one dict per fruitlet and visit."""
        from fieldcam.season.queries.export import iter_fate_rows

        rows = iter_fate_rows(self._folder.store.load_season(self._id))
        chosen = self._group
        return [row for row in rows if not chosen or (row["treatment"] or "") == chosen.treatment]

    def compare(self, control: str | None = None, **options: Any) -> Comparison:  # noqa: ANN401
        """Forecast each treatment. One that has a problem does not hide the others.

        Args:
            control: The treatment from which the others get a difference.
            **options: The arguments of `forecast`.

        Raises:
            InputError: If no treatment has a forecast, or none is the control.
        """
        groups = [self._group] if self._group else self._folder.store.load_season(self._id).groups
        return compare_groups(_bind_groups(self._folder, self._id, groups, options), control)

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
        photos: bool | int = False,
        progress: Progress | None = None,
        as_of: Day | None = None,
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
            photos: Whether `Forecast.to_html` should show a photo of each cluster. A number limits
                that to so many clusters, beginning with those whose matches are least certain.
            progress: A function that takes an iterable of clusters and its length, and yields the
                same items while it shows progress.
            as_of: The day whose advice to give, from the visits and sprays up to it.

        Raises:
            InputError: If an argument is invalid, no fruitlet has a size on both visits, or the
                block has several treatments, which need `compare`.
        """
        from fieldcam.season.queries.forecast import forecast_block

        if not (progress is None or callable(progress)):
            raise InputError(f"progress must be a function or None, not {progress!r}.")
        if not (isinstance(photos, int) and photos >= 0):
            raise InputError(f"photos must be True, False or a number of clusters, not {photos!r}.")
        day = None if as_of is None else check_day("as_of", as_of)
        details = forecast_block(
            self._folder.store.load_season(self._id),
            check_interval(start, end),
            check_assumptions(answers, baseline),
            group=self._group,
            as_of=day,
            sprays=check_sprays(sprayed, day),
            method=check_choice("associate", associate or Association.GEOMETRY, Association),
            size_rule=None if same_day is None else check_choice("same_day", same_day, SizeRule),
            max_strips=None if photos is True else int(photos),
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

        A name such as "Gala/NAA" chooses one treatment of a block for its forecast.

        Raises:
            InputError: If no block, or more than one, has the name.
        """
        catalog = self.store.load_catalog()
        if name is not None and "/" in str(name) and catalog.find_block(str(name)) is None:
            wanted = _fold_name(str(name))
            for block in (k for k in catalog.blocks if wanted.startswith(_fold_name(k.label))):
                for group in self.store.load_season(block.id).groups:
                    if _fold_name(group.name) == wanted:
                        return Block(self, block.id, block.label, group)
        found = self.store.choose_season(None if name is None else str(name), min_visits=2).block
        return Block(self, found.id, found.label)

    def compare(self, control: str | None = None, **options: Any) -> Comparison:  # noqa: ANN401
        """Forecast each block and treatment of the newest season, like `Block.compare`."""
        from fieldcam.season.queries.forecast import list_newest_groups

        forecasters: dict[Group, partial[Forecast]] = {}
        as_of = options.get("as_of")
        day = None if as_of is None else check_day("as_of", as_of)
        for block, groups in list_newest_groups(self.store, day).items():
            forecasters |= _bind_groups(self, block.id, groups, options)
        return compare_groups(forecasters, control)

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


def _bind_groups(
    folder: DataFolder, block: str, groups: Iterable[Group], options: Mapping[str, Any]
) -> dict[Group, partial[Forecast]]:
    """Return the call that forecasts each of some groups of a block."""
    return {k: partial(Block(folder, block, k.block, k).forecast, **options) for k in groups}


def _fold_name(name: str) -> str:
    return "".join(name.casefold().split())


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
