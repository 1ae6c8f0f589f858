"""Export of images and fruitlet masks in COCO format for labeling and training tools.

Masks are polygons, which all such tools accept and which are easy to edit. Coordinates are pixel
edges: pixel i spans i to i + 1. Images are cropped to the searched region, because fruit outside it
has no mask and would be learned as background.
"""

import json
from collections.abc import Iterable, Iterator

import cv2
import numpy as np

from fieldcam._version import __version__
from fieldcam.formats.images import encode_png
from fieldcam.formats.output import Json, round_optional
from fieldcam.formats.reviewed import ReviewedCapture
from fieldcam.types import Detection, Flag, ImageU8, Mask

ANNOTATIONS = "annotations/instances_default.json"
IMAGES = "images/default"
"""The layout of a CVAT task export."""
CATEGORY = "fruitlet"
ZOOM = 4
"""Outlines are traced to a quarter of a pixel."""
EDGE_THRESHOLD = 0.375
"""The threshold that puts the centers of the upsampled border cells on the mask's edge."""
SIMPLIFY_PX = 0.25
"""The polygon simplification tolerance. Rasterized polygons match the mask to within a pixel."""


def coco_files(captures: Iterable[tuple[ReviewedCapture, ImageU8]]) -> Iterator[tuple[str, bytes]]:
    """Yield the name and content of each file in a COCO data set.

    Each capture comes with its rectified (H, W, 3) left image.
    """
    images: list[Json] = []
    annotations: list[Json] = []
    for number, (capture, left) in enumerate(captures, 1):
        file_name = f"{capture.name}.png"
        yield f"{IMAGES}/{file_name}", encode_png(left[capture.region.slices])
        images.append({"id": number, "file_name": file_name, **_image_entry(capture)})
        for annotation in _annotations(capture):
            annotations.append({"id": len(annotations) + 1, "image_id": number, **annotation})
    document = {
        "info": {"description": "Fruitlets sized by fieldcam", "version": __version__},
        "licenses": [],
        "categories": [{"id": 1, "name": CATEGORY, "supercategory": "fruit"}],
        "images": images,
        "annotations": annotations,
    }
    yield ANNOTATIONS, json.dumps(document, allow_nan=False).encode()


def _image_entry(capture: ReviewedCapture) -> Json:
    """Return the COCO image fields for a capture: size, date and identifying attributes."""
    region = capture.region
    attributes = {
        "cluster": capture.tag_id,
        "date": str(capture.day),
        "view": capture.view,
        "capture": capture.id,
        "simulated": capture.exposure.simulated,
        "x0_px": region.x0,
        "y0_px": region.y0,
        "without_mask": capture.without_mask,
    }
    return {
        "width": region.width,
        "height": region.height,
        "date_captured": capture.exposure.taken_at.isoformat(),
        "attributes": attributes,
    }


def _annotations(capture: ReviewedCapture) -> Iterator[Json]:
    """Yield a COCO annotation for each fruitlet with a mask in the exported image region."""
    for fruitlet in capture.result.fruitlets:
        mask = Mask(0, 0, fruitlet.mask.crop_to(capture.region)).tight
        outlines = trace_polygons(mask)
        if outlines:
            region = mask.region
            yield {
                "category_id": 1,
                "segmentation": outlines,
                "area": mask.area_px,
                "bbox": [region.x0, region.y0, region.width, region.height],
                "iscrowd": 0,
                "attributes": _fruitlet_attributes(capture, fruitlet),
            }


def _fruitlet_attributes(capture: ReviewedCapture, fruitlet: Detection) -> Json:
    """Return a fruitlet's number, target membership, diameter and score for COCO."""
    return {
        "fruitlet": capture.numbers.get(fruitlet.id),
        "in_target": fruitlet.in_target,
        "manual": Flag.MANUAL in fruitlet.flags,
        "diameter_mm": round_optional(fruitlet.diameter_mm, 2),
        "score": round_optional(fruitlet.score, 3),
    }


def trace_polygons(mask: Mask) -> list[list[float]]:
    """Return flat x, y polygons around each component of a mask, with holes filled."""
    window = np.pad(mask.window, 1).astype(np.float32)
    height, width = window.shape
    zoomed = cv2.resize(window, (width * ZOOM, height * ZOOM), interpolation=cv2.INTER_LINEAR)
    inside = (zoomed > EDGE_THRESHOLD).astype(np.uint8)
    pieces, _ = cv2.findContours(inside, cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_NONE)
    return [list(_corners(piece, mask)) for piece in pieces]


def _corners(piece: Iterable[object], mask: Mask) -> Iterator[float]:
    """Return a zoomed contour as a simplified polygon of flat x, y pixel coordinates."""
    cells = cv2.approxPolyDP(np.asarray(piece, np.int32), SIMPLIFY_PX * ZOOM, closed=True)
    corners_px = (cells.reshape(-1, 2) + 0.5) / ZOOM - 1 + (mask.x0, mask.y0)
    return (float(value) for value in corners_px.ravel())
