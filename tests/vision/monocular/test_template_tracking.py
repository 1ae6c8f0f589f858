"""Following tells alike fruit apart, in a small drawn video and in the real clips of grapes."""

import json
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from support.phone_loops import analyze, draw_loop, film, project_balls

import fieldcam
from fieldcam.formats.loops import LoopEncoder, decode_loop
from fieldcam.tracking.tracks import F64
from fieldcam.types import ReasonCode
from fieldcam.types.pass_results import PassResult
from fieldcam.worker.clips import MAX_LOOP_BYTES, count_kept_frames

SHARED = Path(__file__).parents[4] / "shared"
GRAPES = SHARED / "real/grapes"
BERRY_MM = 9.0
BUNCH_MM = np.array([(12.0 * x, 12.0 * y - 50, -30) for x in range(4) for y in range(3)])
"""Equal berries in rows, which fit nearly as well if a view is off by one row."""
ALONG = np.linspace(0, 2 * np.pi, 48, endpoint=False)
STEP = 6
needs_grapes = pytest.mark.skipif(not GRAPES.exists(), reason="The real clips are not at hand.")


def count_pure_tracks(result: PassResult, true: list[F64]) -> int:
    """Count the sized fruit whose outlines, in every view, are all of one berry."""

    def find_berry(view: int, outline: int) -> int:
        center_px = result.views[view].outlines[outline].center_px
        return int(np.linalg.norm(true[view] - center_px, axis=1).argmin())

    berries = (
        [find_berry(view, k) for view, k in each.track]
        for each in result.fruit
        if each.diameter_mm == pytest.approx(BERRY_MM, rel=0.05)
    )
    return sum(len(set(each)) == 1 and len(each) == len(true) for each in berries)


@pytest.mark.integration
def test_following_tells_apart_what_geometry_cannot() -> None:
    sizes_mm = [BERRY_MM] * len(BUNCH_MM)
    views = film(ALONG[::STEP], swing_mm=5, centers_mm=BUNCH_MM, diameters_mm=sizes_mm)
    views = [replace(view, loop_frame=STEP * index) for index, view in enumerate(views)]
    true = [project_balls(angle, BUNCH_MM) for angle in ALONG[::STEP]]
    video = b"".join(LoopEncoder(640, 360).encode(draw_loop(ALONG, BUNCH_MM, BERRY_MM)))
    followed = analyze(views, decode_loop(video, "loop"))
    assert count_pure_tracks(followed, true) == len(BUNCH_MM)
    assert count_pure_tracks(analyze(views), true) < len(BUNCH_MM) / 2


def test_loop_without_the_last_frames_of_its_bursts_can_be_decoded() -> None:
    encoder = LoopEncoder(65, 48)
    bursts = [[np.full((48, 65, 3), 60 * k + 15 * n, np.uint8) for n in range(3)] for k in range(4)]
    parts = list(map(encoder.encode, bursts))
    frames = decode_loop(b"".join([*parts[1], parts[2][0], *parts[3][:2]]), "loop")
    assert [each.mean() for each in frames] == pytest.approx([60, 75, 90, 120, 180, 195], abs=3)


@pytest.mark.parametrize("moments", [56, 200, 2000])
def test_long_loop_keeps_fewer_frames_but_all_of_its_views(moments: int) -> None:
    sizes = [30_000, 5_000, 5_000]
    kept = count_kept_frames([sizes] * moments, [0, 7, moments - 1])
    total = sum(sum(sizes[:length]) for length in kept)
    assert kept[0] == kept[7] == kept[-1] == 3 and total <= MAX_LOOP_BYTES
    assert total == moments * sum(sizes) or total > MAX_LOOP_BYTES / 2


@pytest.mark.slow
@needs_grapes
def test_rows_stay_on_their_real_berries() -> None:
    # The berries' widths are model-labelled, by SAM 2.1.
    paths = SHARED / "tools/eval_grapes_phone.py", *GRAPES.glob("grapes_*.mp4")
    command = [sys.executable, *map(str, paths)]
    found = json.loads(subprocess.run(command, capture_output=True, check=True).stdout)
    assert found["mixed"] <= 3 and found["twice"] <= 1
    assert found["sized"] >= 14 and found["mae_mm"] <= 0.3


@pytest.mark.slow
@needs_grapes
def test_real_tag_without_fruit_is_not_blamed_on_the_movement() -> None:
    (found,) = fieldcam.scan_video(GRAPES / "tag_table.mp4", phone=True)
    assert [each.code for each in found.problems] == [ReasonCode.NO_FRUITLETS]
