"""Setup, triggering and frame reception for one camera of a rig.

One thread may use its registers while another reads its stream.
"""

import time
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from threading import Event

from fieldcam.camera.genapi.node_map import Value
from fieldcam.camera.rig.features import (
    AdjustmentResult,
    FeatureSetting,
    Need,
    adjust,
)
from fieldcam.camera.rig.pairing import SideFrame
from fieldcam.camera.usb3vision.bootstrap import (
    ClockSample,
    DeviceClock,
    fit_clock,
    latch_clock,
    read_u32,
    sample_clock,
)
from fieldcam.camera.usb3vision.devices import OpenCamera
from fieldcam.camera.usb3vision.frames import UsbFrame
from fieldcam.camera.usb3vision.pixels import decode_frame
from fieldcam.errors import (
    CameraRefusedError,
    CameraUnpluggedError,
    CameraUnresponsiveError,
    CaptureTimeoutError,
    DeviceError,
    FeatureAccessError,
    MissingFeatureError,
)

LATCH_EVERY_S = 10.0
"""Two crystals drift apart by one or two milliseconds in this time."""
CLOCK_SAMPLES = 16
FIRST_SAMPLES = 4
"""On a busy machine, a single sample can be off by many milliseconds."""
STALE_NS = 5_000_000
"""A frame exposed this long before its trigger, beyond the clock uncertainty, is stale."""
LOAD_S = 2.0
"""The timeout for loading a user set."""
SLICE_S = 0.05
"""How quickly one camera gives up after the other has failed."""
START, STOP, FIRE = "AcquisitionStart", "AcquisitionStop", "TriggerSoftware"
STREAMING = FeatureSetting("TLParamsLocked", 1, need=Need.IF_PRESENT)
STOPPED = FeatureSetting("TLParamsLocked", 0, need=Need.IF_PRESENT)


