"""Storing a caliper table in its blocks, and taking it back.

An import stores all of a file's rows in place of its earlier import. A file is known by its block
and its name, because its content grows with each visit. `storage/journal/imports.py` says how a
block's files add up.
"""

from collections.abc import Mapping, Sequence, Set
from datetime import date

from msgspec.structs import replace

from fieldcam._util.text import format_count, normalize_name
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.calipers import CaliperTable
from fieldcam.growth.crop import TreeSettings
from fieldcam.season.commands.blocks import check_season
from fieldcam.season.commands.route_text import format_labels
from fieldcam.storage.journal import events
from fieldcam.storage.journal.labels import Table, identify_tree
from fieldcam.storage.journal.old_formats import format5
from fieldcam.storage.journal.season import Season
from fieldcam.storage.store.store import Store
from fieldcam.types import EntryId, Group, Presence, Setting
from fieldcam.types.blocks import GROUP_SEPARATOR
from fieldcam.workflows.importing.table_changes import TableImport, compare_table
from fieldcam.workflows.importing.table_events import build_trees, respell_treatments

MAX_LISTED_CHANGES = 10
_TARGETS = frozenset({Setting.TARGET_FRUIT_PER_TREE, Setting.TARGET_FRUIT_PER_CM2})
_Place = tuple[tuple[str, ...], int, date]
"""A tree as from `identify_tree`, a cluster's number and a day."""


def import_table(
    store: Store,
    file: str,
    groups: Mapping[Group, CaliperTable],
    block: str,
    common: TreeSettings,
    replaces: bool = False,
) -> list[TableImport]:
    """Store a table in place of its earlier import, in one transaction.

    Args:
        store: The open data folder.
        file: The table's file name.
        groups: Its groups. Several varieties become several blocks, such as "Trial / Gala".
        block: The name of the block.
        common: The bloom count and target to set for the whole block.
        replaces: Whether the table may contradict its earlier import, and what was typed.

    Raises:
        InputError: If the table contradicts those and `replaces` is false.
    """
    tables_of: dict[str, list[CaliperTable]] = {}
    for table in groups.values():
        _check_storable(file, table)
        tables_of.setdefault(table.variety, []).append(table)

    def write_all() -> list[TableImport]:
        family = _load_family(store, block)
        names = {k: _name_block(block, k, len(tables_of) == 1, family) for k in tables_of}
        results = []
        written = set(map(_fold, names.values()))
        for name, season in family.items():
            if name not in written and (earlier := _find_imports(store, season, file)):
                change = "all its sizes, which the table now lacks or gives to another variety"
                results.append(TableImport(season.block.label, changes=[change]))
                _remove(store, earlier)
        for variety, tables in tables_of.items():
            results.append(_store_block(store, names[variety], file, tables, common, replaces))
        if not replaces and (changed := next((k for k in results if k.changes), None)):
            raise _make_change_error(file, changed)  # This rolls back the transaction.
        return results

    return store.transact(write_all)


