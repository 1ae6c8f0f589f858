"""The text of the Start screen: what is due in each block, and what comes first."""

from collections.abc import Sequence
from datetime import date
from enum import StrEnum
from textwrap import fill
from typing import NamedTuple

from rich.cells import cell_len

from fieldcam._util.text import format_count, format_day
from fieldcam.growth.recommendation import RecommendationCode, plan_next_visit
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.growth.warnings import WarningCode
from fieldcam.report.names import shorten
from fieldcam.season.queries.progress import BlockProgress
from fieldcam.storage.sync.status import Unsynced
from fieldcam.ui.views.band import Band, Tone

_NEEDS_ANSWER = (
    WarningCode.NO_BLOOM_COUNT,
    WarningCode.NO_TARGET,
    WarningCode.OPEN_QUESTION,
    WarningCode.UNKNOWN_SPRAY,
)
WELCOME = "Press W to size tagged clusters, or D to watch the demo."


class Step(StrEnum):
    """A row of the Start screen."""

    WALK = "Walk"
    SYNC = "Sync"
    CHECK = "Check"
    FORECAST = "Forecast"
    CALIPERS = "Calipers"
    VIDEOS = "Videos"
    DEMO = "Demo"


STEP_KEYS = {
    Step.WALK: "w",
    Step.SYNC: "s",
    Step.CHECK: "c",
    Step.FORECAST: "g",
    Step.CALIPERS: "m",
    Step.VIDEOS: "v",
    Step.DEMO: "d",
}
STEP_TEXTS = {
    Step.WALK: "Size tagged clusters with the stereo camera",
    Step.SYNC: "Copy photos and records to {remote}",
    Step.CHECK: "Review the lists that most need a look, in all blocks",
    Step.FORECAST: "See whether to thin again",
    Step.CALIPERS: "Type sizes, or open a spreadsheet",
    Step.VIDEOS: "Measure a phone's videos (experimental)",
    Step.DEMO: "Watch a recorded walk",
}


class Due(NamedTuple):
    """What comes next in a block."""

    text: str
    step: Step | None = None
    """The row that does it, if it is due today."""


def find_due(block: BlockProgress, today: date) -> Due:
    """Return the one thing that comes next in a block."""
    advice = block.advice
    last = block.last_visit
    if block.problem:
        return Due("It can't be read. Open it to see why.")
    if last is None:
        return Due("Measure when the fruitlets are 6 to 7 mm wide.", Step.WALK)
    if today - last > MAX_SEASON:
        return Due(f"The season is over. The last visit was on {format_day(last)}, {last.year}.")
    if block.groups > 1 and block.visits > 1:
        return Due(f"See the advice for its {block.groups} treatments.", Step.FORECAST)
    window = advice and advice.evidence.window
    if advice is not None:
        if advice.cause in _NEEDS_ANSWER:
            return Due("Open the forecast and answer its question.", Step.FORECAST)
        if advice.code in (RecommendationCode.ON_TARGET, RecommendationCode.DO_NOT_THIN):
            return Due("No further spray is needed.")
        if window is not None and not advice.evidence.can_spray_in(0):
            too_late = "It is too late for chemical thinners."
            return Due(f"{too_late} Thin by hand." if advice.code.is_thinning else too_late)
        if advice.cause is WarningCode.TOO_FEW_COUNTS:
            return Due("Count the marked clusters to get advice.", Step.FORECAST)
        if advice.code.is_thinning:
            closes_on = window and window.closes_on
            until = f", until about {format_day(closes_on)}" if closes_on else ""
            return Due(f"Thin again{until}.", Step.FORECAST)
    first, final = plan_next_visit(last, block.sprayed_on, advice)
    step = Step.CALIPERS if block.last_photos is None else Step.WALK
    if today > final:
        return Due(f"Measure again today. It was due by {format_day(final)}.", step)
    last_day = final.day if final.month == first.month else format_day(final)
    text = f"Measure again between {format_day(first)} and {last_day}."
    if window and not window.is_open(first):
        text += " By then, only hand thinning works."
    return Due(text, step if today >= first else None)


def format_block_rows(
    blocks: Sequence[BlockProgress], today: date, width: int
) -> list[list[tuple[str, str]]]:
    """Return each block's name, variety, visits and advice with their styles, within `width`."""
    rows = []
    for block in blocks:
        name = shorten(block.name, width // 4)
        variety = shorten(block.variety, width // 7)
        visits = format_count(block.visits, "visit")
        rows.append([(name, "bold"), (variety, ""), (visits, "")])
    for column in zip(*rows, strict=True):
        width -= max(cell_len(text) for text, _ in column)
    for row, block in zip(rows, blocks, strict=True):
        due = find_due(block, today)
        row.append(
            (fill(due.text, max(width, 1)), "bold $warning" if due.step is Step.FORECAST else "")
        )
    return rows


def choose_step(
    blocks: Sequence[BlockProgress], unsynced: Unsynced, today: date
) -> tuple[Band, Step]:
    """Return the band that says what is most urgent, and the row that does it."""
    verb = "is" if (unsynced.photos or unsynced.records) == 1 else "are"
    sync_band = Band(Tone.ASK, "! SYNC", f"{unsynced.label} {verb} only on this computer.")
    if unsynced.photos:
        return sync_band, Step.SYNC
    for step in (Step.FORECAST, Step.WALK, Step.CALIPERS):
        for block in blocks:
            due = find_due(block, today)
            if due.step is step:
                return Band(Tone.ASK, f"! {step.upper()}", f"{block.name}: {due.text}"), step
    if not blocks:
        return Band(Tone.PLAIN, "○ WELCOME", WELCOME), Step.WALK
    if unsynced.records:
        return sync_band, Step.SYNC
    return Band(Tone.GOOD, "✓ UP TO DATE", "Nothing is due today."), Step.WALK
