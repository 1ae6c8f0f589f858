"""Pictures of simulated clusters, rendered only where the analysis looks.

The part around the tag is what `capture` would give but for the sensor's noise, at less
than half the time; beyond it the pictures are grey.
"""

import numpy as np

from fieldcam.simulator import BlockPlan, Faults, Truth
from fieldcam.simulator.capture import expose, frame_cluster
from fieldcam.simulator.render import Renderer
from fieldcam.simulator.truth import compute_truth
from fieldcam.types import Calibration, ImageU8, Region, StereoPair
from fieldcam.vision.regions import REGION_MM

MARGIN_PX = 64
"""Allows for error in the detected tag position and the wider crop of the right image."""
GRAY = 70


def render_tag_region(
    block: BlockPlan, cluster_index: int, day: float, view: int
) -> tuple[StereoPair, Truth]:
    """Render a rectified pair and its ground truth, only in the region around the tag.

    Apart from sensor noise, that region matches what `capture` gives, in less than half the time.
    The rest of each image is gray.
    """
    aimed = frame_cluster(block, cluster_index, day, view, Faults())
    renderer, camera = aimed.renderer, aimed.renderer.calibration
    region, right_region = _find_render_regions(renderer)
    left, right = renderer.view(0.0, region), renderer.view(camera.baseline_mm, right_region)
    first, second = expose(aimed.shot, left, right, camera)
    pair = StereoPair(
        _embed_in_frame(first, region, camera), _embed_in_frame(second, right_region, camera)
    )
    return pair, compute_truth(renderer, left, right)


def _find_render_regions(renderer: Renderer) -> tuple[Region, Region]:
    """Return the regions to render in the left and right images."""
    c = renderer.calibration
    tag_mm = renderer.pose.apply(renderer.scene.tag_center_mm)
    half = REGION_MM / 2 * c.px_per_mm(float(tag_mm[2])) + MARGIN_PX
    column, row = c.project(tag_mm)
    shift = c.disparity_px(float(tag_mm[2]))

    def around(center: float) -> Region:
        x0, x1 = (int(np.clip(center + s * half, 0, c.width_px)) for s in (-1, 1))
        y0, y1 = (int(np.clip(row + s * half, 0, c.height_px)) for s in (-1, 1))
        return Region(x0, y0, x1, y1)

    return around(column), around(column - shift)


def _embed_in_frame(image: ImageU8, region: Region, camera: Calibration) -> ImageU8:
    whole = np.full((camera.height_px, camera.width_px, 3), GRAY, np.uint8)
    whole[region.slices] = image
    return whole
