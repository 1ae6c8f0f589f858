"""What two crews' rows mean together.

The same four rules apply to every kind of row:

1. Things are identified by their natural keys: a block by its details, a tree by its block and
   label, a cluster by its block and tag, a visit by its block and day, and a fruitlet that someone
   pointed at by its position.
2. Additions from both crews are kept.
3. Equal statements count once.
4. Unequal statements about one fact are a conflict, in which the later one counts until someone
   resolves it.

The last two apply to concurrent rows, where neither device had the other's row when it wrote its
own. A row that was written in the knowledge of another adds to it or corrects it.

Stored rows never change. The tables in `DERIVED_TABLES` are computed from them, in the same way on
every machine, and the `current_` views apply these tables.
"""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations
from typing import Any

from sqlite_utils import Database

from fieldcam._util.text import normalize_name
from fieldcam.store.connection import fetch_rows
from fieldcam.store.rows.annotations import Decision, TagCorrection, TargetCorrection
from fieldcam.store.rows.base import Row
from fieldcam.store.rows.fruit import (
    CaliperAbsence,
    CaliperIdentity,
    CaliperSize,
    ManualFruitlet,
    ManualMatch,
    MissingFruitlet,
)
from fieldcam.store.rows.orchard import (
    BlockDetails,
    BlockMerge,
    BlockName,
    BlockSetting,
    Cluster,
    TreeRename,
)
from fieldcam.store.rows.registry import KIND_BY_TABLE
from fieldcam.store.rows.walk import VisitDay
from fieldcam.types import EntryId, FruitletNumbers

DERIVED_TABLES = ("block_group", "tree_group", "duplicate", "fruitlet_number")
UNTRACKED_TABLES = frozenset(
    {"device", "device_name", "operator", "block", "tree", "cluster", "route", "spray", "position"}
    | {"object_file", "accuracy_check", "event", "note", TreeRename.table}
)
"""The tables in which a new row cannot change which fruitlet has which number."""
SOURCE_TABLES = frozenset(
    {"block", "tree", BlockDetails.table, BlockName.table, BlockMerge.table, VisitDay.table, "undo"}
    | {TreeRename.table}
)
"""The tables in which a local row can change the derived ones. Local rows are never duplicates."""
FACTS: Mapping[type[Row], tuple[str, ...]] = {
    Decision: ("the decision on a photo", "action", "answer"),
    TagCorrection: ("the tag of a photo", "tag_id"),
    TargetCorrection: ("the target cluster of a photo", "cluster"),
    ManualFruitlet: ("an added fruitlet", "diameter_mm"),
    ManualMatch: ("a match of fruitlets", "one_fruitlet", "other_fruitlet"),
    MissingFruitlet: ("a missing fruitlet", "answer"),
    CaliperIdentity: ("the name of a fruitlet", "fruitlet", "fruit"),
    CaliperSize: ("a caliper size", "diameter_mm"),
    CaliperAbsence: ("a caliper size", "answer"),
    VisitDay: ("the date of a visit", "day"),
    Cluster: ("the tree of a tag", "tree"),
    BlockSetting: ("a setting", "value"),
    BlockDetails: ("the block's details", "orchard", "variety", "season"),
    BlockName: ("the block's name", "name"),
    BlockMerge: ("merging the block", "target"),
}
"""The kinds of rows that replace each other and affect a forecast: their subject and its values."""
_ORDER = "ORDER BY entry.logical_time, entry.at_utc, entry.id"
_ENTRY = (
    "entry.id, entry.kind, entry.device, entry.seq, entry.vector_clock,"
    " EXISTS (SELECT 1 FROM active_entry WHERE active_entry.id = entry.id) AS is_active"
)
_ON_VISIT = "JOIN current_visit AS visit ON visit.id = own.visit"
_COUNTED = (
    "SELECT own.id, own.count,"
    " json_array(own.mark, own.result, visit.block, visit.day, own.tag_id, own.diameter_mm)"
    f" AS subject FROM fruitlet_mark AS own LEFT {_ON_VISIT} WHERE own.fruitlet IS NULL"
    " UNION ALL SELECT own.id, 1, json_array(canonical, sprayed_on, lower(trim(product)))"
    " FROM spray AS own JOIN block_group USING (block)"
)
"""The rows that add up instead of replacing each other, with what they count."""
_CALIPER_ENTRIES = (
    "SELECT id, json_array(canonical, day, tag_id, fruit) AS fact"
    " FROM caliper_size JOIN block_group USING (block)"
    " UNION ALL SELECT own.id, json_array(visit.block, visit.day, own.tag_id, own.fruit)"
    f" FROM caliper_absence AS own {_ON_VISIT}"
)
"""A size and an absence are statements about the same fact, although they are in two tables."""
Entry = dict[str, Any]


