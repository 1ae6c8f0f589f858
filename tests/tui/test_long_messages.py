"""Messages longer than one line are shown in full, with all key labels below them."""

import errno
from dataclasses import replace

import pytest
import usb.core
from support.factories.states import AIM, ROUTE
from support.screens import SMALL, AppDriver, at_both_sizes, drive

from fieldcam.camera.usb3vision.pyusb_transport import to_device_error
from fieldcam.session.calibration import UNCALIBRATED_MESSAGE
from fieldcam.tui.text.notices import to_notice
from fieldcam.tui.text.walk import format_progress
from fieldcam.types import ClusterState
from fieldcam.types.events import CameraFailed, CameraReady, LiveEvent
from fieldcam.types.state import AnalysisState, AnalysisStatus, CameraState, WalkState

pytestmark = pytest.mark.integration

FORBIDDEN = to_device_error(usb.core.USBError("denied", errno=errno.EACCES))
"""The longest camera message, which includes the udev rule that the operator must copy."""
EVENTS: list[LiveEvent] = [
    CameraFailed(FORBIDDEN),
    CameraReady(
        "The camera did not send an image in time.",
        (
            "Using SN-40512345 as the left camera and SN-40512346 as the right, because"
            " camera.toml names neither.",
            "The camera has no feature LineSource. (SN-40512345)",
            "SN-40512346 is on a USB 2 port or cable, so each photo takes longer.",
            UNCALIBRATED_MESSAGE,
        ),
    ),
]
SCREENS = ("escape", "a", "v", "t", "b", "g", "i")
LOST = replace(AIM, camera=CameraState.LOST, camera_error=str(FORBIDDEN))
LEFT_OUT = replace(
    AIM,
    route=replace(
        ROUTE, stops=tuple(replace(stop, state=ClusterState.SKIPPED) for stop in ROUTE.stops)
    ),
    waiting=12,
    failed=13,
    seconds_per_cluster=25.0,
    analysis=AnalysisStatus(AnalysisState.STOPPED),
)
STATES: list[tuple[WalkState, str]] = [
    (LOST, str(FORBIDDEN)),
    (LEFT_OUT, format_progress(LEFT_OUT)),
]


def test_every_screen_shows_events_in_full() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        for key in SCREENS:
            await driven.press("escape", key)
            keys = footer(driven)
            for event in EVENTS:
                await driven.send(event)
                notice = to_notice(event)
                assert notice is not None and normalize_spaces(notice.text) in normalize_spaces(
                    driven.text
                )
                assert footer(driven) == keys

    drive(SMALL, script)


@at_both_sizes
@pytest.mark.parametrize(("state", "sentence"), STATES, ids=["lost", "progress"])
def test_state_message_is_shown_in_full(
    size: tuple[int, int], state: WalkState, sentence: str
) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        keys = footer(driven)
        await driven.send(state)
        assert normalize_spaces(sentence) in normalize_spaces(driven.text)
        assert footer(driven) == keys

    drive(size, script)


def footer(driven: AppDriver) -> str:
    return driven.text.splitlines()[-1]


def normalize_spaces(text: str) -> str:
    """Normalize whitespace, so that line breaks do not matter."""
    return " ".join(text.split())


def test_long_block_name_does_not_hide_the_date() -> None:
    named = replace(AIM, block="Row 5, 3 clusters, walked without a screen", simulated=True)

    async def script(driven: AppDriver) -> None:
        await driven.send(named)
        for key in SCREENS:
            await driven.press("escape", key)
            bar = driven.text.splitlines()[0]
            assert f"{AIM.day:%d %b %Y}" in bar and bar.endswith("free")

    drive(SMALL, script)
