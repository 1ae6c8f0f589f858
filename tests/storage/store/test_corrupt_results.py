"""A corrupted result is reported, left out, and analyzed again."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.factories.results import encoded
from support.requests import do
from support.walks.grown import grown_field
from support.walks.live import make_walk_result, open_walk_harness
from support.walks.stored import flip_a_bit, forget_caches, list_events, small_store

from fieldcam.errors import CorruptResultError, ExitCode
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.state import Stage
from fieldcam.storage.journal.events import Analyzed, Moved
from fieldcam.storage.store.captures import read_result
from fieldcam.storage.store.folder import Objects
from fieldcam.storage.store.recovery import verify_folder
from fieldcam.storage.store.store import open_read_only
from fieldcam.workflows.reprocessing.backlog import list_backlog
from fieldcam.workflows.walk.messages import CorruptionFound

HARMS: dict[str, Callable[[Path], object]] = {
    "a bit": flip_a_bit,
    "empty": lambda path: path.write_bytes(b""),
    "missing": Path.unlink,
}


def find_first_result(folder: Path) -> Path:
    with open_read_only(folder) as store:
        return store.objects.path(list_events(store.choose_season("North"), Analyzed)[0].file.name)


@pytest.mark.integration
@pytest.mark.parametrize("harm", HARMS.values(), ids=HARMS)
def test_corrupt_result_is_left_out_and_reported(
    tmp_path: Path, capsys: Capture, harm: Callable[[Path], object]
) -> None:
    harm(find_first_result(folder := grown_field(tmp_path / "data")))
    forget_caches()
    code, out, _ = run(capsys, "--data", folder, "forecast", "--json")
    warnings = {each["code"]: each["text"] for each in json.loads(out)["warnings"]}
    assert code == ExitCode.OK and "tag 11 on 21 May 2026, photo 1" in warnings["corrupt_results"]
    code, _, err = run(capsys, "--data", folder, "export", "csv", tmp_path / "sizes.csv")
    assert code == ExitCode.OK and "tag 11 on 21 May 2026, photo 1" in err
    assert not verify_folder(folder).is_ok
    with small_store(folder) as store:
        ((_, capture),) = list_backlog(store)
        store.save_result(capture.id, encoded(make_walk_result(11)), 1.0)
        assert (
            list_backlog(store) == []
            and store.choose_season("North").load_lists(11).unreadable == ()
        )
    assert verify_folder(folder).is_ok


def test_intact_file_that_is_no_result_is_reported(tmp_path: Path) -> None:
    with pytest.raises(CorruptResultError):
        read_result(Objects(tmp_path).save(b"{}", ".json"))


def test_corruption_during_walk_stops_no_screen(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as walk:
        walk.made.accept(walk.visit, 11)
        walk.store.append(Moved(walk.visit, 12))
        flip_a_bit(find_first_result(tmp_path))
        forget_caches()
        walk.start()
        found, state = walk.after(do(go_to, 11), CorruptionFound)
        assert "tag 11 on 21 May 2026, photo 1 is corrupted" in found.message
        assert state.shown is not None and state.shown.stage is Stage.ANALYZING
        walk.analysis.waiting[0].set_result(encoded(make_walk_result(11)))
        walk.listener.until(lambda state: state.fruitlets.on_tree == 5)
