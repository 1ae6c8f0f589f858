"""What the app begins with on a data folder: mending it, the offer of a demo, or the walk."""

from collections.abc import Callable
from pathlib import Path

from fieldcam.app.field import walk_field
from fieldcam.camera.finding import look_for_camera
from fieldcam.errors import DeviceError, ImagesLost, RowsLost, StorageDamaged, StorageError
from fieldcam.models import Models
from fieldcam.store.folder import database_in
from fieldcam.store.recovery.lost_rows import check_images, check_rows
from fieldcam.store.recovery.mending import recover
from fieldcam.store.recovery.words import recovery_lines
from fieldcam.tui.questions.offer import Choice, may_go_on, may_recover, offered


def begin(
    path: Path, networks: Callable[[], tuple[Models | None, list[str]]], demo: Callable[[], None]
) -> None:
    """Run the app, or the demo if there is no camera and the operator chooses it.

    `networks` returns the verified models, or None with error messages. A database error is raised
    if the operator declines recovery.
    """
    lines: list[str] = []
    try:
        check_rows(path)
    except (RowsLost, StorageDamaged) as trouble:
        lines = _recovered(path, trouble)
    try:
        check_images(path)
    except ImagesLost as trouble:
        if not may_go_on(trouble):
            raise
    no_camera = "" if database_in(path).exists() else _no_camera(path)
    if no_camera:
        choice = offered(no_camera)
        if choice is None:
            return
        if choice is Choice.DEMO:
            demo()
            return
    models, problems = networks()
    try:
        walk_field(path, models, [*problems, *lines])
    except StorageDamaged as trouble:
        walk_field(path, models, [*problems, *_recovered(path, trouble)])


def _recovered(path: Path, trouble: StorageError) -> list[str]:
    """Offer recovery and return its messages, raising `error` if the operator declines."""
    if not may_recover(trouble):
        raise trouble
    return list(recovery_lines(recover(path)))


def _no_camera(data: Path) -> str:
    """Return the reason why no camera is available, or an empty string if one is."""
    try:
        look_for_camera(data)
    except DeviceError as error:
        return str(error)
    return ""
