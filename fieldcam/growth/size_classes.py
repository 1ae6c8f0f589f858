"""The size classes from which fruitlets without a growth rate get their chance to persist."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from fieldcam.growth.intervals import FruitletInterval
from fieldcam.types import BoolMask, Floats

MAX_SIZE_CLASSES, MIN_CLASS_FRUITLETS = 8, 20


@dataclass(frozen=True, slots=True)
class SizeRange:
    """The diameters of a size class on one visit. The smallest and largest class lack a limit."""

    visit: int
    """The index among the block's visits."""
    above_mm: float | None
    up_to_mm: float | None


@dataclass(frozen=True, slots=True, eq=False)
class SizeClass:
    """Fruitlets without a rate, and the donors of their size whose mean outcome they get."""

    sizes: SizeRange | None
    """None for the fruitlets that never had a size, whose donors are of all sizes."""
    recipients: npt.NDArray[np.intp]
    donors: npt.NDArray[np.intp]


def classify_present(fruitlets: Sequence[FruitletInterval]) -> list[SizeClass]:
    """Return the classes of the unrated fruitlets on the tree, whose donors are the rated ones."""
    is_rated = np.array([interval.growth is not None for interval in fruitlets])
    is_present = np.array([interval.is_present for interval in fruitlets])
    return list(_classify(fruitlets, is_present & ~is_rated, is_rated))


def classify_unseen(fruitlets: Sequence[FruitletInterval]) -> list[SizeClass]:
    """Return the classes of the fruitlets that the later visit skipped or did not find.

    They may have fallen, so their donors are all fruitlets of known status, including the
    recipients of `classify_present`. A skipped cluster has no donors: only its losses are known,
    and counting them without its survivors would lower the fruit set.
    """
    is_rated = np.array([interval.growth is not None for interval in fruitlets])
    is_unseen = np.array([interval.missed_visits is not None for interval in fruitlets])
    tags = np.array([interval.fruitlet.tag_id for interval in fruitlets])
    is_skipped = np.isin(tags, tags[[interval.missed_visits == 0 for interval in fruitlets]])
    return list(_classify(fruitlets, is_unseen, is_rated | ~(is_unseen | is_skipped)))


def _classify(
    fruitlets: Sequence[FruitletInterval], is_recipient: BoolMask, is_donor: BoolMask
) -> Iterator[SizeClass]:
    """Group the recipients by their size on the last visit that sized both them and a donor."""
    sizes_mm: Floats = np.array([interval.sizes_mm for interval in fruitlets])
    is_left = is_recipient.copy()
    for visit in reversed(range(sizes_mm.shape[1])):
        size_mm = sizes_mm[:, visit]
        donors = is_donor & (size_mm > 0)
        if not donors.any():
            continue
        recipients = is_left & (size_mm > 0)
        is_left &= ~recipients
        count = np.clip(donors.sum() // MIN_CLASS_FRUITLETS, 1, MAX_SIZE_CLASSES)
        fractions = np.arange(1, count + 1) / count
        limits_mm = np.unique(np.quantile(size_mm[donors], fractions, method="lower"))[:-1]
        classes = np.searchsorted(limits_mm, size_mm)
        bounds_mm = [None, *limits_mm.tolist(), None]
        for index in np.unique(classes[recipients]):
            sizes = SizeRange(visit, bounds_mm[index], bounds_mm[index + 1])
            is_in_class = classes == index
            yield SizeClass(
                sizes,
                np.flatnonzero(recipients & is_in_class),
                np.flatnonzero(donors & is_in_class),
            )
    if is_left.any():
        yield SizeClass(None, np.flatnonzero(is_left), np.flatnonzero(is_donor))
