"""`fieldcam camera probe`: a diagnostic report on USB cameras, as text, JSON or a zip."""

from contextlib import suppress
from functools import partial
from pathlib import Path

from fieldcam._util.command_line import Json, Switch
from fieldcam.errors import InputError
from fieldcam.ui.cli.camera.devices import Serial, choose_cameras
from fieldcam.ui.cli.camera.report import Findings, findings_to_dict, format_findings
from fieldcam.ui.cli.console import emit_either, narrate
from fieldcam.ui.cli.options import DataFolder


def probe(
    *,
    serial: Serial = None,
    out: Path | None = None,
    image: Switch = False,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Try the camera, and report the modes, registers and features of attached ones.

    Args:
        out: Write a zip bundle for a driver developer; it contains serial numbers.
        image: Add the test photo and a refused frame to the bundle.
    """
    from fieldcam._util.atomic import check_new_target, write_target
    from fieldcam.storage.store.folder import find_data_path

    if out is not None:
        check_new_target(out, ".zip", "the bundle is a zip archive")
    elif image:
        raise InputError("--image needs a bundle.", "Add --out probe.zip.")
    data = find_data_path(data)
    findings = _probe_all(serial, data)
    emit_either(as_json, findings_to_dict(findings), format_findings(findings))
    if out is not None:
        from fieldcam.ui.cli.camera.report import build_bundle

        write_target(out, build_bundle(findings, _read_own_files(data), image))
        narrate(f"Wrote {out}. Its README.txt explains where to send it.")


def _read_own_files(data: Path | None) -> dict[str, bytes]:
    """Return the camera's settings and its log of earlier walks, by their names in the bundle."""
    from fieldcam._util.limits import BUNDLED_FILE, read_untrusted
    from fieldcam.camera import log
    from fieldcam.camera.rig.settings import settings_paths

    paths = [(path.name, path) for path in settings_paths(data)]
    if data is not None:
        paths.append(("walks.log", data / "logs" / log.FILE_NAME))
    files: dict[str, bytes] = {}
    for name, path in paths:
        with suppress(InputError):
            files.setdefault(name, read_untrusted(path, BUNDLED_FILE))
    return files


def _probe_all(serial: str | None, data: Path | None) -> Findings:
    """Query the cameras with this serial number, or all for None, and try one."""
    from fieldcam.camera.discovery import CameraFinder
    from fieldcam.camera.usb3vision.devices import get_cache_folder
    from fieldcam.camera.usb3vision.probe import CameraReport, probe_camera
    from fieldcam.camera.uvc.devices import list_devices
    from fieldcam.workflows.camera_check import check_camera

    uvc = tuple(device for device in list_devices() if serial is None or device.is_named(serial))
    reports: list[CameraReport] = []
    if not (serial and uvc):
        for camera in choose_cameras(serial):
            narrate(f"Querying the camera on USB port {camera.port}.")
            reports.append(probe_camera(camera, get_cache_folder()))
    finder = CameraFinder(data)
    open_camera = finder.open
    if serial is not None:
        open_camera = partial(finder.open_uvc, uvc[0]) if uvc else finder.open_rig
    narrate("Trying the camera. Any flash fires once.")
    return Findings(tuple(reports), uvc, check_camera(data, open_camera))
