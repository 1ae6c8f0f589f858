"""The theme that was chosen last on this machine."""

from contextlib import suppress
from pathlib import Path

from fieldcam.disk.durable import write_durably
from fieldcam.errors import StorageError
from fieldcam.user_folders import UserFolder, get_user_folder


def load_saved_theme() -> str | None:
    """Return the name of the last chosen theme without validating it, or None."""
    if (path := _get_theme_path()) is not None:
        with suppress(OSError, UnicodeDecodeError):
            return path.read_text(encoding="utf-8").strip()
    return None


def save_chosen_theme(name: str) -> None:
    """Save the chosen theme, ignoring write errors."""
    if (path := _get_theme_path()) is not None:
        with suppress(StorageError):
            write_durably(path, f"{name}\n".encode())


def _get_theme_path() -> Path | None:
    folder = get_user_folder(UserFolder.STATE)
    return None if folder is None else folder / "fieldcam" / "theme"
