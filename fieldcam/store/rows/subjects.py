"""What the rows of a kind are about, as SQL of one of them, called `word`."""

from __future__ import annotations

from dataclasses import dataclass

_PICTURES = "(SELECT value FROM json_each(here.captures))"
_READINGS = f"(SELECT id FROM result WHERE capture IN {_PICTURES})"


@dataclass(frozen=True, slots=True)
class OfCluster:
    """The subject of a cluster annotation, which Walk can undo and Cluster lists."""

    tag: str
    """SQL for the cluster's tag, which is NULL if it is no longer known."""
    here: str
    """The SQL condition that the row is about the cluster `here` (captures, block, tag_id)."""
    picture: str = "NULL"
    """SQL for the capture, or NULL if the row is about the cluster on a visit."""

    def __or__(self, other: OfCluster) -> OfCluster:
        """Combine two subjects, of which a row sets one. The capture is that of the first."""
        return OfCluster(
            f"coalesce({other.tag}, {self.tag})", f"{self.here} OR {other.here}", self.picture
        )


@dataclass(frozen=True, slots=True)
class OfBlock:
    """The subject of a block setup change, which the Set-up screen can undo."""

    block: str = "item.block"


def of_capture(column: str = "capture") -> OfCluster:
    """Return the subject of rows whose `column` references a capture."""
    return OfCluster(
        f"(SELECT tag_id FROM current_capture WHERE id = item.{column})",
        f"item.{column} IN {_PICTURES}",
        f"item.{column}",
    )


def of_reading(column: str = "result") -> OfCluster:
    """Return the subject of rows whose `column` references a result."""
    return OfCluster(
        f"(SELECT tag_id FROM current_capture WHERE result = item.{column})",
        f"item.{column} IN {_READINGS}",
        f"(SELECT capture FROM result WHERE result.id = item.{column})",
    )


ON_A_VISIT = OfCluster(
    "item.tag_id",
    "(item.tag_id = here.tag_id"
    " AND item.visit IN (SELECT id FROM visit WHERE visit.block = here.block))",
)
IN_A_BLOCK = OfCluster("item.tag_id", "(item.block = here.block AND item.tag_id = here.tag_id)")
