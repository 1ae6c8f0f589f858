"""What the app begins with on a data folder: mending it, the offer of a demo, or the walk."""

from collections.abc import Callable
from pathlib import Path

from fieldcam.app.field import run_field_app
from fieldcam.camera.finding import check_camera_present
from fieldcam.errors import (
    CorruptDatabaseError,
    DeviceError,
    MissingImagesError,
    MissingRowsError,
    StorageError,
)
from fieldcam.models import Models
from fieldcam.store.folder import find_database
from fieldcam.store.recovery.lost_rows import check_images, check_rows
from fieldcam.store.recovery.mending import recover
from fieldcam.store.recovery.words import format_recovery
from fieldcam.tui.questions.offer import (
    StartChoice,
    confirm_missing_images,
    confirm_recovery,
    offer_demo,
)


def launch_app(
    path: Path, networks: Callable[[], tuple[Models | None, list[str]]], demo: Callable[[], None]
) -> None:
    """Run the app, or the demo if there is no camera and the operator chooses it.

    `networks` returns the verified models, or None with error messages. A database error is raised
    if the operator declines recovery.
    """
    lines: list[str] = []
    try:
        check_rows(path)
    except (MissingRowsError, CorruptDatabaseError) as error:
        lines = _offer_recovery(path, error)
    try:
        check_images(path)
    except MissingImagesError as error:
        if not confirm_missing_images(error):
            raise
    no_camera = "" if find_database(path).exists() else _get_camera_error(path)
    if no_camera:
        choice = offer_demo(no_camera)
        if choice is None:
            return
        if choice is StartChoice.DEMO:
            demo()
            return
    models, problems = networks()
    try:
        run_field_app(path, models, [*problems, *lines])
    except CorruptDatabaseError as error:
        run_field_app(path, models, [*problems, *_offer_recovery(path, error)])


def _offer_recovery(path: Path, error: StorageError) -> list[str]:
    """Offer recovery and return its messages, raising `error` if the operator declines."""
    if not confirm_recovery(error):
        raise error
    return list(format_recovery(recover(path)))


def _get_camera_error(data: Path) -> str:
    """Return the reason why no camera is available, or an empty string if one is."""
    try:
        check_camera_present(data)
    except DeviceError as error:
        return str(error)
    return ""
