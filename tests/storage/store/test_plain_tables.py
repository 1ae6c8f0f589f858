"""The researchers' tables hold what the forecast uses, and are rebuilt whenever they are stale."""

from collections.abc import Iterator
from datetime import date
from pathlib import Path
from time import monotonic, sleep
from unittest.mock import patch

import pytest
from support.requests import CONFIRM, apply
from support.walks.grown import DAYS, grown_field
from support.walks.live import PATIENCE_S, make_walk_result, open_walk_harness
from support.walks.stored import (
    FIRST_DAY,
    StoredWalk,
    dump,
    forget_caches,
    raw_pair,
    select,
    small_store,
)

import fieldcam
from fieldcam.season.commands.blocks import import_route
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.storage.journal import events
from fieldcam.storage.journal.events import (
    BlockCreated,
    BlockMerged,
    BlockRenamed,
    Calipered,
    CalipersFinished,
    Counted,
    Kept,
    Sprayed,
    TagAssigned,
    TagCorrected,
    VisitRedated,
)
from fieldcam.storage.store.overviews import load_overview
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.tables import update_tables
from fieldcam.tracking import tracker
from fieldcam.types import PlannedRoute, PlannedStop
from fieldcam.workflows.walk.messages import Done

SIZES = "SELECT date, tag, number, diameter_mm, rate_mm_per_day FROM fruitlets ORDER BY 1, 2, 3"


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(grown_field(tmp_path)) as store:
        update_tables(store)
        yield StoredWalk(store, range(100, 200))


def test_fruitlets_have_the_sizes_and_rates_of_the_forecast(walk: StoredWalk) -> None:
    with fieldcam.open(walk.store.folder.path) as data:
        forecast = data.block().forecast().to_dict()["fruitlets"]
    rows = [row for row in select(walk.store, SIZES) if row[0] == str(DAYS[1])]
    assert len(rows) == len(forecast) == 8
    for (day, tag_id, number, size_mm, rate), used in zip(rows, forecast, strict=True):
        assert (tag_id, str(number)) == (used["tag"], used["fruitlet"])
        assert (size_mm, rate) == pytest.approx(
            (used["sizes_mm"][day], used["rate_mm_per_day"]), abs=1e-3
        )


def test_a_glance_has_fruitlets_only_once_a_person_confirms_it(walk: StoredWalk) -> None:
    before = select(walk.store, SIZES)
    capture = walk.store.save(raw_pair(99), walk.visit(8), tag_expected=21, is_followed=True).key
    walk.read(capture, 21)
    update_tables(walk.store)
    assert select(walk.store, SIZES) == before
    assert select(walk.store, "SELECT count(*), count(number) FROM detections WHERE tag = 21") == [
        (8, 0)
    ]
    apply(OpenVisit(walk.store, walk.visit(8)), CONFIRM)
    update_tables(walk.store)
    assert len(select(walk.store, SIZES)) == len(before) + 5


def test_slow_update_does_not_overwrite_a_newer_one(walk: StoredWalk) -> None:
    before = select(walk.store, SIZES)
    capture = walk.take(walk.visit(8), 21).key
    walk.read(capture, 21)
    overtaken: list[dict[str, list[str]]] = []
    load_season = walk.store.load_season

    def load_and_be_overtaken(block: str) -> StoredSeason:
        season = load_season(block)
        patcher.stop()
        walk.store.append(Kept(capture))
        update_tables(walk.store)
        overtaken.append(dump(walk.store))
        return season

    patcher = patch.object(walk.store, "load_season", load_and_be_overtaken)
    patcher.start()
    update_tables(walk.store)
    assert [dump(walk.store)] == overtaken
    assert len(select(walk.store, SIZES)) == len(before) + 5


def test_only_changed_clusters_are_tracked_again(walk: StoredWalk) -> None:
    walk.store.append(Sprayed(walk.block, FIRST_DAY, "NAA"))
    walk.store.append(Counted(walk.visit(), 12, 0))
    forget_caches()
    with patch.object(tracker, "propose_list", side_effect=tracker.propose_list) as propose:
        update_tables(walk.store)
        forecast_block(walk.season)
    tags = {view.result.tag.id for call in propose.call_args_list for view in call.args[0].views}
    assert propose.called and tags <= {12}
    assert select(walk.store, "SELECT DISTINCT tag FROM corrections WHERE kind = 'Counted'") == [
        (12,)
    ]


