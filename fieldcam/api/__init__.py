"""The public Python API, which the package root exports. `size` and `forecast` are built on it.

Read `pairs.py` first. The examples use the files that `examples/make_sample_data.py` writes. Large
libraries are imported inside the functions that need them, so that reading a caliper table does not
load OpenCV.
"""

from fieldcam.api.clusters import Scan, scan_video
from fieldcam.api.data_folders import Block, DataFolder, open
from fieldcam.api.forecasts import Calipers, Comparison, Forecast, Recommendation, read_calipers
from fieldcam.api.pairs import SizeResult, size

__all__ = [
    "Block",
    "Calipers",
    "Comparison",
    "DataFolder",
    "Forecast",
    "Recommendation",
    "Scan",
    "SizeResult",
    "open",
    "read_calipers",
    "scan_video",
    "size",
]
