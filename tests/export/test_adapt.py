"""Adapting the detector to a data folder: the test before installing, reprocessing and undoing."""

import json
import shutil
from dataclasses import replace
from datetime import date, timedelta
from pathlib import Path

import msgspec
import pytest
import torch
from support.factories.results import encoded

from export.__main__ import main
from export.convert.segmentation import BUNDLED_WEIGHTS
from export.models.mask_rcnn import load_weights, save_weights
from export.simulator import BlockPlan, render_capture
from export.simulator.capture import SHARP_MM
from export.train import adapt
from fieldcam.formats.images import write_png
from fieldcam.season.commands.checks import open_list, store_list
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.export import list_accepted_captures, load_reviewed_capture
from fieldcam.storage.store.store import open_read_only, open_store
from fieldcam.types import DetectionRef
from fieldcam.ui.cli.main import main as fieldcam
from fieldcam.vision.calibration.rig import format_rectified_calibration
from fieldcam.vision.model_registry import (
    NetworkRole,
    Origin,
    add_model,
    find_models,
    get_sidecar_path,
)

pytestmark = pytest.mark.export
CLUSTERS = 5


@pytest.fixture(scope="module")
def walked(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("walked") / "data"
    source, block = folder.with_name("pairs"), BlockPlan.plan(1, CLUSTERS)
    (source / "2026-05-21").mkdir(parents=True)
    for index, cluster in enumerate(block.clusters):
        shot = render_capture(block, index, 0, sharp_mm=SHARP_MM)
        for side, image in (("left", shot.raw.left), ("right", shot.raw.right)):
            write_png(source / "2026-05-21" / f"{cluster.tag_id}_1_{side}.png", image)
    (source / "calibration.yml").write_bytes(format_rectified_calibration(shot.calibration))
    command = ["import", str(source), "--block", "North", "--accept-confirm"]
    assert fieldcam(["--data", str(folder), *command]) == 0
    return folder


@pytest.fixture
def data(walked: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(adapt, "MIN_CLUSTERS", adapt.FOLDS)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return Path(shutil.copytree(walked, tmp_path / "data"))


def run(data: Path, *options: str) -> int:
    return main(["adapt", "--data", str(data), "--steps", "2", *options])


def get_networks_in_results(data: Path) -> set[str]:
    with open_read_only(data) as store:
        captures = store.choose_season(None).captures.values()
    return {each.result.models["segmentation"] for each in captures if each.result}


def install_blind_network(data: Path) -> str:
    """Install the bundled network with a threshold that no score reaches; return its hash."""
    bundled = find_models().segmentation
    copy = Path(shutil.copy(bundled.path, data.parent))
    get_sidecar_path(copy).write_text(
        json.dumps({**bundled.metadata, "score_threshold": 1 - 1e-9, "scale": 0.02})
    )
    return add_model(NetworkRole.SEGMENTATION, copy, data).sha256


def test_network_that_is_not_better_is_not_installed(data: Path) -> None:
    assert run(data) == 0
    assert find_models(data).segmentation.origin is Origin.SHIPPED
    assert run(data, "--undo") == 2


def test_better_network_is_installed_for_all_visits_and_can_be_undone(
    data: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    previous = install_blind_network(data)
    with monkeypatch.context() as interrupted:
        interrupted.setattr(adapt, "run_fieldcam", lambda _: 130)
        assert run(data) == 2  # It would replace the mask branch of that network.
        assert run(data, "--start", str(BUNDLED_WEIGHTS)) == 4
    adapted = find_models(data).segmentation.sha256
    assert adapted != previous and get_networks_in_results(data) == {previous}
    assert run(data) == 0
    assert get_networks_in_results(data) == {adapted} == {find_models(data).segmentation.sha256}
    assert run(data, "--undo") == 0
    assert get_networks_in_results(data) == {previous} == {find_models(data).segmentation.sha256}
    assert run(data, "--undo") == 2


def test_clusters_are_split_by_names_that_another_import_repeats(walked: Path) -> None:
    tag_ids = [cluster.tag_id for cluster in BlockPlan.plan(1, CLUSTERS).clusters]
    assert set(adapt.load_clusters(walked)) == {f"North 2026 {tag_id}" for tag_id in tag_ids}


def test_cluster_is_not_divided_at_new_year(data: Path) -> None:
    with open_store(data) as store:
        season = store.choose_season(None)
        capture = list_accepted_captures(season)[0]
        visit = store.ensure_visit(season.block.id, date(2027, 1, 1))
        key = store.add_capture(msgspec.structs.replace(capture.taken, visit=visit)).key
        store.save_result(key, encoded(load_reviewed_capture(season, capture).result), 1.0)
    clusters = adapt.load_clusters(data)
    assert len(clusters) == CLUSTERS
    assert sum(map(len, clusters.values())) == CLUSTERS + 1


def test_too_few_clusters_are_an_input_error(
    walked: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(walked) == 2
    assert f"needs {adapt.MIN_CLUSTERS}" in capsys.readouterr().err


def test_missing_data_folder_is_reported_and_not_created(tmp_path: Path) -> None:
    assert run(tmp_path / "nowhere") in (2, 4) and not (tmp_path / "nowhere").exists()


def test_struck_out_detection_is_learned_as_background(data: Path) -> None:
    def load() -> list[int]:
        clusters = adapt.load_clusters(data).values()
        return [photo.image.size for photos in clusters for photo in photos]

    before = load()
    with open_store(data) as store:
        season = store.choose_season(None)
        for tag_id in season.clusters:
            for day, listed in season.load_lists(tag_id).by_day.items():
                visit = OpenVisit(store, season.visits[day].ids[0])
                edited = open_list(visit, tag_id, day)
                (view,) = edited.scan.views
                refs = (DetectionRef(view.id, each.id) for each in view.fruitlets)
                for ref in [ref for ref in refs if ref not in listed.numbers]:
                    edited = edited.include([ref])
                    edited = edited.exclude(edited.listed.find(edited.listed.numbers[ref]))
                store_list(visit, tag_id, edited, "neighbors removed")
    after = load()
    assert after != before and all(new >= old for old, new in zip(before, after, strict=True))


def test_view_that_missed_a_listed_fruitlet_is_not_learned(data: Path) -> None:
    def count_photos() -> int:
        return sum(map(len, adapt.load_clusters(data).values()))

    before = count_photos()
    with open_store(data) as store:
        season = store.choose_season(None)
        capture = list_accepted_captures(season)[0]
        result = load_reviewed_capture(season, capture).result
        # Without unlisted detections, because the tracker could take one for the missed fruitlet.
        others = result.target[1:]
        # The last visit has the same photo, in which the detector missed one fruitlet.
        visit = store.ensure_visit(season.block.id, capture.day + timedelta(days=1))
        key = store.add_capture(msgspec.structs.replace(capture.taken, visit=visit)).key
        store.save_result(key, encoded(replace(result, fruitlets=others)), 1.0)
    assert count_photos() == before


def test_the_detector_learns_and_the_mask_branch_stays(
    data: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    model, metadata = load_weights(BUNDLED_WEIGHTS)
    with torch.no_grad():
        next(model.masks.parameters()).add_(0.25)
    save_weights(model, metadata, start := tmp_path / "own.safetensors")
    scored = []
    score = adapt.score_windows
    monkeypatch.setattr(
        adapt, "score_windows", lambda *given: scored.append(given) or score(*given)
    )
    assert run(data, "--start", str(start)) == 0
    ((adapted, about, _),) = scored
    for part, is_same in (("masks", True), ("detector", False)):
        before, after = (getattr(each, part).parameters() for each in (model, adapted))
        assert all(map(torch.equal, before, after, strict=True)) == is_same
    assert not about["has_bundled_masks"]
