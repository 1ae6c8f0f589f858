"""Regenerate the docs' screenshots, the README's recording and the tutorial's output.

`make update-screenshots` runs the demo on a virtual display. It needs Xvfb, xterm, xdotool and
Chromium.
"""

import asyncio
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from io import BytesIO
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory
from time import monotonic, sleep

from PIL import Image, ImageGrab
from support.terminals import Terminal
from support.tutorial import TUTORIAL, regenerate_tutorial
from support.viewfinder import PORTRAIT, open_chromium

from fieldcam.report.overlay import draw_overlay
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import VisitReader
from fieldcam.season.queries.images import load_rectified_pair
from fieldcam.storage.store.store import open_read_only
from fieldcam.types import ScanState
from fieldcam.ui.demo.app import TURN_S
from fieldcam.ui.demo.block import VISITS
from fieldcam.vision.model_registry import find_models

RECORDED = 2
"""The clusters of the second visit that the animation shows."""
DISPLAY, CELLS, SCREEN_PX = ":73", "120x36", (1200, 720)
XTERM = (
    *("xterm", "-tn", "xterm-256color"),
    *("-fa", "DejaVu Sans Mono", "-fs", "12", "-b", "0", "-bw", "0", "-geometry", f"{CELLS}+0+0"),
)
SIXEL = "-ti", "vt340", "-xrm", "*numColorRegisters: 256"
FRAME_S, MAX_BYTES, PATIENCE_S = 0.2, 2_500_000, 180.0


@contextmanager
def open_terminal(folder: Path, *options: str) -> Iterator[None]:
    """Show the demo on the virtual display, in an xterm with some more options."""
    os.environ.update(DISPLAY=DISPLAY, LANG="C.UTF-8", XDG_STATE_HOME=str(folder.parent))
    demo = (sys.executable, "-m", "fieldcam", "demo", "--data", str(folder))
    app = ("env", "COLORTERM=truecolor", *demo)
    screen = "{}x{}x24".format(*SCREEN_PX)
    with ExitStack() as stack:
        for command in ("Xvfb", DISPLAY, "-screen", "0", screen), (*XTERM, *options, "-e", *app):
            stack.callback(stack.enter_context(subprocess.Popen(command)).terminate)
            sleep(2)
        yield


def press(*keys: str) -> None:
    subprocess.run(["xdotool", "mousemove", "600", "5", "key", "--delay", "300", *keys], check=True)


def save(name: str, image: Image.Image | None = None) -> None:
    (image or ImageGrab.grab()).save(TUTORIAL.with_name(name), quality=85)


def load_state(folder: Path, visit: int) -> WalkState | None:
    """Return the state of the demo's first or second visit, or None if it has not begun."""
    with open_read_only(folder) as store:
        visits = [each for season in store.iter_seasons() for each in season.days]
        return VisitReader(store, visits[visit]).build_state() if visit < len(visits) else None


def record(until: Callable[[], object]) -> list[tuple[float, Image.Image]]:
    """Return the screen with its time, every `FRAME_S` until a condition holds."""
    frames, end_s = list[tuple[float, Image.Image]](), monotonic() + PATIENCE_S
    while len(frames) % 5 or not until():
        assert monotonic() < end_s, "The demo has stalled."
        frames.append((monotonic(), ImageGrab.grab()))
        sleep(max(frames[-1][0] + FRAME_S - monotonic(), 0))
    return frames


def save_recording(frames: list[tuple[float, Image.Image]]) -> None:
    """Save frames as an animation in real time, at the best quality that is small enough.

    The last frame comes first, so that a page which does not play it shows measured fruit.
    """
    frames = [(frames[0][0] - 2, frames[-1][1]), *frames]
    images = [image.resize((900, 540), Image.Resampling.LANCZOS) for _, image in frames]
    durations_ms = [round(1000 * (b[0] - a[0])) for a, b in pairwise(frames)] + [1500]
    path = TUTORIAL.with_name("walk.webp")
    for quality in (70, 50, 30, 15):
        options = {"duration": durations_ms, "quality": quality, "loop": 0}
        images[0].save(path, save_all=True, append_images=images[1:], **options)
        if path.stat().st_size <= MAX_BYTES:
            return


