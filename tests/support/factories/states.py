"""Synthetic walk states for screen tests, and a stub walk that records commands."""

from dataclasses import replace
from datetime import UTC, date, datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Literal

import numpy as np

from fieldcam.io.images_raw import encode_raw
from fieldcam.types import (
    Action,
    AnalysisResult,
    CaptureRecord,
    ClusterState,
    FruitletRef,
    FruitletSummary,
    PixelFormat,
    Presence,
    Progress,
    ReasonCode,
    ResultSummary,
    Status,
    Stop,
    WalkRoute,
)
from fieldcam.types.aiming import Cue, Guide
from fieldcam.types.commands import Command, Refresh, StartPreview, StopPreview
from fieldcam.types.events import Previewed
from fieldcam.types.scans import FruitletList, ListedFruitlet, NextStep
from fieldcam.types.state import DisplayedCapture, WalkState
from support.factories.cues import seen, tag
from support.walks.live import make_walk_result
from support.walks.stored import small_store

STATES = {
    11: ClusterState.ACCEPTED,
    12: ClusterState.TODO,
    21: ClusterState.RETAKE,
    22: ClusterState.SKIPPED,
}
ROUTE = WalkRoute(
    "block",
    "visit",
    tuple(
        Stop(tag, f"tree {tag // 10}", f"{tag // 10}", state, ()) for tag, state in STATES.items()
    ),
)
LAST_VISIT = tuple(
    ListedFruitlet(n + 1, Presence.NOT_SEEN, before=Presence.SIZED, last_mm=8.0 + n)
    for n in range(5)
)
_FOLDER = TemporaryDirectory(prefix="fieldcam-states-")
with small_store(Path(_FOLDER.name)):
    """Screens search this folder for other days, and it has none."""
AIM = WalkState(
    block="North",
    day=date(2026, 5, 23),
    simulated=True,
    tag_id=12,
    next_tag=21,
    progress=Progress(1, 2, 2, 2),
    shown=None,
    route=ROUTE,
    fruitlets=FruitletList(LAST_VISIT),
    folder=Path(_FOLDER.name),
    seconds_per_cluster=14.2,
    free_bytes=72_000_000_000,
)


def shown_with(
    folder: Path,
    result: AnalysisResult | None = None,
    failure: str = "",
    action: Action | None = None,
    struck: tuple[int, ...] = (),
    pixel_format: PixelFormat = PixelFormat.BAYER_RG8,
) -> DisplayedCapture:
    """Save a gray image of tag 12 and return it together with its result."""
    left = folder / "left.pgm"
    left.write_bytes(encode_raw(np.full((480, 640), 90, np.uint8)))
    record = CaptureRecord(
        id="capture",
        visit="visit",
        day=AIM.day,
        taken_at=datetime(2026, 5, 23, tzinfo=UTC),
        tag_id=12,
        tag_expected=12,
        view=1,
        retake_of=None,
        action=action,
        answer=None,
        left_file=left.name,
        right_file=left.name,
        pixel_format=pixel_format,
        result=None if result is None else _summary(result, struck),
        failure=failure,
        corrected=False,
        notes=(),
    )
    return DisplayedCapture(record, left, left, result)


def verdict(
    folder: Path, status: Status, code: ReasonCode | None = None, fruitlets: int = 5
) -> WalkState:
    """Build a state for tag 12 whose last photo has this verdict and sizes up to five fruitlets.

    The last visit had five. The scan asks about any that are missing, and is otherwise done.
    """
    result = make_walk_result(12, fruitlets, status, code)
    shown = shown_with(folder, result)
    if status is Status.RETAKE:
        return replace(AIM, shown=shown)
    sized = (
        replace(
            row,
            presence=Presence.SIZED,
            diameter_mm=each.diameter_mm,
            rate_mm_per_day=0.5,
            refs=(FruitletRef("reading", each.id),),
        )
        for row, each in zip(LAST_VISIT, result.target, strict=False)
    )
    step = NextStep.CONFIRM if fruitlets < len(LAST_VISIT) else NextStep.DONE
    listed = FruitletList((*sized, *LAST_VISIT[fruitlets:]), step, 40, used=("reading",))
    return replace(AIM, shown=shown.with_numbers(listed.numbers), fruitlets=listed)


def with_step(state: WalkState, step: NextStep) -> WalkState:
    return replace(state, fruitlets=replace(state.fruitlets, next_step=step))


def live_frame(guide: Guide = Guide.NOTHING, tag_id: int = 12) -> Previewed:
    """Return a gray frame of a camera that points at a tag."""
    return Previewed(np.full((360, 480), 90, np.uint8), Cue(seen(tag(tag_id)), guide=guide))


def _summary(result: AnalysisResult, struck: tuple[int, ...]) -> ResultSummary:
    fruitlets = tuple(
        FruitletSummary(f.id, f.in_target, f.id not in struck, f.diameter_mm, (), f.sd_mm)
        for f in result.fruitlets
    )
    living = sum(each.in_target and each.living for each in fruitlets)
    codes = tuple(reason.code for reason in result.verdict.reasons)
    tag_id = None if result.tag is None else result.tag.id
    return ResultSummary("reading", result.verdict.status, codes, tag_id, living, fruitlets, "0.0")


class StubWalk:
    """A stub walk that only records its commands."""

    def __init__(self) -> None:
        self.asked: list[Command | Literal["close"]] = []
        self.preview: StartPreview | None = None
        """The command that started the live preview, if that is running."""

    def submit(self, command: Command) -> None:
        match command:
            case StartPreview():
                self.preview = command
            case StopPreview():
                self.preview = None
            case Refresh():
                """Nothing was written."""
            case _:
                self.asked.append(command)

    is_responsive = True

    def close(self) -> None:
        self.asked.append("close")
