"""Walking a block with calipers and no camera, alone and between visits with photos."""

from collections.abc import Iterator, Sequence
from datetime import timedelta
from pathlib import Path

import numpy as np
import pytest
from support.requests import apply, do
from support.walks.stored import FIRST_DAY, StoredWalk, select, small_store

import fieldcam
from fieldcam.errors import InputError
from fieldcam.growth.report import GrowthReport
from fieldcam.growth.warnings import WarningCode
from fieldcam.season.commands.caliper_sheet import (
    CaliperSheet,
    build_caliper_record,
    load_caliper_sheet,
)
from fieldcam.season.commands.calipers import enter_caliper, finish_calipers
from fieldcam.season.commands.errors import ApprovalRequiredError, CommandRefusedError
from fieldcam.season.commands.navigation import go_to, go_to_next_tree
from fieldcam.season.commands.undo import undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.season.queries.history import load_block_days
from fieldcam.storage.journal.events import BlockCreated, Calipered
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import Answer, Presence, ScanState, SizeSource
from fieldcam.workflows.evaluation.comparison import compare_block
from fieldcam.workflows.walk.setup import WalkSetup

FIRST_MM = (13.0, 12.0, 11.0, 10.0, 9.0)
"""The sizes that `StoredWalk.accept` stores, by fruitlet number."""


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path / "data") as store:
        yield StoredWalk(store)


def open_day(made: StoredWalk, days_later: int) -> OpenVisit:
    return OpenVisit(made.store, made.visit(days_later))


def enter(visit: OpenVisit, values: Sequence[float | Answer], finish: bool = False) -> None:
    for value in values:
        apply(visit, do(enter_caliper, value))
    if finish:
        apply(visit, do(finish_calipers))


def load_sheet(made: StoredWalk, days_later: int) -> CaliperSheet:
    day = FIRST_DAY + timedelta(days=days_later)
    return load_caliper_sheet(made.season, 11, day)


def forecast(made: StoredWalk) -> GrowthReport:
    return forecast_block(made.season).report


def test_first_visit_takes_any_number_of_fruitlets(made: StoredWalk) -> None:
    visit = open_day(made, 0)
    with pytest.raises(CommandRefusedError):
        enter(visit, [], finish=True)
    with pytest.raises(CommandRefusedError):
        enter(visit, [Answer.FALLEN])
    enter(visit, [9.5, 8.0])
    assert visit.now.tag_id == 11
    enter(visit, [], finish=True)
    assert visit.now.tag_id == 12
    assert visit.now.route.stops[0].state is ScanState.MEASURED
    assert load_block_days(made.season)[0].sizes_mm == (8.0, 9.5)


def test_later_visit_moves_on_after_the_last_known_fruitlet(made: StoredWalk) -> None:
    enter(open_day(made, 0), [9.5, 8.0, 7.0], finish=True)
    visit = open_day(made, 4)
    assert [row.last and row.last.diameter_mm for row in load_sheet(made, 4).rows] == [
        9.5,
        8,
        7,
        None,
    ]
    enter(visit, [12.0, Answer.FALLEN])
    with pytest.raises(CommandRefusedError):
        enter(visit, [], finish=True)
    enter(visit, [Answer.HIDDEN])
    assert visit.now.tag_id == 12
    assert [row.number for row in load_sheet(made, 8).rows if row.is_open] == [1, 3]
    assert open_day(made, 8).now.load_list(11).count_before == 2


def test_undo_reopens_the_cluster_at_its_last_fruitlet(made: StoredWalk) -> None:
    enter(open_day(made, 0), [9.5, 8.0], finish=True)
    visit = open_day(made, 4)
    enter(visit, [12.0, 9.0])
    apply(visit, do(undo_last))
    assert visit.now.tag_id == 11 and load_sheet(made, 4).next_row.number == 2
    assert visit.now.route.stops[0].state is ScanState.TODO


@pytest.mark.parametrize("diameter_mm", [1.2, 7.0, 21.0, 95.0])
def test_implausible_size_is_questioned_before_it_is_stored(
    made: StoredWalk, diameter_mm: float
) -> None:
    enter(open_day(made, 0), [9.5, 8.0], finish=True)
    visit = open_day(made, 4)
    with pytest.raises(ApprovalRequiredError):
        enter(visit, [diameter_mm])
    assert load_sheet(made, 4).next_row.number == 1
    apply(visit, do(enter_caliper, diameter_mm), is_approved=True)
    assert load_sheet(made, 4).next_row.number == 2


@pytest.mark.parametrize(
    "values, presence", [((12.0, Answer.FALLEN), "fallen"), ((Answer.FALLEN, 12.0), "sized")]
)
def test_latest_entry_wins_even_after_the_date_is_corrected(
    made: StoredWalk, values: tuple[float | Answer, ...], presence: str
) -> None:
    enter(open_day(made, 0), [9.5], finish=True)
    visit = open_day(made, 4)
    for value in values:
        apply(visit, do(go_to, 11))
        apply(visit, do(enter_caliper, value, 1))
    setup = WalkSetup(made.store)
    setup.block = made.block
    setup.correct_day(visit.now.day, day := FIRST_DAY + timedelta(days=5))
    (record,) = build_caliper_record(made.season).fruitlets
    assert list(record.sightings) == [FIRST_DAY, day]
    assert record.sightings[day].presence == presence


