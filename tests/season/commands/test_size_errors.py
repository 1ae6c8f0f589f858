"""A size's standard deviation is kept wherever the size is used, and may be unknown."""

import json
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.factories.clusters import Pose, made_view, ring
from support.factories.results import encoded
from support.html import extract_page_text
from support.walks.grown import DAYS, LATER_DAYS, grown_field
from support.walks.stored import FIRST_DAY, StoredWalk, select, small_store

from fieldcam.storage.journal.events import Kept
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import EntryId

Known = tuple[float | None, float | None]
"""A size and its standard deviation, in millimeters."""


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def read(walk: StoredWalk, visit: EntryId, sizes: Sequence[Known], orbit_deg: float = 0) -> None:
    """Store an accepted capture of tag 11 with these sizes."""
    spheres = [
        replace(each, sd_mm=sd)
        for each, (_, sd) in zip(ring(mm for mm, _ in sizes), sizes, strict=True)
    ]
    result = made_view("", spheres, Pose(orbit_deg=orbit_deg)).result
    assert result.tag is not None
    capture = walk.take(visit, 11).key
    walk.store.save_result(capture, encoded(replace(result, tag=replace(result.tag, id=11))), 400.0)
    walk.store.append(Kept(capture))


def test_result_keeps_sd_for_screens(walk: StoredWalk) -> None:
    sizes = [(9.0, 0.11), (8.0, None), (None, None)]
    read(walk, walk.visit(), sizes)
    assert [
        (e.diameter_mm, e.sd_mm) for e in walk.season.load_list(11, FIRST_DAY).fruitlets
    ] == sizes
    update_tables(walk.store)
    for table in ("fruitlets", "detections"):
        assert (
            select(walk.store, f"SELECT diameter_mm, sd_mm FROM {table} ORDER BY number") == sizes
        )


SECOND_VIEW = ((11.8, 0.1), (9.2, 0.1), (9.5, 0.1), (None, None))
"""A second view of fruitlets first sized as 12.0, 9.0, 9.5 and 8.9 mm, each ±0.1."""
MEANS_MM = [8.9, 9.1, 9.5, 11.9]


@pytest.mark.integration
def test_growth_and_screens_use_the_same_mean_size(capsys: Capture, tmp_path: Path) -> None:
    field = grown_field(tmp_path / "field", sd_mm=0.1)
    with small_store(field) as store:
        walk = StoredWalk(store)
        read(walk, walk.visit(LATER_DAYS), SECOND_VIEW, 30)
        listed = walk.season.load_list(11, DAYS[1])
        assert sorted(each.diameter_mm or 0 for each in listed.fruitlets) == pytest.approx(MEANS_MM)
    _, out, _ = run(capsys, "forecast", "--data", field, "--json")
    of_cluster = [each for each in json.loads(out)["fruitlets"] if each["tag"] == 11]
    end = str(DAYS[1])
    found = [(each["sizes_mm"][end], each["sds_mm"][end]) for each in of_cluster]
    assert sorted(mm for mm, _ in found) == pytest.approx(MEANS_MM)
    page = tmp_path / "north.html"
    run(capsys, "forecast", "--data", field, "--report", page)
    text = extract_page_text(page.read_text())
    assert f"9.00 ±0.10 → 11.90 ±{max(found)[1]:.2f} will set" in text
    _, out, _ = run(capsys, "forecast", "--data", field, "--json", "--associate", "paper")
    sizes = [each["sizes_mm"].get(end) for each in json.loads(out)["fruitlets"]]
    assert 12.0 in sizes and 9.2 in sizes


@pytest.mark.integration
def test_unknown_sds_are_omitted(capsys: Capture, tmp_path: Path) -> None:
    field, page = grown_field(tmp_path / "field"), tmp_path / "north.html"
    _, out, _ = run(capsys, "forecast", "--data", field, "--json", "--report", page)
    assert all(each["sds_mm"] == {} for each in json.loads(out)["fruitlets"])
    assert "9.0 → 12.0 will set" in extract_page_text(page.read_text())
