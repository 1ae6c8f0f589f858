"""The record of a block that was imported from a caliper table, as the table itself gave it.

A stored sheet has the likeliest meaning of each blank cell, for the screens and the SQL tables. The
forecast gets the blanks back, so that it weighs their other meanings as it does for the file.
"""

from collections.abc import Set
from dataclasses import replace
from datetime import date

from fieldcam.formats.spreadsheets.blanks import StatedBlock
from fieldcam.growth.assumptions import Assumption, Assumptions
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Scan, Season
from fieldcam.types import BlockRecord, Presence, Sighting


def restore_table(season: Season, record: BlockRecord, tags: Set[int]) -> StatedBlock:
    """Return the record of some tags with what their lists lack of any imported table.

    Once a cluster has also been measured in the app, or its files have different answers about
    their blanks, the lists stand and only get their names.
    """
    scans = [scan for tag_id in tags for scan in season.get_cluster(tag_id).scans.values()]
    if not (tables := [scan.imported for scan in scans if scan.imported and scan.has_own_sheet]):
        return StatedBlock(record)
    from fieldcam.formats.spreadsheets.record import assemble_record  # Slow to import.

    names = {tag_id: season.get_fruit_names(tag_id) for tag_id in tags}
    is_numbered = all(table.is_numbered for table in tables)
    answers = {table.answers for table in tables}
    if len(answers) > 1 or not all(map(_is_only_imported, scans)):
        fruitlets = tuple(
            replace(k, fruitlet=names[k.tag_id].get(int(k.fruitlet), k.fruitlet))
            for k in record.fruitlets
        )
        return StatedBlock(replace(record, fruitlets=fruitlets, is_numbered=is_numbered))
    sightings: dict[tuple[int, str], dict[date, Sighting]] = {}
    for scan in sorted(scans, key=lambda scan: scan.day, reverse=True):
        for number, seen in scan.caliper_sheet.items():
            name = names[scan.tag_id].get(number, str(number))
            later = sightings.setdefault((scan.tag_id, name), {})
            entry = scan.entries[number]
            if not (isinstance(entry, events.Missing) and entry.is_blank):
                later[scan.day] = seen
            elif any(other.diameter_mm for other in later.values()):
                later[scan.day] = Sighting(Presence.NOT_SEEN)
    stated = replace(assemble_record(record.name, sightings), is_numbered=is_numbered)
    listed = frozenset(tag_id for table in season.tables for tag_id in table.event.tag_ids)
    has_blanks = all(table.has_blanks for table in tables)
    given = Assumptions(frozenset(k for k in Assumption if k.name in tables[0].answers))
    return StatedBlock(stated, listed & tags if has_blanks else frozenset(), given)


def _is_only_imported(scan: Scan) -> bool:
    return scan.imported is not None and not (scan.captures or scan.is_skipped or scan.is_counted)