@pytest.mark.parametrize(
    "sql", ["DROP TABLE fruitlets", "DROP TABLE lists", "ALTER TABLE captures ADD old"]
)
def test_missing_or_outdated_table_is_rebuilt(walk: StoredWalk, sql: str) -> None:
    before = dump(walk.store)
    walk.store.database.execute(sql)
    update_tables(walk.store)
    assert dump(walk.store) == before


def test_another_version_of_the_tracker_rebuilds_the_tables(walk: StoredWalk) -> None:
    before = dump(walk.store)
    walk.store.database.execute("UPDATE fruitlets SET diameter_mm = 1")
    with patch("fieldcam.storage.store.stamps.get_code_version", return_value="next"):
        update_tables(walk.store)
    assert dump(walk.store) == before


def test_updating_step_by_step_equals_building_at_once(walk: StoredWalk) -> None:
    store, south = walk.store, walk.store.ensure_block(BlockCreated("South"))
    store.save(raw_pair(999), store.ensure_visit(south, FIRST_DAY), tag_expected=31)
    first = next(iter(walk.season.captures))
    for event in (
        TagCorrected(first, 21),
        TagAssigned(walk.block, 12, "tree 9"),
        VisitRedated(walk.visit(4), date(2026, 5, 27)),
        BlockRenamed(walk.block, "Hill"),
        BlockMerged(south, walk.block),
    ):
        update_tables(store)
        store.append(event)
    update_tables(store)
    stepwise = dump(store)
    store.database.execute("DROP TABLE lists")
    update_tables(store)
    assert dump(store) == stepwise
    assert select(store, "SELECT block, count(*) FROM captures GROUP BY block_id") == [("Hill", 5)]


def test_walk_updates_the_tables_after_each_finished_scan(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as walk:
        walk.start()
        walk.shoot(make_walk_result(11))
        walk.after(CONFIRM, Done)
        deadline_s = monotonic() + PATIENCE_S
        while "fruitlets" not in str(
            select(walk.store, "SELECT name FROM sqlite_schema")
        ) or not select(walk.store, SIZES):
            assert monotonic() < deadline_s
            sleep(0.01)
        assert len(select(walk.store, SIZES)) == 5


def test_clusters_that_one_entry_describes_get_their_own_lists(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        sizes = (Calipered(made.visit(), tag, number=1, diameter_mm=tag) for tag in made.tags)
        store.append(*sizes, *(CalipersFinished(made.visit(), tag) for tag in made.tags))
        update_tables(store)
        found = select(store, "SELECT tag, diameter_mm FROM fruitlets ORDER BY tag")
    assert found == [(tag, tag) for tag in made.tags]


def test_route_is_read_without_a_fold_until_its_block_changes(tmp_path: Path) -> None:
    day = date(2026, 5, 20)
    with small_store(tmp_path) as store:
        block_id = store.ensure_block(events.BlockCreated("North"))
        store.ensure_visit(block_id, day)
        store.append(events.TagAssigned(block_id, 8, "1"))
        (block,) = store.load_catalog().blocks
        update_tables(store)
        with patch.object(type(store), "load_season", side_effect=AssertionError):
            assert load_overview(store, block)[:2] == ((8,), (day,))
        store.append(events.TagAssigned(block_id, 9, "1"))
        assert load_overview(store, block)[:2] == ((8, 9), (day,))
        with patch.object(type(store), "load_season", side_effect=AssertionError):
            assert load_overview(store, block)[:2] == ((8, 9), (day,))


def test_overview_counts_the_measured_clusters_that_left_the_route(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        store.append(
            *(Calipered(made.visit(), tag, number=1, diameter_mm=8) for tag in made.tags[:2])
        )
        import_route(store, made.block, PlannedRoute((PlannedStop("A", 400),), ()), True)
        overview = load_overview(store, made.season.block)
    assert (overview.route, overview.clusters) == ((400,), 3)