def knew(later: Entry, earlier: Entry) -> bool:
    """Return whether the device of one journal entry had another entry when it wrote it."""
    if later["device"] == earlier["device"]:
        return bool(later["seq"] > earlier["seq"])
    return bool(
        json.loads(later["vector_clock"] or "{}").get(earlier["device"], 0) >= earlier["seq"]
    )


def filter_latest(rows: Sequence[Entry]) -> list[Entry]:
    """Return the entries that none of the others knew. Several of them are concurrent."""
    return [row for row in rows if not any(knew(other, row) for other in rows)]


def refresh_derived_tables(database: Database) -> None:
    """Recompute the derived tables, inside the caller's transaction."""
    _replace_rows(database, "block_group", _group_blocks(database))
    _replace_rows(database, "tree_group", _group_trees(database))
    _replace_rows(database, "duplicate", dict(_find_duplicates(database)))


def has_fruitlet_numbers(database: Database) -> bool:
    """Return whether tracked numbers are stored. If so, they are complete and current."""
    return bool(fetch_rows(database, "SELECT 1 FROM fruitlet_number LIMIT 1"))


def insert_fruitlet_numbers(database: Database, numbers: FruitletNumbers) -> None:
    """Store the tracked numbers of all blocks, inside the caller's transaction."""
    rows = ((ref.result, ref.fruitlet, number) for ref, number in numbers.items())
    database.conn.executemany("INSERT INTO fruitlet_number VALUES (?, ?, ?)", rows)


def clear_fruitlet_numbers(database: Database, tables: Iterable[str]) -> None:
    """Forget the tracked numbers if new rows in these tables could change them."""
    if not UNTRACKED_TABLES.issuperset(tables):
        database.execute("DELETE FROM fruitlet_number")


def _replace_rows(database: Database, table: str, wanted: Mapping[EntryId, object]) -> None:
    if dict(database.execute(f"SELECT * FROM {table}").fetchall()) != wanted:
        database.execute(f"DELETE FROM {table}")
        database.conn.executemany(f"INSERT INTO {table} VALUES (?, ?)", wanted.items())


def _group_blocks(database: Database) -> dict[EntryId, EntryId]:
    """Return the block that stands for each block.

    Blocks whose current details are equal are one, unless someone has merged or split them.
    """
    blocks = fetch_rows(
        database, f"SELECT own.* FROM current_block AS own JOIN entry USING (id) {_ORDER}"
    )
    targets = dict(database.execute("SELECT block, canonical FROM block_alias").fetchall())
    targets |= dict(database.execute("SELECT block, target FROM current_block_merge").fetchall())
    groups = {block["id"]: {block["id"]} for block in blocks}
    first: dict[tuple[object, ...], EntryId] = {}
    for block in blocks:
        key = block["id"]
        details = (
            *(normalize_name(block[name]) for name in ("name", "orchard", "variety")),
            block["season"],
        )
        twin = key if targets.get(key, key) is None else first.setdefault(details, key)
        joined = groups[key] | groups[targets.get(key) or twin]
        groups |= dict.fromkeys(joined, joined)
    # The block into which others were merged stands for them, and otherwise the oldest does.
    ranked = sorted(groups, key=lambda key: targets.get(key) is not None)
    return {key: next(each for each in ranked if each in group) for key, group in groups.items()}


