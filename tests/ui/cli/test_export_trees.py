"""`fieldcam export geojson` writes each tree's location and recommendation."""

import json
from pathlib import Path

import geojson
import pytest
from support.cli import Capture, assert_one_line_error, run
from support.walks.grown import grown_field
from support.walks.stored import StoredWalk, small_store

from fieldcam.errors import ExitCode
from fieldcam.storage.journal.events import SettingChanged, TagAssigned, Undone
from fieldcam.types import GeoPoint, Position, Setting

GATE = GeoPoint(42.2531, -72.3601)
APART_M = 20.0


@pytest.fixture(scope="module")
def field(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Two clusters of tree 1, whose GPS positions put them in two different trees."""
    points = {11: GATE, 12: GATE.translate(0.0, APART_M)}
    positions = {
        tag: Position(e.latitude_deg, e.longitude_deg, 2.5, 0.4) for tag, e in points.items()
    }
    folder = grown_field(tmp_path_factory.mktemp("field"), positions=positions)
    with small_store(folder) as store:
        block = StoredWalk(store).block
        store.append(SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, 70))
        store.append(SettingChanged(block, Setting.TARGET_FRUIT_PER_TREE, 10))
    return folder


def export_trees(capsys: Capture, field: Path, out: Path) -> tuple[dict[str, geojson.Feature], str]:
    code, printed, narrated = run(capsys, "--data", field, "export", "geojson", out)
    assert (code, printed) == (ExitCode.OK, "")
    text = out.read_text()
    found = geojson.loads(text)
    assert found.is_valid and "NaN" not in text and "crs" not in found
    return {each.properties["tree"]: each for each in found.features}, narrated


@pytest.mark.integration
def test_trees_have_correct_coordinates(field: Path, tmp_path: Path, capsys: Capture) -> None:
    (tree,) = export_trees(capsys, field, tmp_path / "one.geojson")[0].values()
    longitude, latitude = tree.geometry.coordinates
    assert GATE.offset_m(GeoPoint(latitude, longitude)) == pytest.approx((0.0, 10.0), abs=0.1)
    facts = tree.properties
    grown = json.loads(run(capsys, "--data", field, "growth", "--json")[1])
    assert (facts["clusters"], facts["fruitlets"], facts["captures"]) == (2, 8, 4)
    assert (facts["spread_m"], facts["accuracy_m"]) == (10.0, 2.5)
    assert facts["target_fruit_per_tree"] == 10 and "recommendation" not in facts
    (document,) = grown["trees"]
    assert (
        facts.items()
        >= {name: document[name] for name in document if name != "coordinates"}.items()
    )
    assert document["coordinates"] == pytest.approx(tree.geometry.coordinates, abs=1e-6)
    assert document["set_pct"] == round(grown["set_pct_of_initial"], 1)


def test_corrections_from_screens_apply(field: Path, tmp_path: Path, capsys: Capture) -> None:
    """A tag is reassigned to another tree, and a tree without a position is reported."""
    with small_store(field) as store:
        moved = store.append(TagAssigned(StoredWalk(store).block, 12, "tree 2"))
    trees, _ = export_trees(capsys, field, tmp_path / "two.geojson")
    places = [GeoPoint(*reversed(each.geometry.coordinates)) for each in trees.values()]
    assert list(trees) == ["tree 1", "tree 2"]
    assert places[0].offset_m(places[1]) == pytest.approx((0.0, APART_M), abs=0.1)
    with small_store(field) as store:
        store.append(Undone(moved))


@pytest.mark.integration
def test_missing_position_is_not_invented(tmp_path: Path, capsys: Capture) -> None:
    field = grown_field(tmp_path / "field")
    code, out, err = run(capsys, "--data", field, "export", "geojson", tmp_path / "no.geojson")
    assert_one_line_error(code, out, err.splitlines()[-1] + "\n", ExitCode.BAD_INPUT)
    assert "No tree in block North has a known position, so" in err
    assert not (tmp_path / "no.geojson").exists()
