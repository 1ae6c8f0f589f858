"""What was done to a data folder, in the operator's words."""

from collections.abc import Iterator

from fieldcam.store.recovery.mending import Mended, Recovered
from fieldcam.words import number_of


def recovery_lines(found: Recovered) -> Iterator[str]:
    """Yield the messages about a recovery, including the findings of the startup check."""
    if found.kept_as is not None:
        yield f"The old database was saved as {found.kept_as}."
    if found.mended is not None:
        yield _salvaged(found.mended)
    elif not found.pictures and not found.report.taken_up.loose:
        yield "The database is intact."
    if found.pictures:
        yield (
            f"Rebuilt the records of {number_of(found.pictures, 'photo')} from their files."
            " Review them again on the Walk screen."
        )
    yield from found.report.beside_pictures
    for file in found.files:
        if file not in found.report.problems:
            yield f"{file.name} ({file.belongs_to}) is {file.fault}."


def _salvaged(mended: Mended) -> str:
    if mended.salvaged == 0:
        return (
            "The corrupted database was unreadable. All decisions, notes, marks and"
            " entered values are lost."
        )
    return f"Records in the corrupted database: {mended.salvaged} recovered, {mended.lost} lost."
