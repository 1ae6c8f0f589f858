"""The fold from entries to a season. It holds all rules about which events are active.

1. An entry that was undone is inactive. Undoing that undo makes it active again.
2. Of the events that state one fact about one subject, the latest wins.
3. Things are identified by their natural keys, so two crews' work adds up: a block by its details,
   a tree by its label, a visit by its day, and a scan by its day and tag.
4. If two crews state one fact differently, and neither knew of the other, that is a conflict. The
   later statement wins until somebody states the fact again.
5. An event whose visit or capture has not arrived waits, and is counted.
6. A withdrawn capture is inactive, and so is a statement or a visit that depends only on withdrawn
   captures.
7. An entry that was refiled counts as if it had been written on the other visit.
8. An imported table counts as if it had been typed (`imports.py`), and its clusters are identified
   by their trees and numbers (`labels.py`).

The result does not depend on the order of the entries, or on repetitions. The fold is always done
in full. That takes milliseconds, because the parts for unchanged captures and scans are cached.
"""

from collections import defaultdict
from collections.abc import Collection, Container, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import date, datetime
from functools import lru_cache
from itertools import chain, groupby
from operator import attrgetter

from msgspec import structs

from fieldcam._util.text import normalize_name
from fieldcam.storage.journal import events, imports, labels
from fieldcam.storage.journal.entries import Entry, Statement, Statements
from fieldcam.storage.journal.events import Event
from fieldcam.storage.journal.old_formats import format5
from fieldcam.storage.journal.old_formats.folding import complete_kept_pass, drop_restarted
from fieldcam.storage.journal.season import (
    Block,
    Capture,
    Catalog,
    Cluster,
    Conflict,
    Facts,
    Scan,
    Season,
    StatedTagSize,
    Visit,
)
from fieldcam.types import EntryId, Setting, SprayRecord

CACHED_CAPTURES = 4096
"""About three blocks' worth."""

Undos = tuple[tuple[Entry, Entry], ...]
"""Each undone entry, with the one that undid it."""
_SHEET_EVENTS = events.CaliperEntry, events.CalipersFinished
_by_order = attrgetter("entry.order")


def fold(entries: Iterable[Entry], block: EntryId) -> Season:
    """Replay journal entries to compute the current state of a block's season.

    Args:
        entries: At least the entries about the folder, and those of the block and of all blocks
            that it is merged with.
        block: The ID of any of those blocks.

    Raises:
        KeyError: If no entry creates the block.
    """
    entries = list(entries)
    catalog = fold_catalog(entries)
    if (merged_block := catalog.get_block(block)) is None:
        raise KeyError(block)
    of_block = [entry for entry in entries if entry.block in merged_block.members]
    standing, undos = _drop_undone(of_block)
    merges = _list_merges(catalog, merged_block)
    named = format5.drop_withdrawn(of_block, undos)
    active_entries, tables = labels.unify_names(standing, named, merges)
    active_ids = {entry.id for entry in active_entries}
    active_tables = tuple(table for table in tables if table.entry.id in active_ids)
    expanded = imports.expand_tables(active_entries, tables)

    # Each step pops the statements that it uses from `pending`. Any that remain at the end are
    # about a visit or capture that has not been synced yet.
    pending = _group_by_subject(expanded)
    setup = _resolve_statements(tuple(pending.pop(events.BlockEvent, ())))

    starts = setup.select(events.VisitStarted)
    visit_facts, days = _resolve_visits(starts, pending)

    captures, withdrawn = _fold_captures(active_entries, pending, days)
    void_entries = _find_void_entries(active_entries, withdrawn)
    list_undos = _find_list_undos(entries, undos, days)
    clusters = _fold_clusters(
        captures.values(), withdrawn.values(), pending, days, void_entries, list_undos
    )

    # Drop the entries and the visits that are no longer active because captures were withdrawn.
    if void_entries:
        active_entries = [entry for entry in active_entries if entry.id not in void_entries]
        expanded = [entry for entry in expanded if entry.id not in void_entries]
    emptied_visits = _find_emptied_visits(withdrawn.values(), starts, expanded, catalog)
    starts = [statement for statement in starts if statement.entry.id not in emptied_visits]
    days = {key: day for key, day in days.items() if key not in emptied_visits}
    visits = _fold_visits(starts, visit_facts, days, captures.values(), clusters.values())

    trees, successors = _fold_trees(setup)
    tags = _fold_tags(setup, clusters.values(), active_tables)
    # A removed tree's tags go to its successor. A tag may also name a tree that nobody listed.
    tree_of = {tag_id: successors.get(tree or "", tree) for tag_id, (tree, _) in tags.items()}
    unlisted_trees = [tree for tree in tree_of.values() if tree and tree not in trees]

    settings = _fold_settings(setup, successors)
    if tag_sizes := _fold_tag_sizes(setup, captures.values()):
        settings.setdefault(None, {})[Setting.TAG_SIZE_MM] = tag_sizes[-1].size_mm

    conflicts = [*catalog.conflicts[merged_block.id], *setup.conflicts]
    for visit in visits.values():
        conflicts.extend(_iter_visit_conflicts(visit))
    return Season(
        block=merged_block,
        catalog=catalog,
        trees=tuple(dict.fromkeys([*unlisted_trees, *trees])),
        successors=successors,
        treated={successors.get(k.label) or k.label: k for k in setup.all(events.TreeTreated)},
        tree_of=tree_of,
        cluster_of={
            assigned.tag_id: assigned.cluster
            for assigned in setup.all(events.TagAssigned)
            if assigned.cluster is not None
        },
        fruit_names=labels.list_fruit_names(tuple(tables)),
        route=_fold_route(setup, tags, tree_of),
        is_planned=setup.last(events.RoutePlanned) is not None,
        settings=settings,
        tag_sizes=tag_sizes,
        sprays=_fold_sprays(setup),
        sprayed_tags=imports.find_sprayed_tags(active_entries, tables),
        is_unsprayed=setup.last(events.Unsprayed) is not None,
        visits=visits,
        days=days,
        captures=captures,
        withdrawn=withdrawn,
        left_out=tuple(event.footage for event in setup.all(events.PassExcluded) if event.footage),
        clusters=clusters,
        tables=active_tables,
        former_tables=tuple(table for table in tables if table.entry.id not in active_ids),
        entries=tuple(active_entries),
        undos=tuple(undos),
        conflicts=tuple(conflicts),
        unknown=sum(entry.unknown for entry in (*catalog.entries, *active_entries)),
        waiting=sum(len(statements) for statements in pending.values()),
    )


