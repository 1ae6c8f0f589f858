"""A stereo rig of USB3 Vision cameras: captures, previews and the camera log."""

import logging
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from enum import Enum, auto
from typing import Self

from fieldcam.camera.head.adjusting import Adjustment, adjust
from fieldcam.camera.head.exposing import acquire_pair
from fieldcam.camera.head.opening import OpenRig
from fieldcam.camera.head.pairing import FramePair, to_raw_pair
from fieldcam.camera.head.pictures import (
    has_flash,
    make_preview_image,
    measure_brightness,
    next_exposure_us,
)
from fieldcam.camera.head.plan import plan_flash, plan_preview
from fieldcam.camera.head.settings import SOFTWARE
from fieldcam.camera.head.watching import IdleTimer, ShutterWatch, is_line_high
from fieldcam.camera.preview import Preview
from fieldcam.errors import (
    CameraPowerError,
    CameraRefusedError,
    CameraUnpluggedError,
    DeviceError,
    FeatureAccessError,
    FlashError,
    IncompleteFrameError,
    MissingFeatureError,
)
from fieldcam.values import Calibration, RawPair

POWER_LOST_S = 0.25
"""A camera that disconnects within this time after its flash and exposure probably lost power.

The margin allows `SLICE_S` for the other camera to give up, plus delays on a busy machine.
"""
MAX_CAMERAS = 2

log = logging.getLogger(__name__)


class Lighting(Enum):
    """The light source of the next exposure."""

    FLASH = auto()
    DAY = auto()


@dataclass(slots=True)
class _PreviewState:
    """The exposure state learned from previews."""

    exposure_us: float
    per_us: float | None = None
    """The mean gray level that daylight gives per microsecond of exposure."""
    possible: bool = True


