"""The folder of stereo pairs that an import names.

`formats.capture_folders` reads the layouts whose file names give the tag and the day.
Published data sets often have only a left and a right folder, so their tags are read from the
images.
"""

from collections import Counter
from contextlib import closing, suppress
from datetime import date
from pathlib import Path

from fieldcam.errors import InputError
from fieldcam.formats.capture_folders import (
    LEFT_RIGHT_NAMING,
    SIDES,
    CaptureFile,
    CaptureFolder,
    FolderProblem,
    PairFolder,
    find_calibration,
    list_visible,
    read_capture_folder,
    read_pair_folder,
)
from fieldcam.types import Reason, ReasonCode
from fieldcam.workflows.importing.requests import ImportRequest
from fieldcam.workflows.importing.view_selection import Decoder

UNTAGGED = Reason(
    ReasonCode.NO_TAG,
    "No tag was found. To measure a pair that has none, use `fieldcam size --without-tag`.",
)


def find_pair_folder(
    request: ImportRequest, default_day: date | None = None
) -> CaptureFolder | None:
    """Return a request's stereo pairs, or None if it is for videos.

    Args:
        request: The import.
        default_day: The day of the pairs for which neither their folder nor the request has one.

    Raises:
        InputError: If the request's other sources or its options do not fit the folder.
    """
    for source in request.sources:
        if request.is_phone or not source.is_dir():
            continue
        named = None
        with suppress(InputError):
            named = read_capture_folder(source)
        by_side = {} if named else _find_side_folders(source)
        if (named or by_side) and len(request.sources) > 1:
            raise InputError(f"{source} is a folder of photos.", "Import it by itself.")
        if named and (request.calibration or request.day):
            raise InputError(
                "--calibration and --date are only for a video, or for left and right folders.",
                "This folder of photos holds its own calibration and dates.",
            )
        if named or by_side:
            return named or _read_tags(request, by_side, request.day or default_day)
    return None


def _find_side_folders(source: Path) -> dict[Path, PairFolder]:
    """Return the pairs of a folder, and of each subfolder, that has a left and a right folder."""
    folders = {}
    with suppress(OSError):  # The search for videos reports it.
        for folder in filter(Path.is_dir, [source, *list_visible(source)]):
            if {path.name.lower() for path in list_visible(folder)}.issuperset(SIDES):
                with suppress(InputError):
                    folders[folder] = read_pair_folder(folder, [LEFT_RIGHT_NAMING])
    return folders


def _read_tags(
    request: ImportRequest, folders: dict[Path, PairFolder], given_day: date | None
) -> CaptureFolder:
    """Assign each pair to the tag nearest the center of its left image."""
    captures = []
    problems: list[FolderProblem] = []
    views = Counter[tuple[date, int]]()
    with closing(Decoder()) as decoder:
        for folder, contents in folders.items():
            day = _choose_day(folder, given_day if len(folders) == 1 else None)
            calibration = request.calibration or find_calibration(folder, request.sources[0])
            problems += contents.problems
            for pair in contents.pairs:
                try:
                    if (tag_id := next(decoder.run("read_central_tag", pair.left))) is None:
                        raise InputError(UNTAGGED.text)
                except InputError as error:
                    problems.append(FolderProblem(pair.left, str(error)))
                    continue
                views[day, tag_id] += 1
                view = views[day, tag_id]
                captures.append(CaptureFile(day, tag_id, view, pair.left, pair.right, calibration))
    return CaptureFolder(tuple(sorted(captures)), tuple(problems))


def _choose_day(folder: Path, given: date | None) -> date:
    """Return the given date, or else the one in the folder's name, or raise InputError."""
    with suppress(ValueError):
        return given or date.fromisoformat(folder.name)
    raise InputError(
        f"The date of the pairs in {folder} is unknown.",
        "Import that folder with --date, or give it a name such as 2026-05-21.",
    )
