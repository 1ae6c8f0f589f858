"""The demo's recording as test input: its finished season, and clips of its frames."""

import io
import json
import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, redirect_stdout
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NoReturn

import cv2
import numpy as np

from fieldcam.types import TAG_SIZE_MM, ImageU8, WalkRoute
from fieldcam.types.videos import VideoContents, VideoInfo
from fieldcam.ui.cli import main
from fieldcam.ui.demo.block import VISITS
from fieldcam.vision.tags import detect_tags, render_tag_cells
from fieldcam.workflows.importing.cache import open_cache
from fieldcam.workflows.importing.view_selection import Decoder, PassExtractor

FRAMES_PER_S, FRAMES_PER_PASS = 8, 76
LOOP = range(11, 67)
"""The frames of each pass in which the camera circles."""
NEIGHBOR = 500
TREMOR = 0.006
"""The standard deviation of an unsteady aim, in image widths. It is about 0.3°."""


@dataclass(frozen=True)
class WalkedDemo:
    """The data folder that `fieldcam demo --json` left, and what it printed."""

    folder: Path

    @property
    def document(self) -> dict[str, Any]:
        found: dict[str, Any] = json.loads(self.folder.with_suffix(".json").read_text())
        return found

    def walk(self) -> None:
        with redirect_stdout(io.StringIO()) as printed:
            assert main(["demo", "--json", "--data", str(self.folder)]) == 0
        self.folder.with_suffix(".json").write_text(printed.getvalue())


def read_frames(
    video: Path = VISITS[0].video, first: int = 0, count: int = 10**6
) -> Iterator[ImageU8]:
    """Yield a video's (H, 2 W, 3) frames in OpenCV's BGR order."""
    reader = cv2.VideoCapture(str(video))
    for index in range(first + count):
        if not reader.grab():
            return
        if index >= first:
            yield np.asarray(reader.retrieve()[1], np.uint8)


def write_video(path: Path, frames: Iterable[ImageU8], frames_per_s: float = FRAMES_PER_S) -> Path:
    """Write BGR frames as Motion JPEG, which needs no ffmpeg program. An AVI file has no date."""
    writer = None
    for frame in frames:
        size_px, codec = frame.shape[1::-1], cv2.VideoWriter.fourcc(*"MJPG")
        writer = writer or cv2.VideoWriter(
            str(path), cv2.CAP_OPENCV_MJPEG, codec, frames_per_s, size_px
        )
        writer.write(np.ascontiguousarray(frame))
    assert writer is not None
    writer.release()
    return path


def read_videos(calibration: Path, *parts: Path) -> list[VideoContents]:
    """Return what an import would find in the parts of a stereo recording, on an open route."""
    with TemporaryDirectory() as folder, open_cache(Path(folder), lambda: None) as cache:
        reader = PassExtractor(cache, False, calibration, TAG_SIZE_MM, WalkRoute(), lambda *_: None)
        with closing(reader.decoder):
            return reader.read([reader.decoder.open_video(each, False) for each in parts])


def choose_views(video: Path, calibration: Path) -> list[tuple[int, float]]:
    """Return the tag and time of each view that an import would take, on an open route."""
    (reading,) = read_videos(calibration, video)
    return [(each.tag_id, shot.time_s) for each in reading.passes for shot in each.shots]


def read_video_info(video: Path) -> VideoInfo:
    """Return what a stereo video says about itself."""
    with closing(Decoder()) as decoder:
        return decoder.open_video(video, False).info


def paint_tag(image: ImageU8, corners_px: object, tag_id: int | None, border: int = 0) -> None:
    """Paint a tag, or for None a green patch, between corners in the detector's order."""
    cells = np.pad(render_tag_cells(tag_id or 0), border, constant_values=255)
    printed = np.kron(cells, np.ones((16, 16), np.uint8))[..., None].repeat(3, axis=2)
    printed = np.full_like(printed, (40, 90, 50)) if tag_id is None else printed.clip(20, 235)
    low, high = 16 * border - 0.5, 16 * (border + 8) - 0.5
    square = np.array([(low, high), (high, high), (high, low), (low, low)], np.float32)
    onto = cv2.getPerspectiveTransform(square, np.array(corners_px, np.float32))
    cv2.warpPerspective(printed, onto, image.shape[1::-1], image, borderMode=cv2.BORDER_TRANSPARENT)


def shift_tag_ids(jpeg: bytes, by: int) -> bytes:
    """Return a side-by-side JPEG in which each tag has a higher ID."""
    frame = np.asarray(cv2.imdecode(np.frombuffer(jpeg, np.uint8), cv2.IMREAD_COLOR), np.uint8)
    for tag in detect_tags(frame):
        paint_tag(frame, tag.corners_px, tag.id + by)
    return cv2.imencode(".jpg", frame)[1].tobytes()


def swap_tags(left: ImageU8, index: int) -> None:
    """Swap the tags in the (H, W, 3) left image of a pass's frame, after a third of the loop.

    The cluster's own tag is covered until the camera leaves. Another comes in from the side,
    reaches the center as the loop ends, and stays there.
    """
    height, width = left.shape[:2]
    along = (index - LOOP.start) / len(LOOP)
    if along <= 1 / 3:
        return
    for tag in detect_tags(left):
        paint_tag(left, tag.corners_px, None)
    if index < FRAMES_PER_PASS - 3:
        center = width / 2 + 0.3 * width * max(0.85 - along, -0.05), height / 2
        corners = center + 0.035 * width * np.array([(-1, 1), (1, 1), (1, -1), (-1, -1)])
        paint_tag(left, corners, NEIGHBOR, border=1)


def shake(images: Sequence[ImageU8], rng: np.random.Generator) -> list[ImageU8]:
    """Shift the images of one frame alike, as a trembling hand would."""
    height, width = images[0].shape[:2]
    x, y = rng.normal(0, TREMOR * width, 2)
    shift = np.array([[1, 0, x], [0, 1, y]], np.float32)
    shaken = (
        cv2.warpAffine(each, shift, (width, height), borderMode=cv2.BORDER_REFLECT)
        for each in images
    )
    return [np.asarray(each, np.uint8) for each in shaken]


def disturb(frames: Iterable[ImageU8]) -> Iterator[ImageU8]:
    """Shake the side-by-side frames of whole passes, and swap their tags."""
    rng = np.random.default_rng(0)
    for index, frame in enumerate(frames):
        halves = [np.ascontiguousarray(each) for each in np.hsplit(frame, 2)]
        swap_tags(halves[0], index % FRAMES_PER_PASS)
        yield np.hstack(shake(halves, rng))


def crash(*_: object) -> NoReturn:
    """End the process, as a decoder's bug would."""
    os.abort()
