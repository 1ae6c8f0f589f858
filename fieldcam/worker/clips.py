"""Reading videos for an import: a quick search for any tag, and the passes of a phone's clip.

A clip is decoded only once, although its views are chosen only at the end. Each moment that might
become part of a pass therefore waits in a temporary folder. This module loads the decoder and
OpenCV, so it runs in a subprocess.
"""

import math
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate, count
from pathlib import Path
from tempfile import TemporaryDirectory

import cv2
import numpy as np

from fieldcam._util.atomic import translate_disk_errors
from fieldcam.errors import VideoError
from fieldcam.formats.images import read_image
from fieldcam.formats.loops import LoopEncoder
from fieldcam.formats.video import Burst, VideoReader
from fieldcam.storage.store.folder import Objects
from fieldcam.types import PixelFormat
from fieldcam.types.aiming import PreviewResult
from fieldcam.types.videos import (
    PREVIEWS_PER_S,
    FoundPass,
    Shot,
    VideoContents,
    VideoInfo,
    make_trajectory_point,
)
from fieldcam.vision.calibration.rectification import as_gray
from fieldcam.vision.monocular.view_selection import (
    MAX_UNREAD_S,
    ViewSelection,
    find_passes,
    guess_camera,
)
from fieldcam.vision.previews import PreviewSequence
from fieldcam.vision.tags import detect_tags

PREVIEW_PX = 640
"""The approximate length of the longer side of the small frames."""
MAX_LOOP_BYTES = 5 << 20
"""A loop of seven seconds takes about 2 MB. Of a much slower one, fewer frames are kept."""
MAX_HELD_BYTES = 250 << 20
"""Ten seconds of photos at 1080p. Few of them become views, so they are encoded late."""
SAMPLE_S, MIN_SAMPLES = 2.0, 20
"""A search for any tag looks at frames this far apart, or at this many of a short video."""
SKETCH_PX = 32, 24


@dataclass(slots=True)
class _Waiting:
    """A moment whose small frames are in the temporary folder."""

    read_photo: Callable[[], bytes]
    held_bytes: int
    photo_s: float
    sharpest: int
    frames: Path
    frame_bytes: list[int]


def read_info(path: Path, is_phone: bool) -> Iterator[VideoInfo]:
    """Yield what a video says about itself, or raise VideoError."""
    yield VideoReader(path, is_phone).info


def sample_tags(path: Path, is_phone: bool) -> Iterator[tuple[bool, bool]]:
    """Yield for a few frames of a video whether each shows a tag, and one in a mirror."""
    info = VideoReader(path, is_phone).info
    apart_s = min((info.duration_s or 0.0) / MIN_SAMPLES, SAMPLE_S) or 1 / PREVIEWS_PER_S
    step = _choose_step(info) if is_phone else 2
    # Frames are at most half as far apart, and so there is one in every stretch of that length.
    for image in VideoReader(path, is_phone, apart_s / 2).iter_samples(step, apart_s / 2):
        gray = as_gray(image)
        is_upright = bool(detect_tags(gray))
        yield is_upright, not is_upright and bool(detect_tags(gray[:, ::-1].copy()))


def read_central_tag(path: Path) -> Iterator[int | None]:
    """Yield the ID of the tag nearest an image's center, or None, or raise ImageReadError."""
    image = read_image(path)
    center_px = image.shape[1] / 2, image.shape[0] / 2
    tag = min(detect_tags(image), key=lambda tag: math.dist(tag.center_px, center_px), default=None)
    yield None if tag is None else tag.id


def check_pair(left: Path, right: Path) -> Iterator[None]:
    """Yield once both images have been decoded, or raise ImageReadError."""
    for path in dict.fromkeys((left, right)):
        read_image(path)
    yield


def _choose_step(info: VideoInfo) -> int:
    return max(round(max(info.frame_px) / PREVIEW_PX), 1)