class RigCamera:
    """The owner of an open camera. Only `receive` may run concurrently with other methods."""

    def __init__(self, camera: OpenCamera, cache: Path, feature_file: Path | None = None) -> None:
        """Take over a camera, stopping any acquisition left by a crashed program.

        `feature_file` is the fallback if the camera's own description is unreadable.
        """
        self._camera = camera
        self.serial = camera.serial
        self.speed = camera.speed
        described = camera.description(cache, feature_file)
        self.note = described.note
        """A warning if the camera's newest description could not be used."""
        self.features = described.features
        self.applied: dict[str, Value] = {}
        """What the camera read back after its setup, by label."""
        self._stream = camera.stream()
        self._samples: deque[ClockSample] = deque(maxlen=CLOCK_SAMPLES)
        self._latched_s = float("-inf")
        self._in_sync = False
        """Whether all frames of the last trigger arrived, so that none is in flight."""
        self.fired_s = float("-inf")
        """The monotonic time of the last trigger."""
        self.stop()

    @property
    def usb(self) -> OpenCamera:
        """The underlying USB camera, for events and other non-image data."""
        return self._camera

    def set_up(self, wanted: Sequence[FeatureSetting]) -> AdjustmentResult:
        """Reset the stopped camera to its power-on defaults, then apply the wanted settings.

        The reset ensures that nothing remains from an earlier camera.toml or another program. It is
        skipped if the camera does not support it. See `adjust` for errors.
        """
        with suppress(
            CameraRefusedError, MissingFeatureError, FeatureAccessError, CaptureTimeoutError
        ):
            self._load_defaults()
        adjusted = adjust(self.features, wanted)
        self.applied = adjusted.values
        return adjusted

    def _load_defaults(self) -> None:
        """Reset the camera to its power-on user set and discard all cached feature values."""
        started = "UserSetDefault"
        name = (
            str(self.features.read(started)) if self.features.is_available(started) else "Default"
        )
        self.features.write("UserSetSelector", name)
        self.features.run("UserSetLoad", LOAD_S)

    def start(self) -> None:
        """Arm the host's stream and start acquisition."""
        adjust(self.features, [STREAMING])
        self._stream.arm()
        self.features.execute(START)

    def stop(self) -> None:
        """Stop acquisition, ignoring cameras that refuse because they are already stopped."""
        with suppress(MissingFeatureError, FeatureAccessError, CameraRefusedError):
            self.features.execute(STOP)
        self._stream.disarm()
        adjust(self.features, [STOPPED])

    def clear(self) -> None:
        """Prepare for a trigger by discarding late frames and periodically sampling the clock.

        Flushing takes 10 ms. It is skipped if the last trigger was fully answered and the clock can
        identify stale frames.
        """
        if not self._in_sync or not self._samples:
            self._stream.flush()
        if time.monotonic() - self._latched_s >= LATCH_EVERY_S:
            self._latched_s = time.monotonic()
            for _ in range(1 if self._samples else FIRST_SAMPLES):
                if (sample := self._latch()) is not None:
                    self._samples.append(sample)

    def discard_frames(self) -> None:
        """Discard the frames that have arrived although nobody waited for them."""
        self._stream.flush()

    @property
    def clock(self) -> DeviceClock | None:
        """The clock model, or None if the camera's clock cannot be latched."""
        return fit_clock(self._samples) if self._samples else None

    def ping(self) -> None:
        """Raise DeviceError if the camera is disconnected or its node map has crashed."""
        read_u32(self._camera.registers, 0)
        self.features.is_available(START)

    def fire(self) -> None:
        """Trigger once. If the acknowledgment is lost, the frames show whether it fired."""
        self.fired_s = time.monotonic()
        with suppress(CameraUnresponsiveError), self._camera.registers.without_retries():
            self.features.execute(FIRE)

    def receive(
        self, blocks: int, fired_ns: int | None, ends_s: float, canceled: Event
    ) -> list[SideFrame]:
        """Receive `blocks` frames of one exposure, skipping any that predate the trigger.

        `fired_ns` is the trigger time on the host's monotonic clock, or None if unknown. This
        raises the same errors as `ImageStream.receive`, and CaptureTimeoutError at the monotonic
        time `ends_s` or once `canceled` is set.
        """
        frames: list[SideFrame] = []
        self._in_sync = False
        while len(frames) < blocks:
            left_s = ends_s - time.monotonic()
            if left_s <= 0 or canceled.is_set():
                raise _make_timeout_error(len(frames), blocks)
            with suppress(CaptureTimeoutError):
                image_frame = self._to_frame(self._stream.receive(min(left_s, SLICE_S)))
                if not self._is_stale(image_frame, fired_ns):
                    frames.append(image_frame)
        self._in_sync = True
        return frames

    def condition(self) -> str:
        """Describe the temperature, link errors and frame counts, where available."""
        found = []
        with suppress(CameraUnresponsiveError, CameraUnpluggedError):
            for name in ("DeviceTemperature", "LinkErrorCount", "LinkRecoveryCount"):
                found += self._format_feature(name)
        counts = self._stream.counts
        found.append(f"{counts.frames} frames, {counts.incomplete} corrupted, {counts.lost} lost")
        return ", ".join(found)

    def _format_feature(self, name: str) -> list[str]:
        """Return a list with one "name value" text, or an empty list if the feature is absent.

        Errors are raised only if the camera is unreachable; other read errors appear in the text.
        """
        try:
            if self.features.is_available(name):
                return [f"{name} {self.features.read(name)}"]
        except CameraUnresponsiveError, CameraUnpluggedError:
            raise
        except DeviceError as error:
            return [f"{name} unknown ({error.message})"]
        return []

    def close(self) -> None:
        """Stop the camera if it still responds, and release it. Closing twice is harmless."""
        with suppress(DeviceError):
            self.stop()
        self._camera.close()

    def _to_frame(self, frame: UsbFrame) -> SideFrame:
        """Decode a USB frame and add its timestamp on the host's clock, if that is known."""
        clock = self.clock
        leader = frame.leader
        host_time_ns = None if clock is None else clock.to_host_ns(leader.timestamp_ns)
        return SideFrame(*decode_frame(frame), leader.block_id, leader.timestamp_ns, host_time_ns)

    def _is_stale(self, image_frame: SideFrame, fired_ns: int | None) -> bool:
        """Return whether a frame was exposed clearly before the trigger; False if unknown."""
        if image_frame.host_time_ns is None or fired_ns is None:
            return False
        uncertainty_ns = min(sample.uncertainty_ns for sample in self._samples)
        return image_frame.host_time_ns < fired_ns - STALE_NS - 2 * uncertainty_ns

    def _latch(self) -> ClockSample | None:
        """Read the camera's clock together with the host's, or return None if unsupported.

        The standard timestamp register is tried first, then the `TimestampLatch` feature.
        """
        with suppress(CameraRefusedError):
            return latch_clock(self._camera.registers)
        if not self.features.is_available("TimestampLatch"):
            return None
        return sample_clock(
            lambda: self.features.execute("TimestampLatch"),
            lambda: self.features.read_integer("TimestampLatchValue"),
        )


def _make_timeout_error(received: int, wanted: int) -> CaptureTimeoutError:
    if received == 0:
        return CaptureTimeoutError("The camera did not send an image in time.", "Retake the photo.")
    return CaptureTimeoutError(
        f"The camera sent only {received} of {wanted} images in time.",
        "Retake the photo. If this happens every time, check `layout` in camera.toml.",
    )
