"""`fieldcam office authorize`: lets a laptop's key write into the inbox, and do nothing else."""

from __future__ import annotations

import argparse
from pathlib import Path

from fieldcam.cli.arguments import Parser, Subparsers, add_command
from fieldcam.cli.console import emit, narrate


def _register_authorize(actions: Subparsers[Parser]) -> None:
    """Register the `office authorize` command."""
    parser = add_command(
        actions, "authorize", "print the authorized_keys line that admits a laptop", _run_authorize
    )
    parser.add_argument(
        "key", type=Path, metavar="KEY", help="the laptop's public key, such as id_ed25519.pub"
    )
    parser.add_argument(
        "--inbox",
        type=Path,
        required=True,
        metavar="DIR",
        help="the only folder that it may access",
    )


def _run_authorize(arguments: argparse.Namespace) -> None:
    from fieldcam.sync.authorized_key import build_authorized_line

    emit(build_authorized_line(arguments.key, arguments.inbox))
    narrate("Append this line to ~/.ssh/authorized_keys in the account that the laptops use.")
