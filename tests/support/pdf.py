"""Rendering of PDF files, as a printer would."""

import numpy as np
from pypdfium2 import PdfDocument

from fieldcam.types import ImageU8

POINTS_PER_MM = 72 / 25.4


def render_pages(document: bytes, px_per_mm: float) -> list[ImageU8]:
    """Return each page as an (H, W) image."""
    # PDFium stretches a page to the next whole pixel, so a rounding error must not add one.
    scale = px_per_mm / POINTS_PER_MM * (1 - 1e-6)
    pages = PdfDocument(document)
    return [np.array(page.render(scale, grayscale=True).to_pil()) for page in pages]


def read_text(document: bytes) -> str:
    """Return the text of the first page."""
    return PdfDocument(document)[0].get_textpage().get_text_bounded()
