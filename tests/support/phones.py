"""The left halves of the demo's recording as a phone's clips, and ways of filming them badly."""

import io
import shutil
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import redirect_stdout
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np

from fieldcam.types import TAG_SIZE_MM, ImageU8
from fieldcam.ui.cli import main
from fieldcam.ui.demo.block import VISITS
from fieldcam.ui.demo.truth import load_truth
from fieldcam.vision.tags import detect_tags
from support.recordings import FRAMES_PER_PASS, FRAMES_PER_S, LOOP, paint_tag, read_frames

BLOCK = "North"
LOCATION = "+47.4235-120.3103/"
Frames = Sequence[ImageU8]
"""The (H, W, 3) frames of one loop, in OpenCV's BGR order."""


@dataclass(frozen=True)
class PhoneSeason:
    """Two visits' clips of the demo's first cluster, and the data folder of their import."""

    folder: Path

    @property
    def clips(self) -> list[Path]:
        return [self.folder / "clips" / f"IMG_{number}.mp4" for number in (1, 2)]

    @property
    def data(self) -> Path:
        return self.folder / "data"

    def film_and_import(self) -> None:
        self.clips[0].parent.mkdir(parents=True, exist_ok=True)
        for index, clip in enumerate(self.clips):
            stated = {"creation_time": VISITS[index].started_at.isoformat(), "location": LOCATION}
            encode(
                clip, read_loop(index), metadata=stated, options={"movflags": "use_metadata_tags"}
            )
        options = "--phone", "--block", BLOCK, "--tag-size-mm", str(TAG_SIZE_MM)
        with redirect_stdout(io.StringIO()):
            assert (
                main(["import", str(self.clips[0].parent), *options, "--data", str(self.data)]) == 0
            )

    def copy(self, folder: Path) -> Path:
        """Return a copy of the data folder."""
        return Path(shutil.copytree(self.data, folder / "data"))


def read_loop(visit: int = 0, cluster: int = 0) -> list[ImageU8]:
    """Return the left halves of the frames in which the camera circles a cluster."""
    first = cluster * FRAMES_PER_PASS + LOOP.start
    frames = read_frames(VISITS[visit].video, first, len(LOOP))
    return [np.ascontiguousarray(np.hsplit(each, 2)[0]) for each in frames]


def list_true_sizes_mm(visit: int = 0, cluster: int = 0) -> dict[int, float]:
    """Return a cluster's diameters by the fruitlets' true IDs."""
    shown = load_truth(VISITS[visit].video).passes[cluster]
    return {each.id: each.diameter_mm for each in shown.fruitlets}


def encode(
    path: Path,
    frames: Iterable[ImageU8],
    codec: str = "libx264",
    pixel_format: str = "yuv420p",
    metadata: Mapping[str, str] | None = None,
    options: Mapping[str, str] | None = None,
) -> Path:
    """Write BGR frames as a phone would. `options` are the container's."""
    quality = {
        "libx264": {"crf": "18", "preset": "ultrafast"},
        "libx265": {"crf": "18", "preset": "ultrafast", "x265-params": "log-level=none:bframes=0"},
        "libsvtav1": {"crf": "20", "preset": "12"},
    }
    with av.open(path, "w", options=dict(options or {})) as container:
        container.metadata.update(metadata or {})
        stream = container.add_stream(codec, FRAMES_PER_S, quality[codec])
        assert isinstance(stream, av.VideoStream)
        stream.cctx.pix_fmt = pixel_format
        for index, frame in enumerate(frames):
            if index == 0:
                stream.cctx.height, stream.cctx.width = frame.shape[:2]
                # As root, SVT-AV1 gives real-time priority to the thread that starts it.
                with ThreadPoolExecutor(1) as starter:
                    starter.submit(container.start_encoding).result()
            pixels = av.VideoFrame.from_ndarray(np.ascontiguousarray(frame), "bgr24")
            pixels.pts = index
            pixels.time_base = Fraction(1, FRAMES_PER_S)
            container.mux(stream.encode(pixels))
        container.mux(stream.encode())
    return path


