"""The check of any visit: its photos, its matches with the visit before, and its history."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from support.factories.clusters import later, ring
from support.requests import apply
from support.screens import LARGE, SMALL, AppDriver, check_golden, drive
from support.walks.revisited import TAG, TURNED, Revisited, revisited

from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.events import Calipered, CalipersFinished, PhotoNoted
from fieldcam.types import DetectionRef
from fieldcam.ui.tui.screens.check_screen import CheckScreen
from fieldcam.ui.web.presenter import PagePresenter
from fieldcam.ui.web.protocol import Tap

pytestmark = pytest.mark.integration
SHEET_MM = {1: 6.6, 2: 9.9, 3: 8.8, 4: 7.7, 5: 10.4, 6: 11.3}


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Revisited]:
    with revisited(tmp_path) as made:
        made.photograph(made.visit, later(ring()), TURNED)
        yield made


def add_sheet(cluster: Revisited, day: int) -> None:
    visit = cluster.made.visit(day)
    sizes = [Calipered(visit, TAG, number=key, diameter_mm=mm) for key, mm in SHEET_MM.items()]
    cluster.made.store.append(*sizes, CalipersFinished(visit, TAG))


def get_ref(cluster: Revisited, number: int) -> DetectionRef:
    row = cluster.state.fruitlets.find(number)
    assert row is not None
    return row.refs[0]


async def open_visits(driven: AppDriver, cluster: Revisited) -> None:
    await driven.send(cluster.state)
    await driven.press("o", "c")


async def run_request(driven: AppDriver, cluster: Revisited) -> None:
    (request,) = driven.walk.asked
    driven.walk.asked.clear()
    apply(OpenVisit(cluster.made.store, cluster.visit), request)
    await driven.send(cluster.state)


def test_fruitlet_is_matched_by_clicks_on_both_photos(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await open_visits(driven, cluster)
        await driven.press("down", "equals_sign")
        check_golden("check-match-120x36", driven.text)
        await driven.click_ring("#check-picture", "2")
        await driven.click_ring("#check-earlier", "4")
        assert "number 2" in driven.read("#sentence")
        assert "It is number 4" in driven.read("#check-buttons")
        await driven.press("y")
        await run_request(driven, cluster)

    second = get_ref(cluster, 2)
    drive(LARGE, script)
    assert cluster.state.fruitlets.numbers[second] == 4


def test_fruitlet_that_is_called_new_loses_its_rate(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await open_visits(driven, cluster)
        await driven.press("down", "equals_sign", "n")
        await run_request(driven, cluster)

    first = get_ref(cluster, 1)
    drive(SMALL, script)
    listed = cluster.state.fruitlets
    row = listed.find(listed.numbers[first])
    assert row is not None and row.before is None and row.rate_mm_per_day is None


def test_match_after_calipers_shows_their_numbers_and_sizes(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await open_visits(driven, cluster)
        await driven.press("down", "equals_sign")
        assert "May 23" in driven.read("#sentence")
        for number, size_mm in SHEET_MM.items():
            assert f"{number} {size_mm}" in driven.read("#candidates")
        await driven.press("down", "down", "y")
        await run_request(driven, cluster)

    add_sheet(cluster, 2)
    first = get_ref(cluster, 1)
    drive(SMALL, script)
    row = cluster.state.fruitlets.find(3)
    assert row is not None and first in row.refs
    assert row.last_mm == SHEET_MM[3] and not row.is_uncertain


def test_fruitlet_is_matched_on_the_phone(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        async def tap(token: str) -> None:
            driven.app.call_later(presenter.handle_tap, Tap(token))
            await driven.settle()

        async def press(label: str) -> None:
            content = presenter.build_update().content
            buttons = *content.main_buttons, *content.other_buttons
            await tap(next(button.token for button in buttons if button.label == label))

        await open_visits(driven, cluster)
        assert isinstance(driven.app.screen, CheckScreen)
        presenter = PagePresenter(driven.app.screen)
        await tap(presenter.build_update().content.rows[1].token)
        await press("Match")
        content = presenter.build_update().content
        assert [bool(photo.token) for photo in content.photos] == [True, True]
        await tap(content.rows[3].token)
        await press("It is number 4")
        await run_request(driven, cluster)

    second = get_ref(cluster, 2)
    drive(SMALL, script)
    assert cluster.state.fruitlets.numbers[second] == 4


@pytest.mark.parametrize("step", ["", "down", "down equals_sign"], ids=["list", "row", "match"])
@pytest.mark.parametrize("screen", ["", "o c"], ids=["Walk", "Check"])
def test_caliper_reading_changes_nothing(cluster: Revisited, screen: str, step: str) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(cluster.state)
        await driven.press(*screen.split(), *step.split())
        shown = driven.read("BandPanel"), driven.read("#check-buttons")
        await driven.press(*"11", "full_stop", *"24", "enter")
        assert (driven.read("BandPanel"), driven.read("#check-buttons")) == shown

    assert not drive(SMALL, script, menu_keys={}).walk.asked


def test_brackets_lead_through_the_visits_and_t_shows_the_history(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await open_visits(driven, cluster)
        assert "May 25" in driven.read("TopBar")
        await driven.press("left_square_bracket")
        assert driven.read("#headline") == "○ CALIPERS" and "6.6" in driven.read("#checked")
        await driven.press("left_square_bracket", "left_square_bracket")
        assert "May 21" in driven.read("TopBar") and driven.get_drawn("#check-picture").placed
        await driven.press("t")
        assert "May 23 0 6 9.1" in driven.read("#days") and "A leaf." in driven.text

    add_sheet(cluster, 2)
    cluster.made.store.append(PhotoNoted(cluster.first, "A leaf."))
    assert not drive(SMALL, script).walk.asked


def test_cluster_without_a_visit_takes_no_command(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(cluster.state)
        await driven.press("o", "right", "c", "down", *"yfzt", "number_sign", "left_square_bracket")
        assert driven.title == "Check" and driven.read("#headline") == "○ NO PHOTOS"

    assert not drive(SMALL, script, menu_keys={}).walk.asked
