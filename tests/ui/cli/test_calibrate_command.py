"""`fieldcam calibrate` turns image files or live captures into readable calibrations."""

import json
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from io import StringIO
from pathlib import Path

import cv2
import numpy as np
import pytest
from support.calibration_boards import (
    Rig,
    photograph,
    printed_charuco,
    printed_checkerboard,
    random_poses,
    random_rig,
)

from fieldcam.camera import discovery
from fieldcam.errors import CameraUnpluggedError, CaptureTimeoutError, ExitCode
from fieldcam.formats.capture_folders import read_pair_folder
from fieldcam.formats.images import read_image
from fieldcam.types import Calibration, ImageU8, PixelFormat, Preview, RawPair
from fieldcam.ui.cli import main
from fieldcam.ui.cli.checks import Health
from fieldcam.ui.cli.doctor import check_calibration
from fieldcam.vision.calibration.formats.readers import load_stereo_rig
from fieldcam.vision.calibration.formats.sources import WHOLE, open_documents
from fieldcam.vision.calibration.history import find_current_calibration
from fieldcam.vision.calibration.procedure import CalibrationResult

pytestmark = pytest.mark.integration

Capture = pytest.CaptureFixture[str]
Pair = tuple[ImageU8, ImageU8]
OPTIONS = ["--board", "charuco", "--squares", "6x4", "--square-mm", "30"]
VIEWS = 10