def _group_trees(database: Database) -> dict[EntryId, EntryId]:
    """Return the tree that stands for each: the oldest active one with its block and label.

    If there is none, it is the tree that one with this label was renamed to.
    """
    sql = (
        f"SELECT {_ENTRY}, canonical, label FROM tree JOIN block_group USING (block)"
        f" JOIN entry USING (id) {_ORDER}"
    )
    trees = sorted(fetch_rows(database, sql), key=lambda tree: not tree["is_active"])
    first: dict[tuple[EntryId, str], EntryId] = {}
    groups = {
        tree["id"]: first.setdefault((tree["canonical"], normalize_name(tree["label"])), tree["id"])
        for tree in trees
    }
    active = {tree["id"] for tree in trees if tree["is_active"]}
    sql = f"SELECT tree, successor FROM current_tree_rename JOIN entry USING (id) {_ORDER}"
    for tree, successor in database.execute(sql).fetchall():
        if (old := groups[tree]) not in active:
            new = groups[successor]
            groups = {key: new if group == old else group for key, group in groups.items()}
    return groups


def _find_duplicates(database: Database) -> Iterator[tuple[EntryId, int]]:
    """Yield each row whose count, or a part of it, repeats a concurrent row's, with that part.

    A row numbers its fruitlets or sprays after those that its device knew. Each number counts once.
    """
    sql = f"SELECT {_ENTRY}, count, subject FROM ({_COUNTED}) JOIN entry USING (id) {_ORDER}"
    for rows in _group_by(fetch_rows(database, sql), "subject"):
        if len({row["device"] for row in rows}) > 1:
            for index, row in enumerate(rows):
                known = (each for each in rows[:index] if knew(row, each))
                row["start"] = max((each["start"] + each["count"] for each in known), default=0)
            counted = 0
            for row in sorted(
                (each for each in rows if each["is_active"]), key=lambda each: each["start"]
            ):
                if counted > row["start"]:
                    yield row["id"], min(counted - row["start"], row["count"])
                counted = max(counted, row["start"] + row["count"])


@dataclass(frozen=True, slots=True)
class Claim:
    """One side of a conflict."""

    id: EntryId
    device: EntryId
    value: str
    """What the row says, such as `action accept`."""


@dataclass(frozen=True, slots=True)
class Conflict:
    """Concurrent rows that contradict each other."""

    block: EntryId | None
    subject: str
    """Such as `the decision on a photo, tag 17, 2026-05-21`."""
    claims: tuple[Claim, ...]


def find_conflicts(database: Database, block: EntryId | None = None) -> tuple[Conflict, ...]:
    """Return the unresolved conflicts of one block, or of all."""
    if len(fetch_rows(database, "SELECT 1 FROM device LIMIT 2")) < 2:
        return ()
    statements = [
        f"SELECT other.id, own.id AS fact FROM current_{kind.table} AS own"
        f" JOIN {kind.table} AS other ON ({kind.get_current_key()})"
        for kind in FACTS
        if kind not in (CaliperSize, CaliperAbsence)
    ]
    found = [
        each
        for sql in (*statements, _CALIPER_ENTRIES)
        for each in _find_contradictions(database, sql)
    ]
    found += _find_fallen_or_hidden(database)
    return tuple(each for each in found if block in (None, each.block))