def _store_block(
    store: Store,
    name: str,
    file: str,
    tables: Sequence[CaliperTable],
    common: TreeSettings,
    replaces: bool,
) -> TableImport:
    """Store the groups of one variety, unless the block has all that they say."""
    days = {day for table in tables for day in table.observed.visits}
    block = store.ensure_block(events.BlockCreated(name))
    before = store.load_season(block)
    places = {
        (identify_tree(table.observed.get_tree(tag_id)), table.observed.get_cluster(tag_id), day)
        for table in tables
        for tag_id, day in {(cell.cluster, cell.day) for cell in table.cells}
    }
    earlier = _find_imports(store, before, file, places)
    visits = {day: visit.ids[0] for day, visit in before.visits.items()}
    if earlier:
        # The laptop that imported the file knows only its own part of a shared block.
        block = earlier[-1].event.block
        visits = _list_known_visits(store, before, earlier, block)

    def ensure_visit(day: date) -> EntryId:
        if day not in visits:
            visits[day] = store.append(events.VisitStarted(block, day, is_imported=True))
        return visits[day]

    head = events.TableImported(
        block,
        file,
        has_blanks=all(table.stated.listed for table in tables),
        variety=tables[0].variety,
        settings=_keep_options(before, earlier, common),
        answers=tuple(sorted(answer.name for answer in tables[0].stated.assumptions.answers)),
        checksum=tables[0].checksum,
    )
    read = replace(head, trees=build_trees(head, tables, before, earlier, ensure_visit))
    stored = respell_treatments(read, before)
    is_repeated = all(table.event == stored for table in earlier) and bool(earlier)
    if is_repeated and not replaces and common.items() <= before.get_settings().items():
        result = compare_table(stored, earlier, before, before)
        if not (result.added or result.changes or result.overrides):
            return result
    _remove(store, earlier)
    check_season(store, name, days)
    rest = store.load_season(block)
    stored = respell_treatments(read, rest)
    store.append(stored)
    if rest.block.season != (year := min(days | rest.visits.keys()).year):
        store.append(*(events.BlockDated(member, year) for member in rest.block.members))
    return compare_table(stored, earlier, before, store.load_season(block))


def _list_known_visits(
    store: Store, season: Season, earlier: Sequence[Table], block: EntryId
) -> dict[date, EntryId]:
    """Return the visits, by day, that the laptop which imported the `earlier` tables will have.

    Those are the tables' own visits, or else ones that this computer began. All belong to `block`,
    which is that laptop's part of a shared block.
    """
    own = (
        entry.id
        for entry in season.entries
        if entry.device in store.own_devices and isinstance(entry.command, events.VisitStarted)
    )
    used = (sheet.visit for table in earlier for k in table.event.clusters for sheet in k.sheets)
    visits: dict[date, EntryId] = {}
    for visit in dict.fromkeys((*used, *own)):
        if visit in season.days and store.find_block_of(visit) == block:
            visits.setdefault(season.days[visit], visit)
    return visits


def _keep_options(
    season: Season, earlier: Sequence[Table], given: TreeSettings
) -> dict[Setting, float]:
    """Return the given options, with those of the file's earlier import that still apply."""
    replaced = _TARGETS if _TARGETS & given.keys() else frozenset()
    kept = {
        setting: value
        for table in earlier
        for setting, value in table.event.settings.items()
        if season.get_settings().get(setting) == value and setting not in replaced
    }
    return kept | dict(given)


def _find_imports(
    store: Store, season: Season, file: str, places: Set[_Place] = frozenset()
) -> list[Table]:
    """Return a file's imports into a block.

    Two laptops may have given one name to different files, which share no cluster on any day. The
    one that is meant has some of the `places`, or else was imported on this computer.

    Raises:
        InputError: If that leaves several.
    """
    versions: dict[str, list[Table]] = {}
    for table in season.tables:
        if table.event.is_named(file):
            key = "" if format5.is_import(table.entry) else table.event.checksum
            versions.setdefault(key, []).append(table)
    files = list(versions.values())
    sheets = [_locate_sheets(tables, season) for tables in files]
    if len(files) < 2 or set.intersection(*map(set, sheets)):
        return [table for tables in files for table in tables]
    pairs = zip(files, sheets, strict=True)
    fitting = [tables for tables, located in pairs if not places.isdisjoint(located.values())]
    own = [tables for tables in files if any(k.entry.device in store.own_devices for k in tables)]
    if chosen := fitting or own:
        return [table for tables in chosen for table in tables]
    times = (f"{tables[0].entry.moment.at:%Y-%m-%d %H:%M}" for tables in files)
    raise InputError(
        f"Block {season.block.label} has {len(files)} different files named {file}, which were"
        f" imported on {' and '.join(times)}. Which one do you mean?",
        "Run this command on the computer that imported it, or first import it here with"
        " --replace. For a further table, give the file another name.",
    )


