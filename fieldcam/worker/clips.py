"""Reading a phone's clip: its tags, its passes, and the images that each pass keeps.

The clip is decoded only once, although its views are chosen only at the end. Each moment that might
become part of a pass therefore waits in a temporary folder. This module loads the decoder and
OpenCV, so it runs in a subprocess.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate, count
from pathlib import Path
from tempfile import TemporaryDirectory

from fieldcam._util.atomic import translate_disk_errors
from fieldcam.calibration.rectification import as_gray
from fieldcam.io.loops import LoopEncoder
from fieldcam.io.video import Burst, VideoReader
from fieldcam.phone.passes import MAX_UNREAD_S, PhonePass, find_passes, guess_camera
from fieldcam.store.folder import Objects
from fieldcam.types.aiming import PreviewResult
from fieldcam.types.images import PassFrame, SavedPass
from fieldcam.types.videos import ReadClip
from fieldcam.vision.previews import analyze_preview
from fieldcam.vision.tags import detect_tags

PREVIEW_PX = 640
"""The approximate length of the longer side of the small frames."""
MAX_LOOP_BYTES = 5 << 20
"""A loop of seven seconds takes about 2 MB. Of a much slower one, fewer frames are kept."""
MIRROR_CHECK_EVERY = 8


@dataclass(frozen=True, slots=True)
class _Waiting:
    """A moment whose files are in the temporary folder."""

    photo: Path
    photo_s: float
    sharpest: int
    frames: Path
    frame_bytes: list[int]


def read_clip(path: Path, objects: Objects, tag_size_mm: float) -> Iterator[float | ReadClip]:
    """Yield the time of each moment of a clip, and then its passes, whose files are in `objects`.

    Raises:
        VideoError: If the clip cannot be read.
    """
    reader = VideoReader(path, is_phone=True, keeps_thumbnails=True)
    width, height = reader.info.frame_px
    step = max(round(max(width, height) / PREVIEW_PX), 1)
    camera = guess_camera((width, height))
    encoder = LoopEncoder(round(width / step), round(height / step))
    times_s: list[float] = []
    seen: list[PreviewResult] = []
    waiting = {}
    aimed_s = -float("inf")
    has_tag = has_mirrored_tag = False
    with translate_disk_errors(objects.folder), TemporaryDirectory(dir=objects.folder) as folder:
        for index, burst in enumerate(reader.iter_bursts(step)):
            gray = as_gray(burst.small[0])
            times_s.append(burst.time_s)
            seen.append(analyze_preview(None, gray, step, camera, tag_size_mm))
            has_tag |= bool(seen[-1].tags)
            if not has_tag and index % MIRROR_CHECK_EVERY == 0:
                has_mirrored_tag |= bool(detect_tags(gray[:, ::-1].copy()))
            if seen[-1].aimed is not None:
                aimed_s = burst.time_s
            if burst.time_s - aimed_s <= MAX_UNREAD_S:
                waiting[index] = _set_aside(burst, encoder, Path(folder, str(index)))
            yield burst.time_s
        found = find_passes(times_s, seen)
        passes = tuple(_save_pass(each, waiting, objects) for each in found if not each.flaw)
    flaws = tuple((each.tag_id, each.flaw) for each in found if each.flaw)
    is_mirrored = has_mirrored_tag and not has_tag  # A tag also shows through its card.
    yield ReadClip(passes, flaws, tuple(seen), reader.is_damaged, is_mirrored, reader.thumbnails)


def _set_aside(burst: Burst, encoder: LoopEncoder, stem: Path) -> _Waiting:
    photo = stem.with_suffix(".jpg")
    photo.write_bytes(burst.encode_photo())
    parts = encoder.encode(burst.small)
    stem.write_bytes(b"".join(parts))
    return _Waiting(photo, burst.sharpest_s, burst.sharpest, stem, list(map(len, parts)))


def _save_pass(found: PhonePass, waiting: dict[int, _Waiting], objects: Objects) -> SavedPass:
    """Save the views of a pass, and the loop from its first view to its last."""
    first = min(found.attitudes_deg)
    moments = [waiting[index] for index in range(first, max(found.attitudes_deg) + 1)]
    kept = count_kept_frames(
        [each.frame_bytes for each in moments], [index - first for index in found.attitudes_deg]
    )
    loop = b"".join(
        each.frames.read_bytes()[: sum(each.frame_bytes[:length])]
        for each, length in zip(moments, kept, strict=True)
    )
    starts = list(accumulate(kept, initial=0))
    frames = []
    for index, attitude_deg in found.attitudes_deg.items():
        view = waiting[index]
        image = objects.save(view.photo.read_bytes(), ".jpg")
        loop_frame = starts[index - first] + view.sharpest
        frames.append(PassFrame(image, view.photo_s, attitude_deg, loop_frame))
    return SavedPass(found.tag_id, tuple(frames), objects.save(loop, ".h264"))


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
