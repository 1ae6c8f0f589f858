"""The paper's networks with random weights, which run as fast as trained ones.

`python -m export.benchmarks.baselines NAME OUT.onnx` exports one of them to ONNX.
"""

import sys
from pathlib import Path

import torch
from torchvision.models.detection import MaskRCNN, maskrcnn_resnet50_fpn

from export.convert.mask_rcnn_graph import StockGraph
from export.convert.segmentation import write_onnx
from export.convert.stereo import export_onnx
from export.models.raft import OFFICIAL, REALTIME, RaftStereo

DETECTIONS = 20
"""The number of masks to compute, about the number of fruitlets in a typical image."""
REALTIME_ITERATIONS = 7


def build_mask_rcnn() -> MaskRCNN:
    """Build torchvision's Mask R-CNN with a ResNet-50-FPN backbone."""
    torch.manual_seed(0)
    # Random scores would fail any threshold, so always keep the top few detections.
    return maskrcnn_resnet50_fpn(
        weights=None,
        weights_backbone=None,
        num_classes=2,
        box_score_thresh=0.0,
        box_detections_per_img=DETECTIONS,
    ).eval()


def build_raft_stereo(published: bool) -> RaftStereo:
    """Build RAFT-Stereo in its published or its real-time configuration."""
    torch.manual_seed(0)
    return RaftStereo(OFFICIAL if published else REALTIME).eval()


def export_baseline(name: str, path: Path) -> None:
    """Export the network of the named benchmark candidate to ONNX."""
    if name == "mask-rcnn-onnx":
        write_onnx(StockGraph(build_mask_rcnn()), path)
    else:
        network = build_raft_stereo(published=False)
        # Random weights amplify rounding error, so the parity check is meaningless here.
        export_onnx(network, REALTIME_ITERATIONS, path, limit_px=1e9, sizes=((96, 128),))


if __name__ == "__main__":
    export_baseline(sys.argv[1], Path(sys.argv[2]))
