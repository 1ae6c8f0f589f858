"""One trigger and what comes of it, from all cameras of a head at once."""

import time
from collections.abc import Sequence
from concurrent.futures import Executor, Future, wait
from threading import Event

from fieldcam.camera.head.eyes import RigCamera
from fieldcam.camera.head.opening import OpenRig
from fieldcam.camera.head.pairing import FramePair, Side, SideFrame
from fieldcam.camera.head.settings import SOFTWARE
from fieldcam.errors import (
    CameraUnpluggedError,
    CaptureTimeoutError,
    DeviceError,
    IncompleteFrameError,
)

Received = list[SideFrame]


def acquire_pair(rig: OpenRig, pool: Executor, ends_s: float) -> FramePair:
    """Trigger, or wait for the trigger line, and return the resulting pair.

    `ends_s` is on the monotonic clock. No thread is still reading a stream when this returns. It
    raises IncompleteFrameError, CaptureTimeoutError, CameraUnpluggedError or any other stream
    error.
    """
    by_line = rig.settings.trigger != SOFTWARE
    if not by_line:
        # With a line trigger, a frame that has already arrived is the wanted one.
        list(pool.map(RigCamera.clear, rig.cameras))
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

    waiting = [pool.submit(receive, camera) for camera in rig.cameras]
    try:
        if not by_line:
            rig.leader.fire()
        wait(waiting)
    finally:
        canceled.set()
        wait(waiting)
    pair = rig.pairing.pair(_collect_frames(waiting))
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
            f"The {silent} camera sent no image in time.",
            "Check its cable and the sync wire between the cameras, and retake the photo.",
        ) from worst
    raise worst


def _rank_error(error: BaseException) -> int:
    """Rank errors. A disconnection explains all others, and a timeout explains none."""
    if isinstance(error, CameraUnpluggedError):
        return 0
    return 2 if isinstance(error, CaptureTimeoutError) else 1
