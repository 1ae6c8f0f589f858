"""A camera's clock against the host's monotonic one: offset and drift from latched samples."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from fieldcam.camera.usb3vision.bootstrap import ClockSample

STEADY_DRIFT = 1e-4
"""Crystals agree to within 100 ppm."""


@dataclass(frozen=True, slots=True)
class DeviceClock:
    """A linear mapping from device time to host time."""

    device_ns: int
    host_ns: int
    """The host's time at `device_ns`."""
    drift: float
    """Host seconds per device second, minus one."""

    def to_host_ns(self, device_ns: int) -> int:
        """Convert a device timestamp to host time."""
        elapsed_ns = device_ns - self.device_ns
        return self.host_ns + elapsed_ns + round(elapsed_ns * self.drift)


def fit_clock(samples: Sequence[ClockSample]) -> DeviceClock:
    """Fit a clock to one or more samples, weighted by their uncertainty.

    If the samples span too little time to improve on a crystal's known drift, only the offset is
    fitted.
    """
    weight = np.array([1.0 / (sample.uncertainty_ns + 1_000) ** 2 for sample in samples])
    weight /= weight.sum()
    # Work relative to the first sample, because a float cannot hold years in nanoseconds.
    first = samples[0]
    device = np.array([float(sample.device_ns - first.device_ns) for sample in samples])
    host = np.array([float(sample.host_ns - first.host_ns) for sample in samples])
    center, offset = float(weight @ device), float(weight @ (host - device))
    drift = 0.0
    spread = device - center
    uncertainty_ns = max(sample.uncertainty_ns for sample in samples) + 1_000
    if np.ptp(device) * STEADY_DRIFT > 2 * uncertainty_ns:
        slope = float(weight @ (spread * (host - device - offset)) / (weight @ spread**2))
        drift = min(max(slope, -2 * STEADY_DRIFT), 2 * STEADY_DRIFT)
    center_ns = round(center)
    return DeviceClock(
        first.device_ns + center_ns, first.host_ns + center_ns + round(offset), drift
    )
