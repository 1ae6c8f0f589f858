"""A cluster's lists are computed or read only when they may have changed."""

from pathlib import Path
from unittest.mock import patch

from support.walks.stored import FIRST_DAY, StoredWalk, forget_caches, small_store

from fieldcam.storage.store import seasons
from fieldcam.storage.store.connection import connect_read_only
from fieldcam.storage.store.tables import update_tables


def test_scan_is_listed_again_for_a_result_but_not_for_a_saved_view(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        first, second = (walk.take(walk.visit(), 11, view).key for view in (1, 2))
        walk.read(first, 11)
        lists = walk.season.load_lists(11)
        walk.take(walk.visit(), 11, view=3)
        assert walk.season.load_lists(11) is lists
        walk.read(second, 11)
        assert walk.season.load_lists(11) is not lists


def test_only_the_last_two_lists_of_a_scan_stay_in_memory(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        versions = []
        for view in 1, 2, 3:
            walk.read(walk.take(walk.visit(), 11, view).key, 11)
            versions.append((walk.season, walk.season.load_lists(11)))
        is_cached = [season.load_lists(11) is lists for season, lists in reversed(versions)]
    assert is_cached == [True, True, False]


def test_route_opens_the_database_once(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        for tag_id in walk.tags:
            walk.accept(walk.visit(), tag_id)
        update_tables(store)
        route = walk.season.build_route(FIRST_DAY)
        forget_caches()
        with patch.object(seasons, "connect_read_only", wraps=connect_read_only) as connect:
            assert walk.season.build_route(FIRST_DAY) == route
        assert connect.call_count == 1
