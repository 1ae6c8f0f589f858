"""Queries for a cluster's history: its captures, results, marks and annotations."""

import json
from collections.abc import Sequence
from datetime import date, datetime, timedelta, timezone
from typing import Any

from sqlite_utils import Database

from fieldcam.store.connection import rows, rows_as
from fieldcam.store.rows.judgements import Note
from fieldcam.store.rows.kinds import WORDS
from fieldcam.store.rows.row import from_columns
from fieldcam.values import (
    CaptureRecord,
    ClusterMark,
    EntryId,
    FruitletSeen,
    MarkKind,
    Position,
    ReadingSummary,
    StandingWord,
    letter_of,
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


def cluster_history(database: Database, block: EntryId, tag_id: int) -> tuple[CaptureRecord, ...]:
    """Return all captures of a cluster in date order."""
    sql = (
        f"{_CAPTURES} WHERE visit.block = ? AND capture.tag_id = ?"
        " AND capture.id IN (SELECT capture FROM tag_candidate WHERE tag_id = ?)"
        " ORDER BY day, logical_time"
    )
    return tuple(_record(database, row) for row in rows(database, sql, block, tag_id, tag_id))


def visit_captures(database: Database, visit: EntryId) -> tuple[CaptureRecord, ...]:
    """Return all captures of a visit in capture order."""
    sql = f"{_CAPTURES} WHERE capture.visit = ? ORDER BY logical_time"
    return tuple(_record(database, row) for row in rows(database, sql, visit))


def capture_record(database: Database, capture: EntryId) -> CaptureRecord | None:
    """Return one capture's record, or None if it does not exist."""
    found = rows(database, f"{_CAPTURES} WHERE capture.id = ?", capture)
    return _record(database, found[0]) if found else None


def photographed_tags(database: Database, block: EntryId) -> tuple[int, ...]:
    """Return the sorted tags of a block's clusters that have captures."""
    sql = (
        "SELECT DISTINCT capture.tag_id FROM current_capture AS capture"
        " JOIN visit ON visit.id = capture.visit WHERE visit.block = ?"
        " AND capture.tag_id IS NOT NULL AND capture.action IS NOT 'discard'"
        " ORDER BY capture.tag_id"
    )
    return tuple(row["tag_id"] for row in rows(database, sql, block))


def cluster_marks(database: Database, block: EntryId, tag_id: int) -> tuple[ClusterMark, ...]:
    """Return the marks on a cluster as a whole, oldest first."""
    sql = (
        "SELECT mark.* FROM current_fruitlet_mark AS mark JOIN visit ON visit.id = mark.visit"
        " WHERE visit.block = ? AND mark.tag_id = ? ORDER BY mark.logical_time"
    )
    return rows_as(database, ClusterMark, sql, block, tag_id)


def captured_in(database: Database, reading: EntryId) -> EntryId | None:
    """Return the ID of the capture that a result belongs to."""
    found = rows(database, "SELECT capture FROM result WHERE id = ?", reading)
    return found[0]["capture"] if found else None


def unseen_fruitlets(database: Database, visit: EntryId) -> dict[MarkKind, int]:
    """Count a visit's fruitlets that no capture shows, by kind of mark."""
    sql = (
        "SELECT mark, sum(count) AS fruitlets FROM current_fruitlet_mark WHERE visit = ? GROUP"
        " BY mark"
    )
    return {MarkKind(row["mark"]): row["fruitlets"] for row in rows(database, sql, visit)}


def corrected_target(database: Database, reading: EntryId) -> int | None:
    """Return the target cluster that the operator chose in a result, or None if unchanged."""
    sql = "SELECT cluster FROM current_target_correction WHERE result = ?"
    found = rows(database, sql, reading)
    return found[0]["cluster"] if found else None


def notes_on(database: Database, subject: EntryId) -> tuple[str, ...]:
    """Return the notes on a row, oldest first."""
    sql = "SELECT text FROM current_note WHERE subject = ? ORDER BY logical_time"
    return tuple(row["text"] for row in rows(database, sql, subject))


def _record(database: Database, row: dict[str, Any]) -> CaptureRecord:
    reading = _summary(database, row) if row["result"] else None
    notes = notes_on(database, row["id"])
    position = None if row["accuracy_m"] is None else from_columns(Position, row)
    parts = {"result": reading, "notes": notes, "position": position}
    return from_columns(CaptureRecord, {**row, **parts})


def _summary(database: Database, row: dict[str, Any]) -> ReadingSummary:
    sql = "SELECT * FROM current_fruitlet_mark WHERE result = ? ORDER BY logical_time"
    marks = rows(database, sql, row["result"])
    unseen = (mark for mark in marks if mark["fruitlet"] is None)
    added = (mark for mark in unseen if mark["mark"] == MarkKind.ADDED_BY_HAND)
    parts = {
        "id": row["result"],
        "fruitlets": _fruitlets(database, row["id"], marks),
        "by_hand_mm": tuple(mark["diameter_mm"] for mark in added for _ in range(mark["count"])),
    }
    return from_columns(ReadingSummary, {**row, **parts})


def _fruitlets(
    database: Database, capture: EntryId, marks: Sequence[dict[str, Any]]
) -> tuple[FruitletSeen, ...]:
    # A cluster has only one king, so the latest mark wins.
    kings = [mark for mark in marks if mark["mark"] == MarkKind.KING]
    said: dict[int, list[str]] = {}
    for mark in marks:
        if mark not in kings[:-1]:
            said.setdefault(mark["fruitlet"], []).append(mark["mark"])
    return tuple(
        from_columns(FruitletSeen, {**row, "marks": list(dict.fromkeys(said.get(row["id"], ())))})
        for row in rows(
            database, "SELECT fruitlet AS id, * FROM current_fruitlet WHERE capture = ?", capture
        )
    )


def said(database: Database, block: EntryId, tag_id: int) -> tuple[StandingWord, ...]:
    """Return all active annotations of a cluster, oldest first."""
    records = cluster_history(database, block, tag_id)
    captures = [record.id for record in records]
    readings = {record.result.id: record.result for record in records if record.result}

    def letter(reading: EntryId, fruitlet: int) -> str:
        """Return a fruitlet's letter, derived from its ID if the result was superseded."""
        known = readings.get(reading)
        return letter_of(fruitlet) if known is None else known.letter(fruitlet)

    found = []
    for kind, subject in WORDS.items():
        sql = (
            "WITH here (captures, block, tag_id) AS (VALUES (?, ?, ?))"
            f" SELECT item.*, {subject.picture} AS about, active_entry.logical_time,"
            " active_entry.at_utc, active_entry.utc_offset_min, active_entry.reason, operator.name"
            f" AS operator FROM here JOIN {kind.table} AS item JOIN active_entry ON"
            " active_entry.id = item.id LEFT JOIN operator ON operator.id ="
            f" active_entry.operator WHERE {subject.here}"
        )
        for row in rows(database, sql, json.dumps(captures), block, tag_id):
            text = from_columns(kind, row).told(letter)
            found.append((row["logical_time"], _word(database, row, text, kind.table)))
    return tuple(word for _, word in sorted(found, key=lambda pair: pair[0]))


def other_notes(database: Database, block: EntryId) -> tuple[StandingWord, ...]:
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
        _word(database, row, f"note: {row['text']}", Note.table)
        for row in rows(database, sql, block)
    )


def capture_rows(database: Database, block: EntryId) -> list[dict[str, Any]]:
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
    return rows(database, sql, block)


def _word(database: Database, row: dict[str, Any], text: str, kind: str) -> StandingWord:
    at = datetime.fromisoformat(row["at_utc"])
    return StandingWord(
        at=at.astimezone(timezone(timedelta(minutes=row["utc_offset_min"]))),
        who=row["operator"] or "",
        why=row["reason"] or "",
        capture=row["about"],
        text=text,
        kind=kind,
        day=_day(database, row),
        other_capture=row.get("other_result") and captured_in(database, row["other_result"]),
    )


def _day(database: Database, word: dict[str, Any]) -> date | None:
    """Return an annotation's own day, or else that of its visit or capture."""
    sql = (
        "SELECT coalesce(?, (SELECT day FROM current_visit"
        " WHERE id = coalesce(?, (SELECT visit FROM current_capture WHERE id = ?)))) AS day"
    )
    day = rows(database, sql, word.get("day"), word.get("visit"), word["about"])[0]["day"]
    return None if day is None else date.fromisoformat(day)
