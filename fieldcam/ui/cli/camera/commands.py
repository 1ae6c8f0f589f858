"""The `fieldcam camera` group, with its `list` and `rule` commands."""

from fieldcam._util.command_line import Json, create_group
from fieldcam._util.paths import find_bundled_folder
from fieldcam.ui.cli.camera import features, grab, probe
from fieldcam.ui.cli.camera.devices import camera_to_dict, format_camera, format_uvc, uvc_to_dict
from fieldcam.ui.cli.console import emit, emit_either, narrate

RULE = find_bundled_folder("systemd") / "60-fieldcam-camera.rules"
NO_CAMERA = "No stereo camera is attached."


app = create_group("camera", "Inspect and test cameras.")
app.command(probe.probe)
app.command(grab.grab)
app.command(features.list_features, name="features")


@app.command(name="list")
def list_attached(*, as_json: Json = False) -> None:
    """List the attached stereo cameras."""
    from fieldcam.camera.usb3vision.devices import list_cameras
    from fieldcam.camera.uvc.devices import find_missing_link, list_devices

    cameras = list_cameras()
    uvc = [device for device in list_devices() if device.is_stereo or device.error is not None]
    entries = [*map(camera_to_dict, cameras), *map(uvc_to_dict, uvc)]
    texts = ["\n".join(lines) for lines in (*map(format_camera, cameras), *map(format_uvc, uvc))]
    emit_either(as_json, {"cameras": entries}, ["\n\n".join(texts) or NO_CAMERA])
    if (missing_link := find_missing_link()) is not None:
        narrate(str(missing_link))
    elif not entries:
        narrate("Run `fieldcam camera probe` to see other USB devices that may be cameras.")


@app.command(name="rule")
def print_rule() -> None:
    """Print the udev rule that grants access to the camera."""
    emit(RULE.read_text(encoding="utf-8").rstrip())
