"""The way back: a laptop fetches what its trusted offices have recorded, and says what changed.

An office's entries are stored without gaps, because a gap means that something was lost. Those
about other crews' blocks have no effect here, and other laptops' entries are never fetched.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from operator import attrgetter
from typing import NamedTuple

from fieldcam._util.text import format_count, format_day, sanitize
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry
from fieldcam.storage.journal.season import Catalog, Season
from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import StoreReader
from fieldcam.storage.store.tables import open_with_tables
from fieldcam.storage.sync.layout import LOG_FOLDER, LogName
from fieldcam.storage.sync.pull import HAS_PHOTOS, PullResult, pull_remote
from fieldcam.storage.sync.transport import Transport
from fieldcam.storage.sync.trust import find_other_offices
from fieldcam.types import EntryId

PULL_HINT = "Fetch everything with `fieldcam sync --pull`."


class Corrections(NamedTuple):
    """What a sync has brought from the offices."""

    changes: tuple[str, ...] = ()
    """A line for each change to this folder's blocks."""
    problems: tuple[str, ...] = ()
    has_arrived: bool = False
    """Whether any entry or file was stored, even if it changes nothing here."""

    def join(self, later: Corrections) -> Corrections:
        """Add what a later pull from the same remote has brought."""
        problems = tuple(dict.fromkeys(self.problems + later.problems))
        has_arrived = self.has_arrived or later.has_arrived
        return Corrections(self.changes + later.changes, problems, has_arrived)


def pull_corrections(store: StoreReader, transport: Transport) -> Corrections:
    """Fetch the trusted offices' new entries from a remote, up to the first that has a photo."""
    trusted = find_other_offices(store)
    logs = filter(None, map(LogName.parse, transport.list(LOG_FOLDER) if trusted else ()))
    office_logs = [log for log in logs if format_fingerprint(log.device) in trusted]
    if _has_all(store, office_logs):
        return Corrections()
    offices = {log.device for log in office_logs}
    known = store.journal.list_ids()
    before = store.load_catalog()
    with open_with_tables(store.folder.path) as writer:
        pulled = pull_remote(writer, transport, offices.__contains__, takes_photos=False)
        new = filter(None, map(writer.journal.find, writer.journal.list_ids() - known))
        entries = sorted((e for e in new if e.device in offices), key=attrgetter("order"))
        catalog = writer.load_catalog()
        changes = list(_iter_catalog_changes(writer, before, catalog, entries))
        problems = list(_iter_pull_problems(pulled, offices))
        for block in catalog.blocks:
            if of_block := [entry for entry in entries if entry.block in block.members]:
                season = writer.load_season(block.id)
                changes += _iter_block_changes(writer, season, of_block)
                problems += _iter_block_problems(season, of_block)
    return Corrections(
        tuple(dict.fromkeys(map(sanitize, changes))),
        tuple(dict.fromkeys(map(sanitize, problems))),
        has_arrived=bool(entries or pulled.files),
    )


def _has_all(store: StoreReader, logs: Sequence[LogName]) -> bool:
    """Return whether a folder has the entries of some logs, and the files that those need."""
    journal = store.journal
    ingested = journal.list_ingested_logs()
    names = (name for log in logs for name in journal.list_sizes(log.device, log.first, log.last))
    has_entries = all(log.path in ingested for log in logs)
    return has_entries and all(store.objects.path(name).exists() for name in names)


def _iter_catalog_changes(
    store: StoreReader, before: Catalog, catalog: Catalog, entries: Sequence[Entry]
) -> Iterator[str]:
    """Yield a line for each block that the entries have added, renamed, described or merged.

    `before` is the catalog without the entries, which has the names that the crew knows.
    """
    new = {entry.id for entry in entries}
    active = {entry.id for entry in catalog.entries}
    for entry in entries:
        event = entry.command
        if isinstance(event, events.BlockCreated) and (block := catalog.get_block(entry.id)):
            yield f"{block.label}: block added"
        elif isinstance(event, events.BlockChange) and entry.id in active:
            if block := before.get_block(event.block) or catalog.get_block(event.block):
                yield _describe_block_change(block.label, event)
        elif isinstance(event, events.Undone) and event.entry not in new:
            undone = store.journal.find(event.entry)
            change = None if undone is None else undone.command
            if isinstance(change, events.BlockChange) and (
                block := catalog.get_block(change.block)
            ):
                yield f"{_describe_block_change(block.label, change)} (undone)"


