"""The stand-ins for the camera, the decoder and the networks, which see the orchard."""

import io
from collections.abc import Iterator, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from datetime import date
from functools import cache
from pathlib import Path
from random import Random
from typing import Any

import numpy as np
import pytest
from PIL import Image
from support.factories.clusters import CAMERA, Pose, Sphere, made_view
from support.factories.results import encoded
from support.fake_clips import Loop, Phone, read_clip
from support.requests import Request, do
from support.walks.live import WalkHarness
from support.walks.stepped import SteppedWalk

from fieldcam.errors import AnalysisError, AnalysisTimeoutError
from fieldcam.season.commands.captures import confirm_date
from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.season.commands.navigation import claim_tag
from fieldcam.season.commands.questions import Growth
from fieldcam.types import (
    TAG_SIZE_MM,
    AnalysisResult,
    Detection,
    Expectation,
    Flag,
    PixelFormat,
    Reason,
    ReasonCode,
    SavedCapture,
    Status,
    Verdict,
)
from fieldcam.types.pass_results import CameraPose, OutlineRef, PassFruit, PassResult, PassView
from fieldcam.types.serialization import EncodedResult
from fieldcam.types.videos import FoundPass, Shot, VideoContents, VideoInfo
from fieldcam.vision.calibration.rig import format_rectified_calibration
from fieldcam.vision.monocular.adjustment import CORNERS
from fieldcam.vision.providers import CPU
from fieldcam.workflows.importing.files import Video
from fieldcam.workflows.importing.requests import ImportRequest
from fieldcam.workflows.importing.view_selection import PassExtractor
from fieldcam.workflows.walk.messages import AnswerRequired
from seasons.orchard import Fruit

SD_MM = 0.1
GPU = "CUDAExecutionProvider"
NO_FRUIT = Verdict(Status.RETAKE, (Reason(ReasonCode.NO_FRUITLETS, "No fruitlet was found."),))
BLURRED = Verdict(Status.RETAKE, (Reason(ReasonCode.BLURRED, "The photo is blurred."),))
DRIFTED = Verdict(Status.CONFIRM, (Reason(ReasonCode.CALIBRATION_DRIFT, "The rows differ."),))
PHONE_ANGLES_DEG = (-45, -15, 15, 45)
STEREO_ANGLES_DEG = (-35, 0, 35)


@dataclass(frozen=True, slots=True)
class Scene:
    """What the networks make of a cluster during one pass."""

    tag_id: int
    day: date
    fruit: tuple[Fruit, ...]
    is_failing: bool = False
    verdict: Verdict | None = None
    """That of every view, if something is wrong with them."""
    neighbors: tuple[Fruit, ...] = ()
    noise_mm: float = 0.0
    """The standard deviation of each measured size."""
    is_mixup: bool = False
    """Whether `Mixups` has added it to the story, whose other photos it must leave as they are."""

    @property
    def shown(self) -> tuple[Fruit, ...]:
        """Everything in view, in the order of the detections."""
        return self.fruit + self.neighbors

    def measure_mm(self, seed: float) -> list[float]:
        """Return a size for each of `shown`. The same seed gives the same errors."""
        rng = Random(f"{self.tag_id} {self.day} {seed}")
        return [rng.gauss(fruit.get_size_mm(self.day), self.noise_mm) for fruit in self.shown]


@cache
def draw_appearance(fruit: Fruit) -> bytes:
    """Return a fruit's embedding, by which the checks also recognize its detections."""
    rng = np.random.default_rng(round(1e6 * fruit.first_mm))
    return rng.normal(size=32).astype("<f2").tobytes()


