"""Reading of a video, frame by frame, with FFmpeg's decoders.

A decoder can crash on a damaged file, so this module runs in a subprocess. Which frames it returns
depends only on their timestamps. It never reads the location that a phone stores in its files.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

import av
import cv2
import numpy as np
from av.stream import Disposition
from av.video.reformatter import VideoReformatter

from fieldcam._util.cores import count_usable_cores
from fieldcam._util.limits import MAX_PIXELS
from fieldcam.errors import VideoError
from fieldcam.formats.images import encode_jpeg, measure_sharpness
from fieldcam.formats.jpeg import decode_complete_jpeg
from fieldcam.formats.video_dates import find_recording_time
from fieldcam.types import ImageU8
from fieldcam.types.videos import PREVIEWS_PER_S, VideoInfo

MAX_BURST_FRAMES = 4
FFMPEG_OPTIONS = {
    "protocol_whitelist": "file",
    "format_whitelist": "mov,matroska,avi,asf,mpegts,flv",
}
"""Without these, a playlist that is named like a video would open other files and URLs."""
DECODER_THREADS = 2
MAX_REORDERING_S = 0.5
"""If the timestamps go back by more, another recording was appended to the file."""
ZERO_FILL = bytes(32)
"""An unreadable sector is copied as zeros. H.264 and HEVC never have three of them in a row."""
BLACK_LEVEL = 6
MAX_PHONE_PX = 1920
"""A phone's larger frames are reduced to this. The networks gain nothing from more detail."""
PHONE_QUALITY, STEREO_QUALITY = 95, 99
"""Frames are stored as JPEG, which adds little to the losses of their video. PNG took longer than
the networks."""
PQ, HLG = 16, 18
"""The codes of the two transfer functions of HDR (ITU-T H.273)."""
BT2020_TO_BT709 = np.array([(1.66, -0.59, -0.07), (-0.12, 1.13, -0.01), (-0.02, -0.1, 1.12)])


type _Packet = "av.Packet[av.VideoStream]"


class _Frame(NamedTuple):
    time_s: float
    pixels: av.VideoFrame


class Burst(NamedTuple):
    """The frames of one interval of a phone's video."""

    time_s: float
    small: list[ImageU8]
    """Each frame as a reduced (h, w, 3) RGB image."""
    sharpest: int
    """An index into `small`."""
    sharpest_s: float
    encode_photo: Callable[[], bytes]
    """Returns the sharpest frame in full, as a JPEG file."""
    held_bytes: int
    """The memory of that frame, which `encode_photo` holds on to."""


