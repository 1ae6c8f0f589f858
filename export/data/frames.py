"""Download the published frames of the paper's camera, our only real photos with a flash."""

from hashlib import sha256
from http.client import HTTPException
from pathlib import Path
from urllib.request import urlopen

import cv2
import msgspec
import numpy as np

from fieldcam.errors import RemoteError
from fieldcam.formats.images import write_png
from fieldcam.types import Calibration

FRAME_CAMERA = Calibration(1440, 1080, 1716.0, 720.0, 540.0, 60.0)
"""The nominal camera with which the ranges in the labels were computed."""
LABELS = Path(__file__).with_name("frame_labels.json")
FRAMES = Path("export/.cache/real/fruitlets")
SOURCE = (
    "https://raw.githubusercontent.com/Kantor-Lab/fruit_associator"
    "/2b64a277ea252b9fb52814ac81d338193231a362/static/images/qual_examp"
)
FIGURES = {
    "full_matches_sel/000.png": "46b8557034a5e5511850552d6f39fcf3115e4545387c13c6d36e3bb63c952744",
    "full_matches_sel/002.png": "fefa1b6e313542c2cf94328e7b4c8f908ba2a70a972dc3afebd25f602541e908",
    "part_matches_sel/003.png": "d2e2f16687243b654a297732b1ba2bf9dec964a043bc8f6c9a7f3dbe5c5900ab",
    "part_matches_sel/004.png": "98868dffc63202650c3acdb6a33380e27c1d611dd4156aed9cb8bc9bfd0b1fce",
}
"""The path and SHA-256 of each figure."""
MAX_FIGURE_BYTES = 32 << 20
LINE_COLOR, INPAINT_RADIUS_PX = (0, 255, 0), 3


class FrameFruitlet(msgspec.Struct, frozen=True):
    """A fruitlet's body in a published frame, with a model-labelled center and width."""

    center_px: tuple[float, float]
    width_px: float
    clear: bool
    """False if its width is hidden or indistinct."""


class Frame(msgspec.Struct, frozen=True):
    """The labels of one frame."""

    tag: int
    tag_range_mm: float
    tag_corners: list[tuple[float, float, float]]
    """The x and y in pixels, and the depth in mm."""
    fruitlets: list[FrameFruitlet]


def read_frames() -> dict[str, Frame]:
    """Return the labels of the published frames, by file name."""
    return msgspec.json.decode(LABELS.read_bytes(), type=dict[str, Frame])


def download_frames(folder: Path, source: str = SOURCE) -> None:
    """Write the eight frames to a folder, and their inpainted pixels to a subfolder.

    Raises:
        RemoteError: If a figure cannot be downloaded, or does not match its checksum.
    """
    for path, checksum in FIGURES.items():
        address = f"{source.rstrip('/')}/{path}"
        try:
            with urlopen(address, timeout=60) as response:
                data = response.read(MAX_FIGURE_BYTES)
        except (OSError, ValueError, HTTPException) as error:
            raise RemoteError(
                f"Cannot download {address}: {error}.", "Check the connection, or pass --source."
            ) from error
        if sha256(data).hexdigest() != checksum:
            raise RemoteError(f"{address} does not match its checksum.", "Run the command again.")
        figure = cv2.imdecode(np.frombuffer(data, np.uint8), cv2.IMREAD_COLOR_RGB)
        assert figure is not None
        prefix = path.partition("_")[0] + Path(path).stem
        names = sorted(name for name in read_frames() if name.startswith(prefix))
        (folder / "inpainted_pixels").mkdir(parents=True, exist_ok=True)
        for name, half in zip(names, np.hsplit(figure, 2), strict=True):
            lines = 255 * (half == LINE_COLOR).all(axis=2).astype(np.uint8)
            frame = cv2.inpaint(half, lines, INPAINT_RADIUS_PX, cv2.INPAINT_NS)
            write_png(folder / "inpainted_pixels" / name, np.dstack([lines] * 3))
            write_png(folder / name, np.asarray(frame, np.uint8))
