"""A stereo camera in a moving hand, on a simulated clock, which a walk can use as its camera.

The clock advances by the times that `make bench` measured, however long a frame takes to render.
Previews are small, and a full pair is rendered only when the walk orders a photo.
"""

import math
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import Self

import numpy as np

from export.simulator.cameras import CameraPreset
from export.simulator.capture import FIRST_DAY, SERIALS, Stance, make_raw_pair, switch_to_daylight
from export.simulator.passes import LOOP_S, SimulatedPass
from export.simulator.plan import BlockPlan
from export.simulator.truth import Truth
from export.simulator.wind import draw_wind
from fieldcam.camera.recording import IDLE_S
from fieldcam.camera.uvc.devices import PREVIEW_DOWNSAMPLE
from fieldcam.types import Preview, RawPair
from fieldcam.types.aiming import PREVIEW_INTERVAL_S
from fieldcam.types.fruitlet_lists import PASS_VIEWS

REACTION_S = 0.4
"""The time from the first photo until the hand moves, in which it is saved and the tone sounds."""
PATIENCE_S = 6.0
"""An operator who has heard no tone by then gives up on that direction."""
RETRY_DEG = 15.0
"""How far to the side of the first attempt the second one starts."""


@dataclass(frozen=True, slots=True)
class StreamModel:
    """How a kind of camera delivers its frames to a walk on two cores."""

    previews_per_s: float
    gap_s: float
    """The longest time between two previews, which occurs once in a loop."""
    photo_delay_s: float
    """The time from a preview to the exposure of the photo that it leads to."""
    preview_exposure_s: float
    photo_exposure_s: float
    readout_s: float
    downsample: int
    size_px: tuple[int, int]

    @property
    def photo_pause_s(self) -> float:
        """How much a photo delays the next preview, so that a loop has the measured rate."""
        usual_s = (self.previews_per_s * LOOP_S - 1) * PREVIEW_INTERVAL_S
        return max(LOOP_S - usual_s - self.gap_s, 0.0) / (PASS_VIEWS - 1)


STREAMS = {
    CameraPreset.FLASH_RIG: StreamModel(
        previews_per_s=7.4,
        gap_s=0.35,
        photo_delay_s=0.2,
        preview_exposure_s=0.008,
        photo_exposure_s=0.0,
        readout_s=0.0,
        downsample=2,
        size_px=(1440, 1080),
    ),
    CameraPreset.ZED_MINI: StreamModel(
        previews_per_s=7.6,
        gap_s=0.35,
        photo_delay_s=0.0,
        preview_exposure_s=0.004,
        photo_exposure_s=0.004,
        readout_s=1 / 30,
        downsample=PREVIEW_DOWNSAMPLE,
        size_px=(1920, 1080),
    ),
}
"""The rates and gaps are from a slow run of the benchmark.

The rig's delay and its preview's exposure are estimates. A ZED's 1080p is a crop of its 2K.
"""


class HandHeldCamera:
    """One attempt to circle a cluster. The hand aims until `start_loop` is called."""

    notes: tuple[str, ...] = ()

    def __init__(
        self, block: BlockPlan, index: int, day: int, attempt: int, is_windy: bool
    ) -> None:
        """Approach a cluster of a block whose camera is one of `STREAMS`. Attempts count from 0."""
        self._stream = STREAMS[block.camera]
        self._has_flash = block.camera is CameraPreset.FLASH_RIG
        self._index = index
        self._day = day
        self._attempt = attempt
        rng = np.random.default_rng([block.clusters[index].seed, 15, day, attempt])
        stance = Stance.draw(block, index, day)
        stance = replace(stance, approach_deg=stance.approach_deg + attempt * RETRY_DEG)
        planned = SimulatedPass.plan(block, index, day, stance)

        full = planned.calibration
        width_px, height_px = self._stream.size_px
        self.calibration = replace(
            full,
            width_px=width_px,
            height_px=height_px,
            cx_px=full.cx_px - (full.width_px - width_px) / 2,
            cy_px=full.cy_px - (full.height_px - height_px) / 2,
        )
        self.serials = SERIALS if self._has_flash else (SERIALS[0], SERIALS[0])
        self.filmed = replace(
            planned,
            calibration=self.calibration,
            path_deg=planned.path_deg * (int(rng.choice((-1, 1))), 1),
            phases_rad=rng.uniform(0, 2 * np.pi, planned.phases_rad.shape).astype(np.float32),
            start_s=math.inf,
            wind=draw_wind(rng, planned.scene) if is_windy else None,
            readout_s=self._stream.readout_s,
        )
        self._preview_shot = planned.shot
        if self._has_flash:
            self._preview_shot = switch_to_daylight(planned.shot, rng)
        self._gap_after_s = rng.uniform(0, LOOP_S)
        """When the longest gap begins, from the start of the loop. Afterward, it is infinity."""
        self._time_s = 0.0
        self._end_s = PATIENCE_S
        self._photo_count = 0
        self.last_truth: Truth | None = None
        """The ground truth of the latest photo."""
        self.on_end: Callable[[], None] = lambda: None
        """Is called in place of each preview after the last."""

    def start_loop(self) -> None:
        """Have the hand circle once and turn away, unless it is doing so already."""
        if math.isinf(self.filmed.start_s):
            self.filmed = replace(self.filmed, start_s=self._time_s + REACTION_S)
            self._end_s = self.filmed.end_s

    def preview(self, deadline_s: float) -> Preview | None:
        """Advance the clock and render the next preview, or return None after the last."""
        stream = self._stream
        if self._time_s - self.filmed.start_s >= self._gap_after_s:
            self._gap_after_s = math.inf
            self._time_s += stream.gap_s
        else:
            self._time_s += PREVIEW_INTERVAL_S
        if self._time_s > self._end_s:
            self.on_end()
            time.sleep(IDLE_S)
            return None
        small = replace(self.filmed, shot=self._preview_shot).subsample(stream.downsample)
        image = small.render_left(self._time_s, stream.preview_exposure_s)
        flash_ready = True if self._has_flash else None
        return Preview(image, stream.downsample, flash_ready, stream.size_px, self._time_s)

    def capture(self, deadline_s: float, at_s: float | None = None) -> RawPair:
        """Render the pair that the last preview leads to."""
        time_s = self._time_s + self._stream.photo_delay_s
        images, self.last_truth = self.filmed.render_pair(time_s, self._stream.photo_exposure_s)
        self._time_s += self._stream.photo_pause_s
        self._photo_count += 1
        taken_at = FIRST_DAY + timedelta(days=self._day, minutes=self._attempt, seconds=time_s)
        raw = make_raw_pair(images, self._day, self._index, self._photo_count)
        return replace(raw, taken_at=taken_at, right_serial=self.serials[1], time_s=time_s)

    def check_connected(self) -> None:
        """Do nothing, because it has no cable."""

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        """Do nothing, because it has no shutter button."""

    def close(self) -> None:
        """End the previews."""
        self._end_s = self._time_s

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
