"""The stand-ins for the camera, the decoder and the networks, which see the orchard exactly."""

from dataclasses import dataclass, field, replace
from datetime import date
from random import Random

import numpy as np
from support.factories.clusters import CAMERA, Pose, Sphere, made_view
from support.factories.results import encoded
from support.fake_clips import Loop, Phone
from support.walks.live import WalkHarness
from support.walks.stepped import SteppedWalk

from fieldcam.errors import AnalysisError, AnalysisTimeoutError
from fieldcam.phone.adjustment import CORNERS
from fieldcam.types import (
    TAG_SIZE_MM,
    AnalysisResult,
    Expectation,
    Reason,
    ReasonCode,
    SavedCapture,
    Status,
    Verdict,
)
from fieldcam.types.passes import CameraPose, OutlineRef, PassFruit, PassResult, PassView
from fieldcam.types.serialization import EncodedResult
from fieldcam.vision.providers import CPU
from seasons.orchard import Fruit

SD_MM = 0.1
GPU = "CUDAExecutionProvider"
NO_FRUIT = Verdict(Status.RETAKE, (Reason(ReasonCode.NO_FRUITLETS, "No fruitlet was found."),))
PHONE_ANGLES_DEG = (-45, -15, 15, 45)


@dataclass(frozen=True, slots=True)
class Scene:
    """What the networks make of a cluster during one pass."""

    tag_id: int
    day: date
    fruit: tuple[Fruit, ...]
    is_failing: bool = False


def _draw_appearance(fruit: Fruit) -> bytes:
    rng = np.random.default_rng(round(1e6 * fruit.first_mm))
    return rng.normal(size=32).astype("<f2").tobytes()


def detect(scene: Scene, pose: Pose) -> AnalysisResult:
    """Return the result of one stereo pair. Each fruit has an appearance of its own."""
    spheres = [
        Sphere(index, np.array(fruit.center_mm), fruit.get_size_mm(scene.day), SD_MM)
        for index, fruit in enumerate(scene.fruit)
    ]
    result = made_view("", spheres, pose, has_depth_map=False).result
    detections = tuple(
        replace(detection, appearance=_draw_appearance(fruit))
        for detection, fruit in zip(result.fruitlets, scene.fruit, strict=True)
    )
    assert result.tag is not None
    corners_mm = TAG_SIZE_MM * CORNERS @ pose.orbit.T + np.array(result.tag.translation_mm)
    corners_px = tuple(map(tuple, CAMERA.project(corners_mm).tolist()))
    tag = replace(result.tag, id=scene.tag_id, corners_px=corners_px)
    verdict = result.verdict if detections else NO_FRUIT
    return replace(result, tag=tag, fruitlets=detections, verdict=verdict)


class OrchardWalk(SteppedWalk):
    """A stepped walk whose photos show `scene`. Its networks leave the GPU after a crash."""

    def __init__(self, harness: WalkHarness, photos: dict[str, tuple[Scene, Pose]]) -> None:
        """Start a walk. `photos` is shared, because any walk may analyze any other's photos."""
        self.scene: Scene | None = None
        self.cpu_results = 0
        self._provider = GPU
        self._photos = photos
        super().__init__(harness)

    def on_saved(self, saved: SavedCapture) -> None:
        assert self.scene is not None
        # No two photos are from exactly the same direction.
        yaw_deg = self.hand.yaw_deg + len(self._photos) / 1000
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
        for index, fruit in enumerate(scene.fruit):
            track = tuple(OutlineRef(view, index) for view in range(len(views)))
            x, y, z = map(float, fruit.center_mm)
            fitted.append(PassFruit(track, (x, y, z), fruit.get_size_mm(scene.day), SD_MM))
        camera = replace(CAMERA, baseline_mm=0.0)
        expectation = Expectation(scene.tag_id, is_followed=True)
        return PassResult(
            tuple(views), tuple(fitted), result.verdict, camera, result.settings, expectation
        )

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        if expectation.tag_id in self.failing_tags:
            raise AnalysisTimeoutError("The analysis timed out.")
        return super().analyze(saved, expectation)
