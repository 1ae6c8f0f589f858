"""A badly filmed loop gives right sizes, or none with a reason."""

import json
from pathlib import Path

import cv2
import numpy as np
import pytest
from support.cli import run
from support.phones import BADLY_FILMED, Frames, list_true_sizes_mm, read_loop
from support.recordings import paint_tag, read_frames, write_video

import fieldcam
from fieldcam.errors import ExitCode, VideoError
from fieldcam.types import ReasonCode
from fieldcam.ui.demo.block import CALIBRATION, VISITS
from fieldcam.vision.tags import detect_tags

pytestmark = pytest.mark.integration
Capture = pytest.CaptureFixture[str]
TRUE_MM = sorted(list_true_sizes_mm().values())
SLOW = pytest.mark.slow


@pytest.fixture(scope="module")
def loop() -> Frames:
    return read_loop()


def scan(tmp_path: Path, frames: Frames) -> fieldcam.Scan:
    (found,) = fieldcam.scan_video(write_video(tmp_path / "clip.avi", frames), phone=True)
    return found


@pytest.mark.parametrize(
    "name",
    [
        "longer-lens",
        "flapping-card",
        "fruit-in-the-hand",
        *(
            pytest.param(name, marks=SLOW)
            for name in (
                "zooming",
                "wider-lens",
                "slow-motion",
                "tag-rarely-read",
                "drifting-card-one-way",
            )
        ),
    ],
)
def test_every_size_is_a_true_one(tmp_path: Path, loop: Frames, name: str) -> None:
    fruitlets = json.loads(json.dumps(scan(tmp_path, BADLY_FILMED[name](loop)).to_dict()))[
        "fruitlets"
    ]
    assert len(fruitlets) >= len(TRUE_MM)
    for each in fruitlets:
        error_mm = min(abs(each["diameter_mm"] - true_mm) for true_mm in TRUE_MM)
        assert error_mm < min(2 * each["sd_mm"], 0.5)


@pytest.mark.parametrize(
    ("name", "code"),
    [
        ("little-movement", ReasonCode.TOO_LITTLE_MOVEMENT),
        ("turning-on-the-spot", ReasonCode.TOO_LITTLE_MOVEMENT),
        ("far-away", ReasonCode.TOO_FAR),
        pytest.param("blurred", ReasonCode.BLURRED, marks=SLOW),
    ],
)
def test_no_size_comes_with_a_reason(
    tmp_path: Path, loop: Frames, name: str, code: ReasonCode
) -> None:
    found = scan(tmp_path, BADLY_FILMED[name](loop))
    assert [each.code for each in found.problems] == [code]
    assert found.to_dict()["fruitlets"] == [] and found.tag == 8


def test_tag_that_is_cut_off_is_an_error_with_a_remedy(tmp_path: Path, loop: Frames) -> None:
    with pytest.raises(VideoError, match="all of its tag in the frame"):
        scan(tmp_path, BADLY_FILMED["tag-cut-off"](loop[:10]))


def test_copy_from_a_messenger_is_refused(tmp_path: Path, loop: Frames) -> None:
    with pytest.raises(VideoError, match="messenger"):
        scan(tmp_path, [np.asarray(cv2.resize(loop[0], (640, 480)), np.uint8)])


def test_stereo_video_is_not_taken_for_a_phones(tmp_path: Path) -> None:
    with pytest.raises(VideoError, match="Leave out --phone"):
        fieldcam.scan_video(VISITS[0].video, phone=True)
    bars = (450, 450), (0, 0), (0, 0)
    with pytest.raises(VideoError, match="each tag twice"):
        scan(tmp_path, [np.pad(each, bars) for each in read_frames(VISITS[0].video, 11, 3)])


@pytest.mark.parametrize("options", [(), ("--calibration", CALIBRATION)])
def test_phones_video_without_the_option_gets_the_hint(
    tmp_path: Path, loop: Frames, capsys: Capture, options: tuple[object, ...]
) -> None:
    clip = write_video(tmp_path / "2026-05-21.avi", loop[:1])
    for command in (["scan"], ["import", "--block", "North"]):
        code, _, err = run(capsys, *command, clip, *options, "--data", tmp_path / "data")
        assert code != ExitCode.OK and "--phone" in err


def test_first_try_prints_sizes_draws_them_and_stores_nothing(
    tmp_path: Path, loop: Frames, capsys: Capture
) -> None:
    clip = write_video(tmp_path / "clip.avi", loop[::2])
    overlay = tmp_path / "sizes.png"
    arguments = "--phone", "--json", "--overlay", overlay, "--data", tmp_path / "data"
    code, out, err = run(capsys, "scan", clip, *arguments)
    (cluster,) = json.loads(out)["clusters"]
    sizes_mm = sorted(each["diameter_mm"] for each in cluster["fruitlets"])
    assert (code, cluster["tag"], cluster["problems"]) == (ExitCode.OK, 8, [])
    assert sizes_mm == pytest.approx(TRUE_MM, abs=0.3)
    assert "Assumed" in err and "experimental" in err
    assert sorted(tmp_path.iterdir()) == [clip, overlay]


def test_stereo_video_is_scanned_with_its_calibration(tmp_path: Path) -> None:
    clip = write_video(tmp_path / "clip.avi", read_frames(VISITS[0].video, 0, 30))
    (found,) = fieldcam.scan_video(clip, calibration=CALIBRATION)
    sizes_mm = sorted(
        each["diameter_mm"] for each in json.loads(json.dumps(found.to_dict()))["fruitlets"]
    )
    assert sizes_mm == pytest.approx(TRUE_MM, abs=0.3)
    assert (drawn := found.overlay()) is not None and drawn.shape == (1080 + 240, 1440, 3)


def test_tag_that_is_first_seen_from_behind_does_not_make_a_clip_mirrored(
    tmp_path: Path, loop: Frames
) -> None:
    behind = loop[0][:, ::-1]
    assert scan(tmp_path, [*[behind] * 10, *[loop[0]] * 8]).tag == 8
    with pytest.raises(VideoError, match="mirrored"):
        scan(tmp_path, [behind] * 10)


def test_time_lapse_is_blamed_on_its_length(tmp_path: Path, loop: Frames) -> None:
    with pytest.raises(VideoError, match="normal video mode"):
        fieldcam.scan_video(write_video(tmp_path / "clip.avi", loop[::4], 30), phone=True)


@SLOW
def test_one_tag_on_two_clusters_gives_no_size(tmp_path: Path, loop: Frames) -> None:
    moved = read_loop(cluster=1)
    for frame in moved:
        for tag in detect_tags(frame):
            paint_tag(frame, tag.corners_px, 8)
    found = scan(tmp_path, [*loop, *moved])
    assert [each.code for each in found.problems] == [ReasonCode.TWO_LOOPS]
