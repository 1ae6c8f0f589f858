"""The colours of fruitlets in stored pictures, under the masks of their readings.

Worked out when they are asked for, so that pictures of any age have them. The app's own process
never imports this: it loads the image library.
"""

from sqlite_utils import Database

from fieldcam.codec.forms import ResultSchema
from fieldcam.images.colour import ColorRatio, compute_red_green_ratio
from fieldcam.session.over_days.left_images import load_rectified_left
from fieldcam.values import EntryId


def measure_fruit_colors(
    database: Database, capture: EntryId, result: ResultSchema
) -> dict[int, ColorRatio]:
    """Measure the color under each fruitlet's mask, by ID, omitting those without one.

    Colors are computed on demand, so old captures have them too. Raises the errors of
    `load_rectified_pair`.
    """
    left = load_rectified_left(database, capture, result.calibration)
    found = {}
    for fruitlet in result.fruitlets:
        mask = fruitlet.mask.to_value()
        ratio = compute_red_green_ratio(left[mask.region.slices][mask.window])
        if ratio is not None:
            found[fruitlet.id] = ratio
    return found
