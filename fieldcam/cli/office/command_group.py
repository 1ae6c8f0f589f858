"""`fieldcam office`: commands for the machine that collects the laptops' data."""

from __future__ import annotations

from fieldcam.cli.arguments import Parser, Subparsers, add_group
from fieldcam.cli.office import authorizing, ingesting, mirroring

GROUPS = (ingesting, authorizing, mirroring)


def register(commands: Subparsers[Parser]) -> None:
    """Register the `office` commands."""
    actions = add_group(commands, "office", "collect the data that several laptops sync")
    for group in GROUPS:
        group.register(actions)
