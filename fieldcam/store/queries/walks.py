"""Queries for a walk: its route, progress, timing and the state needed to resume it."""

import json
from hashlib import sha256
from typing import Any

from sqlite_utils import Database

from fieldcam.store.connection import fetch_rows
from fieldcam.store.queries.blocks import is_untagged_block
from fieldcam.store.queries.lookups import get_row
from fieldcam.values import (
    FIRST_UNTAGGED_ID,
    ClusterState,
    EntryId,
    Expectation,
    Status,
    Stop,
    WalkRoute,
    is_untagged,
)

DEVICES = 100_000
"""The number of ID ranges for untagged clusters, so that laptops rarely share one."""


def load_route(database: Database, visit: EntryId) -> WalkRoute:
    """Return a visit's route with the state of each cluster."""
    block = get_row(database, "visit", visit)["block"]
    captures = _group_captures_by_tag(database, visit)
    skipped = _get_skip_times(database, visit)
    stops = []
    for entry in [
        *_order_clusters(database, block),
        *map(_make_treeless_entry, filter(is_untagged, captures)),
    ]:
        taken = captures.get(entry["tag_id"], [])
        state = _derive_state(taken, skipped.get(entry["tag_id"], 0))
        ids = tuple(row["id"] for row in taken)
        stops.append(Stop(entry["tag_id"], entry["tree"], entry["label"] or "", state, ids))
    return WalkRoute(
        block, visit, tuple(stops), is_planned(database, block), is_untagged_block(database, block)
    )


def allocate_untagged_id(database: Database, block: EntryId, device: EntryId) -> int:
    """Return an ID for an untagged cluster that is unique in the block across devices."""
    first = (1 + int(sha256(device.encode()).hexdigest(), 16) % DEVICES) * FIRST_UNTAGGED_ID
    found = fetch_rows(
        database,
        "SELECT max(tag_expected) AS last FROM capture JOIN visit ON visit.id = capture.visit"
        " WHERE visit.block = ? AND tag_expected BETWEEN ? AND ?",
        block,
        first,
        first + FIRST_UNTAGGED_ID - 1,
    )
    return 1 + max(first, found[0]["last"] or 0)


def is_planned(database: Database, block: EntryId) -> bool:
    """Return whether the block has a planned route."""
    return bool(fetch_rows(database, "SELECT 1 FROM current_route WHERE block = ?", block))


def get_expectation(database: Database, visit: EntryId, tag_id: int) -> Expectation:
    """Return the expectation for a cluster from the last day on which it was accepted.

    Fruitlets that were hidden on that day are included, because they were alive.
    """
    current = get_row(database, "current_visit", visit)
    found = fetch_rows(
        database,
        "SELECT visit.id,"
        " max((SELECT living FROM current_count WHERE capture = capture.id)) AS living"
        " FROM current_visit AS visit JOIN current_capture AS capture ON capture.visit = visit.id"
        " WHERE visit.block = ? AND visit.day < ? AND capture.tag_id = ?"
        " AND capture.id IN (SELECT capture FROM tag_candidate WHERE tag_id = ?)"
        " AND capture.action = 'accept' GROUP BY visit.id ORDER BY visit.day DESC LIMIT 1",
        current["block"],
        current["day"],
        tag_id,
        tag_id,
    )
    if not found:
        return Expectation(tag_id)
    return Expectation(tag_id, found[0]["living"] + _count_hidden(database, found[0]["id"], tag_id))


def find_retaken_captures(database: Database, visit: EntryId) -> frozenset[EntryId]:
    """Return the captures of a visit that were rejected with R or replaced by a later one."""
    sql = (
        "WITH here AS MATERIALIZED ("
        " SELECT id, logical_time, tag_id, view, action, retake_of,"
        " (SELECT status FROM result WHERE id = current_capture.result) AS status"
        " FROM current_capture WHERE visit = ? AND action IS NOT 'discard')"
        " SELECT id FROM here AS old WHERE action = 'retake' OR EXISTS ("
        " SELECT 1 FROM here AS new WHERE new.logical_time > old.logical_time AND ("
        # The link is void if the new capture turned out to show another tag.
        " (new.retake_of = old.id AND coalesce(new.tag_id = old.tag_id, 1))"
        # There is no link from a second view, or if the old tag was not yet decoded.
        " OR (old.action IS NULL AND new.tag_id = old.tag_id"
        " AND (new.view = old.view OR old.status = 'retake'))))"
    )
    return frozenset(row["id"] for row in fetch_rows(database, sql, visit))


