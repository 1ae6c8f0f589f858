"""The questions before a phone's videos are imported. Call the coroutines from a worker."""

import shlex
from collections.abc import Sequence
from contextlib import suppress
from datetime import date
from functools import partial
from pathlib import Path

from textual.app import App

from fieldcam.errors import InputError
from fieldcam.season.commands import answers
from fieldcam.season.commands.blocks import (
    check_tag_size_change,
    find_measured_tag_size_mm,
    load_block,
)
from fieldcam.types import Setting
from fieldcam.types.plausibility import SETTING_RANGES
from fieldcam.types.videos import TAG_SIZE_REASON
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog, Field, FormDialog, YesNoDialog
from fieldcam.ui.tui.dialogs.file_picker import FolderDialog
from fieldcam.workflows.importing.files import VIDEO_SUFFIXES, explain_non_video, find_files
from fieldcam.workflows.importing.requests import ImportRequest, Outcome

DAY_LABEL = "Day (optional)"
DAY_HINT = "Give the day only if the videos state none, or a wrong one."


def parse_videos(text: str) -> list[Path]:
    """Return one typed path or several dropped ones, or raise InputError if none has a video."""
    with suppress(InputError, OSError):
        return _find_videos([text])
    for parts in (text.splitlines(), _split_words(text, True), _split_words(text, False)):
        with suppress(InputError, OSError):
            if len(parts) > 1:
                return _find_videos(parts)
    try:
        return _find_videos([text])
    except OSError as error:
        raise InputError(f"Cannot read that path: {error.strerror}.") from error


def _split_words(text: str, is_posix: bool) -> list[str]:
    with suppress(ValueError):  # A quote is not closed.
        return shlex.split(text, posix=is_posix)
    return []


def _find_videos(texts: Sequence[str]) -> list[Path]:
    sources = [answers.parse_path(path_text) for path_text in texts]
    others = {path: explain_non_video(path, is_named=False) for path in find_files(sources)}
    if None in others.values():
        return sources
    advice = (
        f"{path.name}: {problem[1]}"
        for path, problem in others.items()
        if problem and problem[0] is Outcome.UNUSABLE
    )
    raise InputError(next(advice, "There is no video there."))


async def ask_for_videos(app: App[object]) -> list[Path] | None:
    """Ask for a video, or for a folder with videos at any depth."""
    question = "Which folder has the phone's videos? You can also drop videos on this window."
    return await app.push_screen_wait(FolderDialog(question, parse_videos, sorted(VIDEO_SUFFIXES)))


async def ask_for_block(
    app: App[object], videos: Sequence[Path], data: Path, blocks: Sequence[str], today: date
) -> ImportRequest | None:
    """Ask which block some videos are of, and for the size of its tags if that is not known."""
    index: int | None = len(blocks)
    if blocks:
        question = "Which block are these videos of?"
        index = await app.push_screen_wait(ChoiceDialog(question, [*blocks, "A new block"]))
    if index is None:
        return None
    block = blocks[index] if index < len(blocks) else ""
    parse_name = partial(answers.parse_name, what="The block")

    def make(name: str, size: str | None, day: str) -> ImportRequest:
        return ImportRequest(
            tuple(videos),
            data,
            parse_name(name),
            is_phone=True,
            day=answers.parse_day(day, today) if day.strip() else None,
            tag_size_mm=None if size is None else _parse_size_mm(size),
            is_size_approved=True,
        )

    if block and find_measured_tag_size_mm(load_block(data, block)):
        dialog = FormDialog(DAY_HINT, [Field(DAY_LABEL)], partial(make, block, None))
        return await app.push_screen_wait(dialog)
    question = (
        f"Measure the side of a tag's black square with calipers. {TAG_SIZE_REASON} {DAY_HINT}"
    )
    day = ""
    while True:
        fields = [
            Field("Block", block, parse_name),
            Field("Black square, mm", check=_parse_size_mm),
            Field(DAY_LABEL, day),
        ]
        request = await app.push_screen_wait(FormDialog(question, fields, make))
        if request is None or request.block is None or request.tag_size_mm is None:
            return request
        warning = check_tag_size_change(request.tag_size_mm, load_block(data, request.block))
        if not warning or await app.push_screen_wait(YesNoDialog(warning)):
            return request
        block = request.block
        day = str(request.day or "")


def _parse_size_mm(text: str) -> float:
    size_mm = answers.parse_tag_size_mm(text)
    if warning := SETTING_RANGES[Setting.TAG_SIZE_MM].format_warning(size_mm):
        raise InputError(warning)
    return size_mm
