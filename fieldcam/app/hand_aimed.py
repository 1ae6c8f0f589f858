"""The app with a camera without hardware, which follows the walker and misbehaves on command."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial

from fieldcam.app.rendered import RENDER_DEADLINE_S, SIMULATION_LIMITS
from fieldcam.app.rig import WalkConfig
from fieldcam.camera.aimed import CameraFault, VirtualCamera
from fieldcam.positioning.finding import GPS_VARIABLE
from fieldcam.session.calibrating import store_fixed_calibration
from fieldcam.session.live import LiveWalk
from fieldcam.store.store import Store
from fieldcam.tui.trick import ExtraCommand
from fieldcam.values import EntryId
from fieldcam.values.events import Changed, Listener, LiveEvent
from fieldcam.values.state import WalkState
from fieldcam.values.status import WorkerConfig

FAULT_TEXTS = {
    CameraFault.UNPLUGGED: ("unplug it", "The camera is unplugged.", "Stays off until plugged in"),
    CameraFault.SLOW: ("time out", "The next photo will time out.", "Misses the next photo"),
    CameraFault.DARK: ("no flash", "The next photo will be dark.", "The next photo is too dark"),
    CameraFault.BLURRED: (
        "shake it",
        "The next photo will be blurred.",
        "The next photo is blurred",
    ),
    CameraFault.MISPAIRED: (
        "desynchronize",
        "The next photo's images will be out of sync.",
        "Left and right are out of sync",
    ),
    CameraFault.SWAPPED_CAMERAS: (
        "swap left and right",
        "The next photo's images will be swapped.",
        "Left and right are swapped",
    ),
}
"""The name, confirmation message and description of each simulated fault."""


def iter_gps_notices(environ: Mapping[str, str]) -> Iterator[str]:
    """Yield a notice if a GPS receiver is configured, because it is ignored here."""
    if environ.get(GPS_VARIABLE, "").strip().lower() not in ("", "none"):
        yield (
            f"{GPS_VARIABLE} is ignored because these photos are not taken at the receiver's"
            " position."
        )


def start_virtual_walk(
    store: Store,
    visit: EntryId,
    camera: VirtualCamera,
    setup: WorkerConfig,
    listener: Listener,
) -> LiveWalk:
    """Start a walk in which the virtual camera is aimed at the current cluster."""

    def aim_and_notify(event: LiveEvent) -> None:
        if isinstance(event, Changed):
            camera.aim(_choose_aimed_tag(event.state, camera.tag_ids))
        listener(event)

    calibration = store_fixed_calibration(store, setup.camera)
    rig = WalkConfig(camera.open, setup, SIMULATION_LIMITS, RENDER_DEADLINE_S, calibration)
    return rig.start_walk(store, visit, aim_and_notify)


def _choose_aimed_tag(state: WalkState, tag_ids: Sequence[int]) -> int | None:
    """Return the tag to aim at. Without tags, the clusters are visited in order."""
    if not state.route.without_tags:
        return state.tag_id
    behind = len(state.route.stops) - (state.tag_id is not None)
    return tag_ids[behind % len(tag_ids)]


def build_camera_commands(
    camera: VirtualCamera, mishaps: Iterable[CameraFault]
) -> tuple[ExtraCommand, ...]:
    """Return the command palette entries that control the virtual camera."""
    press = "Takes a photo, like the button on the camera"
    return (
        *(_build_fault_command(camera, mishap) for mishap in mishaps),
        ExtraCommand("Camera: plug it in", "Reconnects in a moment", partial(_plug_in, camera)),
        ExtraCommand("Camera: press its shutter", press, partial(_press, camera)),
    )


def _build_fault_command(camera: VirtualCamera, mishap: CameraFault) -> ExtraCommand:
    name, _, description = FAULT_TEXTS[mishap]
    return ExtraCommand(f"Camera: {name}", description, partial(_inject_fault, camera, mishap))


def _inject_fault(camera: VirtualCamera, mishap: CameraFault) -> str:
    camera.inject_fault(mishap)
    return FAULT_TEXTS[mishap][1]


def _plug_in(camera: VirtualCamera) -> str:
    camera.inject_fault(None)
    return "The camera is plugged in and will reconnect in a moment."


def _press(camera: VirtualCamera) -> str:
    camera.press()
    return "The camera's shutter button was pressed."