class VideoReader:
    """An open video, whose times are in seconds from its first frame.

    A stereo video is played with `read_preview` and `read_photo`, and a phone's with `iter_bursts`.
    """

    def __init__(
        self,
        path: Path,
        is_phone: bool = False,
        sample_s: float = 0.0,
    ) -> None:
        """Open a side-by-side video or a phone's, or raise VideoError.

        With `sample_s`, frames are left out where key frames alone are at most that far apart.
        """
        self._is_phone = is_phone
        self._sample_s = sample_s
        self.is_damaged = False
        """Whether a part of the file so far was left out, because it is damaged."""
        self._reformatters: dict[object, VideoReformatter] = defaultdict(VideoReformatter)
        """One for each size and format, because setting one up takes longer than using it."""
        self._container, self._stream = _open_stream(path)
        self._frames = self._iter_frames()
        self._current: tuple[float, ImageU8] | None = None
        """The time and the image of the last preview."""
        self._next = next(self._frames, None)
        if self._next is None:
            codec = self._stream.cctx
            raise VideoError(
                f"{path.name} has no frame that can be read{f' as {codec.name}' if codec else ''}.",
                "Copy it again, or convert it to H.264.",
            )
        first = self._to_rgb(self._next.pixels)
        recorded_at, other_time = find_recording_time(self._container.metadata, path.name)
        self.info = VideoInfo(
            (first.shape[1], first.shape[0]),
            self._read_duration_s(),
            recorded_at,
            other_time,
            _measure_picture_px(first),
        )

    def read_preview(self, step: int) -> tuple[float, ImageU8] | None:
        """Advance to the next interval, and return its time and a small (h, w, 3) RGB image.

        The image is `step` times smaller than the left half of the frame. Returns None at the end
        of the video.
        """
        while self._is_in_interval():
            self._next = next(self._frames, None)
        if self._next is None:
            return None
        time_s = self._next.time_s
        image = self._to_rgb(self._next.pixels)
        self._current = time_s, image
        self._next = next(self._frames, None)
        small = image[::step, : image.shape[1] // 2 : step]
        # NumPy copies one channel at a time seven times as fast as whole pixels.
        return time_s, np.dstack([small[..., channel] for channel in range(3)])

    def read_photo(self) -> tuple[float, bytes] | None:
        """Return the time and the JPEG file of the sharpest frame in the current interval.

        Returns None before the first preview.
        """
        if self._current is None:
            return None
        burst = [self._current]
        while self._next is not None and self._is_in_interval() and len(burst) < MAX_BURST_FRAMES:
            burst.append((self._next.time_s, self._to_rgb(self._next.pixels)))
            self._next = next(self._frames, None)
        width, height = self.info.frame_px
        center = np.s_[height // 4 : 3 * height // 4, width // 8 : 3 * width // 8, 1]
        time_s, sharpest = max(
            burst, key=lambda timed_image: measure_sharpness(timed_image[1][center])
        )
        return time_s, encode_jpeg(sharpest, STEREO_QUALITY)

    def iter_bursts(self, step: int) -> Iterator[Burst]:
        """Yield up to `MAX_BURST_FRAMES` of each interval's frames, `step` times smaller."""
        for _, group in groupby(self._iter_rest(), lambda frame: _get_interval(frame.time_s)):
            frames = list(group)
            frames = frames[:: math.ceil(len(frames) / MAX_BURST_FRAMES)]
            small = [self._to_rgb(frame.pixels, step) for frame in frames]
            sharpest = int(np.argmax([self._measure_sharpness(frame.pixels) for frame in frames]))
            photo_s, pixels = frames[sharpest]
            encode_photo = partial(self._encode_jpeg, pixels)
            held_bytes = sum(plane.buffer_size for plane in pixels.planes)
            yield Burst(frames[0].time_s, small, sharpest, photo_s, encode_photo, held_bytes)

    def iter_samples(self, step: int, apart_s: float) -> Iterator[ImageU8]:
        """Yield a frame from each `apart_s` of the video, `step` times smaller."""
        for _, group in groupby(self._iter_rest(), lambda frame: frame.time_s // apart_s):
            yield self._to_rgb(next(group).pixels, step)

    def _iter_rest(self) -> Iterator[_Frame]:
        if self._next is not None:
            yield self._next
        yield from self._frames

    def _measure_sharpness(self, pixels: av.VideoFrame) -> float:
        # Most videos have this format already, and their luma then needs no copy.
        luma, *_ = self._reformatters["luma"].reformat(pixels, format="yuv420p").planes
        gray = np.asarray(luma, np.uint8).reshape(-1, luma.line_size)
        height, width = luma.height, luma.width
        return measure_sharpness(gray[height // 4 : 3 * height // 4, width // 4 : 3 * width // 4])

    def _encode_jpeg(self, pixels: av.VideoFrame) -> bytes:
        return encode_jpeg(self._to_rgb(pixels), PHONE_QUALITY)

    def _is_in_interval(self) -> bool:
        """Return whether the next frame is no later than the interval of the last preview."""
        if self._current is None or self._next is None:
            return False
        return _get_interval(self._next.time_s) <= _get_interval(self._current[0])

    def _iter_frames(self) -> Iterator[_Frame]:
        """Yield the frames with times that begin at 0, and that go on if the timestamps restart."""
        origin_s = None
        last_s = 0.0
        for pixels in self._decode():
            time_s = pixels.time
            if time_s is None or pixels.width * pixels.height > MAX_PIXELS:
                continue
            if origin_s is None:
                origin_s = time_s
            if time_s - origin_s < last_s - MAX_REORDERING_S:
                origin_s = time_s - last_s - 1 / PREVIEWS_PER_S
            last_s = round(time_s - origin_s, 6)
            yield _Frame(last_s, pixels)

    def _decode(self) -> Iterator[av.VideoFrame]:
        """Yield the intact frames. Of a spatial video, those are one camera's.

        Frames are predicted from each other, so damage lasts until the next key frame.
        """
        stream = self._stream
        codec: av.VideoCodecContext | None = stream.cctx
        if not codec:  # FFmpeg has no decoder for it.
            return
        codec.thread_type = "AUTO"
        codec.thread_count = min(DECODER_THREADS, count_usable_cores())
        codec.options = {"err_detect": "explode"}  # By default, FFmpeg conceals damage.
        is_skipping = False
        try:
            packets = self._container.demux(stream)
            if self._sample_s:
                packets = _thin_packets(packets, self._sample_s)
            for packet in packets:
                if is_skipping and packet.size and not packet.is_keyframe:
                    continue
                frames = _decode_intact(codec, packet)
                is_skipping = frames is None
                self.is_damaged |= is_skipping or packet.is_corrupt
                yield from frames or ()
        except av.FFmpegError, IndexError:  # The latter is for a stream that appears midway.
            self.is_damaged = True

    def _to_rgb(self, pixels: av.VideoFrame, step: int = 1) -> ImageU8:
        """Convert a frame to (H, W, 3) RGB in the standard dynamic range, and turn it upright."""
        width: float = pixels.width
        scale = 1 / step
        if self._is_phone:  # An editor may have stored it with pixels that are not square.
            width *= self._stream.sample_aspect_ratio or 1
            scale *= min(MAX_PHONE_PX / max(width, pixels.height), 1)
        converted = self._reformatters[step].reformat(
            pixels,
            round(scale * width),
            round(scale * pixels.height),
            "rgb24",
            interpolation="AREA" if scale < 1 else "BICUBIC",
            threads=1,  # The default is one for each core, and the analysis needs those.
        )
        image: np.ndarray = converted.to_ndarray()
        if pixels.color_trc in TONE_CURVES:
            image = cv2.transform(cv2.LUT(image, TONE_CURVES[pixels.color_trc]), BT2020_TO_BT709)
        # A calibration describes the sensor's pixels, so a stereo video's rotation flag is ignored
        # unless the frames were stored on their side.
        if self._is_phone or pixels.height > pixels.width:
            image = np.rot90(image, round(pixels.rotation / 90))
        return np.ascontiguousarray(image, np.uint8)

    def _read_duration_s(self) -> float | None:
        if self._stream.duration and self._stream.time_base:
            return float(self._stream.duration * self._stream.time_base)
        duration = self._container.duration
        return duration / av.time_base if duration else None


def _decode_intact(codec: av.VideoCodecContext, packet: _Packet) -> list[av.VideoFrame] | None:
    """Return the frames that are ready after a packet, or None if there is damage."""
    if not (packet.size and _has_gap(codec.name, packet)):
        with suppress(av.FFmpegError):
            frames = codec.decode(packet)
            if not any(frame.is_corrupt for frame in frames):
                return frames
    codec.flush_buffers()  # The frames that it still holds may depend on the damaged one.
    return None


def _has_gap(codec_name: str, packet: _Packet) -> bool:
    """Return whether a packet has lost data in a way that FFmpeg's decoder would overlook."""
    if codec_name == "mjpeg":
        return decode_complete_jpeg(bytes(packet)) is None
    return codec_name in ("h264", "hevc") and ZERO_FILL in bytes(packet).rstrip(b"\0")


def _thin_packets(packets: Iterable[_Packet], apart_s: float) -> Iterator[_Packet]:
    """Yield the key frames, and the others only where no key frame follows within `apart_s`."""
    waiting: list[_Packet] = []
    key_s = 0.0
    for packet in packets:
        time_s = math.inf if packet.pts is None else float(packet.pts * (packet.time_base or 0))
        if packet.is_keyframe:
            waiting.clear()
            key_s = time_s
            yield packet
        elif time_s - key_s < apart_s:
            waiting.append(packet)
        else:
            yield from (*waiting, packet)
            waiting.clear()
            key_s = -math.inf


def _open_stream(path: Path) -> tuple[av.container.InputContainer, av.VideoStream]:
    """Open a file and return it with its first video, or raise VideoError."""
    try:
        container = av.open(f"file:{path.absolute()}", options=FFMPEG_OPTIONS)
    except av.FFmpegError as error:
        if not isinstance(error, OSError) and _is_mp4(path):
            raise VideoError(
                f"{path.name} has no index. Its recording was not finished, or its end is lost.",
                "Copy it again. If that does not help, it needs a repair tool such as untrunc.",
            ) from error
        raise VideoError(
            f"{path.name} is not a video that can be read.",
            "Copy it again, or convert it to H.264 in an MP4 or MKV file.",
        ) from error
    for stream in container.streams.video:
        if not stream.disposition & Disposition.attached_pic:  # That is a cover picture.
            return container, stream
    raise VideoError(f"{path.name} contains no video.", "Choose the file that the camera made.")


def _is_mp4(path: Path) -> bool:
    with path.open("rb") as file:
        return file.read(8)[4:] == b"ftyp"


def _get_interval(time_s: float) -> int:
    # Some containers round their timestamps to milliseconds.
    return math.floor((time_s + 0.002) * PREVIEWS_PER_S)


def _measure_picture_px(image: ImageU8) -> tuple[int, int]:
    """Return the width and height of an image without its black bars, or zeros if all is black."""
    is_lit = image[..., 1] > BLACK_LEVEL
    if not is_lit.any():
        return 0, 0
    _, _, width, height = cv2.boundingRect(is_lit.astype(np.uint8))
    return width, height


def _make_tone_curves() -> dict[int, ImageU8]:
    """Return the (256,) tables from each HDR signal to a standard one (ITU-R BT.2100, BT.2408)."""
    signal = np.linspace(0, 1, 256)
    bright = (np.exp((signal - 0.55991073) / 0.17883277) + 0.28466892) / 12
    hybrid = np.where(signal <= 0.5, signal**2 / 3, bright) / 0.265
    root = signal ** (1 / 78.84375)
    nits = 10_000 * (np.maximum(root - 0.8359375, 0) / (18.8515625 - 18.6875 * root)) ** 6.277395
    curves = {}
    for code, light, gamma in ((HLG, hybrid, 2.2), (PQ, nits / 203, 2.4)):
        # White paper is at 1. Highlights above it are compressed, so that they keep their edges.
        compressed = light / (1 + light**3) ** (1 / 3)
        curves[code] = np.round(255 * compressed ** (1 / gamma)).astype(np.uint8)
    return curves


TONE_CURVES = _make_tone_curves()
