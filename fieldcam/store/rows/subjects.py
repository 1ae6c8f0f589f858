"""What the rows of a kind are about, as SQL of one of them, called `word`."""

from __future__ import annotations

from dataclasses import dataclass

_CAPTURES_SQL = "(SELECT value FROM json_each(here.captures))"
_RESULTS_SQL = f"(SELECT id FROM result WHERE capture IN {_CAPTURES_SQL})"


@dataclass(frozen=True, slots=True)
class ClusterSubject:
    """The subject of a cluster annotation, which Walk can undo and Cluster lists."""

    tag: str
    """SQL for the cluster's tag, which is NULL if it is no longer known."""
    here: str
    """The SQL condition that the row is about the cluster `here` (captures, block, tag_id)."""
    picture: str = "NULL"
    """SQL for the capture, or NULL if the row is about the cluster on a visit."""

    def __or__(self, other: ClusterSubject) -> ClusterSubject:
        """Combine two subjects, of which a row sets one. The capture is that of the first."""
        return ClusterSubject(
            f"coalesce({other.tag}, {self.tag})", f"{self.here} OR {other.here}", self.picture
        )


@dataclass(frozen=True, slots=True)
class BlockSubject:
    """The subject of a block setup change, which the Set-up screen can undo."""

    block: str = "item.block"


def make_capture_subject(column: str = "capture") -> ClusterSubject:
    """Return the subject of rows whose `column` references a capture."""
    return ClusterSubject(
        f"(SELECT tag_id FROM current_capture WHERE id = item.{column})",
        f"item.{column} IN {_CAPTURES_SQL}",
        f"item.{column}",
    )


def make_result_subject(column: str = "result") -> ClusterSubject:
    """Return the subject of rows whose `column` references a result."""
    return ClusterSubject(
        f"(SELECT tag_id FROM current_capture WHERE result = item.{column})",
        f"item.{column} IN {_RESULTS_SQL}",
        f"(SELECT capture FROM result WHERE result.id = item.{column})",
    )


VISIT_SUBJECT = ClusterSubject(
    "item.tag_id",
    "(item.tag_id = here.tag_id"
    " AND item.visit IN (SELECT id FROM visit WHERE visit.block = here.block))",
)
TAG_SUBJECT = ClusterSubject(
    "item.tag_id", "(item.block = here.block AND item.tag_id = here.tag_id)"
)
