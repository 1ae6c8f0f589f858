"""What a walk came to, and what it leaves behind, for its end."""

from collections.abc import Sequence

from sqlite_utils import Database

from fieldcam.store.queries.blocks import visits
from fieldcam.store.queries.history import unseen_fruitlets, visit_captures
from fieldcam.store.queries.walks import retaken_captures
from fieldcam.values import (
    Action,
    CaptureRecord,
    ClusterState,
    MarkKind,
    Status,
    WalkRoute,
    cluster_number,
)
from fieldcam.values.state import WalkSummary


def walk_summary(database: Database, route: WalkRoute) -> WalkSummary:
    """Summarize the route's visit."""
    marks = unseen_fruitlets(database, route.visit)
    captures = visit_captures(database, route.visit)
    accepted = [record for record in captures if record.action is Action.ACCEPT]
    others = (v for v in visits(database, route.block) if v.id != route.visit and v.accepted)
    return WalkSummary(
        taken=route.taken,
        retaken=len(retaken_captures(database, route.visit)),
        skipped=route.skipped,
        fallen=marks.get(MarkKind.FALLEN, 0),
        hidden=marks.get(MarkKind.HIDDEN, 0),
        doubtful=tuple(
            dict.fromkeys(
                record.tag_id
                for record in accepted
                if record.tag_id is not None and _is_doubtful(record)
            )
        ),
        visited_before=any(others),
    )


def _is_doubtful(record: CaptureRecord) -> bool:
    return record.result is None or record.result.status is Status.RETAKE


LISTED = 6
"""The number of tags that fit on one line."""


LEFT = {
    ClusterState.SKIPPED: "Skipped",
    ClusterState.UNDECIDED: "Undecided",
    ClusterState.WAITING: "Not analyzed",
}


def left_over(route: WalkRoute) -> str:
    """List the unfinished clusters, as in "Skipped: tag 9.", or return an empty string."""
    found = {
        word: [stop.tag_id for stop in route.stops if stop.state is state]
        for state, word in LEFT.items()
    }
    return " ".join(f"{word}: {named_tags(tags)}." for word, tags in found.items() if tags)


def named_tags(tags: Sequence[int]) -> str:
    """Format tags as in "tags 9, 10", truncating a long list."""
    named = ", ".join(str(cluster_number(tag_id)) for tag_id in tags[:LISTED])
    more = f" and {len(tags) - LISTED} more" if len(tags) > LISTED else ""
    return f"{'tag' if len(tags) == 1 else 'tags'} {named}{more}"
