"""The Route screen, with each cluster's state and the open questions."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.clusters import Pose, later, ring
from support.factories.states import AIM
from support.requests import WALK_ON, apply, do
from support.screens import LARGE, SMALL, AppDriver, check_golden, drive
from support.walks.revisited import LEAF, TAG, revisited, without

from fieldcam.season.commands.counts import enter_count
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import ScanState, Stop
from fieldcam.ui.tui.screens.route_screen import SYMBOLS

pytestmark = pytest.mark.integration


def test_ten_trees_of_seven_clusters_fit_on_screen() -> None:
    states = list(ScanState)
    stops = tuple(Stop(500 + n, str(n // 7 + 1), states[n % len(states)]) for n in range(70))

    async def script(driven: AppDriver) -> None:
        await driven.send(replace(AIM, route=replace(AIM.route, stops=stops), tag_id=500))
        await driven.press("o")
        text = driven.text
        assert all(f"{SYMBOLS[each.state][0]} {each.tag_id}" in text for each in stops)

    drive(SMALL, script)


def test_long_route_stays_where_it_was_scrolled_when_a_cluster_changes() -> None:
    def at_state(state: ScanState):
        stops = tuple(Stop(100 + n, str(n // 3 + 1), state) for n in range(180))
        return replace(AIM, route=replace(AIM.route, stops=stops), tag_id=100)

    async def script(driven: AppDriver) -> None:
        await driven.send(at_state(ScanState.TODO))
        await driven.press("o", *["pagedown"] * 3, "up", "up")
        before = re.findall(r"○ (\d{3})", driven.read("#trees"))
        await driven.send(at_state(ScanState.MEASURED))
        assert "100" not in before and len(before) > 9
        assert re.findall(r"✓ (\d{3})", driven.read("#trees")) == before

    drive(SMALL, script)


@pytest.mark.parametrize(("tag_id", "below"), [(12, 22), (None, 21)])
def test_enter_goes_to_the_selected_cluster(tag_id: int | None, below: int) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(replace(AIM, tag_id=tag_id))
        await driven.press("o", "down", "enter")
        assert driven.title == "Walk"

    assert drive(SMALL, script).walk.asked == [do(go_to, below)]


def test_question_that_was_walked_past_is_settled_later(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(replace(state, tag_id=12))
        await driven.press("o", "left")
        check_golden("route-120x36", driven.text)
        assert "? 11" in driven.read("#trees") and "1 list to check" in driven.read("#sentence")
        await driven.press("c")
        assert driven.title == "Check" and driven.read("#headline") == "? CHECK"
        await driven.press("y")
        apply(OpenVisit(cluster.made.store, cluster.visit), driven.walk.asked.pop())
        await driven.send(cluster.state)
        await driven.press("escape")
        assert "✓ 11" in driven.read("#trees") and "check" not in driven.read("#sentence")

    with revisited(tmp_path) as cluster:
        cluster.photograph(cluster.visit, without(later(ring())), LEAF)
        apply(OpenVisit(cluster.made.store, cluster.visit), WALK_ON)
        state = cluster.state
        assert state.shown is not None
        drive(LARGE, script)


def test_a_marked_cluster_is_counted_on_the_walk_or_in_the_check(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(cluster.state)
        await driven.press("number_sign", "6", "enter", "o")
        assert "11#" in driven.read("#trees")
        await driven.press("c")
        assert "# to count" in driven.text
        await driven.press("number_sign", "minus", "enter", "backspace", "5", "enter")
        apply(visit, driven.walk.asked[-1])
        await driven.send(cluster.state)
        assert "5 counted" in driven.text
        await driven.press("escape")
        assert "11#" not in driven.read("#trees")

    with revisited(tmp_path) as cluster:
        cluster.photograph(cluster.visit, later(ring()), Pose())
        visit = OpenVisit(cluster.made.store, cluster.visit)
        apply(visit, do(go_to, TAG))
        asked = drive(SMALL, script).walk.asked
        assert asked == [do(enter_count, TAG, visit.now.day, each) for each in (6, 5)]
