"""The Calipers screen, and the numbers that all screens share."""

import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.clusters import later, ring
from support.requests import Request, do
from support.screens import LARGE, SMALL, AppDriver, check_golden, drive
from support.walks.revisited import TURNED, revisited
from support.walks.stored import StoredWalk, small_store
from textual.events import Paste

from fieldcam.season.commands.calipers import enter_caliper, finish_calipers
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import Answer
from fieldcam.ui.tui.widgets.table import Table

pytestmark = pytest.mark.integration


def enter(
    value: float | Answer,
    number: int | None = None,
    may_be_tag: bool = False,
    is_from_inches: bool = False,
) -> Request:
    return do(enter_caliper, value, number, may_be_tag, is_from_inches)


@pytest.fixture
def state(tmp_path: Path) -> Iterator[WalkState]:
    """A second visit to tag 11, with an undecided photo."""
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        made.accept(made.visit(), 11)
        visit = made.visit(4)
        made.read(made.take(visit, 11).key, 11, other_mm=8.0)
        yield replace(OpenVisit(store, visit).build_state(), free_bytes=72 * 10**9)


def test_a_fruitlet_has_the_same_number_on_every_screen(
    state: WalkState, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Large digits cannot be read as text, so none may fit.
    monkeypatch.setattr("fieldcam.ui.tui.widgets.scan.DIGIT_LINES", LARGE[1])

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        for keys in ((), ("f6",), ("escape", "m")):
            await driven.press(*keys)
            (table,) = (widget for widget in driven.visible if isinstance(widget, Table))
            found = re.findall(r"(?:^| )(\d) (\d+)\.0", driven.read(table))
            assert found == list(zip("12345", ("13", "12", "11", "10", "9"), strict=True))

    drive(LARGE, script)


@pytest.mark.parametrize(
    ("fruitlets", "day"),
    [(None, "May 21"), (0, "May 21"), (6, "May 25")],
    ids=["no loop", "failed loop", "measured"],
)
def test_last_measured_photo_shows_the_numbers(
    tmp_path: Path, fruitlets: int | None, day: str
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(cluster.state)
        await driven.press("m")
        assert f"Photo, {day}" in driven.text
        assert {placed.ring.text for placed in driven.get_drawn("#photo").placed} == set("123456")

    with revisited(tmp_path) as cluster:
        if fruitlets is not None:
            cluster.photograph(cluster.visit, later(ring())[:fruitlets], TURNED)
        drive(SMALL, script)


def test_keyboard_and_usb_calipers_enter_sizes(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("m", *"14.x7", "backspace", "2")
        check_golden("calipers-80x24", driven.text)
        await driven.press("enter", *"+013,25mm", "tab", "f", "h", *"1..2", "enter")
        await driven.press("down", *"12", "enter", "enter")

    asked = drive(SMALL, script).walk.asked
    assert asked == [
        enter(14.2),
        enter(13.25),
        enter(Answer.FALLEN),
        enter(Answer.HIDDEN),
        enter(12.0, 2, may_be_tag=True),
        do(finish_calipers),
    ]


@pytest.mark.parametrize(
    ("typed", "expected"),
    [
        ("8,520", enter(8.52)),
        ("01A+0008.52", enter(8.52)),
        ("0.3350 in", enter(8.51, is_from_inches=True)),
        ('.335"', enter(8.51, is_from_inches=True)),
        ("0,3350", enter(8.51, is_from_inches=True)),
        ("0.85 cm", None),
    ],
)
def test_readings_of_usb_calipers(state: WalkState, typed: str, expected: Request | None) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("m", *typed, "enter", "tab")
        assert driven.app.screen.title == "Calipers"

    asked = drive(SMALL, script, menu_keys={}).walk.asked
    assert asked == ([expected] if expected else [])


def test_only_an_integer_may_be_a_tag(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(replace(state, tag_id=None, shown=None, learning=True))
        await driven.press("m", *"9.5", "enter", *"17", "enter")

    assert drive(SMALL, script).walk.asked[-2:] == [
        enter(9.5),
        enter(17, may_be_tag=True),
    ]


def test_pasted_readings_count_as_typed_but_sentences_are_no_shortcuts(state: WalkState) -> None:
    async def paste(driven: AppDriver, text: str) -> None:
        driven.app.post_message(Paste(text))
        await driven.settle()

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await paste(driven, "run for it")
        await paste(driven, "m")
        await paste(driven, "8.52\r\n9,1 mm\n")
        await driven.click_ring("#photo", "3")
        await paste(driven, "7.5\t")

    asked = drive(LARGE, script).walk.asked
    assert asked == [enter(8.52), enter(9.1), enter(7.5, 3)]
