"""What a walk came to, and what it leaves behind, for its end."""

from collections.abc import Sequence

from sqlite_utils import Database

from fieldcam.store.queries.blocks import list_visits
from fieldcam.store.queries.history import count_unseen_fruitlets, list_visit_captures
from fieldcam.store.queries.walks import find_retaken_captures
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


def summarize_walk(database: Database, route: WalkRoute) -> WalkSummary:
    """Summarize the route's visit."""
    marks = count_unseen_fruitlets(database, route.visit)
    captures = list_visit_captures(database, route.visit)
    accepted = [record for record in captures if record.action is Action.ACCEPT]
    others = (v for v in list_visits(database, route.block) if v.id != route.visit and v.accepted)
    return WalkSummary(
        taken=route.taken,
        retaken=len(find_retaken_captures(database, route.visit)),
        skipped=route.skipped,
        fallen=marks.get(MarkKind.FALLEN, 0),
        hidden=marks.get(MarkKind.HIDDEN, 0),
        overridden_tags=tuple(
            dict.fromkeys(
                record.tag_id
                for record in accepted
                if record.tag_id is not None and _is_overridden(record)
            )
        ),
        visited_before=any(others),
    )


def _is_overridden(record: CaptureRecord) -> bool:
    return record.result is None or record.result.status is Status.RETAKE


MAX_LISTED_TAGS = 6
"""The number of tags that fit on one line."""


UNFINISHED_LABELS = {
    ClusterState.SKIPPED: "Skipped",
    ClusterState.UNDECIDED: "Undecided",
    ClusterState.WAITING: "Not analyzed",
}


def format_unfinished(route: WalkRoute) -> str:
    """List the unfinished clusters, as in "Skipped: tag 9.", or return an empty string."""
    found = {
        label: [stop.tag_id for stop in route.stops if stop.state is state]
        for state, label in UNFINISHED_LABELS.items()
    }
    return " ".join(f"{label}: {format_tags(tags)}." for label, tags in found.items() if tags)


def format_tags(tags: Sequence[int]) -> str:
    """Format tags as in "tags 9, 10", truncating a long list."""
    named = ", ".join(str(cluster_number(tag_id)) for tag_id in tags[:MAX_LISTED_TAGS])
    more = f" and {len(tags) - MAX_LISTED_TAGS} more" if len(tags) > MAX_LISTED_TAGS else ""
    return f"{'tag' if len(tags) == 1 else 'tags'} {named}{more}"
