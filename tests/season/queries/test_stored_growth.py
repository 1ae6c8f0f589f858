"""`fieldcam forecast` on a stored block, and its HTML report."""

import json
import re
from datetime import date
from pathlib import Path

import pytest
from support.cli import Capture, assert_one_line_error, run
from support.factories.blocks import Measuring, measured_block
from support.factories.clusters import CAMERA
from support.html import extract_page_text
from support.walks.grown import DAYS, LATER_DAYS, grown_field, photograph
from support.walks.stored import StoredWalk, raw_pair, small_store

import fieldcam
from export.simulator.plan import BlockPlan as PlannedBlock
from fieldcam.errors import ExitCode, InputError
from fieldcam.growth.fates import UncertainMatch
from fieldcam.report.wide_table import format_wide_table
from fieldcam.season.queries.history import load_block_days
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.types import SizeSource
from fieldcam.vision.calibration.formats.document import CALIBRATION_NAMES
from fieldcam.vision.calibration.history import get_next_calibration_path
from fieldcam.vision.calibration.rig import format_rectified_calibration

pytestmark = pytest.mark.integration


@pytest.fixture
def field(tmp_path: Path) -> Path:
    """A data folder that includes the calibration needed to display its images."""
    folder = grown_field(tmp_path / "field")
    in_use = get_next_calibration_path(folder, DAYS[0]) / CALIBRATION_NAMES[0]
    in_use.parent.mkdir(parents=True)
    in_use.write_bytes(format_rectified_calibration(CAMERA))
    return folder


@pytest.mark.parametrize(
    ("options", "persist"),
    [([], 5), (["--block", "North"], 5), (["--associate", "size-order"], 8)],
    ids=["newest", "named", "by size order"],
)
def test_a_stored_block_is_forecast(
    capsys: Capture, field: Path, options: list[str], persist: int
) -> None:
    code, out, _ = run(capsys, "forecast", "--data", field, "--json", *options)
    found = json.loads(out)
    assert code == ExitCode.OK
    assert (found["block"], found["from"], found["to"]) == ("North", *map(str, DAYS))
    assert (found["initial"], found["persist"]) == (8, persist)
    assert found["notes"] == []


SECOND_VIEWS = {
    "larger": (12.4, 9.3, 9.9, 9.2),
    "smaller": (11.6, 8.7, 9.1, 8.5),
    "mixed": (12.4, 8.7, 9.9, 8.5),
    "unsized": (12.4, None, 9.9, None),
    "more": (12.4, 9.3, 9.9, 9.2, 7.7, 8.1),
    "fewer": (12.4, 9.3, 9.9),
}


@pytest.mark.parametrize("name", SECOND_VIEWS)
def test_block_and_cluster_have_the_sizes_behind_the_forecast(
    capsys: Capture, field: Path, name: str
) -> None:
    """With two captures in one visit, screens and growth both use each fruitlet's mean size."""
    with small_store(field) as store:
        walk = StoredWalk(store)
        photograph(walk, walk.visit(LATER_DAYS), 11, SECOND_VIEWS[name])
        (block,) = load_block_days(walk.season)[1:]
        of_clusters = [walk.season.load_list(tag, DAYS[1]) for tag in (11, 12)]
    _, out, _ = run(capsys, "forecast", "--data", field, "--json")
    day = str(DAYS[1])
    sizes = sorted(
        each["sizes_mm"][day] for each in json.loads(out)["fruitlets"] if day in each["sizes_mm"]
    )
    assert list(block.sizes_mm) == pytest.approx(sizes, abs=0.005)
    shown = sorted(row.diameter_mm or 0 for each in of_clusters for row in each.fruitlets)
    assert shown == list(block.sizes_mm)


def test_default_is_newest_block_with_two_visits(capsys: Capture, field: Path) -> None:
    with small_store(field) as store:
        store.ensure_visit(
            store.ensure_block(BlockCreated("South, upper", "Home", "Gala", 2026)), DAYS[1]
        )
        store.ensure_block(BlockCreated("East", "Home", "Gala", 2026))
    _, out, err = run(capsys, "forecast", "--data", field, "--json")
    assert json.loads(out)["block"] == "North"
    assert 'Using "North", one of 3 blocks.' in err
    assert "2 of 2 clusters" in err
    refused = run(capsys, "forecast", "--data", field, "--block", "West")
    assert 'Blocks: "East", "North", "South, upper".' in refused[2]


def test_qualified_name_selects_among_same_named_blocks(capsys: Capture, field: Path) -> None:
    with small_store(field) as store:
        known = store.ensure_block(BlockCreated("North"))
        for year in (2025, 2024):
            store.append(BlockCreated("North", "Home", "Fuji", year))
        (facts,) = (block for block in store.load_catalog().blocks if block.id == known)
        full = f"North, {facts.variety}, {facts.season}"
        with pytest.raises(InputError, match="3 blocks are named"):
            store.ensure_block(BlockCreated("North"))
        assert store.ensure_block(BlockCreated(full)) == known
    _, out, err = run(capsys, "forecast", "--data", field, "--json")
    assert f'Using "{full}"' in err
    assert json.loads(out)["block"] == full
    assert run(capsys, "forecast", "--data", field, "--json", "--block", full)[1] == out
    refused = run(capsys, "forecast", "--data", field, "--block", "North, Fuji")
    assert_one_line_error(*refused, ExitCode.BAD_INPUT)
    assert 'Specify "North, Fuji, 2025" or "North, Fuji, 2024".' in refused[2]


