"""The colours of fruitlets in stored pictures, under the masks of their readings.

Worked out when they are asked for, so that pictures of any age have them. The app's own process
never imports this: it loads the image library.
"""

from sqlite_utils import Database

from fieldcam.codec.forms import ReadingForm
from fieldcam.images.colour import ColourRatio, red_over_green
from fieldcam.session.over_days.left_images import rectified_left
from fieldcam.values import EntryId


def fruit_colours(
    database: Database, capture: EntryId, form: ReadingForm
) -> dict[int, ColourRatio]:
    """Measure the color under each fruitlet's mask, by ID, omitting those without one.

    Colors are computed on demand, so old captures have them too. Raises the errors of
    `load_rectified_pair`.
    """
    left = rectified_left(database, capture, form.calibration)
    found = {}
    for fruitlet in form.fruitlets:
        mask = fruitlet.mask.value()
        ratio = red_over_green(left[mask.region.slices][mask.window])
        if ratio is not None:
            found[fruitlet.id] = ratio
    return found
