"""The cluster's tag is found even in frames where the coarse search misses it."""

import numpy as np
import pytest
from support.recordings import read_frames
from support.synthetic_tags import tag_cells

import fieldcam
from fieldcam.types import ImageU8, ReasonCode
from fieldcam.ui.demo.block import CALIBRATION

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("own_folders")]


def read_pair(index: int) -> list[ImageU8]:
    (frame,) = read_frames(first=index, count=1)
    return [half[..., ::-1].copy() for half in np.hsplit(frame, 2)]


@pytest.mark.parametrize(("other_id", "expected_id"), [(9, None), (8, 8)])
def test_clearer_tag_does_not_hide_the_clusters_own(other_id: int, expected_id: int | None) -> None:
    left, right = read_pair(48)
    card = np.kron(tag_cells(other_id), np.ones((15, 15), np.uint8))[..., None]
    left[470:650, 910:1090] = card
    right[470:650, 652:832] = card
    result = fieldcam.size(left, right, calibration=CALIBRATION, tag=expected_id)
    assert ReasonCode.SEVERAL_TAGS in {each.code for each in result.verdict.reasons}


def test_later_view_need_not_be_aimed_at_the_tag() -> None:
    scan = fieldcam.Scan(CALIBRATION, "2026-05-21", tag=8)
    scan.add(*read_pair(12))
    left, right = (np.roll(image, 600, axis=1) for image in read_pair(30))
    tag = scan.add(left, right).analysis.tag
    assert tag is not None and tag.id == 8
