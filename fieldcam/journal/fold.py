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
from collections.abc import Container, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import date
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
    about = _group_by_subject(live)
    setup = _settle(tuple(about.pop(events.BlockEvent, ())))

    starts = setup.select(events.VisitStarted)
    notes = {each.entry.id: _settle(tuple(about.pop(each.entry.id, ()))) for each in starts}
    days = {
        each.entry.id: (notes[each.entry.id].last(events.VisitRedated) or each.event).day
        for each in starts
    }
    taken_ever = {
        entry.id: _fold_capture(tuple(about.pop(entry.id)), days[taken.visit])
        for entry in live
        if entry.events and isinstance(taken := entry.events[0], events.Captured)
        if taken.visit in days
    }
    withdrawn = {key: each for key, each in taken_ever.items() if each.is_withdrawn}
    captures = {key: each for key, each in taken_ever.items() if key not in withdrawn}
    void = _find_void_entries(live, captures, withdrawn)
    clusters = _fold_clusters(captures.values(), about, days, void)
    if void:
        live = [entry for entry in live if entry.id not in void]
    emptied = _find_emptied_visits(withdrawn.values(), live, catalog)
    starts = [each for each in starts if each.entry.id not in emptied]
    days = {key: day for key, day in days.items() if key not in emptied}
    visits = _fold_visits(starts, notes, days, captures.values(), clusters.values())

    trees, successors = _fold_trees(setup)
    tags = _fold_tags(setup, clusters.values())
    tree_of = {tag_id: successors.get(tree or "", tree) for tag_id, (tree, _) in tags.items()}
    unlisted = [tree for tree in tree_of.values() if tree and tree not in trees]
    sprays = {each.fact: each for each in setup.all(events.Sprayed)}.values()
    return Season(
        block=found,
        catalog=catalog,
        trees=tuple(dict.fromkeys([*unlisted, *trees])),
        successors=successors,
        tree_of=tree_of,
        route=_fold_route(setup, tags, tree_of),
        is_planned=setup.last(events.RoutePlanned) is not None,
        settings=_fold_settings(setup, successors),
        sprays=tuple(
            SprayRecord(each.day, each.product, each.rate)
            for each in sorted(sprays, key=attrgetter("day"))
            if not each.is_removed
        ),
        visits=visits,
        days=days,
        captures=captures,
        withdrawn=withdrawn,
        clusters=clusters,
        entries=tuple(live),
        conflicts=(
            *catalog.conflicts[found.id],
            *setup.conflicts,
            *chain.from_iterable(map(_iter_visit_conflicts, visits.values())),
        ),
        unknown=sum(entry.unknown for entry in (*catalog.entries, *live)),
        waiting=sum(map(len, about.values())),  # Every subject that exists was taken out.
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
    latest: dict[str, list[Statement[Event]]] = defaultdict(list)
    for each in statements:
        if fact := each.event.fact:
            concurrent = (other for other in latest[fact] if each.entry.is_concurrent(other.entry))
            latest[fact] = [*concurrent, each]
    kept = set[Statement[Event]]()
    conflicts = []
    for fact, claims in latest.items():
        agreeing = [each for each in claims if each.event.describe() == claims[-1].event.describe()]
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


@lru_cache(maxsize=CACHED_CAPTURES)
def _fold_capture(statements: Statements, day: date) -> Capture:
    facts = _settle.__wrapped__(statements)
    first = facts.select(events.Captured)[0]
    result = None
    recalibrated = facts.last(events.Recalibrated)
    calibration = recalibrated.calibration.name if recalibrated else None
    made = facts.all(events.Analyzed)
    results = {each.file.name: each for each in made if each.correction == calibration}
    for event in facts.all(events.CaptureEvent):
        if isinstance(event, events.Analyzed):
            if event.correction == calibration and not event.is_comparison:
                result = event
        elif isinstance(event, events.ResultChosen | events.Recalibrated):
            result = results.get(event.result or "", result)
    decision = facts.last(events.Decided)
    correction = facts.last(events.TagCorrected)
    action = decision.action if decision else None
    read = result.tag_read if result else None
    if recalibrated and result is None and made:  # It stays with its cluster meanwhile.
        read = made[-1].tag_read
    # Until it is accepted, a photo of the wrong tag must not end the search for the right one.
    tags = (
        correction.tag_id if correction else None,
        read if action is Action.ACCEPT else None,
        first.event.tag_expected,
        read,
    )
    tag_id = next((each for each in tags if each is not None), None)
    moved_by = None
    if correction and tag_id != first.event.tag_expected:
        moved_by = facts.select(events.TagCorrected)[-1].entry
    return Capture(
        first.entry,
        first.event,
        day,
        tag_id,
        action,
        result,
        facts,
        recalibrated,
        is_withdrawn=facts.last(events.Withdrawn) is not None,
        moved_by=moved_by,
    )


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
            is_in_withdrawn = first.seen_at[0] in withdrawn
            if is_in_withdrawn and not _knew_number(entry, first, captures.values()):
                void.add(entry.id)
    return void


def _knew_number(entry: Entry, stated: events.FruitletEvent, captures: Iterable[Capture]) -> bool:
    """Return whether a statement's author had its fruitlet's number on one of these captures."""
    return any(
        each.entry is entry or entry.knew(each.entry)
        for capture in captures
        for each in capture.facts.select(events.Numbered)
        if (each.event.tag_id, each.event.number) == (stated.tag_id, stated.number)
    )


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
    # A pass that was moved to a tag is that scan's latest.
    for capture in sorted(captures, key=lambda each: (each.moved_by or each.entry).order):
        if capture.tag_id is not None:
            taken[capture.tag_id, capture.day].append(capture)
    stated: dict[tuple[int, date], list[Statement[Event]]] = defaultdict(list)
    for subject, (first, *_) in list(about.items()):
        if isinstance(event := first.event, events.ScanEvent) and event.visit in days:
            counting = [each for each in about.pop(subject) if each.entry.id not in void]
            if counting:
                stated[event.tag_id, days[event.visit]] += counting
    scans: dict[int, list[Scan]] = defaultdict(list)
    for key in sorted({*taken, *stated}):
        statements = tuple(sorted(stated[key], key=_by_order))
        scans[key[0]].append(_fold_scan(*key, tuple(taken[key]), statements))
    return {tag_id: _fold_cluster(tuple(own)) for tag_id, own in scans.items()}


@lru_cache(maxsize=CACHED_CAPTURES // 4)
def _fold_scan(
    tag_id: int, day: date, captures: tuple[Capture, ...], statements: Statements
) -> Scan:
    restarts = [each.entry for each in statements if isinstance(each.event, events.Restarted)]
    live = (each for each in statements if not any(e.knew(each.entry) for e in restarts))
    current = tuple(_follow_fruit(each, captures) for each in live)
    return Scan(tag_id, day, captures, _settle.__wrapped__(current))


def _follow_fruit(statement: Statement[Event], captures: Iterable[Capture]) -> Statement[Event]:
    """Give a caliper size the number that was last stored for the fruit that it was entered for."""
    size = statement.event
    if not isinstance(size, events.Calipered) or size.seen_at is None:
        return statement
    capture, at_px = size.seen_at
    stored = (n for each in captures if each.id == capture for n in each.facts.all(events.Numbered))
    same = (each.number for each in stored if math.dist(each.at_px, at_px) < SAME_FRUIT_PX)
    return Statement(
        msgspec.structs.replace(size, number=[size.number, *same][-1]), statement.entry
    )


@lru_cache(maxsize=CACHED_CAPTURES // 16)
def _fold_cluster(scans: tuple[Scan, ...]) -> Cluster:
    """Join a tag's scans, and choose the stored numbers that count.

    Two crews who number a cluster without knowing of each other mean different fruitlets by one
    number. The tracker's numbers therefore give way to any that are concurrent with them and that
    an operator has relied on, or that are of an earlier visit. Those detections are tracked again.
    """
    tag_id = scans[0].tag_id
    captures = [capture for scan in scans for capture in scan.captures]
    stored = [
        each
        for capture in captures
        for each in capture.facts.select(events.Numbered)
        if each.event.tag_id == tag_id
    ]
    relied_on = [each.entry for each in stored if each.event.is_confirmed]
    relied_on += [each.entry for scan in scans for each in scan.facts.select(events.FruitletEvent)]
    chosen: list[Entry] = []
    for entry in dict.fromkeys(each.entry for each in stored):  # These are in date order.
        is_used = any(other is entry or other.knew(entry) for other in relied_on)
        gives_way = not is_used and any(map(entry.is_concurrent, relied_on))
        if not gives_way and not any(map(entry.is_concurrent, chosen)):
            chosen.append(entry)
    counting = (each for each in stored if each.entry in chosen or each.event.is_confirmed)
    numbered = sorted(counting, key=_by_order)
    scans = tuple(map(_drop_retracted, _separate_added(scans, numbered)))
    numbers = tuple(each.event for each in numbered)
    return Cluster(tag_id, {scan.day: scan for scan in _add_last_numbers(scans, numbers)}, numbers)


def _add_last_numbers(scans: Iterable[Scan], numbers: Sequence[events.Numbered]) -> Iterator[Scan]:
    """Yield the scans, each with the numbers of the last one that was finished with views."""
    last = frozenset[int]()
    for scan in scans:
        yield replace(scan, last_numbers=last) if scan.facts.last(events.Missing) else scan
        if scan.state.is_finished and (views := {each.id for each in scan.views}):
            current = {(e.capture, e.at_px): e.number for e in numbers if e.capture in views}
            last = frozenset(current.values())


def _separate_added(
    scans: tuple[Scan, ...], numbered: Sequence[Statement[events.Numbered]]
) -> tuple[Scan, ...]:
    """Renumber each fruitlet that was added by hand under a number that another crew had used.

    The new number is above all that were given out before the crews knew of each other, so it does
    not change later.
    """
    added = [(scan.day, each) for scan in scans for each in scan.facts.select(events.Added)]
    claims: list[_Claim] = [*numbered, *(each for _, each in added)]
    highest = 0
    for day, own in sorted(added, key=lambda each: each[1].entry.order):
        # Two crews who add the same number on one day state one fact.
        others: list[_Claim] = [*numbered]
        others += (e for on, e in added if on != day and e.entry.order < own.entry.order)
        rivals = [
            each.entry
            for each in others
            if each.event.number == own.event.number and each.entry.is_concurrent(own.entry)
        ]
        if rivals:
            apart = (e for e in claims if not (e.entry.knew(own.entry) and e.entry.knew(rivals[0])))
            highest = max(highest, *(each.event.number for each in apart)) + 1
            scans = tuple(_move_statements(scan, own, rivals[0], highest) for scan in scans)
    return scans


def _move_statements(scan: Scan, added: Statement[events.Added], rival: Entry, to: int) -> Scan:
    """Give an added fruitlet's new number to what its crew said before it knew of the `rival`."""
    statements = []
    for each in scan.facts.statements:
        event = each.event
        entry = each.entry
        is_about_it = isinstance(event, events.FruitletEvent) and event.number == added.event.number
        if (
            is_about_it
            and (entry is added.entry or entry.knew(added.entry))
            and not entry.knew(rival)
        ):
            each = Statement(msgspec.structs.replace(event, number=to), entry)
        statements.append(each)
    return replace(scan, facts=replace(scan.facts, statements=tuple(statements)))


def _drop_retracted(scan: Scan) -> Scan:
    """Return a scan without what was said about a fruitlet before it was removed."""
    statements = scan.facts.statements
    for removal in scan.facts.select(events.Retracted):
        about = scan.facts.select(events.FruitletEvent)
        void = [e for e in about if e.event.number == removal.event.number]
        statements = tuple(e for e in statements if not (e in void and removal.entry.knew(e.entry)))
    if statements == scan.facts.statements:
        return scan
    return replace(scan, facts=replace(scan.facts, statements=statements))


def _fold_visits(
    starts: Sequence[Statement[events.VisitStarted]],
    facts: Mapping[EntryId, Facts],
    days: Mapping[EntryId, date],
    captures: Iterable[Capture],
    clusters: Iterable[Cluster],
) -> dict[date, Visit]:
    taken: dict[date, list[Capture]] = defaultdict(list)
    for capture in captures:
        taken[capture.day].append(capture)
    visits = {}
    for day in sorted(set(days.values())):
        own = [each for each in starts if days[each.entry.id] == day]
        ids = tuple(each.entry.id for each in own)
        statements = sorted(chain(*(facts[each].statements for each in ids)), key=_by_order)
        joined = Facts(tuple(statements), tuple(chain(*(facts[each].conflicts for each in ids))))
        scans = tuple(each.scans[day] for each in clusters if day in each.scans)
        started_on = next((each.event.day for each in own if each.event.day != day), day)
        visits[day] = Visit(day, ids, scans, tuple(taken[day]), joined, started_on)
    return visits


def _fold_trees(setup: Facts) -> tuple[list[str], dict[str, str | None]]:
    """Return the trees' labels, and the tree that stands for each removed one, if any does."""
    listed = {each.label: each for each in setup.all(events.TreeListed)}
    successors: dict[str, str | None] = {}
    for label, tree in listed.items():
        passed = []
        while tree.is_removed and tree.successor in listed and tree not in passed:
            passed.append(tree)
            tree = listed[tree.successor or ""]
        if listed[label].is_removed:
            successors[label] = None if tree.is_removed else tree.label
    return [label for label in listed if label not in successors], successors


def _fold_tags(setup: Facts, clusters: Iterable[Cluster]) -> dict[int, tuple[str | None, Entry]]:
    """Return each tag's tree and the entry that added the tag, oldest first.

    A tag that nobody assigned joins with its first usable photo, so that a glance at another
    trial's tag adds nothing.
    """
    assigned = {each.event.tag_id: each for each in setup.select(events.TagAssigned)}
    tags = {
        k: (each.event.tree, each.entry)
        for k, each in assigned.items()
        if not each.event.is_removed
    }
    for cluster in clusters:
        if cluster.tag_id not in tags and (
            first := next(filter(_adds_tag, cluster.captures), None)
        ):
            tags[cluster.tag_id] = first.taken.tree, first.entry
    return dict(sorted(tags.items(), key=lambda each: each[1][1].order))


def _adds_tag(capture: Capture) -> bool:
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
    route = list(dict.fromkeys(chain(*sorted(each.event.tag_ids for each in plans))))
    for tag_id, (_, entry) in tags.items():
        if tag_id not in route and not any(plan.entry.knew(entry) for plan in plans):
            same = [k for k, other in enumerate(route) if tree_of.get(other) == tree_of[tag_id]]
            route.insert(same[-1] + 1 if same else len(route), tag_id)
    return tuple(route)


def _fold_settings(
    setup: Facts, successors: Mapping[str, str | None]
) -> dict[str | None, dict[Setting, float]]:
    settings: dict[str | None, dict[Setting, float]] = {}
    for each in setup.all(events.SettingChanged):
        own = settings.setdefault(successors.get(each.tree or "") or each.tree, {})
        own.pop(each.name, None)
        if each.value is not None:
            own[each.name] = each.value
    return settings


def fold_catalog(entries: Iterable[Entry]) -> Catalog:
    """Compute the list of blocks, and all else that is about the folder, from any entries."""
    return _fold_catalog(tuple(_drop_undone(entry for entry in entries if entry.block is None)))


@lru_cache(maxsize=4)
def _fold_catalog(live: tuple[Entry, ...]) -> Catalog:
    about = _group_by_subject(live)
    facts = _settle(tuple(about.get(None, ())))
    blocks = {}
    changes = dict[EntryId, Facts]()
    merges = dict[EntryId, EntryId | None]()
    for each in facts.select(events.BlockCreated):
        key = each.entry.id
        own = changes[key] = _settle(tuple(about.get((events.BlockChange, key), ())))
        name = (own.last(events.BlockRenamed) or each.event).name
        details = own.last(events.BlockDescribed) or each.event
        texts = map(normalize_name, (name, details.orchard, details.variety))
        blocks[key] = Block(key, next(texts), next(texts), next(texts), details.season)
        if merge := own.last(events.BlockMerged):
            merges[key] = merge.into
    merged = sorted(_merge_blocks(blocks, merges), key=attrgetter("name"))
    return Catalog(
        blocks=tuple(replace(block, label=_label_block(block, merged)) for block in merged),
        facts=facts,
        entries=live,
        conflicts={
            block.id: tuple(chain(*(changes[each].conflicts for each in block.members)))
            for block in merged
        },
        split=frozenset(key for key, into in merges.items() if into is None),
    )


def _merge_blocks(
    blocks: Mapping[EntryId, Block], merges: Mapping[EntryId, EntryId | None]
) -> Iterator[Block]:
    """Yield one block for each group. Equal blocks are one, unless somebody has split them."""
    groups = {key: {key} for key in blocks}
    first: dict[Block, EntryId] = {}
    for key, block in blocks.items():
        is_apart = merges.get(key, key) is None
        twin = key if is_apart else first.setdefault(replace(block, id=""), key)
        joined = groups[key] | groups.get(merges.get(key) or twin, set())
        groups |= dict.fromkeys(joined, joined)
    # The block into which others were merged stands for them, and otherwise the oldest does.
    ranked = sorted(blocks, key=lambda key: merges.get(key) is not None)
    for key, block in blocks.items():
        members = tuple(each for each in ranked if each in groups[key])
        if members[0] == key:
            yield replace(block, members=members)


def _label_block(block: Block, blocks: Sequence[Block]) -> str:
    """Return a block's name with the details in which its namesakes differ, or else its ID."""
    namesakes = [other.details for other in blocks if other.name == block.name]
    columns = zip(block.details, zip(*namesakes, strict=True), strict=True)
    distinct = [detail for detail, values in columns if len(set(values)) > 1]
    parts = [block.name, *distinct]
    if namesakes.count(block.details) > 1:
        parts.append(block.id)
    return ", ".join(parts)
