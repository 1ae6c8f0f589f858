"""Queries for a walk: its route, progress, timing and the state needed to resume it."""

import json
from hashlib import sha256
from typing import Any

from sqlite_utils import Database

from fieldcam.store.connection import rows
from fieldcam.store.queries.blocks import is_without_tags
from fieldcam.store.queries.lookups import row_of
from fieldcam.values import (
    UNTAGGED_FROM,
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


def walk_route(database: Database, visit: EntryId) -> WalkRoute:
    """Return a visit's route with the state of each cluster."""
    block = row_of(database, "visit", visit)["block"]
    captures = _captures_by_tag(database, visit)
    skipped = _skipped_turns(database, visit)
    stops = []
    for place in [*_places(database, block), *map(_in_no_tree, filter(is_untagged, captures))]:
        taken = captures.get(place["tag_id"], [])
        state = _state(taken, skipped.get(place["tag_id"], 0))
        ids = tuple(row["id"] for row in taken)
        stops.append(Stop(place["tag_id"], place["tree"], place["label"] or "", state, ids))
    return WalkRoute(
        block, visit, tuple(stops), is_planned(database, block), is_without_tags(database, block)
    )


def new_number(database: Database, block: EntryId, device: EntryId) -> int:
    """Return an ID for an untagged cluster that is unique in the block across devices."""
    first = (1 + int(sha256(device.encode()).hexdigest(), 16) % DEVICES) * UNTAGGED_FROM
    found = rows(
        database,
        "SELECT max(tag_expected) AS last FROM capture JOIN visit ON visit.id = capture.visit"
        " WHERE visit.block = ? AND tag_expected BETWEEN ? AND ?",
        block,
        first,
        first + UNTAGGED_FROM - 1,
    )
    return 1 + max(first, found[0]["last"] or 0)


def is_planned(database: Database, block: EntryId) -> bool:
    """Return whether the block has a planned route."""
    return bool(rows(database, "SELECT 1 FROM current_route WHERE block = ?", block))


def expectation(database: Database, visit: EntryId, tag_id: int) -> Expectation:
    """Return the expectation for a cluster from the last day on which it was accepted.

    Fruitlets that were hidden on that day are included, because they were alive.
    """
    here = row_of(database, "current_visit", visit)
    found = rows(
        database,
        "SELECT visit.id,"
        " max((SELECT living FROM current_count WHERE capture = capture.id)) AS living"
        " FROM current_visit AS visit JOIN current_capture AS capture ON capture.visit = visit.id"
        " WHERE visit.block = ? AND visit.day < ? AND capture.tag_id = ?"
        " AND capture.id IN (SELECT capture FROM tag_candidate WHERE tag_id = ?)"
        " AND capture.action = 'accept' GROUP BY visit.id ORDER BY visit.day DESC LIMIT 1",
        here["block"],
        here["day"],
        tag_id,
        tag_id,
    )
    if not found:
        return Expectation(tag_id)
    return Expectation(tag_id, found[0]["living"] + _hidden(database, found[0]["id"], tag_id))


def retaken_captures(database: Database, visit: EntryId) -> frozenset[EntryId]:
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
    return frozenset(row["id"] for row in rows(database, sql, visit))


def _hidden(database: Database, visit: EntryId, tag_id: int) -> int:
    sql = (
        "SELECT coalesce(sum(count), 0) AS hidden FROM current_fruitlet_mark"
        " WHERE visit = ? AND tag_id = ? AND mark = 'hidden'"
    )
    return int(rows(database, sql, visit, tag_id)[0]["hidden"])


def _places(database: Database, block: EntryId) -> list[dict[str, Any]]:
    """Return tags, trees and labels in walking order: planned ones, then those learned later."""
    clusters = rows(
        database,
        "SELECT cluster.tag_id, cluster.tree, tree.label, cluster.logical_time FROM"
        " current_cluster AS cluster LEFT JOIN tree ON tree.id = cluster.tree WHERE cluster.block"
        " = ? ORDER BY cluster.logical_time",
        block,
    )
    planned = rows(
        database, "SELECT tag_ids, logical_time FROM current_route WHERE block = ?", block
    )
    known = {cluster["tag_id"]: cluster for cluster in clusters}
    tags = list(dict.fromkeys(json.loads(planned[0]["tag_ids"]))) if planned else []
    since = planned[0]["logical_time"] if planned else 0
    places = [known.get(tag, _in_no_tree(tag)) for tag in tags]
    for learned in clusters:
        if learned["logical_time"] > since and learned["tag_id"] not in tags:
            places.insert(_after_its_tree(places, learned["tree"]), learned)
    return places


def _in_no_tree(tag_id: int) -> dict[str, Any]:
    return {"tag_id": tag_id, "tree": None, "label": None}


def _after_its_tree(places: list[dict[str, Any]], tree: EntryId | None) -> int:
    """Return the index for a newly learned tag: after its tree's other tags, or at the end."""
    same = [index for index, place in enumerate(places) if place["tree"] == tree]
    return same[-1] + 1 if same else len(places)


def _captures_by_tag(database: Database, visit: EntryId) -> dict[int, list[dict[str, Any]]]:
    found = rows(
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


def _skipped_turns(database: Database, visit: EntryId) -> dict[int, int]:
    sql = (
        "SELECT tag_id, max(logical_time) AS logical_time FROM current_skip WHERE visit = ? GROUP"
        " BY tag_id"
    )
    return {row["tag_id"]: row["logical_time"] for row in rows(database, sql, visit)}


def _state(taken: list[dict[str, Any]], skipped_turn: int) -> ClusterState:
    """Return a cluster's state from its last capture or skip, whichever is later."""
    if not taken or skipped_turn > taken[-1]["logical_time"]:
        return ClusterState.SKIPPED if skipped_turn else ClusterState.TODO
    last = taken[-1]
    if last["action"] == "accept":
        return ClusterState.ACCEPTED
    if last["action"] == "retake" or last["status"] == Status.RETAKE:
        return ClusterState.RETAKE
    return ClusterState.UNDECIDED if last["result"] else ClusterState.WAITING
