"""The page in Chromium, on the real app and walk with a scripted camera and analysis."""

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, closing
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import numpy as np
import pytest
from playwright.async_api import Page
from support.factories.clusters import Pose, later, made_view, ring
from support.factories.cues import make_preview
from support.viewfinder import LANDSCAPE, LAPTOP, PORTRAIT, open_chromium, wait_until
from support.walks.live import WalkHarness, open_walk_harness
from support.walks.revisited import DAYS, TAG, Revisited, without

from fieldcam.errors import StorageFullError
from fieldcam.session.messages import Listener
from fieldcam.session.walk import LiveWalk
from fieldcam.store.folder import DiskSpace
from fieldcam.tui.app import FieldcamApp
from fieldcam.tui.viewfinder.control import Viewfinder
from fieldcam.types import Presence
from fieldcam.web.addresses import LOOPBACK, ListenAddress
from fieldcam.web.server import ViewfinderServer

pytestmark = pytest.mark.browser
READ_PIXEL = "canvas => canvas.getContext('2d').getImageData(9, 9, 1, 1).data[0]"


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[WalkHarness]:
    """A second visit whose scan has ended in a question about one fruitlet."""
    with open_walk_harness(tmp_path, DAYS) as walk:
        Revisited(walk.made, "", walk.visit).photograph(walk.made.visit(), ring(), Pose())
        walk.start()
        for angle_deg in (0, 20, -20, 40, -40, 10, -10, 30, -30, 50):
            result = made_view("", without(later(ring())), Pose(orbit_deg=angle_deg)).result
            assert result.tag is not None
            walk.shoot(replace(result, tag=replace(result.tag, id=TAG), window=None))
        walk.live.close()
        yield walk


@asynccontextmanager
async def run_app(walk: WalkHarness, pair_with: Page | None = None) -> AsyncIterator[None]:
    """Run the app without a terminal. It serves a new link only to pair with a page."""

    def start(listener: Listener) -> LiveWalk:
        return LiveWalk(
            walk.store,
            walk.visit,
            walk.camera.open,
            lambda _: walk.analysis,
            listener,
            previews=walk.previews,
        )

    app = FieldcamApp(start)
    app.viewfinder = Viewfinder(app, walk.store.folder.path, app.action_pause)
    if pair_with is not None:
        app.viewfinder.open(ListenAddress(LOOPBACK, 0))
    with closing(app.viewfinder):
        async with app.run_test() as pilot:
            assert app.walk is not None
            with closing(app.walk):
                if pair_with is not None:
                    await pair_with.goto(app.viewfinder.link)
                yield
            await pilot.pause()  # The walk's last messages need the widgets.


async def tap(page: Page, label: str) -> None:
    await page.get_by_role("button", name=label, exact=True).click()


async def wait_for_band(page: Page, text: str) -> None:
    await page.locator("#offline").wait_for(state="hidden")
    await page.locator("#band", has_text=text).wait_for()


async def check_layout(page: Page) -> None:
    """Check that the band and all buttons are in view, and that the main ones suit gloves."""
    for width, height in LAPTOP, LANDSCAPE, PORTRAIT:
        await page.set_viewport_size({"width": width, "height": height})
        boxes = await page.locator("#band, footer button").evaluate_all(
            "all => all.map(element => element.getBoundingClientRect().toJSON())"
        )
        assert all(box["right"] <= width and box["bottom"] <= height for box in boxes)
        assert all(box["height"] >= 64 and box["width"] >= 150 for box in boxes[-2:])


def test_operator_answers_retakes_and_undoes(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as page, run_app(walk, page):
            await wait_for_band(page, "Is number 3 still on the tree?")
            await page.locator("#photo .tappable").wait_for()
            await check_layout(page)
            await tap(page, "Fallen")
            await wait_for_band(page, "DONE")
            assert walk.now.load_list(TAG).count(Presence.FALLEN) == 1
            await page.locator(".card img").nth(11).wait_for()
            await check_layout(page)
            await tap(page, "Retake")
            await page.locator("#message", has_text="Retake").wait_for()
            assert len(walk.now.load_list(TAG).used) == 9
            await page.locator("#photo img").wait_for(state="detached")
            await tap(page, "Undo")
            await wait_until(lambda: len(walk.now.load_list(TAG).used) == 10)

    asyncio.run(use())


def test_picture_is_live_and_an_unsaved_photo_is_reported(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as page, run_app(walk, page):
            for label in ("Skip", "Wasps"):
                await tap(page, label)
            await wait_for_band(page, "Aim at tag 12")
            for gray in (150, 240):
                walk.camera.next_preview = make_preview(np.full((90, 120), gray, np.uint8))
                while abs(await page.locator("#frame:visible").evaluate(READ_PIXEL) - gray) > 5:
                    await asyncio.sleep(0.05)
            await check_layout(page)
            with patch.object(
                DiskSpace, "check", side_effect=StorageFullError("The disk is full.")
            ):
                await tap(page, "Photo")
                await wait_for_band(page, "NOT SAVED")
            await check_layout(page)

    asyncio.run(use())


def test_page_reconnects_after_the_app_restarts(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as page:
            async with run_app(walk, page):
                await wait_for_band(page, "CONFIRM")
            await page.get_by_text("No connection").wait_for()
            async with run_app(walk):
                await tap(page, "Still there")
                await wait_for_band(page, "DONE")

    asyncio.run(use())
    assert walk.now.load_list(TAG).count(Presence.SEEN) == 1


def test_new_button_waits_and_silence_covers_the_page(walk: WalkHarness) -> None:
    """The page's clock moves only when the test says so."""
    sent: list[str | bytes] = []

    async def use() -> None:
        async with open_chromium() as page:
            page.on("websocket", lambda socket: socket.on("framesent", lambda m: sent.append(m)))
            await page.clock.install(time=0)
            await page.clock.pause_at(1000)
            async with run_app(walk, page):
                await wait_for_band(page, "CONFIRM")
                await page.clock.run_for(690)
                await page.get_by_role("button", name="Fallen", exact=True).click(force=True)
                await page.clock.run_for(20)
                await page.get_by_role("button", name="Still there").click(force=True)
                await wait_for_band(page, "DONE")
                assert sum("tap" in str(message) for message in sent) == 1
                with patch.object(ViewfinderServer, "publish") as publish:
                    await wait_until(lambda: publish.call_count > 10)
                    await page.clock.run_for(1990)
                    assert await page.locator("#offline").is_hidden()
                    await page.clock.run_for(20)
                    assert await page.locator("#offline").is_visible()

    asyncio.run(use())
