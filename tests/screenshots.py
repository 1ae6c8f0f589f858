"""Regenerate the docs' screenshots, the README's recording and the tutorial's output.

In `make screenshots`, the real app runs on the demo data without a terminal. Its cells are drawn
here, and so is its photo, as a terminal with sixel or kitty graphics would show it.
"""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import matplotlib
from PIL import Image, ImageDraw, ImageFont
from rich.style import Style
from support.factories.cues import make_preview
from support.screens import AppDriver, drive
from support.tutorial import TUTORIAL, load_state, regenerate_tutorial

from fieldcam import cli
from fieldcam.camera.virtual import APPROACH_S, simulate_approach
from fieldcam.dataset.demo_season import write_season
from fieldcam.dataset.images import load_rectified_left
from fieldcam.io.images_raw import decode_raw
from fieldcam.report.overlay import draw_overlay
from fieldcam.session.actions.dispatch import apply_command
from fieldcam.session.view import WalkView
from fieldcam.store.queries.blocks import list_blocks, list_visits
from fieldcam.store.store import open_store
from fieldcam.tui.appearance import CONSOLE, Appearance, ImageStyle
from fieldcam.tui.widgets.capture_view import CaptureView
from fieldcam.tui.widgets.sketch import burn_in_labels
from fieldcam.types import Answer, Expectation, Presence
from fieldcam.types.commands import UndoLast
from fieldcam.types.events import Previewed
from fieldcam.types.scans import FruitletList, ListedFruitlet
from fieldcam.types.state import CameraState, WalkState, WorkerConfig, compute_cue
from fieldcam.vision.model_registry import find_models
from fieldcam.worker.analyzer import VisionBackend

CELL_WIDTH, CELL_HEIGHT = 9, 18
FONTS = Path(matplotlib.get_data_path()) / "fonts" / "ttf"
BLOCKS = {"█": (0, 1), "▀": (0, 0.5), "▄": (0.5, 1)}
"""The top and bottom of each block character, which terminals draw without the font."""


def draw_screen(driven: AppDriver, with_pixels: bool) -> Image.Image:
    """Draw the app's screen, optionally with its photo in true pixels."""
    screen = driven.app.screen
    image = Image.new("RGB", (screen.size.width * CELL_WIDTH, screen.size.height * CELL_HEIGHT))
    pen = ImageDraw.Draw(image)
    fonts = [ImageFont.truetype(FONTS / f"DejaVuSansMono{end}.ttf", 15) for end in ("", "-Bold")]
    for row, strip in enumerate(screen._compositor.render_strips()):
        cells = ((letter, part.style or Style()) for part in strip for letter in part.text)
        for column, (letter, style) in enumerate(cells):
            x, y = column * CELL_WIDTH, row * CELL_HEIGHT
            colors = [c.get_truecolor() if c else (0, 0, 0) for c in (style.color, style.bgcolor)]
            ink, paper = reversed(colors) if style.reverse else colors
            pen.rectangle((x, y, x + CELL_WIDTH - 1, y + CELL_HEIGHT - 1), paper)
            if letter in BLOCKS:
                top, bottom = (y + CELL_HEIGHT * edge for edge in BLOCKS[letter])
                pen.rectangle((x, top, x + CELL_WIDTH - 1, bottom - 1), ink)
            else:
                pen.text((x, y), letter, ink, fonts[bool(style.bold)])
    for view in screen.query(CaptureView) if with_pixels else ():
        if view.sketch is not None:
            x, y, width, height = view.content_region
            painted = view.sketch.paint((width * CELL_WIDTH, height * CELL_HEIGHT), CELL_WIDTH)
            photo = Image.fromarray(burn_in_labels(painted, 2))
            image.paste(photo, (x * CELL_WIDTH, y * CELL_HEIGHT))
    return image


def save_screenshot(name: str, state: WalkState, *keys: str, on_console: bool = False) -> None:
    """Press keys in the app and save its screen as `docs/NAME.png`."""

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press(*keys)
        image = draw_screen(driven, with_pixels=not on_console)
        image.quantize(method=Image.Quantize.FASTOCTREE).save(TUTORIAL.with_name(f"{name}.png"))

    look = Appearance(ImageStyle.CELLS, CONSOLE.name) if on_console else Appearance()
    drive((100, 32), script, look)


