"""Preset notes and skip reasons take one key each."""

import pytest
from support.factories.states import AIM
from support.requests import do
from support.screens import SMALL, AppDriver, drive

from fieldcam.season.commands.captures import write_note
from fieldcam.season.commands.navigation import skip_cluster


@pytest.mark.integration
def test_one_key_selects_skip_reason_or_note() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("k")
        assert "2  Cluster not found" in driven.text and "6  Wasps" in driven.text
        assert "enter OK" in driven.text
        await driven.press("2")
        await driven.press("k", "escape")
        await driven.press("k", "enter")
        await driven.press("l", "1")
        await driven.press("l", "space", "1", "enter")

    assert drive(SMALL, script).walk.asked == [
        do(skip_cluster, 12, "Cluster not found"),
        do(skip_cluster, 12, ""),
        do(write_note, "Fruitlets brown inside"),
        do(write_note, " 1"),
    ]