@pytest.fixture(autouse=True)
def folders(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Isolate the test from the user's own folders."""
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "xdg-data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "xdg-state"))
    monkeypatch.delenv("FIELDCAM_DATA", raising=False)


@pytest.fixture(scope="module")
def head() -> Rig:
    return random_rig(np.random.default_rng(7)).shrunk(3)


@pytest.fixture(scope="module")
def pairs(head: Rig) -> list[Pair]:
    """Rendered pairs, kept small for speed."""
    rng = np.random.default_rng(7)
    board = printed_charuco(6, 4, 30.0)
    poses = random_poses(rng, head, board, VIEWS)
    return [photograph(head, board, pose, rng, blur_px=0.6) for pose in poses]


def save(path: Path, image: ImageU8) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    cv2.imwrite(str(path), image)


@pytest.fixture
def folder(tmp_path: Path, pairs: list[Pair]) -> Path:
    """A folder with all pairs, plus one that shows no board."""
    place = tmp_path / "pairs"
    for i, (left, right) in enumerate([*pairs, (np.full_like(pairs[0][0], 90),) * 2], 1):
        save(place / f"{i}_left.png", left)
        save(place / f"{i}_right.png", right)
    return place


def test_folder_becomes_active_calibration(
    tmp_path: Path, folder: Path, head: Rig, capsys: Capture
) -> None:
    data = tmp_path / "data"
    save(folder / "12_left.png", np.zeros((9, 9), np.uint8))
    argv = ["calibrate", str(folder), "--data", str(data), "--accept"]  # Ten poses are too few.
    assert main([*argv, *OPTIONS]) == ExitCode.OK
    captured = capsys.readouterr()
    in_use = find_current_calibration(data)
    assert in_use is not None and str(in_use.parent) in captured.out
    assert (
        "12_left.png has no matching image" in captured.err
        and "The app will use this calibration from now on." in captured.err
    )
    rig = load_stereo_rig(in_use)
    # These images have one ninth as many pixels as real ones.
    assert rig.rectified.baseline_mm == pytest.approx(head.baseline_mm, abs=0.3)
    assert rig.left.camera_matrix[0, 0] == pytest.approx(head.left.fx, rel=5e-3)
    assert f"Baseline {rig.rectified.baseline_mm:.2f} mm" in captured.out
    known = check_calibration(data)
    assert known.health is Health.GOOD and known.text.startswith("0001-")
    in_use.write_text("M1: nothing")
    assert check_calibration(data).health is Health.BAD
    assert check_calibration(tmp_path).health is Health.WARNING
    rows = captured.out.split("\n\n")[0].splitlines()
    assert rows[0].split()[0] == "view" and len(rows) == 1 + VIEWS + 1
    assert rows[-1].endswith("no: neither camera sees the board")
    assert read_image(in_use.parent / "coverage.png").shape[1] == 1200


def test_assumed_size_of_the_squares_is_not_used_unasked(
    tmp_path: Path, folder: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.ui.cli.calibrate.OWN_SQUARES", (6, 4))
    monkeypatch.setattr(CalibrationResult, "warnings", ())
    command = ["calibrate", str(folder), "--data", str(data := tmp_path / "data")]
    assert main([*command, *OPTIONS[:-2]]) == ExitCode.OK
    assert "--square-mm" in capsys.readouterr().out and find_current_calibration(data) is None
    assert main([*command, *OPTIONS]) == ExitCode.OK
    assert find_current_calibration(data) is not None


@pytest.mark.parametrize("answer", ["yes", "no", None])
def test_fit_with_a_warning_is_kept_and_used_only_once_accepted(
    tmp_path: Path, folder: Path, answer: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    data = tmp_path / "data"

    def calibrate(*arguments: str | Path) -> float:
        assert main(["calibrate", *map(str, arguments), "--data", str(data)]) == ExitCode.OK
        in_use = find_current_calibration(data)
        assert in_use is not None
        return round(load_stereo_rig(in_use).rectified.baseline_mm / 10) * 10

    assert calibrate(folder, *OPTIONS, "--accept") == 60
    monkeypatch.setattr("fieldcam.ui.cli.calibrate.is_terminal", lambda: answer is not None)
    monkeypatch.setattr("sys.stdin", StringIO(f"{answer}\n" * 2))
    assert calibrate(folder, *OPTIONS[:-1], "15") == (30 if answer == "yes" else 60)
    kept = data / "calibrations" / "unaccepted-1"
    assert "No photo shows" in json.loads((kept / "report.json").read_text())["warnings"][-1]
    assert calibrate(kept / "calibration.yml") == (30 if answer == "yes" else 60)
    assert calibrate(kept, "--accept") == 30


def test_json_output_matches_saved_report(tmp_path: Path, folder: Path, capsys: Capture) -> None:
    out = tmp_path / "new" / "calibration"
    assert main(["calibrate", str(folder), "--out", str(out), "--json", *OPTIONS]) == ExitCode.OK
    document = json.loads(capsys.readouterr().out)
    assert {path.name for path in out.iterdir()} == {
        "left.yml", "right.yml", "intrinsics.yml", "extrinsics.yml", "calibration.yml",
        "report.json", "coverage.png",
    }  # fmt: skip
    assert document.pop("out") == str(out)
    assert json.loads((out / "report.json").read_text()) == document
    assert document["baseline_mm"] == pytest.approx(60.0, abs=0.6)
    assert document["board"] == {"kind": "charuco", "columns": 6, "rows": 4, "square_mm": 30.0}
    assert [view["name"] for view in document["views"]] == [str(i + 1) for i in range(VIEWS)]
    assert all(view["used"] != bool(view["why_dropped"]) for view in document["views"])
    assert document["unseen"] == [{"name": "11", "why": "neither camera sees the board"}]
    assert len(document["coverage"]["left_corners"]) == 3
    before = (out / "report.json").read_bytes()
    assert main(["calibrate", str(folder), "--out", str(out), *OPTIONS]) == ExitCode.BAD_INPUT
    assert "calibrations are never overwritten" in capsys.readouterr().err
    assert (out / "report.json").read_bytes() == before


def test_pairs_are_found_in_each_layout(tmp_path: Path) -> None:
    image = np.zeros((8, 8), np.uint8)
    layouts: dict[str, tuple[str, ...]] = {
        "own": ("2_left.png", "2_right.png", "10_left.png", "10_right.png"),
        "authors": ("2LEFT.png", "2RIGHT.png", "10LEFT.png", "10RIGHT.png"),
        "folders": ("LEFT/2.png", "RIGHT/2.png", "LEFT/10.png", "RIGHT/10.png"),
    }
    for layout, names in layouts.items():
        for name in names:
            save(tmp_path / layout / name, image)
        found = read_pair_folder(tmp_path / layout)
        assert len(found.pairs) == 2 and not found.problems, layout
        assert found.pairs[0].name.startswith("2") and found.pairs[1].name.startswith("10")
        assert "left" in str(found.pairs[0].left.relative_to(tmp_path)).lower()


@pytest.mark.parametrize(
    ("names", "phrase"),
    [
        (
            ["1_left.png", "2_left.png"],
            "contains 2 images from the left camera and none from the right.",
        ),
        (["1RIGHT.png"], "contains 1 image from the right camera and none from the left."),
        (
            ["left/1.png", "left/2.png"],
            "contains 2 images from the left camera and none from the right",
        ),
        (
            ["1_left.png", "2_right.png"],
            "contains left and right images, but none with matching names.",
        ),
        (["board.png", "notes.txt"], "contains no pairs."),
    ],
)
def test_folder_without_pairs_reports_the_missing_files(
    tmp_path: Path, capsys: Capture, names: list[str], phrase: str
) -> None:
    for name in names:
        path = tmp_path / name
        path.parent.mkdir(exist_ok=True)
        path.touch()
    assert main(["calibrate", str(tmp_path)]) == ExitCode.BAD_INPUT
    captured = capsys.readouterr()
    assert captured.out == "" and f"{tmp_path} {phrase}" in captured.err


@pytest.mark.parametrize("content", ["", "[]", "{}", '{"left_serial": 1, "right_serial": "B"}'])
def test_corrupt_rig_file_is_rejected(
    tmp_path: Path, folder: Path, capsys: Capture, content: str
) -> None:
    (folder / "head.json").write_text(content)
    out = tmp_path / "out"
    assert main(["calibrate", str(folder), "--out", str(out), *OPTIONS]) == ExitCode.BAD_INPUT
    assert "does not contain valid camera serial numbers" in capsys.readouterr().err
    assert not out.exists()


Spoil = Callable[[Path], object]


def resize_pair(folder: Path) -> None:
    for side in ("left", "right"):
        save(folder / f"3_{side}.png", np.full((200, 300), 90, np.uint8))


def resize_one_image(folder: Path) -> None:
    save(folder / "3_left.png", np.full((200, 300), 90, np.uint8))


def swap(folder: Path) -> None:
    for left in folder.glob("*_left.png"):
        right = left.with_name(left.name.replace("left", "right"))
        aside = left.rename(folder / "aside")
        right.rename(left)
        aside.rename(right)


def blind(folder: Path) -> None:
    for path in folder.glob("*_right.png"):
        save(path, np.full((360, 480), 90, np.uint8))


def thin_out(folder: Path) -> None:
    for path in [*folder.glob("[4-9]_*"), *folder.glob("1?_*")]:
        path.unlink()


def cut(folder: Path) -> None:
    path = folder / "2_left.png"
    path.write_bytes(path.read_bytes()[:-50])


@pytest.mark.parametrize(
    ("spoil", "options", "phrase"),
    [
        (resize_pair, OPTIONS, "300 x 200 pixels"),
        (resize_one_image, OPTIONS, "Use the left and right images of the same photo"),
        (swap, OPTIONS, "cameras are swapped"),
        (blind, OPTIONS, "only the left camera sees the board"),
        (thin_out, OPTIONS, "in 3 of the pairs"),
        (cut, OPTIONS, "is truncated"),
        (bool, [*OPTIONS[:-1], "0.5"], "--square-mm"),
        (thin_out, ["--board", "checkerboard"], "checkerboard of 9 x 6 squares"),
    ],
)
def test_unusable_pairs_write_no_files(
    tmp_path: Path, folder: Path, capsys: Capture, spoil: Spoil, options: list[str], phrase: str
) -> None:
    spoil(folder)
    out = tmp_path / "calibration"
    assert main(["calibrate", str(folder), "--out", str(out), *options]) == ExitCode.BAD_INPUT
    captured = capsys.readouterr()
    assert captured.out == "" and phrase in captured.err.splitlines()[-1]
    assert not [path for path in tmp_path.iterdir() if "calibration" in path.name]


@pytest.mark.parametrize(
    ("squares", "options", "remedy"),
    [
        ((12, 9), [], "--squares 12x9"),
        ((7, 5), [], "--squares 7x5"),
        ((8, 8), [], "--print-board"),
        ((12, 9), ["--squares", "11x8", "--square-mm", "24"], "--squares 12x9"),
        ((12, 9), ["--squares", "12x9"], "--square-mm"),
    ],
)
def test_another_board_is_named_and_needs_its_measured_square(
    tmp_path: Path, capsys: Capture, squares: tuple[int, int], options: list[str], remedy: str
) -> None:
    cells = np.pad(printed_checkerboard(*squares, 24.0).cells, 2, constant_values=255)
    image = np.asarray(cv2.GaussianBlur(cells.repeat(24, 0).repeat(24, 1), (0, 0), 1.0), np.uint8)
    for name in "1_left", "1_right", "2_left", "2_right":
        save(tmp_path / f"pairs/{name}.png", image)
    argv = ["calibrate", str(tmp_path / "pairs"), "--out", str(tmp_path / "out"), *options]
    assert main(argv) == ExitCode.BAD_INPUT
    assert remedy in capsys.readouterr().err.splitlines()[-1]


@pytest.mark.parametrize(
    "argv",
    [
        [],
        ["nowhere"],
        ["."],
        [".", "--squares", "nine"],
        [".", "--squares", "7x7"],
        [".", "--square-mm", "0"],
        [".", "--board", "circles"],
        ["--print-board", "board.png"],
        ["--print-board", "board.pdf", "--squares", "30x20"],
    ],
    ids=" ".join,
)
def test_wrong_usage_gives_one_line_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Capture, argv: list[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["calibrate", *argv]) == ExitCode.BAD_INPUT
    out, err = capsys.readouterr()
    assert out == "" and len(err.splitlines()) == 1
    assert list(tmp_path.iterdir()) == []


def test_a_board_is_printed(tmp_path: Path, capsys: Capture) -> None:
    out = tmp_path / "board.pdf"
    assert main(["calibrate", "--print-board", str(out), *OPTIONS, "--json"]) == ExitCode.OK
    document = json.loads(capsys.readouterr().out)
    assert document["file"] == str(out) and document["board"]["square_mm"] == 30.0
    assert out.read_bytes().startswith(b"%PDF-1.4")
    printed = out.read_bytes()
    assert main(["calibrate", "--print-board", str(out)]) == ExitCode.BAD_INPUT
    document = capsys.readouterr()
    assert document.out == "" and f"{out} already exists." in document.err
    assert out.read_bytes() == printed
    other = tmp_path / "other.pdf"
    assert main(["calibrate", "--print-board", str(other)]) == ExitCode.OK
    assert "9x6 squares of 20 mm" in capsys.readouterr().out


class BoardCamera:
    """A camera that shows a calibration board and disconnects after its last image."""

    def __init__(self, pairs: list[Pair], mosaic: bool = False) -> None:
        self._pairs: Iterator[Pair] = iter(pairs)
        self._format = PixelFormat.BAYER_RG8 if mosaic else PixelFormat.MONO8
        self._taken = 0
        self.closed = False

    @property
    def serials(self) -> tuple[str, str]:
        return "1", "2"

    @property
    def calibration(self) -> Calibration | None:
        return None

    def capture(self, deadline_s: float, at_s: float | None = None) -> RawPair:
        self._taken += 1
        if self._taken == 5:
            raise CaptureTimeoutError("The camera gave no pair within 5 s.")
        pair = next(self._pairs, None)
        if pair is None:
            raise CameraUnpluggedError("The camera is unplugged.", "Check its cable.")
        when = datetime(2026, 5, 1, tzinfo=UTC)
        return RawPair(*pair, self._format, when, 0, 0, *self.serials, self._taken)

    def preview(self, deadline_s: float) -> Preview | None:
        return None

    def attend(self) -> None:
        """Do nothing, because the camera is always connected."""

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        pass

    def close(self) -> None:
        self.closed = True

    def __enter__(self) -> BoardCamera:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def hold_still(pairs: list[Pair]) -> list[Pair]:
    return [pair for pair in pairs for _ in range(2)]


def test_moving_board_is_never_kept(
    tmp_path: Path, pairs: list[Pair], monkeypatch: pytest.MonkeyPatch
) -> None:
    left, right = (np.roll(image, 4, axis=0) for image in pairs[0])
    shown = [pairs[0], (left, right), *pairs[1:3]]
    monkeypatch.setattr(discovery, "open_camera", lambda data: BoardCamera(shown))
    assert main(["calibrate", str(tmp_path / "taken"), "--camera", *OPTIONS]) == ExitCode.DEVICE
    assert not list((tmp_path / "taken").iterdir())


def test_camera_captures_until_disconnected(
    tmp_path: Path, pairs: list[Pair], monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    """The guide asks for more views, but the ones already taken are kept and usable."""
    gray = np.full_like(pairs[0][0], 90)
    shown = [pairs[0], pairs[0], (gray, gray), (pairs[1][0], gray), *pairs[1:]]
    camera = BoardCamera(hold_still(shown))
    monkeypatch.setattr(discovery, "open_camera", lambda data: camera)
    taken, out = tmp_path / "taken", tmp_path / "out"
    argv = ["calibrate", str(taken), "--out", str(out), *OPTIONS]
    assert main([*argv, "--camera", "--views", "10"]) == ExitCode.DEVICE
    assert camera.closed
    reported = capsys.readouterr().err.splitlines()
    assert reported[1].startswith("Photo 1 kept. Hold the board in the ")
    assert reported[2].startswith("This photo is too similar to an earlier one. Hold the board ")
    assert reported[3] == "The camera gave no pair within 5 s."
    assert reported[4].startswith("Neither camera sees the board. Hold the board ")
    assert reported[5].startswith("Only the left camera sees the board. ")
    assert reported[-1] == "fieldcam: The camera is unplugged. Check its cable."
    found = read_pair_folder(taken)
    assert len(found.pairs) == VIEWS and not found.problems
    assert np.array_equal(read_image(found.pairs[0].left)[..., 0], pairs[0][0])
    assert main(argv) == ExitCode.OK
    assert open_documents(out / "calibration.yml")[WHOLE].serials() == camera.serials
    assert main([*argv[:2], "--camera", *OPTIONS]) == ExitCode.BAD_INPUT
    assert "is not empty" in capsys.readouterr().err


def test_enough_views_are_solved_immediately(
    tmp_path: Path, pairs: list[Pair], monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    from fieldcam.vision.calibration import coverage

    monkeypatch.setattr(
        discovery, "open_camera", lambda data: BoardCamera(hold_still(pairs), mosaic=True)
    )
    monkeypatch.setattr(coverage.BoardGuide, "done", property(lambda self: self.kept >= VIEWS))
    argv = ["calibrate", str(tmp_path / "taken"), "--out", str(tmp_path / "out"), "--camera"]
    assert main([*argv, *OPTIONS]) == ExitCode.OK
    captured = capsys.readouterr()
    assert f"of {VIEWS} pairs. Reprojection error" in captured.out
    assert len(list((tmp_path / "taken").glob("*.png"))) == 2 * VIEWS


@pytest.mark.usefixtures("usb_bus")
def test_missing_camera_is_a_device_error(tmp_path: Path, capsys: Capture) -> None:
    argv = ["calibrate", str(tmp_path / "taken"), "--out", str(tmp_path / "out"), "--camera"]
    assert main(argv) == ExitCode.DEVICE
    assert "No camera" in capsys.readouterr().err
