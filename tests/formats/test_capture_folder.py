"""Capture folders are read in both layouts, and unexpected files are listed."""

from datetime import date, datetime
from pathlib import Path

import pytest

from fieldcam.errors import InputError
from fieldcam.formats.capture_folders import read_capture_folder, recording_day


def fill(folder: Path, *names: str) -> Path:
    for name in names:
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(b"x")
    return folder


def listed(folder: Path) -> list[tuple[str, int, int, str, str | None]]:
    """Return the day, tag, view, left file and calibration of every capture."""
    return [
        (
            capture.day.isoformat(),
            capture.tag_id,
            capture.view,
            str(capture.left.relative_to(folder)),
            None if capture.calibration is None else str(capture.calibration.relative_to(folder)),
        )
        for capture in read_capture_folder(folder).captures
    ]


def problems(folder: Path) -> dict[str, str]:
    found = read_capture_folder(folder).problems
    return {str(problem.path.relative_to(folder)): problem.text for problem in found}


def pair_file_names(stem: str, suffix: str = ".png") -> tuple[str, str]:
    return f"{stem}_left{suffix}", f"{stem}_right{suffix}"


def test_fieldcam_layout(tmp_path: Path) -> None:
    fill(
        tmp_path,
        *pair_file_names("2026-05-21/17_2"),
        *pair_file_names("2026-05-21/17_1"),
        *pair_file_names("2026-05-21/9_1", ".PNG"),
        *pair_file_names("2026-05-25/17_1", ".ppm"),
        "2026-05-25/calibration.yml",
        "calibration.yml",
    )
    assert listed(tmp_path) == [
        ("2026-05-21", 9, 1, "2026-05-21/9_1_left.PNG", "calibration.yml"),
        ("2026-05-21", 17, 1, "2026-05-21/17_1_left.png", "calibration.yml"),
        ("2026-05-21", 17, 2, "2026-05-21/17_2_left.png", "calibration.yml"),
        ("2026-05-25", 17, 1, "2026-05-25/17_1_left.ppm", "2026-05-25/calibration.yml"),
    ]
    assert problems(tmp_path) == {}
    right = read_capture_folder(tmp_path).captures[0].right
    assert right == tmp_path / "2026-05-21" / "9_1_right.PNG"


def test_authors_layout(tmp_path: Path) -> None:
    fill(
        tmp_path,
        "17_2023-05-19-22-10-00/COLOR/0_LEFT_a.png",
        "17_2023-05-19-22-10-00/COLOR/0_RIGHT_a.png",
        "17_2023-05-19-22-10-00/COLOR/1_LEFT_a.png",
        "17_2023-05-19-22-10-00/COLOR/1_RIGHT_a.png",
        "17_2023-05-20-03-59-59/COLOR/LEFT.png",
        "17_2023-05-20-03-59-59/COLOR/RIGHT.png",
        "17_2023-06-01-01-00-00/COLOR/LEFT.png",
        "17_2023-06-01-01-00-00/COLOR/RIGHT.png",
        "2023_05_19.yml",
        "camera_info/2023_05_19.yml",
        "camera_info/2023_05_31.yml",
    )
    first, second = "17_2023-05-19-22-10-00/COLOR", "17_2023-05-20-03-59-59/COLOR"
    third = "17_2023-06-01-01-00-00/COLOR"
    assert listed(tmp_path) == [
        ("2023-05-19", 17, 1, f"{first}/0_LEFT_a.png", "2023_05_19.yml"),
        ("2023-05-19", 17, 2, f"{first}/1_LEFT_a.png", "2023_05_19.yml"),
        ("2023-05-19", 17, 3, f"{second}/LEFT.png", "2023_05_19.yml"),
        ("2023-05-31", 17, 1, f"{third}/LEFT.png", "camera_info/2023_05_31.yml"),
    ]
    assert problems(tmp_path) == {}


def test_left_in_a_folder_name_is_not_replaced(tmp_path: Path) -> None:
    folder = tmp_path / "LEFT"
    fill(folder, "3_2023-05-19-12-00-00/COLOR/LEFT.png", "3_2023-05-19-12-00-00/COLOR/RIGHT.png")
    (capture,) = read_capture_folder(folder).captures
    assert capture.right == folder / "3_2023-05-19-12-00-00" / "COLOR" / "RIGHT.png"


