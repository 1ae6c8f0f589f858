"""CONFIRM is answered on the Two days screen, with one answer per missing fruitlet."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from support.factories.tracks import tracked_by_id
from support.screens import LARGE, SMALL, AppDriver, at_both_sizes, drive
from support.walks.stored import StoredWalk, small_store

from fieldcam.tracking.tracks import ClusterVisit, Track
from fieldcam.session.view import WalkView
from fieldcam.store.clusters import ClusterRows
from fieldcam.store.rows.annotations import FruitletMark
from fieldcam.store.rows.fruit import MissingFruitlet
from fieldcam.types import Answer, EntryId, FruitletRef, MarkKind
from fieldcam.types.commands import ExplainMissing, UndoLast
from fieldcam.types.events import Done, Refused
from fieldcam.types.state import WalkState

pytestmark = pytest.mark.integration


@dataclass
class PendingConfirmation:
    """Tag 11 with five fruitlets on the first day, and an undecided capture with three."""

    made: StoredWalk
    visit: EntryId
    earlier: EntryId
    """The result ID."""
    capture: EntryId

    def state(self) -> WalkState:
        view = WalkView(self.made.store, self.visit)
        return replace(
            view.build_state(), tag_id=11, shown=view.get_displayed(11, view.get_route())
        )

    def place(self, fruitlet: int) -> FruitletRef:
        return FruitletRef(self.earlier, fruitlet)


@pytest.fixture
def asked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[PendingConfirmation]:
    monkeypatch.setattr("fieldcam.dataset.comparison.compute_tracks", tracked_by_id)
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        first, second = made.visit(), made.visit(2)
        before = made.take(first, 11).key
        earlier = made.read(before, 11)
        store.append(made.accepted(before))
        capture = made.take(second, 11).key
        made.read(capture, 11, 3)
        yield PendingConfirmation(made, second, earlier, capture)


def chosen(driven: AppDriver) -> str:
    """Return the table line that the cursor is on."""
    return next(line for line in driven.text.splitlines() if line.startswith(" >"))


@at_both_sizes
def test_confirm_opens_two_days_for_undecided_capture(
    asked: PendingConfirmation, size: tuple[int, int]
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(asked.state())
        assert "2 missing." in driven.text
        await driven.press("2")
        assert "undecided   2 left to mark" in driven.text
        assert "12.00" in chosen(driven) and "its spot looks empty" in chosen(driven)
        await driven.press("f", "down", "h")
        await driven.press("up", "up", "h")
        assert "3 is not missing" in driven.text
        await driven.press("escape")
        assert driven.text.startswith(" Walk")

    assert drive(size, script).walk.asked == [
        ExplainMissing(asked.capture, asked.place(3), Answer.FALLEN),
        ExplainMissing(asked.capture, asked.place(4), Answer.HIDDEN),
    ]


def test_fruitlet_without_table_row_can_be_answered(
    asked: PendingConfirmation, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This happens when the earlier capture has no depth for the fruitlet."""

    def without_e(rows: ClusterRows, visits: Sequence[ClusterVisit]) -> tuple[Track, ...]:
        return tracked_by_id(rows, visits)[:3]

    monkeypatch.setattr("fieldcam.dataset.comparison.compute_tracks", without_e)

    async def script(driven: AppDriver) -> None:
        await driven.send(asked.state())
        await driven.press("2")
        assert "A fruitlet not listed here is missing. Press F if it fell or H" in driven.text
        await driven.press("h")

    asked_for = drive(SMALL, script).walk.asked
    assert asked_for == [ExplainMissing(asked.capture, None, Answer.HIDDEN)]


def test_walk_continues_after_the_last_answer(asked: PendingConfirmation) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(asked.state())
        await driven.press("2")
        await driven.send(asked.state())
        assert driven.text.startswith(" Two days")
        await driven.send(Done("Tag 11 accepted."), replace(asked.state(), tag_id=12, shown=None))
        assert driven.text.startswith(" Walk") and "Tag 11 accepted." in driven.text

    drive(SMALL, script)


def test_button_also_opens_two_days(asked: PendingConfirmation) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(asked.state())
        await driven.pilot.click("#do-two_days")
        await driven.settle()
        assert driven.text.startswith(" Two days")

    drive(SMALL, script)


def test_answer_is_shown_and_next_fruitlet_is_selected(asked: PendingConfirmation) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(asked.state())
        await driven.press("2")
        asked.made.store.append(
            MissingFruitlet(asked.visit, 11, asked.earlier, 3, Answer.FALLEN),
            FruitletMark.on_cluster(MarkKind.FALLEN, asked.visit, 11),
        )
        await driven.send(asked.state())
        assert "undecided   1 left to mark" in driven.text
        assert "fallen, marked by hand" in driven.text
        assert "13.00" in chosen(driven) and "missing" in chosen(driven)
        await driven.press("u")
        await driven.send(Refused("It cannot be."))
        assert "It cannot be." in driven.text

    assert drive(SMALL, script).walk.asked == [UndoLast()]


def test_fruitlet_without_depth_is_shown_and_explained(
    asked: PendingConfirmation, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It may be one of the apparently missing fruitlets, but it has no 3D position."""

    def without_c(rows: ClusterRows, visits: Sequence[ClusterVisit]) -> tuple[Track, ...]:
        def there(track: Track) -> Track:
            kept = {
                day: replace(
                    visit,
                    refs=tuple(
                        p for p in visit.refs if p.fruitlet != 2 or p.result == asked.earlier
                    ),
                )
                for day, visit in track.visits.items()
            }
            return replace(track, visits=kept)

        return tuple(map(there, tracked_by_id(rows, visits)))

    monkeypatch.setattr("fieldcam.dataset.comparison.compute_tracks", without_c)

    async def script(driven: AppDriver) -> None:
        await driven.send(asked.state())
        await driven.press("2")
        assert "on 23 May has no depth data and could be any of these" in driven.text
        assert "?" in driven.text.split("mm/day")[0]

    drive(LARGE, script)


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
