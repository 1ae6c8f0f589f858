"""A change that follows a redraw does not wait long for the next one."""

import asyncio

from fieldcam.ui.terminal.base_app import BaseApp


def test_screen_is_idle_for_at_most_17_ms_before_a_redraw() -> None:
    """Check twice the timer's period, because a measured delay would depend on the load."""

    async def read_period_s() -> float:
        app = BaseApp[None]()
        async with app.run_test():
            return app.screen._update_timer._interval  # noqa: SLF001

    assert 2 * asyncio.run(read_period_s()) <= 0.017