def record_second_visit(folder: Path) -> list[tuple[float, Image.Image]]:
    """Watch the demo, and return its second visit from the first aim to the last check."""

    def has_scanned() -> bool:
        state = load_state(folder, 1)
        stops = state.route.stops[:RECORDED] if state and not state.waiting else ()
        return sum(stop.state is ScanState.MEASURED for stop in stops) >= RECORDED

    sleep(5)
    while (state := load_state(folder, 1)) is None or state.shown is None:
        sleep(0.2)
    frames = record(has_scanned)
    # The demo holds the last check, whose picture takes a moment to load.
    end_s = monotonic() + TURN_S / 3
    return frames + record(lambda: monotonic() > end_s)


def save_screens(folder: Path) -> None:
    """Save the demo's second visit, the forecast and the Calipers screen."""
    frames = record_second_visit(folder)
    save("walk.jpg", frames[-1][1])
    sleep(TURN_S + 4)
    save("growth.png")
    press("Escape", "m", "9", "period", "4")
    sleep(2)
    save("calipers.jpg")
    save_recording(frames)


async def save_viewfinder(folder: Path) -> None:
    """Save the page during a loop of the demo's second visit, at its check, and measuring."""
    os.environ.update(TERM="xterm-256color", XDG_STATE_HOME=str(folder.parent))
    demo = [sys.executable, "-m", "fieldcam", "demo", "--data", str(folder), "--viewfinder", "0"]
    width, height = PORTRAIT
    sheet = Image.new("RGB", (3 * width + 40, height + 20), "gray")

    async def add_screenshot(column: int) -> None:
        sheet.paste(Image.open(BytesIO(await page.screenshot())), (10 + column * (width + 10), 10))

    with Terminal(partial(os.execv, sys.executable, demo)) as terminal:
        terminal.wait_for("\n")
        asyncio.get_running_loop().add_reader(terminal.master, terminal.read_output, 0)
        async with open_chromium() as page:
            page.set_default_timeout(1000 * PATIENCE_S)
            await page.goto(re.findall(r"http://\S+", terminal.seen)[0])
            await page.get_by_text("Visit 2").wait_for()
            await page.locator("#directions .view").nth(3).wait_for()
            await page.locator("#gauge").wait_for()
            await add_screenshot(0)
            await page.get_by_text("Your turn").wait_for()
            await page.locator("#photos .tappable:not([aria-disabled])").wait_for()
            await add_screenshot(1)
            await page.locator("#rows button").first.click()
            await page.get_by_role("button", name="Measure").click()
            await page.locator("#circle").wait_for()
            await page.get_by_text("-", exact=True).click()  # Only a resized circle gives a size.
            await page.locator("#main-buttons :not([aria-disabled])", has_text="Use").wait_for()
            await add_screenshot(2)
    save("viewfinder.jpg", sheet)


def save_overlay(folder: Path) -> None:
    """Save the overlay of the first view on the second visit."""
    with open_read_only(folder) as store:
        season = store.choose_season(None)
    first = season.get_scan(VISITS[1].tag_ids[0], VISITS[1].day).captures[0]
    result = season.load_view(first).result
    left = load_rectified_pair(season, first, result.calibration).left
    save("overlay.jpg", Image.fromarray(draw_overlay(left, result, find_models().notice)))


def main() -> None:
    with TemporaryDirectory() as name:
        with open_terminal(folder := Path(name) / "plain"):
            save("walk-plain.png", record_second_visit(folder)[-1][1])
        with open_terminal(folder := Path(name) / "demo", *SIXEL):
            save_screens(folder)
        save_overlay(folder)
        asyncio.run(save_viewfinder(Path(name) / "viewfinder"))
        TUTORIAL.write_text(regenerate_tutorial(folder), encoding="utf-8")


if __name__ == "__main__":
    main()
