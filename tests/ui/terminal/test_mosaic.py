"""The photo in a terminal without pixel graphics."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from threading import Event
from unittest.mock import patch

import numpy as np
import pytest
from rich.color import ColorSystem
from rich.text import Text
from support.factories.clusters import later, ring
from support.factories.states import AIM, live_frame
from support.screens import LARGE, SMALL, AppDriver, drive
from support.walks.revisited import LEAF, revisited

from fieldcam.season.commands.state import WalkState
from fieldcam.ui.terminal.appearance import Appearance, ImageStyle
from fieldcam.ui.terminal.capabilities import LINK
from fieldcam.ui.terminal.mosaic import GRAYS, HALF_BLOCK, Mosaic, stretch_contrast
from fieldcam.ui.views.sketch import LiveSketch, Marks, PhotoSketch

NOISE = np.random.default_rng(0).integers(0, 256, (8, 12, 3), np.uint8)


@pytest.fixture(scope="module")
def done(tmp_path_factory: pytest.TempPathFactory) -> Iterator[WalkState]:
    folder: Path = tmp_path_factory.mktemp("mosaic")
    with revisited(folder) as cluster:
        cluster.photograph(cluster.visit, later(ring()), LEAF)
        yield replace(cluster.state, fruitlets=cluster.state.fruitlets.conclude())


@pytest.mark.parametrize("system", [ColorSystem.TRUECOLOR, *GRAYS])
def test_terminal_and_textual_get_the_same_cells(system: ColorSystem) -> None:
    mosaic = Mosaic.from_image(NOISE, system, has_half_blocks=True)
    mosaic.write(" 1 ▶", 10, 2, "#000000", "#4ade80")
    for row, line in enumerate(mosaic.encode()):
        sent = Text.from_ansi(line)
        strip = mosaic.to_strip(row)
        assert sent.plain == strip.text and len(sent.spans) == 12
        for span, segment in zip(sent.spans, strip, strict=True):
            assert not isinstance(span.style, str) and segment.style is not None
            assert span.style.render("x") == segment.style.render("x")
    assert mosaic.to_strip(2).text == 8 * HALF_BLOCK + " 1 ▶"


def test_pale_photo_gets_contrast_although_its_tag_is_white() -> None:
    image = np.full((32, 60, 3), (50, 70, 50), np.uint8)
    image[:8, :20] = 140
    image[-4:, :6] = 255
    stretched = stretch_contrast(image)
    assert stretched[0, 0].tolist() == [210] * 3 and stretched[16, 30].tolist() == [0, 46, 0]


def test_256_colors_give_grays_in_the_order_of_brightness() -> None:
    leaves = np.linspace((10, 40, 10), (150, 220, 120), 48).astype(np.uint8)
    mosaic = Mosaic.from_image(np.stack([leaves, leaves]), ColorSystem.EIGHT_BIT, True)
    numbers = [mosaic.palette[index].number or 0 for index in mosaic.colors[0, :, 0]]
    assert numbers == sorted(numbers) and set(numbers) == set(range(232, 256))


def test_small_live_picture_is_narrower_around_the_same_center() -> None:
    sketch = LiveSketch(live_frame(), Marks())
    (_, coarse), (_, sharp) = sketch.render((74, 52)), sketch.render((740, 520))
    assert 74 * coarse.scale < 0.7 * 740 * sharp.scale
    assert coarse.to_image(37, 26) == pytest.approx(sharp.to_image(370, 260))


@pytest.mark.integration
@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_check_is_filled_by_its_cluster_and_no_label_covers_a_fruit(
    done: WalkState, size: tuple[int, int]
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(done)
        drawn = driven.get_drawn("#check-picture")
        assert drawn.mosaic is not None and len(drawn.placed) == len(ring())
        rows, columns = drawn.mosaic.glyphs.shape
        centers = [(placed.fruit.x, placed.fruit.y) for placed in drawn.placed]
        assert max(np.ptp(centers, axis=0) / (columns, 2 * rows)) > 0.5
        for placed in drawn.placed:
            assert placed.label.measure_gap(placed.fruit) < 2
            assert min(placed.label.measure_gap(other.fruit) for other in drawn.placed) > -0.5
            assert placed.ring.text in driven.read("#check-picture")
        await driven.press("i", "right")
        await driven.click_card("#check-picture", 2)
        assert driven.read("#headline") == "? NUMBER 2"

    drive(size, script, menu_keys={})


@pytest.mark.integration
def test_live_picture_stays_until_the_checks_photo_has_loaded(done: WalkState) -> None:
    render = PhotoSketch.render
    may_load = Event()

    def render_late(sketch: PhotoSketch, size: tuple[int, int]) -> object:
        assert may_load.wait(60)
        return render(sketch, size)

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM, live_frame())
        with patch.object(PhotoSketch, "render", render_late):
            driven.post(done)
            while not driven.app.screen.query_one("#check-picture").size.area:
                await driven.pilot.pause()
            shown = driven.read("#check-picture")
            may_load.set()
            await driven.settle()
        assert set(shown) == {HALF_BLOCK, " "}

    drive(LARGE, script)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("look", "is_slow", "has_photo"),
    [
        (Appearance(ImageStyle.BLOCKS), False, True),
        (Appearance(ImageStyle.CELLS), False, True),
        (Appearance(ImageStyle.BLOCKS), True, False),
        (Appearance(ImageStyle.NONE, color=False), False, False),
    ],
)
def test_diagram_is_only_for_no_color_or_a_slow_link(
    look: Appearance, is_slow: bool, has_photo: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(LINK, "is_slow", is_slow)

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM, live_frame())
        drawn = driven.get_drawn("#main")
        assert (drawn.mosaic is not None, not drawn.strips) == (has_photo, has_photo)

    drive(SMALL, script, look)
