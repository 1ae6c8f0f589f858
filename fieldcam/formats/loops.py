"""The small copy of a phone's loop, on which its fruit is followed from view to view.

It is a bare H.264 stream. Each burst of frames begins with a key frame, so any sequence of bursts
is a valid copy, and so is one in which bursts lack their last frames.
"""

from collections.abc import Sequence
from fractions import Fraction

import av
import numpy as np
from av.video.frame import PictureType
from av.video.reformatter import VideoReformatter

from fieldcam.errors import ImageReadError
from fieldcam.types import ImageU8

OPTIONS = {"preset": "superfast", "tune": "zerolatency", "crf": "22", "forced-idr": "1"}
"""Without latency, each frame is returned at once, and depends only on those before it."""


class LoopEncoder:
    """An encoder of one video's bursts."""

    def __init__(self, width_px: int, height_px: int) -> None:
        self._codec = av.CodecContext.create("libx264", "w")
        self._codec.width = width_px + width_px % 2  # The colors have half the resolution.
        self._codec.height = height_px + height_px % 2
        self._codec.pix_fmt = "yuv420p"
        self._codec.time_base = Fraction(1, 30)
        self._codec.thread_count = 1  # The result would otherwise depend on the machine.
        self._codec.options = dict(OPTIONS)

    def encode(self, burst: Sequence[ImageU8]) -> list[bytes]:
        """Return the part of the stream for each of some (h, w, 3) RGB images."""
        parts = []
        for index, image in enumerate(burst):
            frame = av.VideoFrame.from_ndarray(image, "rgb24")
            frame.pict_type = PictureType.P if index else PictureType.I
            parts.append(b"".join(map(bytes, self._codec.encode(frame))))
        return parts


def decode_loop(content: bytes, name: str) -> list[ImageU8]:
    """Return a copy's frames as (h, w, 3) RGB, or raise ImageReadError, which names the file."""
    codec = av.CodecContext.create("h264", "r")
    reformatter = VideoReformatter()  # Setting one up takes longer than using it.
    try:
        packets = *codec.parse(content), *codec.parse(None), None
        frames = (frame for packet in packets for frame in codec.decode(packet))
        converted = (reformatter.reformat(frame, format="rgb24") for frame in frames)
        return [np.asarray(frame.to_ndarray(), np.uint8) for frame in converted]
    except av.FFmpegError as error:
        raise ImageReadError(f"The loop {name} cannot be decoded.") from error
