"""What was done to a data folder, in the operator's words."""

from collections.abc import Iterator

from fieldcam.store.recovery.mending import RecoveryResult, RepairCounts
from fieldcam.words import format_count


def format_recovery(result: RecoveryResult) -> Iterator[str]:
    """Yield the messages about a recovery, including the findings of the startup check."""
    if result.backup_name is not None:
        yield f"The old database was saved as {result.backup_name}."
    if result.repair is not None:
        yield _format_salvage(result.repair)
    elif not result.capture_count and not result.report.cleanup.loose:
        yield "The database is intact."
    if result.capture_count:
        yield (
            f"Rebuilt the records of {format_count(result.capture_count, 'photo')} from"
            " their files. Review them again on the Walk screen."
        )
    yield from result.report.other_messages
    for file in result.files:
        if file not in result.report.problems:
            yield f"{file.name} ({file.belongs_to}) is {file.fault}."


def _format_salvage(repair: RepairCounts) -> str:
    if repair.salvaged == 0:
        return (
            "The corrupted database was unreadable. All decisions, notes, marks and"
            " entered values are lost."
        )
    return f"Records in the corrupted database: {repair.salvaged} recovered, {repair.lost} lost."
