"""The `fieldcam camera` group, with its `list` and `rule` commands."""

from __future__ import annotations

import argparse

from fieldcam._util.paths import find_bundled_folder
from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_group, add_json
from fieldcam.cli.camera import features, grab, probe
from fieldcam.cli.camera.devices import camera_to_dict, format_camera, format_uvc, uvc_to_dict
from fieldcam.cli.console import emit, emit_either, narrate

GROUPS = (probe, grab, features)
RULE = find_bundled_folder("systemd") / "60-fieldcam-camera.rules"
NO_CAMERA = "No stereo camera is attached."


def register(commands: Subparsers[Parser]) -> None:
    """Register the `camera` commands."""
    actions = add_group(commands, "camera", "inspect and test cameras")
    add_json(add_command(actions, "list", "list the attached stereo cameras", _run_list))
    add_command(actions, "rule", "print the udev rule that grants access to the camera", _run_rule)
    for group in GROUPS:
        group.register(actions)


def _run_list(arguments: argparse.Namespace) -> None:
    from fieldcam.camera.usb3vision.devices import list_cameras
    from fieldcam.camera.uvc.devices import list_devices

    cameras = list_cameras()
    uvc = [each for each in list_devices() if each.is_stereo or each.error is not None]
    entries = [*map(camera_to_dict, cameras), *map(uvc_to_dict, uvc)]
    texts = ["\n".join(lines) for lines in (*map(format_camera, cameras), *map(format_uvc, uvc))]
    emit_either(arguments.json, {"cameras": entries}, ["\n\n".join(texts) or NO_CAMERA])
    if not entries:
        narrate("Run `fieldcam camera probe` to see other USB devices that may be cameras.")


def _run_rule(arguments: argparse.Namespace) -> None:
    emit(RULE.read_text(encoding="utf-8").rstrip())
