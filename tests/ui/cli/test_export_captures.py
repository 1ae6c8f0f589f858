"""`fieldcam export csv`, `coco` and `ply` include each capture's annotations."""

import csv
import errno
import json
import os
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest
from pycocotools.coco import COCO
from support.cli import Capture, assert_one_line_error, run
from support.factories.clusters import Pose, made_view, ring
from support.factories.results import CAMERA, disc_mask, encoded
from support.walks.photographed import TARGET, WINDOW, Photographed, corrected_field
from support.walks.stored import StoredWalk, small_store

from fieldcam.errors import ExitCode
from fieldcam.formats.ply import VERTEX
from fieldcam.season.queries.export import list_accepted_captures, load_reviewed_capture
from fieldcam.storage.journal.events import BlockCreated


@pytest.fixture
def field(tmp_path: Path) -> Path:
    return corrected_field(tmp_path / "field")


def read_rows(path: Path, **wanted: str) -> list[dict[str, str]]:
    every = csv.DictReader(path.read_text().splitlines())
    return [row for row in every if all(row[name] == value for name, value in wanted.items())]


def test_csv_has_all_results(capsys: Capture, field: Path, tmp_path: Path) -> None:
    out = tmp_path / "all.csv"
    assert run(capsys, "export", "csv", out, "--data", field)[0] == ExitCode.OK
    first = {row["detection"]: row for row in read_rows(out, cluster="11", view="1")}
    assert [first["0"][name] for name in ("fruitlet", "diameter_mm")] == ["2", "9.0"]
    assert first["1"]["is_struck"] == "True"
    assert (first["2"]["diameter_mm"], first["2"]["measured_by"]) == ("", "")
    assert [first["0"][name] for name in ("state", "scan_diameter_mm")] == ["sized", "9.0"]
    assert {row["notes"] for row in first.values()} == {"'=windy"}
    (added,) = read_rows(out, cluster="11", capture="", tree="tree 1")
    assert (added["state"], added["measured_by"], added["diameter_mm"]) == ("seen", "", "")
    moved = read_rows(out, cluster="12", in_target="True")
    assert [row["detection"] for row in moved] == ["3"]
    (unread,) = read_rows(out, cluster="21")
    assert (unread["verdict"], unread["decision"], unread["fruitlet"]) == ("", "", "")


def test_pycocotools_reads_export(capsys: Capture, field: Path, tmp_path: Path) -> None:
    out = tmp_path / "labels"
    code, printed, err = run(capsys, "export", "coco", out, "--data", field)
    assert (code, printed) == (ExitCode.OK, "") and "Wrote 3 files" in err
    data = COCO(out / "annotations" / "instances_default.json")
    capsys.readouterr()
    first, second = data.loadImgs(data.getImgIds())
    image = cv2.imread(str(out / "images" / "default" / first["file_name"]))
    assert image is not None and image.shape == (first["height"], first["width"], 3)
    assert image.shape[:2] == (WINDOW.height, WINDOW.width)
    assert image[7, 40, ::-1].tolist()[:2] == [WINDOW.x0 + 40, WINDOW.y0 + 7]
    kept = data.loadAnns(data.getAnnIds(first["id"]))
    # Fruitlet 1 was marked as a false positive.
    assert [each["attributes"]["fruitlet"] for each in kept] == [2, 3, None]
    assert first["attributes"]["without_mask"] == 1
    disc = disc_mask(TARGET[0][0] - WINDOW.x0, TARGET[0][1] - WINDOW.y0, 18)
    shown = np.asarray(data.annToMask(kept[0]), np.bool_)
    assert (shown[disc.region.slices] == disc.window).all() and shown.sum() == disc.area_px
    moved = data.loadAnns(data.getAnnIds(second["id"]))
    assert [each["attributes"]["in_target"] for each in moved] == [False, False, False, True]


