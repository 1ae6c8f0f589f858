"""The demo in a terminal."""

from contextlib import closing
from functools import partial
from pathlib import Path

import pytest
from support.terminals import Terminal

from fieldcam.storage.store.store import open_read_only
from fieldcam.ui.demo.app import run_demo

pytestmark = pytest.mark.integration
CTRL_Q, CTRL_R = "\x11", "\x12"


def test_demo_pauses_restarts_and_ends_on_the_recommendation(tmp_path: Path) -> None:
    with Terminal(partial(run_demo, tmp_path / "demo", tmp_path), (120, 36)) as terminal:
        terminal.wait_for("CIRCLE")
        terminal.press("p")
        terminal.wait_for("Paused")
        terminal.forget()
        terminal.press(CTRL_R)
        for text in ("Hollow 2", "Visit 2 of 2", "samples from a table", "Crop load"):
            terminal.wait_for(text, patience_s=240)
        terminal.press(CTRL_Q)
        assert terminal.ended() == 0
    with closing(open_read_only(tmp_path / "demo")) as store:
        assert [len(each.visits) for each in store.iter_seasons()] == [1, 2]
