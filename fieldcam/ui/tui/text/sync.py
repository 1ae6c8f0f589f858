"""The text of the app's sync: the top bar's label, and the dialog's report and question."""

from collections.abc import Sequence
from dataclasses import replace

from fieldcam._util.text import format_count
from fieldcam.storage.sync.status import Unsynced
from fieldcam.ui.views.notices import Notice
from fieldcam.workflows.syncing import Drive, SyncResult, format_sync_result, iter_remote_problems

FAILED_LABEL = "Sync failed: press S"
QUESTION_LABEL = "Sync question: press S"
MAX_LISTED_CHANGES = 3
"""More would not fit the dialog in a small terminal."""


def format_count_label(unsynced: Unsynced) -> str:
    """Return the top bar's count of what is left to sync, or "" if nothing is."""
    return f"{unsynced.label} to sync" if unsynced.label else ""


def format_result_label(result: SyncResult, unsynced: Unsynced) -> str:
    """Return what the top bar says after a sync, until the user has read its result."""
    remote = result.remote
    if build_report(result).bad:
        return "Sync problem: press S"
    if remote.shares_disk and not result.is_confirmed:
        return "Synced to this disk"
    label = "Safe to unplug" if remote.place and not remote.shares_disk else "Synced"
    if changes := result.corrections.changes:
        return f"{label}, {format_count(len(changes), 'change')}: press S"
    left = unsynced.photos or unsynced.records
    return f"{label}, {left:,} to sync" if left else label


def build_report(result: SyncResult) -> Notice:
    """Return a sync's result. Unknown offices are left out, because the app asks about them."""
    remote = replace(result.remote, unknown_offices=())
    lines = format_sync_result(replace(result, remote=remote), MAX_LISTED_CHANGES)
    has_problem = any((*result.corrections.problems, *iter_remote_problems(remote)))
    return Notice("\n".join(lines), bad=has_problem)


def format_remote_question(drives: Sequence[Drive], has_remotes: bool) -> str:
    """Ask where to sync to, after a line on each drive that cannot be used."""
    lines = [f"The drive {drive.name} {drive.problem}" for drive in drives if drive.problem]
    if drives or has_remotes:
        lines.append("Where do you want to copy the photos and records?")
    else:
        lines.append("No drive is plugged in. Plug one in and sync again, or choose a folder.")
    return "\n".join(lines)


def format_new_drive_question(drive: Drive) -> str:
    """Ask whether to use a drive for the first time."""
    return (
        f"This computer has never synced to the drive {drive.name}. Copy all photos and records"
        " to it?"
    )
