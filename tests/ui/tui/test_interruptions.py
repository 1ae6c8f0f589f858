"""A question that opens by itself takes no key that was meant for the screen below."""

import math
from datetime import timedelta
from pathlib import Path

import pytest
from support.factories.states import AIM
from support.screens import SMALL, AppDriver, drive
from support.walks.stored import FIRST_DAY, small_store
from textual.widgets import Digits

from fieldcam.ui.tui import season_app
from fieldcam.workflows.walk.setup import WalkSetup

pytestmark = pytest.mark.integration


def test_date_question_takes_neither_a_y_nor_half_a_size(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    days = [FIRST_DAY]

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("m", "1")
        days.append(FIRST_DAY + timedelta(days=4))
        monkeypatch.setattr(season_app, "REACTION_S", math.inf)
        driven.app.check_calendar()
        await driven.press("3", "full_stop", "7", "enter", "y")
        assert "Start a new visit" in driven.read(".box")
        monkeypatch.setattr(season_app, "REACTION_S", 0.0)
        await driven.press("n", "1", "2")
        assert driven.app.screen.query_one(Digits).value == "12"

    with small_store(tmp_path) as store:
        setup = WalkSetup(store, lambda: days[-1])
        setup.sign_in("Ana")
        setup.create_block("North")
        setup.open_visit(FIRST_DAY)
        drive(SMALL, script, setup=setup)