def _describe_block_change(label: str, event: events.BlockChange) -> str:
    if isinstance(event, events.BlockRenamed):
        return f"{label}: renamed to {event.name}"
    return f"{label}: {event.describe()}"


def _iter_block_changes(
    store: StoreReader, season: Season, entries: Sequence[Entry]
) -> Iterator[str]:
    """Yield a line such as `North, tag 8, May 21: fruitlet 3 removed (Ann)` for each command."""
    new = {entry.id for entry in entries}
    for entry in season.entries:
        if entry.id in new and (change := _describe(season, entry)):
            by_whom = f" ({entry.operator})" if entry.operator and entry.is_by_person else ""
            yield change + by_whom
    label = season.block.label
    targets = (undo.events[0].parent or "" for undo in season.undos if undo.id in new)
    undone = list(filter(None, (store.journal.find(key) for key in targets if key not in new)))
    for entry in undone:
        if not isinstance(entry.command, events.TableImported):
            yield f"{_describe(season, entry) or f'{label}: a change'} (undone)"
    imported = _list_tables(entry for entry in season.entries if entry.id in new)
    withdrawn = _list_tables(undone)
    for file in sorted(imported):
        yield f"{label}: caliper table {file} {'updated' if file in withdrawn else 'imported'}"
    for file in sorted(withdrawn - imported):
        yield f"{label}: caliper table {file} withdrawn"


def _list_tables(entries: Iterable[Entry]) -> set[str]:
    """Return the file names of the caliper tables that some entries have imported."""
    commands = (entry.command for entry in entries)
    return {event.file for event in commands if isinstance(event, events.TableImported)}


def _describe(season: Season, entry: Entry) -> str:
    """Return where and what an entry's command has changed, or "" if it is routine."""
    event = entry.command
    label = season.block.label
    if isinstance(event, events.ResultChosen):
        return f"{label}: photos analyzed again"
    if event is None or not (change := event.describe() or event.undo_label):
        return ""
    if (about := season.locate_command(entry)) is not None:
        tag = "" if about.tag_id is None else f", tag {about.tag_id}"
        return f"{label}{tag}, {format_day(about.day)}: {change}"
    if isinstance(event, events.BlockEvent) and not isinstance(event, events.PassEvent):
        is_fact = event.fact and event.describe()
        return f"{label}, {event.fact}: {change}" if is_fact else f"{label}: {change} changed"
    return ""  # It is about another crew's visit.


def _iter_block_problems(season: Season, entries: Sequence[Entry]) -> Iterator[str]:
    label = season.block.label
    if season.waiting:
        yield f"The office has also changed another crew's work in {label}. {PULL_HINT}"
    new = {entry.id for entry in entries}
    for conflict in season.conflicts:
        if any(claim.entry.id in new for claim in conflict.claims):
            yield (
                f"{label}: the office and this laptop disagree about {conflict.subject}."
                " `fieldcam office status` shows which statement counts."
            )


def _iter_pull_problems(pulled: PullResult, offices: Collection[EntryId]) -> Iterator[str]:
    for log, reason in {**pulled.refused, **pulled.partial}.items():
        if reason == HAS_PHOTOS:
            yield f"The office's newest records have photos, so they were left. {PULL_HINT}"
        elif log.device in offices:
            yield f"Some of the office's records were skipped: {reason}."
    if unread := len(pulled.corrupt | pulled.incomplete | pulled.unreadable):
        yield f"{format_count(unread, 'file')} of the office did not arrive. Sync there again."