def read_clip(
    path: Path, sha256: str, objects: Objects, tag_size_mm: float
) -> Iterator[float | VideoContents]:
    """Yield the time of each moment of a phone's clip, and then what it shows.

    The files of its passes are saved in `objects`.

    Raises:
        VideoError: If the clip cannot be read, or is a stereo camera's.
    """
    cv2.setNumThreads(1)  # The analysis of the last clip needs the other core.
    reader = VideoReader(path, is_phone=True)
    width, height = reader.info.frame_px
    step = _choose_step(reader.info)
    camera = guess_camera((width, height))
    encoder = LoopEncoder(round(width / step), round(height / step))
    previews = PreviewSequence(finds_motion=False)
    times_s: list[float] = []
    seen: list[PreviewResult] = []
    thumbnails = []
    waiting = {}
    held = deque[_Waiting]()
    aimed_s = -math.inf
    with translate_disk_errors(objects.folder), TemporaryDirectory(dir=objects.folder) as folder:
        for index, burst in enumerate(reader.iter_bursts(step)):
            gray = as_gray(burst.small[0])
            times_s.append(burst.time_s)
            seen.append(previews.analyze(gray, step, camera, tag_size_mm))
            thumbnails.append(cv2.resize(gray, SKETCH_PX, interpolation=cv2.INTER_AREA).ravel())
            if seen[-1].aimed is not None:
                aimed_s = burst.time_s
            if burst.time_s - aimed_s <= MAX_UNREAD_S:
                waiting[index] = _set_aside(burst, encoder, Path(folder, str(index)))
                held.append(waiting[index])
                _release_photos(held)
            yield burst.time_s
        _check_single(path, seen)
        has_tag = any(preview.tags for preview in seen)
        reading = VideoContents(has_tag=has_tag, is_damaged=reader.is_damaged, end_s=times_s[-1])
        for clip_pass in find_passes(times_s, seen, np.array(thumbnails, np.float64)):
            if clip_pass.flaw is not None:
                reading.flaws.append((clip_pass.tag_id, clip_pass.flaw))
                continue
            tags = {times_s[k]: seen[k].find_tag(clip_pass.tag_id) for k in clip_pass.segment}
            trail = tuple(make_trajectory_point(time_s, tag) for time_s, tag in tags.items() if tag)
            reading.passes.append(
                replace(_save_pass(clip_pass, waiting, sha256, objects), trail=trail)
            )
    yield reading


def _check_single(path: Path, seen: Sequence[PreviewResult]) -> None:
    """Raise VideoError if most of the previews with a tag show it twice."""
    ids = [[tag.id for tag in preview.tags] for preview in seen if preview.tags]
    if 2 * sum(len(set(tag_ids)) < len(tag_ids) for tag_ids in ids) > len(ids):
        raise VideoError(
            f"{path.name} shows each tag twice, so it is a stereo camera's video.",
            "Leave out --phone, and give its calibration with --calibration.",
        )


def _set_aside(burst: Burst, encoder: LoopEncoder, path: Path) -> _Waiting:
    parts = encoder.encode(burst.small)
    path.write_bytes(b"".join(parts))
    sizes = list(map(len, parts))
    return _Waiting(
        burst.encode_photo, burst.held_bytes, burst.sharpest_s, burst.sharpest, path, sizes
    )


def _release_photos(held: deque[_Waiting]) -> None:
    """Move the oldest photos to the disk, until the rest fit `MAX_HELD_BYTES`."""
    while sum(request.held_bytes for request in held) > MAX_HELD_BYTES:
        oldest = held.popleft()
        photo = oldest.frames.with_suffix(".jpg")
        photo.write_bytes(oldest.read_photo())
        oldest.read_photo = photo.read_bytes


def _save_pass(
    found: ViewSelection, waiting: dict[int, _Waiting], sha256: str, objects: Objects
) -> FoundPass:
    """Save the views of a pass, and the loop from its first view to its last."""
    first = min(found.attitudes_deg)
    moments = [waiting[index] for index in range(first, max(found.attitudes_deg) + 1)]
    kept = count_kept_frames(
        [request.frame_bytes for request in moments],
        [index - first for index in found.attitudes_deg],
    )
    loop = b"".join(
        request.frames.read_bytes()[: sum(request.frame_bytes[:length])]
        for request, length in zip(moments, kept, strict=True)
    )
    starts = list(accumulate(kept, initial=0))
    shots = []
    for index, attitude_deg in found.attitudes_deg.items():
        view = waiting[index]
        name = objects.save(view.read_photo(), ".jpg").name
        shot = Shot(name, name, PixelFormat.RGB8_PHONE, sha256, view.photo_s, attitude_deg)
        shots.append(replace(shot, loop_frame=starts[index - first] + view.sharpest))
    return FoundPass(found.tag_id, tuple(shots), objects.save(loop, ".h264").name)


def count_kept_frames(frame_bytes: Sequence[Sequence[int]], views: Sequence[int]) -> list[int]:
    """Return how many frames of each moment a loop keeps, so that it fits `MAX_LOOP_BYTES`.

    It keeps all of them if it can, and otherwise the first of every so many moments. The moments
    whose indices are in `views` always stay whole.
    """
    kept = list(map(len, frame_bytes))
    for step in count(1):
        total = sum(sum(sizes[:length]) for sizes, length in zip(frame_bytes, kept, strict=True))
        if total <= MAX_LOOP_BYTES or step > len(kept):
            break
        kept = [kept[k] if k in views else int(k % step == 0) for k in range(len(kept))]
    return kept
