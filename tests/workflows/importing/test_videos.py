"""A video as a camera and as an import, and what is wrong with videos."""

import json
import os
import time
from collections.abc import Callable
from datetime import UTC, date, datetime
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pytest
from support.phones import encode
from support.recorded_pairs import FakeAnalyst, ImmediateAnalyzer
from support.recordings import (
    FRAMES_PER_PASS,
    choose_views,
    crash,
    disturb,
    read_frames,
    read_video_info,
    read_videos,
    write_video,
)

from fieldcam.camera import recording
from fieldcam.camera.autocapture.orbit import ARC_VIEWS
from fieldcam.camera.recording import Playback, RecordedCamera
from fieldcam.errors import ExitCode, VideoError
from fieldcam.season.commands.blocks import import_route
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.store import open_store
from fieldcam.types import (
    DataKind,
    Expectation,
    ImageU8,
    PlannedRoute,
    PlannedStop,
    Reason,
    ReasonCode,
    SavedCapture,
    Status,
)
from fieldcam.types.fruitlet_lists import PASS_VIEWS
from fieldcam.types.serialization import EncodedResult
from fieldcam.ui.cli import main
from fieldcam.ui.demo.block import CALIBRATION, VISITS
from fieldcam.workflows.importing import run
from fieldcam.workflows.importing.files import Video, check_stereo_frames, find_files
from fieldcam.workflows.importing.requests import HoldCode, ImportReport, ImportRequest, Outcome

pytestmark = pytest.mark.integration
DEMO, DAY, NOON = VISITS[0].video, date(2026, 5, 21), datetime(2026, 5, 21, 12, tzinfo=UTC)
FIRST_PASS = 0.5
"""The fraction of the video's bytes that holds its first loop."""
Capture = pytest.CaptureFixture[str]


def run_import(tmp_path: Path, video: Path, *options: str) -> int:
    arguments = "--block", "North", "--calibration", str(CALIBRATION), *options
    return main(["--data", str(tmp_path / "data"), "import", str(video), *arguments])


def cut_short(path: Path, fraction: float) -> Path:
    content = DEMO.read_bytes()
    path.write_bytes(content[: int(fraction * len(content))])
    return path


def import_with(tmp_path: Path, video: Path, analyst: FakeAnalyst) -> ImportReport:
    request = ImportRequest((video,), tmp_path / "data", "North", calibration=CALIBRATION, day=DAY)
    return run.run_import(request, service=ImmediateAnalyzer(analyst))


class InterruptedAnalyst(FakeAnalyst):
    """An analysis during whose third view the user presses Ctrl+C, once."""

    is_interrupted = False

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        if len(self.asked) == 2 and not self.is_interrupted:
            self.is_interrupted = True
            raise KeyboardInterrupt
        return super().analyze(saved, expectation)


def test_truncated_video_is_imported_as_far_as_it_goes_and_only_once(
    tmp_path: Path, capsys: Capture
) -> None:
    video, documents = cut_short(tmp_path / "walk.mp4", FIRST_PASS), list[dict[str, Any]]()
    for _ in range(2):
        assert run_import(tmp_path, video, "--date", str(DAY), "--json") == ExitCode.OK
        documents.append(json.loads(capsys.readouterr().out))
    counts = [[each[key] for key in ("added", "known", "finished")] for each in documents]
    assert counts == [[PASS_VIEWS, 0, 1], [0, PASS_VIEWS, 1]]
    assert "breaks off" in documents[0]["files"][0]["reason"]


def test_interrupted_import_continues(tmp_path: Path) -> None:
    video, analyst = cut_short(tmp_path / "walk.mp4", FIRST_PASS), InterruptedAnalyst()
    with pytest.raises(KeyboardInterrupt):
        import_with(tmp_path, video, analyst)
    assert import_with(tmp_path, video, analyst).added == PASS_VIEWS
    assert len(analyst.asked) == PASS_VIEWS
    with open_store(tmp_path / "data") as store:
        season = store.choose_season("North")
    scan = season.get_scan(8, DAY)
    assert scan.list_pass(scan.captures[0]) == list(scan.captures)
    # The stored frame is the one of its time, to within a gray level.
    saved = season.locate_files(scan.captures[0])
    taken_at = saved.exposure.taken_at
    frame, following = read_frames(DEMO, round(8 * (taken_at - NOON).total_seconds()), 2)
    stored = np.asarray(cv2.imread(str(saved.left)), np.float32)
    assert np.abs(stored - frame).mean() < 1 < np.abs(stored - following).mean()


