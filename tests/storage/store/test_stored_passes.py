"""A phone's pass as one stored result."""

import gzip
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from support.phone_loops import DIAMETERS_MM, LOOP, analyze, film
from support.requests import apply, on
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.errors import InvalidResultError
from fieldcam.season.commands.checks import remove
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import group_by_analysis
from fieldcam.types import TAG_SIZE_MM, Setting
from fieldcam.types.pass_results import PassResult
from fieldcam.types.serialization import dump_json, parse_result
from fieldcam.workflows.reprocessing.backlog import list_backlog

OLD = Path(__file__).parents[2] / "samples/formats/loop-of-0.6.0.jsonl.gz"
OLD_SIZES_MM = [8.19, 8.26, 8.39, 11.19]
TAG_ID = 8


@pytest.fixture(scope="module")
def whole() -> PassResult:
    return analyze(film())


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def list_sizes_mm(walk: StoredWalk) -> list[float]:
    listed = walk.season.load_list(TAG_ID, FIRST_DAY)
    return sorted(each.diameter_mm or 0 for each in listed.fruitlets)


@pytest.mark.integration
def test_one_result_serves_all_views_of_its_pass(walk: StoredWalk, whole: PassResult) -> None:
    keys = walk.add_phone_pass(TAG_ID)
    assert len(group_by_analysis(each for _, each in list_backlog(walk.store))) == 1
    walk.store.save_result(keys[3], parse_result(dump_json(whole)), 1.0)
    results = [each.result for each in walk.season.captures.values() if each.result]
    assert [each.pass_view for each in results] == list(range(12))
    assert len({each.file for each in results}) == 1
    assert list_sizes_mm(walk) == pytest.approx(DIAMETERS_MM, rel=0.005)
    rows = walk.season.load_list(TAG_ID, FIRST_DAY).fruitlets
    assert {each.sd_mm for each in rows} == {each.sd_mm for each in whole.fruit}


@pytest.mark.integration
def test_second_pass_adds_one_size_to_each_fruit(walk: StoredWalk, whole: PassResult) -> None:
    larger_mm = [each + 0.1 for each in DIAMETERS_MM]
    again = analyze(film(LOOP + 0.2, diameters_mm=larger_mm))
    for pass_id, each in enumerate((whole, again), 1):
        walk.store.save_result(
            walk.add_phone_pass(TAG_ID, pass_id)[0], parse_result(dump_json(each)), 1.0
        )
    assert list_sizes_mm(walk) == pytest.approx(np.add(DIAMETERS_MM, 0.05), abs=0.03)
    rows = walk.season.load_list(TAG_ID, FIRST_DAY).fruitlets
    assert [len(each.refs) for each in rows] == [24] * 4


@pytest.mark.integration
def test_track_that_names_no_outline_is_rejected(whole: PassResult) -> None:
    with pytest.raises(InvalidResultError):
        parse_result(dump_json(replace(whole, views=whole.views[:-1])))


@pytest.mark.integration
def test_corrected_pass_follows_the_tag_size(walk: StoredWalk, whole: PassResult) -> None:
    walk.store.save_result(walk.add_phone_pass(TAG_ID)[0], parse_result(dump_json(whole)), 1.0)
    sizes_mm = list_sizes_mm(walk)
    visit = OpenVisit(walk.store, walk.visit())
    largest = max(visit.now.load_list(TAG_ID).fruitlets, key=lambda row: row.diameter_mm or 0)
    apply(visit, on(largest.number, remove, tag_id=TAG_ID))
    walk.store.append(events.SettingChanged(walk.block, Setting.TAG_SIZE_MM, 1.1 * TAG_SIZE_MM))
    assert list_sizes_mm(walk) == pytest.approx(np.multiply(sizes_mm[:3], 1.1), abs=0.006)


def test_pass_of_0_6_0_keeps_its_sizes_and_can_be_corrected(walk: StoredWalk) -> None:
    keys = walk.add_phone_pass(TAG_ID)
    contents = gzip.decompress(OLD.read_bytes()).splitlines()
    for key, content in zip(keys, contents, strict=True):
        walk.store.save_result(key, parse_result(content), 1.0)
    assert list_sizes_mm(walk) == pytest.approx(OLD_SIZES_MM, abs=0.005)
    assert (
        len({each.part.whole for each in walk.season.load_scans(TAG_ID)[0].views if each.part}) == 1
    )

    visit = OpenVisit(walk.store, walk.visit())
    largest = max(visit.now.load_list(TAG_ID).fruitlets, key=lambda row: row.diameter_mm or 0)
    apply(visit, on(largest.number, remove, tag_id=TAG_ID))
    walk.store.append(events.SettingChanged(walk.block, Setting.TAG_SIZE_MM, 1.1 * TAG_SIZE_MM))
    assert list_sizes_mm(walk) == pytest.approx(np.multiply(OLD_SIZES_MM[:3], 1.1), abs=0.006)
