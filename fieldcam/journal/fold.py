"""The fold from entries to a season. All rules about which events count are here.

1. An entry that was undone does not count.
2. Of the events that state one fact about one subject, the latest counts.
3. Things are identified by their natural keys, so two crews' work adds up: a block by its details,
   a tree by its label, a visit by its day, and a scan by its day and tag.
4. If two crews state one fact differently, and neither knew of the other, that is a conflict. The
   later statement counts until somebody states the fact again.
5. An event whose visit or capture has not arrived waits, and is counted.
6. A withdrawn capture does not count, nor does a statement or a visit that rests only on such.

The result does not depend on the order of the entries, or on repetitions. The fold is always done
in full. That takes milliseconds, because the parts for unchanged captures and scans are cached.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Container, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import date, datetime
from functools import lru_cache
from itertools import chain
from operator import attrgetter

import msgspec

from fieldcam._util.text import normalize_name
from fieldcam.journal import events
from fieldcam.journal.entries import Entry, Statement
from fieldcam.journal.events import Event
from fieldcam.journal.season import (
    Block,
    Capture,
    Catalog,
    Cluster,
    Conflict,
    Facts,
    Scan,
    Season,
    Visit,
)
from fieldcam.types import Action, EntryId, Setting, SprayRecord

CACHED_CAPTURES = 4096
"""About three blocks' worth."""
SAME_FRUIT_PX = 8
"""Another analysis moves a fruitlet's center by less, and two fruitlets are farther apart."""

Statements = tuple[Statement[Event], ...]
_Claim = Statement[events.Numbered | events.Added]
"""A statement that gives out a number."""
_by_order = attrgetter("entry.order")


def fold(entries: Iterable[Entry], block: EntryId) -> Season:
    """Compute a block's season.

    Args:
        entries: At least the entries about the folder, and those of the block and of all blocks
            that it is merged with.
        block: The ID of any of those blocks.

    Raises:
        KeyError: If no entry creates the block.
    """
    entries = list(entries)
    catalog = fold_catalog(entries)
    if (found := catalog.get_block(block)) is None:
        raise KeyError(block)
    live = _drop_undone(entry for entry in entries if entry.block in found.members)
    # Each step takes its subjects out of `about`. The rest wait for their visit or capture.
    about = _group_by_subject(live)
    setup = _settle(tuple(about.pop(events.BlockEvent, ())))

    starts = setup.select(events.VisitStarted)
    visit_facts = {}
    days = {}
    for start in starts:
        visit_id = start.entry.id
        visit_facts[visit_id] = _settle(tuple(about.pop(visit_id, ())))
        redated = visit_facts[visit_id].last(events.VisitRedated)
        days[visit_id] = redated.day if redated else start.event.day

    captures, withdrawn = _fold_captures(live, about, days)
    void = _find_void_entries(live, captures, withdrawn)
    clusters = _fold_clusters(captures.values(), about, days, void)
    if void:
        live = [entry for entry in live if entry.id not in void]
    emptied = _find_emptied_visits(withdrawn.values(), live, catalog)
    starts = [each for each in starts if each.entry.id not in emptied]
    days = {key: day for key, day in days.items() if key not in emptied}
    visits = _fold_visits(starts, visit_facts, days, captures.values(), clusters.values())

    trees, successors = _fold_trees(setup)
    tags = _fold_tags(setup, clusters.values())
    tree_of = {tag_id: successors.get(tree or "", tree) for tag_id, (tree, _) in tags.items()}
    unlisted = [tree for tree in tree_of.values() if tree and tree not in trees]

    conflicts = [*catalog.conflicts[found.id], *setup.conflicts]
    for visit in visits.values():
        conflicts.extend(_iter_visit_conflicts(visit))
    return Season(
        block=found,
        catalog=catalog,
        trees=tuple(dict.fromkeys([*unlisted, *trees])),
        successors=successors,
        tree_of=tree_of,
        route=_fold_route(setup, tags, tree_of),
        is_planned=setup.last(events.RoutePlanned) is not None,
        settings=_fold_settings(setup, successors),
        sprays=_fold_sprays(setup),
        visits=visits,
        days=days,
        captures=captures,
        withdrawn=withdrawn,
        clusters=clusters,
        entries=tuple(live),
        conflicts=tuple(conflicts),
        unknown=sum(entry.unknown for entry in (*catalog.entries, *live)),
        waiting=sum(len(statements) for statements in about.values()),
    )


