"""Size apple fruitlets with a phone or a stereo camera, and predict fruit set for thinning.

The public API has five entry points:

- `size` measures the fruitlets in one stereo pair.
- `Scan` follows a cluster's fruitlets through several views and visits.
- `scan_video` measures each tagged cluster in a video.
- `read_calipers` reads a caliper table, from which a forecast can be computed.
- `open` opens a data folder, read-only, for its measurements and forecasts.

Everything else in this package is internal and may change between versions.
"""

import os
from importlib import import_module
from typing import TYPE_CHECKING

from fieldcam._version import __version__ as __version__
from fieldcam.errors import FieldcamError, InputError

if TYPE_CHECKING:
    from fieldcam.api import (
        Block,
        Calipers,
        Comparison,
        DataFolder,
        Forecast,
        Recommendation,
        Scan,
        SizeResult,
        open,
        read_calipers,
        scan_video,
        size,
    )

# onnxruntime 1.29 and later write a device ID into the home folder and send usage
# data, unless this is set before it is loaded (microsoft/onnxruntime#27379).
os.environ["ORT_DISABLE_TELEMETRY"] = "1"

__all__ = [
    "Block",
    "Calipers",
    "Comparison",
    "DataFolder",
    "FieldcamError",
    "Forecast",
    "InputError",
    "Recommendation",
    "Scan",
    "SizeResult",
    "open",
    "read_calipers",
    "scan_video",
    "size",
]


def __getattr__(name: str) -> object:
    """Import the API on first use, so that `import fieldcam` loads no large library."""
    if name in __all__:
        return getattr(import_module("fieldcam.api"), name)
    raise AttributeError(f"module 'fieldcam' has no attribute {name!r}")


def __dir__() -> list[str]:
    """List the public names, for tab completion."""
    return [*__all__, "__version__"]
