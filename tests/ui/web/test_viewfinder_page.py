"""The page in Chromium, on the real app and walk with a scripted camera and analysis."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import Future
from contextlib import asynccontextmanager, closing, contextmanager
from dataclasses import replace
from datetime import date
from pathlib import Path
from unittest.mock import patch

import numpy as np
import pytest
from playwright.async_api import Page
from support.factories.clusters import CAMERA, Pose, Sphere, later, made_view, ring
from support.factories.cues import make_preview
from support.factories.results import encoded
from support.viewfinder import LANDSCAPE, LAPTOP, PORTRAIT, open_chromium, pair_client, wait_until
from support.walks.live import WalkHarness, open_walk_harness
from support.walks.revisited import DAYS, GONE, TAG, Revisited, without
from textual._context import active_app

from fieldcam.errors import StorageFullError
from fieldcam.report.photos import Crop
from fieldcam.season.queries.checks import load_list_photos
from fieldcam.storage.journal import events
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import AnalysisResult, Detection, Flag, Presence, SavedCapture
from fieldcam.types.fruitlet_lists import Ambiguity, FruitletList
from fieldcam.types.serialization import EncodedResult
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.screens.walk_screen import WalkScreen
from fieldcam.ui.tui.viewfinder.control import Viewfinder
from fieldcam.ui.tui.widgets.basic import PlainText
from fieldcam.ui.views.check.list_check import ListCheck
from fieldcam.ui.web.addresses import LOOPBACK, ListenAddress
from fieldcam.ui.web.server import ViewfinderServer
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import Listener

pytestmark = pytest.mark.browser
ANGLES_DEG = (0, 20, -20, 40, -40, 10, -10, 30, -30)
NEIGHBOR = Sphere(9, np.array([-48.0, -38.0, 10.0]), 7.0)
LIST_CUT_OFF = """all => all.filter(button => {
    const box = button.getBoundingClientRect();
    const room = button.closest("main, footer").getBoundingClientRect();
    const overflows = button.scrollWidth > button.clientWidth + 1
        || button.scrollHeight > button.clientHeight + 1;
    return overflows || box.right > room.right + 1 || box.bottom > room.bottom + 1;
}).map(button => `${button.textContent} at ${innerWidth}x${innerHeight}`)"""
READ_PIXEL = "canvas => canvas.getContext('2d').getImageData(9, 9, 1, 1).data[0]"


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[WalkHarness]:
    """A second visit whose scan lacks one fruitlet, and has a neighbor in view."""
    with open_walk_harness(tmp_path, DAYS) as walk:
        Revisited(walk.made, "", walk.visit).photograph(walk.made.visit(), ring(), Pose())
        walk.start()
        for angle_deg in ANGLES_DEG:
            result = made_view(
                "", [*without(later(ring())), NEIGHBOR], Pose(orbit_deg=angle_deg)
            ).result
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
    app.viewfinder = Viewfinder(app, walk.store.folder.path)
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
    await page.get_by_role("button", name=label, exact=True).tap()


async def wait_for_band(page: Page, text: str) -> None:
    await page.locator("#offline").wait_for(state="hidden")
    await page.locator("#band", has_text=text).wait_for()


async def check_layout(page: Page) -> None:
    """Check that the band and all buttons are in view and apart, and large enough for gloves."""
    for width, height in (320, 450), (375, 553), (390, 664), (360, 330), (568, 260), LANDSCAPE:
        await page.set_viewport_size({"width": width, "height": height})
        assert await page.locator("footer button, #rows button").evaluate_all(LIST_CUT_OFF) == []
        if photo := await page.locator("#stage").bounding_box():
            half_px = min(width, height, max(width, height) / 2)
            assert max(photo["width"], photo["height"]) >= half_px - 1
    for width, height in LAPTOP, LANDSCAPE, (640, 280), (600, 215), PORTRAIT:
        await page.set_viewport_size({"width": width, "height": height})
        boxes = await page.locator("#band, #sentence, footer button").evaluate_all(
            "all => all.map(element => element.getBoundingClientRect().toJSON())"
        )
        assert all(box["right"] <= width and box["bottom"] <= height for box in boxes)
        band, sentence, *buttons = boxes
        assert sentence["bottom"] <= band["bottom"] <= min(box["top"] for box in buttons)
        assert boxes[-1]["width"] >= 150 and boxes[-1]["height"] >= (64 if height > 300 else 44)


def detect(sphere: Sphere, view_index: int) -> Detection:
    (fruit,) = made_view("", [sphere], Pose(orbit_deg=ANGLES_DEG[view_index])).result.fruitlets
    return fruit


async def tap_photo(page: Page, walk: WalkHarness, sphere: Sphere) -> None:
    """Touch a fruit in the check's picture."""
    image = page.locator("#photos .tappable:not([aria-disabled])")
    await image.wait_for()
    screen = active_app.get().screen
    assert isinstance(screen, WalkScreen) and screen.check_view is not None
    sketch = screen.check_view.sketch
    fruit = detect(sphere, walk.now.load_list(TAG).used.index(sketch.shown.id))
    box = await image.bounding_box()
    assert box is not None and sketch.window is not None
    x, y = Crop.centered(sketch.window, (1, 1)).to_picture(fruit.center_px)
    await page.touchscreen.tap(box["x"] + x * box["width"], box["y"] + y * box["height"])


