"""`fieldcam camera probe`: a diagnostic report on USB cameras, as text, JSON or a zip."""

from __future__ import annotations

import argparse
from pathlib import Path

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json
from fieldcam.cli.camera.devices import add_serial, choose_cameras
from fieldcam.cli.camera.report import Findings, findings_to_dict, format_findings
from fieldcam.cli.console import emit_either, narrate


def register(actions: Subparsers[Parser]) -> None:
    """Register the `camera probe` command."""
    summary = "report all details of attached USB cameras, including unknown models"
    parser = add_command(actions, "probe", summary, _run_probe)
    add_serial(parser)
    parser.add_argument(
        "--out",
        type=Path,
        metavar="ZIP",
        help="write a bundle for a driver developer; it contains serial numbers",
    )
    add_json(parser)


def _run_probe(arguments: argparse.Namespace) -> None:
    """Run `fieldcam camera probe`: print diagnostics, and write them to any `--out` zip."""
    from fieldcam._util.atomic import check_new_target, write_target

    if arguments.out is not None:
        check_new_target(arguments.out, ".zip", "the bundle is a zip archive")
    findings = _probe_all(arguments.serial)
    emit_either(arguments.json, findings_to_dict(findings), format_findings(findings))
    if arguments.out is not None:
        from fieldcam.cli.camera.report import build_bundle

        write_target(arguments.out, build_bundle(findings))
        narrate(f"Wrote {arguments.out}. Its README.txt explains what to send with it.")


def _probe_all(serial: str | None) -> Findings:
    """Query the cameras with this serial number, or all for None, and survey the USB bus."""
    from fieldcam.camera.usb3vision.devices import get_cache_folder
    from fieldcam.camera.usb3vision.probe import CameraReport, probe_camera, survey_bus
    from fieldcam.camera.uvc.devices import list_devices

    uvc = tuple(each for each in list_devices() if serial is None or each.is_named(serial))
    reports: list[CameraReport] = []
    for camera in () if serial and uvc else choose_cameras(serial):
        narrate(f"Querying the camera on USB port {camera.port}.")
        reports.append(probe_camera(camera, get_cache_folder()))
    return Findings(survey_bus(), tuple(reports), uvc)
