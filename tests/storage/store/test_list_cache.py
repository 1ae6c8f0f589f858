"""A cluster's lists are computed or read only when they may have changed."""

import gc
from pathlib import Path
from weakref import ref

from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.storage.journal import fold
from fieldcam.storage.store.store import open_read_only


def test_scan_is_listed_again_for_a_result_but_not_for_a_saved_view(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        first, second = (walk.take(walk.visit(), 11, view).key for view in (1, 2))
        walk.read(first, 11)
        listed = walk.season.load_lists(11).stored[FIRST_DAY]
        walk.take(walk.visit(), 11, view=3)
        assert walk.season.load_lists(11).stored[FIRST_DAY] is listed
        walk.read(second, 11)
        assert walk.season.load_lists(11).stored[FIRST_DAY] is not listed


def test_only_the_last_two_lists_of_a_scan_stay_in_memory(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        versions = []
        for view in 1, 2, 3:
            walk.read(walk.take(walk.visit(), 11, view).key, 11)
            versions.append((walk.season, walk.season.load_lists(11)))
        is_cached = [season.load_lists(11) is lists for season, lists in reversed(versions)]
    assert is_cached == [True, True, False]


def test_cached_lists_do_not_keep_a_closed_seasons_entries(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        walk.read(walk.take(walk.visit(), 11, view=1).key, 11)
        block = walk.season.block.id
    with open_read_only(tmp_path) as reader:
        season = reader.load_season(block)
        listed = season.load_lists(11).stored[FIRST_DAY]
        cluster = ref(season.clusters[11])
    del season, reader
    vars(fold)["_fold_cluster"].cache_clear()  # Other blocks push a cluster out of that cache.
    gc.collect()
    assert cluster() is None
    with open_read_only(tmp_path) as reader:
        assert reader.load_season(block).load_lists(11).stored[FIRST_DAY] is listed
