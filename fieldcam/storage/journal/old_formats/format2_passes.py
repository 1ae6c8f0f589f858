"""The results of a phone's loop as version 0.6.0 stored them, in format 2.

That version wrote a result for each view, with a copy of the pass's fit and sizes. Every outline
keeps its ID and its pixels here, so the numbers and corrections that name it keep their fruit.
"""

from collections.abc import Mapping
from dataclasses import replace

import msgspec
import numpy as np

from fieldcam.types import Detection
from fieldcam.types.pass_results import (
    CameraPose,
    FittedView,
    OutlineRef,
    PassFruit,
    PassResult,
    PassView,
)
from fieldcam.types.results import SURFACE_FRACTION, TYPICAL_DIAMETER_MM, Vector
from fieldcam.types.serialization import EncodedResult


class _Fit(msgspec.Struct):
    id: str
    rotation: tuple[Vector, Vector, Vector]
    translation_mm: Vector


class _Link(msgspec.Struct):
    link: int | None = None


class _OldResult(msgspec.Struct):
    """The fields of a view's result that describe its whole pass."""

    fruitlets: list[_Link]
    joint_fit: _Fit | None = None


def convert_old_pass[Key](results: Mapping[Key, EncodedResult]) -> dict[Key, FittedView]:
    """Return the views of a pass as parts of one result, or of one for each time it was fitted.

    Raises:
        msgspec.DecodeError: If a fit is malformed.
    """
    fits: dict[str | None, dict[Key, _OldResult]] = {}
    for key, result in results.items():
        old = msgspec.json.decode(result.content, type=_OldResult)
        fits.setdefault(old.joint_fit.id if old.joint_fit else None, {})[key] = old
    parts: dict[Key, FittedView] = {}
    for old_results in fits.values():
        whole = _convert_fit([(results[key], old) for key, old in old_results.items()])
        parts |= {key: FittedView(whole, index) for index, key in enumerate(old_results)}
    return parts


def _convert_fit(stored: list[tuple[EncodedResult, _OldResult]]) -> PassResult:
    views = []
    linked: dict[int, dict[OutlineRef, Detection]] = {}
    for index, (encoded, old) in enumerate(stored):
        result = encoded.decoded
        outlines = tuple(
            replace(fruitlet, diameter_mm=None, sd_mm=None, range_mm=None, centroid_mm=None)
            for fruitlet in result.fruitlets
        )
        fit = old.joint_fit
        pose = None if fit is None else CameraPose(fit.rotation, fit.translation_mm)
        views.append(PassView(result.tag, outlines, pose))
        for detection, old_fruitlet in zip(result.fruitlets, old.fruitlets, strict=True):
            if old_fruitlet.link is not None:
                linked.setdefault(old_fruitlet.link, {})[OutlineRef(index, detection.id)] = (
                    detection
                )

    fruit = filter(None, (_convert_track(track, views) for track in linked.values()))
    first = stored[0][0].decoded
    return PassResult(
        tuple(views),
        tuple(fruit),
        first.verdict,
        first.calibration,
        first.settings,
        first.expectation,
        models=first.models,
        software_version=first.software_version,
        processor=first.processor,
    )


def _convert_track(
    track: Mapping[OutlineRef, Detection], views: list[PassView]
) -> PassFruit | None:
    """Return the fruit that some linked detections show, or None if it has no position."""
    ref = max(track, key=lambda ref: track[ref].diameter_mm is not None)
    detection = track[ref]
    pose = views[ref.view].place
    if pose is None or detection.centroid_mm is None:
        return None
    # The stored centroid is that of the visible surface, and the center is farther along its ray.
    surface_to_center_mm = SURFACE_FRACTION * (detection.diameter_mm or TYPICAL_DIAMETER_MM) / 2
    centroid_mm = np.array(detection.centroid_mm)
    center_mm = centroid_mm * (1 + surface_to_center_mm / centroid_mm[2])
    x, y, z = ((center_mm - pose.translation_mm) @ np.array(pose.rotation)).tolist()
    return PassFruit(tuple(track), (x, y, z), detection.diameter_mm, detection.sd_mm)