def detect(scene: Scene, pose: Pose) -> AnalysisResult:
    """Return the result of one stereo pair. Each fruit has an appearance of its own."""
    sizes_mm = scene.measure_mm(pose.orbit_deg)
    spheres = [
        Sphere(index, np.array(fruit.center_mm, float), sizes_mm[index], SD_MM)
        for index, fruit in enumerate(scene.shown)
    ]
    result = made_view("", spheres, pose, has_depth_map=False).result
    detections = []
    for detection, fruit in zip(result.fruitlets, scene.shown, strict=True):
        detection = replace(detection, appearance=draw_appearance(fruit))
        # If the tag's own spur is bare, a single view takes the neighbor for the target.
        if scene.fruit and fruit in scene.neighbors:
            detection = replace(detection, in_target=False, cluster=1)
        detections.append(detection)
    assert result.tag is not None
    corners_mm = TAG_SIZE_MM * CORNERS @ pose.orbit.T + np.array(result.tag.translation_mm)
    corners_px = tuple(map(tuple, CAMERA.project(corners_mm).tolist()))
    tag = replace(result.tag, id=scene.tag_id, corners_px=corners_px)
    verdict = result.verdict if detections else NO_FRUIT
    return replace(result, tag=tag, fruitlets=tuple(detections), verdict=scene.verdict or verdict)


class OrchardWalk(SteppedWalk):
    """A stepped walk whose photos show `scene`. Its networks leave the GPU after a crash."""

    is_clock_stopped = False
    is_in_own_block = True

    def __init__(self, harness: WalkHarness, photos: dict[str, tuple[Scene, Pose]]) -> None:
        """Start a walk. `photos` is shared, because any walk may analyze any other's photos."""
        self.scene: Scene | None = None
        self.cpu_results = 0
        self.false_doubts = 0
        """The questions about the date that were asked although it is right."""
        self._provider = GPU
        self._photos = photos
        self.measurements: list[Detection | None] = []
        """What the next measurements by hand find."""
        harness.analysis.measure_at = self._measure_at
        super().__init__(harness)

    def settle(self) -> None:
        """Run all of the walk's tasks, and answer truly if the right date or block is doubted."""
        super().settle()
        while (answer := self._find_answer()) is not None:
            question = self.state.question
            self.false_doubts += isinstance(question, Growth)
            self.harness.send(answer)
            super().settle()
            assert self.state.question != question, "the answer did not end the question"

    def _find_answer(self) -> Request | None:
        match self.state.question:
            case Growth(tag_id, day) if not self.is_clock_stopped:
                return do(confirm_date, tag_id, day)
            case ForeignTag(tag_id, is_shared=True) if self.is_in_own_block:
                return do(claim_tag, tag_id)
        return None

    def send(self, command: Request) -> None:
        """Send a request, and repeat it if a question has held it back."""
        known = len(self.events)
        super().send(command)
        if any(isinstance(event, AnswerRequired) for event in self.events[known:]):
            super().send(command)

    def _measure_at(
        self, saved: SavedCapture, result: AnalysisResult, at_px: object
    ) -> Future[EncodedResult]:
        found = self.measurements.pop(0) if self.measurements else None
        future = Future[EncodedResult]()
        future.set_result(encoded(replace(result, fruitlets=() if found is None else (found,))))
        return future

    def outline(self, capture: str, fruit: Fruit) -> Detection | None:
        """Return a fruit as measured by hand in a photo, or None if that is not from a walk."""
        if capture not in self._photos:
            return None
        scene, pose = self._photos[capture]
        (detection,) = detect(replace(scene, fruit=(fruit,), neighbors=()), pose).fruitlets
        return replace(detection, cluster=None, flags=(Flag.MANUAL,))

    def on_saved(self, saved: SavedCapture) -> None:
        assert self.scene is not None
        # No two photos are from exactly the same direction.
        taken = sum(scene.is_mixup == self.scene.is_mixup for scene, _ in self._photos.values())
        yaw_deg = self.hand.yaw_deg + taken / 1000
        self._photos[saved.key] = self.scene, Pose(orbit_deg=yaw_deg, rise_deg=self.hand.rise_deg)

    def deliver_results(self) -> None:
        """Answer all of the worker's jobs."""
        analysis = self.harness.analysis
        while analysis.waiting:
            saved, expectation = analysis.asked.pop(0)
            future = analysis.waiting.pop(0)
            scene, pose = self._photos[saved.key]
            if scene.is_failing:
                future.set_exception(AnalysisError("The analysis crashed."))
                self._provider = CPU
            else:
                result = replace(
                    detect(scene, pose),
                    expectation=expectation,
                    providers={"stereo": self._provider},
                )
                future.set_result(encoded(result))
                self.cpu_results += self._provider == CPU
            self.settle()