def _count_hidden(database: Database, visit: EntryId, tag_id: int) -> int:
    sql = (
        "SELECT coalesce(sum(count), 0) AS hidden FROM current_fruitlet_mark"
        " WHERE visit = ? AND tag_id = ? AND mark = 'hidden'"
    )
    return int(fetch_rows(database, sql, visit, tag_id)[0]["hidden"])


def _order_clusters(database: Database, block: EntryId) -> list[dict[str, Any]]:
    """Return tags, trees and labels in walking order: planned ones, then those learned later."""
    clusters = fetch_rows(
        database,
        "SELECT cluster.tag_id, cluster.tree, tree.label, cluster.logical_time FROM"
        " current_cluster AS cluster LEFT JOIN tree ON tree.id = cluster.tree WHERE cluster.block"
        " = ? ORDER BY cluster.logical_time",
        block,
    )
    planned = fetch_rows(
        database, "SELECT tag_ids, logical_time FROM current_route WHERE block = ?", block
    )
    known = {cluster["tag_id"]: cluster for cluster in clusters}
    tags = list(dict.fromkeys(json.loads(planned[0]["tag_ids"]))) if planned else []
    since = planned[0]["logical_time"] if planned else 0
    entries = [known.get(tag, _make_treeless_entry(tag)) for tag in tags]
    for learned in clusters:
        if learned["logical_time"] > since and learned["tag_id"] not in tags:
            entries.insert(_find_insert_index(entries, learned["tree"]), learned)
    return entries


def _make_treeless_entry(tag_id: int) -> dict[str, Any]:
    return {"tag_id": tag_id, "tree": None, "label": None}


def _find_insert_index(entries: list[dict[str, Any]], tree: EntryId | None) -> int:
    """Return the index for a newly learned tag: after its tree's other tags, or at the end."""
    same = [index for index, entry in enumerate(entries) if entry["tree"] == tree]
    return same[-1] + 1 if same else len(entries)


def _group_captures_by_tag(database: Database, visit: EntryId) -> dict[int, list[dict[str, Any]]]:
    found = fetch_rows(
        database,
        "SELECT id, tag_id, action, result, logical_time,"
        " (SELECT status FROM result WHERE id = current_capture.result) AS status FROM"
        " current_capture WHERE visit = ? AND tag_id IS NOT NULL AND action IS NOT 'discard' ORDER"
        " BY logical_time",
        visit,
    )
    by_tag: dict[int, list[dict[str, Any]]] = {}
    for row in found:
        by_tag.setdefault(row["tag_id"], []).append(row)
    return by_tag


def _get_skip_times(database: Database, visit: EntryId) -> dict[int, int]:
    sql = (
        "SELECT tag_id, max(logical_time) AS logical_time FROM current_skip WHERE visit = ? GROUP"
        " BY tag_id"
    )
    return {row["tag_id"]: row["logical_time"] for row in fetch_rows(database, sql, visit)}


def _derive_state(taken: list[dict[str, Any]], skipped_at: int) -> ClusterState:
    """Return a cluster's state from its last capture or skip, whichever is later."""
    if not taken or skipped_at > taken[-1]["logical_time"]:
        return ClusterState.SKIPPED if skipped_at else ClusterState.TODO
    last = taken[-1]
    if last["action"] == "accept":
        return ClusterState.ACCEPTED
    if last["action"] == "retake" or last["status"] == Status.RETAKE:
        return ClusterState.RETAKE
    return ClusterState.UNDECIDED if last["result"] else ClusterState.WAITING
