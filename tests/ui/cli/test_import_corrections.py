"""An import can be replaced or withdrawn, and one that contradicts the data changes nothing."""

import json
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from support.factories.clusters import Pose, made_view, ring
from support.factories.results import encoded
from support.recorded_pairs import FakeAnalyst, ImmediateAnalyzer, write_calibration, write_pairs
from support.recordings import read_frames, read_video_info, write_video
from support.requests import apply, do
from support.requests import on as with_number
from support.screens import LARGE, AppDriver, drive

from fieldcam.errors import ExitCode
from fieldcam.season.commands.calipers import enter_caliper, open_cluster
from fieldcam.season.commands.checks import remove
from fieldcam.season.commands.visit import OpenVisit, VisitReader
from fieldcam.storage.journal import events
from fieldcam.storage.journal.fold import fold
from fieldcam.storage.store.recovery import verify_folder
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store, open_read_only, open_store
from fieldcam.types import DataKind, Expectation, SavedCapture, Status
from fieldcam.types.serialization import EncodedResult
from fieldcam.ui.cli import main
from fieldcam.ui.demo.block import CALIBRATION, VISITS
from fieldcam.workflows.importing.files import Video, hash_video
from fieldcam.workflows.importing.view_selection import Decoder

pytestmark = pytest.mark.integration
FIRST, SECOND = date(2026, 5, 21), date(2026, 5, 25)
TWO_DAYS = "2026-05-21/17_1", "2026-05-25/17_1"
SHORT_PASS = 5, 16
"""The first frame and the number of frames of a pass with two views."""


@dataclass
class GrowingAnalyst(FakeAnalyst):
    """A fake analyzer whose fruitlets have a size that a test can change."""

    diameter_mm: float = 9.0

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        result = super().analyze(saved, expectation).decoded
        pose = Pose(orbit_deg=(-35, 0, 35)[len(self.asked) % 3])
        seen = made_view("", ring([self.diameter_mm] * 3), pose).result
        return encoded(replace(result, fruitlets=seen.fruitlets))


@dataclass
class Command:
    """`fieldcam import` on one data folder."""

    data: Path
    capsys: pytest.CaptureFixture[str]
    analyst: GrowingAnalyst

    def run(self, *arguments: object) -> dict[str, Any]:
        code = main(["--data", str(self.data), "import", *map(str, arguments), "--json"])
        out, err = self.capsys.readouterr()
        assert code == ExitCode.OK, err
        document: dict[str, Any] = json.loads(out)
        return document

    def refuse(self, *arguments: object, code: ExitCode = ExitCode.BAD_INPUT) -> str:
        """Run an import that must store nothing, and return its message."""
        before = self.list_files()
        assert main(["--data", str(self.data), "import", *map(str, arguments)]) == code
        assert self.list_files() == before
        return self.capsys.readouterr().err.splitlines()[-1]

    def hold(self, *arguments: object) -> str:
        """Run an import whose passes must all be held back, and return its message."""
        return self.refuse(*arguments, code=ExitCode.CHECK_FAILED)

    def list_files(self) -> tuple[bytes, list[Path]]:
        images = self.data.glob("objects/*/*.[jp][pn]g")
        return (self.data / "journal.jsonl").read_bytes(), sorted(images)

    def load(self, block: str = "North") -> StoredSeason:
        with open_read_only(self.data) as store:
            return store.choose_season(block)

    def query(self, sql: str) -> list[Any]:
        with closing(sqlite3.connect(self.data / "fieldcam.db")) as database:
            return database.execute(sql).fetchall()


