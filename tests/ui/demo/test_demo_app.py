"""The demo in a terminal."""

import re
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest
from support.terminals import Terminal

from fieldcam.season.queries.checks import ListPhotos
from fieldcam.storage.store.store import open_read_only
from fieldcam.ui.demo.app import run_demo
from fieldcam.ui.tui.screens.walk_screen import WalkScreen

pytestmark = pytest.mark.integration
CTRL_Q, CTRL_R, ESCAPE = "\x11", "\x12", "\x1b[27u"
PHOTO_CELL = re.compile(r"\x1b\[38;2;[\d;]+;48;2;([\d;]+)m▀")
PATIENCE_S = 300


@pytest.fixture(autouse=True)
def plain_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give the demo true color. A `Terminal` answers no query, so it has no pixel graphics."""
    monkeypatch.setenv("TERM", "xterm-256color")
    monkeypatch.setenv("COLORTERM", "truecolor")
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    for name in "NO_COLOR", "FIELDCAM_IMAGES":
        monkeypatch.delenv(name, raising=False)


def test_demo_shows_the_whole_job_without_a_key(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_photos = WalkScreen._set_photos  # noqa: SLF001

    def set_photos_late(screen: WalkScreen, photos: ListPhotos | None) -> None:
        screen.set_timer(0.5, partial(set_photos, screen, photos))

    # On a busy computer, a check appears some time after its photos were loaded.
    monkeypatch.setattr(WalkScreen, "_set_photos", set_photos_late)
    with Terminal(partial(run_demo, tmp_path / "demo", tmp_path), (120, 36)) as terminal:
        terminal.wait_for("rendered video")
        terminal.wait_for("RETAKE", patience_s=PATIENCE_S)
        terminal.wait_for("covered too little")
        assert len(set(PHOTO_CELL.findall(terminal.seen))) > 100
        for text in (
            "Confirm 4 fruitlets",
            "photos to sync",
            "Visit 2 of 2",
            "fast",
            "Your turn",
            "THIN AGAIN",
            "photos and left a receipt",
            "The demo trusts this office",
            "the whole job",
        ):
            terminal.wait_for(text, patience_s=PATIENCE_S)
        terminal.press(CTRL_Q)
        assert terminal.ended() == 0


def test_demo_pauses_and_starts_again(tmp_path: Path) -> None:
    with Terminal(partial(run_demo, tmp_path / "demo", tmp_path), (120, 36)) as terminal:
        terminal.wait_for("rendered video")
        terminal.press(" ")
        terminal.wait_for("CIRCLE")
        terminal.press("p")
        terminal.wait_for("Paused")
        terminal.press("s")
        terminal.wait_for("The drive DEMO")
        terminal.press("s")  # A dialog passes a key that it lacks on to the app.
        terminal.press(ESCAPE)
        terminal.forget()
        terminal.press(CTRL_R)
        for text in "Hollow 2", "CIRCLE":
            terminal.wait_for(text, patience_s=PATIENCE_S)
        terminal.press(CTRL_Q)
        assert terminal.ended() == 0
    with closing(open_read_only(tmp_path / "demo")) as store:
        assert [len(season.visits) for season in store.iter_seasons()] == [1, 1]
