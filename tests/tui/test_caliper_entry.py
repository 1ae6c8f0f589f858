"""Caliper entry at a tag: a fruitlet is selected by key or mouse, then its size is typed."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from support.screens import LARGE, SMALL, AppDriver, drive
from support.walks.stored import FIRST_DAY, StoredWalk, small_store
from textual.widgets import Input

from fieldcam.growth.agreement import Agreement
from fieldcam.session.actions.dispatch import apply_command
from fieldcam.session.view import WalkView
from fieldcam.store.rows.fruit import CaliperIdentity, CaliperSize
from fieldcam.tui.appearance import Appearance, ImageStyle
from fieldcam.tui.text.history import format_agreement
from fieldcam.tui.widgets.capture_view import CaptureView
from fieldcam.tui.widgets.sizes import FruitletListView, SizesView
from fieldcam.tui.widgets.sketch import CaptureSketch
from fieldcam.types.commands import GoTo, NameFruit
from fieldcam.types.events import Done
from fieldcam.types.state import WalkState


@dataclass
class AtTag:
    """A walk at tag 11, whose capture shows five fruitlets."""

    made: StoredWalk
    state: WalkState
    capture: str
    result: str


@pytest.fixture
def at_tag(tmp_path: Path) -> Iterator[AtTag]:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        visit = made.visit()
        capture = made.accept(visit, 11)
        view = WalkView(store, visit)
        apply_command(view, GoTo(11))
        state = view.build_state()
        found = next(store.database.query("SELECT id FROM result WHERE capture = ?", [capture]))
        yield AtTag(made, state, capture, found["id"])


def chosen(driven: AppDriver) -> int | None:
    """Return the ID of the selected detection."""
    for listed in driven.app.screen.query(FruitletListView):
        return listed.chosen.refs[-1].fruitlet if listed.chosen else None
    return driven.app.screen.query_one(SizesView).chosen


def test_fruitlet_is_selected_by_key_and_measured(at_tag: AtTag) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(at_tag.state)
        await driven.press("v", "down", "down", "c")
        assert "Caliper size of fruitlet 3:" in driven.text
        await driven.type("9,25")
        await driven.type("fl3")
        await driven.press("down", "c", "enter")
        await driven.type("fl4")
        await driven.press("c")
        for leave in ("enter", "down"):
            driven.app.screen.query(Input).first().value = "9.x"
            await driven.press(leave)
            assert "9.x is not a number." in driven.text
            wrong = driven.app.screen.query(Input).first()
            assert wrong.has_focus and wrong.has_class("-wrong")
        await driven.type("9.5")
        assert "is not a number" not in driven.text and not wrong.has_class("-wrong")
        assert driven.app.screen.query(Input).last().has_focus
        await driven.press("escape")
        assert not driven.app.screen.query(Input)

    assert drive(SMALL, script).walk.asked == [
        NameFruit(at_tag.capture, 2, "fl3", 9.25),
        NameFruit(at_tag.capture, 1, "fl4", None),
    ]


@pytest.mark.integration
def test_nothing_to_measure_without_capture(at_tag: AtTag) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(replace(at_tag.state, tag_id=12))
        await driven.press("v")
        for key in ("c", "m", "k", "left"):
            await driven.send(Done("Something else."))
            await driven.press(key)
            assert driven.text.count("This cluster has no photo yet.") == 2
            assert not driven.app.screen.query(Input)

    assert drive(SMALL, script).walk.asked == []


@pytest.mark.integration
def test_names_sizes_and_agreement_are_shown(at_tag: AtTag) -> None:
    store, block = at_tag.made.store, at_tag.made.block

    async def script(driven: AppDriver) -> None:
        await driven.send(at_tag.state)
        await driven.press("v")
        assert "Caliper size of" not in driven.text
        store.append(
            CaliperIdentity(at_tag.result, 1, "fl3"),
            CaliperIdentity(at_tag.result, 2, "fl4"),
            CaliperSize(block, 11, FIRST_DAY, "fl3", 10.25),
        )
        await driven.send(at_tag.state)
        assert "3  10.00 mm caliper 10.25" in driven.text and "4  11.00 mm " in driven.text
        assert "Camera minus caliper, 1 fruitlet: -0.25 mm (19 more needed" in driven.text
        assert "photo 1: fruitlet 4" in driven.text
        await driven.press("down", "down", "c")
        assert driven.app.screen.query(Input).last().value == "fl3"

    drive(SMALL, script)


@pytest.mark.parametrize(
    "found, phrase",
    [
        (None, ""),
        (
            Agreement(1, 0.1, None),
            "Camera minus caliper, 1 fruitlet: +0.10 mm (19 more needed to be reliable)",
        ),
        (
            Agreement(20, -0.12, 0.25),
            "Camera minus caliper, 20 fruitlets: -0.12 mm, SD 0.25, 95% -0.61 to +0.37",
        ),
    ],
)
def test_agreement_line_text(found: Agreement | None, phrase: str) -> None:
    assert format_agreement(found) == phrase
    assert len(phrase) <= 78


@pytest.mark.parametrize(
    ("size", "images", "screen"),
    [
        (SMALL, ImageStyle.BLOCKS, "Walk"),
        (LARGE, ImageStyle.CELLS, "Walk"),
        (LARGE, ImageStyle.BLOCKS, "Cluster"),
        (SMALL, ImageStyle.CELLS, "Cluster"),
    ],
)
@pytest.mark.integration
def test_clicking_a_fruitlet_selects_it(
    at_tag: AtTag, size: tuple[int, int], images: ImageStyle, screen: str
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(at_tag.state)
        if screen == "Cluster":
            await driven.press("v")
        assert driven.text.startswith(f" {screen}")
        view = driven.app.screen.query_one(CaptureView)
        assert chosen(driven) == 4
        columns, rows = view.CELL_PX
        width, height = view.size.width * columns, view.size.height * rows
        sketch = view.sketch
        assert isinstance(sketch, CaptureSketch)
        for index in (3, 1):
            assert view.sketch is not None
            label = view.sketch.paint((width, height)).labels[index]
            offset = (int(label.x / columns), int(label.y / rows))
            await driven.pilot.click(CaptureView, offset=offset)
            await driven.settle()
            found = chosen(driven)
            assert label.ref is not None and found == label.ref.fruitlet
        before = chosen(driven)
        await driven.pilot.click(CaptureView, offset=(0, 0))
        assert chosen(driven) == before

    drive(size, script, Appearance(images))