def _drop_undone(entries: Iterable[Entry]) -> list[Entry]:
    """Return the distinct entries that were not undone, oldest first, without the undos."""
    distinct = {entry.id: entry for entry in entries}
    undos = [e for e in distinct.values() if e.events and isinstance(e.events[0], events.Undone)]
    for undo in undos:
        distinct.pop(undo.id, None)
        for event in undo.events:
            distinct.pop(event.parent or "", None)
    return sorted(distinct.values(), key=attrgetter("order"))


def _group_by_subject(entries: Iterable[Entry]) -> dict[Hashable, list[Statement[Event]]]:
    about: dict[Hashable, list[Statement[Event]]] = defaultdict(list)
    for entry in entries:
        for subject, statements in entry.by_subject.items():
            about[subject] += statements
    return dict(about)


@lru_cache(maxsize=256)
def _settle(statements: Statements) -> Facts:
    """Keep the latest statements of each fact about one subject, and find the conflicts."""
    # A statement replaces those that its author knew of, so only concurrent ones remain.
    latest: dict[str, list[Statement[Event]]] = defaultdict(list)
    for each in statements:
        if fact := each.event.fact:
            concurrent = [other for other in latest[fact] if each.entry.is_concurrent(other.entry)]
            latest[fact] = [*concurrent, each]
    kept: set[Statement[Event]] = set()
    conflicts = []
    for fact, claims in latest.items():
        last_description = claims[-1].event.describe()
        agreeing = [each for each in claims if each.event.describe() == last_description]
        kept.update(agreeing)
        if agreeing != claims:
            conflicts.append(Conflict(fact, tuple(claims)))
    counting = (each for each in statements if each in kept or not each.event.fact)
    return Facts(tuple(counting), tuple(conflicts))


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
    about: dict[Hashable, list[Statement[Event]]],
    days: Mapping[EntryId, date],
) -> tuple[dict[EntryId, Capture], dict[EntryId, Capture]]:
    """Return the remaining and the withdrawn captures, and take their statements out of `about`."""
    captures = {}
    withdrawn = {}
    for entry in entries:
        first = entry.events[0] if entry.events else None
        if isinstance(first, events.Captured) and first.visit in days:
            capture = _fold_capture(tuple(about.pop(entry.id)), days[first.visit])
            if capture.is_withdrawn:
                withdrawn[entry.id] = capture
            else:
                captures[entry.id] = capture
    return captures, withdrawn


@lru_cache(maxsize=CACHED_CAPTURES)
def _fold_capture(statements: Statements, day: date) -> Capture:
    """Build a capture from the statements about it, choosing its current result and its tag."""
    facts = _settle.__wrapped__(statements)  # This function's own cache is enough.
    taken = facts.select(events.Captured)[0]
    recalibrated = facts.last(events.Recalibrated)
    result = _choose_result(facts, recalibrated)
    decision = facts.last(events.Decided)
    action = decision.action if decision else None

    tag_read = result.tag_read if result else None
    last_analyzed = facts.last(events.Analyzed)
    if recalibrated and result is None and last_analyzed:
        tag_read = last_analyzed.tag_read  # It stays with its cluster until it is analyzed again.

    tag_id = taken.event.tag_expected
    moved_by = None
    if corrections := facts.select(events.TagCorrected):
        tag_id = corrections[-1].event.tag_id
        if tag_id != taken.event.tag_expected:
            moved_by = corrections[-1].entry
    elif tag_read is not None and (tag_id is None or action is Action.ACCEPT):
        # Until it is accepted, a photo of the wrong tag must not end the search for the right one.
        tag_id = tag_read
    return Capture(
        taken.entry,
        taken.event,
        day,
        tag_id,
        action,
        result,
        facts,
        recalibrated,
        is_withdrawn=facts.last(events.Withdrawn) is not None,
        moved_by=moved_by,
    )


def _choose_result(
    facts: Facts, recalibrated: events.Recalibrated | None
) -> events.Analyzed | None:
    """Return a capture's last made or chosen result, of those with its current calibration."""
    calibration = recalibrated.calibration.name if recalibrated else None
    analyses = facts.all(events.Analyzed)
    by_file = {each.file.name: each for each in analyses if each.correction == calibration}
    result = None
    for event in facts.all(events.CaptureEvent):
        if isinstance(event, events.Analyzed):
            if event.correction == calibration and not event.is_comparison:
                result = event
        elif isinstance(event, events.ResultChosen | events.Recalibrated) and event.result:
            result = by_file.get(event.result, result)
    return result