@pytest.mark.parametrize(("blind_s", "views"), [(1, 3), (5, 4)])
def test_cluster_can_be_filmed_again_after_a_false_start(
    tmp_path: Path, blind_s: int, views: int
) -> None:
    """After a short gap the pass goes on, and after a long one another takes its own first view."""
    frames = list(read_frames(DEMO, 0, 26))
    video = write_video(tmp_path / "walk.avi", [*frames[:11], *[frames[0]] * 8 * blind_s, *frames])
    assert [tag_id for tag_id, _ in choose_views(video, CALIBRATION)] == [8] * views


def test_one_way_arc_gets_five_views(tmp_path: Path) -> None:
    """The bottom of the loop, with a rest at each end, is a pass as version 0.5.0 asked for."""
    first, *middle, last = read_frames(DEMO, 32, 14)
    video = write_video(tmp_path / "walk.avi", [*[first] * 3, *middle, *[last] * 11], 4)
    assert [tag_id for tag_id, _ in choose_views(video, CALIBRATION)] == [8] * ARC_VIEWS


def test_cluster_with_few_views_is_reported(tmp_path: Path, capsys: Capture) -> None:
    video = write_video(tmp_path / "walk.avi", read_frames(DEMO, 0, 11))
    assert run_import(tmp_path, video, "--date", str(DAY)) == ExitCode.OK
    assert "With only 1 usable photo" in capsys.readouterr().out


def test_tag_that_is_not_on_the_planned_route_is_reported(tmp_path: Path, capsys: Capture) -> None:
    with open_store(tmp_path / "data", DataKind.FIELD) as store:
        route = PlannedRoute((PlannedStop("1", 30),), ())
        import_route(store, store.ensure_block(BlockCreated("North")), route)
    video = cut_short(tmp_path / "walk.mp4", 0.1)
    assert run_import(tmp_path, video, "--date", str(DAY)) == ExitCode.BAD_INPUT
    assert "Tag 8 has no loop, because it is not on the block's route." in capsys.readouterr().err


def test_import_stops_if_the_halves_are_no_stereo_pair(tmp_path: Path) -> None:
    analyst = FakeAnalyst(status=Status.RETAKE, flaw=Reason(ReasonCode.MISPAIRED, "They differ."))
    (file,) = import_with(tmp_path, cut_short(tmp_path / "walk.mp4", FIRST_PASS), analyst).files
    assert file.outcome is Outcome.UNUSABLE and "not a stereo pair" in file.reason
    assert len(analyst.asked) < PASS_VIEWS


SPOILED: dict[str, Callable[[ImageU8], ImageU8]] = {
    "is mirrored": lambda frame: frame[:, ::-1],
    "is not side by side": lambda frame: frame[:, :1440],
    "has frames of 1440 x 540": lambda frame: frame[::2, ::2],
    "No tag was near the center": lambda frame: np.roll(frame, -300, axis=1),
    "No tag could be read": lambda frame: frame // 255,
}


@pytest.mark.parametrize("message", SPOILED)
def test_unusable_video_stores_nothing(tmp_path: Path, capsys: Capture, message: str) -> None:
    video = write_video(tmp_path / "walk.avi", map(SPOILED[message], read_frames(DEMO, 5, 12)))
    assert run_import(tmp_path, video, "--date", str(DAY)) == ExitCode.BAD_INPUT
    assert message in capsys.readouterr().err and not list(tmp_path.rglob("*.jpg"))


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"not a video" * 100,
        DEMO.read_bytes()[:600],
        f"ffconcat version 1.0\nfile {DEMO}\n".encode(),
        f"#EXTM3U\n#EXT-X-TARGETDURATION:9\n#EXTINF:9,\nfile://{DEMO}\n#EXT-X-ENDLIST\n".encode(),
    ],
    ids=["empty", "text", "header", "concat", "playlist"],
)
def test_file_that_is_no_video_is_refused(tmp_path: Path, content: bytes) -> None:
    (tmp_path / "walk.mp4").write_bytes(content)
    assert run_import(tmp_path, tmp_path / "walk.mp4", "--date", str(DAY)) == ExitCode.BAD_INPUT
    assert not (tmp_path / "data").exists()


