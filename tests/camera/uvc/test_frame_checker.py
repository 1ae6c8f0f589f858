"""Which previews get the slow check of their content."""

import cv2
import numpy as np

from fieldcam.camera.uvc.stream import DecodedFrame, Frame, FrameChecker
from fieldcam.camera.uvc.v4l2 import Buffer, Mode


def make_frame(time_s: float) -> Frame:
    buffer = Buffer(content=b"", timestamp_s=time_s, has_error=False)
    return Frame(buffer, Mode("MJPG", 640, 480, 30), time_s, time_s)


def test_every_preview_is_checked_for_a_while_after_a_tear() -> None:
    noise = np.random.default_rng(0).integers(0, 256, (60, 80, 3), np.uint8)
    intact = np.asarray(cv2.resize(noise, (640, 480), interpolation=cv2.INTER_CUBIC), np.uint8)
    checker = FrameChecker()
    assert not checker.check_content(DecodedFrame(make_frame(0.0), np.roll(intact, 200, axis=0)))
    assert checker.check_content(DecodedFrame(make_frame(0.1), intact))
    assert checker.is_content_due(make_frame(0.2))
    assert checker.check_content(DecodedFrame(make_frame(5.0), intact))
    assert [checker.is_content_due(make_frame(time_s)) for time_s in (5.1, 6.1)] == [False, True]
