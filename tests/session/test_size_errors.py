"""A size's standard deviation is kept wherever the size is used, and may be unknown."""

import json
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from support.cli import Capture, run
from support.factories.clusters import Pose, made_view, ring
from support.factories.results import TAG, encoded, made_fruitlet, make_analysis_result
from support.html import extract_page_text
from support.walks.grown import DAYS, LATER_DAYS, grown_field
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.dataset.history import load_cluster_days
from fieldcam.store.captures import build_result_row
from fieldcam.store.connection import fetch_rows
from fieldcam.store.queries.calipers import list_caliper_sizes
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.queries.measurements import (
    list_named_fruitlets,
    pair_measurements,
)
from fieldcam.store.rows.annotations import Decision
from fieldcam.store.rows.fruit import CaliperIdentity, CaliperSize
from fieldcam.types import Action, Detection, EntryId
from fieldcam.types.serialization import FruitletSchema

Known = tuple[float | None, float | None]
"""A size and its standard deviation, in millimeters."""


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def make_sized_fruitlet(number: int, known: Known) -> Detection:
    size_mm, sd_mm = known
    return made_fruitlet(number, (100.0 + 30 * number, 100.0), size_mm, sd_mm=sd_mm)


def read(walk: StoredWalk, visit: EntryId, sizes: Sequence[Known]) -> tuple[EntryId, EntryId]:
    """Store a capture of tag 11 and its result, and return both IDs."""
    capture = walk.take(visit, 11).key
    fruitlets = [make_sized_fruitlet(n, known) for n, known in enumerate(sizes)]
    result = make_analysis_result(fruitlets, tag=replace(TAG, id=11))
    return capture, walk.store.append(build_result_row(capture, encoded(result), 400.0))[0]


def test_result_keeps_sd_for_screens(walk: StoredWalk) -> None:
    sizes = ((9.0, 0.11), (8.0, None), (None, None))
    capture, result = read(walk, walk.visit(), sizes)
    record = find_capture_record(walk.store.database, capture)
    assert record is not None and record.result is not None
    assert tuple((each.diameter_mm, each.sd_mm) for each in record.result.target) == sizes
    sql = "SELECT diameter_mm, sd_mm FROM current_fruitlet WHERE result = ? ORDER BY fruitlet"
    assert (
        tuple(tuple(row.values()) for row in fetch_rows(walk.store.database, sql, result)) == sizes
    )


def test_mean_size_is_compared_with_calipers(walk: StoredWalk) -> None:
    visit = walk.visit()
    for sizes in ([(9.0, 0.11), (8.0, None)], [(8.0, 0.09), (7.0, 0.3)]):
        _, result = read(walk, visit, sizes)
        walk.store.append(*(CaliperIdentity(result, n, f"fl{n}") for n in range(2)))
    measured = [CaliperSize(walk.block, 11, FIRST_DAY, f"fl{n}", 7.9) for n in range(2)]
    walk.store.append(*measured)
    database = walk.store.database
    named = list_named_fruitlets(database, walk.block)
    assert [each.sd_mm for each in named] == [0.11, None, 0.09, 0.3]
    both = pair_measurements(list_caliper_sizes(database, walk.block), named)
    assert [each.camera_mm for each in both] == pytest.approx([8.4, 7.5], abs=0.01)


def test_old_database_has_unknown_sds(walk: StoredWalk, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its fruitlets are still counted as before."""

    def without(fruitlet: FruitletSchema) -> dict[str, Any]:
        return {"id": fruitlet.id, "in_target": fruitlet.in_target, "diameter_mm": 9.0}

    with monkeypatch.context() as patch:
        patch.setattr("fieldcam.store.captures._summarize_fruitlet", without)
        capture, _ = read(walk, walk.visit(), [(9.0, 0.1), (9.0, 0.2)])
    found = fetch_rows(walk.store.database, "SELECT diameter_mm, sd_mm FROM current_fruitlet")
    assert found == [{"diameter_mm": 9.0, "sd_mm": None}] * 2
    (count,) = fetch_rows(walk.store.database, "SELECT * FROM current_count")
    assert count == {"capture": capture, "living": 2}


SECOND_VIEW = ((11.8, 0.1), (9.2, 0.1), (9.5, 0.1), (None, None))
"""A second view of fruitlets first sized as 12.0, 9.0, 9.5 and 8.9 mm, each ±0.1."""
MEANS_MM = [8.9, 9.1, 9.5, 11.9]


def test_growth_and_screens_use_the_same_mean_size(capsys: Capture, tmp_path: Path) -> None:
    field = grown_field(tmp_path / "field", sd_mm=0.1)
    with small_store(field) as store:
        walk = StoredWalk(store)
        spheres = [
            replace(sphere, sd_mm=sd)
            for sphere, (_, sd) in zip(ring(mm for mm, _ in SECOND_VIEW), SECOND_VIEW, strict=True)
        ]
        result = made_view("", spheres, Pose(orbit_deg=30)).result
        assert result.tag is not None
        result = replace(result, tag=replace(result.tag, id=11))
        capture = walk.take(walk.visit(LATER_DAYS), 11).key
        store.append(
            build_result_row(capture, encoded(result), 400.0), Decision(capture, Action.ACCEPT)
        )
        day = load_cluster_days(store.database, walk.block, 11)[1]
        assert day.sizes_mm == pytest.approx(MEANS_MM)
    _, out, _ = run(capsys, "growth", "--data", field, "--json")
    of_cluster = [each for each in json.loads(out)["fruitlets"] if each["tag"] == 11]
    end = str(DAYS[1])
    found = [(each["sizes_mm"][end], each["sds_mm"][end]) for each in of_cluster]
    assert sorted(mm for mm, _ in found) == pytest.approx(MEANS_MM)
    page = tmp_path / "north.html"
    run(capsys, "growth", "--data", field, "--report", page)
    text = extract_page_text(page.read_text())
    assert f"9.00 ±0.10 → 11.90 ±{max(found)[1]:.2f} will set" in text
    _, out, _ = run(capsys, "growth", "--data", field, "--json", "--associate", "paper")
    sizes = [each["sizes_mm"].get(end) for each in json.loads(out)["fruitlets"]]
    assert 12.0 in sizes and 9.2 in sizes


def test_unknown_sds_are_omitted(capsys: Capture, tmp_path: Path) -> None:
    field, page = grown_field(tmp_path / "field"), tmp_path / "north.html"
    _, out, _ = run(capsys, "growth", "--data", field, "--json", "--report", page)
    assert all(each["sds_mm"] == {} for each in json.loads(out)["fruitlets"])
    assert "9.0 → 12.0 will set" in extract_page_text(page.read_text())