def test_date_comes_from_the_option_or_the_container_and_never_from_the_file(
    tmp_path: Path,
) -> None:
    dated = cut_short(tmp_path / "dated.mp4", 0.05)
    undated = write_video(tmp_path / "undated.avi", read_frames(DEMO, 5, 1))
    os.utime(dated, (0, 1e9))
    with_date, without = (Video(each, read_video_info(each), "") for each in (dated, undated))
    assert with_date.start_on(None) == NOON and with_date.check_date(None) is None
    for video in (with_date, without):
        assert video.start_on(date(2026, 5, 30)).date() == date(2026, 5, 30)
    for hold_reason in (without.check_date(None), with_date.check_date(date(2962, 5, 21))):
        assert hold_reason is not None and hold_reason.kind is HoldCode.NO_DATE


@pytest.mark.parametrize("matrix", [(0, 1, 0, -1, 0), (-1, 0, 0, 0, -1)], ids=["90", "180"])
def test_rotation_flag_is_ignored(tmp_path: Path, matrix: tuple[int, ...]) -> None:
    plain = cut_short(tmp_path / "plain.mp4", 0.05)
    content = bytearray(plain.read_bytes())
    at = content.index(b"tkhd") + 44
    content[at : at + 20] = (np.array(matrix) << 16).astype(">i4").tobytes()
    (flagged := tmp_path / "flagged.mp4").write_bytes(content)
    assert cv2.VideoCapture(str(flagged)).get(cv2.CAP_PROP_ORIENTATION_META)
    with RecordedCamera(plain, NOON) as one, RecordedCamera(flagged, NOON) as other:
        first, second = one.preview(0), other.preview(0)
    assert first is not None and second is not None and np.array_equal(first.left, second.left)


def list_preview_times(camera: RecordedCamera) -> list[float]:
    return [each.time_s for each in iter(lambda: camera.preview(0), None)]


def write_noise(path: Path, count: int, frames_per_s: float, sharp: int = -1) -> Path:
    noise = np.random.default_rng(0).integers(0, 255, (64, 160, 3), np.uint8)
    soft = np.asarray(cv2.blur(noise, (5, 5)), np.uint8)
    return write_video(path, (noise if k == sharp else soft for k in range(count)), frames_per_s)


@pytest.mark.parametrize(("frames_per_s", "previews"), [(5, 10), (30, 16), (60, 16)])
def test_previews_follow_the_timestamps(tmp_path: Path, frames_per_s: int, previews: int) -> None:
    video = write_noise(tmp_path / "walk.avi", 2 * frames_per_s, frames_per_s)
    with RecordedCamera(video, NOON) as camera:
        times_s = list_preview_times(camera)
    assert (len(times_s), times_s[0]) == (previews, 0) and 1.79 < times_s[-1] < 2