def iter_previews(state: WalkState) -> Iterator[Previewed]:
    """Analyze previews of the approach to the cluster whose capture a state shows."""
    assert state.shown is not None and state.shown.result is not None
    images = [decode_raw(path.read_bytes(), "") for path in (state.shown.left, state.shown.right)]
    backend = VisionBackend(WorkerConfig(state.shown.result.calibration))
    expected, cue = Expectation(state.tag_id, state.fruitlets.count_before), None
    for seconds in (0.0, 1.0, 2.0, 2.5, APPROACH_S, APPROACH_S):
        left, right = (simulate_approach(image, seconds) for image in images)
        preview = make_preview(left, right)
        cue = compute_cue(expected, backend.analyze_preview(preview, expected), cue, True)
        yield Previewed(preview.left, cue)


def save_recording(before: WalkState, verdict: WalkState, accepted: WalkState) -> None:
    """Aim at a cluster, photograph it and finish it, and save the screens as `docs/walk.gif`."""
    frames: list[Image.Image] = []
    durations_ms: list[int] = []

    async def script(driven: AppDriver) -> None:
        async def show(duration_ms: int, *events: Previewed | WalkState, key: str = "") -> None:
            await driven.press(*key.split())
            await driven.send(*events)
            image = draw_screen(driven, with_pixels=True)
            frames.append(image.quantize(method=Image.Quantize.FASTOCTREE))
            durations_ms.append(duration_ms)

        await show(2000, before)
        await driven.press("a")
        for preview in list(iter_previews(verdict)):
            await show(3000 if preview.cue.ready else 700, preview)
        await show(400, replace(before, camera=CameraState.EXPOSING), key="space")
        await show(4000, verdict, key="escape")
        await show(2000, accepted)

    drive((100, 32), script)
    path = TUTORIAL.with_name("walk.gif")
    frames[0].save(path, save_all=True, append_images=frames[1:], duration=durations_ms, loop=0)


def save_walk_screenshots(folder: Path) -> None:
    """Walk a rendered cluster twice, and save the screenshots of the second visit's verdict."""
    cli.main(["--data", str(folder), "demo", "--headless", "--clusters", "1"])
    with open_store(folder) as store:
        visit = list_visits(store.database, list_blocks(store.database)[0].id)[1]
        view = WalkView(store, visit.id)
        accepted = replace(view.build_state(), free_bytes=72 * 10**9)
        while (state := view.build_state()).shown is None or state.shown.record.action:
            apply_command(view, UndoLast())
        shown, state = state.shown, replace(state, free_bytes=72 * 10**9)
        assert shown.result is not None
        left = load_rectified_left(store.database, shown.id, shown.result.calibration)
    expected = tuple(
        ListedFruitlet(row.number, Presence.NOT_SEEN, before=row.before, last_mm=row.last_mm)
        for row in state.fruitlets.fruitlets
        if row.before is not None
    )
    before = replace(state, shown=None, fruitlets=FruitletList(expected), records_version=None)
    save_screenshot("walk", state)
    save_recording(before, state, accepted)
    save_screenshot("kiosk", state, on_console=True)
    overlay = draw_overlay(left, shown.result, find_models().notice)
    Image.fromarray(overlay).save(TUTORIAL.with_name("overlay.jpg"), quality=80)


def main() -> None:
    with TemporaryDirectory() as folder:
        save_walk_screenshots(Path(folder) / "row")
        season = Path(folder) / "season"
        write_season(season)
        state = load_state(season)
        save_screenshot("calipers", state, "m", *"15.2")
        save_screenshot("growth", load_state(season, Answer.FALLEN), "b", "g")
        write_season(fresh := Path(folder) / "fresh")
        TUTORIAL.write_text(regenerate_tutorial(fresh), encoding="utf-8")


if __name__ == "__main__":
    main()
