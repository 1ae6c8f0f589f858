"""The main job: two recorded visits through the real session, worker, networks and store."""

import json
from collections import Counter
from pathlib import Path
from shutil import copytree
from typing import NoReturn

import pytest
from support.recordings import WalkedDemo
from support.tutorial import OUTPUT, TUTORIAL, regenerate_tutorial
from support.walks.stored import list_actions, raw_pair, save

from fieldcam.errors import ExitCode, StorageFullError
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.storage.store.store import open_read_only, open_store
from fieldcam.storage.sync.state import list_remotes
from fieldcam.types import Action, DataKind
from fieldcam.types.fruitlet_lists import PASS_VIEWS
from fieldcam.ui.cli import main
from fieldcam.ui.demo import headless
from fieldcam.ui.demo.app import DemoApp, DemoRun
from fieldcam.ui.demo.block import FOLDER, VISITS, create_block
from fieldcam.ui.demo.office import open_office
from fieldcam.ui.demo.truth import load_truth
from fieldcam.worker.supervisor import Supervisor

SIZE_MM, RATE_MM_PER_DAY = 0.6, 0.15
"""The largest errors. The cutoff between fruitlets that stay and drop is near 0.4 mm/day."""


@pytest.mark.integration
def test_each_fruitlet_gets_its_own_size_and_rate(walked_demo: WalkedDemo) -> None:
    """Each row is compared with the true fruitlet at its position in the photos."""
    scans = iter(walked_demo.document["scans"])
    numbers: dict[tuple[int, int], int] = {}
    first_mm, states = dict[tuple[int, int], float](), Counter[str]()
    for visit in VISITS:
        for filmed in load_truth(visit.video).passes:
            scan = next(scans)
            assert (scan["tag"], scan["date"]) == (filmed.tag_id, str(visit.day))
            assert scan["next_step"] == "done" and scan["views"] >= PASS_VIEWS - 1
            rows = {row["true_id"]: row for row in scan["fruitlets"] if row["state"] != "fallen"}
            assert rows.keys() == {each.id for each in filmed.fruitlets}
            states.update(row["state"] for row in scan["fruitlets"])
            for true in filmed.fruitlets:
                row, key = rows[true.id], (filmed.tag_id, true.id)
                assert row["diameter_mm"] == pytest.approx(true.diameter_mm, abs=SIZE_MM)
                assert numbers.setdefault(key, row["number"]) == row["number"]
                if visit is not VISITS[0]:
                    rate = (true.diameter_mm - first_mm[key]) / (visit.day - VISITS[0].day).days
                    assert row["rate_mm_per_day"] == pytest.approx(rate, abs=RATE_MM_PER_DAY)
                first_mm.setdefault(key, true.diameter_mm)
    assert states == {"sized": 2 * len(first_mm) - 1, "fallen": 1}


@pytest.mark.integration
def test_data_folder_has_two_finished_visits_and_the_same_advice(
    walked_demo: WalkedDemo, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["--data", str(walked_demo.folder), "forecast", "--json"]) == ExitCode.OK
    growth = json.loads(capsys.readouterr().out)
    assert growth["recommendation"]["code"] == walked_demo.document["recommendation"]["code"]
    assert growth["recommendation"]["code"] != "none" and growth["not_seen"] == 0
    with open_read_only(walked_demo.folder) as store:
        season = store.choose_season(None)
        actions = Counter(list_actions(season))
    captures = season.captures.values()
    assert {(e.taken.exposure.simulated, e.taken.left.name[-4:]) for e in captures} == {
        (True, ".jpg")
    }
    # Only the two views of the false start are retaken.
    assert actions == {Action.ACCEPT: 4 * PASS_VIEWS, Action.RETAKE: 2}


@pytest.mark.integration
def test_first_loop_is_retaken_and_the_office_confirms_all_photos(walked_demo: WalkedDemo) -> None:
    document = walked_demo.document
    assert [scan["interrupted_views"] for scan in document["scans"]] == [2, 0, 0, 0]
    photos = 4 * PASS_VIEWS + 2
    assert document["sync"] == {"photos": photos, "confirmed": photos}
    assert not list_remotes(walked_demo.folder)


