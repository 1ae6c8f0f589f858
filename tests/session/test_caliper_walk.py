"""Walking a block with calipers and no camera, alone and between visits with photos."""

from collections.abc import Iterator, Sequence
from contextlib import closing
from datetime import timedelta
from pathlib import Path

import numpy as np
import pytest
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

import fieldcam
from fieldcam.dataset.block_report import forecast_stored_block
from fieldcam.dataset.history import load_block_days
from fieldcam.dataset.numbers import update_fruitlet_numbers
from fieldcam.errors import InputError
from fieldcam.evaluation.blocks import evaluate_block
from fieldcam.growth.report import GrowthReport
from fieldcam.growth.warnings import WarningCode
from fieldcam.session.actions.dispatch import apply_command
from fieldcam.session.caliper_sheet import CaliperSheet, load_caliper_record, load_caliper_sheet
from fieldcam.session.errors import CommandRefusedError, ConfirmationRequiredError
from fieldcam.session.setup import WalkSetup
from fieldcam.session.view import WalkView
from fieldcam.store.clusters import load_cluster_rows, load_tracks
from fieldcam.store.queries.blocks import get_tree_by_tag, list_blocks
from fieldcam.store.read_only import open_read_only
from fieldcam.store.rows.fruit import CaliperSize
from fieldcam.store.rows.orchard import Block, Spray
from fieldcam.types import Answer, ClusterState, Presence, SizeSource
from fieldcam.types import commands as c

FIRST_MM = (13.0, 12.0, 11.0, 10.0, 9.0)
"""The sizes that `StoredWalk.accept` stores, by fruitlet number."""


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path / "data") as store:
        yield StoredWalk(store)


def open_day(made: StoredWalk, days_later: int) -> WalkView:
    return WalkView(made.store, made.visit(days_later))


def enter(view: WalkView, values: Sequence[float | Answer], finish: bool = False) -> None:
    for value in values:
        apply_command(view, c.EnterCaliper(value))
    if finish:
        apply_command(view, c.FinishCalipers())


def load_sheet(made: StoredWalk, days_later: int) -> CaliperSheet:
    day = FIRST_DAY + timedelta(days=days_later)
    return load_caliper_sheet(made.store.database, made.block, 11, day)


def forecast(made: StoredWalk) -> GrowthReport:
    with closing(open_read_only(made.store.folder.path)) as store:
        report = forecast_stored_block(store, made.block, (None, None), None, None).report
    assert isinstance(report, GrowthReport)
    return report


def test_first_visit_takes_any_number_of_fruitlets(made: StoredWalk) -> None:
    view = open_day(made, 0)
    with pytest.raises(CommandRefusedError):
        enter(view, [], finish=True)
    with pytest.raises(CommandRefusedError):
        enter(view, [Answer.FALLEN])
    enter(view, [9.5, 8.0])
    assert view.get_current_tag() == 11
    enter(view, [], finish=True)
    assert view.get_current_tag() == 12
    assert view.get_route().stops[0].state is ClusterState.ACCEPTED
    assert load_block_days(made.store.database, made.block)[0].sizes_mm == (8.0, 9.5)


def test_later_visit_moves_on_after_the_last_known_fruitlet(made: StoredWalk) -> None:
    enter(open_day(made, 0), [9.5, 8.0, 7.0], finish=True)
    view = open_day(made, 4)
    assert [row.last and row.last.diameter_mm for row in load_sheet(made, 4).rows] == [
        9.5,
        8,
        7,
        None,
    ]
    enter(view, [12.0, Answer.FALLEN])
    with pytest.raises(CommandRefusedError):
        enter(view, [], finish=True)
    enter(view, [Answer.HIDDEN])
    assert view.get_current_tag() == 12
    assert [row.number for row in load_sheet(made, 8).rows if row.is_open] == [1, 3]
    assert open_day(made, 8).get_list(11).count_before == 2


def test_undo_reopens_the_cluster_at_its_last_fruitlet(made: StoredWalk) -> None:
    enter(open_day(made, 0), [9.5, 8.0], finish=True)
    view = open_day(made, 4)
    enter(view, [12.0, 9.0])
    apply_command(view, c.UndoLast())
    assert view.get_current_tag() == 11 and load_sheet(made, 4).next_row.number == 2
    assert view.get_route().stops[0].state is ClusterState.TODO


@pytest.mark.parametrize("diameter_mm", [1.2, 7.0, 21.0, 95.0])
def test_implausible_size_is_questioned_before_it_is_stored(
    made: StoredWalk, diameter_mm: float
) -> None:
    enter(open_day(made, 0), [9.5, 8.0], finish=True)
    view = open_day(made, 4)
    with pytest.raises(ConfirmationRequiredError):
        enter(view, [diameter_mm])
    assert load_sheet(made, 4).next_row.number == 1
    apply_command(view, c.EnterCaliper(diameter_mm), confirmed=True)
    assert load_sheet(made, 4).next_row.number == 2


@pytest.mark.parametrize(
    "values, presence", [((12.0, Answer.FALLEN), "fallen"), ((Answer.FALLEN, 12.0), "sized")]
)
def test_latest_entry_wins_even_after_the_date_is_corrected(
    made: StoredWalk, values: tuple[float | Answer, ...], presence: str
) -> None:
    enter(open_day(made, 0), [9.5], finish=True)
    view = open_day(made, 4)
    for value in values:
        apply_command(view, c.GoTo(11))
        apply_command(view, c.EnterCaliper(value, 1))
    setup = WalkSetup(made.store)
    setup.block = made.block
    setup.correct_day(view.visit, day := FIRST_DAY + timedelta(days=5))
    (record,) = load_caliper_record(made.store.database, made.block).fruitlets
    assert list(record.sightings) == [FIRST_DAY, day]
    assert record.sightings[day].presence == presence


