"""Queries for a cluster's history: its captures, results, marks and annotations."""

import json
from collections.abc import Sequence
from datetime import date, datetime, timedelta, timezone
from typing import Any

from sqlite_utils import Database

from fieldcam.store.connection import fetch_rows
from fieldcam.store.rows.annotations import Note
from fieldcam.store.rows.base import from_columns
from fieldcam.store.rows.registry import ANNOTATION_KINDS
from fieldcam.types import (
    ActiveAnnotation,
    CaptureRecord,
    EntryId,
    FruitletNumbers,
    FruitletRef,
    FruitletSummary,
    MarkKind,
    Position,
    ResultSummary,
)

_FAILURE = (
    "SELECT message FROM analysis_failure JOIN active_entry USING (id)"
    " WHERE capture = capture.id ORDER BY logical_time DESC LIMIT 1"
)
_CAPTURES = (
    "SELECT capture.*, visit.day, decision.answer, result.status, result.reasons,"
    " result.tag_read, result.software_version,"
    " (SELECT living FROM current_count WHERE capture = capture.id) AS living,"
    f" coalesce(({_FAILURE}), '') AS failure,"
    " EXISTS (SELECT 1 FROM current_tag_correction WHERE capture = capture.id) AS corrected,"
    " position.latitude_deg, position.longitude_deg, position.accuracy_m, position.age_s"
    " FROM current_capture AS capture"
    " LEFT JOIN current_visit AS visit ON visit.id = capture.visit"
    " LEFT JOIN decision ON decision.id = capture.decision"
    " LEFT JOIN result ON result.id = capture.result"
    " LEFT JOIN position ON position.id ="
    " (SELECT min(id) FROM position AS own WHERE own.capture = capture.id)"
)


def list_cluster_captures(
    database: Database, block: EntryId, tag_id: int
) -> tuple[CaptureRecord, ...]:
    """Return all captures of a cluster in date order."""
    sql = (
        f"{_CAPTURES} WHERE visit.block = ? AND capture.tag_id = ?"
        " AND capture.id IN (SELECT capture FROM tag_candidate WHERE tag_id = ?)"
        " ORDER BY day, logical_time"
    )
    return tuple(
        _build_record(database, row) for row in fetch_rows(database, sql, block, tag_id, tag_id)
    )


def list_visit_captures(database: Database, visit: EntryId) -> tuple[CaptureRecord, ...]:
    """Return all captures of a visit in capture order."""
    sql = f"{_CAPTURES} WHERE capture.visit = ? ORDER BY logical_time"
    return tuple(_build_record(database, row) for row in fetch_rows(database, sql, visit))


def find_capture_record(database: Database, capture: EntryId) -> CaptureRecord | None:
    """Return one capture's record, or None if it does not exist."""
    found = fetch_rows(database, f"{_CAPTURES} WHERE capture.id = ?", capture)
    return _build_record(database, found[0]) if found else None


def list_captured_tags(database: Database, block: EntryId) -> tuple[int, ...]:
    """Return the sorted tags of a block's clusters that have captures."""
    sql = (
        "SELECT DISTINCT capture.tag_id FROM current_capture AS capture"
        " JOIN current_visit AS visit ON visit.id = capture.visit WHERE visit.block = ?"
        " AND capture.tag_id IS NOT NULL AND capture.action IS NOT 'discard'"
        " ORDER BY capture.tag_id"
    )
    return tuple(row["tag_id"] for row in fetch_rows(database, sql, block))


def find_capture_of_result(database: Database, result: EntryId) -> EntryId | None:
    """Return the ID of the capture that a result belongs to, or None if it is unknown."""
    found = fetch_rows(database, "SELECT capture FROM result WHERE id = ?", result)
    return found[0]["capture"] if found else None


def list_notes(database: Database, subject: EntryId) -> tuple[str, ...]:
    """Return the notes on a row, oldest first."""
    sql = "SELECT text FROM current_note WHERE subject = ? ORDER BY logical_time"
    return tuple(row["text"] for row in fetch_rows(database, sql, subject))


def _build_record(database: Database, row: dict[str, Any]) -> CaptureRecord:
    """Build a capture's record from its row, loading its result summary and notes."""
    result = _build_summary(database, row) if row["result"] else None
    notes = list_notes(database, row["id"])
    position = None if row["accuracy_m"] is None else from_columns(Position, row)
    parts = {"result": result, "notes": notes, "position": position}
    return from_columns(CaptureRecord, {**row, **parts})


def _build_summary(database: Database, row: dict[str, Any]) -> ResultSummary:
    """Build the summary of a capture row's result, including the operator's marks."""
    sql = "SELECT * FROM current_fruitlet_mark WHERE result = ? ORDER BY logical_time"
    marks = fetch_rows(database, sql, row["result"])
    unseen = (mark for mark in marks if mark["fruitlet"] is None)
    added = (mark for mark in unseen if mark["mark"] == MarkKind.ADDED_BY_HAND)
    parts = {
        "id": row["result"],
        "fruitlets": _build_fruitlets(database, row["id"], marks),
        "by_hand_mm": tuple(mark["diameter_mm"] for mark in added for _ in range(mark["count"])),
    }
    return from_columns(ResultSummary, {**row, **parts})


