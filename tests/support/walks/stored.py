"""A store with a fake block, for tests of reading and writing."""

import sqlite3
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import replace
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Any

import numpy as np

from fieldcam.storage.journal.entries import Moment
from fieldcam.storage.journal.events import (
    Analyzed,
    BlockCreated,
    Captured,
    Event,
    Exclusion,
    Kept,
    PassExcluded,
    TagAssigned,
    TreeListed,
    VideoFrame,
)
from fieldcam.storage.journal.season import Season
from fieldcam.storage.store import seasons
from fieldcam.storage.store.captures import read_result_file, save_file
from fieldcam.storage.store.folder import DATABASE_NAME, DiskSpace
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store, StoreReader, open_store
from fieldcam.storage.store.tables import TABLES, build_capture_row
from fieldcam.types import (
    DataKind,
    Detection,
    EntryId,
    Exposure,
    PixelFormat,
    RawPair,
    SavedCapture,
    SideBySideFrame,
)
from support.factories.results import TAG, encoded, made_fruitlet, make_analysis_result

START = datetime(2026, 5, 21, 9, 0, 0, tzinfo=UTC)
FIRST_DAY = date(2026, 5, 21)
NEAR_TAG = replace(
    TAG,
    center_px=(150.0, 160.0),
    corners_px=((130.0, 180.0), (170.0, 180.0), (170.0, 140.0), (130.0, 140.0)),
    translation_mm=(-98.0, -46.0, 440.0),
)
NEIGHBOR_PX = (560.0, 100.0)
"""The tag hangs under the target and far from the other cluster, so a scan chooses the target."""


