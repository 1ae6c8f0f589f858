"""Torn and wrapped frames are recognized, and intact ones are not."""

from pathlib import Path

import cv2
import numpy as np
import pytest
from support.phones import encode
from support.recordings import read_frames

from export.simulator import BlockPlan, render_capture
from fieldcam.storage.formats.images import find_damaged_sides, read_image
from fieldcam.storage.formats.seams import has_seam
from fieldcam.storage.formats.video import VideoReader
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


def test_only_the_wrapped_side_is_damaged(photo: ImageU8) -> None:
    sides = {"left": (Path("l.png"), photo), "right": (Path("r.png"), np.roll(photo, 500, axis=0))}
    assert find_damaged_sides(sides) == find_damaged_sides(sides, has_all_bytes=True) == ("right",)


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
