"""Export of a stored block as tables of fruitlets, annotations and captures."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from typing import Any

from fieldcam.codec.forms import FruitletForm, ReadingForm
from fieldcam.exchange.documents import rounded
from fieldcam.images.colour import ColourRatio
from fieldcam.values import (
    BlockSummary,
    CaptureRecord,
    ClusterMark,
    FruitletSeen,
    MarkKind,
    Position,
    SizeSource,
    StandingWord,
    is_untagged,
)

READING_COLUMNS = (
    "block", "orchard", "variety", "season", "tree", "cluster", "date", "view", "taken_at",
    "latitude_deg", "longitude_deg", "accuracy_m",
    "decision", "answer", "verdict", "reasons", "tag_expected", "tag_read", "corrected", "notes",
    "fruitlet", "fruit", "in_target", "marks", "diameter_mm", "sd_mm", "measured_by", "calipers_mm",
    "flags", "visible_fraction", "score", "range_mm", "red_over_green", "red_over_green_spread",
    "x_px", "y_px", "method", "stereo", "software_version", "simulated",
    "capture", "result", "left_file", "right_file", "without_tag",
)  # fmt: skip
"""The columns of the table with one row per fruitlet and capture."""
WORD_COLUMNS = (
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
SEVERAL = "; "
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

    def tags(self, records: Iterable[CaptureRecord]) -> Sequence[int]:
        """Return the sorted tags of all planned or captured clusters."""
        taken = {record.tag_id for record in records if record.tag_id is not None}
        return sorted(taken | set(self.tree_of))

    def of_picture(
        self,
        record: CaptureRecord,
        form: ReadingForm | None = None,
        names: Mapping[int, str] | None = None,
        colours: Mapping[int, ColourRatio] | None = None,
    ) -> Iterator[TableRow]:
        """Yield a row for each fruitlet of a capture, or a single row if it has none.

        `names` and `colors` hold the fruit names and color ratios by fruitlet ID.
        """
        picture = self._place(record.tag_id, record.day) | _of_capture(record)
        if record.result is None or form is None:
            yield picture
            return
        read = {each.id: each for each in form.fruitlets}
        moved = any(seen.in_target != read[seen.id].in_target for seen in record.result.fruitlets)
        said = [word for word, true in (("tag", record.corrected), ("target", moved)) if true]
        picture |= _of_reading(form) | {"corrected": SEVERAL.join(said)}
        for seen in record.result.fruitlets:
            fruit = (names or {}).get(seen.id, "")
            yield picture | {
                "fruitlet": record.result.letter(seen.id),
                "fruit": fruit,
                "calipers_mm": self.calipers_mm.get((record.tag_id, record.day, fruit)),
                **_of_fruitlet(seen, read[seen.id]),
                **_of_colour((colours or {}).get(seen.id)),
            }
        for size_mm in record.result.by_hand_mm:
            yield picture | _by_hand(size_mm)
        if not record.result.fruitlets and not record.result.by_hand_mm:
            yield picture

    def of_mark(self, tag_id: int, day: date, mark: ClusterMark) -> Iterator[TableRow]:
        """Yield a row for each marked fruitlet that none of the visit's captures shows."""
        for _ in range(mark.count):
            yield self._place(tag_id, day) | {"in_target": True, "marks": mark.mark}

    def of_word(self, tag_id: int | None, word: StandingWord) -> TableRow:
        """Return the row of an annotation. `tag_id` is None if it is about a visit."""
        return self._place(tag_id, word.day) | {
            "at": word.at.isoformat(),
            "operator": word.who,
            "reason": word.why,
            "kind": word.kind,
            "text": word.text,
            "capture": word.capture,
            "other_capture": word.other_capture,
        }

    def of_capture(self, row: Mapping[str, Any]) -> TableRow:
        """Convert a row of the store's capture history query to a table row."""
        tag_id: int | None = row["cluster"]
        return {
            **row,
            **self._place(tag_id, row["date"]),
            "decision": row["action"],
            "simulated": bool(row["simulated"]),
        }

    def _place(self, tag_id: int | None, day: date | None) -> TableRow:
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


def _of_capture(record: CaptureRecord) -> TableRow:
    return {
        "view": record.view,
        "taken_at": record.taken_at.isoformat(),
        "decision": record.action,
        "answer": record.answer,
        "tag_expected": record.tag_expected,
        "notes": SEVERAL.join(record.notes),
        "simulated": record.simulated,
        "capture": record.id,
        "left_file": record.left_file,
        "right_file": record.right_file,
        "result": None if record.result is None else record.result.id,
        **_of_position(record.position),
    }


def _of_position(position: Position | None) -> TableRow:
    if position is None:
        return {}
    return {
        "latitude_deg": rounded(position.latitude_deg, 7),
        "longitude_deg": rounded(position.longitude_deg, 7),
        "accuracy_m": rounded(position.accuracy_m, 1),
    }


def _of_reading(form: ReadingForm) -> TableRow:
    return {
        "verdict": form.verdict.status,
        "reasons": SEVERAL.join(reason.code for reason in form.verdict.reasons),
        "tag_read": None if form.tag is None else form.tag.id,
        "method": form.settings.method,
        "stereo": form.settings.stereo,
        "software_version": form.software_version,
    }


def _of_fruitlet(seen: FruitletSeen, read: FruitletForm) -> TableRow:
    x_px, y_px = read.center_px
    return {
        "in_target": seen.in_target,
        "marks": SEVERAL.join(seen.marks),
        "diameter_mm": rounded(seen.diameter_mm, 3),
        "sd_mm": rounded(seen.sd_mm, 3),
        "measured_by": None if seen.diameter_mm is None else SizeSource.CAMERA,
        "flags": SEVERAL.join(read.flags),
        "visible_fraction": rounded(read.visible_fraction, 3),
        "score": rounded(read.score, 3),
        "range_mm": rounded(read.range_mm, 1),
        "x_px": rounded(x_px, 1),
        "y_px": rounded(y_px, 1),
    }


def _of_colour(ratio: ColourRatio | None) -> TableRow:
    if ratio is None:
        return {}
    return {
        "red_over_green": rounded(ratio.median, 3),
        "red_over_green_spread": rounded(ratio.spread, 3),
    }


def _by_hand(size_mm: float | None) -> TableRow:
    return {
        "in_target": True,
        "marks": MarkKind.ADDED_BY_HAND,
        "diameter_mm": size_mm,
        "measured_by": None if size_mm is None else SizeSource.CALIPERS,
    }