def _locate_sheets(tables: Sequence[Table], season: Season) -> dict[tuple[int, date], _Place]:
    """Return the place of each sheet of some tables, by its tag and its day."""
    return {
        (cluster.tag_id, day): (identify_tree(tree), cluster.number, day)
        for table in tables
        for tree in table.event.trees
        for cluster in tree.clusters
        for sheet in cluster.sheets
        if (day := season.days.get(sheet.visit))
    }


def _remove(store: Store, tables: Sequence[Table]) -> None:
    if tables:
        store.append(*(events.Undone(table.entry.id) for table in tables))


def _load_family(store: Store, block: str) -> dict[str, Season]:
    """Load a block and those of its varieties, by their folded names."""
    own = _fold(block)
    catalog = store.load_catalog()
    blocks = {
        _fold(other.name): other
        for other in catalog.blocks
        if _fold(other.name).startswith(own + GROUP_SEPARATOR) or _fold(other.name) == own
    }
    if (named := catalog.find_block(block)) is not None:  # Its name may include its season.
        blocks[own] = named
    return {name: store.load_season(other.id) for name, other in blocks.items()}


def _name_block(block: str, variety: str, is_only: bool, family: Mapping[str, Season]) -> str:
    """Return the block for one of a table's varieties, which never shares it with another."""
    stored = {
        name: {_fold(table.event.variety) for table in season.tables} - {""}
        for name, season in family.items()
    }
    own = stored.get(_fold(block), set())
    is_first = is_only and not (variety and any(stored.values()))
    if is_first or _fold(variety) in (*own, _fold(block)):
        return block
    return GROUP_SEPARATOR.join((block, variety or "no variety"))


def _fold(name: str) -> str:
    return normalize_name(name).casefold()


def withdraw_table(store: Store, file: str, block: str | None) -> list[str]:
    """Take back a file's import from a block and its varieties, and return those blocks' names.

    Raises:
        InputError: If there was no such import, or if several fit.
    """

    def withdraw() -> list[str]:
        named = store.iter_seasons() if block is None else _load_family(store, block).values()
        seasons = [k for k in named if any(table.event.is_named(file) for table in k.tables)]
        if not seasons:
            where = "any block" if block is None else f"block {block}"
            hint = "Give it the name that it had."
            raise InputError(f"{file} is not imported into {where}.", hint)
        labels = [season.block.label for season in seasons]
        families = {label.partition(GROUP_SEPARATOR)[0] for label in labels}
        if block is None and len(families) > 1:
            options = " or ".join(f'--block "{name}"' for name in sorted(families))
            raise InputError(f"{file} is imported into several blocks.", f"Choose {options}.")
        for season in seasons:
            _remove(store, _find_imports(store, season, file))
        return labels

    return store.transact(withdraw)


def _check_storable(file: str, table: CaliperTable) -> None:
    if any(k.source.is_camera or k.presence is Presence.SEEN for k in table.cells):
        raise InputError(
            f"{file} has sizes from a camera, and only caliper sizes can be imported.",
            "Use `fieldcam sync` to copy a block with its photos.",
        )
    if table.stated.alternatives and table.summary:
        parts = ", ".join(part.part for part in table.summary.unread)
        raise InputError(
            f"{file} has content that was not read, and that could change its figures: {parts}.",
            "Explain it with --role, or add --ignore-unread if it does not matter.",
        )


def _make_change_error(file: str, result: TableImport) -> InputError:
    listed = result.changes[:MAX_LISTED_CHANGES]
    if unlisted := len(result.changes) - len(listed):
        listed.append(f"... and {unlisted:,} more.")
    changes = format_count(len(result.changes), "stored value")
    lines = [
        f"Nothing was imported, because {file} changes {changes} of block {result.block}:",
        *(f"  {line}" for line in listed),
        "Add --replace to use this table in place of its earlier import. If it is a further"
        " table, give the file another name.",
    ]
    if result.moved_tags:
        tags = format_labels("tag", result.moved_tags)
        lines.append(
            f"The block has {tags} on another tree, and --replace would move them, with their"
            " sizes. If the table means other clusters, give those numbers that the block does"
            " not use."
        )
    return InputError("\n".join(lines))
