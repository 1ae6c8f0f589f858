"""The overlay draws an analysis result on any image."""

from dataclasses import replace

import numpy as np
import pytest
from PIL import ImageColor
from support.factories.results import TAG, gray_image, made_fruitlet, make_analysis_result

from fieldcam.report.overlay import STATUS_COLORS, TARGET, CloseUp, draw_close_ups, draw_overlay
from fieldcam.types import (
    AnalysisResult,
    Expectation,
    Flag,
    ImageU8,
    Presence,
    Reason,
    ReasonCode,
    Status,
    Verdict,
)
from fieldcam.types.fruitlet_lists import ListedFruitlet
from fieldcam.types.results import SpurVote

NOTE = "Trained on rendered fruit."
ZOOM = 2.25
"""The test images are 640 pixels wide, and the overlay is 1440."""


def overlay(result: AnalysisResult, image: ImageU8 | None = None) -> ImageU8:
    return draw_overlay(gray_image() if image is None else image, result, NOTE)


def close_to(image: ImageU8, color: str, tolerance: int = 30) -> int:
    """Count the pixels of approximately this color."""
    difference = np.abs(image.astype(int) - ImageColor.getrgb(color)).max(axis=-1)
    return int((difference <= tolerance).sum())


CLUSTER = [made_fruitlet(i, (290.0 + 24 * i, 220.0 + 9 * (i % 2))) for i in range(4)]


def test_input_image_is_not_modified() -> None:
    image = gray_image()
    overlay(make_analysis_result(CLUSTER), image)
    assert (image == 90).all()


def test_target_outlines_are_drawn_and_the_rest_is_dimmed() -> None:
    image = overlay(make_analysis_result(CLUSTER))
    x, y = (round((v + 0.5) * ZOOM) for v in CLUSTER[0].center_px)
    ring = image[y - 24 : y + 25, x - 24 : x + 25]
    assert close_to(ring, TARGET) > 40
    assert image[200, 1300].max() < 70
    assert overlay(make_analysis_result())[200, 1300].max() == 90


def test_line_leads_from_each_of_the_targets_fruitlets_to_the_spur() -> None:
    spur_px = (320.0, 330.0)
    neighbor = made_fruitlet(9, (480.0, 220.0), in_target=False, cluster=1)
    voted = [replace(fruitlet, spur=SpurVote(spur_px, 5.0)) for fruitlet in CLUSTER[1:]]
    image = overlay(make_analysis_result([CLUSTER[0], *voted, neighbor]))
    for fruitlet in *CLUSTER, neighbor:
        x, y = np.rint(np.add(fruitlet.center_px, spur_px) / 2 * ZOOM).astype(int)
        around = image[y - 4 : y + 5, x - 4 : x + 5]
        assert (close_to(around, TARGET, tolerance=60) > 0) == fruitlet.in_target


def test_line_of_a_neighbors_fruit_leads_to_its_own_spur() -> None:
    spurs_px = [(200.0, 300.0), *[(320.0, 330.0)] * 3]
    voted = [replace(f, spur=SpurVote(at, 5.0)) for f, at in zip(CLUSTER, spurs_px, strict=True)]
    image = overlay(make_analysis_result(voted))
    x, y = np.rint(np.add(CLUSTER[0].center_px, spurs_px[0]) / 2 * ZOOM).astype(int)
    assert close_to(image[y - 4 : y + 5, x - 4 : x + 5], TARGET, tolerance=60) > 0


@pytest.mark.integration
def test_possibly_unmeasured_fruit_is_circled() -> None:
    plain = make_analysis_result(CLUSTER)
    changed = (overlay(replace(plain, unsure_px=((480.0, 300.0),))) != overlay(plain)).any(axis=-1)
    x, y = round(480.5 * ZOOM), round(300.5 * ZOOM)
    assert changed[y - 20 : y + 21, x - 20 : x + 21].any()
    assert changed.sum() < 2000


@pytest.mark.parametrize("status", list(Status))
def test_verdict_has_its_color(status: Status) -> None:
    reason = Reason(ReasonCode.TOO_DARK, "The image is too dark.")
    image = overlay(make_analysis_result(CLUSTER, Verdict(status, (reason,))))
    for each, color in STATUS_COLORS.items():
        found = close_to(image[:60, :160], color, 3)
        assert (found > 800) == (each is status)


@pytest.mark.integration
def test_a_fruitlet_without_a_size_is_drawn_dashed() -> None:
    sized = overlay(make_analysis_result([made_fruitlet(0, (300.0, 220.0))], tag=None))
    hidden = made_fruitlet(0, (300.0, 220.0), None, flags=(Flag.HIDDEN,))
    dashed = overlay(make_analysis_result([hidden], tag=None))
    window = np.s_[470:525, 650:705]
    assert 0 < close_to(dashed[window], TARGET, 60) < close_to(sized[window], TARGET, 60) / 2


@pytest.mark.parametrize(
    "shape", [(48, 64, 3), (480, 640, 3), (480, 640), (1080, 1440, 3), (900, 1800, 3)]
)
def test_overlay_works_at_any_image_size(shape: tuple[int, ...]) -> None:
    image = overlay(make_analysis_result(CLUSTER), np.full(shape, 90, np.uint8))
    assert image.shape[1] == max(1440, shape[1])
    assert image.dtype == np.uint8


def test_shapes_beyond_the_border_are_clipped() -> None:
    places = [(-3.0, 200.0), (638.0, 479.0), (-90.0, 200.0), (300.0, 900.0)]
    outside = [made_fruitlet(i, place, None) for i, place in enumerate(places)]
    outside += [made_fruitlet(4 + i, place) for i, place in enumerate(places)]
    assert overlay(make_analysis_result(outside)).shape == (1080, 1440, 3)


@pytest.mark.integration
def test_many_fruitlets_and_long_reasons_fit() -> None:
    crowd = [
        made_fruitlet(
            i, (40.0 + 60 * (i % 10), 80.0 + 60 * (i // 10)), in_target=i < 7, cluster=i // 6
        )
        for i in range(60)
    ]
    reasons = tuple(Reason(ReasonCode.BLURRED, "A sentence that goes on. " * 5) for _ in range(4))
    result = make_analysis_result(crowd, Verdict(Status.RETAKE, reasons), TAG, Expectation(17, 9))
    assert overlay(result).shape == (1080, 1440, 3)


def test_close_ups_show_every_row_even_at_the_border_or_without_a_view() -> None:
    image = np.full((200, 300, 3), 200, np.uint8)
    close_up = CloseUp.cut(image, made_fruitlet(0, (5.0, 5.0), 8.0))
    rows: list[tuple[ListedFruitlet, CloseUp | None]] = [
        (ListedFruitlet(k + 1, Presence.SIZED, 8.0), close_up) for k in range(7)
    ]
    sheet = draw_close_ups([*rows, (ListedFruitlet(8, Presence.NOT_SEEN), None)], 1440)
    squares = sheet.reshape(2, 240, 6, 240, 3).max(axis=(1, 3, 4)).ravel()
    assert (squares > 0).tolist() == [True] * 8 + [False] * 4
    assert draw_close_ups([], 1440).shape == (0, 1440, 3)