def _list_merges(catalog: Catalog, block: Block) -> list[Entry]:
    """Return the entries in which a person merged another block into this one."""
    commands = ((entry, entry.command) for entry in catalog.entries)
    return [
        entry
        for entry, command in commands
        if isinstance(command, events.BlockMerged) and command.into in block.members
    ]


def _drop_undone(entries: Iterable[Entry]) -> tuple[list[Entry], list[Entry]]:
    """Return the distinct entries that were not undone, and apart from them the undos that hold.

    Both are sorted oldest first. A refiled entry is returned with its new visit.
    """
    distinct = {entry.id: entry for entry in entries}
    active = []
    undos = []
    undone: set[EntryId | None] = set()
    refiled: dict[EntryId, EntryId] = {}
    for entry in sorted(distinct.values(), key=attrgetter("order"), reverse=True):
        if entry.id in undone:
            continue
        first = entry.command
        if isinstance(first, events.Refiled):
            undone.update(first.revoked)
            refiled = dict.fromkeys(first.entries, first.visit) | refiled
        if isinstance(first, events.Undone):
            undos.append(entry)
            undone.update(event.parent for event in entry.events)
        else:
            active.append(_refile(entry, refiled[entry.id]) if entry.id in refiled else entry)
    return [entry for entry in reversed(active) if entry.id not in undone], undos[::-1]


@lru_cache(maxsize=CACHED_CAPTURES)
def _refile(entry: Entry, visit: EntryId) -> Entry:
    moved = (
        structs.replace(event, visit=visit) if isinstance(event, events.VisitEvent) else event
        for event in entry.events
    )
    return structs.replace(entry, events=tuple(moved))


def _group_by_subject(entries: Iterable[Entry]) -> dict[Hashable, list[Statement[Event]]]:
    """Return the entries' statements grouped by `Event.subject`, keeping their order."""
    by_subject: dict[Hashable, list[Statement[Event]]] = defaultdict(list)
    for entry in entries:
        for subject, statements in entry.by_subject.items():
            by_subject[subject] += statements
    return dict(by_subject)


