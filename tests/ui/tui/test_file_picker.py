"""A file can be typed as a path or found by browsing folders with the keyboard."""

from pathlib import Path

import pytest
from support.screens import SMALL, AppDriver, drive, until
from support.walks.stored import FIRST_DAY, small_store

from fieldcam.storage.store.folder import DiskSpace
from fieldcam.ui.tui.dialogs.file_picker import FileDialog, FolderTree
from fieldcam.ui.tui.dialogs.setup import SetupDialogs
from fieldcam.workflows.walk.setup import WalkSetup


@pytest.mark.integration
def test_table_can_be_selected_by_keyboard(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    home = tmp_path / "media/home"
    (home / "tables").mkdir(parents=True)
    (home / "tables/north.csv").write_text("tree,tag\n1,5\n1,6\n")
    for name in ("tables/broken.csv", "tables/letter.pdf", ".hidden.csv"):
        (home / name).write_text("no table")
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setattr(DiskSpace, "free_bytes", 72_000_000_000)

    async def script(driven: AppDriver) -> None:
        SetupDialogs(
            driven.app, setup, setup.get_state(), lambda change: taken.append(change())
        ).ask_route()
        await until(driven, "+ tables")
        assert "Esc  Back" in driven.text and ".hidden" not in driven.text
        await driven.press("down", "down", "right")
        await until(driven, "north.csv")
        assert "letter.pdf" not in driven.text
        await driven.press("down", "enter")
        assert "broken.csv" in driven.text and isinstance(driven.app.screen, FileDialog)
        await driven.press("backspace")
        await until(driven, "+ home")
        await driven.press("shift+tab")
        await driven.type(str(home / "tables"))
        await until(driven, "north.csv")
        assert isinstance(driven.app.focused, FolderTree)
        await driven.press("down", "down", "enter")
        assert not isinstance(driven.app.screen, FileDialog)

    taken: list[str] = []
    with small_store(tmp_path / "data") as store:
        setup = WalkSetup(store, lambda: FIRST_DAY)
        setup.create_block("North")
        setup.open_visit(FIRST_DAY)
        drive(SMALL, script, setup=setup)
    assert taken == ["The route has 2 tags in 1 tree."]
