"""The `fieldcam camera` group, with its `list` and `rule` commands."""

from __future__ import annotations

import argparse
from pathlib import Path

import fieldcam
from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_group, add_json
from fieldcam.cli.camera import features, grab, probe
from fieldcam.cli.camera.devices import camera_to_dict, format_camera
from fieldcam.cli.console import emit, emit_either, narrate

GROUPS = (probe, grab, features)
RULE = Path(fieldcam.__file__).parent / "systemd/60-fieldcam-camera.rules"
NO_CAMERA = "No USB3 Vision camera is attached."


def register(commands: Subparsers[Parser]) -> None:
    """Register the `camera` commands."""
    actions = add_group(commands, "camera", "inspect and test cameras")
    add_json(add_command(actions, "list", "list the attached USB3 Vision cameras", _run_list))
    add_command(actions, "rule", "print the udev rule that grants access to the camera", _run_rule)
    for group in GROUPS:
        group.register(actions)


def _run_list(arguments: argparse.Namespace) -> None:
    """Run `fieldcam camera list`: print the attached USB3 Vision cameras."""
    from fieldcam.camera.usb3vision.devices import list_cameras

    cameras = list_cameras()
    text = "\n\n".join("\n".join(format_camera(camera)) for camera in cameras) or NO_CAMERA
    emit_either(arguments.json, {"cameras": [camera_to_dict(camera) for camera in cameras]}, [text])
    if not cameras:
        narrate("Run `fieldcam camera probe` to see other USB devices that may be cameras.")


def _run_rule(arguments: argparse.Namespace) -> None:
    """Print the udev rule that grants access to the camera."""
    emit(RULE.read_text(encoding="utf-8").rstrip())