class UsbStereoRig:
    """A `FlashStereoDevice` that releases its cameras when idle and reopens them on demand."""

    def __init__(self, open_cameras: Callable[[], OpenRig]) -> None:
        """Open the cameras, raising the same errors as `open_rig`."""
        self._open_cameras = open_cameras
        self._lock = threading.RLock()
        self._rig: OpenRig | None = open_cameras()
        self.serials, self.notes = self._rig.serials, self._rig.notes
        settings = self._rig.settings
        self._settings = settings
        self._aiming = _PreviewState(settings.preview_us)
        self._streaming, self._light, self._flashed_s = False, Lighting.FLASH, float("-inf")
        self._triggers = 0
        self._watch: ShutterWatch | None = None
        self._pool = ThreadPoolExecutor(MAX_CAMERAS, thread_name_prefix="eye")
        self._thread_errors: list[Exception] = []
        self._idle_timer = IdleTimer(
            settings.rest_after_s, self._go_idle, self._thread_errors.append
        )
        self._log_condition("opened")

    @property
    def calibration(self) -> Calibration | None:
        """None, because USB3 Vision cameras store no stereo calibration."""
        return None

    def capture(self, deadline_s: float) -> RawPair:
        """Fire the flash and return the pair, as described in `FlashStereoDevice`.

        This can also raise IncompleteFrameError, FlashError and CameraPowerError.
        """
        ends_s = time.monotonic() + deadline_s
        with self._lock:
            rig = self._wake()
            self._set_lighting(rig, Lighting.FLASH)
            self._await_flash(ends_s)
            taken_at = datetime.now().astimezone()
            pair = self._expose(rig, ends_s)
            self._check_flash(pair)
            self._triggers += 1
            return to_raw_pair(pair, taken_at, self.serials, self._triggers)

    def preview(self, deadline_s: float) -> Preview | None:
        """Return a preview, or None if the flash cannot be disabled or a line is the trigger."""
        self._raise_thread_error()
        ends_s = time.monotonic() + deadline_s
        with self._lock:
            rig = self._wake()
            if self._settings.trigger != SOFTWARE or not self._aiming.possible:
                return None
            try:
                self._set_lighting(rig, Lighting.DAY)
            except (MissingFeatureError, FeatureAccessError, CameraRefusedError) as error:
                log.warning("no preview: %s", error.message)
                self._aiming.possible = False
                return None
            with suppress(IncompleteFrameError):
                pair = self._expose(rig, ends_s)
                self._adjust_preview_exposure(rig, pair)
                left, step = make_preview_image(pair.left.image, pair.left.pixel_format)
                return Preview(left, step, self._flash_is_ready(rig))
            return None

    def check_connected(self) -> None:
        """Check that the cameras respond, unless they were released while idle."""
        self._raise_thread_error()
        with self._lock:
            for camera in () if self._rig is None else self._rig.cameras:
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
        """Raise a failure of the button or idle thread, so that the camera is reopened."""
        if self._thread_errors:
            raise self._thread_errors.pop()

    def _wake(self) -> OpenRig:
        self._idle_timer.reset()
        if self._rig is None:
            self._rig = self._open_cameras()
            self._light = Lighting.FLASH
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
        watch, self._watch = self._watch, None
        if watch is not None:
            watch.close()

    def _set_lighting(self, rig: OpenRig, light: Lighting) -> None:
        if light is self._light:
            return
        features = rig.leader.features
        if light is Lighting.DAY:
            line, exposure_us = self._settings.strobe_line, self._aiming.exposure_us
            adjust(features, plan_preview(features, line, exposure_us))
        else:
            adjust(features, plan_flash(self._settings))
        self._light = light

    def _await_flash(self, ends_s: float) -> None:
        """Wait for the flash to recharge, to avoid a dark image."""
        ready_s = self._flashed_s + self._settings.flash_pause_s
        time.sleep(max(0.0, min(ready_s, ends_s) - time.monotonic()))

    def _flash_is_ready(self, rig: OpenRig) -> bool:
        if self._settings.charged_line:
            return is_line_high(rig.leader.features, self._settings.charged_line)
        return time.monotonic() - self._flashed_s >= self._settings.flash_pause_s

    def _expose(self, rig: OpenRig, ends_s: float) -> FramePair:
        fired_before_s = rig.leader.fired_s
        try:
            return acquire_pair(rig, self._pool, ends_s)
        except DeviceError as error:
            after_s = time.monotonic() - rig.leader.fired_s - self._settings.exposure_us / 1e6
            rig.pairing.restart()
            self._log_condition(f"{type(error).__name__}: {error.message}")
            lit = self._light is Lighting.FLASH and rig.leader.fired_s > fired_before_s
            if lit and isinstance(error, CameraUnpluggedError) and after_s < POWER_LOST_S:
                raise _make_power_error() from error
            raise
        finally:
            if self._light is Lighting.FLASH:
                self._flashed_s = rig.leader.fired_s

    def _check_flash(self, pair: FramePair) -> None:
        """Check both images for the flash, because a hand may cover one lens."""
        per_us = self._aiming.per_us
        ambient = None if per_us is None else per_us * self._settings.exposure_us
        means = [measure_brightness(frame.image) for frame in (pair.left, pair.right)]
        if not any(has_flash(mean, ambient) for mean in means):
            raise FlashError(
                "The flash did not fire.",
                "Wait for it to charge, check its power and cable, and retake the photo.",
            )

    def _adjust_preview_exposure(self, rig: OpenRig, pair: FramePair) -> None:
        mean, before_us = measure_brightness(pair.left.image), self._aiming.exposure_us
        self._aiming.per_us = mean / before_us
        exposure_us = next_exposure_us(before_us, mean)
        if exposure_us != before_us:
            self._aiming.exposure_us = exposure_us
            adjust(rig.leader.features, [Adjustment("ExposureTime", exposure_us)])

    def _log_condition(self, occasion: str) -> None:
        for camera in () if self._rig is None else self._rig.cameras:
            with suppress(DeviceError):
                log.info("%s, camera %s: %s", occasion, camera.serial, camera.condition())


def _make_power_error() -> CameraPowerError:
    return CameraPowerError(
        "The camera disconnected when its flash fired. Its port probably cannot supply"
        " enough power.",
        "Use a separate power supply or another port. If you unplugged the cable, reconnect it.",
    )
