"""Regenerate the docs' screenshots, the README's recording and the tutorial's output.

`make update-screenshots` runs the demo on a virtual display, and needs Xvfb, xterm and xdotool.
The views are rendered beforehand, so the recording has the pace of a real camera.
"""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory
from time import monotonic, sleep

from benchmarks.hand_walk import DAYS, SEED, CachedOrchard
from PIL import Image, ImageGrab
from support.tutorial import TUTORIAL, regenerate_tutorial

from fieldcam.camera.simulated import plan_block
from fieldcam.dataset.demo_season import sketch_rest, write_season
from fieldcam.dataset.images import load_rectified_left
from fieldcam.report.overlay import draw_overlay
from fieldcam.session.simulation import OPERATOR, ensure_tagged_block
from fieldcam.session.view import VisitView
from fieldcam.store.queries.blocks import list_blocks, list_visits
from fieldcam.store.read_only import open_read_only
from fieldcam.store.store import open_store
from fieldcam.tui.demo import SimulatedRowWalk, run_simulated_visits
from fieldcam.types import ClusterState, DataKind
from fieldcam.types.state import WalkState
from fieldcam.vision.model_registry import find_models

CLUSTERS, RECORDED = 40, 2
DISPLAY, CELLS, SCREEN_PX = ":73", "120x36", (1200, 720)
XTERM = (
    *("xterm", "-ti", "vt340", "-tn", "xterm-256color", "-xrm", "*numColorRegisters: 256"),
    *("-fa", "DejaVu Sans Mono", "-fs", "12", "-b", "0", "-bw", "0", "-geometry", f"{CELLS}+0+0"),
)
FRAME_S, MAX_BYTES, PATIENCE_S = 0.2, 2_500_000, 180.0


def run_demo(folder: Path) -> None:
    """Run the demo on views that are already rendered."""
    with (
        open_store(folder, DataKind.SIMULATED) as store,
        closing(CachedOrchard(CLUSTERS)) as orchard,
    ):
        store.sign_in(OPERATOR)
        block = ensure_tagged_block(store, SEED, orchard.row, DAYS)
        sketch = partial(sketch_rest, folder, block, partial(plan_block, SEED, CLUSTERS))
        run_simulated_visits(SimulatedRowWalk(store, orchard, block, DAYS, sketch), folder)


@contextmanager
def open_terminal(folder: Path) -> Iterator[None]:
    """Show the demo on the virtual display."""
    os.environ.update(DISPLAY=DISPLAY, LANG="C.UTF-8", XDG_STATE_HOME=str(folder.parent))
    app = ("env", "COLORTERM=truecolor", sys.executable, "-m", "screenshots", str(folder))
    screen = "{}x{}x24".format(*SCREEN_PX)
    with ExitStack() as stack:
        for command in ("Xvfb", DISPLAY, "-screen", "0", screen), (*XTERM, "-e", *app):
            stack.callback(stack.enter_context(subprocess.Popen(command)).terminate)
            sleep(2)
        yield


def press(*keys: str) -> None:
    subprocess.run(["xdotool", "mousemove", "600", "5", "key", "--delay", "300", *keys], check=True)


def save(name: str, image: Image.Image | None = None) -> None:
    (image or ImageGrab.grab()).save(TUTORIAL.with_name(name), quality=85)


def load_state(folder: Path, visit: int) -> WalkState | None:
    """Return the state of the demo's first or second visit, or None if it has not begun."""
    with closing(open_read_only(folder)) as store:
        blocks = list_blocks(store.database)
        visits = list_visits(store.database, blocks[0].id) if blocks else ()
        return VisitView(store, visits[visit].id).build_state() if visit < len(visits) else None


def record(until: Callable[[], object]) -> list[tuple[float, Image.Image]]:
    """Return the screen with its time, every `FRAME_S` until a condition holds."""
    frames, end_s = list[tuple[float, Image.Image]](), monotonic() + PATIENCE_S
    while len(frames) % 5 or not until():
        assert monotonic() < end_s, "The demo has stalled."
        frames.append((monotonic(), ImageGrab.grab()))
        sleep(max(frames[-1][0] + FRAME_S - monotonic(), 0))
    return frames


def save_recording(frames: list[tuple[float, Image.Image]]) -> None:
    """Save frames as an animation in real time, at the best quality that is small enough."""
    images = [image.resize((900, 540), Image.Resampling.LANCZOS) for _, image in frames]
    durations_ms = [round(1000 * (b[0] - a[0])) for a, b in pairwise(frames)] + [1500]
    path = TUTORIAL.with_name("walk.webp")
    for quality in (70, 50, 30, 15):
        options = {"duration": durations_ms, "quality": quality, "loop": 0}
        images[0].save(path, save_all=True, append_images=images[1:], **options)  # type: ignore[arg-type]
        if path.stat().st_size <= MAX_BYTES:
            return


def save_screens(folder: Path) -> None:
    """Let the hand walk two visits, and save the second, the calipers and the forecast."""

    def has_scanned(visit: int, clusters: int) -> bool:
        state = load_state(folder, visit)
        stops = state.route.stops if state else ()
        return sum(stop.state is ClusterState.ACCEPTED for stop in stops) >= clusters

    sleep(5)
    record(lambda: has_scanned(0, RECORDED + 1))
    press("j")
    record(lambda: load_state(folder, 1))
    sleep(2.5)
    frames = record(lambda: has_scanned(1, RECORDED))
    sleep(FRAME_S)  # The database says that the scan is done before the screen does.
    frames.append((monotonic(), ImageGrab.grab()))
    save("walk.jpg", frames[-1][1])
    press("m", "1", "1", "period", "4")
    sleep(2)
    save("calipers.jpg")
    press("Escape", "j")
    record(lambda: has_scanned(1, CLUSTERS))
    sleep(12)
    save("growth.png")
    save_recording(frames)


def save_overlay(folder: Path) -> None:
    with closing(open_read_only(folder)) as store:
        view = VisitView(
            store, list_visits(store.database, list_blocks(store.database)[0].id)[1].id
        )
        shown = view.get_displayed(view.get_route().stops[0].tag_id, view.get_route())
        assert shown is not None and shown.result is not None
        left = load_rectified_left(store.database, shown.id, shown.result.calibration)
    save("overlay.jpg", Image.fromarray(draw_overlay(left, shown.result, find_models().notice)))


def main() -> None:
    with closing(CachedOrchard(CLUSTERS)) as orchard:
        orchard.render_ahead(RECORDED + 2)
    with TemporaryDirectory() as name:
        with open_terminal(folder := Path(name) / "row"):
            save_screens(folder)
        save_overlay(folder)
        write_season(season := Path(name) / "season")
        TUTORIAL.write_text(regenerate_tutorial(season), encoding="utf-8")


if __name__ == "__main__":
    run_demo(Path(sys.argv[1])) if sys.argv[1:] else main()
