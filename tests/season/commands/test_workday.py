"""What is left of the day's blocks, and when it will be done."""

from datetime import datetime, timedelta
from pathlib import Path
from unittest.mock import Mock

import pytest
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.season.commands.workday import count_left_in, estimate_finish
from fieldcam.storage.store.overviews import load_overview
from fieldcam.types.blocks import ClusterTime, VisitTimes

TODAY = FIRST_DAY + timedelta(days=4)
NOON = datetime(2026, 5, 25, 12)


@pytest.mark.parametrize(("measured_on", "left"), [(0, 4), (1, 0), (4, 3)])
def test_another_block_counts_if_it_is_walked_along(
    tmp_path: Path, measured_on: int, left: int
) -> None:
    with small_store(tmp_path / "own") as store, small_store(tmp_path / "other") as other_store:
        own, other = StoredWalk(store), StoredWalk(other_store)
        own.accept(own.visit(), 11)
        other.accept(other.visit(measured_on), 12)
        overview = load_overview(other_store, other.season.block)
        assert count_left_in(overview, own.season, TODAY) == left


@pytest.mark.parametrize(
    ("gaps_s", "minutes"),
    [([None, 30, 30], None), ([None, 20, 3600, 30, 40], 60), ([90] * 30 + [15] * 15, 30)],
    ids=["too few", "a pause", "a faster pace"],
)
def test_finish_follows_the_present_pace(gaps_s: list[float | None], minutes: int | None) -> None:
    times = VisitTimes(tuple(ClusterTime(tag, 7.0, gap_s) for tag, gap_s in enumerate(gaps_s)))
    finish = estimate_finish(Mock(compute_times=lambda: times), 120, NOON)
    assert finish == (minutes and NOON + timedelta(minutes=minutes))
