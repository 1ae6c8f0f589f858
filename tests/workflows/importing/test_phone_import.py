"""A phone's season, from its clips to rates, corrections and the office."""

import csv
import json
from collections import Counter
from datetime import timedelta
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
import pytest
from support.checking import open_check
from support.cli import run
from support.phones import BLOCK, PhoneSeason, encode, list_true_sizes_mm, read_loop
from support.recordings import read_frames
from support.requests import apply, do
from support.sync import Laptop, content, give_each_folder_its_disk

from fieldcam.errors import ExitCode
from fieldcam.growth.warnings import WarningCode
from fieldcam.season.commands.blocks import import_route
from fieldcam.season.commands.calipers import enter_caliper, open_cluster
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.storage.journal.events import BlockCreated, SettingChanged
from fieldcam.storage.store.store import open_store
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.listing import list_fruitlets
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.types import TAG_SIZE_MM, DataKind, PlannedRoute, PlannedStop, Presence, Setting
from fieldcam.ui.demo.block import DAYS
from fieldcam.ui.views.check.view import Control
from fieldcam.workflows.importing.reporting import NOT_FILMED

pytestmark = pytest.mark.integration
Capture = pytest.CaptureFixture[str]


def list_sizes(capsys: Capture, data: Path) -> list[list[float]]:
    """Return each fruitlet's diameters on the two visits, from the smallest on the second."""
    with TemporaryDirectory() as folder:
        table = Path(folder, "sizes.csv")
        assert run(capsys, "export", "wide", table, "--data", data)[0] == ExitCode.OK
        rows = list(csv.DictReader(table.read_text(encoding="utf-8-sig").splitlines()))
    assert {row["measured_by"] for row in rows} == {"phone"}
    sizes_mm = ([float(row[f"diam.{day}"]) for day in DAYS] for row in rows)
    return sorted(sizes_mm, key=lambda each: each[1])


def test_left_halves_of_the_demo_give_its_true_growth(
    phone_season: PhoneSeason, capsys: Capture
) -> None:
    before, after = list_true_sizes_mm(0), list_true_sizes_mm(1)
    found = list_sizes(capsys, phone_season.data)
    for (first_mm, second_mm), key in zip(found, sorted(after, key=after.__getitem__), strict=True):
        assert (first_mm, second_mm) == pytest.approx((before[key], after[key]), abs=0.3)
        rate = (after[key] - before[key]) / 4
        assert (second_mm - first_mm) / 4 == pytest.approx(rate, abs=0.07)
    _, out, _ = run(capsys, "forecast", "--block", BLOCK, "--json", "--data", phone_season.data)
    forecast = json.loads(out)
    assert (forecast["measured_by"], forecast["persist"], forecast["abscise"]) == ("phone", 3, 1)
    assert "experimental" in forecast["notes"][0]


def test_location_is_stored_nowhere(phone_season: PhoneSeason) -> None:
    assert all(b"+47.4235" in clip.read_bytes() for clip in phone_season.clips)
    files = (each for each in phone_season.data.rglob("*") if each.is_file())
    assert not any(b"47.4235" in each.read_bytes() for each in files)


def test_views_do_not_shrink_the_joint_error_again(phone_season: PhoneSeason) -> None:
    with open_store(phone_season.data) as store:
        scans = store.choose_season(BLOCK).load_scans(8)
    joint = {each.sd_mm for view in scans[0].views for each in view.target if each.sd_mm}
    listed = {each.sd_mm for each in list_fruitlets(track_fruitlets(scans), DAYS[0]).fruitlets}
    assert sorted(filter(None, listed)) == pytest.approx(sorted(joint))


def test_stalks_of_a_phones_list_meet(phone_season: PhoneSeason) -> None:
    with open_store(phone_season.data) as store:
        whole = fuse_views(store.choose_season(BLOCK).load_scans(8)[0].views)
    spurs_mm = [member.center_mm + whole.stalks[member].offset_mm for member in whole.target]
    assert len(spurs_mm) >= 4
    assert np.ptp(spurs_mm, axis=0).max() < 6


def test_rate_between_a_phone_and_calipers_gets_a_warning(
    phone_season: PhoneSeason, tmp_path: Path
) -> None:
    with open_store(phone_season.copy(tmp_path)) as store:
        block = store.ensure_block(BlockCreated(BLOCK))
        visit = OpenVisit(store, store.ensure_visit(block, DAYS[1] + timedelta(4)))
        apply(visit, do(open_cluster, 8))
        for row in visit.now.load_list(8).missing:
            apply(visit, do(enter_caliper, (row.last_mm or 9) + 3), is_approved=True)
        problems = forecast_block(store.choose_season(BLOCK)).report.problems
    assert WarningCode.MIXED_INSTRUMENTS in [each.code for each in problems]


def test_tapped_fruit_is_listed_without_a_size(phone_season: PhoneSeason, tmp_path: Path) -> None:
    with open_store(phone_season.copy(tmp_path)) as store:
        (block,) = store.load_catalog().blocks
        season = store.load_season(block.id)
        visit = OpenVisit(store, store.ensure_visit(block.id, DAYS[0]))
        check = open_check(visit, min(season.clusters), is_at_tree=False)
        before = check.listed
        check.select(1)
        assert check.labels == ["Remove"]
        check.press(Control.BACK)
        check.tap((40.0, 40.0))
        assert check.listed == before
        check.press(Control.CONFIRM)
        *others, added = check.listed.fruitlets
        assert (added.presence, len(added.refs)) == (Presence.SEEN, 1)
        assert [row.sighting for row in others] == [row.sighting for row in before.fruitlets]