@pytest.mark.integration
def test_tutorial_shows_current_output(walked_demo: WalkedDemo) -> None:
    """If this fails, run `make update-screenshots`."""
    text = TUTORIAL.read_text(encoding="utf-8")
    assert OUTPUT.findall(text)
    assert (
        regenerate_tutorial(walked_demo.folder).split("Crop load")[0] == text.split("Crop load")[0]
    )


def test_recording_is_small() -> None:
    assert sum(each.stat().st_size for each in FOLDER.iterdir()) <= 13_000_000


@pytest.mark.integration
def test_demo_fails_if_the_analysis_stops(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def start(setup: object, data: object, changed: object, limits: object) -> Supervisor:
        return Supervisor(setup, None, changed, command=("false",))

    monkeypatch.setattr("fieldcam.workflows.walk.live_walk.start_analysis", start)
    assert main(["demo", "--data", str(tmp_path)]) == ExitCode.INTERNAL
    assert "The analysis stopped" in capsys.readouterr().err


@pytest.mark.integration
def test_full_disk_ends_the_demo(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(space: DiskSpace) -> NoReturn:
        raise StorageFullError("Only 3 MB are free.")

    monkeypatch.setattr(DiskSpace, "check", full)
    assert main(["demo", "--headless", "--data", str(tmp_path)]) == ExitCode.STORAGE


def test_demo_refuses_a_folder_with_real_captures(tmp_path: Path) -> None:
    (tmp_path / "fieldcam-data.json").write_text('{"schema": 1, "kind": "field"}')
    assert main(["demo", "--headless", "--data", str(tmp_path)]) == ExitCode.STORAGE


def test_each_run_gets_a_block_of_its_own(tmp_path: Path) -> None:
    with open_store(tmp_path, DataKind.SIMULATED) as store:
        assert create_block(store) != create_block(store)
        assert [len(each.route) for each in store.iter_seasons()] == [40, 40]


def test_season_is_created_atomically(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def cut_off(*_: object) -> NoReturn:
        raise KeyboardInterrupt

    monkeypatch.setattr(headless, "walk_block", cut_off)
    with pytest.raises(KeyboardInterrupt):
        headless.write_season(tmp_path / "new", tmp_path)
    assert not list(tmp_path.iterdir())


@pytest.mark.integration
def test_season_without_a_terminal_names_its_folder(
    walked_demo: WalkedDemo, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = copytree(walked_demo.folder, tmp_path / "season")
    assert main(["--data", str(folder), "demo", "--season", "--json"]) == ExitCode.OK
    assert json.loads(capsys.readouterr().out) == {"simulated": True, "data": str(folder)}
    assert main(["--data", str(folder), "demo", "--season"]) == ExitCode.OK
    assert capsys.readouterr().out.endswith(" forecast\n")
    assert main(["--data", str(folder), "verify"]) == ExitCode.OK
    assert main(["--data", str(tmp_path), "demo", "--season", "--json"]) == ExitCode.BAD_INPUT


@pytest.mark.integration
def test_season_is_the_finished_block_even_after_a_restart(
    walked_demo: WalkedDemo, tmp_path: Path
) -> None:
    folder = copytree(walked_demo.folder, tmp_path / "season")
    with open_store(folder, DataKind.SIMULATED) as store, open_office(folder) as office:
        (finished,), run = store.load_catalog().blocks, DemoRun(store, tmp_path, office)
        run.begin(0)
        run.resume_season()
        assert run.setup.block == finished.id


@pytest.mark.integration
def test_second_demo_starts_with_nothing_to_sync(walked_demo: WalkedDemo, tmp_path: Path) -> None:
    folder = copytree(walked_demo.folder, tmp_path / "demo")
    with open_store(folder, DataKind.SIMULATED) as store, open_office(folder) as office:
        run = DemoRun(store, tmp_path, office)
        run.begin(0)
        sync = DemoApp(run, False, run.start_walk, data=folder).sync
        assert sync is not None and sync.count_unsynced(store).photos == 0
        save(store, raw_pair(simulated=True))
        assert sync.count_unsynced(store).photos == 1
