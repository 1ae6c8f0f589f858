"""The AprilTag C library, through whichever of its two Python bindings is installed.

`pyapriltags` is always there. `pupil-apriltags` must be compiled, and so is the extra `pupil`.
"""

import threading
from collections.abc import Iterable
from dataclasses import dataclass
from importlib.util import find_spec
from typing import TYPE_CHECKING

from fieldcam.types import Floats, ImageU8

if TYPE_CHECKING or find_spec("pupil_apriltags"):
    from pupil_apriltags import Detector
else:
    from pyapriltags import Detector


@dataclass(frozen=True, slots=True, eq=False)
class Detection:
    """A tag as the library found it. The first pixel's center is at (0.5, 0.5)."""

    family: str
    tag_id: int
    decision_margin: float
    center: Floats
    """(2,) x and y in pixels."""
    corners: Floats
    """(4, 2) x and y in pixels."""


class _SafeDetector(Detector):
    """A detector that can have several families, and frees its C resources in a safe order.

    `pupil-apriltags` loads only one of the families that it is given. It also frees that first,
    although destroying the detector still reads it.
    """

    def add_family(self, name: str) -> None:
        """Detect a further family, correcting one wrong bit.

        The bindings correct two, which takes a table of 170 MB for tagStandard41h12.
        """
        create = getattr(self.libc, f"{name}_create")
        create.restype = type(next(iter(self.tag_families.values())))
        self.tag_families[name] = family = create()
        self.libc.apriltag_detector_add_family_bits(self.tag_detector_ptr, family, 1)

    def __del__(self) -> None:
        if self.tag_detector_ptr is None:
            return
        self.libc.apriltag_detector_destroy.restype = None
        self.libc.apriltag_detector_destroy(self.tag_detector_ptr)
        self.tag_detector_ptr = None
        while self.tag_families:
            name, family = self.tag_families.popitem()
            destroy = getattr(self.libc, f"{name}_destroy")
            destroy.restype = None
            destroy(family)


class SharedDetector:
    """A thread-safe detector. The C code processes one image at a time."""

    def __init__(self, family: str, decimation: float = 1.0, others: Iterable[str] = ()) -> None:
        """Create a detector for a family and any `others` that searches at 1 / `decimation`.

        Decoding and corner positions use the full-resolution image.
        """
        self._lock = threading.Lock()
        # The library occasionally crashes with more threads, because its worker pool starts before
        # its mutexes are initialized (AprilRobotics/apriltag issue 339).
        self._detector = _SafeDetector(
            families=family, nthreads=1, quad_decimate=decimation, refine_edges=0
        )
        for other in others:
            self._detector.add_family(other)

    def detect(self, gray: ImageU8) -> list[Detection]:
        """Return all candidates in an (H, W) image."""
        with self._lock:
            tags = self._detector.detect(gray)
        return [
            Detection(
                tag.tag_family.decode(), tag.tag_id, tag.decision_margin, tag.center, tag.corners
            )
            for tag in tags
        ]
