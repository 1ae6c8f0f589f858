"""One browser's app, in a process of its own."""

import asyncio
from contextlib import suppress

from textual_serve.app_service import AppService

STOP_TIMEOUT_S = 3.0
"""The time that an app gets to exit before it is killed."""


class BrowserApp(AppService):
    """The app process for one browser, which is guaranteed to exit when stopped."""

    async def stop(self) -> None:
        """Ask the app to exit, and kill it if it does not, as when its output is blocked."""
        with suppress(TimeoutError):
            await asyncio.wait_for(super().stop(), STOP_TIMEOUT_S)
        if self._process is None:
            return
        try:
            await asyncio.wait_for(self._process.wait(), STOP_TIMEOUT_S)
        except TimeoutError:
            with suppress(ProcessLookupError):
                self._process.kill()
            await self._process.wait()
