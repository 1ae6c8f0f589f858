"""The reader of a phone's passes as version 0.6.0 stored them.

That version wrote a result for each view, with a copy of the pass's fit and sizes. Every outline
keeps its ID and its pixels here, so the numbers and corrections that name it keep their fruit.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import TypeVar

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

_Key = TypeVar("_Key")


class _Fit(msgspec.Struct):
    id: str
    rotation: tuple[Vector, Vector, Vector]
    translation_mm: Vector


class _Link(msgspec.Struct):
    link: int | None = None


class _Copy(msgspec.Struct):
    """What a view's result said about its pass."""

    fruitlets: list[_Link]
    joint_fit: _Fit | None = None


def convert_old_pass(results: Mapping[_Key, EncodedResult]) -> dict[_Key, FittedView]:
    """Return the views of a pass as parts of one result, or of one for each time it was fitted.

    Raises:
        msgspec.DecodeError: If a fit is malformed.
    """
    fits: dict[str | None, dict[_Key, _Copy]] = {}
    for key, result in results.items():
        copy = msgspec.json.decode(result.content, type=_Copy)
        fits.setdefault(copy.joint_fit.id if copy.joint_fit else None, {})[key] = copy
    parts: dict[_Key, FittedView] = {}
    for copies in fits.values():
        whole = _convert_fit([(results[key], copy) for key, copy in copies.items()])
        parts |= {key: FittedView(whole, index) for index, key in enumerate(copies)}
    return parts


def _convert_fit(stored: list[tuple[EncodedResult, _Copy]]) -> PassResult:
    views = []
    linked: dict[int, dict[OutlineRef, Detection]] = {}
    for index, (encoded, copy) in enumerate(stored):
        result = encoded.decoded
        outlines = tuple(
            replace(fruitlet, diameter_mm=None, sd_mm=None, range_mm=None, centroid_mm=None)
            for fruitlet in result.fruitlets
        )
        fit = copy.joint_fit
        place = None if fit is None else CameraPose(fit.rotation, fit.translation_mm)
        views.append(PassView(result.tag, outlines, place))
        for detection, said in zip(result.fruitlets, copy.fruitlets, strict=True):
            if said.link is not None:
                linked.setdefault(said.link, {})[OutlineRef(index, detection.id)] = detection

    fruit = []
    for track in linked.values():
        ref, shown = max(track.items(), key=lambda ref: ref[1].diameter_mm is not None)
        place = views[ref.view].place
        if place is not None and shown.centroid_mm is not None:
            bulge_mm = SURFACE_FRACTION * (shown.diameter_mm or TYPICAL_DIAMETER_MM) / 2
            seen_mm = np.array(shown.centroid_mm) * (1 + bulge_mm / shown.centroid_mm[2])
            x, y, z = ((seen_mm - place.translation_mm) @ np.array(place.rotation)).tolist()
            fruit.append(PassFruit(tuple(track), (x, y, z), shown.diameter_mm, shown.sd_mm))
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
