"""The snapshot of a walk that the screens show."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import date, datetime
from enum import StrEnum
from pathlib import Path
from typing import Self

from fieldcam.errors import CorruptResultError, StorageError
from fieldcam.season.commands.questions import Question
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.tracking.tracks import View
from fieldcam.types import (
    AnalysisResult,
    Detection,
    EntryId,
    SavedCapture,
    ScanState,
    WalkRoute,
)
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.types.state import AnalysisStatus, CameraState
from fieldcam.vision.calibration.history import find_current_calibration


class Stage(StrEnum):
    """The analysis progress of a saved capture."""

    ANALYZING = "analyzing"
    ANALYZED = "read"
    FAILED = "failed"
    """The analysis failed. The capture is kept."""


@dataclass(frozen=True, slots=True, eq=False)
class DisplayedCapture:
    """A capture as a screen draws it, with the numbers that its scan's list gives."""

    capture: Capture
    files: SavedCapture
    """Its calibration is None if the images need no rectifying."""
    view: View | None = None
    """None until it has a readable result."""
    numbers: Mapping[int, int] = field(default_factory=dict)
    """The fruitlet's number by the detection's ID."""
    failure: str = ""
    """Why it has no view, if its analysis failed or its result is unreadable."""
    reanalyzing: bool = False
    """Whether the capture is being analyzed again, regardless of the earlier outcome."""

    @classmethod
    def load(cls, season: StoredSeason, capture: Capture) -> Self:
        """Load a capture's result and fruitlet numbers. Tracking its cluster can make this slow.

        A capture that was taken before the camera was calibrated is drawn with the current
        calibration. An unreadable result is not raised, but described in `failure`.
        """
        files = season.locate_files(capture)
        view = None
        failure = capture.failure
        needs_rectifying = not (season.is_simulated or capture.taken.is_phone)
        if files.calibration is None and needs_rectifying:
            with suppress(StorageError):  # The walk reports unreadable calibrations itself.
                files = replace(files, calibration=find_current_calibration(season.folder.path))
        try:
            view = season.load_view(capture) if capture.result else None
        except CorruptResultError as error:
            failure = error.message
        shown = cls(capture, files, view, failure=failure)
        if view is None:
            return shown
        return shown.with_list(season.load_list(capture.tag_id, capture.day))

    def with_list(self, listed: FruitletList) -> Self:
        """Return a copy whose detections have the fruitlet numbers that `listed` gives them.

        The list may be of the capture's day or a later one, since it covers earlier detections too.
        """
        numbers = {ref.detection: n for ref, n in listed.numbers.items() if ref.view == self.id}
        return replace(self, numbers=numbers)

    @property
    def id(self) -> EntryId:
        """The capture's ID."""
        return self.capture.id

    @property
    def result(self) -> AnalysisResult | None:
        """The result, with the operator's outlines."""
        return None if self.view is None else self.view.result

    @property
    def stage(self) -> Stage:
        """The analysis stage. A failed capture that is being retried counts as analyzing."""
        if self.view is not None:
            return Stage.ANALYZED
        return Stage.FAILED if self.failure and not self.reanalyzing else Stage.ANALYZING

    @property
    def target(self) -> list[Detection]:
        """The detections that belong to the tagged cluster, or none before the analysis.

        These are the detections that have a fruitlet number. If none has, they are the cluster that
        the analysis of this photo alone chose.
        """
        if self.view is None:
            return []
        numbered = [fruitlet for fruitlet in self.view.fruitlets if fruitlet.id in self.numbers]
        return numbered or self.view.target


@dataclass(frozen=True, slots=True, eq=False)
class WalkState:
    """The state of a walk through one block on one day."""

    season: StoredSeason
    """All that is known about the block. It is the same object until an event is stored."""
    day: date
    tag_id: int | None
    """The current cluster. None if all clusters are done or a new one is to be learned."""
    next_tag: int | None
    """The cluster after the current one."""
    shown: DisplayedCapture | None
    route: WalkRoute
    fruitlets: FruitletList = field(default_factory=FruitletList)
    """The current cluster's fruitlet list and the next step of its scan."""
    is_at_tree: bool = False
    """Whether the camera shows that the operator stands in front of the current cluster."""
    tree: str = ""
    """The label of the current tree, or empty if it is unknown."""
    learning: bool = False
    """Whether the next capture's tag is added to this tree's route."""
    warnings: tuple[str, ...] = ()
    """Warnings about the capture's tag."""
    free_bytes: int = 0
    space_warning: str = ""
    """A warning if the rest of the route will not fit on the disk."""
    waiting: int = 0
    """The number of this visit's captures that are waiting for analysis."""
    failed: int = 0
    """The number of captures whose analysis failed. The operator can retry them."""
    camera: CameraState = CameraState.READY
    camera_error: str = ""
    """The camera's error message if the connection is lost."""
    has_other_visit: bool = False
    """Whether the block was measured on another day too."""
    camera_notes: tuple[str, ...] = ()
    """Nonfatal warnings from opening the camera."""
    uncalibrated: str = ""
    """The reason why captures are saved but not analyzed. Empty if they are analyzed."""
    analysis: AnalysisStatus = field(default_factory=AnalysisStatus)
    unreadable: tuple[EntryId, ...] = ()
    """The current cluster's captures whose result is missing or corrupted."""
    question: Question | None = None
    """What the operator must answer before the walk files anything else."""
    left_elsewhere: int = 0
    """The clusters that are still to do in today's other blocks."""
    finish_at: datetime | None = None
    """The local time at which `clusters_left` will be done at the present pace, if known."""

    @property
    def clusters_left(self) -> int:
        """The known clusters that are still to do in today's blocks."""
        return self.route.left + self.left_elsewhere

    @property
    def block(self) -> str:
        """The block's name."""
        return self.season.block.name

    @property
    def simulated(self) -> bool:
        """Whether the captures are rendered."""
        return self.season.is_simulated

    @property
    def folder(self) -> Path:
        """The data folder."""
        return self.season.folder.path

    @property
    def scan_state(self) -> ScanState:
        """The state of the current cluster's scan, which is TODO if that is not on the route."""
        return self.route.get_state(self.tag_id)

    @property
    def due_tag(self) -> int | None:
        """The current cluster if it is due, or else an open retake or the next one, if any."""
        if self.tag_id is not None and self.scan_state.is_due:
            return self.tag_id
        return next(iter(self.route.retakes), self.next_tag)
