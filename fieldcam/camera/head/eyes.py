"""Setup, triggering and frame reception for one camera of a rig.

One thread may use its registers while another reads its stream.
"""

import time
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from threading import Event

from fieldcam.camera.genapi import NodeMap
from fieldcam.camera.head.adjusting import Adjusted, Adjustment, Need, adjust, has, value_of
from fieldcam.camera.head.pairing import Half
from fieldcam.camera.usb3vision.bootstrap import ClockSample, latch_clock, latched, read_u32
from fieldcam.camera.usb3vision.clocks import DeviceClock, fit_clock
from fieldcam.camera.usb3vision.devices import OpenCamera
from fieldcam.camera.usb3vision.frames import UsbFrame
from fieldcam.camera.usb3vision.pixels import decode
from fieldcam.errors import (
    CameraRefused,
    CameraSilent,
    CameraUnplugged,
    CaptureTimeout,
    DeviceError,
    FeatureMissing,
    FeatureRefused,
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
STREAMING = Adjustment("TLParamsLocked", 1, need=Need.IF_THERE)
STOPPED = Adjustment("TLParamsLocked", 0, need=Need.IF_THERE)


class EyeCamera:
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
        self.features = NodeMap(described.document, camera.registers)
        self._stream = camera.stream()
        self._samples: deque[ClockSample] = deque(maxlen=CLOCK_SAMPLES)
        self._latched_s = float("-inf")
        self._in_step = False
        """Whether all frames of the last trigger arrived, so that none is in flight."""
        self.fired_s = float("-inf")
        """The monotonic time of the last trigger."""
        self.stop()

    @property
    def usb(self) -> OpenCamera:
        """The underlying USB camera, for events and other non-image data."""
        return self._camera

    def set_up(self, wanted: Sequence[Adjustment]) -> Adjusted:
        """Apply adjustments to the stopped camera (see `adjust`).

        The power-on defaults are loaded first, so that nothing remains from an earlier camera.toml
        or another program.
        """
        with suppress(CameraRefused, FeatureMissing, FeatureRefused, CaptureTimeout):
            self._load_start()
        return adjust(self.features, wanted)

    def _load_start(self) -> None:
        started = "UserSetDefault"
        name = str(value_of(self.features, started)) if has(self.features, started) else "Default"
        self.features.enumeration("UserSetSelector").value = name
        self.features.command("UserSetLoad").run(LOAD_S)
        self.features.forget()

    def start(self) -> None:
        """Arm the host's stream and start acquisition."""
        adjust(self.features, [STREAMING])
        self._stream.arm()
        self.features.command(START).execute()

    def stop(self) -> None:
        """Stop acquisition, ignoring cameras that refuse because they are already stopped."""
        with suppress(FeatureMissing, FeatureRefused, CameraRefused):
            self.features.command(STOP).execute()
        self._stream.disarm()
        adjust(self.features, [STOPPED])

    def clear(self) -> None:
        """Discard late frames, and sample the camera's clock periodically.

        Flushing takes 10 ms. It is skipped if the last trigger was fully answered and the clock can
        identify stale frames.
        """
        if not self._in_step or not self._samples:
            self._stream.flush()
        if time.monotonic() - self._latched_s >= LATCH_EVERY_S:
            self._latched_s = time.monotonic()
            for _ in range(1 if self._samples else FIRST_SAMPLES):
                if (sample := self._latch()) is not None:
                    self._samples.append(sample)

    @property
    def clock(self) -> DeviceClock | None:
        """The clock model, or None if the camera's clock cannot be latched."""
        return fit_clock(self._samples) if self._samples else None

    def answer(self) -> None:
        """Raise CameraUnpluggedError if the camera is disconnected."""
        read_u32(self._camera.registers, 0)

    def fire(self) -> None:
        """Trigger once. If the acknowledgment is lost, the frames show whether it fired.

        A rig that loses power from its flash disconnects before it acknowledges, so the connection
        is checked just beforehand.
        """
        self.answer()
        self.fired_s = time.monotonic()
        with suppress(CameraSilent), self._camera.registers.acting():
            self.features.command(FIRE).execute()

    def receive(
        self, blocks: int, fired_ns: int | None, ends_s: float, given_up: Event
    ) -> list[Half]:
        """Receive the frames of the exposure triggered at the host's monotonic `fired_ns`.

        This raises the same errors as `ImageStream.receive`, and CaptureTimeoutError at the
        monotonic `ends_s` or once `canceled` is set.
        """
        halves: list[Half] = []
        self._in_step = False
        while len(halves) < blocks:
            left_s = ends_s - time.monotonic()
            if left_s <= 0 or given_up.is_set():
                raise _too_late(len(halves), blocks)
            with suppress(CaptureTimeout):
                half = self._half(self._stream.receive(min(left_s, SLICE_S)))
                if not self._is_stale(half, fired_ns):
                    halves.append(half)
        self._in_step = True
        return halves

    def condition(self) -> str:
        """Describe the temperature, link errors and frame counts, where available."""
        found = []
        with suppress(CameraSilent, CameraUnplugged):
            for name in ("DeviceTemperature", "LinkErrorCount", "LinkRecoveryCount"):
                found += self._told(name)
        counts = self._stream.counts
        found.append(f"{counts.frames} frames, {counts.spoiled} corrupted, {counts.lost} lost")
        return ", ".join(found)

    def _told(self, name: str) -> list[str]:
        """Format a feature if it exists, raising only if the camera is unreachable."""
        try:
            if has(self.features, name):
                return [f"{name} {value_of(self.features, name)}"]
        except (CameraSilent, CameraUnplugged):
            raise
        except DeviceError as error:
            return [f"{name} unknown ({error.message})"]
        return []

    def close(self) -> None:
        """Stop the camera if it still responds, and release it. Closing twice is harmless."""
        with suppress(DeviceError):
            self.stop()
        self._camera.close()

    def _half(self, frame: UsbFrame) -> Half:
        clock, leader = self.clock, frame.leader
        host_time_ns = None if clock is None else clock.to_host_ns(leader.timestamp_ns)
        return Half(*decode(frame), leader.block_id, leader.timestamp_ns, host_time_ns)

    def _is_stale(self, half: Half, fired_ns: int | None) -> bool:
        if half.host_time_ns is None or fired_ns is None:
            return False
        unsure_ns = min(sample.uncertainty_ns for sample in self._samples)
        return half.host_time_ns < fired_ns - STALE_NS - 2 * unsure_ns

    def _latch(self) -> ClockSample | None:
        """Latch the clock with the standard register, or else with the feature."""
        with suppress(CameraRefused):
            return latch_clock(self._camera.registers)
        if not has(self.features, "TimestampLatch"):
            return None
        return latched(
            self.features.command("TimestampLatch").execute,
            lambda: self.features.integer("TimestampLatchValue").value,
        )


def _too_late(came: int, wanted: int) -> CaptureTimeout:
    if came == 0:
        return CaptureTimeout("The camera sent no image in time.", "Retake the photo.")
    return CaptureTimeout(
        f"The camera sent only {came} of {wanted} images in time.",
        "Retake the photo. If this happens every time, check `layout` in camera.toml.",
    )