@dataclass
class OrchardPhone(Phone):
    """A phone whose clips show scenes. A loop's `hand` is the index of its scene."""

    scenes: list[Scene] = field(default_factory=list)
    failing_tags: set[int] = field(default_factory=set)

    def circle(self, scene: Scene) -> Loop:
        self.scenes.append(scene)
        return Loop(scene.tag_id, hand=len(self.scenes) - 1)

    def fit(self, loop: Loop) -> PassResult:
        scene = self.scenes[loop.hand]
        rng = Random(loop.hand)
        views = []
        for angle_deg in PHONE_ANGLES_DEG:
            center_mm = rng.uniform(-25, 25), rng.uniform(-25, 25), 440.0
            pose = Pose(center_mm=center_mm, orbit_deg=angle_deg, rise_deg=rng.uniform(-25, 25))
            result = detect(scene, pose)
            right, down, forward = map(tuple, pose.orbit.tolist())
            place = CameraPose((right, down, forward), center_mm)
            outlines = tuple(detection.strip_depth() for detection in result.fruitlets)
            outlines = tuple(replace(outline, in_target=True, cluster=0) for outline in outlines)
            views.append(PassView(result.tag, outlines, place if outlines else None))
        fitted = []
        sizes_mm = scene.measure_mm(loop.hand)
        for index, fruit in enumerate(scene.shown):
            track = tuple(OutlineRef(view, index) for view in range(len(views)))
            x, y, z = map(float, fruit.center_mm)
            fitted.append(PassFruit(track, (x, y, z), sizes_mm[index], SD_MM))
        camera = replace(CAMERA, baseline_mm=0.0)
        expectation = Expectation(scene.tag_id, is_followed=True)
        return PassResult(
            tuple(views), tuple(fitted), result.verdict, camera, result.settings, expectation
        )

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        if expectation.tag_id in self.failing_tags:
            raise AnalysisTimeoutError("The analysis timed out.")
        return self.run_networks(saved, expectation)

    def run_networks(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        return super().analyze(saved, expectation)


@dataclass
class OrchardRecorder(OrchardPhone):
    """A stereo camera whose side-by-side videos are imported like a phone's clips."""

    _frames: dict[str, tuple[Scene, Pose]] = field(default_factory=dict)
    """What each image file shows, by its name."""

    def install(self, monkeypatch: pytest.MonkeyPatch) -> None:
        def read(reader: PassExtractor, parts: Sequence[Video]) -> list[VideoContents]:
            return [self._choose_views(reader, video) for video in parts]

        super().install(monkeypatch)
        monkeypatch.setattr(PassExtractor, "_read_stereo_recording", read)
        (self.folder / "camera.yml").write_bytes(format_rectified_calibration(CAMERA))

    def request(self, *sources: Path, **options: Any) -> ImportRequest:
        request = super().request(*sources, **options)
        return replace(request, is_phone=False, calibration=self.folder / "camera.yml")

    def _decode(self, function: str, path: Path, *arguments: Any) -> Iterator[object]:
        for item in super()._decode(function, path, *arguments):
            if isinstance(item, VideoInfo):
                item = replace(item, frame_px=(2 * CAMERA.width_px, CAMERA.height_px))
            yield item

    def _choose_views(self, reader: PassExtractor, video: Video) -> VideoContents:
        passes = []
        for index, loop in enumerate(read_clip(video.path).loops):
            rng = Random(loop.hand)
            shots = []
            for number, angle_deg in enumerate(STEREO_ANGLES_DEG):
                jpeg = io.BytesIO()
                comment = f"{video.sha256} {index} {number}"
                Image.new("RGB", (64, 24), "green").save(jpeg, "JPEG", comment=comment)
                name = reader.cache.save(jpeg.getvalue(), ".jpg")
                pose = Pose(orbit_deg=angle_deg + rng.uniform(-5, 5), rise_deg=rng.uniform(-15, 15))
                self._frames[name] = self.scenes[loop.hand], pose
                time_s = 20.0 * index + number
                shots.append(Shot(name, name, PixelFormat.RGB8_SIDE_BY_SIDE, video.sha256, time_s))
            passes.append(FoundPass(loop.tag_id, tuple(shots)))
        return VideoContents(passes, has_tag=True, end_s=7.0)

    def run_networks(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        result = detect(*self._frames[saved.left.name])
        return encoded(replace(result, expectation=expectation))
