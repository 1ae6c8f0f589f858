"""The old statements that change what the others about their capture or scan mean."""

from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Statement, Statements
from fieldcam.storage.journal.old_formats.format3 import Restarted
from fieldcam.types import Status


def complete_kept_pass(statements: Statements) -> Statements:
    """Add the end of its pass to the statements about a capture that a person kept as it was.

    Since format 4, a person keeps a capture only to accept the warning of its import.
    """
    keeps = [stated.entry for stated in statements if isinstance(stated.event, events.Kept)]
    taken = statements[0]
    if not keeps or not isinstance(taken.event, events.Captured) or taken.entry.block is None:
        return statements
    results = (stated.event for stated in statements if isinstance(stated.event, events.Analyzed))
    has_warning = any(result.status is not Status.ACCEPT for result in results)
    if (taken.event.source is not None and has_warning) or taken.event.pass_id is None:
        return statements
    end = events.PassRecorded(taken.entry.block, (taken.entry.id,), is_complete=True)
    return *statements, Statement(end, keeps[-1])


def drop_restarted(statements: Statements) -> Statements:
    """Return the statements about a scan without those from before it was started again."""
    restarts = [stated.entry for stated in statements if isinstance(stated.event, Restarted)]
    return tuple(
        stated for stated in statements if not any(k.has_seen(stated.entry) for k in restarts)
    )