def _build_fruitlets(
    database: Database, capture: EntryId, marks: Sequence[dict[str, Any]]
) -> tuple[FruitletSummary, ...]:
    """Return summaries of a capture's fruitlets with their marks.

    Only the latest king fruit mark counts.
    """
    # A cluster has only one king, so the latest mark wins.
    kings = [mark for mark in marks if mark["mark"] == MarkKind.KING]
    marks_by_id: dict[int, list[str]] = {}
    for mark in marks:
        if mark not in kings[:-1]:
            marks_by_id.setdefault(mark["fruitlet"], []).append(mark["mark"])
    return tuple(
        from_columns(
            FruitletSummary, {**row, "marks": list(dict.fromkeys(marks_by_id.get(row["id"], ())))}
        )
        for row in fetch_rows(
            database,
            "SELECT fruitlet AS id, NULL AS number, * FROM current_fruitlet WHERE capture = ?",
            capture,
        )
    )


def list_annotations(
    database: Database, block: EntryId, tag_id: int, numbers: FruitletNumbers | None = None
) -> tuple[ActiveAnnotation, ...]:
    """Return all active annotations of a cluster, oldest first, naming fruitlets by `numbers`."""
    records = list_cluster_captures(database, block, tag_id)
    captures = [record.id for record in records]

    def name(result: EntryId, fruitlet: int) -> str:
        number = (numbers or {}).get(FruitletRef(result, fruitlet))
        return "a fruitlet" if number is None else f"fruitlet {number}"

    found = []
    for kind, subject in ANNOTATION_KINDS.items():
        sql = (
            "WITH here (captures, block, tag_id) AS (VALUES (?, ?, ?))"
            f" SELECT item.*, {subject.capture} AS about, active_entry.logical_time,"
            " active_entry.at_utc, active_entry.utc_offset_min, active_entry.reason, operator.name"
            f" AS operator FROM here JOIN {kind.table} AS item JOIN active_entry ON"
            " active_entry.id = item.id LEFT JOIN operator ON operator.id ="
            f" active_entry.operator WHERE {subject.here}"
        )
        for row in fetch_rows(database, sql, json.dumps(captures), block, tag_id):
            text = from_columns(kind, row).describe(name)
            found.append((row["logical_time"], _build_annotation(database, row, text, kind.table)))
    return tuple(annotation for _, annotation in sorted(found, key=lambda pair: pair[0]))


def list_other_notes(database: Database, block: EntryId) -> tuple[ActiveAnnotation, ...]:
    """Return the notes on a block's visits and on captures of unknown clusters, by day."""
    sql = (
        "SELECT note.text, visit.day, capture.id AS about, active_entry.at_utc,"
        " active_entry.utc_offset_min, active_entry.reason, operator.name AS operator"
        " FROM current_note AS note JOIN active_entry ON active_entry.id = note.id"
        " LEFT JOIN current_capture AS capture ON capture.id = note.subject"
        " JOIN current_visit AS visit ON visit.id = coalesce(capture.visit, note.subject)"
        " LEFT JOIN operator ON operator.id = active_entry.operator"
        " WHERE visit.block = ? AND capture.tag_id IS NULL ORDER BY visit.day, note.logical_time"
    )
    return tuple(
        _build_annotation(database, row, f"note: {row['text']}", Note.table)
        for row in fetch_rows(database, sql, block)
    )


def list_capture_rows(database: Database, block: EntryId) -> list[dict[str, Any]]:
    """Return the rows of all of a block's captures by day, with their analysis outcomes."""
    sql = (
        "SELECT capture.*, capture.id AS capture, capture.tag_id AS cluster, visit.day AS date,"
        " operator.name AS operator, result.tag_read,"
        " result.status AS verdict, result.duration_ms,"
        f" ({_FAILURE}) AS failure"
        " FROM current_capture AS capture JOIN current_visit AS visit ON visit.id = capture.visit"
        " JOIN entry ON entry.id = capture.id LEFT JOIN operator ON operator.id = entry.operator"
        " LEFT JOIN result ON result.id = capture.result"
        " WHERE visit.block = ? ORDER BY visit.day, capture.logical_time"
    )
    return fetch_rows(database, sql, block)


def _build_annotation(
    database: Database, row: dict[str, Any], text: str, kind: str
) -> ActiveAnnotation:
    """Build an annotation for display from its row: time, operator, reason and `text`."""
    at = datetime.fromisoformat(row["at_utc"])
    return ActiveAnnotation(
        at=at.astimezone(timezone(timedelta(minutes=row["utc_offset_min"]))),
        who=row["operator"] or "",
        why=row["reason"] or "",
        capture=row["about"],
        text=text,
        kind=kind,
        day=_find_day(database, row),
        other_capture=row.get("other_result")
        and find_capture_of_result(database, row["other_result"]),
    )


def _find_day(database: Database, annotation: dict[str, Any]) -> date | None:
    """Return an annotation's own day, or else that of its visit or capture."""
    sql = (
        "SELECT coalesce(?, (SELECT day FROM current_visit"
        " WHERE id = coalesce(?, (SELECT visit FROM current_capture WHERE id = ?)))) AS day"
    )
    day = fetch_rows(
        database, sql, annotation.get("day"), annotation.get("visit"), annotation["about"]
    )[0]["day"]
    return None if day is None else date.fromisoformat(day)