def test_operator_adds_removes_measures_and_confirms_by_touch(walk: WalkHarness) -> None:
    missed = later(ring())[GONE]
    view_ids = walk.now.load_list(TAG).used
    spans_px = []

    def measure(
        saved: SavedCapture, result: AnalysisResult, at_px: tuple[float, ...]
    ) -> Future[EncodedResult]:
        """The network finds nothing, and a circle's size follows its width."""
        found = []
        if len(at_px) == 4:
            spans_px.append(at_px)
            size_mm = round((at_px[2] - at_px[0]) / CAMERA.px_per_mm(440), 1)
            fruit = detect(missed, view_ids.index(saved.key))
            found = [replace(fruit, diameter_mm=size_mm, cluster=None, flags=(Flag.MANUAL,))]
        future = Future[EncodedResult]()
        future.set_result(encoded(replace(result, fruitlets=tuple(found))))
        return future

    async def use() -> None:
        async with open_chromium() as page, run_app(walk, page):
            await wait_for_band(page, "CHECK")
            await check_layout(page)
            await tap_photo(page, walk, NEIGHBOR)
            await wait_for_band(page, "6 of")
            last_row, room = [await page.locator(e).last.bounding_box() for e in (".size", "main")]
            assert last_row and room
            assert last_row["y"] + last_row["height"] <= room["y"] + room["height"]
            assert walk.now.load_list(TAG).present == 6
            await tap_photo(page, walk, NEIGHBOR)
            await page.locator(".card img[src]").wait_for()
            await check_layout(page)
            await tap(page, "Remove")
            await wait_for_band(page, "5 of 6")
            with patch.object(walk.analysis, "measure_at", measure):
                await tap_photo(page, walk, missed)
                await tap(page, "Measure here")
                await wait_until(lambda: spans_px)
                await page.locator("#circle").wait_for()
                await drag(page, "#circle i", 12, -12)
                await page.get_by_role("button", name="Use").wait_for()
                await check_layout(page)
                await pinch(page)
                await drag(page, "#circle", 10, 0)
                await wait_until(lambda: len(spans_px) == 3)
                first, wider, moved = spans_px
                assert wider[2] - wider[0] > first[2] - first[0] and moved[0] > wider[0]
                size_mm = round((moved[2] - moved[0]) / CAMERA.px_per_mm(440), 1)
                await tap(page, f"Use {size_mm} mm")
            await tap(page, "Confirm 6 fruitlets")
            await wait_for_band(page, "Confirmed")
            listed = walk.now.load_list(TAG)
            assert [row.diameter_mm for row in listed.fruitlets if row.is_circled] == [size_mm]
            assert listed.is_confirmed and listed.count(Presence.SIZED) == 6

    asyncio.run(use())


@contextmanager
def show_list_as(change: Callable[[FruitletList], FruitletList]) -> Iterator[None]:
    """Have the check show a changed list, as if the operator were at the tree."""
    show = ListCheck.show

    def load(season: StoredSeason, tag_id: int, day: date, listed: FruitletList) -> object:
        return load_list_photos(season, tag_id, day, change(listed))

    with (
        patch("fieldcam.ui.tui.screens.walk_screen.load_list_photos", load),
        patch("fieldcam.ui.tui.screens.check_screen.estimate_cutoff", return_value=0.1),
        patch.object(ListCheck, "show", lambda check, photos, _: show(check, photos, True)),
    ):
        yield


