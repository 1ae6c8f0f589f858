"""An idle app runs only its clock timer, because the battery must last a day."""

import asyncio
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.states import AIM, shown_with
from support.screens import SMALL, AppDriver, drive
from support.walks.live import make_walk_result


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
