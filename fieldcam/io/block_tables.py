"""Export of a stored block as tables of fruitlets, annotations and captures."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date
from typing import Any

from fieldcam.io.output import round_optional
from fieldcam.tracking.tracks import Track
from fieldcam.types import (
    Action,
    ActiveAnnotation,
    BlockSummary,
    CaptureRecord,
    FruitletSummary,
    MarkKind,
    Position,
    Presence,
    SizeSource,
    is_untagged,
)
from fieldcam.types.serialization import FruitletSchema, ResultSchema

FRUITLET_COLUMNS = (
    "block", "orchard", "variety", "season", "tree", "cluster", "date", "view", "taken_at",
    "latitude_deg", "longitude_deg", "accuracy_m",
    "decision", "answer", "verdict", "reasons", "tag_expected", "tag_read", "corrected", "notes",
    "fruitlet", "detection", "fruit", "in_target", "marks",
    "diameter_mm", "sd_mm", "measured_by", "calipers_mm",
    "flags", "visible_fraction", "score", "range_mm",
    "x_px", "y_px", "method", "stereo", "software_version", "simulated",
    "capture", "result", "left_file", "right_file", "without_tag",
    "state", "scan_diameter_mm", "scan_sd_mm",
)  # fmt: skip
"""The columns of the table with one row per fruitlet and capture."""
ANNOTATION_COLUMNS = (
    "block", "tree", "cluster", "date", "at", "operator", "reason", "kind", "text", "capture",
    "other_capture",
)  # fmt: skip
"""The columns of the table of active decisions, marks, corrections, names, matches and notes."""
CAPTURE_COLUMNS = (
    "block", "tree", "cluster", "without_tag", "date", "view", "retake_of", "decision", "taken_at",
    "operator", "tag_expected", "tag_read", "verdict", "result", "duration_ms", "failure",
    "pixel_format", "left_serial", "right_serial", "left_timestamp_ns", "right_timestamp_ns",
    "trigger_ordinal", "calibration", "left_file", "right_file", "source", "simulated", "capture",
)  # fmt: skip
"""The columns of the table of all captures, including discarded and unanalyzed ones."""
LIST_SEPARATOR = "; "
"""The separator between multiple values in one cell."""
TableRow = dict[str, object]
"""Cell values by column. Unknown values are omitted."""


@dataclass(frozen=True, slots=True)
class BlockRows:
    """A builder of the table rows of one block."""

    block: BlockSummary
    tree_of: Mapping[int, str]
    """The tree labels by tag."""
    calipers_mm: Mapping[tuple[int | None, date | None, str], float]
    """The caliper diameters by tag, date and fruit name."""
    tracks: Mapping[tuple[int | None, int | None], Track] = field(default_factory=dict)
    """The tracks by tag and number."""

    def tags(self, records: Iterable[CaptureRecord]) -> Sequence[int]:
        """Return the sorted tags of all planned or captured clusters."""
        taken = {record.tag_id for record in records if record.tag_id is not None}
        return sorted(taken | set(self.tree_of))

    def fruitlet_rows(
        self,
        record: CaptureRecord,
        result: ResultSchema | None = None,
        names: Mapping[int, str] | None = None,
    ) -> Iterator[TableRow]:
        """Yield a row for each fruitlet of a capture, or a single row if it has none.

        `names` holds the fruit names by fruitlet ID.
        """
        cells = self._cluster_cells(record.tag_id, record.day) | _capture_cells(record)
        if record.result is None or result is None:
            yield cells
            return
        detected = {each.id: each for each in result.fruitlets}
        moved = any(
            seen.in_target != detected[seen.id].in_target for seen in record.result.fruitlets
        )
        corrections = [
            annotation
            for annotation, true in (("tag", record.corrected), ("target", moved))
            if true
        ]
        cells |= _result_cells(result) | {"corrected": LIST_SEPARATOR.join(corrections)}
        for seen in record.result.fruitlets:
            fruit = (names or {}).get(seen.id, "")
            yield cells | {
                "fruitlet": seen.number,
                "detection": seen.id,
                "fruit": fruit,
                "calipers_mm": self.calipers_mm.get((record.tag_id, record.day, fruit)),
                **self._scan_cells(record.tag_id, record.day, seen.number),
                **_fruitlet_cells(seen, detected[seen.id]),
            }
        if not record.result.fruitlets:
            yield cells

    def rows_without_photo(self, tag_id: int, track: Track) -> Iterator[TableRow]:
        """Yield a row for each visit on which no photo shows a fruitlet, until it has fallen."""
        marks = {Presence.FALLEN: MarkKind.FALLEN, Presence.NOT_SEEN: MarkKind.HIDDEN}
        before = None
        for day, visit in track.visits.items():
            presence, size_mm = visit.sighting.presence, visit.sighting.diameter_mm
            is_calipered = visit.source is SizeSource.CALIPERS
            if not visit.refs and not (presence is before is Presence.FALLEN):
                by_hand = MarkKind.ADDED_BY_HAND if visit.is_present else visit.answer
                yield (
                    self._cluster_cells(tag_id, day)
                    | self._scan_cells(tag_id, day, track.number)
                    | {
                        "decision": Action.ACCEPT,
                        "fruitlet": track.number,
                        "fruit": str(track.number) if is_calipered else None,
                        "in_target": True,
                        "marks": marks.get(presence) if is_calipered else by_hand,
                        "diameter_mm": size_mm,
                        "calipers_mm": size_mm,
                        "measured_by": None if size_mm is None else SizeSource.CALIPERS,
                    }
                )
            before = presence

    def _scan_cells(self, tag_id: int | None, day: date | None, number: int | None) -> TableRow:
        """Return the columns that a fruitlet has from all views of a finished scan."""
        track = self.tracks.get((tag_id, number))
        if track is None or day is None or day not in track.visits:
            return {}
        sighting = track.visits[day].sighting
        return {
            "state": sighting.presence,
            "scan_diameter_mm": round_optional(sighting.diameter_mm, 3),
            "scan_sd_mm": round_optional(sighting.sd_mm, 3),
        }

    def annotation_row(self, tag_id: int | None, annotation: ActiveAnnotation) -> TableRow:
        """Return the row of an annotation. `tag_id` is None if it is about a visit."""
        return self._cluster_cells(tag_id, annotation.day) | {
            "at": annotation.at.isoformat(),
            "operator": annotation.who,
            "reason": annotation.why,
            "kind": annotation.kind,
            "text": annotation.text,
            "capture": annotation.capture,
            "other_capture": annotation.other_capture,
        }

    def capture_row(self, row: Mapping[str, Any]) -> TableRow:
        """Convert a row of the store's capture history query to a table row."""
        tag_id: int | None = row["cluster"]
        return {
            **row,
            **self._cluster_cells(tag_id, row["date"]),
            "decision": row["action"],
            "simulated": bool(row["simulated"]),
        }

    def _cluster_cells(self, tag_id: int | None, day: date | None) -> TableRow:
        """Return the export columns that identify the block, tree, cluster and date."""
        return {
            "block": self.block.name,
            "orchard": self.block.orchard,
            "variety": self.block.variety,
            "season": self.block.season or None,
            "tree": None if tag_id is None else self.tree_of.get(tag_id),
            "cluster": tag_id,
            "without_tag": None if tag_id is None else is_untagged(tag_id),
            "date": day,
        }