def test_correcting_the_tags_size_rescales_the_diameters(
    phone_season: PhoneSeason, tmp_path: Path, capsys: Capture
) -> None:
    data = phone_season.copy(tmp_path)
    with open_store(data) as store:
        block = store.ensure_block(BlockCreated(BLOCK))
        store.append(SettingChanged(block, Setting.TAG_SIZE_MM, 0.95 * TAG_SIZE_MM))
    expected = [
        pytest.approx([0.95 * mm for mm in each], abs=0.011)
        for each in list_sizes(capsys, phone_season.data)
    ]
    assert list_sizes(capsys, data) == expected


def test_reprocessing_needs_no_video(
    phone_season: PhoneSeason, tmp_path: Path, capsys: Capture
) -> None:
    data = phone_season.copy(tmp_path)
    arguments = "--stereo", "sgbm", "--use", "--workers", 1, "--json", "--data", data
    code, out, _ = run(capsys, "reprocess", *arguments)
    assert code == ExitCode.OK and not json.loads(out)["problems"]
    expected = [pytest.approx(each, abs=0.011) for each in list_sizes(capsys, phone_season.data)]
    assert list_sizes(capsys, data) == expected


def test_another_computer_gets_the_same_sizes(
    phone_season: PhoneSeason, tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    give_each_folder_its_disk(monkeypatch)
    data = phone_season.copy(tmp_path)
    (stick := tmp_path / "stick").mkdir()
    assert run(capsys, "sync", stick, "--data", data)[0] == ExitCode.OK
    other = Laptop(tmp_path / "other")
    other.pull(stick)
    assert content(data) <= content(other.path)
    assert list_sizes(capsys, other.path) == list_sizes(capsys, data)


def test_point_clouds_need_stereo(
    phone_season: PhoneSeason, tmp_path: Path, capsys: Capture
) -> None:
    code, _, err = run(capsys, "export", "ply", tmp_path / "clouds", "--data", phone_season.data)
    assert code == ExitCode.BAD_INPUT and "stereo camera" in err


def test_second_import_adds_nothing_and_needs_no_tag_size(
    phone_season: PhoneSeason, tmp_path: Path, capsys: Capture
) -> None:
    arguments = "--phone", "--block", BLOCK, "--json", "--data", phone_season.copy(tmp_path)
    code, out, _ = run(capsys, "import", phone_season.clips[0], *arguments)
    assert (code, json.loads(out)["added"], json.loads(out)["known"]) == (ExitCode.OK, 0, 12)


def test_first_import_needs_the_tags_size(
    phone_season: PhoneSeason, tmp_path: Path, capsys: Capture
) -> None:
    arguments = "--phone", "--block", BLOCK, "--data", tmp_path
    code, _, err = run(capsys, "import", phone_season.clips[0], *arguments)
    assert code == ExitCode.BAD_INPUT and "--tag-size-mm" in err
    assert not list(tmp_path.rglob("*.jpg"))


@pytest.mark.parametrize("size_mm", [TAG_SIZE_MM, 30])
def test_printed_size_does_not_pass_for_a_measured_one(
    phone_season: PhoneSeason, tmp_path: Path, capsys: Capture, size_mm: float
) -> None:
    block = "--block", BLOCK, "--data", tmp_path / "data"
    printing = "tags-print", tmp_path / "tags.pdf", "--count", 1, "--tag-size-mm", size_mm
    assert run(capsys, *printing, *block)[0] == ExitCode.OK
    code, _, err = run(capsys, "import", phone_season.clips[0], "--phone", *block)
    assert code == ExitCode.BAD_INPUT and "--tag-size-mm" in err


def test_tags_to_film_again_are_listed_and_a_bad_file_is_skipped(
    tmp_path: Path, capsys: Capture
) -> None:
    with open_store(tmp_path / "data", DataKind.FIELD) as store:
        route = PlannedRoute((PlannedStop("1", 8), PlannedStop("1", 9)), ())
        import_route(store, store.ensure_block(BlockCreated(BLOCK)), route)
    encode(tmp_path / "VID_20260521_091403.mp4", read_loop()[:1] * 10)
    (tmp_path / "empty.mp4").touch()
    bars = (450, 450), (0, 0), (0, 0)
    stereo = [np.pad(each, bars) for each in read_frames(first=11, count=2)]
    encode(tmp_path / "VID_20260521_091500.mp4", stereo)
    arguments = "--phone", "--block", BLOCK, "--tag-size-mm", 28, "--json"
    code, out, _ = run(capsys, "import", tmp_path, *arguments, "--data", tmp_path / "data")
    document = json.loads(out)
    again = [(each["tag"], each["code"]) for each in document["to_film_again"]]
    assert again == [(8, "too_little_movement"), (9, NOT_FILMED.code)]
    assert code == ExitCode.BAD_INPUT
    assert [each["outcome"] for each in document["files"]] == ["unusable"] * 3


def test_cropped_and_trimmed_copy_becomes_no_visit(
    phone_season: PhoneSeason, tmp_path: Path, capsys: Capture
) -> None:
    frames = (each[:, 40:1120] for each in read_loop()[3:40])
    copy = encode(tmp_path / "VID_20260523_190000.mp4", frames)
    data = phone_season.copy(tmp_path)
    code, out, _ = run(
        capsys, "import", copy, "--phone", "--block", BLOCK, "--json", "--data", data
    )
    (file,) = json.loads(out)["files"]
    assert code == ExitCode.CHECK_FAILED and "copy of IMG_1.mp4" in file["reason"]


def test_pass_takes_less_than_15_mb(phone_season: PhoneSeason) -> None:
    files = list(phone_season.data.glob("objects/*/*"))
    suffixes = Counter(each.suffix for each in files)
    assert suffixes == {".jpg": 24, ".h264": 2, ".json": 2}
    assert sum(each.stat().st_size for each in files) < 2 * 15e6
