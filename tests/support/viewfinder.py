"""A small client that stands in for the viewfinder page, and Chromium for the real one."""

import asyncio
import shutil
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import msgspec
from aiohttp import ClientSession, ClientWebSocketResponse, CookieJar, WSMsgType
from playwright.async_api import Page, async_playwright
from yarl import URL

from fieldcam.ui.web.protocol import PageContent
from support.prerequisites import skip_unless_required

PATIENCE_S = 60.0
PORTRAIT, LANDSCAPE, LAPTOP = (390, 760), (760, 390), (1280, 800)


def open_session(link: str) -> ClientSession:
    """Return a client for a link's server that keeps cookies, as a browser does."""
    return ClientSession(URL(link).origin(), cookie_jar=CookieJar(unsafe=True))


class PageClient:
    """An open page, which counts the frames and bytes that it receives."""

    def __init__(self, session: ClientSession, websocket: ClientWebSocketResponse) -> None:
        self.session = session
        self.websocket = websocket
        self.frames = 0
        self.received_bytes = 0

    async def receive(self) -> PageContent | None:
        """Acknowledge and return the next content, or return None once disconnected."""
        while True:
            message = await self.websocket.receive(PATIENCE_S)
            if message.type not in (WSMsgType.BINARY, WSMsgType.TEXT):
                return None
            self.received_bytes += len(message.data)
            if message.type is WSMsgType.TEXT:
                await self.websocket.send_json({"type": "ack"})
                return msgspec.json.decode(message.data, type=PageContent)
            self.frames += 1


@asynccontextmanager
async def pair_client(link: str) -> AsyncIterator[PageClient]:
    """Open a link, and connect as its page would."""
    async with open_session(link) as session:
        origin = str(URL(link).origin())
        assert (await session.post(link, headers={"Origin": origin})).ok
        async with session.ws_connect("/ws", origin=origin) as websocket:
            yield PageClient(session, websocket)


async def wait_until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(PATIENCE_S):
        while not condition():
            await asyncio.sleep(0.01)


@asynccontextmanager
async def open_chromium() -> AsyncIterator[Page]:
    """Yield an empty tab of the size of a phone, and fail if a script in it raises an error."""
    program = shutil.which("chromium") or shutil.which("chromium-browser")
    if program is None:
        skip_unless_required("chromium is not installed")
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=program)
        context = await browser.new_context(
            viewport={"width": PORTRAIT[0], "height": PORTRAIT[1]}, has_touch=True
        )
        context.set_default_timeout(1000 * PATIENCE_S)
        page = await context.new_page()
        errors: list[Exception] = []
        page.on("pageerror", lambda error: errors.append(error))
        yield page
        await browser.close()
        assert not errors
