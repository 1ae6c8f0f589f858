"""The check of a data folder at startup, and the messages about its findings."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

from fieldcam.disk.durable import storage_error
from fieldcam.errors import StorageFull
from fieldcam.store.clock import now
from fieldcam.store.connection import rows
from fieldcam.store.elsewhere import images_elsewhere
from fieldcam.store.facts import all_facts
from fieldcam.store.identity import Identity
from fieldcam.store.journal import Clock
from fieldcam.store.recovery.integrity import (
    FileFault,
    FileProblem,
    check_files,
    named_files,
    quick_check,
)
from fieldcam.store.recovery.orphans import adopt_pairs, keep_loose, orphans, sweep, took_in_files
from fieldcam.store.recovery.rebuilding import rebuild
from fieldcam.store.seals import (
    DamagedReading,
    damage_sentence,
    damaged_readings,
    leave_out,
)
from fieldcam.store.store import Store
from fieldcam.values import EntryId
from fieldcam.words import number_of

CLOCK_TOLERANCE = timedelta(minutes=2)
MAX_NAMED = 5
TO_DO = "Restore them from a copy of this data folder. The measured sizes are kept."


@dataclass(frozen=True, slots=True)
class TakenUp:
    """The outcome of cleaning up after a crash."""

    swept: int = 0
    """The number of temporary files deleted."""
    captures: tuple[EntryId, ...] = ()
    """The captures created from orphaned pairs."""
    loose: tuple[str, ...] = ()
    """The orphaned single images."""
    broken: tuple[FileProblem, ...] = ()
    """The orphans that do not match their hash. They are left in place."""
    left: int = 0
    """The number of orphans postponed because the disk is full."""
    of_others: bool = False
    """Whether the loose images may have been pulled, so that a remote has their rows."""


@dataclass(frozen=True, slots=True)
class StartupReport:
    """The state of a data folder. A corrupted database raises an error instead."""

    taken_up: TakenUp
    in_use: bool
    """Whether another process has the folder open, in which case cleanup was skipped."""
    problems: tuple[FileProblem, ...]
    """The files that are missing or changed."""
    identity: Identity
    """The device that writes here, and whether it had to be replaced."""
    clock_behind: timedelta | None
    """How far the clock is behind the newest row, or None if it is not."""
    damaged: tuple[DamagedReading, ...]
    """The results that this check revoked."""
    reserve: bool
    """Whether the reserve file exists."""
    no_room: str
    """The reason why no capture can start, or empty if there is enough space."""

    @property
    def sentences(self) -> tuple[str, ...]:
        """The messages for the operator, which are empty if all is well."""
        taken = len(self.taken_up.captures)
        said = f"Photos recovered after a crash: {taken}."
        return (said, *self.beside_pictures) if taken else self.beside_pictures

    @property
    def beside_pictures(self) -> tuple[str, ...]:
        """The messages except the one about recovered captures."""
        return tuple(_sentences(self))


def startup_check(store: Store, clock: Clock = now) -> StartupReport:
    """Check the database and files, and clean up after a crash."""
    quick_check(store.database)
    with store.lock.alone() as alone:
        taken_up = _take_up(store) if alone else TakenUp()
    return StartupReport(
        taken_up=taken_up,
        in_use=not alone,
        problems=check_files(store.database, store.objects),
        damaged=leave_out_damaged(store),
        identity=store.identity,
        clock_behind=_clock_behind(store, clock),
        reserve=store.space.set_aside(),
        no_room=_no_room(store),
    )


def leave_out_damaged(store: Store) -> tuple[DamagedReading, ...]:
    """Find, revoke and return the corrupted results."""
    found = damaged_readings(store.database)
    # On a full disk, they are revoked later when they are read.
    with suppress(StorageFull):
        store.together(leave_out, store.database, store.identity.device, found)
    return found


def _take_up(store: Store) -> TakenUp:
    try:
        swept = sweep(store.folder.path)
        found, of_others = orphans(store), took_in_files(store.folder.path)
        intact = [path for path in found if store.objects.is_intact(path.name)]
        broken = [
            FileProblem(None, p.name, FileFault.CHANGED) for p in found if p not in set(intact)
        ]
        try:
            lost = intact or _let_go_without_row(store)
            rebuilt = rebuild(store, all_facts(store.objects)) if lost else ()
            left_over = set() if of_others else set(orphans(store))
            paired = adopt_pairs(store, (path for path in intact if path in left_over))
            left_over = set(orphans(store))
            loose = keep_loose(store, (path for path in intact if path in left_over))
        except StorageFull:
            # Progress so far is saved. The rest waits for the next start.
            return TakenUp(swept, broken=tuple(broken), left=len(orphans(store)) - len(broken))
    except OSError as error:
        raise storage_error(Path(error.filename or store.folder.path), error) from error
    return TakenUp(swept, rebuilt + paired, loose, tuple(broken), of_others=of_others)


def _let_go_without_row(store: Store) -> bool:
    """Return whether some offloaded images are unknown to the current database."""
    elsewhere = images_elsewhere(store.folder.path).keys()
    return bool(elsewhere) and not elsewhere <= named_files(store.database).keys()


def _no_room(store: Store) -> str:
    try:
        store.space.check()
    except StorageFull as full:
        return str(full)
    return ""


def _clock_behind(store: Store, clock: Clock) -> timedelta | None:
    newest = rows(store.database, "SELECT max(at_utc) AS at FROM entry")[0]["at"]
    behind = datetime.fromisoformat(newest) - clock().utc
    return behind if behind > CLOCK_TOLERANCE else None


def _sentences(report: StartupReport) -> Iterator[str]:
    taken_up = report.taken_up
    if taken_up.loose and taken_up.of_others:
        yield (
            f"Images without a record: {len(taken_up.loose)}. If they came from other"
            " devices, run `fieldcam sync --pull` or `fieldcam office ingest` to restore"
            " their records."
        )
    elif taken_up.loose:
        yield f"Images kept without the other half of their pair: {len(taken_up.loose)}."
    broken = [*taken_up.broken, *(p for p in report.problems if p.fault is FileFault.CHANGED)]
    if broken:
        yield f"Corrupted image files: {len(broken)} ({_of(broken)}). {TO_DO}"
    missing = [p for p in report.problems if p.fault is FileFault.MISSING]
    if missing:
        yield f"Missing image files: {len(missing)} ({_of(missing)}). {TO_DO}"
    if report.damaged:
        yield f"{damage_sentence(report.damaged)} Their photos will be analyzed again."
    if report.identity.copied:
        yield "This data folder came from another machine, so it has a new device ID here."
    if report.identity.lacks_rows:
        yield "Some synced records are missing here. Run `fieldcam sync --pull` to restore them."
    if taken_up.left:
        images = number_of(taken_up.left, "image")
        yield f"The disk is full. {images} left by a crash will be recovered once there is space."
    if report.clock_behind is not None:
        hours = report.clock_behind.total_seconds() / 3600
        yield f"The clock is {hours:.1f} h behind the newest photo. Set it before the walk."
    if report.in_use:
        yield "Another fieldcam process has this data folder open."
    if report.no_room:
        yield report.no_room
    elif not report.reserve:
        yield "The disk is nearly full."


def _of(problems: Sequence[FileProblem]) -> str:
    """List the first few captures that these files belong to."""
    owners = list(dict.fromkeys(problem.belongs_to for problem in problems))
    more = f" and {len(owners) - MAX_NAMED} more" if len(owners) > MAX_NAMED else ""
    return f"{', '.join(owners[:MAX_NAMED])}{more}"
