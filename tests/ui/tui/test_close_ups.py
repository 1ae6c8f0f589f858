"""The close-ups of a check: their size, their order, and what Same and Different do."""

import asyncio
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from threading import Event
from unittest.mock import patch

import pytest
from support.factories.clusters import later, ring
from support.factories.states import with_step
from support.page import Phone
from support.requests import apply
from support.screens import LARGE, SMALL, AppDriver, drive
from support.walks.revisited import TAG, TURNED, Revisited, revisited

from fieldcam.season.commands.checks import match
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.events import Calipered, CalipersFinished
from fieldcam.types.fruitlet_lists import NextStep
from fieldcam.ui.terminal.appearance import Appearance
from fieldcam.ui.terminal.base_app import REPEAT_S
from fieldcam.ui.tui.screens import check_screen
from fieldcam.ui.views.sketch import PhotoSketch

pytestmark = pytest.mark.integration
SAME, DIFFERENT = "y", "n"


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Revisited]:
    with revisited(tmp_path) as made:
        made.photograph(made.visit, later(ring()), TURNED)
        yield made


def doubt(cluster: Revisited, *numbers: int) -> WalkState:
    """Return the state of the finished scan, in which some matches are uncertain."""
    state = with_step(cluster.state, NextStep.DONE)
    rows = tuple(replace(r, is_uncertain=r.number in numbers) for r in state.fruitlets.fruitlets)
    return replace(state, fruitlets=replace(state.fruitlets, fruitlets=rows))


def list_matches(driven: AppDriver) -> list[tuple[int, int | None]]:
    """Return each fruitlet and earlier number that the screen has stated to be one."""
    sent = [request.arguments for request in driven.walk.asked]
    assert all(command is match for command, *_ in sent)
    return [(pick.number, earlier) for _, pick, earlier in sent]


@pytest.mark.parametrize(("size", "pairs"), [(SMALL, 1), (LARGE, 2), ((200, 50), 6)])
def test_larger_terminal_shows_more_pairs_and_none_is_small(
    cluster: Revisited, size: tuple[int, int], pairs: int
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(doubt(cluster))
        await driven.press("i")
        cards = driven.get_drawn("#check-picture").cards
        assert len(cards) == pairs
        assert all(
            card.x1 - card.x0 > 2 * 30 and card.y1 - card.y0 >= 26 for card in cards.values()
        )
        assert "May 21: 9.0 mm" in driven.text and "May 25: 9.9 mm" in driven.text

    drive(size, script, menu_keys={})


def test_doubtful_pairs_come_first_and_only_their_answers_are_stored(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(doubt(cluster, 3, 5))
        await driven.press("i")
        headlines = []
        for _ in range(8):
            headlines.append(driven.read("#headline"))
            with patch.object(check_screen, "REPEAT_S", 0):
                await driven.press("enter", SAME)
        assert headlines[:4] == ["? NUMBER 3", "? NUMBER 5", "○ NUMBER 1", "○ NUMBER 2"]
        assert headlines[-2:] == ["✓ CLOSE-UPS"] * 2
        assert list_matches(driven) == [(3, 3), (5, 5)]

    drive(SMALL, script, menu_keys={})


def test_held_key_accepts_only_the_pair_that_was_seen(
    cluster: Revisited, monkeypatch: pytest.MonkeyPatch
) -> None:
    now_s = [0.0]
    monkeypatch.setattr(check_screen, "SETTLE_S", REPEAT_S)
    for module in "screens.check_screen", "widgets.pictures":
        monkeypatch.setattr(f"fieldcam.ui.tui.{module}.monotonic", lambda: now_s[0])

    async def script(driven: AppDriver) -> None:
        await driven.send(doubt(cluster, 3, 5))
        await driven.press("i", SAME)
        assert not driven.walk.asked
        now_s[0] += 2
        for _ in range(5):
            await driven.press(SAME)
            now_s[0] += 0.5
        assert list_matches(driven) == [(3, 3)]

    drive(SMALL, script, menu_keys={})


def test_pair_that_is_still_loading_cannot_be_accepted(cluster: Revisited) -> None:
    render = PhotoSketch.render
    may_load = Event()

    def render_late(sketch: PhotoSketch, size: tuple[int, int]) -> object:
        assert may_load.wait(60)
        return render(sketch, size)

    async def script(driven: AppDriver) -> None:
        await driven.send(doubt(cluster, 3))
        with patch.object(PhotoSketch, "render", render_late):
            await driven.pilot.press("i", SAME)
            await asyncio.sleep(0.1)
            may_load.set()
            await driven.settle()
        assert not driven.walk.asked and "press again" in driven.read("#message")

    drive(SMALL, script, menu_keys={})


def test_pair_cannot_be_accepted_without_color(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(doubt(cluster, 3))
        await driven.press("i", SAME)
        assert not driven.walk.asked and "Without color" in driven.read("#message")

    drive(SMALL, script, Appearance(color=False), menu_keys={})


def test_doubt_about_a_caliper_visit_is_not_settled_by_an_older_photo(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(doubt(cluster, 1))
        await driven.press("i", SAME, "equals_sign")
        assert driven.read("#headline") == "? MATCH" and not driven.walk.asked

    between = cluster.made.visit(2), TAG
    sizes = [Calipered(*between, number=n, diameter_mm=9.9 - n / 2) for n in range(1, 7)]
    cluster.made.store.append(*sizes, CalipersFinished(*between))
    drive(SMALL, script, menu_keys={})


def test_different_asks_which_it_is_and_then_shows_the_new_pair(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(doubt(cluster))
        await driven.press("i", DIFFERENT, "y")
        assert driven.read("#headline") == "? MATCH" and not driven.walk.asked
        await driven.press("down", "down", "y")
        apply(OpenVisit(cluster.made.store, cluster.visit), driven.walk.asked.pop())
        await driven.send(doubt(cluster))
        assert (driven.read("#headline"), driven.read("#tally")) == ("○ NUMBER 2", "1 of 6")
        assert "May 21: 8.5 mm" in driven.text and "May 25: 9.9 mm" in driven.text
        await driven.press("escape")
        assert "Confirm" in driven.read("#check-buttons")

    drive(SMALL, script, menu_keys={})


def test_phone_shows_one_pair_and_no_tap_too_many_confirms(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(doubt(cluster, 3))
        phone = Phone(driven)
        await phone.tap("More", "Close-ups")
        captions = [photo.caption for photo in phone.content.photos]
        assert captions == ["May 21: 8.0 mm", "May 25: 8.9 mm"]
        assert phone.content.main_buttons[0].needs_look
        await phone.tap(*["Same"] * 6)
        assert not phone.content.main_buttons and list_matches(driven) == [(3, 3)]

    drive(SMALL, script)