def flag_rotation(path: Path, quarter_turns: int) -> None:
    """Make an MP4 file say that players should turn it clockwise."""
    cos, sin = [(1, 0), (0, 1), (-1, 0), (0, -1)][quarter_turns % 4]
    content = bytearray(path.read_bytes())
    at = content.rindex(b"tkhd") + 44
    content[at : at + 20] = (np.array([cos, sin, 0, -sin, cos]) << 16).astype(">i4").tobytes()
    path.write_bytes(content)


def warp(frame: ImageU8, zoom: float = 1, shift_px: Sequence[float] = (0, 0)) -> ImageU8:
    """Magnify a frame about its center, and then shift it."""
    height, width = frame.shape[:2]
    matrix = cv2.getRotationMatrix2D((width / 2, height / 2), 0, zoom)
    matrix[:, 2] += np.array(shift_px)
    return np.asarray(cv2.warpAffine(frame, matrix, (width, height)), np.uint8)


def move_card(frames: Frames, shifts: Iterable[Sequence[float]]) -> list[ImageU8]:
    """Move each frame's tag by (x, y) times its height."""
    moved = []
    for frame, shift in zip(frames, shifts, strict=True):
        moved.append(painted := frame.copy())
        for tag in detect_tags(frame):
            corners_px = np.array(tag.corners_px)
            paint_tag(painted, corners_px, None)
            corners_px += np.ptp(corners_px[:, 1]) * np.array(shift)
            paint_tag(painted, corners_px, tag.id, border=1)
    return moved


def hold_fruit(frames: Frames) -> list[ImageU8]:
    """Add a fruitlet that a hand carries along with the phone, and so nearer than the cluster."""
    fruitlet = load_truth(VISITS[0].video).passes[0].fruitlets[0]
    x, y = map(round, fruitlet.centers_px[LOOP.start])
    patch = cv2.resize(frames[0][y - 40 : y + 40, x - 40 : x + 40], (130, 130))
    held = []
    for index, frame in enumerate(frames):
        held.append(painted := frame.copy())
        left = round(x + 20 + 8 * np.sin(index / 5))
        top = round(y - 160 + 8 * np.cos(index / 7))
        painted[top : top + 130, left : left + 130] = patch
    return held


def cover_tag(frames: Frames, every: int) -> list[ImageU8]:
    """Cover the tag in all frames but the first few, and one of `every`."""
    covered = []
    for index, frame in enumerate(frames):
        covered.append(painted := frame.copy())
        if index >= 3 and index % every:
            for tag in detect_tags(frame):
                paint_tag(painted, tag.corners_px, None)
    return covered


def _flap(frames: Frames) -> Frames:
    return move_card(frames, np.random.default_rng(0).normal(0, 0.6, (len(frames), 2)).tolist())


def _zoom(frames: Frames) -> Frames:
    zooms = np.linspace(0.8, 1.5, len(frames)).tolist()
    return [warp(frame, zoom) for frame, zoom in zip(frames, zooms, strict=True)]


BADLY_FILMED: dict[str, Callable[[Frames], Frames]] = {
    "little-movement": lambda frames: [*frames[:3], *frames[2::-1]] * 3,
    "turning-on-the-spot": lambda frames: [
        warp(frames[0], 1, (150 * np.sin(k / 4), 100 * np.cos(k / 4))) for k in range(25)
    ],
    "zooming": _zoom,
    "longer-lens": lambda frames: [*frames[:28], *(warp(each, 2) for each in frames[28:])],
    "wider-lens": lambda frames: [*frames[:28], *(warp(each, 0.55) for each in frames[28:])],
    "slow-motion": lambda frames: [each for each in frames for _ in range(4)],
    "tag-cut-off": lambda frames: [warp(each, 1, (0, 480)) for each in frames],
    "tag-rarely-read": lambda frames: cover_tag(frames, 14),
    "flapping-card": _flap,
    "drifting-card-one-way": lambda frames: move_card(
        frames[20:38], [(k / 50, 0) for k in range(18)]
    ),
    "fruit-in-the-hand": hold_fruit,
    "far-away": lambda frames: [warp(each, 0.4) for each in frames],
    "blurred": lambda frames: [np.asarray(cv2.blur(each, (13, 1)), np.uint8) for each in frames],
}
