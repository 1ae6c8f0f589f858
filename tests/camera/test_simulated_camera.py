"""The simulated camera follows the operator's position and supports fault injection."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import partial
from threading import Event, Timer

import pytest
from support.walks.stored import raw_pair

from fieldcam.camera import virtual
from fieldcam.camera.simulated import OrchardDay, OrchardProcess, SimulatedVisit, plan_block
from fieldcam.camera.virtual import (
    CONNECTION_FAULTS,
    CameraFault,
    CaptureRequest,
    Prepared,
    VirtualCamera,
)
from fieldcam.errors import CameraUnpluggedError, CaptureTimeoutError, ImageReadError
from fieldcam.simulator import BlockPlan, FaultKind
from fieldcam.tui.demo import build_camera_commands, iter_gps_notices
from fieldcam.types import Calibration

PATIENCE_S = 60.0


@dataclass
class GatedImageSource:
    """An image source that responds immediately or blocks until released."""

    may: Event = field(default_factory=Event)
    begun: Event = field(default_factory=Event)
    asked: list[CaptureRequest] = field(default_factory=list)
    serials: tuple[str, str] = ("L", "R")
    calibration: Calibration | None = None
    tag_ids: tuple[int, ...] = (8, 9, 10)
    damaged: bool = False

    def make(self, request: CaptureRequest) -> Prepared:
        self.asked.append(request)
        self.begun.set()
        self.may.wait(2 * PATIENCE_S)  # Longer than any capture waits.
        if self.damaged:
            raise ImageReadError("left.png is damaged.", "Copy it again.")
        return Prepared(raw_pair(len(self.asked), (12, 18), simulated=True))


@pytest.fixture
def source() -> GatedImageSource:
    found = GatedImageSource()
    found.may.set()
    return found


@pytest.fixture
def camera(source: GatedImageSource) -> Iterator[VirtualCamera]:
    with VirtualCamera(source) as opened:
        yield opened
        source.may.set()


def test_first_image_is_prefetched(source: GatedImageSource) -> None:
    camera = VirtualCamera(source)
    camera.aim(9)
    with camera:
        assert source.begun.wait(PATIENCE_S) and source.asked[0] == CaptureRequest(9, 0)
        camera.capture(PATIENCE_S)
    assert source.asked.count(CaptureRequest(9, 0)) == 1


def test_current_and_next_clusters_are_prefetched(
    source: GatedImageSource, camera: VirtualCamera
) -> None:
    camera.aim(9)
    assert camera.capture(PATIENCE_S).simulated
    camera.aim(10)
    camera.capture(PATIENCE_S)
    assert {CaptureRequest(9, 0), CaptureRequest(10, 0)} <= set(source.asked)
    assert CaptureRequest(9, 1) not in source.asked[: source.asked.index(CaptureRequest(10, 0))]


def test_repeated_cluster_gives_a_new_view(source: GatedImageSource, camera: VirtualCamera) -> None:
    for _ in range(2):
        camera.capture(PATIENCE_S)
    assert {CaptureRequest(8, 0), CaptureRequest(8, 1)} <= set(source.asked)


def test_views_continue_from_an_earlier_walk(source: GatedImageSource) -> None:
    with VirtualCamera(source, {8: 4}) as camera:
        camera.capture(PATIENCE_S)
        camera.aim(9)
        camera.capture(PATIENCE_S)
    assert {CaptureRequest(8, 4), CaptureRequest(9, 0)} <= set(source.asked)
    assert CaptureRequest(8, 0) not in source.asked


def test_rendering_timeout_is_reported(source: GatedImageSource, camera: VirtualCamera) -> None:
    camera.capture(PATIENCE_S)
    source.may.clear()
    camera.aim(10)
    with pytest.raises(CaptureTimeoutError) as caught:
        camera.capture(0.01)
    assert caught.value.hint


def test_slow_camera_misses_one_capture(
    camera: VirtualCamera, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(virtual, "SLOW_S", 0.01)
    camera.inject_fault(CameraFault.SLOW)
    with pytest.raises(CaptureTimeoutError):
        camera.capture(PATIENCE_S)
    assert camera.capture(PATIENCE_S).simulated


def test_unplugged_camera_is_unavailable_until_replugged(camera: VirtualCamera) -> None:
    camera.inject_fault(CameraFault.UNPLUGGED)
    for use in (camera.open, lambda: camera.capture(1), camera.check_connected):
        with pytest.raises(CameraUnpluggedError) as caught:
            use()
        assert caught.value.hint
    camera.close()
    camera.inject_fault(None)
    assert camera.open().capture(PATIENCE_S).simulated


def test_cable_can_be_pulled_during_a_capture(
    source: GatedImageSource, camera: VirtualCamera
) -> None:
    camera.capture(PATIENCE_S)
    source.may.clear()
    camera.aim(10)
    Timer(0.05, camera.inject_fault, [CameraFault.UNPLUGGED]).start()
    with pytest.raises(CameraUnpluggedError):
        camera.capture(PATIENCE_S)


@pytest.mark.parametrize("mishap", [each for each in CameraFault if each not in CONNECTION_FAULTS])
def test_fault_affects_one_capture(
    source: GatedImageSource, camera: VirtualCamera, mishap: CameraFault
) -> None:
    camera.capture(PATIENCE_S)
    camera.inject_fault(mishap)
    for _ in range(2):
        camera.capture(PATIENCE_S)
    spoiled = [wanted for wanted in source.asked if wanted.fault is not None]
    assert spoiled == [CaptureRequest(8, 1, mishap)]
    assert CaptureRequest(8, 2) in source.asked
    FaultKind(mishap.value)  # The simulator accepts this value.


def test_camera_has_no_live_view(camera: VirtualCamera) -> None:
    camera.capture(PATIENCE_S)
    assert camera.preview(1) is None


def test_rendering_failure_is_reported(source: GatedImageSource, camera: VirtualCamera) -> None:
    source.damaged = True
    camera.aim(10)
    with pytest.raises(ImageReadError):
        camera.capture(PATIENCE_S)


def test_shutter_button_can_be_pressed(camera: VirtualCamera) -> None:
    listener: list[str] = []
    camera.press()
    camera.watch_shutter(lambda: listener.append("pressed"))
    camera.press()
    assert listener == ["pressed"]


def test_each_fault_has_a_palette_command(camera: VirtualCamera) -> None:
    commands = {trick.name: trick for trick in build_camera_commands(lambda: camera, CameraFault)}
    assert len(commands) == len(CameraFault) + 2
    pressed: list[str] = []
    camera.watch_shutter(lambda: pressed.append("pressed"))
    for command in commands.values():
        assert command.name.startswith("Camera: ") and command.run().endswith(".")
    assert len({command.description for command in commands.values()}) == len(commands)
    assert pressed == ["pressed"]
    commands["Camera: unplug it"].run()
    with pytest.raises(CameraUnpluggedError):
        camera.check_connected()
    commands["Camera: plug it in"].run()
    assert camera.capture(PATIENCE_S).simulated


@pytest.mark.parametrize(("named", "expected"), [("", 0), ("none", 0), ("gpsd", 1)])
def test_unused_gps_setting_is_reported(named: str, expected: int) -> None:
    assert len([*iter_gps_notices({"FIELDCAM_GPS": named})]) == expected


def test_closed_camera_cannot_capture(camera: VirtualCamera) -> None:
    camera.close()
    camera.close()
    with pytest.raises(CameraUnpluggedError):
        camera.capture(1)


@pytest.mark.integration
def test_orchard_process_plans_the_same_block_and_can_be_stopped() -> None:
    orchard = OrchardProcess(partial(plan_block, 1, 2))
    tags = tuple(cluster.tag_id for cluster in BlockPlan.plan(seed=1, clusters=2).clusters)
    assert orchard.row.tag_ids == OrchardDay(orchard, 2).tag_ids == tags
    orchard.close()
    with pytest.raises(CameraUnpluggedError):
        orchard.render(SimulatedVisit(0, 0))


def test_simulated_day_passes_on_the_fault() -> None:
    asked: list[SimulatedVisit] = []

    class Asked:
        row = type("Row", (), {"tag_ids": (8, 9), "calibration": None})

        def render(self, visit: SimulatedVisit) -> Prepared:
            asked.append(visit)
            return Prepared(raw_pair(1))

    day = OrchardDay(Asked(), 2)  # type: ignore[arg-type]
    day.make(CaptureRequest(9, 1, CameraFault.DARK))
    day.make(CaptureRequest(8, 0))
    assert asked == [SimulatedVisit(1, 2, 1, "dark"), SimulatedVisit(0, 2, 0)]
