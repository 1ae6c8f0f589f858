"""Small windows with drawn discs, which are much faster to make than renders."""

import numpy as np
import torch

from export.data.segmentation.bank import Bank, Source
from export.data.segmentation.windows import Part, Window

CPU = torch.device("cpu")


def draw_window(center_px=(150.3, 90.8), radius_px=18.0, is_rendered=True):
    """Return a white disc on black, whose left quarter a calyx hides if it is rendered."""
    x, y = center_px
    rows, columns = np.mgrid[:300, :420] + 0.5
    distances = np.hypot(columns - x, rows - y)
    image = np.dstack([255 * np.clip(radius_px + 0.5 - distances, 0, 1)] * 3).astype(np.uint8)
    labels = (distances < radius_px).astype(np.uint8)
    parts = np.where(distances > 2 * radius_px, Part.BACKDROP, Part.OTHER).astype(np.uint8)
    parts[(labels > 0) & (columns < x - radius_px / 2)] = Part.CALYX
    cores = np.array([[x, y, radius_px, radius_px, 0.3]], np.float32)
    return Window(image, labels, cores, parts=parts if is_rendered else None)


def load_bank(*windows):
    return Bank.load([Source(windows)], CPU)
