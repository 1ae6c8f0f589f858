"""A stereo rig of USB3 Vision cameras: its captures and previews."""

import logging
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Executor, Future, ThreadPoolExecutor, wait
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import datetime
from threading import Event
from typing import Self

import numpy as np

from fieldcam.camera.interface import MAX_PHOTO_DELAY_S, StreamStatus
from fieldcam.camera.rig.cameras import RigCamera
from fieldcam.camera.rig.features import REFUSALS
from fieldcam.camera.rig.lighting import LightingSwitch
from fieldcam.camera.rig.monitors import IdleTimer, ShutterWatch, is_line_high
from fieldcam.camera.rig.opening import OpenRig
from fieldcam.camera.rig.pairing import FramePair, Side, SideFrame, to_raw_pair
from fieldcam.camera.rig.settings import SOFTWARE
from fieldcam.errors import (
    CameraPowerError,
    CameraUnpluggedError,
    CaptureTimeoutError,
    DeviceError,
    FlashError,
    IncompleteFrameError,
    LatePhotoError,
)
from fieldcam.types import Calibration, ImageU8, PixelFormat, Preview, RawPair
from fieldcam.types.images import BAYER_CELLS

Received = list[SideFrame]
PREVIEW_WIDTH_PX = 720
"""The maximum preview width. A tag at 60 cm is then still about 40 px wide."""
UNLIT_LEVEL = 12.0
"""The mean gray level below which an image may not have been lit by the flash."""
FLASH_GAIN = 1.5
"""An image this many times brighter than daylight alone was lit by the flash."""
UNLIT_RATIO = 3.0
"""Two images that the same flash has lit differ by less in their mean gray levels."""
PREVIEW_TARGET_LEVEL = 90.0
"""The target mean gray level of previews."""
MAX_PREVIEW_US, MIN_PREVIEW_US = 50_000.0, 20.0
_MAX_STEP = 8.0
_STRIDE = 8
POWER_LOST_S = 0.25
"""A camera that disconnects within this time after its flash and exposure probably lost power.

The margin allows `SLICE_S` for the other camera to give up, plus delays on a busy machine.
"""
MAX_CAMERAS = 2
MAX_PREVIEW_TIMEOUTS = 2
"""This many previews in a row may time out before the camera counts as lost."""
log = logging.getLogger(__name__)


def acquire_frames(
    rig: OpenRig, cameras: Sequence[RigCamera], pool: Executor, deadline_s: float
) -> list[Received]:
    """Trigger, or wait for the trigger line, and return the frames of some of a rig's cameras.

    No thread is still reading a stream when this returns. It raises IncompleteFrameError,
    CaptureTimeoutError after `deadline_s`, CameraUnpluggedError or any other stream error.
    """
    by_line = rig.settings.trigger != SOFTWARE
    if not by_line:
        # With a line trigger, a frame that has already arrived is the wanted one.
        list(pool.map(RigCamera.clear, cameras))
    ends_s = time.monotonic() + deadline_s
    canceled = Event()
    fired_ns = None if by_line else time.monotonic_ns()

    def receive(camera: RigCamera) -> Received:
        try:
            return camera.receive(rig.pairing.blocks, fired_ns, ends_s, canceled)
        except CaptureTimeoutError:
            raise
        except DeviceError:
            canceled.set()
            raise

    waiting = [pool.submit(receive, camera) for camera in cameras]
    try:
        if not by_line:
            rig.leader.fire()
        wait(waiting)
    finally:
        canceled.set()
        wait(waiting)
    return _collect_frames(waiting)


def acquire_pair(rig: OpenRig, pool: Executor, deadline_s: float) -> FramePair:
    """Return both images of one exposure, or raise as `acquire_frames` does."""
    pair = rig.pairing.pair(acquire_frames(rig, rig.cameras, pool, deadline_s))
    if pair is None:
        raise IncompleteFrameError(
            "The left and right images are from different flashes.", "Retake the photo."
        )
    return pair


def _collect_frames(waiting: Sequence[Future[Received]]) -> list[Received]:
    """Return each camera's frames, or raise the most informative error."""
    errors = [error for future in waiting if (error := future.exception()) is not None]
    if not errors:
        return [future.result() for future in waiting]
    worst = min(errors, key=_rank_error)
    if isinstance(worst, CaptureTimeoutError) and len(errors) < len(waiting):
        silent = next(
            camera
            for camera, future in zip(Side, waiting, strict=True)
            if future.exception() is worst
        )
        raise CaptureTimeoutError(
            f"The {silent} camera did not send an image in time.",
            "Check its cable, the sync wire, and `sync_line` and `follower_line` in camera.toml.",
        ) from worst
    raise worst


