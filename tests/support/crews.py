"""Crews that write entries in memory, for testing the fold without a store."""

from collections import Counter
from datetime import timedelta
from hashlib import sha256

from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry, Header, Moment, decode_entry, encode_entry
from fieldcam.storage.journal.events import StoredFile
from fieldcam.storage.journal.fold import fold
from fieldcam.storage.journal.season import Facts, Season
from fieldcam.types import EntryId, Exposure, PixelFormat, Status
from support.walks.stored import FIRST_DAY, START


def make_file(content: object, suffix: str = ".pgm") -> StoredFile:
    return StoredFile(sha256(repr(content).encode()).hexdigest() + suffix, 1)


class Crew:
    """A device that has created the block North for itself, as each crew does while offline."""

    def __init__(self, name: str) -> None:
        self.name, self.entries = name, list[Entry]()
        self.block = ""
        self.block = self.write(events.BlockCreated("North"))

    def write(self, *stated: events.Event) -> EntryId:
        seen = Counter(each.device for each in self.entries)
        time = max((each.logical_time for each in self.entries), default=0) + 1
        parent = next((each for each in self.entries if each.id == stated[0].parent), None)
        header = Header(
            device=self.name,
            seq=seen.pop(self.name, 0) + 1,
            logical_time=time,
            moment=Moment(START + timedelta(seconds=time), "boot", time),
            seen=dict(seen),
            block=parent.block
            if parent and not isinstance(stated[0], events.BlockEvent)
            else stated[0].parent,
        )
        self.entries.append(decode_entry(encode_entry(header, stated)))
        return self.entries[-1].id

    def pull(self, other: Crew) -> None:
        self.entries = list({each.id: each for each in (*self.entries, *other.entries)}.values())

    @property
    def season(self) -> Season:
        return fold(self.entries, self.block)

    def visit(self, days_later: int = 0) -> EntryId:
        day = FIRST_DAY + timedelta(days_later)
        known = self.season.visits.get(day)
        return known.ids[0] if known else self.write(events.VisitStarted(self.block, day))

    def take(self, tag_id: int, days_later: int = 0) -> EntryId:
        """Write a capture with a result that shows its tag."""
        visit, file = self.visit(days_later), make_file((self.name, len(self.entries)))
        exposure = Exposure(PixelFormat.BAYER_RG8, START)
        capture = self.write(events.Captured(visit, file, file, exposure, tag_id, tree="1"))
        result = make_file(capture, ".json")
        self.write(events.Analyzed(capture, result, Status.ACCEPT, (), tag_id, {}, "", "", "", 1.0))
        return capture


def describe(season: Season) -> object:
    """Return all that a season says, in a form that can be compared."""

    def list_ids(facts: Facts) -> list[tuple[EntryId, str]]:
        return [(each.entry.id, type(each.event).__name__) for each in facts.statements]

    return (
        (season.catalog.blocks, season.block, season.trees, season.tree_of, season.route),
        (season.settings, season.sprays, season.days, season.unknown, season.waiting),
        [
            (c.id, c.day, c.tag_id, c.is_kept, c.is_discarded, c.result, list_ids(c.facts))
            for c in season.captures.values()
        ],
        [
            (s.tag_id, s.day, s.is_skipped, s.has_measurements, list_ids(s.facts))
            for v in season.visits.values()
            for s in v.scans
        ],
        [(each.subject, [claim.entry.id for claim in each.claims]) for each in season.conflicts],
    )
