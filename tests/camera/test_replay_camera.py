"""Replaying a recorded folder as a camera, day by day."""

from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from datetime import date
from pathlib import Path
from typing import cast

import numpy as np
import pytest
from support.walks.stored import small_store

from fieldcam.camera.replay import RecordedDay, read_recorded
from fieldcam.camera.virtual import CaptureProcess, CaptureRequest, VirtualCamera
from fieldcam.cli import demo, main
from fieldcam.errors import CameraUnpluggedError, ExitCode, ImageReadError
from fieldcam.io.capture_folders import CaptureFile, read_capture_folder
from fieldcam.io.images import write_png
from fieldcam.store.queries.walks import load_route
from fieldcam.store.rows.annotations import Skip
from fieldcam.tui.demo import choose_visit, group_by_day
from fieldcam.types import RawPair

FIRST, SECOND = date(2026, 5, 21), date(2026, 5, 24)


@pytest.fixture
def recording(tmp_path: Path) -> Path:
    """Two views of tag 8 and one of tag 9 on the first day, tag 9 on the second."""
    for name, level in {"21/8_1": 10, "21/8_2": 30, "21/9_1": 60, "24/9_1": 90}.items():
        folder = tmp_path / "rows" / f"2026-05-{name[:2]}"
        folder.mkdir(parents=True, exist_ok=True)
        for side, extra in (("left", 0), ("right", 5)):
            image = np.full((4, 6, 3), level + extra, np.uint8)
            write_png(folder / f"{name[3:]}_{side}.png", image)
    return tmp_path / "rows"


@pytest.fixture
def captures(recording: Path) -> tuple[CaptureFile, ...]:
    return read_capture_folder(recording).captures


class InProcessDecoder:
    """An in-process decoder."""

    def capture(self, read: Callable[[CaptureFile], RawPair], file: CaptureFile) -> RawPair:
        return read(file)


def recorded(captures: tuple[CaptureFile, ...]) -> Iterator[RecordedDay]:
    for taken in group_by_day(captures).values():
        yield RecordedDay(cast(CaptureProcess, InProcessDecoder()), taken)


def test_views_of_a_tag_repeat_in_order(
    captures: tuple[CaptureFile, ...],
) -> None:
    first, second = recorded(captures)
    assert (first.tag_ids, second.tag_ids) == ((8, 9), (9,))
    pairs = [first.make(CaptureRequest(8, view)).pair for view in range(3)]
    assert [(pair.left[0, 0, 0], pair.right[0, 0, 0]) for pair in pairs] == [
        (10, 15),
        (30, 35),
        (10, 15),
    ]
    assert second.make(CaptureRequest(9, 0)).pair.left[0, 0, 0] == 90
    assert not pairs[0].simulated
    # The recording date, not the date on which the files were copied.
    assert pairs[0].taken_at.date() == FIRST


def test_camera_captures_the_current_tag(captures: tuple[CaptureFile, ...]) -> None:
    day = next(recorded(captures))
    with VirtualCamera(day) as camera:
        camera.aim(9)
        assert camera.capture(10).left[0, 0, 0] == 60
        assert (camera.serials, camera.calibration) == (("replay-left", "replay-right"), None)


def test_pairs_are_decoded_in_a_subprocess(captures: tuple[CaptureFile, ...]) -> None:
    with closing(CaptureProcess()) as process:
        assert process.capture(read_recorded, captures[0]).left[0, 0, 0] == 10
        captures[1].right.unlink()
        with pytest.raises(ImageReadError):
            process.capture(read_recorded, captures[1])
        assert process.capture(read_recorded, captures[2]).left[0, 0, 0] == 60
    with pytest.raises(CameraUnpluggedError):
        process.capture(read_recorded, captures[0])


def test_uncalibrated_days_are_skipped_if_others_are_calibrated(
    captures: tuple[CaptureFile, ...],
) -> None:
    assert list(group_by_day(captures)) == [FIRST, SECOND]
    calibrated = [replace(captures[-1], calibration=Path("calibration.yml"))]
    assert list(group_by_day([*captures[:-1], *calibrated])) == [SECOND]


def test_next_recorded_day_follows_the_first(
    captures: tuple[CaptureFile, ...], tmp_path: Path
) -> None:
    days = group_by_day(captures)
    with small_store(tmp_path / "data") as store:
        day, visit = choose_visit(store, "rows", days)
        assert (day, [stop.tag_id for stop in load_route(store.database, visit).stops]) == (
            FIRST,
            [8, 9],
        )
        store.append(Skip(visit, 8), Skip(visit, 9))
        assert choose_visit(store, "rows", days)[0] == SECOND


@pytest.mark.parametrize("terminal", [True, False])
def test_replay_requires_a_terminal(
    recording: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, terminal: bool
) -> None:
    asked: list[tuple[object, ...]] = []
    monkeypatch.setattr(demo, "is_terminal", lambda: terminal)
    monkeypatch.setattr(demo, "load_verified_models", lambda data: None)
    monkeypatch.setattr("fieldcam.tui.demo.run_replay", lambda *arguments: asked.append(arguments))
    command = ["--data", str(tmp_path), "demo", "--replay", str(recording)]
    assert main(command) == (ExitCode.OK if terminal else ExitCode.BAD_INPUT)
    assert asked == ([(tmp_path, recording)] if terminal else [])
