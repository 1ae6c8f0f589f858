"""A phone's clips that need no decoder and no networks, for tests of what an import decides.

Each file holds a description of its loops around the balls of `phone_loops.py`.
"""

import io
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import UTC, date, datetime
from functools import cache
from pathlib import Path
from threading import Lock
from typing import Any

import msgspec
import numpy as np
import pytest
from PIL import Image

from fieldcam.errors import VideoError
from fieldcam.storage.store.folder import Objects
from fieldcam.storage.store.store import open_read_only
from fieldcam.types import TAG_SIZE_MM, Expectation, PixelFormat, SavedCapture
from fieldcam.types.pass_results import PassResult
from fieldcam.types.serialization import EncodedResult
from fieldcam.types.videos import FoundPass, Shot, VideoContents, VideoInfo, make_trajectory_point
from fieldcam.workflows.importing.requests import ImportReport, ImportRequest
from fieldcam.workflows.importing.run import run_import
from fieldcam.workflows.importing.view_selection import Decoder
from support.factories.results import encoded
from support.phone_loops import CENTERS_MM, DIAMETERS_MM, LOOP, analyze, film
from support.recorded_pairs import ImmediateAnalyzer

FIRST, SECOND = date(2026, 5, 21), date(2026, 5, 25)
ANGLES = LOOP[::2]
OTHER_CENTERS_MM = np.array(
    [(-20, -60, -10), (-8, -62, -30), (14, -35, -12), (22, -58, -18)], float
)
OTHER_DIAMETERS_MM = [5.5, 6.1, 6.4, 7.6]
_PATCHING = Lock()
"""`analyze` replaces a function of the product while it runs, and an import has threads."""


class Loop(msgspec.Struct, frozen=True):
    """One pass of a clip. Loops with the same `hand` follow the same path."""

    tag_id: int = 8
    growth_mm: float = 0.0
    is_other_cluster: bool = False
    hand: int = 0
    unsized: int = 0
    """The number of its four fruitlets that get no size."""
    frames: str = ""
    """If it is not empty, the loops that share it have the very same images."""


class Clip(msgspec.Struct):
    name: str
    recorded_at: datetime | None
    loops: list[Loop]


def read_clip(path: Path) -> Clip:
    return msgspec.json.decode(path.read_bytes(), type=Clip)


@cache
def _analyze(loop: Loop) -> PassResult:
    centers_mm = OTHER_CENTERS_MM if loop.is_other_cluster else CENTERS_MM
    first_mm = OTHER_DIAMETERS_MM if loop.is_other_cluster else DIAMETERS_MM
    sizes_mm = [each + loop.growth_mm for each in first_mm]
    angles = ANGLES + np.random.default_rng(loop.hand).uniform(-0.4, 0.4, len(ANGLES))
    with _PATCHING:
        whole = analyze(film(angles, centers_mm=centers_mm, diameters_mm=sizes_mm))
    views = (replace(e, tag=e.tag and replace(e.tag, id=loop.tag_id)) for e in whole.views)
    unsized = (replace(e, diameter_mm=None, sd_mm=None) for e in whole.fruit[: loop.unsized])
    return replace(whole, views=tuple(views), fruit=(*unsized, *whole.fruit[loop.unsized :]))


def _save_pass(
    clip: Clip, index: int, fitted: PassResult, sha256: str, objects: Objects
) -> FoundPass:
    loop = clip.loops[index]
    shots = []
    trail = []
    for number, view in enumerate(fitted.views):
        jpeg = io.BytesIO()
        comment = f"{loop.frames or sha256} {index} {number}"
        Image.new("RGB", (32, 18), "green").save(jpeg, "JPEG", comment=comment)
        name = objects.save(jpeg.getvalue(), ".jpg").name
        time_s = 20.0 * index + number
        shots.append(Shot(name, name, PixelFormat.RGB8_PHONE, sha256, time_s, (0, 0, 0)))
        assert view.tag is not None
        trail.append(make_trajectory_point(time_s, view.tag))
    described = objects.save(msgspec.json.encode(loop) + b" " * len(clip.name), ".h264")
    return FoundPass(loop.tag_id, tuple(shots), described.name, tuple(trail))


@dataclass
class Phone:
    """A folder of such clips, and the data folder that they are imported into."""

    folder: Path
    analyzed: list[Loop] = field(default_factory=list)
    read: list[str] = field(default_factory=list)
    """The clips that were decoded in full."""

    @property
    def data(self) -> Path:
        return self.folder / "data"

    def install(self, monkeypatch: pytest.MonkeyPatch) -> None:
        @contextmanager
        def start_fake(*_: object) -> Iterator[ImmediateAnalyzer]:
            yield ImmediateAnalyzer(self)

        monkeypatch.setattr(Decoder, "run", lambda _, *arguments: self._decode(*arguments))
        monkeypatch.setattr("fieldcam.worker.submission.start_analysis", start_fake)

    def film(self, name: str, day: date | None, *loops: Loop) -> Path:
        """Write a clip. Those of one day are recorded in the order of their names."""
        path = self.folder / "DCIM" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        recorded_at = datetime(day.year, day.month, day.day, 12, tzinfo=UTC) if day else None
        path.write_bytes(msgspec.json.encode(Clip(name, recorded_at, list(loops))))
        return path

    def request(self, *sources: Path, **options: Any) -> ImportRequest:
        sources = sources or (self.folder / "DCIM",)
        usual = ImportRequest(sources, self.data, "North", True, tag_size_mm=TAG_SIZE_MM)
        return replace(usual, **options)

    def run(self, *sources: Path, **options: Any) -> ImportReport:
        return run_import(self.request(*sources, **options))

    def list_sizes(self, block: str = "North") -> dict[tuple[date, int], Sequence[float]]:
        """Return the diameters of each finished scan, in ascending order."""
        with open_read_only(self.data) as store:
            found = store.load_catalog().find_block(block)
            season = found and store.load_season(found.id)
        return {
            (day, tag_id): sorted(round(each.diameter_mm or 0, 3) for each in listed.fruitlets)
            for tag_id in (season.clusters if season else ())
            for day, listed in (season.load_lists(tag_id).by_day.items() if season else ())
        }

    def fit(self, loop: Loop) -> PassResult:
        return _analyze(loop)

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        assert saved.phone_pass and saved.phone_pass.loop and saved.tag_size_mm
        loop = msgspec.json.decode(saved.phone_pass.loop.read_bytes(), type=Loop)
        self.analyzed.append(loop)
        return encoded(self.fit(loop).correct_tag_size(saved.tag_size_mm))

    def _decode(self, function: str, path: Path, *arguments: Any) -> Iterator[object]:
        if not path.read_bytes().startswith(b"{"):
            raise VideoError(f"{path.name} is not a video that can be read.")
        clip = read_clip(path)
        if function == "read_info":
            yield VideoInfo((1920, 1080), 7.0, clip.recorded_at)
        elif function == "sample_tags":
            yield bool(clip.loops), False
        else:
            self.read.append(clip.name)
            passes = [
                _save_pass(clip, index, self.fit(loop), *arguments[:2])
                for index, loop in enumerate(clip.loops)
            ]
            yield VideoContents(passes, has_tag=True, end_s=7.0)