def _capture_cells(record: CaptureRecord) -> TableRow:
    """Return the export columns for a capture's time, decision, files and GPS position."""
    return {
        "view": record.view,
        "taken_at": record.taken_at.isoformat(),
        "decision": record.action,
        "answer": record.answer,
        "tag_expected": record.tag_expected,
        "notes": LIST_SEPARATOR.join(record.notes),
        "simulated": record.simulated,
        "capture": record.id,
        "left_file": record.left_file,
        "right_file": record.right_file,
        "result": None if record.result is None else record.result.id,
        **_position_cells(record.position),
    }


def _position_cells(position: Position | None) -> TableRow:
    """Return the latitude, longitude and accuracy columns, or none without a position."""
    if position is None:
        return {}
    return {
        "latitude_deg": round_optional(position.latitude_deg, 7),
        "longitude_deg": round_optional(position.longitude_deg, 7),
        "accuracy_m": round_optional(position.accuracy_m, 1),
    }


def _result_cells(result: ResultSchema) -> TableRow:
    """Return the export columns for an analysis result's verdict, tag and settings."""
    return {
        "verdict": result.verdict.status,
        "reasons": LIST_SEPARATOR.join(reason.code for reason in result.verdict.reasons),
        "tag_read": None if result.tag is None else result.tag.id,
        "method": result.settings.method,
        "stereo": result.settings.stereo,
        "software_version": result.software_version,
    }


def _fruitlet_cells(seen: FruitletSummary, detected: FruitletSchema) -> TableRow:
    """Return the export columns for a fruitlet's size, marks and detection details."""
    x_px, y_px = detected.center_px
    return {
        "in_target": seen.in_target,
        "marks": LIST_SEPARATOR.join(seen.marks),
        "diameter_mm": round_optional(seen.diameter_mm, 3),
        "sd_mm": round_optional(seen.sd_mm, 3),
        "measured_by": None if seen.diameter_mm is None else SizeSource.CAMERA,
        "flags": LIST_SEPARATOR.join(detected.flags),
        "visible_fraction": round_optional(detected.visible_fraction, 3),
        "score": round_optional(detected.score, 3),
        "range_mm": round_optional(detected.range_mm, 1),
        "x_px": round_optional(x_px, 1),
        "y_px": round_optional(y_px, 1),
    }
