"""Detectron2's Mask R-CNN, rebuilt from weights and configuration without Detectron2."""

from export.models.detectron2.config import read_config
from export.models.detectron2.network import build_detectron2

__all__ = ["build_detectron2", "read_config"]
