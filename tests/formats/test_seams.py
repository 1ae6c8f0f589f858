"""Torn and wrapped frames are recognized, and intact ones are not."""

from pathlib import Path

import cv2
import numpy as np
import pytest
from support.phones import encode
from support.recordings import read_frames

from export.simulator import BlockPlan, render_capture
from fieldcam.formats.damage import find_damaged_sides
from fieldcam.formats.images import read_image
from fieldcam.formats.seams import has_seam
from fieldcam.formats.video import VideoReader
from fieldcam.types import ImageU8

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def photo() -> ImageU8:
    return render_capture(BlockPlan.plan(1, 70), 0, 4).pair.left


def compress(image: ImageU8, quality: int) -> ImageU8:
    encoded = cv2.imencode(".jpg", image, [cv2.IMWRITE_JPEG_QUALITY, quality])[1]
    return np.asarray(cv2.imdecode(encoded, cv2.IMREAD_COLOR), np.uint8)


def tear(image: ImageU8, row: int, moved_px: tuple[int, int]) -> ImageU8:
    return np.vstack([np.roll(image, moved_px, axis=(0, 1))[:row], image[row:]])


@pytest.mark.parametrize("row", [403, 560])
@pytest.mark.parametrize("moved_px", [(8, 0), (-12, 0), (0, 8), (500, 0)])
def test_tear_is_found(photo: ImageU8, row: int, moved_px: tuple[int, int]) -> None:
    torn = tear(photo, row, moved_px)
    assert has_seam(torn) and has_seam(compress(torn, 95))


def find_damage_in_yuyv(frame: ImageU8) -> tuple[str, ...]:
    """Check (H, W, 2) pixels as a walk does."""
    left, right = np.hsplit(frame, 2)
    return find_damaged_sides({"left": (Path("f.pgm"), left), "right": (Path("f.pgm"), right)})


def make_yuyv(photo: ImageU8) -> ImageU8:
    both = np.hstack([photo[:, :-100], photo[:, 100:]])
    return np.asarray(cv2.cvtColor(both, cv2.COLOR_RGB2YUV_YUYV), np.uint8)


@pytest.mark.parametrize("lost", [np.s_[500:516], np.s_[:40], np.s_[-40:], np.s_[500, 200:712]])
def test_zeros_in_a_yuyv_frame_are_damage(photo: ImageU8, lost: slice) -> None:
    frame = make_yuyv(photo)
    frame[lost] = 0
    assert find_damage_in_yuyv(frame)


@pytest.mark.parametrize("is_gray", [False, True])
@pytest.mark.parametrize("count", [1, 2, 3, -1, 1024])
def test_shifted_bytes_are_damage(photo: ImageU8, count: int, is_gray: bool) -> None:
    frame = make_yuyv(photo[..., [1, 1, 1]] if is_gray else photo)
    assert find_damage_in_yuyv(np.roll(frame, count))
    if count != 2:  # One pixel in only a part of the frame is not always noticed.
        assert find_damage_in_yuyv(np.vstack([frame[:540], np.roll(frame[540:], count)]))


def test_darkness_saturation_and_black_borders_are_no_damage(photo: ImageU8) -> None:
    frames = [make_yuyv(image) for image in (photo, photo // 20, 0 * photo, photo, photo)]
    frames[3][:20] = 255, 128
    for half in np.hsplit(frames[4], 2):
        half[:60] = half[-60:] = half[:, :60] = half[:, -60:] = 0, 128
    assert not any(map(find_damage_in_yuyv, frames))


def test_only_the_wrapped_side_is_damaged(photo: ImageU8) -> None:
    sides = {"left": (Path("l.png"), photo), "right": (Path("r.png"), np.roll(photo, 500, axis=0))}
    assert find_damaged_sides(sides) == ("right",)


@pytest.mark.parametrize("quality", [50, 95])
def test_jpeg_blocks_and_uniform_borders_are_no_seams(photo: ImageU8, quality: int) -> None:
    boxed = np.pad(photo, ((101, 60), (0, 0), (0, 0)))
    assert not any(
        map(has_seam, [photo, boxed, compress(photo, quality), compress(boxed, quality)])
    )


def test_real_photos_have_no_seam_until_they_are_torn(real: Path) -> None:
    frames = [read_image(path) for path in sorted(real.glob("fruitlets/*.png"))]
    others = [*real.glob("tomato_green/images/*"), *real.glob("apples_green/images/*")]
    assert len(frames) == 8 and not any(map(has_seam, [*frames, *map(read_image, others)]))
    assert all(has_seam(tear(each, len(each) // 2, (4, 0))) for each in frames)


def test_blocks_of_a_video_are_no_seams() -> None:
    frames = list(read_frames(first=80, count=30))[::3]
    assert not any(has_seam(half) for each in frames for half in np.hsplit(each, 2))
    assert has_seam(tear(frames[0], 560, (0, 8)))


@pytest.mark.parametrize("codec", ["libsvtav1", "libx265"])
def test_large_blocks_of_newer_codecs_are_no_seams(tmp_path: Path, codec: str) -> None:
    reader = VideoReader(encode(tmp_path / "a.mp4", read_frames(first=10, count=8), codec))
    images = [image for _, image in iter(lambda: reader.read_preview(1), None)]
    assert len(images) == 8 and not any(map(has_seam, images))
    assert has_seam(tear(images[0], 576, (500, 0)))