def _find_void_entries(
    entries: Iterable[Entry],
    captures: Mapping[EntryId, Capture],
    withdrawn: Mapping[EntryId, Capture],
) -> set[EntryId]:
    """Return the entries whose command was about a withdrawn capture, or a fruit in one.

    Such a fruit's number may go to another fruit. A statement about it therefore counts only if its
    author also knew that number from a capture that remains.
    """
    void = set(withdrawn)
    if not void:
        return void
    for entry in entries:
        first = entry.events[0] if entry.events else None
        if isinstance(first, events.Withdrawn | events.Recalibrated):
            continue  # A corrected calibration is about the visit's other captures too.
        if isinstance(first, events.CaptureEvent):
            if first.capture in withdrawn:
                void.add(entry.id)
        elif isinstance(first, events.FruitletEvent) and first.seen_at is not None:
            capture_id, _ = first.seen_at
            if capture_id in withdrawn and not _knew_number(entry, first, captures.values()):
                void.add(entry.id)
    return void


def _knew_number(entry: Entry, stated: events.FruitletEvent, captures: Iterable[Capture]) -> bool:
    """Return whether a statement's author had its fruitlet's number on one of these captures."""
    for capture in captures:
        for stored in capture.facts.select(events.Numbered):
            is_same = stored.event.tag_id == stated.tag_id and stored.event.number == stated.number
            if is_same and (stored.entry is entry or entry.knew(stored.entry)):
                return True
    return False


def _find_emptied_visits(
    withdrawn: Iterable[Capture], entries: Iterable[Entry], catalog: Catalog
) -> set[EntryId]:
    """Return the visits that had only withdrawn captures, except any that an app may have open."""
    emptied = {each.taken.visit for each in withdrawn}
    if not emptied:
        return emptied
    for event in chain.from_iterable(entry.events for entry in entries):
        if isinstance(event, events.VisitEvent) and not isinstance(event, events.VisitRedated):
            emptied.discard(event.visit)
    return emptied - {each.visit for each in catalog.facts.all(events.WalkOpened)}


def _fold_clusters(
    captures: Iterable[Capture],
    about: dict[Hashable, list[Statement[Event]]],
    days: Mapping[EntryId, date],
    void: Container[EntryId],
) -> dict[int, Cluster]:
    """Build the clusters from their captures, and take their scans' statements out of `about`."""
    taken: dict[tuple[int, date], list[Capture]] = defaultdict(list)
    for capture in sorted(captures, key=_get_order_in_scan):
        if capture.tag_id is not None:
            taken[capture.tag_id, capture.day].append(capture)

    stated: dict[tuple[int, date], list[Statement[Event]]] = defaultdict(list)
    for subject in list(about):
        event = about[subject][0].event
        if isinstance(event, events.ScanEvent) and event.visit in days:
            counting = [each for each in about.pop(subject) if each.entry.id not in void]
            if counting:
                stated[event.tag_id, days[event.visit]] += counting

    scans: dict[int, list[Scan]] = defaultdict(list)
    for tag_id, day in sorted({*taken, *stated}):
        statements = tuple(sorted(stated[tag_id, day], key=_by_order))
        scans[tag_id].append(_fold_scan(tag_id, day, tuple(taken[tag_id, day]), statements))
    return {tag_id: _fold_cluster(tuple(own)) for tag_id, own in scans.items()}


def _get_order_in_scan(capture: Capture) -> tuple[int, datetime, EntryId]:
    """Return a capture's sort key. A pass that was moved to a tag is that scan's latest."""
    if capture.moved_by is not None:
        return capture.moved_by.order
    return capture.entry.order