def _rank_error(error: BaseException) -> int:
    """Return a sort key: 0 for a disconnection, 2 for a timeout and 1 for other errors.

    Lower is more informative: a disconnection explains all other errors, and a timeout explains
    none.
    """
    if isinstance(error, CameraUnpluggedError):
        return 0
    return 2 if isinstance(error, CaptureTimeoutError) else 1


def measure_brightness(image: ImageU8) -> float:
    """Return the mean gray level, 0 to 255, of a raw (H, W) or (H, W, 3) image."""
    # Sample whole Bayer cells.
    height, width = (length - length % _STRIDE for length in image.shape[:2])
    cells = image[:height, :width].reshape(height // 2, 2, width // 2, -1)
    return float(cells[:: _STRIDE // 2, :, :: _STRIDE // 2].mean())


def has_flash(mean: float, ambient: float | None) -> bool:
    """Return whether an image with this mean brightness was lit by the flash.

    `ambient` is the brightness expected from daylight alone, if known. Only a nearly black image
    counts as unlit, because rejecting a usable capture costs more than passing on a dark one for
    the verdict to reject.
    """
    return mean >= UNLIT_LEVEL or (ambient is not None and mean > FLASH_GAIN * ambient + 1)


def next_exposure_us(exposure_us: float, mean: float) -> float:
    """Return the next preview exposure time, given the last one and its mean brightness.

    The exposure moves toward `PREVIEW_TARGET_LEVEL` in limited steps, and is unchanged if it is
    already close.
    """
    change = min(max(PREVIEW_TARGET_LEVEL / max(mean, 1.0), 1 / _MAX_STEP), _MAX_STEP)
    if 0.7 < change < 1.4:
        return exposure_us
    return min(max(exposure_us * change, MIN_PREVIEW_US), MAX_PREVIEW_US)


def make_preview_image(image: ImageU8, pixel_format: PixelFormat) -> tuple[ImageU8, int]:
    """Return an (h, w) grayscale or (h, w, 3) RGB preview and its downsampling factor."""
    # Skip whole Bayer cells to preserve the colors.
    step = 2 * max(1, -(-image.shape[1] // (2 * PREVIEW_WIDTH_PX)))
    cells = BAYER_CELLS.get(pixel_format)
    if cells is None:
        return np.ascontiguousarray(image[::step, ::step]), step
    height, width = (length - length % step for length in image.shape)
    whole = image[:height, :width]
    red, green, other, blue = (whole[row::step, column::step] for row, column in cells)
    mean_green = (green.astype(np.uint16) + other) // 2
    return np.stack([red, mean_green.astype(np.uint8), blue], axis=-1), step


@dataclass(slots=True)
class _PreviewState:
    """The exposure state learned from previews."""

    exposure_us: float
    per_us: float | None = None
    """The mean gray level that daylight gives per microsecond of exposure."""
    possible: bool = True
    missed: int = 0
    """The number of previews in a row that timed out."""


class UsbStereoRig:
    """A `StereoCamera` that releases its cameras when idle and reopens them on demand."""

    def __init__(self, open_cameras: Callable[[], OpenRig]) -> None:
        """Open the cameras, raising the same errors as `open_rig`."""
        self._open_cameras = open_cameras
        self._lock = threading.RLock()
        self._rig: OpenRig | None = open_cameras()
        self.serials = self._rig.serials
        self.notes = self._rig.notes
        settings = self._rig.settings
        self._settings = settings
        self._aiming = _PreviewState(settings.preview_us)
        self._streaming = False
        self._lighting = LightingSwitch(self._rig)
        self._flashed_s = float("-inf")
        self._triggers = 0
        self._delivered = 0
        self._refused = Counter[str]()
        self._watch: ShutterWatch | None = None
        self._pool = ThreadPoolExecutor(MAX_CAMERAS, thread_name_prefix="camera")
        self._thread_errors: list[Exception] = []
        self._idle_timer = IdleTimer(
            settings.rest_after_s, self._go_idle, self._thread_errors.append
        )
        self._log_condition("opened")

    @property
    def calibration(self) -> Calibration | None:
        """None, because USB3 Vision cameras store no stereo calibration."""
        return None

    def capture(self, deadline_s: float, at_s: float | None = None) -> RawPair:
        """Fire the flash and return the pair, as described in `StereoCamera`.

        This can also raise IncompleteFrameError, FlashError and CameraPowerError.
        """
        with self._lock:
            rig = self._wake()
            self._lighting.use_flash()
            charging_s = self._flashed_s + self._settings.flash_pause_s - time.monotonic()
            time.sleep(max(0.0, min(charging_s, deadline_s)))
            if at_s is not None and time.monotonic() - at_s > MAX_PHOTO_DELAY_S:
                raise LatePhotoError
            taken_at = datetime.now().astimezone()
            with self._exposing(rig):
                # A rig that loses power from its flash disconnects before it acknowledges.
                rig.leader.ping()
                pair = acquire_pair(rig, self._pool, deadline_s)
            self._check_flash(pair)
            self._triggers += 1
            raw = to_raw_pair(pair, taken_at, self.serials, self._triggers)
            return replace(raw, time_s=_get_time_s(rig, pair.left))

    def preview(self, deadline_s: float) -> Preview | None:
        """Return a preview, or None if the flash cannot be disabled or a line is the trigger."""
        self._raise_thread_error()
        with self._lock:
            rig = self._wake()
            if self._settings.trigger != SOFTWARE or not self._aiming.possible:
                return None
            try:
                self._lighting.use_daylight(self._aiming.exposure_us)
            except REFUSALS as error:
                log.warning("no preview: %s", error.message)
                self._aiming.possible = False
                return None
            if (frame := self._acquire_left(rig, deadline_s)) is None:
                return None
            self._adjust_preview_exposure(frame)
            small, step = make_preview_image(frame.image, frame.pixel_format)
            height, width = frame.image.shape[:2]
            is_ready = self._flash_is_ready(rig)
            return Preview(small, step, is_ready, (width, height), _get_time_s(rig, frame))

    def read_status(self) -> StreamStatus:
        """Return the counts of exposures, and each camera's settings and condition."""
        with self._lock:
            rig = self._wake()
            details = {
                "leader": rig.leader.serial,
                "preview exposure": f"{self._aiming.exposure_us:.0f} us",
            }
            for camera in rig.cameras:
                details[camera.serial] = camera.condition()
                for label, value in camera.applied.items():
                    details[f"{camera.serial} {label}"] = str(value)
            checked = self._delivered + self._refused.total()
            return StreamStatus(self._delivered, checked, dict(self._refused), details)

    def check_connected(self) -> None:
        """Check that the cameras respond, unless they were released while idle."""
        self._raise_thread_error()
        with self._lock:
            if self._rig is not None:
                for camera in self._rig.cameras:
                    camera.ping()

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        """Register a callback for the shutter button, if the settings name its line."""
        if not self._settings.shutter_line:
            return
        self._stop_watching()
        with self._lock:
            leader = self._wake().leader
            self._watch = ShutterWatch(
                leader, self._settings.shutter_line, self._lock, pressed, self._thread_errors.append
            )

    def close(self) -> None:
        """Stop the background threads and release the cameras."""
        self._idle_timer.close()
        self._stop_watching()
        with self._lock:
            if self._rig is not None:
                self._log_condition("closed")
                self._rig.close()
                self._rig = None
        self._pool.shutdown()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _raise_thread_error(self) -> None:
        """Raise a pending error from the shutter button or idle timer thread, if any.

        The caller is then expected to reopen the camera.
        """
        if self._thread_errors:
            raise self._thread_errors.pop()

    def _wake(self) -> OpenRig:
        """Return the rig, reopening and starting it if needed, and reset the idle timer."""
        self._idle_timer.reset()
        if self._rig is None:
            self._rig = self._open_cameras()
            self._lighting = LightingSwitch(self._rig)
        if not self._streaming:
            self._rig.start()
            self._streaming = True
        return self._rig

    def _go_idle(self) -> None:
        """Stop the cameras to keep them cool, and release them unless a button is watched."""
        with self._lock:
            if self._rig is None:
                return
            self._streaming = False
            try:
                for camera in self._rig.cameras:
                    camera.stop()
            except DeviceError as error:
                log.warning("going idle: %s", error)
            if self._watch is None:
                self._rig.close()
                self._rig = None

    def _stop_watching(self) -> None:
        """Stop the button thread without holding the lock, which that thread may need."""
        watch = self._watch
        self._watch = None
        if watch is not None:
            watch.close()

    def _acquire_left(self, rig: OpenRig, deadline_s: float) -> SideFrame | None:
        """Expose the left image, and return None if it is missing for a short time."""
        left, *others = rig.cameras
        try:
            with self._exposing(rig):
                if not others:  # One camera always sends both images.
                    frame = acquire_pair(rig, self._pool, deadline_s).left
                else:
                    if not self._lighting.is_right_idle:
                        others[0].discard_frames()
                    ((frame,),) = acquire_frames(rig, [left], self._pool, deadline_s)
        except CaptureTimeoutError:
            self._aiming.missed += 1
            if self._aiming.missed > MAX_PREVIEW_TIMEOUTS:
                raise
            return None
        self._aiming.missed = 0
        return frame

    def _flash_is_ready(self, rig: OpenRig) -> bool:
        """Return whether the flash has recharged, by its signal line or else by elapsed time."""
        if self._settings.charged_line:
            return is_line_high(rig.leader.features, self._settings.charged_line)
        return time.monotonic() - self._flashed_s >= self._settings.flash_pause_s

    @contextmanager
    def _exposing(self, rig: OpenRig) -> Iterator[None]:
        """Note the time of any flash within the block, and log and reset the pairing on failure.

        A disconnection as the flash fires is reported as CameraPowerError.
        """
        fired_before_s = rig.leader.fired_s
        try:
            yield
            self._delivered += 1
        except DeviceError as error:
            self._refused[f"lost ({error.message.rstrip('.')})"] += 1
            after_s = time.monotonic() - rig.leader.fired_s - self._settings.exposure_us / 1e6
            rig.pairing.restart()
            self._log_condition(f"{type(error).__name__}: {error.message}")
            lit = self._lighting.is_flash_on and rig.leader.fired_s > fired_before_s
            if lit and isinstance(error, CameraUnpluggedError) and after_s < POWER_LOST_S:
                raise _make_power_error() from error
            raise
        finally:
            if self._lighting.is_flash_on:
                self._flashed_s = rig.leader.fired_s

    def _check_flash(self, pair: FramePair) -> None:
        """Raise FlashError unless the flash has lit both images."""
        per_us = self._aiming.per_us
        ambient = None if per_us is None else per_us * self._settings.exposure_us
        means = [measure_brightness(frame.image) for frame in (pair.left, pair.right)]
        if not any(has_flash(mean, ambient) for mean in means):
            raise FlashError(
                "The flash did not fire.",
                "Wait for it to charge, and check its power and cable. If it never fires, check"
                " `strobe_line` and `strobe_inverted` in camera.toml.",
            )
        left, right = means
        if max(means) > UNLIT_RATIO * min(means):
            other_edge = "falling" if self._settings.follower_edge == "rising" else "rising"
            remedy = f'set `follower_edge = "{other_edge}"`'
            if len(set(self.serials)) == 1:
                remedy = "check `layout`"
            raise FlashError(
                f"Only the {Side.LEFT if left > right else Side.RIGHT} image is lit (brightness"
                f" {left:.0f} and {right:.0f}).",
                f"If nothing covers a lens, {remedy} in camera.toml.",
            )

    def _adjust_preview_exposure(self, left: SideFrame) -> None:
        """Record the daylight level from a preview and adapt the preview exposure to it."""
        mean = measure_brightness(left.image)
        before_us = self._aiming.exposure_us
        self._aiming.per_us = mean / before_us
        self._aiming.exposure_us = next_exposure_us(before_us, mean)

    def _log_condition(self, occasion: str) -> None:
        """Log each camera's temperature, link errors and frame counts, labeled `occasion`."""
        if self._rig is not None:
            for camera in self._rig.cameras:
                with suppress(DeviceError):
                    log.info("%s, camera %s: %s", occasion, camera.serial, camera.condition())


def _get_time_s(rig: OpenRig, frame: SideFrame) -> float:
    """Return the monotonic time of the last exposure, by its trigger if it has no timestamp."""
    return rig.leader.fired_s if frame.host_time_ns is None else frame.host_time_ns / 1e9


def _make_power_error() -> CameraPowerError:
    """Build the error for a camera that disconnected when its flash fired."""
    return CameraPowerError(
        "The camera disconnected when its flash fired. Its port probably cannot supply"
        " enough power.",
        "Use a separate power supply or another port. If you unplugged the cable, reconnect it.",
    )
