"""The app's simulated orchard, in which one row is walked day after day."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from datetime import date
from pathlib import Path
from typing import cast

import pytest
from support.factories.results import CAMERA
from support.factories.states import AIM
from support.walks.stored import raw_pair

from fieldcam.camera.simulated import SimulatedRow
from fieldcam.camera.virtual import VirtualCamera
from fieldcam.cli import demo, main
from fieldcam.errors import ExitCode
from fieldcam.session.simulation import ensure_tagged_block
from fieldcam.store.queries.walks import load_route
from fieldcam.store.rows.annotations import Skip
from fieldcam.store.store import Store, open_store
from fieldcam.tui import demo as simulated
from fieldcam.tui.demo import find_due_visit
from fieldcam.tui.text.walk import build_banner
from fieldcam.types import DataKind
from fieldcam.types.events import Changed, Listener, LiveEvent
from fieldcam.types.state import CameraState

ROW = SimulatedRow((8, 9, 10), CAMERA, date(2026, 5, 21))


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with open_store(tmp_path, DataKind.SIMULATED) as opened:
        yield opened


def test_next_day_starts_when_first_is_done(store: Store) -> None:
    block = ensure_tagged_block(store, 1, ROW, "by hand")
    assert ensure_tagged_block(store, 1, ROW, "by hand") == block
    day, visit = find_due_visit(store, block, ROW.first_day, (0, 2, 4))
    stops = load_route(store.database, visit).stops
    assert (day, [(stop.tag_id, stop.tree_label) for stop in stops]) == (
        0,
        [(8, "1"), (9, "1"), (10, "2")],
    )
    store.append(*(Skip(visit, tag_id) for tag_id in ROW.tag_ids))
    assert find_due_visit(store, block, ROW.first_day, (0, 2, 4))[0] == 2


def test_day_with_undecided_capture_is_resumed(store: Store) -> None:
    block = ensure_tagged_block(store, 1, ROW, "by hand")
    _, visit = find_due_visit(store, block, ROW.first_day, (0, 2))
    store.append(*(Skip(visit, tag_id) for tag_id in ROW.tag_ids[1:]))
    store.save(raw_pair(simulated=True), visit=visit, tag_expected=ROW.tag_ids[0])
    assert load_route(store.database, visit).next_tag() is None
    assert find_due_visit(store, block, ROW.first_day, (0, 2)) == (0, visit)


class NoRenderer:
    """A renderer that knows the row but renders nothing."""

    def __init__(self, plan: object) -> None:
        self.row = ROW

    def close(self) -> None:
        """Do nothing, because there is nothing to release."""


class BlindCamera:
    """A camera that never returns an image."""

    def prefetch_first(self, tag_id: int, deadline_s: float) -> None:
        assert tag_id in ROW.tag_ids


@pytest.mark.parametrize("walked", [0, 1, 2])
def test_demo_shows_next_step_after_day(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, walked: int
) -> None:
    """The test is parametrized by how many of the two days were already walked."""
    with open_store(tmp_path, DataKind.SIMULATED) as store:
        for _ in range(walked):
            _, visit = find_due_visit(
                store, ensure_tagged_block(store, 1, ROW, "by hand"), ROW.first_day, (0, 2)
            )
            store.append(*(Skip(visit, tag_id) for tag_id in ROW.tag_ids))
        if walked == 2:
            for seed in range(2):
                store.save(raw_pair(seed, simulated=True), visit=visit, tag_expected=9)
                store.append(Skip(visit, 9))
    lines: list[str] = []
    reported: list[LiveEvent] = []

    cameras: list[dict[int, int]] = []

    def camera(images: object, taken: dict[int, int]) -> VirtualCamera:
        cameras.append(taken)
        return cast(VirtualCamera, BlindCamera())

    def run(start: Callable[[Listener], None], found: Sequence[str], *_: object) -> None:
        lines.extend(found)
        start(reported.append)

    def start_walk(*given: object) -> None:
        cast(Listener, given[-1])(Changed(AIM))

    monkeypatch.setattr(simulated, "OrchardProcess", NoRenderer)
    monkeypatch.setattr(simulated, "VirtualCamera", camera)
    monkeypatch.setattr(simulated, "build_camera_commands", lambda *_: ())
    monkeypatch.setattr(simulated, "run_app", run)
    monkeypatch.setattr(simulated, "start_virtual_walk", start_walk)
    simulated.run_simulated_row(tmp_path, 1, 3, (0, 2))
    (event,) = reported
    assert isinstance(event, Changed)
    sentence = build_banner(replace(event.state, tag_id=None, shown=None)).message
    assert ("next day" in sentence) == (walked == 0)
    assert (f"after 2 days. To start over, delete {tmp_path}" in sentence) == (walked > 0)
    assert cameras == [{8: 0, 9: 2 if walked == 2 else 0, 10: 0}]
    assert any(str(tmp_path) in line for line in lines) == (walked == 2)


def test_demo_opens_app_in_terminal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    asked: list[tuple[object, ...]] = []
    monkeypatch.setattr(demo, "is_terminal", lambda: True)
    monkeypatch.setattr(demo, "load_verified_models", lambda data: None)
    monkeypatch.setattr(
        "fieldcam.tui.demo.run_simulated_row", lambda *arguments: asked.append(arguments)
    )
    command = ["--data", str(tmp_path), "demo", "--clusters", "3", "--days", "0,3"]
    assert main(command) == ExitCode.OK
    assert asked == [(tmp_path, 1, 3, (0, 3), "flash-rig")]


def test_banner_explains_rendering_delay() -> None:
    taking = replace(AIM, camera=CameraState.EXPOSING, delay_notice=simulated.DELAY_NOTICE)
    assert "The demo is rendering the photo" in build_banner(taking).message
