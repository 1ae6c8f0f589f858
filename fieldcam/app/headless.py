"""Walks of the simulated orchard: the shared setup, and a walk without a screen."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from queue import SimpleQueue
from typing import TYPE_CHECKING

from fieldcam.app.rendered import (
    BESIDE_RENDERING,
    OPERATOR,
    RENDER_DEADLINE_S,
    kept_row,
    untagged_row,
)
from fieldcam.app.rig import Rig
from fieldcam.camera.simulated import SimulatedCamera, SimulatedVisit, row_of_block
from fieldcam.session.calibrating import keep_known
from fieldcam.session.live import LiveWalk
from fieldcam.store.queries.lookups import row_of
from fieldcam.store.readings import stored_reading
from fieldcam.store.store import Store
from fieldcam.values import ClusterReading, EntryId, Status, is_untagged
from fieldcam.values.commands import AcceptPicture, GoTo, RestartAnalysis, Shoot, SkipCluster
from fieldcam.values.events import (
    AnalysisTrouble,
    CameraTrouble,
    Changed,
    Damaged,
    Doubted,
    LiveEvent,
    Saved,
    StorageTrouble,
    TaskFailed,
    VerdictReady,
    WalkCrashed,
)
from fieldcam.values.status import AnalysisState, Setup

if TYPE_CHECKING:
    from fieldcam.simulator import BlockPlan
    from fieldcam.simulator.truth import Truth

Say = Callable[[str], None]


@dataclass(frozen=True, slots=True, eq=False)
class RowPicture:
    """A simulated capture with its ground truth."""

    day: int
    truth: Truth

    @property
    def words(self) -> str:
        """The tag and day, for messages."""
        return f"Tag {self.truth.tag_id}, day {self.day}"


@dataclass(frozen=True, slots=True, eq=False)
class RowReading:
    """The result of a simulated capture."""

    picture: RowPicture
    reading: ClusterReading
    duration_ms: float
    """The time from saving the capture to having the result."""


def walk_row(
    store: Store,
    block: BlockPlan,
    days: Sequence[int],
    networks: Path,
    say: Say,
    without_tags: bool = False,
) -> Iterator[RowReading]:
    """Capture each cluster once per day and yield the results. Problems go to `report`.

    `networks` is the data folder that may hold custom networks. `without_tags` ignores the tags.
    Camera and storage errors are raised, because nothing more can be saved.
    """
    store.sign_in(OPERATOR)
    row = row_of_block(block)
    if without_tags:
        kept = untagged_row(store, block.seed, len(row.tag_ids))
    else:
        kept = kept_row(store, block.seed, row, "without a screen")
    calibration, setup = keep_known(store, row.calibration), Setup(row.calibration, data=networks)
    unread: dict[EntryId, RowPicture] = {}

    def rig(camera: SimulatedCamera) -> Rig:
        return Rig(lambda: camera, setup, BESIDE_RENDERING, RENDER_DEADLINE_S, calibration)

    for day in days:
        visit = store.visit(kept, row.first_day + timedelta(days=day))
        pictures = [SimulatedVisit(index, day) for index in range(len(row.tag_ids))]
        heard: SimpleQueue[LiveEvent] = SimpleQueue()
        with (
            SimulatedCamera(block, pictures) as camera,
            closing(rig(camera).walk(store, visit, heard.put)) as walk,
        ):
            walked = _Day(store, day, camera, walk, heard, unread, say)
            for tag_id in row.tag_ids:
                yield from walked.take(None if without_tags else tag_id)
            if day == days[-1]:
                yield from walked.read_again()


@dataclass(slots=True)
class _Day:
    """A scripted operator for one day's walk."""

    store: Store
    day: int
    camera: SimulatedCamera
    walk: LiveWalk
    heard: SimpleQueue[LiveEvent]
    unread: dict[EntryId, RowPicture]
    """The unanalyzed captures of this day and earlier ones."""
    say: Say
    off: bool = False
    """Whether the worker has stopped permanently."""
    _awaited: set[EntryId] = field(default_factory=set)
    """The captures whose outcome is needed before continuing."""

    def take(self, tag_id: int | None) -> Iterator[RowReading]:
        """Capture a cluster even if it is done, or the next untagged one for None."""
        if tag_id is not None:
            self.walk.do(GoTo(tag_id))
        self.walk.do(Shoot())
        saved = False
        while not saved or self._awaited:
            event = self.heard.get()
            saved = saved or isinstance(event, Saved)
            yield from self._hear(event, " It will be retried at the end.")

    def read_again(self) -> Iterator[RowReading]:
        """Retry the failed captures once, since the machine may have been busy."""
        if self.off or not self.unread:
            return
        self._awaited = set(self.unread)
        self.walk.do(RestartAnalysis())
        while self._awaited:
            yield from self._hear(self.heard.get())

    def _hear(self, event: LiveEvent, then: str = "") -> Iterator[RowReading]:
        match event:
            case (
                CameraTrouble(error)
                | StorageTrouble(error)
                | TaskFailed(error)
                | WalkCrashed(error)
            ):
                raise error
            case Doubted():
                event.insist()
            case Damaged(sentence):
                self.say(sentence)
            case Saved():
                picture = RowPicture(self.day, self.camera.last.truth)
                self.unread[event.capture.key] = picture
                self._awaited.add(event.capture.key)
            case VerdictReady():
                yield from self._read(event)
            case AnalysisTrouble(capture, _, error) if capture.key in self.unread:
                self._awaited.discard(capture.key)
                self.say(f"{self.unread[capture.key].words}: {error}{then}")
            case Changed(state) if state.analysis.state is AnalysisState.STOPPED:
                self._stop_waiting(state.analysis.last_error)

    def _read(self, event: VerdictReady) -> Iterator[RowReading]:
        """Yield a capture's result, and accept it if the verdict is ACCEPT."""
        key = event.capture.key
        self._awaited.discard(key)
        picture = self.unread.pop(key, None)
        if picture is None:
            return  # It is from an earlier, interrupted walk.
        if event.verdict.status is Status.ACCEPT:
            self.walk.do(AcceptPicture(key))
        elif is_untagged(event.tag_id or 0):
            self.walk.do(SkipCluster())  # Otherwise the next capture would replace it.
        found = row_of(self.store.database, "current_capture", key)["result"]
        reading = stored_reading(self.store.database, found)
        yield RowReading(picture, reading, event.duration_ms)

    def _stop_waiting(self, sentence: str) -> None:
        for key in self._awaited:
            self.off = True
            self.say(f"{self.unread[key].words}: {sentence}")
        self._awaited.clear()