@pytest.mark.parametrize(
    ("started", "day"),
    [
        (datetime(2023, 5, 1, 3, 59, 59), date(2023, 4, 30)),
        (datetime(2023, 5, 1, 4, 0, 0), date(2023, 5, 1)),
        (datetime(2024, 3, 1, 0, 0, 0), date(2024, 2, 29)),
        (datetime(2024, 1, 1, 1, 0, 0), date(2023, 12, 31)),
    ],
)
def test_times_before_4_am_belong_to_the_previous_day(started: datetime, day: date) -> None:
    assert recording_day(started) == day


@pytest.mark.parametrize(
    ("odd", "phrase"),
    [
        ("2026-05-21/5_1_left.png", "no matching image"),
        ("2026-05-21/5_1_right.png", "no matching image"),
        ("2026-05-21/17_1_left.jpg", "same photo"),
        ("2026-05-21/17_left.png", "not named <tag>_<n"),
        ("2026-05-21/notes.txt", "not named <tag>_<n"),
        ("readme.txt", "does not belong to any photo"),
        ("17_2023-05-19-22-10-00/COLOR/LEFT.png", "no matching image"),
        ("17_2023-05-19-22-10-00/COLOR/RIGHT.png", "no matching image"),
        ("17_2023-05-19-22-10-00/COLOR/depth.png", "neither a LEFT nor a RIGHT"),
        ("2026-02-30", "not a valid date"),
        ("17_2023-05-19-25-10-00", "does not contain a valid time"),
        ("17_2023-05-19-22-10-00", "has no images in COLOR"),
        ("other", "neither a day folder nor a recording"),
        ("0001-01-01", "neither a day folder nor a recording"),
    ],
)
def test_problem_files_are_listed_with_the_valid_ones(
    tmp_path: Path, odd: str, phrase: str
) -> None:
    inside = "" if Path(odd).suffix else "/IR/LEFT.png"
    fill(tmp_path, *pair_file_names("2026-05-21/17_1"), "calibration.yml", odd + inside)
    assert [capture[:3] for capture in listed(tmp_path)] == [("2026-05-21", 17, 1)]
    ((path, text),) = problems(tmp_path).items()
    assert Path(path).with_suffix("") == Path(odd).with_suffix("")
    assert phrase in text and text.endswith(".")


def test_hidden_files_are_ignored(tmp_path: Path) -> None:
    fill(
        tmp_path,
        *pair_file_names("2026-05-21/17_1"),
        "calibration.yml",
        ".x",
        "2026-05-21/._17_1_left.png",
    )
    assert problems(tmp_path) == {}


OF_A_RECORDING = tuple(f"9999_2023-05-19-22-10-00/COLOR/{side}.png" for side in ("LEFT", "RIGHT"))


@pytest.mark.parametrize(
    ("files", "obstacle"),
    [
        (
            pair_file_names("2026-05-21/586_1"),
            "There is no calibration for 2026-05-21. Put calibration.yml in the folder"
            " being imported.",
        ),
        ((*pair_file_names("2026-05-21/586_1"), "calibration.yml"), ""),
        (
            (*pair_file_names("2026-05-21/587_1"), "calibration.yml"),
            "Tag 587 does not exist: the highest ID is 586.",
        ),
        ((*OF_A_RECORDING, "2023_05_19.yml"), "Tag 9999 does not exist: the highest ID is 586."),
        (OF_A_RECORDING, "Tag 9999 does not exist: the highest ID is 586."),
    ],
)
def test_pair_problem_is_derived_from_its_location(
    tmp_path: Path, files: tuple[str, ...], obstacle: str
) -> None:
    (capture,) = read_capture_folder(fill(tmp_path, *files)).captures
    assert capture.obstacle == obstacle
    assert problems(tmp_path) == {}


def test_non_capture_folder_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(InputError, match="does not exist"):
        read_capture_folder(tmp_path / "absent")
    with pytest.raises(InputError, match="contains no photos"):
        read_capture_folder(fill(tmp_path, "readme.txt"))
    with pytest.raises(InputError, match="does not exist"):
        read_capture_folder(tmp_path / "readme.txt")
