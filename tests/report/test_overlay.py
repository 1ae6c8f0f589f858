"""The overlay draws an analysis result on any image."""

from dataclasses import replace

import numpy as np
import pytest
from support.factories.results import TAG, gray_image, made_fruitlet, make_analysis_result

from fieldcam.report.drawing import Canvas, LabelRequest, PlacedLabel, Rect, Typeface, place_labels
from fieldcam.report.overlay import STATUS_COLORS, TARGET, draw_overlay
from fieldcam.types import (
    AnalysisResult,
    Expectation,
    Flag,
    ImageU8,
    Reason,
    ReasonCode,
    Status,
    Verdict,
)

NOTE = "Trained on rendered fruit."
ZOOM = 2.25
"""The test images are 640 pixels wide, and the overlay is 1440."""


def overlay(result: AnalysisResult, image: ImageU8 | None = None) -> ImageU8:
    return draw_overlay(gray_image() if image is None else image, result, NOTE)


def close_to(image: ImageU8, color: tuple[int, int, int], tolerance: int = 30) -> int:
    """Count the pixels of approximately this color."""
    difference = np.abs(image.astype(int) - color).max(axis=-1)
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


def shared_px(a: Rect, b: Rect) -> float:
    width, height = min(a.x1, b.x1) - max(a.x0, b.x0), min(a.y1, b.y1) - max(a.y0, b.y0)
    return max(0.0, width) * max(0.0, height)


def wish(x: float, y: float, outwards: tuple[float, float] = (0.0, 0.0)) -> LabelRequest:
    return LabelRequest((x, y), 20.0, outwards, 90.0, 30.0, (14.0, 30.0, 60.0, 90.0))


def around(fruits: list[tuple[float, float]]) -> tuple[list[PlacedLabel], list[Rect]]:
    discs = [Rect(x - 20, y - 20, x + 20, y + 20) for x, y in fruits]
    wishes = [wish(x, y, (x - 300, y - 300)) for x, y in fruits]
    return place_labels(wishes, Rect(0, 0, 600, 600), discs), discs


def test_labels_overlap_neither_each_other_nor_fruit() -> None:
    placed, discs = around([(280, 290), (325, 280), (300, 325), (340, 330), (260, 335), (300, 250)])
    rects = [p.rect for p in placed]
    for i, rect in enumerate(rects):
        assert all(shared_px(rect, other) == 0 for other in rects[:i])
        assert all(shared_px(rect, disc) == 0 for disc in discs)


def test_labels_stay_inside_the_frame() -> None:
    placed, _ = around([(22, 22), (578, 22), (22, 578), (578, 578)])
    for place in placed:
        assert 0 <= place.rect.x0 < place.rect.x1 <= 600
        assert 0 <= place.rect.y0 < place.rect.y1 <= 600


def test_leader_line_ends_at_its_label() -> None:
    placed, _ = around([(300, 300)])
    (_, (x, y)) = placed[0].leader
    assert placed[0].rect.expand(0.01).x0 <= x <= placed[0].rect.expand(0.01).x1
    assert placed[0].rect.expand(0.01).y0 <= y <= placed[0].rect.expand(0.01).y1


def test_text_is_drawn_within_its_bounds() -> None:
    canvas, face = Canvas(gray_image(0)), Typeface(30, bold=True)
    canvas.text((100, 200), "9.13 mm", face, (255, 255, 255))
    rows, columns = np.nonzero(canvas.image[..., 0] > 128)
    assert columns.min() >= 95 and columns.max() <= 105 + face.width_px("9.13 mm")
    assert abs(rows.max() - 200) <= 3
    assert abs((rows.max() - rows.min()) - face.cap_height_px) <= 4