def test_typed_tags_build_a_route_tree_by_tree(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        block = store.ensure_block(Block("New"))
        view = WalkView(store, store.ensure_visit(block, FIRST_DAY))
        for tags in ((5, 6), (1, 2)):
            for tag_id in tags:
                for typed in (tag_id, 9):  # The first is a tag, and the second a size.
                    apply_command(view, c.EnterCaliper(typed, may_be_tag=True))
                apply_command(view, c.FinishCalipers())
            apply_command(view, c.NextTree())
        assert get_tree_by_tag(store.database, block) == {5: "1", 6: "1", 1: "2", 2: "2"}


def test_walk_gives_the_same_forecast_as_a_table(made: StoredWalk, tmp_path: Path) -> None:
    rng, lines = np.random.default_rng(0), ["date,cluster,fruit,diameter_mm"]
    sizes = {tag: rng.uniform(8, 11, 6).round(1) for tag in made.tags}
    for days in (0, 4):
        view = open_day(made, days)
        for tag_id in made.tags:
            grown = (sizes[tag_id] + days * rng.uniform(0, 0.9, 6)).round(1).tolist()
            values: list[float | Answer] = [*grown[:5], Answer.FALLEN if days else grown[5]]
            enter(view, values, finish=not days)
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
    made.store.append(CaliperSize(made.block, 11, FIRST_DAY, "1", 9.0))
    assert load_cluster_rows(made.store.database, made.block, 11).calipers == ()


def test_closed_calipers_offer_to_mark_a_fruitlet_as_dropped(made: StoredWalk) -> None:
    enter(open_day(made, 0), [9.0, 8.0], finish=True)
    view = open_day(made, 4)
    with pytest.raises(ConfirmationRequiredError):
        enter(view, [0.0])
    apply_command(view, c.EnterCaliper(-0.01), confirmed=True)
    entered = load_sheet(made, 4).rows[0].entered
    assert entered is not None and entered.presence is Presence.FALLEN


def test_sql_views_give_growth_across_camera_and_calipers(made: StoredWalk) -> None:
    made.accept(made.visit(0), 11)
    enter(open_day(made, 4), [16.0, 15.0, 11.5, 10.25, Answer.FALLEN])
    update_fruitlet_numbers(made.store)
    growth = """
        SELECT b.diameter_mm - a.diameter_mm FROM measurements a JOIN measurements b
        USING (block_id, tag, fruitlet) WHERE a.date < b.date AND b.measured_by = 'calipers'
        ORDER BY fruitlet
    """
    assert made.store.database.execute(growth).fetchall() == [(3,), (3,), (0.5,), (0.25,)]
    visits = "SELECT clusters, captures, calipered FROM visits ORDER BY date"
    assert made.store.database.execute(visits).fetchall() == [(1, 1, 0), (1, 0, 1)]


def test_tracked_numbers_are_unknown_instead_of_out_of_date(made: StoredWalk) -> None:
    def count() -> list[tuple[int, int]]:
        sql = "SELECT count(*), count(fruitlet) FROM measurements"
        return made.store.database.execute(sql).fetchall()

    made.accept(made.visit(0), 11)
    update_fruitlet_numbers(made.store)
    made.store.append(Spray(made.block, FIRST_DAY, "NAA"))
    assert count() == [(5, 5)]
    made.accept(made.visit(4), 11)
    assert count() == [(10, 0)]
    update_fruitlet_numbers(made.store)
    assert count() == [(10, 10)]


def test_camera_then_calipers_warns_about_mixed_instruments(made: StoredWalk) -> None:
    for tag_id in made.tags:
        made.accept(made.visit(0), tag_id)
    view = open_day(made, 4)
    assert [row.last.diameter_mm for row in load_sheet(made, 4).rows if row.last] == [*FIRST_MM]
    for _ in made.tags:
        enter(view, [16.0, 15.0, 11.2, 10.1, Answer.FALLEN])
    report = forecast(made)
    assert (WarningCode.MIXED_INSTRUMENTS, 4) in [(w.code, w.value) for w in report.warnings]
    assert report.forecast.counts.persist == 8 and report.forecast.counts.fallen == 4


def test_calipers_then_camera_matches_by_size_and_says_so(made: StoredWalk) -> None:
    enter(open_day(made, 0), [7.0, 11.0, 9.0], finish=True)
    made.accept(made.visit(4), 11, fruitlets=3)
    database = made.store.database
    tracks = load_tracks(database, load_cluster_rows(database, made.block, 11))
    first, later = zip(*(track.visits.values() for track in tracks), strict=True)
    assert [each.sighting.diameter_mm for each in later] == [9.0, 11.0, 10.0]
    assert all(each.sighting.confidence < 0.9 for each in later)
    assert {each.source for each in first} == {SizeSource.CALIPERS}
    assert {each.sighting.presence for each in first} == {Presence.SIZED}


def test_evaluate_uses_the_entered_sizes_without_a_file(made: StoredWalk) -> None:
    view = open_day(made, 0)
    for tag_id in made.tags:
        made.accept(view.visit, tag_id)
    (block,) = list_blocks(made.store.database)
    with closing(open_read_only(made.store.folder.path)) as store, pytest.raises(InputError):
        evaluate_block(store, block)
    apply_command(view, c.GoTo(11))
    for _ in made.tags:
        enter(view, [size_mm + 0.25 for size_mm in FIRST_MM])
    with closing(open_read_only(made.store.folder.path)) as store:
        pairs = evaluate_block(store, block).result_sets[0].pairs
    assert len(pairs) == 20
    assert {
        each.calipers_mm - each.camera_mm for each in pairs if each.calipers_mm and each.camera_mm
    } == {0.25}
