"""The user's folders according to the XDG Base Directory Specification."""

import os
from enum import Enum
from pathlib import Path

from fieldcam.errors import InputError


class UserFolder(Enum):
    """An XDG folder: its environment variable and its default under the home directory."""

    CACHE = "XDG_CACHE_HOME", ".cache"
    CONFIG = "XDG_CONFIG_HOME", ".config"
    DATA = "XDG_DATA_HOME", ".local/share"
    STATE = "XDG_STATE_HOME", ".local/state"


def get_user_folder(which: UserFolder) -> Path | None:
    """Return an XDG folder, or None if there is no home directory, as for a service user."""
    variable, default = which.value
    named = Path(os.environ.get(variable, ""))
    if named.is_absolute():
        return named
    try:
        home = Path.home()
    except RuntimeError:
        return None
    return home / default if home.is_absolute() else None


def get_temp_folder() -> Path:
    """Return the temporary folder without `tempfile`'s write test, which fails on a full disk."""
    return Path(os.environ.get("TMPDIR") or "/tmp")


def expand_user(path: Path) -> Path:
    """Expand `~` and `~name`, raising InputError if the home directory is unknown."""
    try:
        return path.expanduser()
    except RuntimeError as error:
        raise InputError(
            f"Cannot find the home directory for {path.parts[0]}.", "Use the full path."
        ) from error