def _find_contradictions(database: Database, statements: str) -> Iterator[Conflict]:
    """Yield the facts whose latest statements differ. The SQL gives each one's `id` and `fact`."""
    sql = f"SELECT fact, {_ENTRY} FROM ({statements}) JOIN entry USING (id) {_ORDER}"
    for rows in _group_by((row for row in fetch_rows(database, sql) if row["is_active"]), "fact"):
        if len(latest := filter_latest(rows)) < 2:
            continue
        claims = []
        for row in latest:
            subject, *columns = FACTS[KIND_BY_TABLE[row["kind"]]]
            stored = _fetch_row(database, row["kind"], row["id"])
            values = (f"{k} {'none' if stored[k] is None else stored[k]}" for k in columns)
            claims.append(Claim(row["id"], row["device"], ", ".join(values)))
        if len({claim.value for claim in claims}) > 1:
            yield _locate(database, subject, stored, claims)


def _find_fallen_or_hidden(database: Database) -> Iterator[Conflict]:
    """Yield the clusters whose missing fruit one crew reported as fallen and another as hidden."""
    sql = (
        f"SELECT {_ENTRY}, own.*, json_array(visit.block, visit.day, own.tag_id) AS subject"
        f" FROM fruitlet_mark AS own {_ON_VISIT} JOIN entry ON entry.id = own.id {_ORDER}"
    )
    for rows in _group_by(
        (row for row in fetch_rows(database, sql) if row["is_active"]), "subject"
    ):
        reported = {(row["device"], row["mark"]) for row in rows}
        for one, other in combinations(rows, 2):
            is_shared = {(one["device"], other["mark"]), (other["device"], one["mark"])} <= reported
            if not (is_shared or knew(other, one) or one["mark"] == other["mark"]):
                claims = (
                    Claim(r["id"], r["device"], f"{r['count']} {r['mark']}") for r in (one, other)
                )
                yield _locate(database, "missing fruitlets", one, claims)
                break


def _fetch_row(database: Database, table: str, key: EntryId) -> Entry:
    """Return a row in the form that is the same for all crews, such as with its tree's label."""
    (row,) = fetch_rows(database, f"SELECT * FROM {table} WHERE id = ?", key)
    for column, sql in (
        ("block", "SELECT canonical FROM block_group WHERE block = ?"),
        ("tree", "SELECT label FROM tree WHERE id = ?"),
    ):
        if row.get(column):
            (row[column],) = database.execute(sql, [row[column]]).fetchone()
    if row.get("diameter_mm") and table == ManualFruitlet.table:
        row["diameter_mm"] = round(row["diameter_mm"], 1)  # Two clicks never give equal outlines.
    if row.get("other_fruitlet") is not None and row["one_result"] > row["other_result"]:
        row["one_fruitlet"], row["other_fruitlet"] = row["other_fruitlet"], row["one_fruitlet"]
    return row


def _locate(database: Database, what: str, row: Entry, claims: Iterable[Claim]) -> Conflict:
    """Build a conflict whose subject names the tag and the day that a row is about."""
    (place,) = fetch_rows(
        database,
        "SELECT visit.block, visit.day, capture.tag_id FROM (SELECT coalesce(?1, ("
        " SELECT capture FROM result WHERE id = ?2)) AS id) AS wanted"
        " LEFT JOIN current_capture AS capture ON capture.id = wanted.id"
        " LEFT JOIN current_visit AS visit ON visit.id = coalesce(?3, capture.visit)",
        row.get("capture"),
        row.get("result") or row.get("one_result"),
        row.get("visit"),
    )
    known = row | {name: value for name, value in place.items() if value is not None}
    labels = {"tag_id": "tag {}", "fruit": "fruitlet {}", "day": "{}"}
    if "value" in row:
        labels |= {"name": "{}", "tree": "tree {}"}
    parts = (
        text.format(known[name]) for name, text in labels.items() if known.get(name) is not None
    )
    return Conflict(known.get("block"), ", ".join((what, *parts)), tuple(claims))


def _group_by(rows: Iterable[Entry], column: str) -> Iterator[list[Entry]]:
    """Yield the groups of more than one row that share a column's value, keeping their order."""
    groups: defaultdict[object, list[Entry]] = defaultdict(list)
    for row in rows:
        groups[row[column]].append(row)
    return (group for group in groups.values() if len(group) > 1)