@pytest.fixture
def command(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> Command:
    analyst = GrowingAnalyst()

    @contextmanager
    def start_fake(*_: object) -> Iterator[ImmediateAnalyzer]:
        yield ImmediateAnalyzer(analyst)

    monkeypatch.setattr("fieldcam.worker.submission.start_analysis", start_fake)
    open_store(tmp_path / "data", DataKind.FIELD).close()
    return Command(tmp_path / "data", capsys, analyst)


@pytest.fixture
def days(tmp_path: Path) -> tuple[Path, Path]:
    """Two folders, each with one day's pair of tag 17."""
    first = write_pairs(tmp_path / "first", TWO_DAYS)
    second = write_calibration(tmp_path / "second/calibration.yml").parent
    (first / str(SECOND)).rename(second / str(SECOND))
    return first, second


@pytest.fixture(scope="module")
def videos(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Path]:
    """A short, undated pass of tag 8 from each of the demo's visits."""
    folder = tmp_path_factory.mktemp("videos")
    one = write_video(folder / "one.avi", read_frames(VISITS[0].video, *SHORT_PASS))
    return one, write_video(folder / "two.avi", read_frames(VISITS[1].video, *SHORT_PASS))


def on(day: date | None, block: str = "North", calibration: Path = CALIBRATION) -> list[object]:
    dated = [] if day is None else ["--date", day]
    return ["--block", block, "--calibration", calibration, *dated]


def state_date(monkeypatch: pytest.MonkeyPatch, video: Path, day: date) -> None:
    """Make every video state a day, which an AVI file cannot."""
    noon = datetime(day.year, day.month, day.day, 12, tzinfo=UTC)
    info = replace(read_video_info(video), recorded_at=noon)
    monkeypatch.setattr(Decoder, "open_video", lambda *_: Video(video, info, hash_video(video)))


def test_withdrawal_leaves_only_the_files_and_can_be_imported_again(
    command: Command, days: tuple[Path, Path]
) -> None:
    command.run(days[0], "--block", "North")
    fruitlets, images = command.query("SELECT * FROM fruitlets"), command.list_files()[1]
    (withdrawn,) = command.run(days[0], "--withdraw")["withdrawn"]
    assert withdrawn == {"block": "North", "date": str(FIRST), "photos": 1, "corrections": 0}
    season = command.load()
    assert (season.route, season.visits, season.clusters, season.waiting) == ((), {}, {}, 0)
    for table in ("fruitlets", "detections", "captures", "visits"):
        assert command.query(f"SELECT * FROM {table}") == []
    assert command.list_files()[1] == images and verify_folder(command.data).is_ok
    assert "already withdrawn" in command.refuse(days[0], "--withdraw")
    assert "--replace" in command.refuse(days[0], "--block", "North")
    assert command.run(days[0], "--block", "North", "--replace")["added"] == 1
    assert command.query("SELECT * FROM fruitlets") == fruitlets != []


@pytest.mark.parametrize("mistake", ["block", "day", "tag", "calibration"])
def test_folder_that_contradicts_its_import_must_replace_it(
    command: Command, days: tuple[Path, Path], mistake: str
) -> None:
    folder, block = days[0], "South" if mistake == "block" else "North"
    command.run(folder, "--block", "North")
    if mistake == "day":
        (folder / str(FIRST)).rename(folder / "2027-05-21")
    elif mistake == "tag":
        for path in list(folder.glob("*/17_*")):
            path.rename(path.with_name(path.name.replace("17", "18")))
    elif mistake == "calibration":
        write_calibration(folder / "calibration.yml", 63.0)
    assert "--replace" in command.hold(folder, "--block", block, "--force")
    assert command.run(folder, "--block", block, "--replace")["added"] == 1
    day, tag = "2027-05-21" if mistake == "day" else str(FIRST), 18 if mistake == "tag" else 17
    assert command.query("SELECT block, date, tag FROM captures") == [(block, day, tag)]
    assert command.run(folder, "--block", block)["known"] == 1


def test_bad_replacement_keeps_the_earlier_import(
    command: Command, days: tuple[Path, Path]
) -> None:
    command.run(days[0], "--block", "North")
    command.analyst.status = Status.RETAKE
    assert "--force" in command.hold(days[0], "--block", "North", "--replace")
    (days[0] / "calibration.yml").write_text("nonsense")
    command.refuse(days[0], "--block", "North", "--replace")
    assert command.load().load_state(17, FIRST).is_known


def test_later_visit_keeps_its_numbers_and_rates_after_a_replacement(
    command: Command, days: tuple[Path, Path]
) -> None:
    command.run(days[0], "--block", "North")
    command.analyst.diameter_mm = 11.0
    command.run(days[1], "--block", "North")
    sql = "SELECT number, round(rate_mm_per_day, 2) FROM fruitlets WHERE date = '2026-05-25'"
    command.run(days[0], "--withdraw")
    assert command.query(sql) == [(1, None), (2, None), (3, None)]
    command.analyst.diameter_mm = 10.0
    command.run(days[0], "--block", "North", "--replace")
    assert command.query(sql) == [(1, 0.25), (2, 0.25), (3, 0.25)]


def test_later_caliper_sheet_keeps_its_fruitlets_after_a_replacement(
    command: Command, days: tuple[Path, Path]
) -> None:
    command.run(days[0], "--block", "North")
    with open_store(command.data) as store:
        visit = OpenVisit(store, store.ensure_visit(command.load().block.id, SECOND))
        apply(visit, do(open_cluster, 17))
        for number in (1, 2, 3):
            apply(visit, do(enter_caliper, 9.0 + number, number), is_approved=True)
    command.run(days[0], "--block", "North", "--replace")
    rates = [each.rate_mm_per_day for each in command.load().load_list(17, SECOND).fruitlets]
    assert rates == pytest.approx([0.25, 0.5, 0.75])


def test_correction_of_a_withdrawn_fruit_does_not_pass_to_another(
    command: Command, days: tuple[Path, Path]
) -> None:
    command.run(days[0], "--block", "North")
    with open_store(command.data) as store:
        visit = OpenVisit(store, store.choose_season("North").visits[FIRST].ids[0])
        apply(visit, with_number(1, remove, tag_id=17))
    count = len(command.load().load_list(17, FIRST).fruitlets) + 1
    assert command.run(days[0], "--withdraw")["withdrawn"][0]["corrections"] == 1
    (days[1] / str(SECOND)).rename(days[1] / str(FIRST))
    command.run(days[1], "--block", "North")
    assert command.load().load_list(17, FIRST).present == count


def test_withdrawal_counts_on_a_laptop_that_worked_on_the_import(
    command: Command, days: tuple[Path, Path], tmp_path: Path
) -> None:
    def send(source: Store, target: Store) -> None:
        for device in source.journal.list_devices():
            target.ingest(source.journal.read_range(device, 1, 10**6))

    command.run(days[0], "--block", "North")
    block, (capture,) = command.load().block.id, command.load().captures.values()
    with open_store(tmp_path / "other", DataKind.FIELD) as other:
        with open_store(command.data) as store:
            send(store, other)
        other.append(events.WalkOpened(block, capture.taken.visit))
        other.append(events.PhotoNoted(capture.id, "Windy."))
        command.run(days[0], "--withdraw")
        with open_store(command.data) as store:
            send(store, other)
        entries = [*other.journal.read(None)[0], *other.journal.read(block)[0]]
    season = fold(reversed(entries), block)
    assert (season.captures, season.route, season.waiting) == ({}, (), 0)
    assert list(season.visits) == [FIRST]  # Its app has the visit open.


def test_route_and_check_screens_show_a_withdrawal(command: Command, tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("o")
        assert "✓" not in driven.read("#trees") and "17" in driven.read("#trees")
        await driven.press("c")
        assert driven.title == "Check" and "9.0" not in driven.text

    folder = write_pairs(tmp_path / "season", TWO_DAYS)
    command.run(folder, "--block", "North")
    season = command.load()
    block, visit = season.block.id, season.visits[SECOND].ids[0]
    with open_store(command.data) as store:
        store.append(events.TagAssigned(block, 17, "1"))
        store.append(events.WalkOpened(block, visit))
        command.run(folder, "--withdraw")
        state = VisitReader(store, visit).build_state()
    drive(LARGE, script)


def test_views_that_contradict_a_finished_scan_need_insisting(
    command: Command, days: tuple[Path, Path]
) -> None:
    command.run(days[0], "--block", "North")
    (days[1] / str(SECOND)).rename(days[1] / str(FIRST))
    command.analyst.diameter_mm = 11.0
    assert "--force" in command.hold(days[1], "--block", "North")
    assert command.run(days[1], "--block", "North", "--force")["added"] == 1


def test_summary_says_why_views_were_left_out_also_when_repeated(
    command: Command, tmp_path: Path
) -> None:
    command.analyst.status = Status.RETAKE
    command.run(write_pairs(tmp_path / "a", ["2026-05-21/17_1", "2026-05-21/17_2"]), "--block", "N")
    command.analyst.status = Status.ACCEPT
    folder = write_pairs(tmp_path / "a", [f"2026-05-21/17_{view}" for view in (1, 2, 3)])
    for _ in range(2):
        (cluster,) = command.run(folder, "--block", "N")["clusters"]
        assert (cluster["views"], cluster["usable_views"]) == (3, 1)
        assert cluster["notes"][0] == "2 photos left out: The image is blurred."


def test_video_is_replaced_with_another_calibration_and_found_under_any_name(
    command: Command, videos: tuple[Path, Path], tmp_path: Path
) -> None:
    stale = tmp_path / "stale.yml"
    stale.write_text(CALIBRATION.read_text().replace("-103.27", "-108.43"))
    command.analyst.status = Status.RETAKE
    command.run(videos[0], *on(FIRST, calibration=stale))
    assert command.load().route == ()  # No usable view shows the tag.
    command.analyst.status = Status.ACCEPT
    renamed = shutil.copy(videos[0], tmp_path / "renamed.avi")
    assert "another calibration" in command.hold(renamed, *on(FIRST))
    assert "block North" in command.hold(renamed, *on(FIRST, "South", stale))
    (cluster,) = command.run(renamed, *on(FIRST), "--replace")["clusters"]
    assert (cluster["usable_views"], cluster["outcome"]) == (2, "unknown")  # The pass is short.
    season = command.load()
    used = {season.locate_files(each).calibration for each in season.captures.values()}
    assert [each and each.read_bytes() for each in used] == [CALIBRATION.read_bytes()]
    assert season.route == (8,)


def test_another_video_adds_a_pass_that_is_withdrawn_alone(
    command: Command, videos: tuple[Path, Path]
) -> None:
    first, second = (command.run(each, *on(FIRST))["added"] for each in videos)
    scan = command.load().get_scan(8, FIRST)
    assert [len(scan.list_pass(scan.captures[k])) for k in (0, -1)] == [first, second]
    assert [each.taken.view for each in scan.captures] == list(range(1, first + second + 1))
    command.run(videos[1], "--withdraw")
    assert [e.id for e in command.load().captures.values()] == [e.id for e in scan.captures[:first]]


def test_date_that_a_video_contradicts_or_an_unset_clock_gave_needs_insisting(
    command: Command, videos: tuple[Path, Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    state_date(monkeypatch, videos[0], date(2016, 3, 1))
    assert "--date" in command.hold(videos[0], *on(None))
    state_date(monkeypatch, videos[0], date.today().replace(month=1, day=1))
    assert "--date" in command.hold(videos[0], *on(None))
    state_date(monkeypatch, videos[0], FIRST + timedelta(days=1))
    assert "--force" in command.hold(videos[0], *on(FIRST))
    assert command.run(videos[0], *on(FIRST), "--force")["added"] == 2


def test_converted_and_trimmed_copy_adds_nothing(
    command: Command, videos: tuple[Path, Path], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.undo()  # A copy is recognized by where the analysis finds the tag.
    copy = write_video(tmp_path / "copy.avi", (each // 8 * 7 for each in read_frames(videos[0], 1)))
    together = command.run(videos[0], copy, *on(FIRST))
    assert "not imported" in command.refuse(copy, "--withdraw")
    assert "copy of one.avi" in command.hold(copy, *on(SECOND))
    assert command.run(copy, *on(FIRST))["added"] == 0
    assert command.run(videos[0], "--withdraw")["withdrawn"][0]["photos"] == together["added"]


def test_pass_continues_in_the_next_file(command: Command, tmp_path: Path) -> None:
    (card := tmp_path / "card").mkdir()
    write_video(card / "part9.avi", read_frames(VISITS[0].video, 5, 12))
    last = write_video(card / "part10.avi", read_frames(VISITS[0].video, 17, 12))
    command.run(card, *on(FIRST))
    scan = command.load().get_scan(8, FIRST)
    assert scan.list_pass(scan.captures[0]) == list(scan.captures)
    assert len({each.taken.frame.sha256 for each in scan.captures if each.taken.frame}) == 2
    assert "part9.avi" in command.refuse(last, "--withdraw")
    command.run(card, "--withdraw")
    assert command.load().captures == {}


def test_withdrawal_from_another_block_is_refused(
    command: Command, days: tuple[Path, Path]
) -> None:
    command.run(days[0], "--block", "North")
    assert "block North" in command.refuse(days[0], "--withdraw", "--block", "South")
    assert command.run(days[0], "--withdraw", "--block", "North")["withdrawn"]


def test_another_tag_size_must_replace_the_import(
    command: Command, days: tuple[Path, Path]
) -> None:
    command.run(days[0], "--block", "North")
    assert "27.95 mm" in command.hold(days[0], "--block", "North", "--tag-size-mm", 30)
    command.run(days[0], "--block", "North", "--tag-size-mm", 30, "--replace")
    assert command.load().tag_size_mm == 30
