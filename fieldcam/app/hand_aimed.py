"""The app with a camera without hardware, which follows the walker and misbehaves on command."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial

from fieldcam.app.rendered import BESIDE_RENDERING, RENDER_DEADLINE_S
from fieldcam.app.rig import Rig
from fieldcam.camera.aimed import AimedCamera, Mishap
from fieldcam.positioning.finding import VARIABLE
from fieldcam.session.calibrating import keep_known
from fieldcam.session.live import LiveWalk
from fieldcam.store.store import Store
from fieldcam.tui.trick import Trick
from fieldcam.values import EntryId
from fieldcam.values.events import Changed, Listener, LiveEvent
from fieldcam.values.state import WalkState
from fieldcam.values.status import Setup

TRICKS = {
    Mishap.UNPLUGGED: ("unplug it", "The camera is unplugged.", "Stays off until plugged in"),
    Mishap.SLOW: ("time out", "The next photo will time out.", "Misses the next photo"),
    Mishap.DARK: ("no flash", "The next photo will be dark.", "The next photo is too dark"),
    Mishap.BLURRED: ("shake it", "The next photo will be blurred.", "The next photo is blurred"),
    Mishap.MISPAIRED: (
        "desynchronize",
        "The next photo's images will be out of sync.",
        "Left and right are out of sync",
    ),
    Mishap.SWAPPED_EYES: (
        "swap left and right",
        "The next photo's images will be swapped.",
        "Left and right are swapped",
    ),
}
"""The name, confirmation message and description of each simulated fault."""


def unused_receiver(environ: Mapping[str, str]) -> Iterator[str]:
    """Yield a notice if a GPS receiver is configured, because it is ignored here."""
    if environ.get(VARIABLE, "").strip().lower() not in ("", "none"):
        yield (
            f"{VARIABLE} is ignored because these photos are not taken at the receiver's position."
        )


def start_walk(
    store: Store,
    visit: EntryId,
    camera: AimedCamera,
    setup: Setup,
    listener: Listener,
) -> LiveWalk:
    """Start a walk in which the virtual camera is aimed at the current cluster."""

    def aim_and_tell(event: LiveEvent) -> None:
        if isinstance(event, Changed):
            camera.aim(_stands_before(event.state, camera.tag_ids))
        listener(event)

    calibration = keep_known(store, setup.camera)
    rig = Rig(camera.open, setup, BESIDE_RENDERING, RENDER_DEADLINE_S, calibration)
    return rig.walk(store, visit, aim_and_tell)


def _stands_before(state: WalkState, tag_ids: Sequence[int]) -> int | None:
    """Return the tag to aim at. Without tags, the clusters are visited in order."""
    if not state.route.without_tags:
        return state.tag_id
    behind = len(state.route.stops) - (state.tag_id is not None)
    return tag_ids[behind % len(tag_ids)]


def tricks(camera: AimedCamera, mishaps: Iterable[Mishap]) -> tuple[Trick, ...]:
    """Return the command palette entries that control the virtual camera."""
    press = "Takes a photo, like the button on the camera"
    return (
        *(_trick(camera, mishap) for mishap in mishaps),
        Trick("Camera: plug it in", "Reconnects in a moment", partial(_plug_in, camera)),
        Trick("Camera: press its shutter", press, partial(_press, camera)),
    )


def _trick(camera: AimedCamera, mishap: Mishap) -> Trick:
    name, _, comes = TRICKS[mishap]
    return Trick(f"Camera: {name}", comes, partial(_misbehave, camera, mishap))


def _misbehave(camera: AimedCamera, mishap: Mishap) -> str:
    camera.misbehave(mishap)
    return TRICKS[mishap][1]


def _plug_in(camera: AimedCamera) -> str:
    camera.misbehave(None)
    return "The camera is plugged in and will reconnect in a moment."


def _press(camera: AimedCamera) -> str:
    camera.press()
    return "The camera's shutter button was pressed."
