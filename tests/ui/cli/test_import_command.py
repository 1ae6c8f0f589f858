"""`fieldcam import` reports counts, lists what it skipped, and can be run again."""

import json
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NoReturn

import pytest
from support.recorded_pairs import WARNING, FakeAnalyst, ImmediateAnalyzer, write_image, write_pairs
from support.walks.stored import list_actions

from fieldcam._util.cores import count_threads
from fieldcam._util.text import format_time_left
from fieldcam.errors import ExitCode, StorageFullError
from fieldcam.formats.images import encode_jpeg, read_image, write_png
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.storage.store.store import open_read_only
from fieldcam.types import Action, Reason, ReasonCode, Status
from fieldcam.types.state import WorkerConfig
from fieldcam.ui.cli import main
from fieldcam.ui.cli.console import show_progress
from fieldcam.vision import self_test

pytestmark = pytest.mark.integration
Capture = pytest.CaptureFixture[str]
THREE = ("2026-05-21/17_1", "2026-05-21/18_1", "2026-05-25/17_1")
PUT_IT = ". Put calibration.yml in the folder being imported."


@pytest.fixture(autouse=True)
def folders(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Isolate the test from the user's own folders."""
    monkeypatch.setenv("FIELDCAM_DATA", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


@pytest.fixture
def analyst(monkeypatch: pytest.MonkeyPatch) -> FakeAnalyst:
    fake = FakeAnalyst()

    @contextmanager
    def start_fake(setup: WorkerConfig, data: Path) -> Iterator[ImmediateAnalyzer]:
        assert setup == WorkerConfig(None, data=data, threads=count_threads())
        yield ImmediateAnalyzer(fake)

    monkeypatch.setattr("fieldcam.worker.submission.start_analysis", start_fake)
    return fake


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return write_pairs(tmp_path / "season", THREE)


def run(capsys: Capture, *argv: object) -> tuple[int, str, str]:
    code = main(["import", *map(str, argv)])
    out, err = capsys.readouterr()
    return code, out, err


def document(capsys: Capture, folder: Path) -> dict[str, Any]:
    code, out, _ = run(capsys, folder, "--block", "North", "--json")
    assert code == ExitCode.OK
    found: dict[str, Any] = json.loads(out)
    return found


def test_json_has_counts_and_second_run_adds_nothing(
    capsys: Capture, folder: Path, analyst: FakeAnalyst
) -> None:
    first = document(capsys, folder)
    clusters = [(e["date"], e["tag"], e["state"], e["usable_views"]) for e in first.pop("clusters")]
    assert clusters == [(stem[:10], int(stem[11:13]), "measured", 1) for stem in THREE]
    assert first == {
        "withdrawn": [],
        "to_film_again": [],
        "block": "North",
        "files": [{"name": f"{s}_left.png", "outcome": "measured", "reason": ""} for s in THREE],
        "added": 3,
        "known": 0,
        "finished": 3,
    }
    again = document(capsys, folder)
    assert (again["added"], again["known"], len(analyst.asked)) == (0, 3, 3)


def test_implausible_dates_give_warning(
    capsys: Capture, tmp_path: Path, analyst: FakeAnalyst
) -> None:
    first = write_pairs(tmp_path / "first", ("2025-05-21/17_1",))
    days = ("2025-05-21/17_1", "2026-05-21/17_1", "2162-05-21/17_1")
    later = write_pairs(tmp_path / "later", days, ".jpg")
    assert "Correct the date" not in run(capsys, first, "--block", "North")[2]
    _, _, err = run(capsys, later, "--block", "South")
    assert "in the future: 2162-05-21" in err
    assert "months apart: 2025-05-21, 2026-05-21" in err


def test_qualified_name_refers_to_same_block(
    capsys: Capture, folder: Path, analyst: FakeAnalyst
) -> None:
    document(capsys, folder)
    _, out, _ = run(capsys, folder, "--block", "North, unknown variety")
    assert "3 files: 3 already imported." in out


def test_import_into_last_years_block_is_held_back(
    capsys: Capture, folder: Path, tmp_path: Path, analyst: FakeAnalyst
) -> None:
    document(capsys, folder)
    later = write_pairs(tmp_path / "later", ("2027-05-21/17_1",), ".jpg")
    code, _, err = run(capsys, later, "--block", "North")
    assert code == ExitCode.CHECK_FAILED
    assert "last walked on 2026-05-25. A block covers one season." in err


def test_bad_pairs_are_listed_at_end(capsys: Capture, folder: Path, analyst: FakeAnalyst) -> None:
    (folder / "2026-05-21" / "17_1_left.png").write_bytes(b"")
    (folder / "2026-05-25" / "9_1_left.png").write_bytes(b"x")
    (folder / "2026-05-25" / "9_0_left.png").write_bytes(b"x")
    code, out, err = run(capsys, folder, "--block", "North")
    assert code == ExitCode.OK
    assert out.splitlines()[:4] == [
        "5 files: 2 measured, 3 unusable.",
        "  2026-05-21/17_1_left.png, unusable. 17_1_left.png is empty.",
        "  2026-05-25/9_0_left.png, unusable. 9_0_left.png is not named <tag>_<n>_left or"
        " <tag>_<n>_right, with n from 1.",
        "  2026-05-25/9_1_left.png, unusable. 9_1_left.png has no matching image from the other"
        " camera.",
    ]
    assert "Tag 18   2026-05-21/18_1_left.png  2026-05-21  9.0 9.0 9.0  measured" in err


def list_reasons(capsys: Capture, folder: Path, code: ExitCode = ExitCode.OK) -> dict[str, str]:
    """Import a folder, and return the reason of each file that has one."""
    found, out, _ = run(capsys, folder, "--block", "North", "--json")
    assert found == code
    return {each["name"]: each["reason"] for each in json.loads(out)["files"] if each["reason"]}


@pytest.mark.integration
def test_torn_jpeg_is_named_and_the_other_pairs_are_imported(
    capsys: Capture, folder: Path, analyst: FakeAnalyst
) -> None:
    path = folder / "2026-05-21" / "17_1_right.png"
    content = encode_jpeg(read_image(path), 95)
    path.unlink()
    path.with_suffix(".jpg").write_bytes(content[:-66] + content[-2:])
    assert list_reasons(capsys, folder) == {
        "2026-05-21/17_1_left.png": "17_1_right.jpg is corrupted. Copy it again, or take the photo"
        " again."
    }


def test_every_pair_without_a_calibration_is_listed(
    capsys: Capture, folder: Path, analyst: FakeAnalyst
) -> None:
    (folder / "calibration.yml").rename(folder / "2026-05-25" / "calibration.yml")
    reason = "There is no calibration for 2026-05-21" + PUT_IT
    assert list_reasons(capsys, folder) == {f"{stem}_left.png": reason for stem in THREE[:2]}


def test_every_unusable_recording_is_listed(
    capsys: Capture, folder: Path, analyst: FakeAnalyst
) -> None:
    for name in ("9999_2023-05-19-22-10-00", "17_2023-05-20-22-10-00", "18_2023-05-20-22-10-00"):
        for seed, side in enumerate(("LEFT", "RIGHT")):
            write_image(folder / name / "COLOR" / f"{side}.png", seed)
    (folder / "calibration.yml").rename(folder / "2023_05_19.yml")
    reasons = list_reasons(capsys, folder, ExitCode.BAD_INPUT)
    assert len(reasons) == 6
    assert "no calibration for 2023-05-20" in reasons["17_2023-05-20-22-10-00/COLOR/LEFT.png"]
    assert "Tag 9999 does not exist" in reasons["9999_2023-05-19-22-10-00/COLOR/LEFT.png"]


def test_confirm_verdict_is_not_accepted_automatically(
    capsys: Capture, folder: Path, analyst: FakeAnalyst, tmp_path: Path
) -> None:
    analyst.status = Status.CONFIRM
    code, out, _ = run(capsys, folder, "--block", "North")
    assert code == ExitCode.OK and out.count("still to do") == out.count(WARNING) == 3
    assert "--accept-confirm" in out
    assert accepted(tmp_path) == 0
    code, out, _ = run(capsys, folder, "--block", "North", "--accept-confirm")
    assert code == ExitCode.OK and "3 already imported" in out
    assert accepted(tmp_path) == 3


@pytest.mark.parametrize(
    ("status", "expected"), [(Status.ACCEPT, 3), (Status.CONFIRM, 3), (Status.RETAKE, 0)]
)
def test_confirm_verdict_is_accepted_on_request(
    capsys: Capture,
    folder: Path,
    analyst: FakeAnalyst,
    tmp_path: Path,
    status: Status,
    expected: int,
) -> None:
    analyst.status = status
    code, out, _ = run(capsys, folder, "--block", "North", "--accept-confirm", "--json")
    found = json.loads(out)
    assert (code, found["finished"]) == (ExitCode.OK, expected)
    assert accepted(tmp_path) == expected


def accepted(tmp_path: Path) -> int:
    with open_read_only(tmp_path / "data") as store:
        return list_actions(store.choose_season(None)).count(Action.ACCEPT)


def test_captures_that_need_retake_are_listed(
    capsys: Capture, folder: Path, analyst: FakeAnalyst
) -> None:
    analyst.status = Status.RETAKE
    for _ in range(2):
        retakes = document(capsys, folder)["to_film_again"]
        assert [each["code"] for each in retakes] == [ReasonCode.BLURRED] * 3


def test_pair_of_another_tag_is_listed(capsys: Capture, folder: Path, analyst: FakeAnalyst) -> None:
    analyst.status, analyst.flaw = Status.RETAKE, Reason(ReasonCode.WRONG_TAG, "Found tag 9.")
    assert list_reasons(capsys, folder)[f"{THREE[0]}_left.png"] == "Tag 17: Found tag 9."


def test_folder_with_only_invalid_pairs_is_an_input_error(
    capsys: Capture, folder: Path, analyst: FakeAnalyst
) -> None:
    (folder / "calibration.yml").write_text("nonsense")
    code, out, err = run(capsys, folder, "--block", "North", "--json")
    assert code == ExitCode.BAD_INPUT
    assert [each["outcome"] for each in json.loads(out)["files"]] == ["unusable"] * 3
    assert err.splitlines()[-1].startswith("fieldcam: No cluster could be measured")


def mark_as_simulated(folder: Path, data: Path) -> None:
    data.mkdir()
    (data / "fieldcam-data.json").write_text('{"schema": 1, "kind": "simulated"}')


def put_a_file_there(folder: Path, data: Path) -> None:
    data.write_text("a file")


def damage_the_database(folder: Path, data: Path) -> None:
    data.mkdir()
    (data / "fieldcam.db").write_bytes(b"no database" * 1000)


@pytest.mark.parametrize("harm", [mark_as_simulated, put_a_file_there, damage_the_database])
def test_unusable_data_folder_gives_one_line_error(
    capsys: Capture,
    tmp_path: Path,
    folder: Path,
    analyst: FakeAnalyst,
    harm: Callable[[Path, Path], None],
) -> None:
    harm(folder, tmp_path / "data")
    code, out, err = run(capsys, folder, "--block", "North", "--json")
    assert (code, out) == (ExitCode.STORAGE, "")
    assert len(err.splitlines()) == 1 and err.startswith("fieldcam: ")


def test_import_resumes_after_full_disk(
    capsys: Capture, folder: Path, analyst: FakeAnalyst, monkeypatch: pytest.MonkeyPatch
) -> None:
    answers = iter([None, StorageFullError("Only 1 MB are free.")])

    def check(self: DiskSpace) -> None:
        if (error := next(answers)) is not None:
            raise error

    with monkeypatch.context() as patch:
        patch.setattr(DiskSpace, "check", check)
        code, out, err = run(capsys, folder, "--block", "North", "--json")
    assert (code, out) == (ExitCode.STORAGE, "")
    assert err.splitlines()[-1] == "fieldcam: Only 1 MB are free."
    assert document(capsys, folder)["added"] == len(analyst.asked) == 3


@pytest.mark.parametrize(
    "argv", [[], ["DIR"], ["DIR", "--block", " "], ["absent", "--block", "North"]], ids=" ".join
)
def test_wrong_usage_gives_one_line_error(capsys: Capture, argv: list[str]) -> None:
    code, out, err = run(capsys, *argv)
    assert (code, out) == (ExitCode.BAD_INPUT, "")
    assert len(err.splitlines()) == 1


def test_empty_folder_is_an_input_error(capsys: Capture, tmp_path: Path) -> None:
    (tmp_path / "empty").mkdir()
    code, _, err = run(capsys, tmp_path / "empty", "--block", "North")
    assert code == ExitCode.BAD_INPUT and "contains no photos" in err
    assert not (tmp_path / "data").exists()


def test_terminal_shows_progress_bar(capsys: Capture, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setenv("TERM", "xterm")
    assert list(show_progress("abc", 3, "letter")) == ["a", "b", "c"]
    out, drawn = capsys.readouterr()
    assert out == "" and all(f"{done} of 3 letters" in drawn for done in range(4))
    assert drawn.endswith("\x1b[2K")  # The bar is erased.


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [(9, ""), (40, ", 40 s left"), (200, ", 3 min left"), (9000, ", 2 h left")],
)
def test_long_import_shows_remaining_time(seconds: float, expected: str) -> None:
    assert format_time_left(seconds) == expected


def test_ctrl_c_stores_nothing(
    capsys: Capture, folder: Path, analyst: FakeAnalyst, monkeypatch: pytest.MonkeyPatch
) -> None:
    def stop(*_: object) -> NoReturn:
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(analyst, "analyze", stop)
        assert run(capsys, folder, "--block", "North")[0] == 130
    assert document(capsys, folder)["added"] == 3


@pytest.mark.slow
def test_real_worker_analyzes_png(capsys: Capture, tmp_path: Path) -> None:
    """This test runs the bundled networks in a real worker process."""
    os.environ.pop("FIELDCAM_DATA")
    drawn, camera = self_test.make_synthetic_pair(), self_test.CAMERA
    day = tmp_path / "season" / "2026-05-21"
    day.mkdir(parents=True)
    write_png(day / "17_1_left.png", drawn.left)
    write_png(day / "17_1_right.png", drawn.right)
    shift = -camera.focal_px * camera.baseline_mm / 1000
    (day / "calibration.yml").write_text(
        f"height: {camera.height_px}\nwidth: {camera.width_px}\n"
        f"P: [{camera.focal_px}, 0.0, {camera.cx_px}, {shift},"
        f" 0.0, {camera.focal_px}, {camera.cy_px}, 0.0, 0.0, 0.0, 1.0, 0.0]\n"
    )
    data = tmp_path / "data"
    code, out, _ = run(
        capsys, day.parent, "--block", "North", "--data", data, "--json"
    )  # fmt: skip
    assert code == ExitCode.OK
    assert json.loads(out)["added"] == 1
    with open_read_only(data) as store:
        (capture,) = store.choose_season(None).captures.values()
    assert capture.tag_id == self_test.TAG_ID


NOT_UTF_8 = os.fsdecode(b"caf\xe9 \x1b]0;owned\x07")
"""A Latin-1 name, as on an old card, with an escape code that would retitle a terminal."""


@pytest.mark.parametrize("where", ["the folder", "a stray", "a pair", "the data"])
def test_arbitrary_file_names_are_imported_and_escaped(
    capsys: Capture, folder: Path, analyst: FakeAnalyst, tmp_path: Path, where: str
) -> None:
    named = folder
    argv: list[object] = []
    if where == "the folder":
        named = folder.rename(folder.with_name(NOT_UTF_8))
    elif where == "a stray":
        (folder / NOT_UTF_8).mkdir()
        (folder / "2026-05-21" / f"{NOT_UTF_8}.png").write_bytes(b"x")
    elif where == "a pair":
        for side in ("LEFT", "RIGHT"):
            odd = folder / f"9_2026-05-21-10-00-00/COLOR/{NOT_UTF_8}_{side}.png"
            odd.parent.mkdir(parents=True, exist_ok=True)
            odd.write_bytes(b"x")
    else:
        argv = ["--data", tmp_path / NOT_UTF_8]
    code = main([*map(str, argv), "import", str(named), "--block", "North"])
    out, err = capsys.readouterr()
    assert code == ExitCode.OK, err
    assert "3 measured" in out
    assert "\x1b" not in out + err and "\x07" not in out + err
    (out + err).encode()