@lru_cache(maxsize=256)
def _resolve_statements(statements: Statements) -> Facts:
    """Select the active statements about one subject, and find the conflicts among them.

    `statements` are oldest first. For each `Event.fact`, the latest statement wins, together with
    concurrent ones that agree with it. A concurrent one that differs makes a conflict.
    A statement without a fact is always active.
    """
    # A statement replaces those that its author knew of, so only concurrent ones remain.
    latest: dict[str, list[Statement[Event]]] = defaultdict(list)
    for statement in statements:
        if fact := statement.event.fact:
            concurrent = [
                other for other in latest[fact] if statement.entry.is_concurrent(other.entry)
            ]
            latest[fact] = [*concurrent, statement]
    kept: set[Statement[Event]] = set()
    conflicts = []
    for fact, claims in latest.items():
        agreeing = [claim for claim in claims if claim.event.agrees_with(claims[-1].event)]
        kept.update(agreeing)
        if agreeing != claims:
            conflicts.append(Conflict(fact, tuple(claims)))
    active = (
        statement for statement in statements if statement in kept or not statement.event.fact
    )
    return Facts(tuple(active), tuple(conflicts))


def _iter_visit_conflicts(visit: Visit) -> Iterator[Conflict]:
    """Yield a visit's conflicts, with the tag and the day added to their subjects."""
    for conflict in visit.facts.conflicts:
        yield replace(conflict, subject=f"{conflict.subject}, {visit.started_on}")
    for part in chain[Scan | Capture](visit.scans, visit.captures):
        for conflict in part.facts.conflicts:
            tag = "" if part.tag_id is None else f", tag {part.tag_id}"
            yield replace(conflict, subject=f"{conflict.subject}{tag}, {visit.day}")


def _fold_captures(
    entries: Iterable[Entry],
    pending: dict[Hashable, list[Statement[Event]]],
    days: Mapping[EntryId, date],
) -> tuple[dict[EntryId, Capture], dict[EntryId, Capture]]:
    """Build the captures of the known visits.

    Args:
        entries: The block's entries, oldest first. A capture's entry begins with `Captured`.
        pending: The statements by subject. Those about the returned captures are removed from it.
        days: The date of each known visit, by ID.

    Returns:
        The captures that are active and the withdrawn ones, each by ID.
    """
    captures = {}
    withdrawn = {}
    for entry in entries:
        first = entry.command
        if isinstance(first, events.Captured) and first.visit in days:
            capture = _fold_capture(tuple(pending.pop(entry.id)), days[first.visit])
            if capture.is_withdrawn:
                withdrawn[entry.id] = capture
            else:
                captures[entry.id] = capture
    return captures, withdrawn


@lru_cache(maxsize=CACHED_CAPTURES)
def _fold_capture(statements: Statements, day: date) -> Capture:
    """Build a capture from the statements about it, given the `day` of its visit."""
    statements = complete_kept_pass(statements)
    facts = _resolve_statements.__wrapped__(statements)  # This function's own cache is enough.
    taken = facts.select(events.Captured)[0]
    recalibrated = facts.last(events.Recalibrated)
    result = _choose_result(facts, recalibrated)
    exclusions = {event.cause for event in facts.all(events.PassExcluded)}

    tag_read = result.tag_read if result else None
    last_analyzed = facts.last(events.Analyzed)
    if recalibrated and result is None and last_analyzed:
        # Until the capture is analyzed again, its old result keeps it with its cluster.
        tag_read = last_analyzed.tag_read
    tag_id, moved_by = _choose_tag(facts, taken.event.tag_expected, tag_read)
    return Capture(
        taken.entry,
        taken.event,
        day,
        tag_id,
        result,
        facts,
        recalibrated,
        is_withdrawn=events.Exclusion.WITHDRAWN in exclusions,
        is_discarded=events.Exclusion.RETAKEN in exclusions,
        moved_by=moved_by,
    )


def _choose_result(
    facts: Facts, recalibrated: events.Recalibrated | None
) -> events.Analyzed | None:
    """Return a capture's current result: the one that was made or chosen last, if there is any.

    Only results that were made with the current calibration qualify. That is the one in
    `recalibrated`, or the original one if that is None. A result that was made for comparison
    is used only once it is chosen.
    """
    correction_name = recalibrated.calibration.name if recalibrated else None
    analyses = facts.all(events.Analyzed)
    by_file = {
        result.file.name: result for result in analyses if result.correction == correction_name
    }
    result = None
    for event in facts.all(events.CaptureEvent):
        if isinstance(event, events.Analyzed):
            if event.correction == correction_name and not event.is_comparison:
                result = event
        elif isinstance(event, events.ResultChosen | events.Recalibrated) and event.result:
            result = by_file.get(event.result, result)
    return result