def make_target(count: int) -> list[Detection]:
    """Make the fruitlets of the cluster above `NEAR_TAG`, in rows of three."""
    places_px = ((100.0 + 30 * (n % 3), 100.0 - 26 * (n // 3)) for n in range(count))
    return [made_fruitlet(n, at_px, 9.0 + n) for n, at_px in enumerate(places_px)]


class SteppingClock:
    """A settable clock that advances ten seconds each time it is read."""

    def __init__(self) -> None:
        self._ticks = 0
        self.wall = START
        self.boot = "boot"

    def __call__(self) -> Moment:
        self._ticks += 1
        self.wall += timedelta(seconds=10)
        return Moment(self.wall, self.boot, self._ticks * 10_000_000_000)


def raw_pair(seed: int = 1, shape: tuple[int, ...] = (6, 8), simulated: bool = False) -> RawPair:
    """Return a pair of noise images that differs for each seed."""
    rng = np.random.default_rng(seed)
    left, right = (rng.integers(0, 256, shape).astype(np.uint8) for _ in range(2))
    return RawPair(left, right, PixelFormat.BAYER_RG8, START, 5, 7, "L1", "R1", 3, simulated)


def small_store(path: Path, clock: SteppingClock | None = None) -> Store:
    """Open a field store that needs little disk space."""
    space = DiskSpace(path, needed=1 << 16, reserve=1 << 16)
    return open_store(path, DataKind.FIELD, clock or SteppingClock(), space)


class StoredWalk:
    """A block of two trees with two tags each, and shortcuts for walking it."""

    tags: tuple[int, ...] = (11, 12, 21, 22)

    def __init__(
        self, store: Store, seeds: Iterable[int] = range(10_000), tags: tuple[int, ...] = ()
    ) -> None:
        """Create the block. `seeds` generate its images and must differ between synced stores."""
        self.store = store
        self.tags = tags or self.tags
        self.block: EntryId = store.ensure_block(BlockCreated("North", "Home", "Gala", 2026))
        for tag_id in (each for each in self.tags if each not in self.season.tree_of):
            tree = f"tree {tag_id // 10}"
            store.append(TreeListed(self.block, tree), TagAssigned(self.block, tag_id, tree))
        self._seeds: Iterator[int] = iter(seeds)

    @property
    def season(self) -> StoredSeason:
        return self.store.load_season(self.block)

    def visit(self, days_later: int = 0) -> EntryId:
        return self.store.ensure_visit(self.block, FIRST_DAY + timedelta(days=days_later))

    def take(self, visit: EntryId, tag_id: int, view: int = 1) -> SavedCapture:
        """Save a capture without analyzing it."""
        raw = raw_pair(next(self._seeds))
        return self.store.save(raw, visit=visit, tag_expected=tag_id, view=view)

    def read(
        self, capture: EntryId, tag_read: int, fruitlets: int = 5, other_mm: float | None = None
    ) -> Analyzed:
        """Store a result with a target of `fruitlets` fruitlets and another cluster of three."""
        target = make_target(fruitlets)
        others = [
            made_fruitlet(fruitlets + n, NEIGHBOR_PX, other_mm, in_target=False, cluster=1)
            for n in range(3)
        ]
        result = make_analysis_result([*target, *others], tag=replace(NEAR_TAG, id=tag_read))
        return self.store.save_result(capture, encoded(result), 400.0)

    def accept(self, visit: EntryId, tag_id: int, fruitlets: int = 5) -> EntryId:
        """Save, analyze and accept a capture."""
        capture = self.take(visit, tag_id).key
        self.read(capture, tag_id, fruitlets)
        self.store.append(Kept(capture))
        return capture

    def discard(self, *captures: EntryId) -> None:
        """Mark some captures for a retake."""
        self.store.append(PassExcluded(self.block, captures, Exclusion.RETAKEN))

    def add_phone_pass(self, tag_id: int, pass_id: int = 1) -> list[EntryId]:
        """Store twelve accepted views without a result, and return their IDs."""
        keys = []
        frame = VideoFrame("0" * 64, attitude_deg=(0, 0, 0))
        exposure = Exposure(PixelFormat.RGB8_PHONE, START)
        for view in range(1, 13):
            image = save_file(self.store.objects, bytes([pass_id, view]), ".jpg")
            taken = Captured(
                self.visit(), image, image, exposure, tag_id, view, pass_id=pass_id, frame=frame
            )
            keys.append(self.store.add_capture(taken).key)
        self.store.append(*(Kept(key) for key in keys))
        return keys


def list_actions(season: StoredSeason, day: date | None = None) -> list[object]:
    """Return the SQL table's `decision` for each capture of a day or the season, oldest first."""
    captures = (capture for capture in season.captures.values() if day in (None, capture.day))
    return [build_capture_row(season, capture)["decision"] for capture in captures]


def select(store: StoreReader, sql: str, *parameters: object) -> list[tuple[Any, ...]]:
    """Return the rows of a query as tuples."""
    return [tuple(row.values()) for row in store.journal.query(sql, *parameters)]


def list_events[EventT: Event](season: Season, kind: type[EventT]) -> list[EventT]:
    """Return a block's events of one kind that were not undone, oldest first."""
    return [event for entry in season.entries for event in entry.events if isinstance(event, kind)]


def save(store: Store, raw: RawPair | SideBySideFrame) -> SavedCapture:
    """Save a pair on the first visit to the block North."""
    return store.save(raw, store.ensure_visit(store.ensure_block(BlockCreated("North")), FIRST_DAY))


def read_files(folder: Path) -> dict[Path, bytes]:
    """Return a folder's files, without those that SQLite makes even for reading."""
    files = (
        path for path in folder.rglob("*") if path.is_file() and not path.name.endswith("-shm")
    )
    return {path: content for path in files if (content := path.read_bytes())}


def flip_a_bit(path: Path) -> None:
    content = bytearray(path.read_bytes())
    content[len(content) // 2] ^= 1
    path.write_bytes(content)


def tamper(folder: Path, *statements: str) -> None:
    """Change a database directly, bypassing its triggers, as a bad disk or program would."""
    with closing(sqlite3.connect(folder / DATABASE_NAME)) as database:
        for name in ("no_update", "no_delete"):
            database.execute(f"DROP TRIGGER IF EXISTS {name}")
        for statement in statements:
            assert database.execute(statement).rowcount
        database.commit()


def dump(store: Store) -> dict[str, list[str]]:
    return {name: sorted(map(repr, select(store, f"SELECT * FROM {name}"))) for name in TABLES}


def delete_database(folder: Path) -> None:
    for path in folder.glob(f"{DATABASE_NAME}*"):
        path.unlink()


def forget_caches() -> None:
    """Forget the results and lists that this process has read, as a restart does."""
    read_result_file.cache_clear()
    vars(seasons)["_load_view"].cache_clear()
    vars(seasons)["_cached_lists"].clear()
