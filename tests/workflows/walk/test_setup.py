"""Every Setup change is stored as an event and restored at the next start."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import UTC, date, datetime, timedelta, timezone
from pathlib import Path

import pytest
from support.walks.stored import FIRST_DAY, small_store

from fieldcam.errors import InputError, StorageFullError
from fieldcam.formats.spreadsheets.routes import read_route
from fieldcam.season.commands.errors import SetupApprovalError
from fieldcam.season.commands.questions import DateChange
from fieldcam.season.commands.visit import VisitReader
from fieldcam.storage.journal.entries import Moment
from fieldcam.storage.store.store import Store
from fieldcam.types import Setting
from fieldcam.workflows.walk.setup import WalkSetup, to_visit_date

BLOOM, TARGET = Setting.BLOOM_CLUSTERS_PER_TREE, Setting.TARGET_FRUIT_PER_TREE


class DatedSetup:
    """A Setup fixture whose current date can be changed."""

    def __init__(self, store: Store) -> None:
        self.store, self.day = store, FIRST_DAY
        self.setup = WalkSetup(store, lambda: self.day)

    def reload(self) -> WalkSetup:
        """Return the Setup as the app would load it at its next start."""
        self.store.operator = ""
        self.setup = WalkSetup(self.store, lambda: self.day)
        self.setup.resume()
        return self.setup


@pytest.fixture
def dated(tmp_path: Path) -> Iterator[DatedSetup]:
    with small_store(tmp_path) as store:
        yield DatedSetup(store)


@pytest.fixture
def north(dated: DatedSetup) -> WalkSetup:
    dated.setup.create_block("North", "Home", "Gala", 2026)
    return dated.setup


def test_initial_setup_is_empty(dated: DatedSetup) -> None:
    setup = dated.reload()
    state = setup.get_state()
    assert (setup.block, setup.visit, setup.operator, state.block) == (None, None, None, None)
    with pytest.raises(InputError, match="Choose or create a block first"):
        setup.set_trees(3)
    with pytest.raises(InputError, match="Choose or create a block first"):
        setup.undo()


def test_setup_resumes_with_operator_block_and_visit(dated: DatedSetup) -> None:
    dated.setup.sign_in("Ana")
    dated.setup.sign_in("Bo")
    dated.setup.sign_in("Ana")
    dated.setup.create_block("South")
    dated.setup.open_visit(FIRST_DAY)
    dated.setup.create_block("North")
    dated.setup.open_visit(FIRST_DAY)
    dated.setup.choose_block("South")
    dated.setup.open_visit(FIRST_DAY)
    visit = dated.setup.visit
    setup = dated.reload()
    state = setup.get_state()
    assert state.block is not None
    assert (state.operator, state.block.name, setup.visit) == ("Ana", "South", visit)
    assert (state.operators, state.blocks) == (("Ana", "Bo"), ("North", "South"))
    assert dated.store.operator == "Ana"


@pytest.mark.parametrize("imported", [True, False])
def test_unwalked_block_is_remembered(dated: DatedSetup, north: WalkSetup, imported: bool) -> None:
    assert north.block is not None
    if imported:
        dated.store.ensure_visit(north.block, FIRST_DAY)
        dated.day += timedelta(days=3)
    setup = dated.reload()
    assert setup.block == north.block and setup.visit is not None


def test_full_disk_does_not_prevent_start(
    dated: DatedSetup, north: WalkSetup, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(*_: object, **__: object) -> None:
        raise StorageFullError("No room is left.")

    north.sign_in("Ana")
    north.open_visit(FIRST_DAY)
    with monkeypatch.context() as patch:
        patch.setattr(dated.store, "append", full)
        setup = dated.reload()
        assert (setup.operator, setup.visit) == ("Ana", north.visit)
        dated.day += timedelta(days=1)
        setup = dated.reload()
        assert (setup.block, setup.visit) == (north.block, None)


def test_next_day_starts_a_new_visit(dated: DatedSetup, north: WalkSetup) -> None:
    north.open_visit(FIRST_DAY)
    dated.day += timedelta(days=3)
    setup = dated.reload()
    assert [str(each.day) for each in setup.get_state().visits] == ["2026-05-21", "2026-05-24"]
    assert setup.visit != north.visit


def test_date_before_last_visit_needs_confirmation(dated: DatedSetup, north: WalkSetup) -> None:
    north.open_visit(FIRST_DAY)
    dated.day -= timedelta(days=14)
    setup = dated.reload()
    assert (setup.block, setup.visit) == (north.block, None)
    warning = setup.get_clock_warning()
    assert warning is not None
    assert warning.startswith(
        "The computer's date is 07 May 2026, but the last visit was on 21 May 2026."
    )
    setup.open_visit(dated.day)
    assert setup.get_clock_warning() is None and dated.reload().visit is not None


def test_stopped_clock_does_not_reopen_an_earlier_visit(
    dated: DatedSetup, north: WalkSetup
) -> None:
    north.open_visit(FIRST_DAY)
    north.open_visit(FIRST_DAY + timedelta(days=4))  # The operator typed this date.
    setup = dated.reload()
    assert setup.visit is None
    assert setup.get_clock_warning() is not None


@pytest.mark.parametrize("day", [date(2000, 1, 1), date(1970, 1, 1), date(2026, 4, 30)])
def test_date_before_release_needs_confirmation(
    dated: DatedSetup, north: WalkSetup, day: date
) -> None:
    """This applies at every start, because a dead clock battery resets the date."""
    dated.day = day
    for _ in range(2):
        setup = dated.reload()
        warning = setup.get_clock_warning()
        assert setup.visit is None and warning is not None
        assert warning.startswith(
            f"The computer's date is {day:%d %b %Y}, which is before this version"
        )
        setup.open_visit(day)


def test_block_of_another_season_needs_confirmation(dated: DatedSetup, north: WalkSetup) -> None:
    north.open_visit(FIRST_DAY)
    dated.day += timedelta(days=150)
    assert dated.reload().visit is not None
    dated.day += timedelta(days=200)
    setup = dated.reload()
    assert setup.visit is None and setup.get_clock_warning() is None
    question = setup.get_season_warning()
    assert question is not None and question.startswith("Block North was last walked on 18 Oct")


def test_date_may_advance_during_visit(dated: DatedSetup, north: WalkSetup) -> None:
    north.open_visit(FIRST_DAY)
    assert north.check_date() is None
    dated.day += timedelta(days=4)
    assert north.check_date() == DateChange(FIRST_DAY, FIRST_DAY + timedelta(days=4))
    north.keep_day()
    assert north.check_date() is None
    dated.day += timedelta(days=1)
    assert north.check_date() is not None
    dated.day = FIRST_DAY
    assert north.check_date() is None, "the clock was put right"


def test_overridden_clock_warning_is_not_repeated(dated: DatedSetup, north: WalkSetup) -> None:
    dated.day = date(2000, 1, 1)
    north.open_visit(FIRST_DAY)
    assert north.check_date() is None


@pytest.mark.parametrize(
    ("hour", "minute", "expected"),
    [(23, 30, FIRST_DAY), (3, 59, FIRST_DAY), (4, 0, FIRST_DAY + timedelta(days=1))],
)
def test_a_walk_past_midnight_stays_one_visit(hour: int, minute: int, expected: date) -> None:
    day = FIRST_DAY if hour == 23 else FIRST_DAY + timedelta(days=1)
    local = datetime(day.year, day.month, day.day, hour, minute, tzinfo=UTC)
    assert (
        to_visit_date(Moment(local.replace(tzinfo=timezone(timedelta(hours=2))), "boot", 0))
        == expected
    )


def test_trees_numbers_and_sprays_are_stored(dated: DatedSetup, north: WalkSetup) -> None:
    north.set_trees(3)
    trees = north.get_state().trees
    north.set_setting(BLOOM, 120)
    north.set_setting(BLOOM, 95, trees[1].label)
    north.set_setting(TARGET, 40)
    north.add_spray(FIRST_DAY, "Brevis", "2.2 kg/ha")
    north.add_spray(FIRST_DAY, "Mistake", "")
    north.remove_spray(north.get_state().sprays[1])
    state = north.get_state()
    assert [(t.label, t.bloom_clusters) for t in state.trees] == [("1", 120), ("2", 95), ("3", 120)]
    assert (state.get_setting(BLOOM), state.get_setting(TARGET)) == (120, 40)
    assert [(s.product, s.rate) for s in state.sprays] == [("Brevis", "2.2 kg/ha")]
    with pytest.raises(InputError, match="The block already has 3 trees"):
        north.set_trees(2)


@pytest.mark.parametrize(
    ("setting", "too_low", "usual", "too_high"),
    [
        (Setting.TAG_SIZE_MM, 5, 27.95, 180),
        (Setting.TRUNK_GIRTH_MM, 38, 126, 1260),
        (BLOOM, 7, 70, 7000),
        (TARGET, 6, 100, 1000),
        (Setting.TARGET_FRUIT_PER_CM2, 0.6, 6, 25),
    ],
)
def test_implausible_numbers_need_confirmation(
    north: WalkSetup, setting: Setting, too_low: float, usual: float, too_high: float
) -> None:
    for value in (too_low, too_high):
        north.set_setting(setting, usual)
        with pytest.raises(SetupApprovalError) as pending:
            north.set_setting(setting, value)
        assert north.get_state().get_setting(setting) == usual
        pending.value.apply()
        assert north.get_state().get_setting(setting) == value


def route_file(folder: Path, text: str = "tree,tag\nA,5\nA,3\nB,8\n") -> Path:
    path = folder / "route.csv"
    path.write_text(text)
    return path


def test_route_import_is_a_single_change(
    dated: DatedSetup, north: WalkSetup, tmp_path: Path
) -> None:
    assert north.plan_route(read_route(route_file(tmp_path))) == "The route has 3 tags in 2 trees."
    north.open_visit(FIRST_DAY)
    assert north.visit is not None
    route = VisitReader(dated.store, north.visit).now.route
    assert [(s.tree, s.tag_id) for s in route.stops] == [("A", 5), ("A", 3), ("B", 8)]
    assert route.planned
    assert "the route" in north.undo()
    state = north.get_state()
    assert (state.trees, state.planned) == ((), False)
    assert VisitReader(dated.store, north.visit).now.route.stops == ()
    with pytest.raises(InputError, match="nothing to undo"):
        north.undo()


CHANGES: dict[str, Callable[[WalkSetup], object]] = {
    "the block details": lambda setup: setup.correct_block("Away", "Fuji", 2025),
    "the trees": lambda setup: setup.set_trees(4),
    "the setting": lambda setup: setup.set_setting(TARGET, 40),
    "the setting that was emptied": lambda setup: setup.set_setting(BLOOM, None),
    "the spray": lambda setup: setup.add_spray(FIRST_DAY, "Brevis", ""),
    "the visit date": lambda setup: setup.correct_day(
        setup.get_state().visits[0].day, date(2026, 6, 1)
    ),
}


@pytest.mark.parametrize("name", CHANGES)
def test_every_change_can_be_undone(north: WalkSetup, name: str) -> None:
    north.open_visit(FIRST_DAY)
    north.set_setting(BLOOM, 120)
    before = snapshot_setup(north)
    CHANGES[name](north)
    assert snapshot_setup(north) != before
    assert north.undo() == f"Undone: {name.removesuffix(' that was emptied')}."
    assert snapshot_setup(north) == before


def snapshot_setup(setup: WalkSetup) -> object:
    state = setup.get_state()
    return replace(state, free_bytes=0, visits=()), [each.day for each in state.visits]


def test_undoing_stays_in_its_block(dated: DatedSetup, north: WalkSetup) -> None:
    north.set_trees(2)
    north.create_block("South")
    with pytest.raises(InputError, match="nothing to undo"):
        north.undo()
    north.choose_block("North")
    assert north.undo() == "Undone: the trees."


def test_block_names_are_unique(north: WalkSetup) -> None:
    with pytest.raises(InputError, match="Block North already exists"):
        north.create_block("North")
    with pytest.raises(InputError, match="There is no block named East"):
        north.choose_block("East")