def _choose_tag(
    facts: Facts, tag_expected: int | None, tag_read: int | None
) -> tuple[int | None, Entry | None]:
    """Decide which tag a capture belongs to.

    The operator's correction wins. Otherwise, the tag that was read is used if no tag was expected.
    In all other cases, the expected tag is used.

    Args:
        facts: The statements about the capture.
        tag_expected: The tag that the capture was taken for, if any.
        tag_read: The tag that the analysis found in it, if any.

    Returns:
        The tag, and the entry of the correction if that differs from the expected tag.
    """
    if corrections := facts.select(events.TagCorrected):
        latest = corrections[-1]
        moved_by = latest.entry if latest.event.tag_id != tag_expected else None
        return latest.event.tag_id, moved_by
    # A photo of the wrong tag must not end the search for the right one.
    return (tag_read if tag_expected is None else tag_expected), None


def _find_void_entries(entries: Iterable[Entry], withdrawn: Collection[EntryId]) -> set[EntryId]:
    """Return the IDs of the withdrawn captures, and of the commands that are only about those."""
    void = set(withdrawn)
    if not void:
        return void
    for entry in entries:
        first = entry.command
        about: Sequence[EntryId] = ()
        if isinstance(first, events.PassExcluded) and first.cause is events.Exclusion.RETAKEN:
            about = first.captures
        elif isinstance(first, events.ListStored):
            about = first.checked.views
        elif isinstance(first, events.Recalibrated):
            continue  # It covers other captures too.
        elif isinstance(first, events.CaptureEvent):
            about = [first.capture]
        if about and all(key in withdrawn for key in about):
            void.add(entry.id)
    return void


def _find_emptied_visits(
    withdrawn: Iterable[Capture],
    starts: Iterable[Statement[events.VisitStarted]],
    entries: Iterable[Entry],
    catalog: Catalog,
) -> set[EntryId]:
    """Return the IDs of the visits that have nothing left after their import was withdrawn.

    A visit stays if one of the remaining `entries` has an event about it, other than a date
    correction. It also stays if an app has opened it, because the app may still have it open.
    """
    emptied = {capture.taken.visit for capture in withdrawn}
    emptied |= {start.entry.id for start in starts if start.event.is_imported}
    if not emptied:
        return emptied
    for event in chain.from_iterable(entry.events for entry in entries):
        if isinstance(event, events.VisitEvent) and not isinstance(event, events.VisitRedated):
            emptied.discard(event.visit)
    return emptied - {event.visit for event in catalog.facts.all(events.WalkOpened)}


def _find_list_undos(
    entries: Iterable[Entry], undos: Iterable[Entry], days: Mapping[EntryId, date]
) -> dict[tuple[int, date], Undos]:
    """Return the stored lists that were undone, by the tag and the day of their scan."""
    undo_of = {undo.events[0].parent: undo for undo in undos}
    by_scan: dict[tuple[int, date], Undos] = defaultdict(tuple)
    for entry in entries:
        event = entry.command if entry.id in undo_of else None
        if isinstance(event, events.ListStored) and event.visit in days:
            by_scan[event.tag_id, days[event.visit]] += ((entry, undo_of[entry.id]),)
    return by_scan


def _fold_clusters(
    captures: Iterable[Capture],
    withdrawn: Collection[Capture],
    pending: dict[Hashable, list[Statement[Event]]],
    days: Mapping[EntryId, date],
    void: Container[EntryId],
    list_undos: Mapping[tuple[int, date], Undos],
) -> dict[int, Cluster]:
    """Build each tag's cluster, with a scan for each day that has a capture or a statement.

    Args:
        captures: The captures that are active. Those without a tag are ignored.
        withdrawn: The other captures.
        pending: The statements by subject. Those about scans of known visits are removed from it.
        days: The date of each known visit, by ID.
        void: The entries to ignore, as from `_find_void_entries`.
        list_undos: As from `_find_list_undos`.
    """
    captures_of: dict[tuple[int, date], list[Capture]] = defaultdict(list)
    for capture in sorted(captures, key=_get_order_in_scan):
        if capture.tag_id is not None:
            captures_of[capture.tag_id, capture.day].append(capture)

    statements_of: dict[tuple[int, date], list[Statement[Event]]] = defaultdict(list)
    proposals = {}
    for subject in list(pending):
        event = pending[subject][0].event
        if isinstance(event, events.ScanEvent) and event.visit in days:
            statements_of[event.tag_id, days[event.visit]] += pending.pop(subject)
        elif isinstance(event, events.ListProposed):
            proposals[event.tag_id] = tuple(pending.pop(subject))

    scans: dict[int, tuple[Scan, ...]] = defaultdict(tuple)
    for key in sorted({*captures_of, *statements_of}):
        tag_id, day = key
        stated = sorted(statements_of[key], key=_by_order)
        statements = tuple(statement for statement in stated if statement.entry.id not in void)
        lapsed = Facts(tuple(statement for statement in stated if statement.entry.id in void))
        scan_captures = tuple(captures_of[key])
        if not (scan_captures or statements):
            continue
        undos = list_undos.get(key, ())
        scan = _fold_scan(
            tag_id, day, scan_captures, statements, lapsed.last(events.ListStored), undos
        )
        scans[tag_id] += (scan,)
    return {
        tag_id: _fold_cluster(
            tag_scans,
            tuple(view for view in withdrawn if view.tag_id == tag_id),
            proposals.get(tag_id, ()),
        )
        for tag_id, tag_scans in scans.items()
    }


