"""The phone page in a real browser, in both orientations and both themes."""

import asyncio
import base64
import itertools
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from time import monotonic
from typing import Any

import cv2
import numpy as np
import pytest
from aiohttp import ClientSession, ClientWebSocketResponse
from server_process import serving
from support.walks.stored import StoredWalk, small_store

pytestmark = pytest.mark.browser
CHROMIUM = shutil.which("chromium") or ""
UPRIGHT, LYING = (390, 844), (844, 390)
PATIENCE_S = 60.0
KEPT = os.environ.get("FIELDCAM_PHONE_SCREENSHOTS", "")
"""An optional folder in which to save screenshots for inspection."""


class Browser:
    """One browser page, driven through the DevTools protocol."""

    def __init__(self, socket: ClientWebSocketResponse) -> None:
        self._socket, self._numbers = socket, itertools.count(1)

    async def ask(self, method: str, **parameters: object) -> dict[str, Any]:
        number = next(self._numbers)
        await self._socket.send_json({"id": number, "method": method, "params": parameters})
        while (answer := await self._socket.receive_json()).get("id") != number:
            pass
        assert "result" in answer, answer
        result: dict[str, Any] = answer["result"]
        return result

    async def open(self, page: str) -> None:
        await self.ask("Page.enable")
        await self.ask("Page.navigate", url=page)
        while (await self._socket.receive_json()).get("method") != "Page.loadEventFired":
            pass

    async def hold(self, size: tuple[int, int]) -> None:
        metrics = {"width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": True}
        await self.ask("Emulation.setDeviceMetricsOverride", **metrics)

    async def tap_day_or_night(self, size: tuple[int, int]) -> None:
        """Tap the first key of the footer."""
        place = {"x": 50, "y": size[1] - 14, "button": "left", "clickCount": 1}
        for kind in ("mousePressed", "mouseReleased"):
            await self.ask("Input.dispatchMouseEvent", type=kind, **place)

    async def take_screenshot(self) -> np.ndarray[Any, np.dtype[np.uint8]]:
        shot = await self.ask("Page.captureScreenshot", format="png")
        content = np.frombuffer(base64.b64decode(shot["data"]), np.uint8)
        return np.asarray(cv2.imdecode(content, cv2.IMREAD_GRAYSCALE), np.uint8)

    async def wait_for_theme(self, name: str, light: bool) -> None:
        """Wait until the page shows content on the expected background, and save a screenshot."""
        until_s, seen = monotonic() + PATIENCE_S, np.zeros((1, 1), np.uint8)
        while monotonic() < until_s:
            seen = await self.take_screenshot()
            if (np.median(seen) > 128) == light and seen.std() > 20:
                break
        else:
            pytest.fail(f"{name}: median {np.median(seen)}, deviation {seen.std():.0f}")
        if KEPT:
            cv2.imwrite(str(Path(KEPT) / f"{name}.png"), seen)


@contextmanager
def chromium(folder: Path) -> Iterator[str]:
    """Start a headless browser and yield its debugger address."""
    command = [CHROMIUM, "--headless=new", "--no-sandbox", "--disable-gpu", "--no-first-run"]
    command += ["--remote-debugging-port=0", f"--user-data-dir={folder}", "about:blank"]
    process = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
    try:
        assert process.stderr is not None
        for line in process.stderr:
            if found := re.search(r"DevTools listening on ws://([^/]+)/", line):
                yield f"http://{found[1]}"
                break
        else:
            pytest.fail("the browser gave no address")
    finally:
        process.kill()
        process.communicate()


@pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")
def test_page_renders_in_both_orientations_and_themes(tmp_path: Path) -> None:
    with small_store(tmp_path / "data") as store:
        made = StoredWalk(store)
        visit = made.visit()
        made.read(made.take(visit, 11).key, 11)

    async def look(page: str, debugger: str) -> None:
        async with ClientSession() as session:
            async with session.get(f"{debugger}/json/list") as listed:
                target = next(t for t in await listed.json() if t["type"] == "page")
            async with session.ws_connect(target["webSocketDebuggerUrl"], max_msg_size=0) as socket:
                browser = Browser(socket)
                for name, size in (("upright", UPRIGHT), ("lying", LYING)):
                    await browser.open("about:blank")
                    await browser.hold(size)
                    await browser.open(page)
                    await browser.wait_for_theme(f"{name}-dark", light=False)
                    await browser.tap_day_or_night(size)
                    await browser.wait_for_theme(f"{name}-light", light=True)

    with serving(tmp_path / "data") as (_, page), chromium(tmp_path / "browser") as debugger:
        asyncio.run(asyncio.wait_for(look(page, debugger), 4 * PATIENCE_S))
