"""The app's simulated orchard, in which one row is walked day after day."""

from collections.abc import Iterator, Sequence
from datetime import date
from functools import partial
from pathlib import Path
from unittest.mock import Mock, call

import pytest
from support.factories.results import CAMERA
from support.factories.states import AIM
from support.screens import SMALL, AppDriver, drive
from support.walks.stored import raw_pair

from fieldcam.camera.hand import HandHeldCamera
from fieldcam.camera.simulated import SimulatedRow
from fieldcam.cli import demo, main
from fieldcam.errors import ExitCode
from fieldcam.session.setup import WalkSetup
from fieldcam.session.simulation import ensure_tagged_block
from fieldcam.store.queries.walks import load_route
from fieldcam.store.rows.annotations import Skip
from fieldcam.store.store import Store, open_store
from fieldcam.tui import demo as simulated
from fieldcam.tui.demo import PAUSED, PLAYING, DemoApp, SimulatedRowWalk, find_due_visit
from fieldcam.types import DataKind
from fieldcam.types.commands import Shoot

ROW = SimulatedRow((8, 9, 10), CAMERA, date(2026, 5, 21))


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with open_store(tmp_path, DataKind.SIMULATED) as opened:
        yield opened


def test_next_day_starts_when_first_is_done(store: Store) -> None:
    block = ensure_tagged_block(store, 1, ROW, (0, 2))
    assert ensure_tagged_block(store, 1, ROW, (0, 2)) == block
    day, visit = find_due_visit(store, block, ROW.first_day, (0, 2, 4))
    stops = load_route(store.database, visit).stops
    assert (day, [(stop.tag_id, stop.tree_label) for stop in stops]) == (
        0,
        [(8, "1"), (9, "1"), (10, "1")],
    )
    store.append(*(Skip(visit, tag_id) for tag_id in ROW.tag_ids))
    assert find_due_visit(store, block, ROW.first_day, (0, 2, 4))[0] == 2


def test_day_with_undecided_capture_is_resumed(store: Store) -> None:
    block = ensure_tagged_block(store, 1, ROW, (0, 2))
    _, visit = find_due_visit(store, block, ROW.first_day, (0, 2))
    store.append(*(Skip(visit, tag_id) for tag_id in ROW.tag_ids[1:]))
    store.save(raw_pair(simulated=True), visit=visit, tag_expected=ROW.tag_ids[0])
    assert load_route(store.database, visit).next_tag() is None
    assert find_due_visit(store, block, ROW.first_day, (0, 2)) == (0, visit)


@pytest.mark.parametrize(("walked", "days"), [(0, (0, 2)), (1, (2,)), (2, (2,))])
def test_demo_resumes_on_the_day_that_is_due(
    store: Store,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    walked: int,
    days: tuple[int, ...],
) -> None:
    block = ensure_tagged_block(store, 1, ROW, (0, 2))
    for _ in range(walked):
        _, visit = find_due_visit(store, block, ROW.first_day, (0, 2))
        store.append(*(Skip(visit, tag_id) for tag_id in ROW.tag_ids))
    store.close()
    monkeypatch.setattr(simulated, "OrchardProcess", lambda plan: Mock(row=ROW))
    monkeypatch.setattr(simulated, "run_simulated_visits", run := Mock())
    simulated.run_simulated_row(tmp_path, 1, 3, (0, 2))
    row, _, lines = run.call_args.args
    assert row.days == days and any(str(tmp_path) in line for line in lines) is (walked == 2)


def test_any_key_pauses_the_hand_and_arrow_keys_move_it() -> None:
    camera = Mock(HandHeldCamera, follows_cues=True)

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        assert PLAYING in driven.text and "Play" not in driven.read("Footer")
        await driven.press("space", "left", "up")
        assert PAUSED in driven.text and "Play" in driven.read("Footer")
        assert not camera.follows_cues
        await driven.press("P")
        assert PLAYING in driven.text and camera.follows_cues

    assert drive(SMALL, script, create=partial(DemoApp, Mock(camera=camera))).walk.asked == [
        Shoot()
    ]
    assert camera.mock_calls == [call.turn(-1), call.approach(0), call.turn(0), call.approach(1)]


def test_one_key_jumps_to_the_next_visit_and_then_to_the_advice(
    store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    sketched: list[Sequence[int]] = []
    monkeypatch.setattr(simulated, "run_task", lambda task, days: task(days))
    block = ensure_tagged_block(store, 1, ROW, (0, 4))
    row = SimulatedRowWalk(store, Mock(row=ROW), block, (0, 4), sketched.append)
    row.camera, setup = Mock(HandHeldCamera, follows_cues=True), WalkSetup(store, lambda: row.today)
    setup.sign_in("Ann")
    setup.block, setup.visit = block, store.ensure_visit(block, row.today)

    async def script(driven: AppDriver) -> None:
        for title in ("Walk", "Growth"):
            await driven.send(AIM)
            await driven.press("j")
            assert driven.title == title and row.today == date(2026, 5, 25)

    assert drive(SMALL, script, setup=setup, create=partial(DemoApp, row)).started == 3
    assert sketched == [(0,), (4,)]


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
