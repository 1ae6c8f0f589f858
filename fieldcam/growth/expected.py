"""Where a picture ought to show the fruitlets that only an earlier one shows."""

from collections.abc import Sequence
from datetime import date

import numpy as np

from fieldcam.growth.association.alignment import predict_positions
from fieldcam.growth.association.points import extract_points
from fieldcam.growth.association.poses import UNMATCHED
from fieldcam.growth.missing import DEFAULT_DIAMETER_MM
from fieldcam.growth.places import Track, View
from fieldcam.values import Ellipse


def predict_missing_outlines(
    tracks: Sequence[Track], earlier: tuple[date, View], later: tuple[date, View]
) -> dict[int, Ellipse]:
    """Predict the outlines, by track number, of fruitlets that only the earlier view shows."""
    first, second = extract_points(earlier[1]), extract_points(later[1])
    here, there = (
        {seen.ref: index for index, seen in enumerate(points.seen)} for points in (first, second)
    )
    partners = np.full(len(first.seen), UNMATCHED, np.intp)
    missing = {}
    for track in tracks:
        refs = [place for visit in track.visits.values() for place in visit.refs]
        index = next((here[place] for place in refs if place in here), None)
        partner = next((there[place] for place in refs if place in there), None)
        if index is not None and partner is not None:
            partners[index] = partner
        elif index is not None:
            missing[track.number] = index
    if not missing:
        return {}
    days = float((later[0] - earlier[0]).days)
    found = predict_positions(first, second, partners, days, list(missing.values()))
    camera = later[1].result.calibration
    expected = {}
    for (number, index), place in zip(missing.items(), found, strict=True):
        size_mm = first.seen[index].diameter_mm or DEFAULT_DIAMETER_MM
        x, y = camera.project(place.center_mm)
        across_px = size_mm * camera.px_per_mm(float(place.center_mm[2]))
        expected[number] = Ellipse((float(x), float(y)), across_px, across_px, 0.0)
    return expected