def test_point_clouds_label_fruitlets_and_target(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    out = tmp_path / "clouds"
    assert run(capsys, "export", "ply", out, "--data", field)[0] == ExitCode.OK
    first, second = sorted(out.iterdir(), key=lambda path: path.name.split("_")[1])
    heading, _, points = first.read_bytes().partition(b"end_header\n")
    assert b"comment fruitlet 0 is number 2: 9.00 mm, target" in heading
    vertices = np.frombuffer(points, VERTEX)
    assert f"element vertex {len(vertices)}\n".encode() in heading
    assert len(vertices) == pytest.approx((WINDOW.height - 10) * WINDOW.width, rel=0.05)
    assert set(vertices["fruitlet"]) == {-1, 0, 2, 3}
    assert set(vertices["fruitlet"][vertices["target"] == 1]) == {0, 2}
    fruit = vertices[vertices["fruitlet"] == 0]
    center = np.array([fruit[axis].mean() for axis in "xyz"])
    assert CAMERA.project(center) == pytest.approx(TARGET[0], abs=0.5)
    assert fruit["red"].mean() == pytest.approx(TARGET[0][0], abs=0.5)
    corrected = np.frombuffer(second.read_bytes().partition(b"end_header\n")[2], VERTEX)
    assert set(corrected["fruitlet"][corrected["target"] == 1]) == {3}


def test_unusable_capture_is_reported(capsys: Capture, tmp_path: Path) -> None:
    field = Photographed(tmp_path / "field")
    with field.store as store:
        field.take(11)
        field.take(12, calibrated=False)
        gone = field.take(21)
        store.objects.path(store.load_capture(gone).taken.left.name).unlink()
    out = tmp_path / "labels"
    code, _, err = run(capsys, "export", "coco", out, "--data", tmp_path / "field")
    reported = [line for line in err.splitlines() if line.startswith("Skipped ")]
    assert code == ExitCode.OK and len(reported) == 2
    assert (
        "tag 12" in reported[0]
        and "has no stored calibration" in reported[0]
        and "tag 21" in reported[1]
    )
    document = json.loads((out / "annotations" / "instances_default.json").read_text())
    assert len(document["images"]) == len(list((out / "images" / "default").iterdir())) == 1


@pytest.mark.parametrize("shape", ["coco", "ply"])
@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("full", "full already exists"),
        ("file", "file already exists"),
        ("no/where", "/no does not exist"),
    ],
)
def test_existing_folder_is_not_overwritten(
    capsys: Capture, field: Path, tmp_path: Path, shape: str, name: str, expected: str
) -> None:
    (tmp_path / "full").mkdir()
    (tmp_path / "full" / "precious").touch()
    (tmp_path / "file").touch()
    before = sorted(tmp_path.rglob("*"))
    done = run(capsys, "export", shape, tmp_path / name, "--data", field)
    assert_one_line_error(*done, ExitCode.BAD_INPUT)
    assert expected in done[2] and sorted(tmp_path.rglob("*")) == before


def test_empty_output_folder_is_accepted(capsys: Capture, field: Path, tmp_path: Path) -> None:
    out = tmp_path / "clouds"
    out.mkdir()
    assert run(capsys, "export", "ply", out, "--data", field)[0] == ExitCode.OK
    assert len(list(out.iterdir())) == 2


def test_full_disk_leaves_no_partial_output(
    capsys: Capture, monkeypatch: pytest.MonkeyPatch, field: Path, tmp_path: Path
) -> None:
    sync, synced = os.fsync, iter(range(1000))

    def fill_up(descriptor: int) -> None:
        if next(synced) > 4:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        sync(descriptor)

    monkeypatch.setattr(os, "fsync", fill_up)
    before = sorted(tmp_path.iterdir())
    code, _, err = run(capsys, "export", "coco", tmp_path / "labels", "--data", field)
    assert code == ExitCode.STORAGE and sorted(tmp_path.iterdir()) == before
    assert err.splitlines()[-1].startswith("fieldcam: There is not enough disk space to write")


@pytest.mark.parametrize(("shape", "out"), [("csv", "a.csv"), ("coco", "a"), ("ply", "a")])
def test_empty_block_is_reported(capsys: Capture, tmp_path: Path, shape: str, out: str) -> None:
    with small_store(tmp_path / "field") as store:
        store.ensure_block(BlockCreated("East", "Home", "Gala", 2026))
    done = run(capsys, "export", shape, tmp_path / out, "--data", tmp_path / "field")
    assert_one_line_error(*done, ExitCode.BAD_INPUT)
    assert "nothing to export" in done[2] and not (tmp_path / out).exists()


@pytest.mark.parametrize(("days_later", "expected"), [(0, [0, 1]), (4, [0, 1]), (-4, [1, 0])])
def test_fruitlet_that_one_view_missed_counts_as_without_mask(
    tmp_path: Path, days_later: int, expected: list[int]
) -> None:
    with small_store(tmp_path / "data") as store:
        walk = StoredWalk(store)
        for day, orbit_deg, shown in ((0, 0, 5), (days_later, 30, 4)):
            key = walk.take(walk.visit(day), 17).key
            result = made_view(
                "", ring([12.0, 11.0, 10.0, 9.0, 8.0]), Pose(orbit_deg=orbit_deg)
            ).result
            store.save_result(key, encoded(replace(result, fruitlets=result.fruitlets[:shown])), 1)
        captures = list_accepted_captures(walk.season)
        assert [load_reviewed_capture(walk.season, e).without_mask for e in captures] == expected