@lru_cache(maxsize=CACHED_CAPTURES // 4)
def _fold_scan(
    tag_id: int, day: date, captures: tuple[Capture, ...], statements: Statements
) -> Scan:
    """Build a scan, without the statements that were made before it was started again."""
    restarts = [each.entry for each in statements if isinstance(each.event, events.Restarted)]
    current = []
    for statement in statements:
        if not any(restart.knew(statement.entry) for restart in restarts):
            current.append(_follow_fruit(statement, captures))
    facts = _settle.__wrapped__(tuple(current))  # This function's own cache is enough.
    return Scan(tag_id, day, captures, facts)


def _follow_fruit(statement: Statement[Event], captures: Iterable[Capture]) -> Statement[Event]:
    """Give a caliper size the number that was last stored for the fruit that it was entered for."""
    size = statement.event
    if not isinstance(size, events.Calipered) or size.seen_at is None:
        return statement
    capture_id, at_px = size.seen_at
    number = size.number
    for capture in captures:
        if capture.id != capture_id:
            continue
        for stored in capture.facts.all(events.Numbered):
            if math.dist(stored.at_px, at_px) < SAME_FRUIT_PX:
                number = stored.number
    return Statement(msgspec.structs.replace(size, number=number), statement.entry)


@lru_cache(maxsize=CACHED_CAPTURES // 16)
def _fold_cluster(scans: tuple[Scan, ...]) -> Cluster:
    """Join a tag's scans, which are in date order, with the stored numbers that count."""
    numbered = _choose_numbers(scans)
    numbers = tuple(each.event for each in numbered)
    separated = _separate_added(scans, numbered)
    remaining = [_drop_retracted(scan) for scan in separated]
    by_day = {scan.day: scan for scan in _add_last_numbers(remaining, numbers)}
    return Cluster(scans[0].tag_id, by_day, numbers)


def _choose_numbers(scans: Sequence[Scan]) -> list[Statement[events.Numbered]]:
    """Return the stored numbers that count in a tag's scans, oldest first.

    Two crews who number a cluster without knowing of each other mean different fruitlets by one
    number. The tracker's numbers therefore give way to any that are concurrent with them and that
    an operator has relied on, or that are of an earlier visit. Those detections are tracked again.
    """
    stored: list[Statement[events.Numbered]] = []
    for scan in scans:
        for capture in scan.captures:
            numbered = capture.facts.select(events.Numbered)
            stored += [each for each in numbered if each.event.tag_id == scan.tag_id]

    by_operator = [each.entry for each in stored if each.event.is_confirmed]
    for scan in scans:
        by_operator += [each.entry for each in scan.facts.select(events.FruitletEvent)]

    chosen: list[Entry] = []
    for entry in dict.fromkeys(each.entry for each in stored):  # These are in date order.
        is_relied_on = any(other is entry or other.knew(entry) for other in by_operator)
        if not is_relied_on and any(entry.is_concurrent(other) for other in by_operator):
            continue
        if not any(entry.is_concurrent(earlier) for earlier in chosen):
            chosen.append(entry)
    counting = [each for each in stored if each.entry in chosen or each.event.is_confirmed]
    return sorted(counting, key=_by_order)


def _add_last_numbers(scans: Iterable[Scan], numbers: Sequence[events.Numbered]) -> Iterator[Scan]:
    """Yield the scans, each with the numbers of the last one that was finished with views."""
    last_numbers: frozenset[int] = frozenset()
    for scan in scans:
        if scan.facts.last(events.Missing):  # Only a scan with answers needs them.
            yield replace(scan, last_numbers=last_numbers)
        else:
            yield scan
        if scan.state.is_finished and scan.views:
            view_ids = {view.id for view in scan.views}
            # Of several numbers for one detection, the last counts.
            by_detection = {
                (each.capture, each.at_px): each.number
                for each in numbers
                if each.capture in view_ids
            }
            last_numbers = frozenset(by_detection.values())


def _separate_added(
    scans: tuple[Scan, ...], numbered: Sequence[Statement[events.Numbered]]
) -> tuple[Scan, ...]:
    """Renumber each fruitlet that was added by hand under a number that another crew had used.

    The new number is above all that were given out before the crews knew of each other, so it does
    not change later.
    """
    added_on = {each: scan.day for scan in scans for each in scan.facts.select(events.Added)}
    claims: list[_Claim] = [*numbered, *added_on]
    new_number = 0
    for added in sorted(added_on, key=_by_order):
        rival = _find_rival(added, numbered, added_on)
        if rival is None:
            continue
        given_out = [
            claim.event.number
            for claim in claims
            if not (claim.entry.knew(added.entry) and claim.entry.knew(rival))
        ]
        new_number = max(new_number, *given_out) + 1
        scans = tuple(_move_statements(scan, added, rival, new_number) for scan in scans)
    return scans


def _find_rival(
    added: Statement[events.Added],
    numbered: Sequence[Statement[events.Numbered]],
    added_on: Mapping[Statement[events.Added], date],
) -> Entry | None:
    """Return the first entry in which another crew gave out an added fruitlet's number, if any."""
    claims: list[_Claim] = [*numbered]
    for other, day in added_on.items():
        # Two crews who add the same number on one day state one fact.
        if day != added_on[added] and other.entry.order < added.entry.order:
            claims.append(other)
    for claim in claims:
        if claim.event.number == added.event.number and claim.entry.is_concurrent(added.entry):
            return claim.entry
    return None


def _move_statements(scan: Scan, added: Statement[events.Added], rival: Entry, to: int) -> Scan:
    """Give an added fruitlet's new number to what its crew said before it knew of the `rival`."""
    statements = []
    for statement in scan.facts.statements:
        event = statement.event
        entry = statement.entry
        is_about_it = isinstance(event, events.FruitletEvent) and event.number == added.event.number
        knew_added = entry is added.entry or entry.knew(added.entry)
        if is_about_it and knew_added and not entry.knew(rival):
            statements.append(Statement(msgspec.structs.replace(event, number=to), entry))
        else:
            statements.append(statement)
    return replace(scan, facts=replace(scan.facts, statements=tuple(statements)))


def _drop_retracted(scan: Scan) -> Scan:
    """Return a scan without what was said about a fruitlet before it was removed."""
    retracted: set[Statement[Event]] = set()
    for removal in scan.facts.select(events.Retracted):
        for each in scan.facts.select(events.FruitletEvent):
            if each.event.number == removal.event.number and removal.entry.knew(each.entry):
                retracted.add(each)
    if not retracted:
        return scan
    statements = tuple(each for each in scan.facts.statements if each not in retracted)
    return replace(scan, facts=replace(scan.facts, statements=statements))


def _fold_visits(
    starts: Sequence[Statement[events.VisitStarted]],
    facts: Mapping[EntryId, Facts],
    days: Mapping[EntryId, date],
    captures: Iterable[Capture],
    clusters: Collection[Cluster],
) -> dict[date, Visit]:
    """Build one visit for each day, which joins all that the crews started for that day."""
    taken: dict[date, list[Capture]] = defaultdict(list)
    for capture in captures:
        taken[capture.day].append(capture)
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
        visits[day] = Visit(day, ids, scans, tuple(taken[day]), joined, started_on)
    return visits


def _fold_trees(setup: Facts) -> tuple[list[str], dict[str, str | None]]:
    """Return the trees' labels, and the tree that stands for each removed one, if any does."""
    listed = {each.label: each for each in setup.all(events.TreeListed)}
    labels = []
    successors: dict[str, str | None] = {}
    for label, tree in listed.items():
        if not tree.is_removed:
            labels.append(label)
            continue
        # A successor may have been removed in turn, and the chain may be a cycle.
        passed = []
        while tree.is_removed and tree.successor in listed and tree not in passed:
            passed.append(tree)
            tree = listed[tree.successor]
        successors[label] = None if tree.is_removed else tree.label
    return labels, successors


def _fold_tags(setup: Facts, clusters: Iterable[Cluster]) -> dict[int, tuple[str | None, Entry]]:
    """Return each tag's tree and the entry that added the tag, oldest first.

    A tag that nobody assigned joins with its first usable photo, so that a glance at another
    trial's tag adds nothing.
    """
    assigned = {each.event.tag_id: each for each in setup.select(events.TagAssigned)}
    trees: dict[int, str | None] = {}
    added_by: dict[int, Entry] = {}
    for tag_id, statement in assigned.items():
        if not statement.event.is_removed:
            trees[tag_id] = statement.event.tree
            added_by[tag_id] = statement.entry
    for cluster in clusters:
        if cluster.tag_id in trees:
            continue
        for capture in cluster.captures:
            if _adds_tag(capture):
                trees[cluster.tag_id] = capture.taken.tree
                added_by[cluster.tag_id] = capture.entry
                break
    oldest_first = sorted(added_by, key=lambda tag_id: added_by[tag_id].order)
    return {tag_id: (trees[tag_id], added_by[tag_id]) for tag_id in oldest_first}


def _adds_tag(capture: Capture) -> bool:
    """Return whether a capture is evidence enough that its tag belongs to the block."""
    if capture.action is Action.ACCEPT or capture.facts.last(events.TagCorrected):
        return True
    if capture.taken.source is not None and capture.taken.frame is None:
        return True  # Somebody named its files after the tag.
    is_read = capture.result is not None and capture.result.tag_read == capture.tag_id
    is_aimed = capture.taken.tag_expected is not None
    return is_read and capture.action is None and not (is_aimed and capture.is_flawed)


def _fold_route(
    setup: Facts, tags: Mapping[int, tuple[str | None, Entry]], tree_of: Mapping[int, str | None]
) -> tuple[int, ...]:
    """Return the planned tags, with each tag that no plan knew after the others of its tree."""
    plans = setup.select(events.RoutePlanned)
    planned = sorted(plan.event.tag_ids for plan in plans)
    route = list(dict.fromkeys(chain.from_iterable(planned)))
    for tag_id, (_, added_by) in tags.items():
        if tag_id in route or any(plan.entry.knew(added_by) for plan in plans):
            continue
        position = len(route)
        for index, other in enumerate(route):
            if tree_of.get(other) == tree_of[tag_id]:
                position = index + 1
        route.insert(position, tag_id)
    return tuple(route)


def _fold_settings(
    setup: Facts, successors: Mapping[str, str | None]
) -> dict[str | None, dict[Setting, float]]:
    """Return the settings by tree, with the block's under None. A successor inherits its tree's."""
    settings: dict[str | None, dict[Setting, float]] = {}
    for change in setup.all(events.SettingChanged):
        successor = successors.get(change.tree or "")
        values = settings.setdefault(successor or change.tree, {})
        values.pop(change.name, None)
        if change.value is not None:
            values[change.name] = change.value
    return settings


def _fold_sprays(setup: Facts) -> tuple[SprayRecord, ...]:
    """Return the sprays that were not removed, in date order, with one per product and day."""
    latest = {each.fact: each for each in setup.all(events.Sprayed)}
    by_day = sorted(latest.values(), key=attrgetter("day"))
    return tuple(
        SprayRecord(each.day, each.product, each.rate) for each in by_day if not each.is_removed
    )


def fold_catalog(entries: Iterable[Entry]) -> Catalog:
    """Compute the list of blocks, and all else that is about the folder, from any entries."""
    live = _drop_undone(entry for entry in entries if entry.block is None)
    return _fold_catalog(tuple(live))


@lru_cache(maxsize=4)
def _fold_catalog(live: tuple[Entry, ...]) -> Catalog:
    """Build the catalog from the entries about the folder that were not undone."""
    about = _group_by_subject(live)
    facts = _settle(tuple(about.get(None, ())))
    blocks = {}
    changes: dict[EntryId, Facts] = {}
    merges: dict[EntryId, EntryId | None] = {}
    for created in facts.select(events.BlockCreated):
        key = created.entry.id
        changes[key] = _settle(tuple(about.get((events.BlockChange, key), ())))
        named = changes[key].last(events.BlockRenamed) or created.event
        details = changes[key].last(events.BlockDescribed) or created.event
        blocks[key] = Block(
            key,
            normalize_name(named.name),
            normalize_name(details.orchard),
            normalize_name(details.variety),
            details.season,
        )
        if merge := changes[key].last(events.BlockMerged):
            merges[key] = merge.into

    merged = sorted(_merge_blocks(blocks, merges), key=attrgetter("name"))
    conflicts = {}
    for block in merged:
        by_member = [changes[member].conflicts for member in block.members]
        conflicts[block.id] = tuple(chain.from_iterable(by_member))
    return Catalog(
        blocks=tuple(replace(block, label=_label_block(block, merged)) for block in merged),
        facts=facts,
        entries=live,
        conflicts=conflicts,
        split=frozenset(key for key, into in merges.items() if into is None),
    )


def _merge_blocks(
    blocks: Mapping[EntryId, Block], merges: Mapping[EntryId, EntryId | None]
) -> Iterator[Block]:
    """Yield one block for each group. Equal blocks are one, unless somebody has split them."""
    groups = {key: {key} for key in blocks}
    oldest_by_details: dict[Block, EntryId] = {}
    for key, block in blocks.items():
        is_split = key in merges and merges[key] is None
        if is_split:
            continue
        oldest_equal = oldest_by_details.setdefault(replace(block, id=""), key)
        partner = merges.get(key) or oldest_equal
        joined = groups[key] | groups.get(partner, set())
        for member in joined:
            groups[member] = joined
    # The block into which others were merged stands for them, and otherwise the oldest does.
    ranked = sorted(blocks, key=lambda key: merges.get(key) is not None)
    for key, block in blocks.items():
        members = tuple(each for each in ranked if each in groups[key])
        if members[0] == key:
            yield replace(block, members=members)


def _label_block(block: Block, blocks: Sequence[Block]) -> str:
    """Return a block's name with the details in which its namesakes differ, or else its ID."""
    namesakes = [other.details for other in blocks if other.name == block.name]
    parts = [block.name]
    for index, detail in enumerate(block.details):
        if any(details[index] != detail for details in namesakes):
            parts.append(detail)
    if namesakes.count(block.details) > 1:
        parts.append(block.id)
    return ", ".join(parts)
