"""The check on the Walk screen and on the Check screen, by keyboard and by mouse."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import patch

import numpy as np
import pytest
from support.factories.clusters import Sphere, later, ring, zigzag
from support.factories.states import live_frame
from support.page import Phone
from support.requests import SHOOT, apply
from support.screens import LARGE, SMALL, AppDriver, check_golden, drive
from support.walks.revisited import LEAF, TAG, TURNED, Revisited, revisited, without
from textual.events import Resize

from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import Presence
from fieldcam.types.aiming import Guide
from fieldcam.types.fruitlet_lists import Ambiguity, Disagreement, ScanOutcome
from fieldcam.ui.terminal.appearance import Appearance, ImageStyle
from fieldcam.ui.terminal.base_app import REPEAT_S
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.screens import check_screen
from fieldcam.ui.tui.screens.check_screen import CheckScreen
from fieldcam.ui.tui.widgets.basic import BigButton
from fieldcam.ui.tui.widgets.pictures import Picture
from fieldcam.ui.views.band import Tune
from fieldcam.ui.views.check_text import format_confirmation
from fieldcam.ui.web.presenter import PagePresenter
from fieldcam.ui.web.protocol import Tap
from fieldcam.workflows.walk.messages import Done, Measured

pytestmark = pytest.mark.integration
STRAGGLER = Sphere(9, np.array([-44.0, -36.0, 10.0]), 5.0)


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Revisited]:
    with revisited(tmp_path) as made:
        yield made


@pytest.fixture
def incomplete(cluster: Revisited) -> Revisited:
    """A second visit on which number 3 is missing, and another fruit is near."""
    cluster.photograph(cluster.visit, [*without(later(ring())), STRAGGLER], LEAF)
    return cluster


def conclude(cluster: Revisited) -> WalkState:
    return replace(cluster.state, fruitlets=cluster.state.fruitlets.conclude())


async def run_requests(driven: AppDriver, cluster: Revisited) -> None:
    """Run the commands that the screen has sent, and show their result."""
    visit = OpenVisit(cluster.made.store, cluster.visit)
    while driven.walk.asked:
        await driven.send(Done(apply(visit, driven.walk.asked.pop(0))))
    await driven.send(conclude(cluster))


async def click_button(driven: AppDriver, label: str) -> None:
    buttons = (button for button in driven.app.screen.query(BigButton) if button.display)
    await driven.click(next(button for button in buttons if label in str(button.label)))


@pytest.mark.workflow
def test_list_is_corrected_and_confirmed_by_keys(incomplete: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(incomplete))
        check_golden("walk-check-80x24", driven.text)
        for keys, present in (("up y", 6), ("up n", 5), ("y", 5)):
            await driven.press(*keys.split())
            await run_requests(driven, incomplete)
            assert incomplete.state.fruitlets.present == present
        assert driven.read("#headline") == "✓ DONE"

    assert drive(SMALL, script, menu_keys={}).sound.played == [Tune.QUESTION, Tune.DONE]
    assert incomplete.state.fruitlets.count(Presence.FALLEN) == 1


@pytest.mark.parametrize("style", [ImageStyle.BLOCKS, ImageStyle.KITTY], ids=["mosaic", "photo"])
def test_list_is_corrected_and_confirmed_by_clicks(
    incomplete: Revisited, style: ImageStyle
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(incomplete))
        await driven.click_ring("#check-picture", "+")
        await run_requests(driven, incomplete)
        await driven.click_ring("#check-picture", "2")
        await click_button(driven, "Remove")
        await run_requests(driven, incomplete)
        await click_button(driven, "Confirm 5 fruitlets; numbers 2 and 3 fell")
        await run_requests(driven, incomplete)

    drive(LARGE, script, Appearance(style))
    assert incomplete.state.fruitlets.count(Presence.FALLEN) == 2


@pytest.mark.parametrize("style", [ImageStyle.BLOCKS, ImageStyle.KITTY], ids=["mosaic", "photo"])
def test_crosshair_and_circle_work_by_keys(incomplete: Revisited, style: ImageStyle) -> None:
    async def answer(driven: AppDriver) -> tuple[float, ...]:
        capture, at_px, _ = driven.walk.asked.pop().arguments
        await driven.send(Measured(capture, at_px, None))
        return tuple(at_px)

    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(incomplete))
        await driven.press("n", "z", "right", "y")
        x, y = await answer(driven)
        assert driven.read("#headline") == "? MEASURE" and driven.get_drawn("#check-picture").crop
        await driven.press("down", "plus", "plus")  # These wait for the first circle's answer.
        left, _, right, _ = await answer(driven)
        assert await answer(driven) == pytest.approx((left - 1, y + 1, right + 1, y + 1))
        assert (left + right) / 2 == pytest.approx(x)
        await driven.press("escape")
        assert driven.read("#headline") == "? CHECK"

    assert not drive(SMALL, script, Appearance(style)).walk.asked


def test_check_gives_way_to_aiming_unless_a_step_is_open(incomplete: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        for state, key, guide, is_checking in (
            (moving, "", Guide.MOVE, False),
            (moving, "c", Guide.MOVE, True),
            (moving, "escape", Guide.MOVE, False),
            (ended, "", Guide.NOTHING, True),
            (ended, "", Guide.OTHER_TAG, False),
            (ended, "", Guide.NOTHING, True),
            (ended, "down", Guide.OTHER_TAG, True),
            (ended, "", Guide.CIRCLE, False),
        ):
            await driven.send(state)
            await driven.press(*key.split())
            await driven.send(live_frame(guide, TAG))
            assert driven.app.screen.query_one("CheckPanel").display == is_checking

    moving = incomplete.state
    ended = conclude(incomplete)
    drive(SMALL, script)


@pytest.mark.parametrize(
    "spheres", [later(ring()), without(later(ring())), []], ids=["plain", "fall", "bare"]
)
def test_only_y_confirms_a_list(cluster: Revisited, spheres: list[Sphere]) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(cluster))
        await driven.press("pageup", "raise_volume", "enter")
        assert driven.walk.asked == [SHOOT, SHOOT] and "Press Y" in driven.text
        driven.walk.asked.clear()
        await driven.press("y")
        await run_requests(driven, cluster)

    cluster.photograph(cluster.visit, spheres, TURNED)
    drive(SMALL, script)
    assert cluster.state.fruitlets.is_confirmed


@pytest.mark.parametrize("key", ["y", "n"])
def test_keys_of_the_card_show_a_list_that_asks_for_another_view(
    incomplete: Revisited, key: str
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(incomplete.state)
        assert "MOVE" in driven.read("#headline")
        await driven.press(key)
        assert "Confirm 5 fruitlets; number 3 fell" in driven.read("#check-buttons")
        await driven.press("escape", key)
        assert driven.read("#message") == "Press C to see the list."

    assert not drive(SMALL, script).walk.asked


def test_hint_for_enter_never_names_an_earlier_meaning_of_y(incomplete: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(incomplete))
        await driven.press("enter", "n")
        assert "Y 3 is hidden" in driven.read("#check-buttons") and "fell" not in driven.text

    drive(SMALL, script)


def test_keys_of_a_sync_answer_no_check(incomplete: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(incomplete))
        await driven.press("n", "s", "escape", "y", "y")
        assert not driven.walk.asked
        await driven.press("c", "y")
        assert driven.walk.asked

    drive(SMALL, script, create=partial(FieldcamApp, data=incomplete.state.folder))


@pytest.mark.parametrize("keys", ["n", "down", "n z", "i", "o c n", "r"])
def test_undo_closes_an_open_question_and_nothing_else(incomplete: Revisited, keys: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(incomplete))
        await driven.press(*keys.split())
        assert "Confirm 5" not in driven.read("#check-buttons" if keys != "r" else ".box")
        await driven.press("u")
        assert "Confirm 5" in driven.read("#check-buttons")

    assert not drive(SMALL, script, menu_keys={}).walk.asked


@pytest.mark.parametrize("keys", ["up", "n ctrl+f", "down down down"])
def test_n_refuses_a_question_that_offers_only_yes(incomplete: Revisited, keys: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(incomplete))
        await driven.press(*keys.split())
        assert driven.read("#headline") != "? CHECK"
        await driven.pilot.pause(REPEAT_S)
        await driven.press("n")
        assert driven.read("#headline") == "? CHECK"

    assert not drive(SMALL, script, menu_keys={}).walk.asked


@pytest.mark.parametrize("keys", ["", "o c"], ids=["walk", "check"])
def test_habit_never_joins_unlike_clusters(cluster: Revisited, keys: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(cluster))
        await driven.press(*keys.split())
        await driven.press("enter", "y", "escape")
        assert not driven.walk.asked
        page = Phone(driven).content
        assert all(button.label.endswith("is wrong") for button in page.main_buttons)
        assert page.other_buttons[-1].label == "Same cluster"
        with patch.object(check_screen, "REPEAT_S", 0):
            await driven.press("y", "y")
        await run_requests(driven, cluster)

    cluster.photograph(cluster.visit, zigzag(), TURNED)
    assert cluster.state.fruitlets.is_link_in_doubt
    drive(SMALL, script)
    assert not cluster.state.fruitlets.is_link_in_doubt


@pytest.mark.parametrize(
    "doubt",
    [
        {"ambiguity": Ambiguity.WHICH_CLUSTER},
        {"disagreements": (Disagreement.CONFLICT,)},
        {"outcome": ScanOutcome.UNKNOWN},
    ],
)
def test_button_names_the_doubt_that_it_answers(cluster: Revisited, doubt: dict[str, Any]) -> None:
    cluster.photograph(cluster.visit, later(ring()), TURNED)
    plain = cluster.state.fruitlets
    doubted = replace(plain, **doubt)
    assert format_confirmation(plain, True) != format_confirmation(doubted, True)


@pytest.mark.parametrize(
    "reading", ["8 full_stop 5", "1 2 m m", "0 full_stop 4 i n", "1 0 full_stop 5"]
)
def test_enter_after_digits_confirms_nothing(cluster: Revisited, reading: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(cluster))
        await driven.press(*reading.split(), "enter")
        assert not driven.walk.asked

    cluster.photograph(cluster.visit, later(ring()), TURNED)
    drive(SMALL, script, menu_keys={})


def test_button_that_has_just_changed_confirms_nothing(
    cluster: Revisited, monkeypatch: pytest.MonkeyPatch
) -> None:
    now_s = 0.0
    monkeypatch.setattr(check_screen, "SETTLE_S", REPEAT_S)
    monkeypatch.setattr(check_screen, "monotonic", lambda: now_s)

    async def script(driven: AppDriver) -> None:
        nonlocal now_s
        await driven.send(conclude(cluster))
        await driven.press("y")
        now_s += 5
        cluster.photograph(cluster.visit, later(ring()), replace(TURNED, orbit_deg=35), view=2)
        await driven.send(conclude(cluster))
        await driven.press("y")
        assert not driven.walk.asked
        now_s += 1
        await driven.send(conclude(cluster), live_frame(Guide.NOTHING, TAG))
        await driven.press("y")
        await run_requests(driven, cluster)

    cluster.photograph(cluster.visit, later(ring()), TURNED)
    drive(SMALL, script)
    assert cluster.state.fruitlets.is_confirmed


def test_check_screen_leads_from_an_ambiguous_list_to_the_earlier_one(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(cluster))
        await driven.press("g", "c")
        check_golden("check-link-120x36", driven.text)
        await driven.press("less_than_sign")
        await run_requests(driven, cluster)
        screen = driven.app.screen
        assert isinstance(screen, CheckScreen)
        presenter = PagePresenter(screen)
        for label in "Confirm 4 fruitlets", "None of these is its fruit":
            (button,) = presenter.build_update().content.main_buttons
            assert button.label == label
            driven.app.call_later(presenter.handle_tap, Tap(button.token))
            await driven.settle()
            await run_requests(driven, cluster)
        assert "May 21" in driven.read("TopBar") and not screen.opened.unchecked

    cluster.photograph(cluster.visit, zigzag(), TURNED)
    drive(LARGE, script)


def test_click_hits_its_ring_after_the_font_has_changed(incomplete: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(incomplete))
        with patch("fieldcam.ui.terminal.posix_terminal.read_cell_px", return_value=(13, 26)):
            driven.app.post_message(Resize(driven.app.size, driven.app.size))
            await driven.press("right", "left")
        assert driven.app.screen.query_one("#check-picture", Picture).cell_px == (13, 26)
        await driven.click_ring("#check-picture", "2")
        assert driven.read("#headline") == "? NUMBER 2"

    drive(LARGE, script, Appearance(ImageStyle.SIXEL))


@pytest.mark.parametrize("keys", ["", "o c"], ids=["walk", "check"])
@pytest.mark.parametrize("is_bare", [True, False])
def test_phone_can_undo_a_confirmation(cluster: Revisited, keys: str, is_bare: bool) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(cluster))
        await driven.press(*keys.split())
        phone = Phone(driven)
        await phone.tap(
            *(["Correct", "It is bare", "It is bare"] if is_bare else ["Confirm 6 fruitlets"])
        )
        await run_requests(driven, cluster)
        assert cluster.state.fruitlets.is_confirmed
        await phone.tap(*(["Undo"] if is_bare else ["More", "Undo"]))
        await run_requests(driven, cluster)

    cluster.photograph(cluster.visit, later(ring()), TURNED)
    drive(SMALL, script)
    assert not cluster.state.fruitlets.is_confirmed and cluster.state.fruitlets.present == 6


@pytest.mark.parametrize("keys", ["", "o c"], ids=["walk", "check"])
def test_photo_has_half_of_the_smallest_screen(incomplete: Revisited, keys: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(conclude(incomplete))
        await driven.press(*keys.split())
        assert driven.app.screen.query_one("#check-picture").size.area >= 80 * 24 / 2
        assert "1 9.9 +0.23" in driven.read("#checked") and "not seen" in driven.read("#checked")
        await driven.press("down")
        assert driven.read("#tally") == "9.9 mm"

    drive(SMALL, script)
