"""The check of a data folder at startup, and the messages about its findings."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

from fieldcam._util.atomic import to_storage_error
from fieldcam._util.text import format_count
from fieldcam.errors import StorageFullError
from fieldcam.store.captures import (
    CorruptResult,
    find_corrupt_results,
    format_corrupt_results,
    iter_sidecars,
    revoke_corrupt_results,
)
from fieldcam.store.connection import fetch_rows
from fieldcam.store.folder import read_offloaded_images
from fieldcam.store.journal import Clock, Identity
from fieldcam.store.recovery.integrity import (
    FileFault,
    FileProblem,
    check_files,
    get_referenced_files,
    quick_check,
)
from fieldcam.store.recovery.orphans import (
    adopt_pairs,
    find_orphans,
    has_pulled_files,
    rebuild_captures,
    register_loose_files,
    remove_temp_files,
)
from fieldcam.store.rows.base import now
from fieldcam.store.store import Store
from fieldcam.types import EntryId

CLOCK_TOLERANCE = timedelta(minutes=2)
MAX_NAMED = 5
RESTORE_HINT = "Restore them from a copy of this data folder. The measured sizes are kept."


@dataclass(frozen=True, slots=True)
class CrashCleanup:
    """The outcome of cleaning up after a crash."""

    temp_files: int = 0
    """The number of temporary files deleted."""
    captures: tuple[EntryId, ...] = ()
    """The captures created from orphaned pairs."""
    loose: tuple[str, ...] = ()
    """The orphaned single images."""
    corrupt: tuple[FileProblem, ...] = ()
    """The orphans that do not match their hash. They are left in place."""
    postponed: int = 0
    """The number of orphans postponed because the disk is full."""
    maybe_pulled: bool = False
    """Whether the loose images may have been pulled, so that a remote has their rows."""


@dataclass(frozen=True, slots=True)
class StartupReport:
    """The state of a data folder. A corrupted database raises an error instead."""

    cleanup: CrashCleanup
    in_use: bool
    """Whether another process has the folder open, in which case cleanup was skipped."""
    problems: tuple[FileProblem, ...]
    """The files that are missing or changed."""
    identity: Identity
    """The device that writes here, and whether it had to be replaced."""
    clock_behind: timedelta | None
    """How far the clock is behind the newest row, or None if it is not."""
    corrupt_results: tuple[CorruptResult, ...]
    """The results that this check revoked."""
    reserve: bool
    """Whether the reserve file exists."""
    space_error: str
    """The reason why no capture can start, or empty if there is enough space."""

    @property
    def messages(self) -> tuple[str, ...]:
        """The messages for the operator, which are empty if all is well."""
        taken = len(self.cleanup.captures)
        message = f"Photos recovered after a crash: {taken}."
        return (message, *self.other_messages) if taken else self.other_messages

    @property
    def other_messages(self) -> tuple[str, ...]:
        """The messages except the one about recovered captures."""
        return tuple(_iter_messages(self))


def run_startup_check(store: Store, clock: Clock = now) -> StartupReport:
    """Check the database and files, and clean up after a crash."""
    quick_check(store.database)
    with store.lock.try_exclusive() as acquired:
        cleanup = _clean_up(store) if acquired else CrashCleanup()
    return StartupReport(
        cleanup=cleanup,
        in_use=not acquired,
        problems=check_files(store.database, store.objects),
        corrupt_results=revoke_corrupt(store),
        identity=store.identity,
        clock_behind=_measure_clock_lag(store, clock),
        reserve=store.space.ensure_reserve(),
        space_error=_get_space_error(store),
    )


def revoke_corrupt(store: Store) -> tuple[CorruptResult, ...]:
    """Find, revoke and return the corrupted results."""
    found = find_corrupt_results(store.database)
    # On a full disk, they are revoked later when they are read.
    with suppress(StorageFullError):
        store.transact(revoke_corrupt_results, store.database, store.identity.key, found)
    return found


def _clean_up(store: Store) -> CrashCleanup:
    """Delete temporary files and register the unreferenced images that a crash left."""
    try:
        swept = remove_temp_files(store.folder.path)
        found, maybe_pulled = find_orphans(store), has_pulled_files(store.folder.path)
        intact = [path for path in found if store.objects.is_intact(path.name)]
        broken = [
            FileProblem(None, p.name, FileFault.CHANGED) for p in found if p not in set(intact)
        ]
        try:
            lost = intact or _has_unknown_offloaded(store)
            rebuilt = rebuild_captures(store, iter_sidecars(store.objects)) if lost else ()
            left_over = set() if maybe_pulled else set(find_orphans(store))
            paired = adopt_pairs(store, (path for path in intact if path in left_over))
            left_over = set(find_orphans(store))
            loose = register_loose_files(store, (path for path in intact if path in left_over))
        except StorageFullError:
            # Progress so far is saved. The rest waits for the next start.
            return CrashCleanup(
                swept, corrupt=tuple(broken), postponed=len(find_orphans(store)) - len(broken)
            )
    except OSError as error:
        raise to_storage_error(Path(error.filename or store.folder.path), error) from error
    return CrashCleanup(swept, rebuilt + paired, loose, tuple(broken), maybe_pulled=maybe_pulled)


def _has_unknown_offloaded(store: Store) -> bool:
    """Return whether some images moved to a remote have no row in the current database."""
    offloaded = read_offloaded_images(store.folder.path).keys()
    return bool(offloaded) and not offloaded <= get_referenced_files(store.database).keys()


def _get_space_error(store: Store) -> str:
    """Return the error message if the disk is too full for a capture, or else ""."""
    try:
        store.space.check()
    except StorageFullError as full:
        return str(full)
    return ""


def _measure_clock_lag(store: Store, clock: Clock) -> timedelta | None:
    """Return how far the clock is behind the newest row, or None if within tolerance."""
    newest = fetch_rows(store.database, "SELECT max(at_utc) AS at FROM entry")[0]["at"]
    behind = datetime.fromisoformat(newest) - clock().utc
    return behind if behind > CLOCK_TOLERANCE else None


def _iter_messages(report: StartupReport) -> Iterator[str]:
    """Yield a message for the operator about each finding of the startup check."""
    cleanup = report.cleanup
    if cleanup.loose and cleanup.maybe_pulled:
        yield (
            f"Images without a record: {len(cleanup.loose)}. If they came from other"
            " devices, run `fieldcam sync --pull` or `fieldcam office ingest` to restore"
            " their records."
        )
    elif cleanup.loose:
        yield f"Images kept without the other half of their pair: {len(cleanup.loose)}."
    broken = [*cleanup.corrupt, *(p for p in report.problems if p.fault is FileFault.CHANGED)]
    if broken:
        yield f"Corrupted image files: {len(broken)} ({_format_owners(broken)}). {RESTORE_HINT}"
    missing = [p for p in report.problems if p.fault is FileFault.MISSING]
    if missing:
        yield f"Missing image files: {len(missing)} ({_format_owners(missing)}). {RESTORE_HINT}"
    if report.corrupt_results:
        yield (
            f"{format_corrupt_results(report.corrupt_results)} Their photos will be analyzed again."
        )
    if report.identity.change is not None:
        yield report.identity.change.message
    if cleanup.postponed:
        images = format_count(cleanup.postponed, "image")
        yield f"The disk is full. {images} left by a crash will be recovered once there is space."
    if report.clock_behind is not None:
        hours = report.clock_behind.total_seconds() / 3600
        yield (
            f"The clock is {hours:.1f} h behind the time of the newest photo. Set the clock"
            " before the walk."
        )
    if report.in_use:
        yield "Another fieldcam process has this data folder open."
    if report.space_error:
        yield report.space_error
    elif not report.reserve:
        yield "The disk is nearly full."


def _format_owners(problems: Sequence[FileProblem]) -> str:
    """List the first few captures that these files belong to."""
    labels = list(dict.fromkeys(problem.belongs_to for problem in problems))
    more = f" and {len(labels) - MAX_NAMED} more" if len(labels) > MAX_NAMED else ""
    return f"{', '.join(labels[:MAX_NAMED])}{more}"
