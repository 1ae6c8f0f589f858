"""The questions before a phone's videos are imported. Call the coroutines from a worker."""

import shlex
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import date
from functools import partial
from pathlib import Path

from textual.app import App

from fieldcam.dataset.videos import VIDEO_SUFFIXES, find_phone_videos
from fieldcam.errors import InputError
from fieldcam.session.blocks import needs_tag_size
from fieldcam.tui.dialogs import answers
from fieldcam.tui.dialogs.basic import ChoiceDialog, Field, FormDialog
from fieldcam.tui.dialogs.file_picker import FolderDialog
from fieldcam.types import Setting
from fieldcam.types.plausibility import SETTING_RANGES
from fieldcam.types.videos import TAG_SIZE_REASON

DAY_LABEL = "Day (optional)"
DAY_HINT = "Give the day only if the videos state none, or a wrong one."


@dataclass(frozen=True, slots=True)
class ImportRequest:
    """The answers that an import needs."""

    videos: tuple[Path, ...]
    block: str
    tag_size_mm: float | None
    """None if the block has it already."""
    day: date | None
    """None to use the videos' own."""


def parse_videos(text: str) -> list[Path]:
    """Return the videos at one typed path or several dropped ones, or raise InputError."""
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
    found = find_phone_videos([answers.parse_path(each) for each in texts])
    for each in found:
        if each.suffix.lower() not in VIDEO_SUFFIXES:
            raise InputError(f"{each.name} is not a video.")
    return found


async def ask_for_videos(app: App[object]) -> list[Path] | None:
    """Ask for a video, or for the folder that holds one visit's or several visits' videos."""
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
    block = blocks[index] if index < len(blocks) else None
    parse_name = partial(answers.parse_name, what="The block")

    def parse_day(text: str) -> date | None:
        return answers.parse_day(text, today) if text.strip() else None

    if block is not None and not needs_tag_size(data, block):

        def make_known(day: str) -> ImportRequest:
            return ImportRequest(tuple(videos), block, None, parse_day(day))

        return await app.push_screen_wait(FormDialog(DAY_HINT, [Field(DAY_LABEL)], make_known))

    def make(name: str, size: str, day: str) -> ImportRequest:
        return ImportRequest(tuple(videos), parse_name(name), _parse_size_mm(size), parse_day(day))

    question = (
        f"Measure the side of a tag's black square with calipers. {TAG_SIZE_REASON} {DAY_HINT}"
    )
    fields = [
        Field("Block", block or "", parse_name),
        Field("Black square, mm", check=_parse_size_mm),
        Field(DAY_LABEL),
    ]
    return await app.push_screen_wait(FormDialog(question, fields, make))


def _parse_size_mm(text: str) -> float:
    size_mm = answers.parse_tag_size_mm(text)
    if warning := SETTING_RANGES[Setting.TAG_SIZE_MM].format_warning(size_mm):
        raise InputError(warning)
    return size_mm
