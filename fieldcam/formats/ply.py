"""Export of point clouds as PLY for CloudCompare, MeshLab, Open3D and similar tools."""

from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np
import numpy.typing as npt

from fieldcam.formats.reviewed import ReviewedCapture
from fieldcam.types import DisparityWindow, ImageU8
from fieldcam.vision.clustering import CloudParameters, back_project, find_depth_edges

NO_FRUITLET = -1
VERTEX = np.dtype(
    [
        *((axis, "<f4") for axis in "xyz"),
        *((color, "u1") for color in ("red", "green", "blue")),
        ("fruitlet", "<i2"),
        ("target", "u1"),
    ]
)
"""The vertex layout. `fruitlet` is -1 for background, and `target` is 1 in the tagged cluster."""
_TYPES = {"<f4": "float", "|u1": "uchar", "<i2": "short"}


def ply_files(captures: Iterable[tuple[ReviewedCapture, ImageU8]]) -> Iterator[tuple[str, bytes]]:
    """Yield a file name and content for each capture that has depth.

    Each capture comes with its rectified (H, W, 3) left image.
    """
    for capture, left in captures:
        if capture.result.window is not None:
            yield f"{capture.name}.ply", encode_capture_ply(capture, capture.result.window, left)


def encode_capture_ply(capture: ReviewedCapture, window: DisparityWindow, left: ImageU8) -> bytes:
    """Encode a capture's point cloud, colored from its rectified (H, W, 3) left image.

    Points are in the camera frame, in mm.
    """
    result = capture.result
    region = window.region
    disparity_px = window.disparity_px.copy()
    disparity_px[find_depth_edges(disparity_px, CloudParameters().jump_ratio)] = np.nan
    points_mm, pixels = back_project(disparity_px, region, result.calibration)
    vertices = np.zeros(len(points_mm), VERTEX)
    for column, axis in enumerate("xyz"):
        vertices[axis] = points_mm[:, column]
    for channel, color in enumerate(("red", "green", "blue")):
        vertices[color] = left[region.slices][*pixels, channel]
    vertices["fruitlet"] = NO_FRUITLET
    for fruitlet in result.fruitlets:
        inside = fruitlet.mask.crop_to(region)[pixels]
        vertices["fruitlet"][inside] = fruitlet.id
        vertices["target"][inside] = fruitlet.in_target
    return encode_ply(vertices, _comments(capture))


def encode_ply(vertices: npt.NDArray[Any], comments: Iterable[str]) -> bytes:
    """Encode (N,) vertices of dtype `VERTEX` as a PLY file."""
    lines = [
        "ply",
        "format binary_little_endian 1.0",
        *(f"comment {comment}" for comment in comments),
        f"element vertex {len(vertices)}",
        *(f"property {_TYPES[VERTEX[name].str]} {name}" for name in VERTEX.names or ()),
        "end_header\n",
    ]
    return "\n".join(lines).encode("ascii", "replace") + vertices.tobytes()


def _comments(capture: ReviewedCapture) -> Iterator[str]:
    """Yield the PLY header comments that describe the capture, its axes and fruitlets."""
    yield f"cluster {capture.tag_id} on {capture.day}, view {capture.view}, capture {capture.id}"
    if capture.exposure.simulated:
        yield "simulated"
    yield "millimeters from the left camera: x right, y down, z forward"
    for fruitlet in capture.result.fruitlets:
        size = "not sized" if fruitlet.diameter_mm is None else f"{fruitlet.diameter_mm:.2f} mm"
        where = "target" if fruitlet.in_target else "other cluster"
        number = capture.numbers.get(fruitlet.id)
        tracked = "not tracked" if number is None else f"number {number}"
        yield f"fruitlet {fruitlet.id} is {tracked}: {size}, {where}"
