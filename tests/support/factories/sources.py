"""The instruments as parameters of a test."""

import pytest

from fieldcam.types import SizeSource

SOURCES = [
    SizeSource.CAMERA,
    SizeSource.CALIPERS,
    # A phone takes nearly the same paths as a stereo camera, so the fast suite leaves it out.
    pytest.param(SizeSource.PHONE, marks=pytest.mark.integration),
]
