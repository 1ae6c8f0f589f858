"""The shape of a Mask R-CNN that trains in a moment."""

from export.models.detector import DetectorShape
from export.models.mask_branch import MaskShape
from export.models.mask_rcnn import NetworkShape

SHAPE = NetworkShape(
    DetectorShape(neck=8, level=8, box_hidden=16), MaskShape(cells=16, widths=(8, 8, 8, 8))
)
