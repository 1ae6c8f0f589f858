"""Trees with a position and a crop load."""

from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.forecast import Counts
from fieldcam.growth.trees import TreeForecast
from fieldcam.types import GeoPoint, TreeLocation

GATE = GeoPoint(42.2531, -72.3601)


CROP_LOADS = (60.0, 100.0, 160.0)


def tree(label: str, east_m: float, north_m: float, fruit: float = 100.0) -> TreeForecast:
    at = GATE.translate(east_m, north_m)
    crop = CropForecast(CropPlan(70, 100), fruit, (fruit - 20, fruit + 20))
    place = TreeLocation(at.latitude_deg, at.longitude_deg, 2.5, 1.0, 4)
    return TreeForecast(label, 5, Counts(25, 10, 10, 5, 5), 40.0, None, crop, (9.0,), place)


ROWS = [
    tree(f"{row}{n}", 4.0 * row, 1.5 * n, CROP_LOADS[n % 3]) for row in (1, 2) for n in range(6)
]
