"""`fieldcam import TABLE`: a caliper table into the store."""

from collections.abc import Mapping
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam._util.text import escape_surrogates, format_count
from fieldcam.errors import InputError, SeveralGroupsError
from fieldcam.types import DataKind
from fieldcam.ui.cli.console import emit_either, narrate
from fieldcam.ui.cli.table_options import TableOptions

if TYPE_CHECKING:
    from fieldcam.formats.spreadsheets.calipers import CaliperTable

TABLE_SUFFIXES = (".csv", ".tsv", ".txt", ".xlsx", ".xlsm", ".xls", ".ods")


def store_table(
    path: Path,
    data: Path,
    block: str,
    options: TableOptions,
    answers: Mapping[str, str],
    replaces: bool,
    as_json: bool,
) -> None:
    """Store a table, or only its groups that `block` names, and print what was added."""
    from fieldcam.api.arguments import check_assumptions, check_settings
    from fieldcam.formats.spreadsheets.calipers import check_roles, read_groups
    from fieldcam.report.trials import merge_lines
    from fieldcam.storage.store.store import open_store
    from fieldcam.storage.store.tables import update_tables_at_once
    from fieldcam.workflows.importing.tables import import_table

    file = escape_surrogates(path.name)
    common = check_settings(**options.check_plan())
    given = check_assumptions(answers)
    select = partial(read_groups, path, options.dates or (), roles=dict(options.role))
    try:
        read = select(block, assumptions=given)
    except SeveralGroupsError:  # The name is that of the new block, and selects nothing.
        read = select(None, assumptions=given)
    check_roles(read)
    groups = {}
    for group, table in read.items():
        if isinstance(table, InputError):
            raise table
        groups[group] = table.ignore_unread() if options.ignore_unread else table
    with open_store(data, DataKind.FIELD) as store:
        results = import_table(store, file, groups, block, common, replaces)
        update_tables_at_once(store)
    for note in merge_lines([(group, _list_notes(table)) for group, table in groups.items()]):
        narrate(note)
    for location in (k for table in groups.values() for k in table.stated.impossible):
        narrate(f"Warning: {location}: no fruitlet has this size, so it counts as not measured.")
    lines = [f"Read {', '.join(group.name for group in groups)} from {file}."]
    for result in results:
        added = format_count(result.added, "size")
        lines.append(f"Block {result.block}: added {added}; {result.known:,} were there already.")
        lines += [f"  Replaced {change}" for change in result.changes]
        if result.overrides:
            values = format_count(len(result.overrides), "value")
            lines.append(f"  Another file disagrees about {values}. This later import counts:")
            lines += [f"    {change}" for change in result.overrides]
        if result.beside_photos:
            sheets = format_count(result.beside_photos, "cluster")
            lines.append(f"  For {sheets}, the photos count. These sizes only check them.")
    emit_either(as_json, {"blocks": list(map(asdict, results))}, lines)


def _list_notes(table: CaliperTable) -> list[str]:
    """Return what was assumed in reading a table, including the meaning of its blanks."""
    from fieldcam.report.growth_warnings import format_choice

    return [*table.notes, *(f"{format_choice(choice)}." for choice in table.stated.read().choices)]


def withdraw_stored_table(path: Path, data: Path, block: str | None, as_json: bool) -> None:
    """Take back a table's imports, and print from which blocks."""
    from fieldcam.storage.store.store import open_store
    from fieldcam.storage.store.tables import update_tables_at_once
    from fieldcam.workflows.importing.tables import withdraw_table

    file = escape_surrogates(path.name)
    with open_store(data) as store:
        blocks = withdraw_table(store, file, block)
        update_tables_at_once(store)
    lines = [f"Withdrew {file} from block {block}." for block in blocks]
    emit_either(as_json, {"withdrawn": [{"block": block} for block in blocks]}, lines)