def test_crowded_check_keeps_its_photo_and_its_words(walk: WalkHarness) -> None:
    def crowd(listed: FruitletList) -> FruitletList:
        rows = *listed.fruitlets, replace(listed.missing[0], number=7, found_as=6)
        return replace(listed, fruitlets=rows, ambiguity=Ambiguity.WHICH_CLUSTER)

    async def use() -> None:
        async with open_chromium() as page, run_app(walk, page):
            await page.get_by_role("button", name="and 7 fell").wait_for()
            await tap(page, "More")
            await tap(page, "Pause")
            await page.get_by_role("button", name="Resume").wait_for()
            await page.locator("#rows .fast").first.wait_for()
            await check_layout(page)
            words = await page.locator("#rows").inner_text()
            assert "may be 6" in words and "mm/day" in words

    with show_list_as(crowd):
        asyncio.run(use())


def test_same_takes_no_tap_before_its_photos_have_loaded(walk: WalkHarness) -> None:
    def doubt(listed: FruitletList) -> FruitletList:
        rows = tuple(replace(row, is_uncertain=bool(row.refs)) for row in listed.fruitlets)
        return replace(listed, fruitlets=rows)

    async def use() -> None:
        async with open_chromium() as page, run_app(walk, page):
            await tap(page, "More")
            await page.route("**/pictures/*", lambda route: route.abort())
            await tap(page, "Close-ups")
            await tap(page, "Same")
            await page.unroute("**/pictures/*")
            await page.locator("#photos .loading").first.wait_for(state="detached")
            assert not walk.now.load_list(TAG).is_changed
            await check_layout(page)
            await tap(page, "Same")
            await wait_until(lambda: walk.now.load_list(TAG).is_changed)

    with show_list_as(doubt):
        asyncio.run(use())


