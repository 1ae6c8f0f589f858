"""Masks exported as polygons are reproduced by pycocotools."""

import numpy as np
from hypothesis import given
from hypothesis import strategies as st
from hypothesis.extra.numpy import arrays
from pycocotools import mask as coco_mask
from scipy import ndimage

from fieldcam.formats.coco import trace_polygons
from fieldcam.types import BoolMask, Mask

WIDTH, HEIGHT = 60, 50


def drawn(outlines: list[list[float]]) -> BoolMask:
    """Rasterize outlines to a (HEIGHT, WIDTH) mask with pycocotools."""
    rle = coco_mask.merge(coco_mask.frPyObjects(outlines, HEIGHT, WIDTH))
    return np.asarray(coco_mask.decode(rle), np.bool_)


@given(arrays(np.uint8, (6, 7)), st.integers(1, 5), st.integers(1, 20), st.integers(1, 15))
def test_pycocotools_reproduces_the_mask(noise: np.ndarray, zoom: int, x0: int, y0: int) -> None:
    """Multi-part blobs match to the pixel, except that holes and cracks are filled."""
    window = np.asarray(ndimage.zoom(noise.astype(np.float32), zoom, order=1) > 127)
    outlines = trace_polygons(Mask(x0, y0, window))
    assert bool(outlines) == window.any()
    if outlines:
        assert all(len(each) >= 6 and len(each) % 2 == 0 for each in outlines)
        shown, mask = drawn(outlines), np.zeros((HEIGHT, WIDTH), np.bool_)
        mask[y0 : y0 + window.shape[0], x0 : x0 + window.shape[1]] = window
        closed = ndimage.binary_closing(mask, np.ones((3, 3), np.bool_))
        assert not (mask & ~shown).any()
        assert not (shown & ~ndimage.binary_fill_holes(closed)).any()
