"""`fieldcam camera probe`: a diagnostic report on USB cameras, as text, JSON or a zip."""

from __future__ import annotations

from pathlib import Path

from fieldcam._util.command_line import Json
from fieldcam.ui.cli.camera.devices import Serial, choose_cameras
from fieldcam.ui.cli.camera.report import Findings, findings_to_dict, format_findings
from fieldcam.ui.cli.console import emit_either, narrate


def probe(*, serial: Serial = None, out: Path | None = None, as_json: Json = False) -> None:
    """Report all details of attached USB cameras, including unknown models.

    Args:
        out: Write a zip bundle for a driver developer; it contains serial numbers.
    """
    from fieldcam._util.atomic import check_new_target, write_target

    if out is not None:
        check_new_target(out, ".zip", "the bundle is a zip archive")
    findings = _probe_all(serial)
    emit_either(as_json, findings_to_dict(findings), format_findings(findings))
    if out is not None:
        from fieldcam.ui.cli.camera.report import build_bundle

        write_target(out, build_bundle(findings))
        narrate(f"Wrote {out}. Its README.txt explains what to send with it.")


def _probe_all(serial: str | None) -> Findings:
    """Query the cameras with this serial number, or all for None, and survey the USB bus."""
    from fieldcam.camera.usb3vision.devices import get_cache_folder
    from fieldcam.camera.usb3vision.probe import CameraReport, probe_camera, survey_bus
    from fieldcam.camera.uvc.devices import list_devices

    uvc = tuple(device for device in list_devices() if serial is None or device.is_named(serial))
    reports: list[CameraReport] = []
    if not (serial and uvc):
        for camera in choose_cameras(serial):
            narrate(f"Querying the camera on USB port {camera.port}.")
            reports.append(probe_camera(camera, get_cache_folder()))
    return Findings(survey_bus(), tuple(reports), uvc)
