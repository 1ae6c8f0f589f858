"""The line that lets a key run rsync within one folder, and nothing else."""

import re
import shlex
from pathlib import Path

from fieldcam.errors import InputError
from fieldcam.foreign.bounds import PUBLIC_KEY
from fieldcam.foreign.files import read_untrusted

RRSYNC = "/usr/bin/rrsync"
"""Ships with rsync on Debian and Ubuntu, and rejects any path outside its folder."""
_RRSYNC_OPTIONS = ("-munge", "-no-del", "-no-overwrite", "-no-lock")
"""Disable links, forbid deleting and overwriting, and allow concurrent laptops."""
_KEY = re.compile(
    r"(?P<kind>(?:ssh|sk-ssh|ecdsa|sk-ecdsa)-[\w@.-]+) (?P<key>[A-Za-z0-9+/]{40,}={0,2})"
    r"(?: (?P<comment>[^\n]*))?\n?",
    re.ASCII,
)


def build_authorized_line(key: Path, inbox: Path) -> str:
    """Build the authorized_keys line that restricts a public key to rsync in the inbox.

    Raises:
        InputError: If the file is not one public key, or the inbox path cannot be quoted.
    """
    text = read_untrusted(key, PUBLIC_KEY).decode(errors="replace")
    if "PRIVATE KEY" in text:
        raise InputError(
            f"{key} is a private key, which must stay on its laptop.", f"Use {key}.pub instead."
        )
    found = _KEY.fullmatch(text)
    if found is None:
        raise InputError(
            f"{key} is not an SSH public key.", "Create one with `ssh-keygen -t ed25519`."
        )
    folder = str(inbox.absolute())
    if '"' in folder or "\\" in folder or not folder.isprintable():
        raise InputError(
            f"The path {inbox} cannot be used in authorized_keys.",
            "Choose one without quotes, backslashes or control characters.",
        )
    command = shlex.join([RRSYNC, *_RRSYNC_OPTIONS, folder])
    comment = "".join(c for c in found["comment"] or "" if c.isprintable())
    return f'restrict,command="{command}" {found["kind"]} {found["key"]} {comment}'.rstrip()
