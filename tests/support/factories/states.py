"""Synthetic walk states for screen tests, and a stub walk that records commands."""

from dataclasses import replace
from datetime import UTC, date, datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Literal

import numpy as np

from fieldcam.formats.images_raw import encode_raw
from fieldcam.season.commands.checks import Pick
from fieldcam.season.commands.state import DisplayedCapture, WalkState
from fieldcam.season.commands.subject import CommandSubject, run_if_current
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.store import open_store
from fieldcam.tracking.tracks import View
from fieldcam.types import (
    AnalysisResult,
    DataKind,
    DetectionRef,
    EntryId,
    PixelFormat,
    Presence,
    ReasonCode,
    ScanState,
    Status,
    Stop,
    WalkRoute,
)
from fieldcam.types.aiming import Cue, Guide
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet, NextStep, ScanOutcome
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.workflows.walk.messages import Previewed
from support.factories.cues import seen, tag
from support.factories.results import encoded
from support.requests import RESTART, SHOOT, Command, Request, ask, do
from support.walks.live import make_walk_result
from support.walks.stored import SteppingClock, raw_pair

STATES = {
    11: ScanState.MEASURED,
    12: ScanState.TODO,
    21: ScanState.TODO,
    22: ScanState.SKIPPED,
}
ROUTE = WalkRoute(tuple(Stop(tag, f"{tag // 10}", state) for tag, state in STATES.items()))
LAST_VISIT = tuple(
    ListedFruitlet(n + 1, Presence.NOT_SEEN, before=Presence.SIZED, last_mm=8.0 + n)
    for n in range(5)
)
_FOLDER = TemporaryDirectory(prefix="fieldcam-states-")
DAY = date(2026, 5, 23)
with open_store(Path(_FOLDER.name), DataKind.SIMULATED, SteppingClock()) as _store:
    _block = _store.ensure_block(BlockCreated("North"))
    _visit = _store.ensure_visit(_block, DAY)
    _season = _store.load_season(_block)
    _raw = replace(raw_pair(simulated=True), taken_at=datetime(2026, 5, 23, tzinfo=UTC))
    _FILES = _store.save(_raw, _visit, tag_expected=12)
    _store.save_result(_FILES.key, encoded(make_walk_result(12)), 1.0)
    _CAPTURE = _store.load_capture(_FILES.key)
    _SEASON_WITH_CAPTURE = _store.load_season(_block)
SEASON = _season
"""Screens search this season for other days, and it has none."""
CAPTURE = _CAPTURE.id
"""The ID of the capture that these states show."""
AIM = WalkState(
    season=SEASON,
    day=DAY,
    tag_id=12,
    next_tag=21,
    shown=None,
    route=ROUTE,
    fruitlets=FruitletList(LAST_VISIT),
    is_at_tree=True,
    free_bytes=72_000_000_000,
)


def shown_with(
    folder: Path,
    result: AnalysisResult | None = None,
    failure: str = "",
    is_discarded: bool = False,
    struck: tuple[int, ...] = (),
    pixel_format: PixelFormat = PixelFormat.BAYER_RG8,
) -> DisplayedCapture:
    """Save a gray image of tag 12 and return it together with its result."""
    left = folder / "left.pgm"
    left.write_bytes(encode_raw(np.full((480, 640), 90, np.uint8)))
    exposure = replace(_FILES.exposure, pixel_format=pixel_format)
    files = replace(_FILES, left=left, right=left, exposure=exposure)
    capture = replace(
        _CAPTURE, is_discarded=is_discarded, result=_CAPTURE.result if result else None
    )
    view = View(CAPTURE, result, frozenset(struck)) if result else None
    return DisplayedCapture(capture, files, view, failure=failure)


def verdict(
    folder: Path, status: Status, code: ReasonCode | None = None, fruitlets: int = 5
) -> WalkState:
    """Build a state for tag 12 whose last photo has this verdict and sizes up to five fruitlets.

    The last visit had five. The list needs a check if any is missing, and is otherwise done.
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
            refs=(DetectionRef(CAPTURE, each.id),),
        )
        for row, each in zip(LAST_VISIT, result.target, strict=False)
    )
    step = NextStep.CONFIRM if fruitlets < len(LAST_VISIT) else NextStep.DONE
    rows = *sized, *LAST_VISIT[fruitlets:]
    listed = FruitletList(rows, step, 40, used=(CAPTURE,), outcome=ScanOutcome.MEASURED)
    shown = shown.with_list(listed)
    return replace(AIM, season=_SEASON_WITH_CAPTURE, shown=shown, fruitlets=listed)


def with_step(state: WalkState, step: NextStep) -> WalkState:
    return replace(state, fruitlets=replace(state.fruitlets, next_step=step))


def live_frame(guide: Guide = Guide.NOTHING, tag_id: int = 12) -> Previewed:
    """Return a gray frame of a camera that points at a tag."""
    return Previewed(np.full((360, 480), 90, np.uint8), Cue(seen(tag(tag_id)), guide=guide))


class StubWalk:
    """A stub walk that only records its requests."""

    is_responsive = True

    def __init__(self) -> None:
        self.asked: list[Request] = []
        self.subjects: list[CommandSubject] = []
        """The scans that the commands named."""
        self.preview: Literal["automatic", "manual"] | None = None
        """The kind of live preview that is running."""

    def do(self, command: Command, *args: Any, **kwargs: object) -> None:
        if command is run_if_current:
            self.subjects.append(args[0])
            command, args = args[1], args[2:]
        self.asked.append(do(command, *args, *kwargs.values()))

    def shoot(self) -> None:
        self.asked.append(SHOOT)

    def set_preview(
        self, is_on: bool, is_automatic: bool = True, interval_s: float | None = None
    ) -> None:
        self.preview = ("automatic" if is_automatic else "manual") if is_on else None

    def measure_at(
        self, capture: EntryId, at_px: PointPx | SpanPx, pick: Pick | None = None
    ) -> None:
        self.asked.append(ask("measure_at", capture, at_px, pick))

    def restart_analysis(self) -> None:
        self.asked.append(RESTART)

    def refresh(self) -> None:
        """Nothing was written."""

    def close(self) -> None:
        self.asked.append(ask("close"))


def with_season(state: WalkState, **changes: Any) -> WalkState:
    """Return a state whose season has another `folder` or `block`."""
    return replace(state, season=replace(state.season, **changes))


def in_folder(
    state: WalkState, path: Path | None = None, kind: DataKind | None = None
) -> WalkState:
    folder = state.season.folder
    return with_season(
        state, folder=replace(folder, path=path or folder.path, kind=kind or folder.kind)
    )