def test_variable_frame_rate_is_read_from_the_timestamps(tmp_path: Path) -> None:
    """The table of frame durations is rewritten, so the stated frame rate is only an average."""
    frames = (np.full((64, 160, 3), 8 * k, np.uint8) for k in range(8))
    writer = cv2.VideoWriter(
        str(video := tmp_path / "walk.mp4"), cv2.VideoWriter.fourcc(*"mp4v"), 8, (160, 64)
    )
    for frame in frames:
        writer.write(frame)
    writer.release()
    content = bytearray(video.read_bytes())
    at = content.index(b"stts") + 8
    step = int.from_bytes(content[at + 8 : at + 12])
    content[at : at + 12] = np.array([2, 4, step // 4, 4, 3 * step // 2], ">u4").tobytes()
    for box in (b"moov", b"trak", b"mdia", b"minf", b"stbl", b"stts"):
        start = content.index(box) - 4
        content[start : start + 4] = (int.from_bytes(content[start : start + 4]) + 8).to_bytes(4)
    video.write_bytes(content)
    with RecordedCamera(video, NOON) as camera:
        assert list_preview_times(camera) == pytest.approx([0, 0.125, 0.3125, 0.5, 0.6875])


def test_photo_is_the_sharpest_frame_of_its_interval(tmp_path: Path) -> None:
    with RecordedCamera(write_noise(tmp_path / "walk.avi", 12, 32, sharp=6), NOON) as camera:
        for _ in range(2):
            camera.preview(0)
        assert camera.capture(0).timestamp_ns == 6 / 32 * 1e9
        assert list_preview_times(camera) == [0.25]


def test_pause_and_the_announced_end_repeat_the_frame(tmp_path: Path) -> None:
    ended: list[bool] = []
    playback = Playback(lambda: ended.append(True))
    with RecordedCamera(write_noise(tmp_path / "walk.avi", 2, 8), NOON, playback) as camera:
        first, playback.is_paused = camera.preview(0), True
        assert camera.preview(0) is first
        playback.is_paused = False
        last = camera.preview(0)
        assert last is not None and (last.time_s, ended) == (0.125, [])
        assert camera.preview(0) is last and ended == [True]


def test_held_video_skips_no_frame(tmp_path: Path) -> None:
    playback = Playback(held_until_s=float("inf"))
    with RecordedCamera(write_noise(tmp_path / "a.avi", 3, 8), NOON, playback) as camera:
        assert camera.preview(0) is camera.preview(0)
        playback.held_until_s = 0.0
        for time_s in 0.125, 0.25:
            camera.preview(0)
            assert camera.time_s == time_s


def test_crash_of_the_decoder_is_an_error_about_the_file(monkeypatch: pytest.MonkeyPatch) -> None:
    assert read_video_info(DEMO).duration_s == 2 * FRAMES_PER_PASS / 8
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]))
    monkeypatch.setattr(recording, "_read_preview", crash)
    with RecordedCamera(DEMO, NOON) as camera, pytest.raises(VideoError, match="damaged"):
        camera.preview(0)


def test_pass_survives_tremor_and_a_neighboring_tag_at_any_speed(tmp_path: Path) -> None:
    frames = list(disturb(read_frames(DEMO, 0, FRAMES_PER_PASS)))
    for frames_per_s in (4, 16):
        views = choose_views(write_video(tmp_path / "walk.avi", frames, frames_per_s), CALIBRATION)
        assert {tag_id for tag_id, _ in views} == {8} and 7 <= len(views) <= PASS_VIEWS


def test_pass_continues_in_the_next_file(tmp_path: Path) -> None:
    frames = list(read_frames(DEMO, 0, FRAMES_PER_PASS))
    parts = [
        write_video(tmp_path / "9.avi", frames[:24]),
        write_video(tmp_path / "10.avi", frames[24:]),
    ]
    assert find_files([tmp_path]) == parts
    first, second = read_videos(CALIBRATION, *parts)
    assert [len(each.shots) for each in first.passes] == [PASS_VIEWS]
    assert not (second.passes or first.notes or second.notes)


def test_recording_that_was_not_closed_gets_a_warning(tmp_path: Path, capsys: Capture) -> None:
    video = encode(tmp_path / "walk.mkv", read_frames(DEMO, 0, 11), options={"live": "1"})
    assert run_import(tmp_path, video, "--date", str(DAY), "--json") == ExitCode.OK
    assert "not closed" in json.loads(capsys.readouterr().out)["files"][0]["reason"]


def test_picture_with_black_bars_names_the_canvas(tmp_path: Path) -> None:
    (frame,) = read_frames(DEMO, 5, 1)
    fitted = np.zeros((1080, 1920, 3), np.uint8)
    fitted[180:900] = cv2.resize(frame, (1920, 720))
    video = write_video(tmp_path / "walk.avi", [fitted])
    with pytest.raises(VideoError, match=r"black bars.*2880 x 1080"):
        check_stereo_frames(video, read_video_info(video), CALIBRATION)


@pytest.mark.skipif(not hasattr(time, "tzset"), reason="The time zone cannot be changed.")
def test_local_time_that_claims_to_be_utc_is_not_taken_for_the_night_before(
    tmp_path: Path, capsys: Capture
) -> None:
    stated = {"creation_time": "2026-05-21T09:14:00Z"}
    video = encode(tmp_path / "walk.mp4", read_frames(DEMO, 0, 11), metadata=stated)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "PDT7")
        time.tzset()
        codes = run_import(tmp_path, video), run_import(tmp_path, video, "--date", str(DAY))
    time.tzset()
    assert codes == (ExitCode.CHECK_FAILED, ExitCode.OK) and "--date" in capsys.readouterr().err
