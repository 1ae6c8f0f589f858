"""Reanalysis of stored captures with other networks or settings, and switching results.

New results are stored as inactive. A run can therefore be interrupted at any time, a block never
mixes two configurations, and expectations do not depend on the order of analysis. Activating the
new results carries the operator's annotations over by mask overlap.
"""

from collections.abc import Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import dataclass, replace

from fieldcam.analysis.batch.pool import Pool
from fieldcam.errors import AnalysisOff, FieldcamError, RemoteError, StorageError
from fieldcam.session.calibrating import OwnCalibration
from fieldcam.session.reading import keep_beside
from fieldcam.session.viewing import expected_at
from fieldcam.store.elsewhere import check_here
from fieldcam.store.queries.recipes import ReadPicture
from fieldcam.store.queries.resuming import saved_capture
from fieldcam.store.store import Store
from fieldcam.values import DataKind, SavedCapture

AHEAD = 2
"""The number of captures submitted per worker, so that none is idle."""
SILENCE_S = 600.0
"""A pool that returns no result for this long is considered dead."""


@dataclass(frozen=True, slots=True)
class Reread:
    """The outcome of reanalyzing one capture."""

    picture: ReadPicture
    """The capture, with its new result if there is one."""
    problem: str = ""


def read_beside(store: Store, pool: Pool, pictures: Sequence[ReadPicture]) -> Iterator[Reread]:
    """Reanalyze captures in parallel, yielding outcomes as they finish. Failures are skipped.

    Raises:
        StorageError: If results cannot be stored.
        RemoteError: If the pool is lost.
    """
    own = OwnCalibration(store) if store.folder.kind is DataKind.FIELD else None
    waiting: dict[Future[str], ReadPicture] = {}
    for picture in pictures:
        try:
            saved = _complete(store, own, picture)
            expected = expected_at(store.database, picture.visit, picture.tag_id)
            waiting[pool.submit(saved, expected)] = picture
        except FieldcamError as error:
            yield Reread(picture, str(error))
        if len(waiting) >= pool.size * AHEAD:
            yield from _first_done(store, pool, waiting)
    while waiting:
        yield from _first_done(store, pool, waiting)


def _complete(store: Store, own: OwnCalibration | None, picture: ReadPicture) -> SavedCapture:
    saved = saved_capture(store.database, picture.id)
    assert saved is not None  # It was just listed.
    check_here(saved.left, saved.right)
    completed = saved if own is None else own.completed(saved)
    if completed is None:
        assert own is not None
        raise StorageError(own.problem)
    return completed


def _first_done(
    store: Store, pool: Pool, waiting: dict[Future[str], ReadPicture]
) -> Iterator[Reread]:
    done, _ = wait(waiting, SILENCE_S, FIRST_COMPLETED)
    if not done:
        raise AnalysisOff(
            f"No result has arrived for {SILENCE_S / 60:.0f} minutes.",
            "The results so far are saved. Run the same command again.",
        )
    lost = None
    for each in done:
        picture = waiting.pop(each)
        try:
            reading = pool.outcome(each)
        except RemoteError as error:
            lost = error  # Store the other finished results first.
        except FieldcamError as error:
            yield Reread(picture, error.message)
        else:
            yield Reread(replace(picture, made=keep_beside(store, picture.id, reading)))
    if lost is not None:
        raise lost
