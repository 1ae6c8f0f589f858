"""The walk may still send a state or a frame while the app takes its screens apart."""

from pathlib import Path

import pytest
from support.factories.states import AIM, live_frame, verdict
from support.screens import SMALL, AppDriver, drive

from fieldcam.types import Status
from fieldcam.types.aiming import Guide
from fieldcam.ui.tui.widgets.basic import BandPanel, TopBar
from fieldcam.workflows.walk.messages import Changed


def test_state_during_shutdown_is_not_drawn(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    state = verdict(tmp_path, Status.ACCEPT)
    received = []

    async def script(driven: AppDriver) -> None:
        app = driven.app
        close_screens = app._close_all  # noqa: SLF001

        async def close_after_a_state() -> None:
            try:
                await app.screen.query_one(TopBar).remove_children()
                app._handle_walk_message(Changed(state))  # noqa: SLF001
                received.append(app.state is state)
            finally:
                await close_screens()

        monkeypatch.setattr(app, "_close_all", close_after_a_state)

    drive(SMALL, script)
    assert received == [True]


def test_frame_during_shutdown_is_not_drawn(monkeypatch: pytest.MonkeyPatch) -> None:
    taken = []

    async def script(driven: AppDriver) -> None:
        app = driven.app
        close_screens = app._close_all  # noqa: SLF001
        await driven.send(AIM)

        async def close_after_a_frame() -> None:
            try:
                await app.screen.query_one(BandPanel).remove_children()
                app._frame = live_frame(Guide.HOLD)  # noqa: SLF001
                app._show_frame()  # noqa: SLF001
                taken.append(app._frame is None)  # noqa: SLF001
            finally:
                await close_screens()

        monkeypatch.setattr(app, "_close_all", close_after_a_frame)

    drive(SMALL, script)
    assert taken == [True]