def test_operator_matches_by_touch(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as page, run_app(walk, page):
            await wait_for_band(page, "CHECK")
            await tap_photo(page, walk, later(ring())[0])
            await tap(page, "Match")
            await wait_for_band(page, "Which fruitlet of May 21")
            await page.locator("#rows button", has_text=f"{missing.last_mm:.1f}").tap()
            await page.get_by_role("button", name=f"It is number {missing.number}").wait_for()
            await check_layout(page)
            await tap(page, f"It is number {missing.number}")
            await wait_until(lambda: missing.number in walk.now.load_list(TAG).numbers.values())

    (missing,) = walk.now.load_list(TAG).missing
    asyncio.run(use())


async def drag(page: Page, selector: str, right_px: float, down_px: float) -> None:
    """Move a finger from the center of an element."""
    box = await page.locator(selector).first.bounding_box()
    assert box is not None
    x, y = box["x"] + box["width"] / 2, box["y"] + box["height"] / 2
    session = await page.context.new_cdp_session(page)
    for kind, points in (
        ("touchStart", [{"x": x, "y": y}]),
        ("touchMove", [{"x": x + 3 * right_px, "y": y + 3 * down_px}]),
        ("touchMove", [{"x": x + right_px, "y": y + down_px}]),
        ("touchEnd", []),
    ):
        await session.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": points})


async def pinch(page: Page) -> None:
    """Spread two fingers on the circle, which must not move it."""
    box = await page.locator("#circle").bounding_box()
    assert box is not None
    x, y = box["x"] + box["width"] / 2, box["y"] + box["height"] / 2
    session = await page.context.new_cdp_session(page)
    for kind, reach_px in ("touchStart", 10), ("touchMove", 60), ("touchEnd", 0):
        points = [{"x": x + side * reach_px, "y": y} for side in (-1, 1) if reach_px]
        await session.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": points})
    assert await page.locator("#circle").bounding_box() == pytest.approx(box, abs=1)


def test_lost_picture_is_requested_again(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as page, run_app(walk, page):
            await page.locator("#photos .tappable").wait_for()
            await page.route("**/pictures/*", lambda route: route.abort(), times=1)
            async with page.expect_response("**/pictures/*"):
                await tap(page, "▶")
            await page.locator("#photos .tappable").wait_for()

    asyncio.run(use())


def test_old_browser_and_used_link_are_explained(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as old:
            await old.add_init_script("delete AbortSignal.timeout")
            async with run_app(walk, old):
                assert "Safari 16" in await old.locator("#reason").inner_text()
                async with pair_client(old.url):
                    await old.reload()
                assert "already used" in await old.locator("#reason").inner_text()
                assert await old.locator("meta[name=viewport]").count() == 1
                line = active_app.get().screen.query_one("#viewfinder", PlainText)
                await wait_until(lambda: "already used" in str(line.content))

    asyncio.run(use())


def test_page_opens_no_socket_until_the_app_answers(walk: WalkHarness) -> None:
    async def use() -> None:
        sockets: list[object] = []
        async with open_chromium() as page:
            async with run_app(walk, page):
                await wait_for_band(page, "CHECK")
            page.on("websocket", lambda socket: sockets.append(socket))
            for _ in range(3):
                await page.wait_for_event("requestfailed")
        assert not sockets

    asyncio.run(use())


def test_retake_asks_first_and_can_be_undone(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as page, run_app(walk, page):
            await tap(page, "Retake")
            await tap(page, "Discard")
            await wait_until(lambda: len(walk.now.load_list(TAG).used) == 8)
            # The app ignores an Undo from a page that does not show the retake yet.
            await wait_for_band(page, "MOVE")
            await tap(page, "Undo")
            await wait_until(lambda: len(walk.now.load_list(TAG).used) == 9)

    asyncio.run(use())


def test_picture_is_live_and_an_unsaved_photo_is_reported(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as page, run_app(walk, page):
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

    walk.store.append(events.Moved(walk.visit, 12))
    asyncio.run(use())


def test_page_reconnects_after_the_app_restarts(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as page:
            async with run_app(walk, page):
                await wait_for_band(page, "CHECK")
            await page.get_by_text("No connection").wait_for()
            async with run_app(walk):
                await tap(page, "Confirm 5 fruitlets")
                await wait_for_band(page, "Confirmed")

    asyncio.run(use())
    assert walk.now.load_list(TAG).is_confirmed


def test_replaced_phone_says_so_and_stops_asking(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as page:
            await page.clock.install()
            async with run_app(walk, page):
                await wait_for_band(page, "CHECK")
                await page.context.clear_cookies()
                await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
                await page.get_by_role("heading", name="Not paired").wait_for()
                requests: list[str] = []
                page.on("request", lambda request: requests.append(request.url))
                await page.clock.run_for(10_000)
                await page.evaluate("fetch('/viewfinder.css').then(() => null)")
                assert len(requests) == 1

    asyncio.run(use())


def test_displaced_tab_stays_away_until_it_is_tapped(walk: WalkHarness) -> None:
    async def use() -> None:
        async with open_chromium() as first, run_app(walk, first):
            await wait_for_band(first, "CHECK")
            second = await first.context.new_page()
            await second.goto(first.url)
            for active, displaced in (second, first), (first, second):
                await wait_for_band(active, "CHECK")
                await displaced.get_by_text("open in other tabs").wait_for()
                await displaced.locator("#offline").tap()

    with patch("fieldcam.ui.web.server.MAX_VIEWERS", 1):
        asyncio.run(use())


def test_hidden_page_does_not_use_the_link_up(walk: WalkHarness) -> None:
    set_hidden = "Object.defineProperty(document, 'hidden', {{value: {}, configurable: true}})"

    async def use() -> None:
        async with open_chromium() as page:
            methods: list[str] = []
            page.on("request", lambda request: methods.append(request.method))
            await page.add_init_script(set_hidden.format("true"))
            async with run_app(walk, page):
                await page.evaluate("fetch('/viewfinder.css').then(() => null)")
                assert "POST" not in methods
                await page.evaluate(set_hidden.format("false"))
                await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
                await wait_for_band(page, "CHECK")

    asyncio.run(use())


def test_new_button_waits_and_silence_covers_the_page(walk: WalkHarness) -> None:
    """The page's clock moves only when the test says so."""
    sent: list[str | bytes] = []

    async def use() -> None:
        async with open_chromium() as page:
            page.on("websocket", lambda socket: socket.on("framesent", lambda m: sent.append(m)))
            await page.clock.install(time=0)
            await page.clock.pause_at(1000)
            async with run_app(walk, page):
                await wait_for_band(page, "CHECK")
                await page.get_by_role("button", name="Confirm 5 fruitlets").wait_for()
                await page.clock.run_for(690)
                await page.get_by_role("button", name="Correct").click(force=True)
                await page.clock.run_for(20)
                await page.get_by_role("button", name="Confirm 5 fruitlets").click(force=True)
                await wait_for_band(page, "Confirmed")
                assert sum("tap" in str(message) for message in sent) == 1
                with patch.object(ViewfinderServer, "publish") as publish:
                    await wait_until(lambda: publish.call_count > 10)
                    await page.clock.run_for(1990)
                    assert await page.locator("#offline").is_hidden()
                    await page.clock.run_for(20)
                    assert await page.locator("#offline").is_visible()

    asyncio.run(use())
