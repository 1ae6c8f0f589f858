"""The user's standard folders, and the folders that come with fieldcam."""

import os
from enum import Enum
from pathlib import Path

from fieldcam.errors import InputError, StorageError


class UserFolder(Enum):
    """A base folder. The value is the name of its `PlatformDirs` property."""

    CACHE = "user_cache_path"
    CONFIG = "user_config_path"
    DATA = "user_data_path"
    DOCUMENTS = "user_documents_path"
    STATE = "user_state_path"


ACCESS_HINT = "Check the drive, and the permissions of the folders in this path."
_SANDBOXES = ("snap", ".snap/data", ".var/app")
"""The folders in the home directory in which each snap or Flatpak has a home of its own."""
_XDG_DEFAULTS = {
    UserFolder.CACHE: ".cache",
    UserFolder.CONFIG: ".config",
    UserFolder.DATA: ".local/share",
    UserFolder.STATE: ".local/state",
}


def get_user_folder(which: UserFolder) -> Path | None:
    """Return a base folder, or None if there is no home directory, as for a service user.

    The terminal of a sandboxed editor inherits that editor's private folders. They are ignored,
    because another terminal would not find the data there, and an update may delete it.
    """
    # Imported here so that `--help` and shell completion don't wait for it.
    from platformdirs import PlatformDirs

    try:
        folder: Path = getattr(PlatformDirs(), which.value)
    except RuntimeError:
        return None
    home = Path(os.environ.get("HOME", "/"))
    real = Path(os.path.realpath(folder))
    sandboxes = (os.path.realpath(home / name) for name in _SANDBOXES)
    if which in _XDG_DEFAULTS and any(real.is_relative_to(sandbox) for sandbox in sandboxes):
        return home / _XDG_DEFAULTS[which]
    return folder


def get_documents_folder() -> Path:
    """Return the user's Documents folder, or the home folder if there is none."""
    folder = get_user_folder(UserFolder.DOCUMENTS)
    return folder if folder is not None and folder.is_dir() else Path.home()


def get_temp_folder() -> Path:
    """Return the temporary folder without `tempfile`'s write test, which fails on a full disk."""
    return Path(os.environ.get("TMPDIR") or os.environ.get("TEMP") or "/tmp")


def find_bundled_folder(name: str) -> Path:
    """Return a folder that is inside the package in a wheel, and next to it in a checkout."""
    package = Path(__file__).parents[1]
    return package / name if (package / name).is_dir() else package.parent / name


def is_present(path: Path) -> bool:
    """Return whether a file exists, where its absence would select another file or a default.

    Raises:
        StorageError: If that is unknown. `Path.exists` would then return False.
    """
    try:
        path.stat()
    except FileNotFoundError, NotADirectoryError:
        return False
    except OSError as error:
        raise StorageError(f"Cannot read {path}: {error.strerror}.", ACCESS_HINT) from error
    return True


def find_existing_ancestor(path: Path) -> Path:
    """Return a path if it exists, or else its nearest ancestor that does.

    Raises:
        OSError: If the path cannot be looked up, as with a loop of links or too long a name.
            `Path.exists` hides those errors.
    """
    try:
        path.stat()
    except FileNotFoundError, NotADirectoryError:
        if (parent := path.absolute().parent) == path:  # A drive may be missing on Windows.
            raise
        return find_existing_ancestor(parent)
    return path


def expand_user(path: Path) -> Path:
    """Expand `~` and `~name`, raising InputError if the home directory is unknown."""
    try:
        return path.expanduser()
    except RuntimeError as error:
        raise InputError(
            f"Cannot find the home directory for {path.parts[0]}.", "Use the full path."
        ) from error
