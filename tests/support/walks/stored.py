"""A store with a fake block, for tests of reading and writing."""

import shutil
from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import UTC, date, datetime, timedelta
from pathlib import Path

import numpy as np
from sqlite_utils import Database

from fieldcam.store.captures import Sidecar, build_result_row
from fieldcam.store.folder import DiskSpace
from fieldcam.store.rows.annotations import Decision
from fieldcam.store.rows.base import Moment
from fieldcam.store.rows.orchard import Block, Cluster
from fieldcam.store.rows.walk import Capture
from fieldcam.store.store import Store, open_store
from fieldcam.types import Action, DataKind, EntryId, PixelFormat, RawPair, SavedCapture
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


def _make_old_sidecar(
    _database: Database, key: EntryId, capture: Capture, shutter: Moment | None
) -> Sidecar:
    """Build the sidecar of a capture in a database with an older schema."""
    return Sidecar(key, capture, shutter, None, None, None)


class SteppingClock:
    """A settable clock that advances ten seconds each time it is read."""

    def __init__(self) -> None:
        self._ticks = 0
        self.wall = START
        self.boot = "boot"

    def __call__(self) -> Moment:
        self._ticks += 1
        self.wall += timedelta(seconds=10)
        return Moment(self.wall, 120, self.boot, self._ticks * 10_000_000_000)


def raw_pair(seed: int = 1, shape: tuple[int, ...] = (6, 8), simulated: bool = False) -> RawPair:
    """Return a pair of noise images that differs for each seed."""
    rng = np.random.default_rng(seed)
    left, right = (rng.integers(0, 256, shape).astype(np.uint8) for _ in range(2))
    return RawPair(left, right, PixelFormat.BAYER_RG8, START, 5, 7, "L1", "R1", 3, simulated)


def small_store(path: Path, clock: SteppingClock | None = None) -> Store:
    """Open a field store that needs little disk space."""
    space = DiskSpace(path, needed=1 << 16, reserve=1 << 16)
    return open_store(path, DataKind.FIELD, clock or SteppingClock(), space)


def unpack_old_version(folder: Path) -> Path:
    """Unpack the data that version 0.3.0 upgraded (see test_upgrade.py), and return `folder`."""
    archive = Path(__file__).parents[2] / "samples" / "upgraded_by_0.3.0.tar.xz"
    shutil.unpack_archive(archive, folder)
    return folder


class StoredWalk:
    """A block of two trees with two tags each, and shortcuts for walking it."""

    tags: tuple[int, ...] = (11, 12, 21, 22)

    def __init__(self, store: Store, seeds: Iterable[int] = range(10_000)) -> None:
        """Create the block. `seeds` generate its images and must differ between synced stores."""
        self.store = store
        self.block: EntryId = store.ensure_block(Block("North", "Home", "Gala", 2026))
        for tag_id in self.tags:
            tree = store.ensure_tree(self.block, f"tree {tag_id // 10}")
            store.append(Cluster(self.block, tag_id, tree))
        self._seeds: Iterator[int] = iter(seeds)

    def visit(self, days_later: int = 0) -> EntryId:
        return self.store.ensure_visit(self.block, FIRST_DAY + timedelta(days=days_later))

    def take(self, visit: EntryId, tag_id: int, view: int = 1) -> SavedCapture:
        """Save a capture without analyzing it."""
        raw = raw_pair(next(self._seeds))
        return self.store.save(raw, visit=visit, tag_expected=tag_id, view=view)

    def read(
        self, capture: EntryId, tag_read: int, fruitlets: int = 5, other_mm: float | None = None
    ) -> EntryId:
        """Store a result with a target of `fruitlets` fruitlets and another cluster of three."""
        target = [
            made_fruitlet(n, (100.0 + 30 * n, 100.0), 9.0 + n, cluster=0) for n in range(fruitlets)
        ]
        others = [
            made_fruitlet(fruitlets + n, NEIGHBOR_PX, other_mm, in_target=False, cluster=1)
            for n in range(3)
        ]
        result = make_analysis_result([*target, *others], tag=replace(NEAR_TAG, id=tag_read))
        return self.store.append(build_result_row(capture, encoded(result), 400.0))[0]

    def accepted(self, capture: EntryId) -> Decision:
        return Decision(capture, Action.ACCEPT)

    def accept(self, visit: EntryId, tag_id: int, fruitlets: int = 5) -> EntryId:
        """Save, analyze and accept a capture."""
        capture = self.take(visit, tag_id).key
        self.read(capture, tag_id, fruitlets)
        self.store.append(self.accepted(capture))
        return capture
