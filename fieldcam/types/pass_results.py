"""The analysis result of a phone's pass: one fit of all its cameras, tracks and sizes."""

from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple, Self

import numpy as np

from fieldcam.types.images import Calibration, Floats
from fieldcam.types.results import (
    SURFACE_FRACTION,
    TYPICAL_DIAMETER_MM,
    AnalysisResult,
    Detection,
    Expectation,
    Settings,
    TagPose,
    Vector,
    Verdict,
    scale_vector,
)

PASS_SCHEMA_VERSION = 3
"""Increment this whenever the serialized format of `PassResult` changes."""


class OutlineRef(NamedTuple):
    """The indices of a view in its pass, and of an outline in that view."""

    view: int
    outline: int


Track = tuple[OutlineRef, ...]
"""The outlines of one fruit, in the order of their views."""


@dataclass(frozen=True, slots=True)
class CameraPose:
    """The map from the mean frame of a pass's card to one view's camera frame."""

    rotation: tuple[Vector, Vector, Vector]
    """Its rows."""
    translation_mm: Vector

    def apply(self, point_mm: Vector) -> Floats:
        """Return a point's (3,) place in the camera frame."""
        return np.asarray(np.array(self.rotation) @ point_mm + self.translation_mm)


@dataclass(frozen=True, slots=True, eq=False)
class PassView:
    """What one frame of a pass shows."""

    tag: TagPose | None
    outlines: tuple[Detection, ...]
    """In the order of their IDs. None has a size or a depth, which belong to its fruit."""
    place: CameraPose | None
    """None if the pass could not be fitted."""


@dataclass(frozen=True, slots=True)
class PassFruit:
    """One fruit of a pass, with the one size that all of its outlines give together."""

    track: Track
    center_mm: Vector
    """In the mean frame of the card."""
    diameter_mm: float | None
    sd_mm: float | None


@dataclass(frozen=True, eq=False)
class PassResult:
    """The result of a phone's pass. `AnalysisResult` describes the fields that the two share."""

    views: tuple[PassView, ...]
    fruit: tuple[PassFruit, ...]
    verdict: Verdict
    calibration: Calibration
    """The camera, whose focal length was fitted too."""
    settings: Settings
    expectation: Expectation
    timing_ms: dict[str, float] = field(default_factory=dict)
    models: dict[str, str] = field(default_factory=dict)
    software_version: str = ""
    processor: str = ""
    providers: dict[str, str] = field(default_factory=dict)
    schema_version: int = PASS_SCHEMA_VERSION

    @cached_property
    def fruit_of(self) -> dict[OutlineRef, PassFruit]:
        """The fruit of each outline that has one."""
        return {ref: fruit for fruit in self.fruit for ref in fruit.track}

    @cached_property
    def view_results(self) -> tuple[AnalysisResult, ...]:
        """Each view as the screens and tables show it, with its fruit's sizes and depths."""
        return tuple(
            AnalysisResult(
                tag=view.tag,
                tags_seen=() if view.tag is None else (view.tag.id,),
                fruitlets=tuple(
                    self._show(OutlineRef(index, detection.id)) for detection in view.outlines
                ),
                verdict=self.verdict,
                window=None,
                calibration=self.calibration,
                settings=self.settings,
                expectation=self.expectation,
                timing_ms={key: ms / len(self.views) for key, ms in self.timing_ms.items()},
                models=self.models,
                software_version=self.software_version,
                processor=self.processor,
                providers=self.providers,
            )
            for index, view in enumerate(self.views)
        )

    def _show(self, ref: OutlineRef) -> Detection:
        view = self.views[ref.view]
        outline = view.outlines[ref.outline]
        if view.place is None or (fruit := self.fruit_of.get(ref)) is None:
            return outline
        if not outline.flags:
            outline = replace(outline, diameter_mm=fruit.diameter_mm, sd_mm=fruit.sd_mm)
        # As with stereo, the range is that of the visible surface.
        center_mm = view.place.apply(fruit.center_mm)
        offset_mm = SURFACE_FRACTION * (outline.diameter_mm or TYPICAL_DIAMETER_MM) / 2
        x, y, z = (center_mm * (1 - offset_mm / center_mm[2])).tolist()
        return replace(outline, range_mm=z, centroid_mm=(x, y, z))

    def correct_tag_size(self, tag_size_mm: float) -> Self:
        """Return the result at the scale of the tag's true size, which is the only one it has."""
        factor = tag_size_mm / self.settings.tag_size_mm
        views = []
        for view in self.views:
            place = view.place and replace(
                view.place, translation_mm=scale_vector(view.place.translation_mm, factor)
            )
            views.append(PassView(view.tag and view.tag.scale(factor), view.outlines, place))
        fruit = tuple(
            PassFruit(
                fruit.track,
                scale_vector(fruit.center_mm, factor),
                fruit.diameter_mm and factor * fruit.diameter_mm,
                fruit.sd_mm and factor * fruit.sd_mm,
            )
            for fruit in self.fruit
        )
        settings = replace(self.settings, tag_size_mm=tag_size_mm)
        return replace(self, views=tuple(views), fruit=fruit, settings=settings)


class FittedView(NamedTuple):
    """One view of a pass's result."""

    whole: PassResult
    view: int


AnyResult = AnalysisResult | PassResult
