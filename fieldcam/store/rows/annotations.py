"""Rows for the operator's decisions, marks, corrections, notes and undos."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from fieldcam.store.rows.base import (
    VISIT_SUBJECT,
    ClusterSubject,
    NameLookup,
    Row,
    make_capture_subject,
    make_result_subject,
    match_columns,
)
from fieldcam.types import Action, Answer, EntryId, MarkKind


@dataclass(frozen=True, slots=True)
class Decision(Row):
    """Whether a capture counts in a finished scan or was rejected. The latest active row wins."""

    table: ClassVar[str] = "decision"
    undo_label: ClassVar[str] = "the decision"
    applies_to: ClassVar[ClusterSubject] = make_capture_subject()
    key: ClassVar[str] = match_columns("capture")
    capture: EntryId
    action: Action
    answer: Answer | None = None
    """The answer about all missing fruitlets, which versions up to 0.3.0 recorded."""

    def describe(self, name: NameLookup) -> str:
        """Return the decision as text for a cluster's list of annotations."""
        return self.action.label + (
            "" if self.answer is None else f", missing fruitlets {self.answer}"
        )


@dataclass(frozen=True, slots=True)
class Skip(Row):
    """A cluster that is skipped on a visit."""

    table: ClassVar[str] = "skip"
    undo_label: ClassVar[str] = "the skip"
    applies_to: ClassVar[ClusterSubject] = VISIT_SUBJECT
    visit: EntryId
    tag_id: int

    def describe(self, name: NameLookup) -> str:
        """Return "skipped" for a cluster's list of annotations."""
        return "skipped"


@dataclass(frozen=True, slots=True)
class FruitletMark(Row):
    """A mark on a result's fruitlet, or one that adds a fruitlet which the result lacks.

    Up to version 0.3.0, a mark could also count the fallen or hidden fruitlets of a cluster.
    """

    table: ClassVar[str] = "fruitlet_mark"
    undo_label: ClassVar[str] = "the mark"
    applies_to: ClassVar[ClusterSubject] = make_result_subject() | VISIT_SUBJECT
    mark: MarkKind
    result: EntryId | None = None
    fruitlet: int | None = None
    """The fruitlet's ID in the result, or None if the result did not detect it."""
    visit: EntryId | None = None
    tag_id: int | None = None
    count: int = 1
    """The number of fruitlets, if they are not identified individually."""
    x_px: float | None = None
    """The position in the rectified left image."""
    y_px: float | None = None
    diameter_mm: float | None = None
    """The diameter, if it was measured by hand."""

    def describe(self, name: NameLookup) -> str:
        """Return the mark as text for a cluster's list of annotations."""
        if self.diameter_mm is not None:
            return f"{self.mark.label}, {self.diameter_mm:.2f} mm"
        if self.fruitlet is None:
            return f"{self.count} {self.mark.label}"
        return f"{name(self.result or '', self.fruitlet)}: {self.mark.label}"

    @classmethod
    def on_fruitlet(cls, mark: MarkKind, result: EntryId, fruitlet: int) -> FruitletMark:
        """Create a mark on the fruitlet with ID `fruitlet` in the result with ID `result`."""
        return cls(mark, result=result, fruitlet=fruitlet)


@dataclass(frozen=True, slots=True)
class TagCorrection(Row):
    """A manually set tag of a capture, which overrides the decoded and expected ones."""

    table: ClassVar[str] = "tag_correction"
    undo_label: ClassVar[str] = "the tag correction"
    applies_to: ClassVar[ClusterSubject] = make_capture_subject()
    key: ClassVar[str] = match_columns("capture")
    capture: EntryId
    tag_id: int

    def describe(self, name: NameLookup) -> str:
        """Return the corrected tag as text for a list of annotations."""
        return f"tag set to {self.tag_id}"


@dataclass(frozen=True, slots=True)
class TargetCorrection(Row):
    """A manual choice of a result's target cluster (`Detection.cluster`)."""

    table: ClassVar[str] = "target_correction"
    undo_label: ClassVar[str] = "the target choice"
    applies_to: ClassVar[ClusterSubject] = make_result_subject()
    key: ClassVar[str] = match_columns("result")
    result: EntryId
    cluster: int

    def describe(self, name: NameLookup) -> str:
        """Return the chosen target as text for a list of annotations."""
        return f"cluster {self.cluster + 1} is the target"


@dataclass(frozen=True, slots=True)
class Note(Row):
    """Free text about another row, such as a capture, cluster, visit or block."""

    table: ClassVar[str] = "note"
    undo_label: ClassVar[str] = "the note"
    applies_to: ClassVar[ClusterSubject] = make_capture_subject("subject")
    text: str
    subject: EntryId | None = None

    def describe(self, name: NameLookup) -> str:
        """Return the note as text for a cluster's list of annotations."""
        return f"note: {self.text}"


@dataclass(frozen=True, slots=True)
class Undo(Row):
    """The revocation or reactivation of `target`, which is never another Undo."""

    table: ClassVar[str] = "undo"
    target: EntryId
    undone: bool = True
