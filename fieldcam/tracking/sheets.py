"""The rows of a caliper sheet, whose entries name their own fruitlets."""

from itertools import takewhile

from msgspec.structs import replace

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.proposal import GUESS_CONFIDENCE, Proposal
from fieldcam.tracking.tracks import SheetEntry, Track
from fieldcam.types import Answer, Presence, Sighting, SizeSource
from fieldcam.types.fruitlet_lists import Disagreement
from fieldcam.types.stored_lists import Author, Link, StoredRow


def add_sheet(proposal: Proposal) -> None:
    """Give each entry to the fruitlet that has its number written on it, or that its photo showed.

    Any other entry goes by a number that only the app has given.
    """
    unnamed = []
    for entry in proposal.scan.entries:
        track = proposal.find_entered(entry.number)
        if track is None or track.number != entry.number or not _is_marked(track):
            track = proposal.find_shown(entry.earlier)
        if track is None or proposal.rows[track].entry_number:
            unnamed.append(entry)
        else:
            _record(proposal, track, entry, _trust_mark(track) if _is_marked(track) else 1.0)
    for entry in unnamed:
        track = proposal.find_entered(entry.number) or proposal.get_track(entry.number)
        if track is None or proposal.rows[track].entry_number:
            if entry.answer is not None and not proposal.scan.is_sheet:
                continue  # One answer about an unknown fruitlet must not make the cluster bare.
            track = proposal.start_track(entry.number)
        if entry.earlier:
            proposal.disagreements.add(Disagreement.CALIPERS)
        is_cameras_number = bool(track.refs) and not _is_marked(track)
        confidence = GUESS_CONFIDENCE if is_cameras_number else _trust_mark(track)
        _record(proposal, track, entry, confidence)


def apply_entry(row: StoredRow, entry: SheetEntry, confidence: float = 1.0) -> StoredRow:
    """Return a row with a caliper entry, given the probability that this names its fruit."""
    sighting = Sighting(Presence.FALLEN if entry.answer is Answer.FALLEN else Presence.NOT_SEEN)
    if entry.diameter_mm is not None:
        sighting = Sighting(Presence.SIZED, entry.diameter_mm, source=SizeSource.CALIPERS)
    if sighting.presence is not Presence.NOT_SEEN:
        row = replace(row, fall_probability=float(entry.answer is Answer.FALLEN))
    return replace(
        row.with_size(sighting),
        link=replace(row.link or Link(), confidence=confidence),
        made_by=Author.PERSON,
        answer=entry.answer,
        entry_number=entry.number,
        entered_as=entry.number,
    )


def trust_entries(track: Track) -> float:
    """Return the probability that the caliper entries since a fruitlet's last photo are its own."""
    since = takewhile(lambda row: not row.pixels, reversed(track.visits.values()))
    return min((row.sighting.confidence for row in since), default=1.0)


def _is_marked(track: Track) -> bool:
    """Return whether a fruitlet has been on a sheet, whose numbers are written on the fruit."""
    return any(row.entry_number for row in track.visits.values())


def _trust_mark(track: Track) -> float:
    """Return the probability that the number of a fruitlet's last sheet is on its latest photo."""
    since = takewhile(lambda row: not row.entry_number, reversed(track.visits.values()))
    return min((row.sighting.confidence for row in since), default=1.0)


def _record(proposal: Proposal, track: Track, entry: SheetEntry, confidence: float) -> None:
    if confidence < MIN_MATCH_CONFIDENCE:
        proposal.disagreements.add(Disagreement.CALIPERS)
    if (namesake := proposal.find_entered(entry.number)) is not None:
        proposal.update(namesake, entered_as=None)
    proposal.rows[track] = apply_entry(proposal.rows[track], entry, confidence)
