"""What bare `fieldcam` and `fieldcam route` do before any screen opens."""

import asyncio
import os
import shutil
import sqlite3
from collections.abc import Callable, Sequence
from datetime import date, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from support.screens import SMALL, settled
from support.walks.stored import (
    StoredWalk,
    delete_database,
    raw_pair,
    read_files,
    save,
    small_store,
)

from fieldcam._util.atomic import to_storage_error
from fieldcam.errors import ExitCode, StorageError, StorageFullError
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.folder import DATABASE_NAME, LOG_NAME
from fieldcam.storage.store.store import Store, open_read_only, open_store
from fieldcam.types import DataKind
from fieldcam.ui.cli import app as app_command
from fieldcam.ui.cli import console, main
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.dialogs.startup import MissingImagesPrompt, RecoverPrompt
from fieldcam.ui.tui.start_options import StartWalk
from fieldcam.workflows.walk.setup import WalkSetup

Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def terminal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Pretend that there is a terminal, and skip hashing the networks."""
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "home"))
    monkeypatch.delenv("FIELDCAM_DATA", raising=False)
    monkeypatch.setattr(app_command, "is_terminal", lambda: True)
    monkeypatch.setattr(app_command, "load_verified_models", lambda data: None)
    monkeypatch.setattr("fieldcam.ui.tui.launch.ask_to_recover", lambda error: False)


@pytest.fixture
def opened(monkeypatch: pytest.MonkeyPatch) -> list[Sequence[str]]:
    """The startup messages of each app that was opened. Each app exits immediately."""
    found: list[Sequence[str]] = []

    def run(start: object, lines: Sequence[str], **_: object) -> None:
        found.append(lines)

    monkeypatch.setattr("fieldcam.ui.tui.launch.run_app", run)
    return found


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """A data folder with one capture."""
    path = tmp_path / "data"
    with open_store(path, DataKind.FIELD) as store:
        save(store, raw_pair())
    return path


def use_start_screen(monkeypatch: pytest.MonkeyPatch, *keys: str) -> list[list[str | None]]:
    """Press keys in each app that opens, and return the titles of its first and last screen."""
    titles: list[list[str | None]] = []

    async def use(app: FieldcamApp) -> None:
        async with app.run_test(size=SMALL) as pilot:
            await settled(pilot)
            titles.append([app.screen.TITLE])
            await pilot.press(*keys)
            await settled(pilot)
            titles[-1].append(app.screen.TITLE if app.screen_stack else None)

    def run(start: StartWalk, lines: Sequence[str], **options: Any) -> bool:
        del options["viewfinder"]  # This is for the runner, not the app.
        app = FieldcamApp(start, lines=lines, **options)
        asyncio.run(use(app))
        if app.walk is not None:
            app.walk.close()
        return app.wants_demo

    monkeypatch.setattr("fieldcam.ui.tui.launch.run_app", run)
    return titles


def test_no_terminal_gives_one_line_usage_error(
    capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(app_command, "is_terminal", lambda: False)
    assert main([]) == ExitCode.BAD_INPUT
    out, err = capsys.readouterr()
    assert out == "" and err.startswith("fieldcam: The app needs an interactive terminal")
    assert "fieldcam demo" in err and "fieldcam --help" in err and len(err.splitlines()) == 1


@pytest.mark.parametrize(
    "rest", ["70000", "phone:80", "192.168.1.20", "8765 growth", "8765 demo --headless"]
)
def test_viewfinder_needs_an_address_and_the_app(capsys: Capture, rest: str) -> None:
    assert main(["--viewfinder", *rest.split()]) == ExitCode.BAD_INPUT
    assert "viewfinder" in capsys.readouterr().err


@pytest.mark.parametrize("term", ["dumb", "unknown", "", "xterm", "linux"])
def test_dumb_terminal_is_not_a_terminal(term: str, monkeypatch: pytest.MonkeyPatch) -> None:
    terminal = SimpleNamespace(isatty=lambda: True)
    streams = SimpleNamespace(stdin=terminal, stdout=terminal, stderr=terminal)
    monkeypatch.setattr(console, "sys", streams)
    monkeypatch.setenv("TERM", term)
    assert console.is_terminal() == (term in ("xterm", "linux"))


@pytest.mark.integration
@pytest.mark.parametrize("keys", [("d",), ("q",)])
def test_without_camera_and_data_the_demo_is_offered(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, keys: tuple[str, ...]
) -> None:
    demos: list[Path | None] = []
    monkeypatch.setattr("fieldcam.ui.cli.demo.is_terminal", lambda: True)
    monkeypatch.setattr("fieldcam.ui.cli.demo.load_verified_models", lambda data: None)
    monkeypatch.setattr(
        "fieldcam.ui.demo.app.run_demo", lambda data, *rest, **options: demos.append(data)
    )
    titles = use_start_screen(monkeypatch, *keys)
    assert main(["--data", str(tmp_path / "data")]) == ExitCode.OK
    assert titles[0][0] == "Start"
    assert demos == ([tmp_path / "data-demo"] if "d" in keys else [])


@pytest.mark.integration
def test_the_app_opens_on_the_walk_only_with_a_camera_and_a_block(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    command = ["--data", str(tmp_path / "data")]
    with monkeypatch.context() as patch:
        patch.setattr("fieldcam.ui.tui.start_options.check_camera_present", lambda data: None)
        titles = use_start_screen(patch)
        assert main(command) == ExitCode.OK
        with open_store(tmp_path / "data") as store:
            setup = WalkSetup(store)
            setup.sign_in("Ann")
            setup.create_block("North")
        assert main(command) == ExitCode.OK
    assert [first for first, _ in titles] == ["Start", "Walk"]

    titles = use_start_screen(monkeypatch, "w")
    for _ in range(2):
        assert main(command) == ExitCode.OK
    assert titles == [["Start", "Walk"]] * 2


def test_bad_camera_settings_do_not_keep_the_app_from_opening(
    data: Path, opened: list[Sequence[str]]
) -> None:
    (data / "camera.toml").write_text("this is no TOML")
    assert main(["--data", str(data)]) == ExitCode.OK and opened


def test_existing_data_is_resumed(data: Path, opened: list[Sequence[str]]) -> None:
    assert main(["--data", str(data)]) == ExitCode.OK
    assert list(opened[0]) == []


def damage(data: Path) -> None:
    (data / DATABASE_NAME).write_bytes(b"no database" * 1000)


def age(data: Path) -> None:
    with sqlite3.connect(data / DATABASE_NAME) as connection:
        connection.execute("PRAGMA user_version=999")
    connection.close()


def make_simulated(data: Path) -> None:
    (data / "fieldcam-data.json").write_text(
        (data / "fieldcam-data.json").read_text().replace("field", "simulated")
    )


def hide_behind_a_file(data: Path) -> None:
    (data / "in-use.lock").unlink()
    (data / "in-use.lock").mkdir()


@pytest.mark.parametrize(
    ("harm", "sentence"),
    [
        (damage, "is corrupted"),
        (age, "was written by a newer version of fieldcam"),
        (make_simulated, "holds simulated photos"),
        (hide_behind_a_file, "in-use.lock: a folder is in the way"),
    ],
)
def test_unopenable_folder_gives_one_line_error(
    capsys: Capture,
    data: Path,
    opened: list[Sequence[str]],
    harm: Callable[[Path], None],
    sentence: str,
) -> None:
    harm(data)
    assert main(["--data", str(data)]) == ExitCode.STORAGE
    out, err = capsys.readouterr()
    assert (out, opened) == ("", [])
    assert sentence in err and len(err.splitlines()) == 1


@pytest.mark.parametrize(
    ("error", "sentence"),
    [
        (OSError(30, os.strerror(30)), "Read-only file system"),
        (OSError(28, os.strerror(28)), "There is not enough disk space"),
    ],
)
def test_unwritable_disk_gives_one_line_error(
    capsys: Capture,
    data: Path,
    monkeypatch: pytest.MonkeyPatch,
    error: OSError,
    sentence: str,
) -> None:
    def fail(path: Path) -> None:
        raise to_storage_error(path, error)

    monkeypatch.setattr("fieldcam.storage.store.store.FolderLock", fail)
    assert main(["--data", str(data)]) == ExitCode.STORAGE
    assert sentence in capsys.readouterr().err


def test_app_opens_with_warnings_about_folder(
    data: Path, opened: list[Sequence[str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    next(data.glob("objects/*/*.pgm")).unlink()

    def wrong(data: Path) -> None:
        raise StorageFullError("The networks are not whole.")

    monkeypatch.setattr(app_command, "load_verified_models", wrong)
    with open_store(data, DataKind.FIELD):
        assert main(["--data", str(data)]) == ExitCode.OK
    first, missing, in_use = opened[0]
    assert first == "The networks are not whole."
    assert missing.startswith("Missing files: 1")
    assert in_use == "Another fieldcam process has this data folder open."


def test_a_route_is_planned_from_a_table(capsys: Capture, tmp_path: Path) -> None:
    table = tmp_path / "route.csv"
    table.write_text("tree,tag\n1,5\n2,8\n")
    command = ["route", "import", str(table), "--block", "North", "--data", str(tmp_path / "d")]
    assert main(command) == ExitCode.OK
    assert capsys.readouterr().out == "Block North: The route has 2 tags in 2 trees.\n"
    with open_store(tmp_path / "d", DataKind.FIELD) as store:
        assert planned(store) == [5, 8]


def test_last_years_block_rejects_routes(capsys: Capture, tmp_path: Path) -> None:
    data, table = tmp_path / "d", tmp_path / "route.csv"
    table.write_text("tree,tag\n1,5\n")
    with open_store(data, DataKind.FIELD) as store:
        store.ensure_visit(
            store.ensure_block(BlockCreated("North")), date.today() - timedelta(days=400)
        )
    command = "route", "import", str(table)
    assert main(["--data", str(data), *command, "--block", "North"]) == ExitCode.BAD_INPUT
    assert "A block covers one season" in capsys.readouterr().err
    assert not (tmp_path / "tags.pdf").exists()


def planned(store: Store) -> list[int]:
    return list(store.choose_season("North").route)


@pytest.mark.parametrize("rest", [["import"], ["import", "absent.csv", "--block", "North"], []])
def test_unreadable_route_gives_one_line_error(
    capsys: Capture, tmp_path: Path, rest: list[str]
) -> None:
    assert main(["--data", str(tmp_path / "d"), "route", *rest]) == ExitCode.BAD_INPUT
    assert len(capsys.readouterr().err.splitlines()) == 1
    assert not (tmp_path / "d").exists()


@pytest.mark.parametrize("inside", [".", "below"])
@pytest.mark.parametrize("command", [[], ["demo"], ["doctor"], ["models", "list"]])
def test_file_as_data_folder_is_rejected_immediately(
    capsys: Capture,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    opened: list[Sequence[str]],
    command: list[str],
    inside: str,
) -> None:
    file = tmp_path / "data"
    file.write_text("not a fieldcam file")
    assert main(["--data", str(file / inside), *command]) == ExitCode.STORAGE
    out, err = capsys.readouterr()
    assert out == "" and not opened
    assert err == f"fieldcam: {file} is a file, not a folder. Specify a folder with --data.\n"


@pytest.mark.parametrize("yes", [True, False])
@pytest.mark.parametrize("failure", ["lost", "damaged"])
def test_recovery_is_confirmed_before_any_write(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    opened: list[Sequence[str]],
    capsys: Capture,
    failure: str,
    yes: bool,
) -> None:
    data = tmp_path / "data"
    with small_store(data) as store:
        walk = StoredWalk(store)
        walk.take(walk.visit(), 11)
    file = data / DATABASE_NAME
    if failure == "lost":
        file.unlink()
        (data / LOG_NAME).unlink()
    else:
        damage(data)
    before = read_files(data)
    asked: list[str] = []

    def may_recover(error: StorageError) -> bool:
        asked.append(error.message)
        return yes

    monkeypatch.setattr("fieldcam.ui.tui.launch.ask_to_recover", may_recover)
    assert main(["--data", str(data)]) == (ExitCode.OK if yes else ExitCode.STORAGE)
    assert len(asked) == 1
    if yes:
        assert len(opened) == 1
        with open_read_only(data) as read:
            assert read.journal.count_captures(read.own_devices[0]) == (failure == "damaged")
    else:
        after = read_files(data)
        assert after == before
        assert asked[0] in capsys.readouterr().err


@pytest.mark.parametrize("yes", [True, False])
def test_partly_copied_folder_needs_confirmation(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    opened: list[Sequence[str]],
    capsys: Capture,
    yes: bool,
) -> None:
    data = tmp_path / "data"
    with small_store(data) as store:
        walk = StoredWalk(store)
        for tag in (11, 12, 21):
            walk.take(walk.visit(), tag)
    shutil.rmtree(data / "objects")
    before = read_files(data)
    monkeypatch.setattr("fieldcam.ui.tui.launch.ask_to_ignore_missing_images", lambda error: yes)
    assert main(["--data", str(data)]) == (ExitCode.OK if yes else ExitCode.STORAGE)
    assert bool(opened) is yes
    if not yes:
        assert "still being copied?" in capsys.readouterr().err
        assert read_files(data) == before


@pytest.mark.parametrize(
    ("asked", "key", "wanted"),
    [
        (RecoverPrompt, "y", True),
        (RecoverPrompt, "q", None),
        (RecoverPrompt, "escape", None),
        (MissingImagesPrompt, "y", True),
        (MissingImagesPrompt, "q", None),
    ],
)
def test_writing_action_needs_dedicated_key(
    asked: type[RecoverPrompt | MissingImagesPrompt], key: str, wanted: bool | None
) -> None:
    async def press() -> bool | None:
        offer = asked("3 photos and no database.")
        async with offer.run_test(size=(80, 24)) as pilot:
            await pilot.press("enter", "space")
            assert offer.return_value is None
            await pilot.press(key)
        return offer.return_value

    assert asyncio.run(press()) is wanted


def test_deleted_database_is_rebuilt_without_a_question(
    data: Path, opened: list[Sequence[str]]
) -> None:
    delete_database(data)
    assert main(["--data", str(data)]) == ExitCode.OK
    assert any(line.startswith("Records restored to the database") for line in opened[0])
