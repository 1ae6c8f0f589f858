"""A cluster's lists are computed or read only when they may have changed."""

from pathlib import Path

from support.walks.stored import FIRST_DAY, StoredWalk, small_store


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