def test_unanalyzed_captures_are_reported(capsys: Capture, field: Path) -> None:
    with small_store(field) as store:
        walk = StoredWalk(store)
        visit = walk.visit(LATER_DAYS)
        rejected = [walk.take(visit, tag).key for tag in (21, 21, 22, 22)][-1]
        walk.discard(rejected)
        store.save(raw_pair(99), visit=walk.visit(LATER_DAYS + 3), tag_expected=None)
    _, out, _ = run(capsys, "forecast", "--data", field, "--json")
    document = {each["code"]: each["text"] for each in json.loads(out)["warnings"]}
    assert document["unanalyzed_captures"].startswith("Photos of 3 clusters are not analyzed (2")


def test_interrupted_scans_are_reported(capsys: Capture, field: Path) -> None:
    with small_store(field) as store:
        walk = StoredWalk(store)
        visit = walk.visit(LATER_DAYS)
        for tag in (12, 21, 21, 22):
            saved = store.save(raw_pair(tag), visit, tag_expected=tag, is_followed=True)
            walk.read(saved.key, tag)
        turned_down = walk.take(visit, 23).key
        walk.read(turned_down, 23)
        walk.discard(turned_down)
    _, out, _ = run(capsys, "forecast", "--data", field, "--json")
    document = {each["code"]: each["text"] for each in json.loads(out)["warnings"]}
    assert "2 clusters" in document["undecided_captures"]


def test_report_shows_each_cluster_with_its_photo(
    capsys: Capture, field: Path, tmp_path: Path
) -> None:
    page = tmp_path / "north.html"
    code, _, err = run(capsys, "forecast", "--data", field, "--report", page)
    assert code == ExitCode.OK and str(page) in err
    text = page.read_text()
    assert text.count("data:image/jpeg;base64,") == 2
    assert "Fruit set of North" in extract_page_text(text)
    assert "The cluster at tag 12" in text


@pytest.mark.parametrize(("photos", "count"), [(False, 0), (1, 1), (True, 2)])
def test_photos_in_a_report_can_be_limited(field: Path, photos: int, count: int) -> None:
    with fieldcam.open(field) as data:
        text = data.block("North").forecast(photos=photos).to_html()
    assert text.count("data:image/jpeg;base64,") == count


def test_uncertain_match_gets_its_photo_first(field: Path, monkeypatch) -> None:
    match = UncertainMatch(12, None, "1", 0.5, date(2026, 5, 25))
    monkeypatch.setattr("fieldcam.growth.forecast.find_uncertain_matches", lambda *_: [match])
    with fieldcam.open(field) as data:
        text = data.block("North").forecast(photos=1).to_html()
    assert re.findall(r"The cluster at tag (\d+)", text) == ["12"]
    assert "To see any other" in extract_page_text(text)


def test_report_works_without_image_files(capsys: Capture, field: Path, tmp_path: Path) -> None:
    for file in (field / "objects").rglob("*.pgm"):
        file.unlink()
    page = tmp_path / "north.html"
    code, _, _ = run(capsys, "forecast", "--data", field, "--report", page)
    assert code == ExitCode.OK
    # A strip without photos still shows the sizes.
    assert page.read_text().count("data:image/jpeg;base64,") == 2


def test_a_caliper_table_has_a_page_too(capsys: Capture, tmp_path: Path) -> None:
    table = tmp_path / "gala.csv"
    record = measured_block(
        PlannedBlock.plan(61, 20), Measuring(SizeSource.CALIPERS, (0, 4, 8)), 61
    )
    table.write_text(format_wide_table(record))
    page = tmp_path / "gala.html"
    plan = ("--bloom-clusters", 100, "--target", 1, "--sprayed", "2026-05-11")
    code, _, _ = run(capsys, "forecast", table, *plan, "--report", page)
    assert code == ExitCode.OK
    text = extract_page_text(page.read_text())
    assert "Fruit set of gala" in text and "NO RECOMMENDATION" in text and "spray 11 May" in text


@pytest.mark.parametrize(
    ("options", "says"),
    [
        (["--block", "South"], 'Blocks: "North".'),
        (["--target", "50"], "--target requires a caliper table"),
        (["--report", "page.pdf"], "must end in .html"),
        (["--report", "nowhere/page.html"], "nowhere"),
        (["--associate", "magic"], "magic"),
    ],
    ids=lambda value: " ".join(value) if isinstance(value, list) else "",
)
def test_impossible_forecast_gives_one_line_error(
    capsys: Capture, field: Path, options: list[str], says: str
) -> None:
    done = run(capsys, "forecast", "--data", field, *options)
    assert_one_line_error(*done, ExitCode.BAD_INPUT)
    assert says in done[2]


def test_block_without_visits_is_reported(capsys: Capture, tmp_path: Path) -> None:
    folder = tmp_path / "new"
    with small_store(folder) as store:
        StoredWalk(store)
    assert_one_line_error(*run(capsys, "forecast", "--data", folder), ExitCode.BAD_INPUT)


def test_date_without_visit_is_reported_after_tracking(capsys: Capture, field: Path) -> None:
    code, out, err = run(capsys, "forecast", "--data", field, "--from", "2026-05-20")
    assert (code, out) == (ExitCode.BAD_INPUT, "")
    assert err.splitlines()[-1].startswith("fieldcam: Block North was not measured on 2026-05-20.")
