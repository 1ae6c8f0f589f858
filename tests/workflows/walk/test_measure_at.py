"""Adding a missed fruitlet by pointing at it: storage, undo, tracking, reprocessing and sync."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.results import encoded, made_fruitlet, make_analysis_result
from support.requests import CONFIRM, ask, do
from support.sync import Laptop, Office, give_each_folder_its_disk
from support.walks.live import WalkHarness, make_walk_result, open_walk_harness
from support.walks.stored import FIRST_DAY, NEAR_TAG

from fieldcam.errors import InputError
from fieldcam.formats.coco import _annotations
from fieldcam.season.commands.checks import (
    add_outline,
)
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.undo import undo_in_cluster, undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.export import load_reviewed_capture
from fieldcam.storage.store.store import Store
from fieldcam.types import Detection, EntryId, Flag
from fieldcam.types.stored_lists import Outline
from fieldcam.workflows.walk.messages import Done, Measured

SPOT = (130.0, 140.0)
POINTED = made_fruitlet(0, SPOT, 8.25, cluster=None, flags=(Flag.MANUAL,), sd_mm=0.2)


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[WalkHarness]:
    with open_walk_harness(tmp_path) as found:
        found.start()
        yield found


def shoot(walk: WalkHarness) -> EntryId:
    shown = walk.shoot(make_walk_result(11, 3)).shown
    assert shown is not None
    return shown.id


def point(
    walk: WalkHarness, capture: EntryId, found: Detection | None, outcome: type[Done | Measured]
) -> WalkState:
    walk.analysis.outcomes.append(make_analysis_result([] if found is None else [found]))
    return walk.after(ask("measure_at", capture, SPOT), outcome)[1]


def get_sizes(store: Store, capture: EntryId) -> tuple[float, ...]:
    """Return the sizes on the list, with which the exported result must agree."""
    found = store.load_capture(capture)
    season = store.load_season(found.entry.block or "")
    listed = season.load_list(found.tag_id, found.day)
    sizes_mm = sorted(filter(None, (each.diameter_mm for each in listed.fruitlets)))
    exported = load_reviewed_capture(season, found).result.target
    assert sorted(filter(None, (each.diameter_mm for each in exported))) == sizes_mm
    return tuple(sizes_mm)


def test_pointed_fruitlet_joins_the_cluster_and_can_be_undone(walk: WalkHarness) -> None:
    capture = shoot(walk)
    shown = point(walk, capture, POINTED, Done).shown
    assert shown is not None and shown.result is not None
    assert len(shown.numbers) == len(shown.result.target) == 4
    assert get_sizes(walk.store, capture) == (8.25, 9, 10, 11)
    shown = walk.after(do(undo_last), Done)[1].shown
    assert shown is not None and shown.result is not None
    assert len(shown.numbers) == len(shown.result.target) == 3


def test_pointed_fruitlet_is_tracked_and_exported_with_its_mask(walk: WalkHarness) -> None:
    point(walk, shoot(walk), POINTED, Done)
    walk.after(CONFIRM, Done)
    season = walk.made.season
    assert 8.25 in [each.diameter_mm for each in season.load_lists(11).by_day[FIRST_DAY].fruitlets]
    reviewed = load_reviewed_capture(season, walk.captures[0])
    reviewed = replace(reviewed, result=replace(reviewed.result, window=None))
    assert list(_annotations(reviewed))[-1]["area"] == POINTED.mask.area_px


@pytest.mark.parametrize(
    ("x_px", "sizes_mm"),
    [(131.0, (8.25, 9, 11)), (138.0, (8.25, 9, 11)), (300.0, (8.25, 9, 10, 11))],
    ids=["same center", "one of two in an outline", "elsewhere"],
)
def test_span_replaces_the_outline_at_its_center_and_can_be_undone(
    walk: WalkHarness, x_px: float, sizes_mm: tuple[float, ...]
) -> None:
    capture = shoot(walk)
    spanned = made_fruitlet(0, (x_px, 100.0), 8.25, cluster=None, flags=(Flag.MANUAL,), sd_mm=0.3)
    walk.analysis.outcomes.append(make_analysis_result([spanned]))
    measured, _ = walk.after(ask("measure_at", capture, (x_px - 9, 100, x_px + 9, 100)), Measured)
    assert get_sizes(walk.store, capture) == (9, 10, 11)
    walk.after(do(add_outline, measured.outline), Done)
    assert get_sizes(walk.store, capture) == sizes_mm
    walk.after(do(undo_in_cluster, 11), Done)
    assert get_sizes(walk.store, capture) == (9, 10, 11)


@pytest.mark.parametrize("found", [None, replace(POINTED, diameter_mm=None, sd_mm=None)])
def test_nothing_is_added_unless_the_network_gives_a_size(
    walk: WalkHarness, found: Detection | None
) -> None:
    capture = shoot(walk)
    assert point(walk, capture, found, Measured).fruitlets.present == 3


def test_worker_error_offers_a_circle(walk: WalkHarness) -> None:
    capture = shoot(walk)
    walk.analysis.outcomes.append(InputError("No depth."))
    assert walk.after(ask("measure_at", capture, SPOT), Measured)[1].failed == 0


@pytest.mark.parametrize("is_detected", [False, True])
def test_pointed_fruitlet_counts_once_after_reprocessing(
    walk: WalkHarness, is_detected: bool
) -> None:
    capture = shoot(walk)
    point(walk, capture, POINTED, Done)
    again = [made_fruitlet(0, (100.0, 100.0), 9.1), made_fruitlet(1, (132.0, 139.0), 8.4)]
    result = make_analysis_result(again[: 1 + is_detected], tag=replace(NEAR_TAG, id=11))
    walk.store.save_result(capture, encoded(result), 1.0)
    assert get_sizes(walk.store, capture) == (8.25, 9.1)


def test_pointed_fruitlet_reaches_the_office(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    give_each_folder_its_disk(monkeypatch)
    laptop, office, stick = Laptop(tmp_path / "a"), Office(tmp_path / "office"), tmp_path / "stick"
    stick.mkdir()
    (capture,) = laptop.walk(11)
    with laptop.opened() as store:
        add_outline(
            OpenVisit(store, store.load_capture(capture).taken.visit), Outline(capture, POINTED)
        )
    office.admit(laptop)
    laptop.send(stick)
    office.ingest(stick)
    with office.opened() as store:
        assert get_sizes(store, capture)[0] == 8.25
