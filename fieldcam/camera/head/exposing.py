"""One trigger and what comes of it, from all cameras of a head at once."""

import time
from collections.abc import Sequence
from concurrent.futures import Executor, Future, wait
from threading import Event

from fieldcam.camera.head.eyes import EyeCamera
from fieldcam.camera.head.opening import OpenHead
from fieldcam.camera.head.pairing import Eye, EyePair, Half
from fieldcam.camera.head.settings import SOFTWARE
from fieldcam.errors import CameraUnplugged, CaptureTimeout, DeviceError, FrameIncomplete

Received = list[Half]


def exposed(head: OpenHead, pool: Executor, ends_s: float) -> EyePair:
    """Trigger, or wait for the trigger line, and return the resulting pair.

    `ends_s` is on the monotonic clock. No thread is still reading a stream when this returns. It
    raises IncompleteFrameError, CaptureTimeoutError, CameraUnpluggedError or any other stream
    error.
    """
    by_line = head.settings.trigger != SOFTWARE
    if not by_line:
        # With a line trigger, a frame that has already arrived is the wanted one.
        list(pool.map(EyeCamera.clear, head.eyes))
    given_up = Event()
    fired_ns = None if by_line else time.monotonic_ns()

    def receive(eye: EyeCamera) -> Received:
        try:
            return eye.receive(head.pairing.blocks, fired_ns, ends_s, given_up)
        except CaptureTimeout:
            raise
        except DeviceError:
            given_up.set()
            raise

    waiting = [pool.submit(receive, eye) for eye in head.eyes]
    try:
        if not by_line:
            head.leader.fire()
        wait(waiting)
    finally:
        given_up.set()
        wait(waiting)
    pair = head.pairing.pair(_received(waiting))
    if pair is None:
        raise FrameIncomplete(
            "The left and right images are from different flashes.", "Retake the photo."
        )
    return pair


def _received(waiting: Sequence[Future[Received]]) -> list[Received]:
    """Return each camera's frames, or raise the most informative error."""
    errors = [error for future in waiting if (error := future.exception()) is not None]
    if not errors:
        return [future.result() for future in waiting]
    worst = min(errors, key=_rank)
    if isinstance(worst, CaptureTimeout) and len(errors) < len(waiting):
        silent = next(
            eye for eye, future in zip(Eye, waiting, strict=True) if future.exception() is worst
        )
        raise CaptureTimeout(
            f"The {silent} camera sent no image in time.",
            "Check its cable and the sync wire between the cameras, and retake the photo.",
        ) from worst
    raise worst


def _rank(error: BaseException) -> int:
    """Rank errors. A disconnection explains all others, and a timeout explains none."""
    if isinstance(error, CameraUnplugged):
        return 0
    return 2 if isinstance(error, CaptureTimeout) else 1