def _get_order_in_scan(capture: Capture) -> tuple[int, datetime, EntryId]:
    """Return the key that sorts a scan's captures from oldest to newest.

    A capture whose tag was corrected sorts by the time of that correction, so a pass that was just
    moved to a tag is the latest of that tag's scan.
    """
    return (capture.moved_by or capture.entry).order


@lru_cache(maxsize=CACHED_CAPTURES // 4)
def _fold_scan(
    tag_id: int,
    day: date,
    captures: tuple[Capture, ...],
    statements: Statements,
    withdrawn_list: events.ListStored | None,
    list_undos: Undos,
) -> Scan:
    """Build a scan, without the lists of discarded views, or entries from before a count of 0.

    A list from before those views then counts again. `withdrawn_list` is as in `Scan`.
    """
    standing = {capture.id for capture in captures if not capture.is_discarded}
    discarded = {capture.id for capture in captures} - standing
    lists = [
        stored
        for stored in Facts(statements).select(events.ListStored)
        if stored.event.checked.members
    ]
    current = []
    for statement in imports.drop_overruled_blanks(drop_restarted(statements)):
        event = statement.event
        if _is_zero_count(event) and any(
            statement.entry.is_concurrent(stored.entry) for stored in lists
        ):
            continue  # It would hide the views, in which a person must now settle that conflict.
        views = set(event.checked.views) if isinstance(event, events.ListStored) else None
        if views is None or (views & standing and not views & discarded):
            current.append(statement)
    facts = _resolve_statements.__wrapped__(tuple(current))  # This function's own cache is enough.
    zero_counts = tuple(stated.entry for stated in current if _is_zero_count(stated.event))
    claims = (conflict.claims[0].event for conflict in facts.conflicts)
    is_contested = any(isinstance(claim, events.ListStored) for claim in claims)
    is_contested |= _is_list_crossed(statements, captures, list_undos)
    scan = Scan(tag_id, day, captures, facts, zero_counts, withdrawn_list, is_contested)
    if (called_bare := scan.called_bare) is None:
        return scan
    remaining = tuple(
        statement
        for statement in facts.statements
        if not (
            isinstance(statement.event, _SHEET_EVENTS) and called_bare.has_seen(statement.entry)
        )
    )
    return replace(scan, facts=replace(facts, statements=remaining))


def _is_zero_count(event: Event) -> bool:
    return isinstance(event, events.Counted) and event.fruitlets == 0


def _is_list_crossed(statements: Statements, captures: Iterable[Capture], undos: Undos) -> bool:
    """Return whether a scan's last list rests on an edit or on views that another crew took back.

    Its author must not have known of that.
    """
    if not (lists := Facts(statements).select(events.ListStored)):
        return False
    author = lists[-1].entry
    checked = lists[-1].event.checked
    if any(author.has_seen(edit) and not author.has_seen(undo) for edit, undo in undos):
        return True
    steps = []
    for statement in statements:
        is_denial = _is_zero_count(statement.event) and checked.members
        if is_denial or isinstance(statement.event, events.Skipped):
            steps.append(statement.entry)
    for capture in captures:
        if capture.id in checked.views:
            steps += [excluded.entry for excluded in capture.facts.select(events.PassExcluded)]
        elif capture.taken.retake_of in checked.views:
            steps.append(capture.entry)
    return any(map(author.is_concurrent, steps))


@lru_cache(maxsize=CACHED_CAPTURES // 16)
def _fold_cluster(
    scans: tuple[Scan, ...], withdrawn: tuple[Capture, ...], proposed: Statements
) -> Cluster:
    proposals = tuple(Facts(proposed).all(events.ListProposed))
    return Cluster(scans[0].tag_id, {scan.day: scan for scan in scans}, withdrawn, proposals)


def _resolve_visits(
    starts: Iterable[Statement[events.VisitStarted]],
    pending: dict[Hashable, list[Statement[Event]]],
) -> tuple[dict[EntryId, Facts], dict[EntryId, date]]:
    """Return the facts about each visit and its date after any correction, both by visit ID.

    Args:
        starts: The statements that started a visit. Each entry's ID is a visit ID.
        pending: The statements by subject. Those about these visits are removed from it.
    """
    visit_facts = {}
    days = {}
    for start in starts:
        visit_id = start.entry.id
        visit_facts[visit_id] = _resolve_statements(tuple(pending.pop(visit_id, ())))
        redated = visit_facts[visit_id].last(events.VisitRedated)
        days[visit_id] = redated.day if redated else start.event.day
    return visit_facts, days


def _fold_visits(
    starts: Sequence[Statement[events.VisitStarted]],
    facts: Mapping[EntryId, Facts],
    days: Mapping[EntryId, date],
    captures: Iterable[Capture],
    clusters: Collection[Cluster],
) -> dict[date, Visit]:
    """Build one visit for each day, joining the visits that several crews started for that day.

    Args:
        starts: The statements that started a visit. Each entry's ID is a visit ID.
        facts: The statements about each visit ID.
        days: The date of each visit ID, after any correction.
        captures: The block's captures, oldest first.
        clusters: The block's clusters, which hold the scans.
    """
    captures_on: dict[date, list[Capture]] = defaultdict(list)
    for capture in captures:
        captures_on[capture.day].append(capture)
    visits = {}
    for day in sorted(set(days.values())):
        own_starts = [start for start in starts if days[start.entry.id] == day]
        ids = tuple(start.entry.id for start in own_starts)
        statements: list[Statement[Event]] = []
        conflicts: list[Conflict] = []
        for visit_id in ids:
            statements += facts[visit_id].statements
            conflicts += facts[visit_id].conflicts
        joined = Facts(tuple(sorted(statements, key=_by_order)), tuple(conflicts))
        scans = tuple(cluster.scans[day] for cluster in clusters if day in cluster.scans)
        original_days = [start.event.day for start in own_starts if start.event.day != day]
        started_on = original_days[0] if original_days else day
        visits[day] = Visit(day, ids, scans, tuple(captures_on[day]), joined, started_on)
    return visits


def _fold_trees(setup: Facts) -> tuple[list[str], dict[str, str | None]]:
    """Return the labels of the block's current trees, and the successor of each removed tree.

    A successor is the current tree that takes over the tags and settings, or None if none does.
    """
    trees = {event.label: event for event in setup.all(events.TreeListed)}
    labels = []
    successors: dict[str, str | None] = {}
    for label, tree in trees.items():
        if not tree.is_removed:
            labels.append(label)
            continue
        # A successor may have been removed in turn, and the chain may be a cycle.
        passed = []
        while tree.is_removed and tree.successor in trees and tree not in passed:
            passed.append(tree)
            tree = trees[tree.successor]
        successors[label] = None if tree.is_removed else tree.label
    return labels, successors


def _fold_tags(
    setup: Facts, clusters: Iterable[Cluster], tables: Iterable[labels.Table]
) -> dict[int, tuple[str | None, Entry]]:
    """Return the block's tags, oldest first, each with its tree and the entry that added it.

    The tree is None if it is unknown. A tag that nobody assigned joins with its first usable photo,
    so that a glance at another trial's tag adds nothing.
    """
    assigned = {statement.event.tag_id: statement for statement in setup.select(events.TagAssigned)}
    tags = {}
    for tag_id, statement in assigned.items():
        if not statement.event.is_removed:
            tags[tag_id] = statement.event.tree, statement.entry
    for cluster in clusters:
        if cluster.tag_id in tags:
            continue
        if first := next(filter(_adds_tag, cluster.captures), None):
            tags[cluster.tag_id] = first.taken.tree, first.entry
    for table in tables:  # One without trees assigns no tags.
        for tag_id in table.event.tag_ids:
            if tag_id not in assigned:
                tags.setdefault(tag_id, (None, table.entry))
    oldest_first = sorted(tags, key=lambda tag_id: tags[tag_id][1].order)
    return {tag_id: tags[tag_id] for tag_id in oldest_first}


def _adds_tag(capture: Capture) -> bool:
    """Return whether a capture is evidence enough that its tag belongs to the block.

    It is if a person named its tag. Otherwise, the tag must have been read in the photo, and the
    photo must not be discarded, nor be a flawed one of an expected tag.
    """
    if capture.facts.last(events.TagCorrected):
        return True
    is_imported_pair = capture.taken.source is not None and capture.taken.frame is None
    if is_imported_pair:
        return True  # Somebody named its files after the tag.
    is_tag_read = capture.result is not None and capture.result.tag_read == capture.tag_id
    was_tag_expected = capture.taken.tag_expected is not None
    return is_tag_read and not capture.is_discarded and not (was_tag_expected and capture.is_flawed)


def _fold_route(
    setup: Facts, tags: Mapping[int, tuple[str | None, Entry]], tree_of: Mapping[int, str | None]
) -> tuple[int, ...]:
    """Return the tags in walking order: the planned route, with the tags that were added since.

    Plans that two crews made at the same time are joined. A new tag goes after the last tag of its
    tree, or else at the end.

    Args:
        setup: The statements about the block, which include the plans.
        tags: As from `_fold_tags`.
        tree_of: The current tree of each tag.
    """
    plans = setup.select(events.RoutePlanned)
    planned = sorted(plan.event.tag_ids for plan in plans)
    route = list(dict.fromkeys(chain.from_iterable(planned)))
    for tag_id, (_, added_by) in tags.items():
        if tag_id in route or any(plan.entry.has_seen(added_by) for plan in plans):
            continue  # The planner knew of this tag, and either included it or left it out.
        position = len(route)
        for index, other in enumerate(route):
            if tree_of.get(other) == tree_of[tag_id]:
                position = index + 1
        route.insert(position, tag_id)
    return tuple(route)


def _fold_settings(
    setup: Facts, successors: Mapping[str, str | None]
) -> dict[str | None, dict[Setting, float]]:
    """Return the latest settings by tree label, with those of the whole block under None.

    `successors` maps a removed tree to the tree that inherits its settings, if any does. A change
    to the value None clears the setting.
    """
    settings: dict[str | None, dict[Setting, float]] = {}
    for change in setup.all(events.SettingChanged):
        successor = successors.get(change.tree or "")
        values = settings.setdefault(successor or change.tree, {})
        values.pop(change.name, None)
        if change.value is not None:
            values[change.name] = change.value
    return settings


def _fold_tag_sizes(setup: Facts, captures: Iterable[Capture]) -> tuple[StatedTagSize, ...]:
    """Return each change of the tags' size, by Setup or by an import that was not withdrawn."""
    stated = [
        StatedTagSize(capture.entry, capture.taken.tag_size_mm, is_correction=False)
        for capture in captures
        if capture.taken.tag_size_mm is not None
    ]
    for change in setup.select(events.SettingChanged):
        if change.event.name is Setting.TAG_SIZE_MM and change.event.value is not None:
            stated.append(StatedTagSize(change.entry, change.event.value, is_correction=True))
    stated.sort(key=lambda size: size.entry.order)
    runs = groupby(stated, key=attrgetter("size_mm", "is_correction"))
    return tuple(next(run) for _, run in runs)


def _fold_sprays(setup: Facts) -> tuple[SprayRecord, ...]:
    """Return the sprays that were not removed, in date order, with one per product and day."""
    latest = {spray.fact: spray for spray in setup.all(events.Sprayed)}
    by_day = sorted(latest.values(), key=attrgetter("day"))
    return tuple(
        SprayRecord(spray.day, spray.product, spray.rate, spray.treatments)
        for spray in by_day
        if not spray.is_removed
    )


def fold_catalog(entries: Iterable[Entry]) -> Catalog:
    """Compute the list of blocks and the other facts about the whole data folder.

    Entries that belong to a block are ignored.
    """
    active_entries, _ = _drop_undone(entry for entry in entries if entry.block is None)
    return _fold_catalog(tuple(active_entries))


@lru_cache(maxsize=4)
def _fold_catalog(active_entries: tuple[Entry, ...]) -> Catalog:
    """Build the catalog from the entries about the folder that were not undone.

    Each created block gets its latest name and details. Blocks that count as one are then merged,
    and the merged block gets the conflicts of all its members.
    """
    by_subject = _group_by_subject(active_entries)
    # The subject None is the folder itself.
    facts = _resolve_statements(tuple(by_subject.get(None, ())))
    blocks = {}
    changes: dict[EntryId, Facts] = {}
    merges: dict[EntryId, EntryId | None] = {}
    for created in facts.select(events.BlockCreated):
        block_id = created.entry.id
        changes[block_id] = _resolve_statements(
            tuple(by_subject.get((events.BlockChange, block_id), ()))
        )
        named = changes[block_id].last(events.BlockRenamed) or created.event
        details = changes[block_id].last(events.BlockDescribed) or created.event
        blocks[block_id] = Block(
            block_id,
            normalize_name(named.name),
            normalize_name(details.orchard),
            normalize_name(details.variety),
            details.season,
        )
        if merge := changes[block_id].last(events.BlockMerged):
            merges[block_id] = merge.into  # None means that the block was split off.

    blocks |= _infer_seasons(blocks, changes, facts)
    merged = sorted(_merge_blocks(blocks, merges), key=attrgetter("name"))
    conflicts = {}
    for block in merged:
        by_member = [changes[member].conflicts for member in block.members]
        conflicts[block.id] = tuple(chain.from_iterable(by_member))
    return Catalog(
        blocks=tuple(replace(block, label=_label_block(block, merged)) for block in merged),
        facts=facts,
        entries=active_entries,
        conflicts=conflicts,
        split=frozenset(block_id for block_id, into in merges.items() if into is None),
    )


def _infer_seasons(
    blocks: Mapping[EntryId, Block], changes: Mapping[EntryId, Facts], facts: Facts
) -> dict[EntryId, Block]:
    """Return the blocks for which nobody has stated a season, with that of their tables.

    One without a table, such as another crew's route, takes the latest season of an otherwise equal
    block, so that the two count as one. A season after the year of its creation is not its own.
    """
    unstated = {key: block for key, block in blocks.items() if not block.season}
    dated = {key: k.season for key in unstated if (k := changes[key].last(events.BlockDated))}
    created_in = {k.entry.id: k.entry.moment.at.year for k in facts.select(events.BlockCreated)}
    inferred = {}
    for key, block in unstated.items():
        equal = (year for other, year in dated.items() if replace(blocks[other], id=key) == block)
        latest = max((year for year in equal if year <= created_in[key]), default=0)
        inferred[key] = replace(block, season=dated.get(key, latest))
    return inferred


def _merge_blocks(
    blocks: Mapping[EntryId, Block], merges: Mapping[EntryId, EntryId | None]
) -> Iterator[Block]:
    """Yield one block for each group of blocks that count as one, with the group as `members`.

    Blocks are grouped if somebody merged them, or if they have the same name and details, as when
    two crews each create the block.

    Args:
        blocks: All blocks by ID, oldest first.
        merges: By a block's ID, the block that it was merged into, or None if somebody split it off
            to keep it apart from equal blocks.
    """
    # Each block starts in its own group. That is then joined with the group of the block that it
    # was merged into, or else of the oldest equal block, which may be the block itself.
    groups = {key: {key} for key in blocks}
    oldest_by_details: dict[Block, EntryId] = {}
    for key, block in blocks.items():
        is_split = key in merges and merges[key] is None
        if is_split:
            continue
        without_id = replace(block, id="")
        oldest_equal = oldest_by_details.setdefault(without_id, key)
        partner = merges.get(key) or oldest_equal
        joined = groups[key] | groups.get(partner, set())
        for member in joined:
            groups[member] = joined
    # The block into which others were merged stands for them, and otherwise the oldest does.
    ranked = sorted(blocks, key=lambda key: merges.get(key) is not None)
    for key, block in blocks.items():
        members = tuple(member for member in ranked if member in groups[key])
        if members[0] == key:
            yield replace(block, members=members)


def _label_block(block: Block, blocks: Sequence[Block]) -> str:
    """Return a label that tells a block from the other `blocks` with the same name.

    It is the name followed by each detail in which they differ. The ID is added if another block
    has the same details too.
    """
    namesakes = [other.details for other in blocks if other.name == block.name]
    parts = [block.name]
    for index, detail in enumerate(block.details):
        if any(details[index] != detail for details in namesakes):
            parts.append(detail)
    if namesakes.count(block.details) > 1:
        parts.append(block.id)
    return ", ".join(parts)
