"""An idle app runs only its clock timer, because the battery must last a day."""

import asyncio
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.states import AIM, live_frame, shown_with
from support.screens import SMALL, AppDriver, drive
from support.viewfinder import wait_until
from support.walks.live import make_walk_result

from fieldcam.types.aiming import Guide
from fieldcam.ui.tui.screens.walk_screen import WalkScreen


def count_timers() -> int:
    """Count the callbacks scheduled on the event loop."""
    scheduled = getattr(asyncio.get_running_loop(), "_scheduled")  # noqa: B009 (untyped)
    return sum(not handle.cancelled() for handle in scheduled)


@pytest.mark.integration
def test_idle_app_has_only_clock_timers(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        for state in (AIM, replace(AIM, shown=shown_with(tmp_path, make_walk_result(12)))):
            await driven.send(state)
            assert count_timers() == 1
        driven.app.set_interval(60, driven.app.refresh)
        await driven.settle()
        assert count_timers() == 2, "this test does not see a timer"

    drive(SMALL, script)


@pytest.mark.integration
def test_paused_walk_stops_watching_its_picture_until_it_resumes() -> None:
    def count_intervals() -> int:
        """Count Textual's repeating timers, which are tasks even between two ticks."""
        return sum(task.get_name().startswith("set_interval") for task in asyncio.all_tasks())

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        idle_count = count_intervals()
        await driven.send(replace(live_frame(Guide.HOLD), expires_s=0))
        assert count_intervals() == idle_count + 1
        screen = driven.app.screen
        assert isinstance(screen, WalkScreen)
        screen.toggle_pause()
        await wait_until(lambda: count_intervals() == idle_count)
        screen.toggle_pause()
        await wait_until(lambda: "NO PREVIEW" in driven.text)

    drive(SMALL, script)
