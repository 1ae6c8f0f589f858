"""A JPEG frame with a hole is refused, however the camera pads its frames."""

import re
from collections.abc import Callable

import cv2
import numpy as np
import pytest

from fieldcam.formats.jpeg import decode_complete_jpeg

SIZE_PX = (1280, 360)
PADDINGS: dict[str, Callable[[bytes], bytes]] = {
    "none": lambda data: data,
    "header": lambda data: data.replace(b"\xff\xdb", b"\0\0\0\xff\xdb", 1),
    "version": lambda data: data.replace(b"JFIF\0\1", b"JFIF\0\2", 1),
    "end": lambda data: data[:-2] + bytes(300) + data[-2:],
    "restarts": lambda data: re.sub(rb"\xff[\xd0-\xd7]", lambda m: bytes(6) + m[0], data),
}


@pytest.mark.integration
@pytest.mark.parametrize("padding", PADDINGS)
@pytest.mark.parametrize("restart_interval", [0, 4, 80])
def test_only_frames_without_a_hole_are_decoded(padding: str, restart_interval: int) -> None:
    rng = np.random.default_rng(0)
    scene = cv2.GaussianBlur(rng.normal(110, 90, (*SIZE_PX[::-1], 3)), (0, 0), 1.5)
    options = [cv2.IMWRITE_JPEG_RST_INTERVAL, restart_interval]
    encoded = cv2.imencode(".jpg", scene.clip(0, 255).astype(np.uint8), options)[1]
    frame = PADDINGS[padding](encoded.tobytes())
    assert decode_complete_jpeg(frame) is not None
    for start in rng.integers(len(frame) // 10, len(frame) * 8 // 10, 20):
        for length in (1024, 3072):
            assert decode_complete_jpeg(frame[:start] + frame[start + length :]) is None


def test_unset_scan_parameters_hide_no_gap_and_refuse_no_gray_area() -> None:
    scene = cv2.GaussianBlur(np.random.default_rng(0).normal(110, 90, (240, 320, 3)), (0, 0), 1.5)
    scene[:32, :128] = 128

    def encode(image: np.ndarray) -> tuple[bytes, bytes]:
        usual = cv2.imencode(".jpg", image.clip(0, 255).astype(np.uint8))[1].tobytes()
        return usual, usual.replace(b"\x03\x11\x00\x3f\x00", b"\x03\x11\x00\x00\x00", 1)

    usual, unset = encode(scene)
    assert usual != unset
    assert np.array_equal(decode_complete_jpeg(unset), decode_complete_jpeg(usual))
    usual, unset = encode(scene[32:])
    for start in range(len(usual) // 5, len(usual) * 4 // 5, 997):
        torn = (decode_complete_jpeg(data[:start] + data[start + 64 :]) for data in (usual, unset))
        assert len({image is None for image in torn}) == 1
