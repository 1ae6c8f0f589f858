"""Missing fruitlets are marked on the Two days screen, with one answer for each."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.clusters import later, ring
from support.screens import SMALL, AppDriver, at_both_sizes, drive
from support.walks.revisited import GONE, LEAF, TAG, Revisited, revisited, without
from support.walks.stored import StoredWalk, small_store

from fieldcam.session.view import WalkView
from fieldcam.store.rows.fruit import MissingFruitlet
from fieldcam.tui.screens.two_days_screen import QUESTION
from fieldcam.types import Answer
from fieldcam.types.commands import MarkMissing, UndoMatch
from fieldcam.types.scans import NextStep

pytestmark = pytest.mark.integration


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Revisited]:
    """A cluster whose fruitlet 3 is behind a leaf in the only view of its open scan."""
    with revisited(tmp_path) as found:
        found.photograph(found.visit, without(later(ring())), LEAF)
        yield found


def chosen(driven: AppDriver) -> str:
    """Return the table line that the cursor is on."""
    return next(line for line in driven.text.splitlines() if line.startswith(" >"))


@at_both_sizes
def test_two_days_selects_the_missing_fruitlet(cluster: Revisited, size: tuple[int, int]) -> None:
    state = cluster.state
    assert state.shown is not None

    async def script(driven: AppDriver) -> None:
        await driven.send(
            replace(state, fruitlets=replace(state.fruitlets, next_step=NextStep.CONFIRM))
        )
        await driven.pilot.click("#do-two_days")
        await driven.settle()
        assert "8.00" in chosen(driven) and QUESTION in driven.text
        await driven.press("f", "h", "up", "h")
        assert "2 is not missing" in driven.text
        await driven.press("escape")
        assert driven.text.startswith(" Walk")

    asked = drive(size, script).walk.asked
    assert asked == [MarkMissing(answer, 3, state.shown.id) for answer in Answer]


def test_answer_is_shown_and_can_be_undone(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(cluster.state)
        await driven.press("2")
        answer = MissingFruitlet(cluster.visit, TAG, cluster.first, GONE, Answer.FALLEN)
        cluster.made.store.append(answer)
        await driven.send(cluster.state)
        assert "fallen, marked by hand" in driven.text and QUESTION not in driven.text
        await driven.press("u")

    assert drive(SMALL, script).walk.asked == [UndoMatch(TAG)]


def test_states_tell_whether_records_were_stored(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        view = WalkView(store, made.visit())
        first, second = view.build_state(), view.build_state()
        made.visit(2)
        assert second.has_same_records(first)
        assert not view.build_state().has_same_records(second)
        unknown = replace(first, records_version=None)
        assert not unknown.has_same_records(unknown)
