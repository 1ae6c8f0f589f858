"""A whole import of a phone's videos for the app, and the clusters that should be filmed again."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from fieldcam._util.text import format_count
from fieldcam.dataset.import_plans import ImportPlan, open_scratch
from fieldcam.dataset.importer import ImportedScan, ImportOptions, import_pairs
from fieldcam.dataset.videos import Refusal, Video
from fieldcam.journal.events import BlockCreated
from fieldcam.session.blocks import find_season
from fieldcam.session.walk import start_analysis
from fieldcam.store.tables import open_with_tables
from fieldcam.types import DataKind, Presence, Reason, ReasonCode, ScanState
from fieldcam.types.scans import FruitletList
from fieldcam.types.state import WorkerConfig

NOT_FILMED = Reason(
    ReasonCode.NO_TAG, "No video shows it. Film it, with all of its tag in the picture."
)
READING_SHARE = 0.4
"""The part of an import's time that reading the videos takes."""


@dataclass(frozen=True, slots=True)
class PhoneImport:
    """What an import of a phone's videos has given."""

    scans: tuple[ImportedScan, ...]
    to_film_again: tuple[Refusal, ...]
    problems: tuple[str, ...]
    """What is wrong with the files, each with its name."""


def list_refusals(plan: ImportPlan, scans: Sequence[ImportedScan]) -> list[Refusal]:
    """Return the clusters that should be filmed again after an import, by day and tag."""
    reasons = {(each.day, each.tag_id): each.reason for each in plan.refusals}
    for scan in scans:
        key = scan.file.day, scan.file.tag_id
        reasons.pop(key, None)
        if (reason := explain_scan(scan.fruitlets, scan.flaw)) is not None:
            reasons[key] = reason
    days = {day for day, _ in reasons} | {each.file.day for each in scans}
    if (season := find_season(plan.store, plan.block)) is not None:
        for day in days:
            for tag_id in season.route:
                state = season.get_scan(tag_id, day).state
                was_imported = any((e.file.day, e.file.tag_id) == (day, tag_id) for e in scans)
                if state.is_settled and not was_imported:
                    reasons.pop((day, tag_id), None)
                elif state is ScanState.TODO:
                    reasons.setdefault((day, tag_id), NOT_FILMED)
    return [Refusal(*key, reason) for key, reason in sorted(reasons.items())]


def explain_scan(listed: FruitletList, flaw: Reason | None) -> Reason | None:
    """Return why a phone's scan should be filmed again, given the flaw of its last pass."""
    unsized = listed.count(Presence.SEEN)
    if flaw is not None and not listed.count(Presence.SIZED):
        return flaw
    if not unsized:
        return None
    return Reason(
        ReasonCode.UNSIZED,
        f"No size for {format_count(unsized, 'fruitlet')}. Hold leaves aside and the card still.",
    )


def import_phone_videos(
    data: Path,
    block: str,
    videos: Sequence[Video],
    tag_size_mm: float | None,
    on_progress: Callable[[float], None],
) -> PhoneImport:
    """Store and analyze a phone's videos, as `fieldcam import --phone` does.

    Args:
        data: The data folder.
        block: The name of the block, which is created if it is new.
        videos: As from `check_phone_videos`.
        tag_size_mm: The measured size of the tags, or None if the block has it.
        on_progress: Receives the fraction that is done. It may raise to stop the import, which
            continues where it stopped when it is run again.

    Raises:
        FieldcamError: As `ImportPlan.add_videos` and `import_pairs` do.
    """
    total_s = sum(each.info.duration_s or 0.0 for each in videos)
    options = ImportOptions(tag_size_mm=tag_size_mm)
    scans = []
    with (
        open_with_tables(data, DataKind.FIELD) as store,
        start_analysis(WorkerConfig(None, data=data), data) as analysis,
        open_scratch(store) as scratch,
    ):
        plan = ImportPlan(store, block, options, analysis, scratch)
        plan.add_videos(
            videos, lambda time_s: on_progress(READING_SHARE * time_s / max(total_s, time_s, 1))
        )
        problems = [f"{each.path.name}: {each.text}" for each in plan.problems]
        done = 0
        for each in import_pairs(store, BlockCreated(block), analysis, plan.pairs, options):
            if isinstance(each, ImportedScan):
                scans.append(each)
                continue
            if each.problem:
                problems.append(f"Tag {each.file.tag_id}: {each.problem}")
            done += 1
            on_progress(READING_SHARE + (1 - READING_SHARE) * done / len(plan.pairs))
        refusals = list_refusals(plan, scans)
    return PhoneImport(tuple(scans), tuple(refusals), tuple(dict.fromkeys(problems)))
