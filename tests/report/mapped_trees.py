"""Trees with a position and a verdict."""

from fieldcam.growth.crop import CropForecast, CropPlan, CropVerdict
from fieldcam.growth.forecast import Counts
from fieldcam.growth.trees import TreeForecast
from fieldcam.values import GeoPoint, TreePlace

GATE = GeoPoint(42.2531, -72.3601)


LIKELY = {60.0: CropVerdict.TOO_FEW, 100.0: CropVerdict.ON_TARGET, 160.0: CropVerdict.TOO_MANY}


def tree(label: str, east_m: float, north_m: float, fruit: float = 100.0) -> TreeForecast:
    at = GATE.moved(east_m, north_m)
    crop = CropForecast(CropPlan(70, 100), fruit, (50.0, 200.0), fruit)
    place = TreePlace(at.latitude_deg, at.longitude_deg, 2.5, 1.0, 4)
    return TreeForecast(label, 5, Counts(25, 10, 10, 5, 5), (9.0,), crop, LIKELY[fruit], place)


ROWS = [
    tree(f"{row}{n}", 4.0 * row, 1.5 * n, list(LIKELY)[n % 3]) for row in (1, 2) for n in range(6)
]