def test_typed_tags_build_a_route_tree_by_tree(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        block = store.ensure_block(BlockCreated("New"))
        visit = OpenVisit(store, store.ensure_visit(block, FIRST_DAY))
        for tags in ((5, 6), (1, 2)):
            for tag_id in tags:
                for typed in (tag_id, 9):  # The first is a tag, and the second a size.
                    apply(visit, do(enter_caliper, typed, None, True))
                apply(visit, do(finish_calipers))
            apply(visit, do(go_to_next_tree))
        assert store.load_season(block).tree_of == {5: "1", 6: "1", 1: "2", 2: "2"}


@pytest.mark.integration
def test_walk_gives_the_same_forecast_as_a_table(made: StoredWalk, tmp_path: Path) -> None:
    rng, lines = np.random.default_rng(0), ["date,cluster,fruit,diameter_mm"]
    sizes = {tag: rng.uniform(8, 11, 6).round(1) for tag in made.tags}
    for days in (0, 4):
        visit = open_day(made, days)
        for tag_id in made.tags:
            grown = (sizes[tag_id] + days * rng.uniform(0, 0.9, 6)).round(1).tolist()
            values: list[float | Answer] = [*grown[:5], Answer.FALLEN if days else grown[5]]
            enter(visit, values, finish=not days)
            day = FIRST_DAY + timedelta(days=days)
            lines += [f"{day},{tag_id},{n},{value}" for n, value in enumerate(values, 1)]
    (table := tmp_path / "table.csv").write_text("\n".join(lines))
    with fieldcam.open(made.store.folder.path) as data:
        stored = data.block("North").forecast().to_dict()
    expected = fieldcam.read_calipers(table).forecast().to_dict()
    for key in ("measured_by", "reference", "persist", "abscise", "fallen", "set_pct_of_initial"):
        assert stored[key] == expected[key]
    assert stored["fallen"] == 4


def test_a_few_sizes_beside_a_photo_do_not_enter_the_forecast(made: StoredWalk) -> None:
    made.store.append(Calipered(made.visit(), 11, number=1, diameter_mm=9.0))
    assert made.season.load_lists(11).by_day == {}


def test_closed_calipers_offer_to_mark_a_fruitlet_as_dropped(made: StoredWalk) -> None:
    enter(open_day(made, 0), [9.0, 8.0], finish=True)
    visit = open_day(made, 4)
    with pytest.raises(ApprovalRequiredError):
        enter(visit, [0.0])
    apply(visit, do(enter_caliper, -0.01), is_approved=True)
    entered = load_sheet(made, 4).rows[0].entered
    assert entered is not None and entered.presence is Presence.FALLEN


@pytest.mark.integration
def test_camera_then_calipers_warns_about_mixed_instruments(made: StoredWalk) -> None:
    for tag_id in made.tags:
        made.accept(made.visit(0), tag_id)
    visit = open_day(made, 4)
    assert [row.last.diameter_mm for row in load_sheet(made, 4).rows if row.last] == [*FIRST_MM]
    for _ in made.tags:
        enter(visit, [16.0, 15.0, 11.2, 10.1, Answer.FALLEN])
    report = forecast(made)
    assert (WarningCode.MIXED_INSTRUMENTS, 4) in [(w.code, w.value) for w in report.warnings]
    assert report.forecast.counts.persist == 8 and report.forecast.counts.fallen == 4


def test_calipers_then_camera_matches_by_size_and_says_so(made: StoredWalk) -> None:
    enter(open_day(made, 0), [7.0, 11.0, 9.0], finish=True)
    made.accept(made.visit(4), 11, fruitlets=3)
    first, later = made.season.load_lists(11).by_day.values()
    assert [each.diameter_mm for each in later.fruitlets] == [9.0, 11.0, 10.0]
    assert all(each.confidence < 0.9 for each in later.fruitlets)
    assert (first.source, first.count(Presence.SIZED)) == (SizeSource.CALIPERS, 3)


@pytest.mark.integration
def test_evaluate_uses_the_entered_sizes_without_a_file(made: StoredWalk) -> None:
    visit = open_day(made, 0)
    for tag_id in made.tags:
        made.accept(visit.id, tag_id)
    with pytest.raises(InputError):
        compare_block(made.season)
    apply(visit, do(go_to, 11))
    for _ in made.tags:
        enter(visit, [size_mm + 0.25 for size_mm in FIRST_MM])
    pairs = compare_block(made.season).sizes
    assert len(pairs) == 20
    assert {pair.calipers - pair.camera for pair in pairs} == {0.25}


def test_sql_tables_give_growth_across_camera_and_calipers(made: StoredWalk) -> None:
    made.accept(made.visit(0), 11)
    enter(open_day(made, 4), [16.0, 15.0, 11.5, 10.25, Answer.FALLEN])
    update_tables(made.store)
    growth = (
        "SELECT 4 * rate_mm_per_day FROM fruitlets WHERE measured_by = 'calipers' ORDER BY number"
    )
    assert select(made.store, growth) == [(3,), (3,), (0.5,), (0.25,)]
    visits = "SELECT clusters, captures, calipered FROM visits ORDER BY date"
    assert select(made.store, visits) == [(1, 1, 0), (1, 0, 1)]
