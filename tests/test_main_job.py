"""The shortest run of the main job: the real networks turn pairs of two days into growth rates."""

import shutil
from pathlib import Path

import cv2
import numpy as np
import pytest
from support.cli import Capture, run
from support.recordings import LOOP, read_frames

from fieldcam.errors import ExitCode
from fieldcam.storage.store.store import open_read_only
from fieldcam.ui.demo.block import CALIBRATION, DAYS, VISITS
from fieldcam.ui.demo.truth import load_truth

FRAMES = LOOP.start, LOOP.start + 12
"""Two views of the demo's first cluster."""
SIZE_MM, RATE_MM_PER_DAY = 0.6, 0.15
"""The largest errors. The cutoff between fruitlets that stay and drop is near 0.4 mm/day."""


@pytest.mark.workflow
def test_pairs_of_two_days_give_the_true_growth_rates(tmp_path: Path, capsys: Capture) -> None:
    first, second = (load_truth(visit.video) for visit in VISITS)
    tag_id = first.passes[0].tag_id
    for visit in VISITS:
        folder = tmp_path / "pairs" / str(visit.day)
        folder.mkdir(parents=True)
        for view, index in enumerate(FRAMES, 1):
            (frame,) = read_frames(visit.video, index, 1)
            for side, image in zip(("left", "right"), np.hsplit(frame, 2), strict=True):
                cv2.imwrite(str(folder / f"{tag_id}_{view}_{side}.png"), image)

    shutil.copy(CALIBRATION, tmp_path / "pairs" / "calibration.yml")
    options = "--block", "North", "--data", tmp_path / "data"
    assert run(capsys, "import", tmp_path / "pairs", *options)[0] == ExitCode.OK

    with open_read_only(tmp_path / "data") as store:
        season = store.choose_season("North")
    listed = season.load_lists(tag_id).by_day[DAYS[1]]
    rated = [row for row in listed.fruitlets if row.rate_mm_per_day is not None]
    assert 2 * len(rated) > len(second.passes[0].fruitlets)
    first_mm = {fruitlet.id: fruitlet.diameter_mm for fruitlet in first.passes[0].fruitlets}
    for row in rated:
        ref = row.refs[0]
        capture = season.captures[ref.view]
        centers_px = {found.id: found.center_px for found in season.load_view(capture).fruitlets}
        time_s = FRAMES[capture.taken.view - 1] / second.frames_per_s
        true = second.find_fruitlet(time_s, centers_px[ref.detection])
        assert true is not None
        true_rate = (true.diameter_mm - first_mm[true.id]) / (DAYS[1] - DAYS[0]).days
        assert row.diameter_mm == pytest.approx(true.diameter_mm, abs=SIZE_MM)
        assert row.rate_mm_per_day == pytest.approx(true_rate, abs=RATE_MM_PER_DAY)
