"""Features are read and written through the library, and its faults stay in its own process."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from support.genicam import MemoryRegisters, enumeration, node_map, register
from support.processes import children

from fieldcam.camera.genapi.feature_file import load_feature_file
from fieldcam.camera.genapi.listing import list_current
from fieldcam.camera.genapi.node_map import NodeMap
from fieldcam.errors import (
    CameraUnpluggedError,
    CameraUnresponsiveError,
    FeatureAccessError,
    MissingFeatureError,
)

NODES = (
    register("R", 0),
    register("Flag", 4),
    enumeration("Mode", "R", "Off", "On"),
    '<Integer Name="Width"><pValue>R</pValue><Min>0</Min><Max>64</Max><Inc>4</Inc></Integer>',
    '<Integer Name="Extra"><pIsAvailable>Flag</pIsAvailable><Value>1</Value></Integer>',
    '<IntSwissKnife Name="Bit"><pVariable Name="X">R</pVariable><Formula>X &amp; 1</Formula>',
    '</IntSwissKnife><Boolean Name="Level"><pValue>Bit</pValue></Boolean>',
    '<Command Name="Go"><pValue>R</pValue><CommandValue>1</CommandValue></Command>',
)


def test_reads_follow_the_camera_even_through_a_formula() -> None:
    features = node_map(*NODES, registers=(registers := MemoryRegisters()))
    for level, mode in enumerate(("Off", "On")):
        registers.memory[0] = level
        assert [features.read(name) for name in ("Level", "Mode", "Width")] == [level, mode, level]


def test_invalid_requests_leave_the_registers_alone() -> None:
    features = node_map(*NODES, registers=(registers := MemoryRegisters()))
    for name, value in [("Width", 68), ("Width", float("nan")), ("Level", 1)]:
        with pytest.raises(FeatureAccessError, match=name):
            features.write(name, value)
    for name in ("Width", "Go", "Absent"):
        with pytest.raises(MissingFeatureError, match=name):
            features.write(name, "wide")
    assert not any(registers.memory)


def test_a_failed_register_access_is_not_cached() -> None:
    class Flaky(MemoryRegisters):
        def read(self, address: int, length: int) -> bytes:
            data = super().read(address, length)
            if len(self.reads) == 1:
                raise CameraUnpluggedError("The camera is gone.")
            return data

    features = node_map(*NODES, registers=Flaky())
    with pytest.raises(CameraUnpluggedError):
        features.is_available("Extra")
    assert not features.is_available("Extra")


def test_a_command_times_out_and_may_have_changed_any_feature() -> None:
    features = node_map(*NODES, registers=(registers := MemoryRegisters()))
    assert not features.is_available("Extra")
    registers.memory[4] = 1
    with pytest.raises(FeatureAccessError, match="did not finish"):
        features.run("Go", 0.0)
    assert features.is_available("Extra")


def test_a_crash_is_a_camera_error_and_leaves_no_process() -> None:
    before = set(children(os.getpid()))
    features = node_map(*NODES)
    (evaluator,) = set(children(os.getpid())) - before
    os.kill(evaluator, signal.SIGKILL)
    for _ in range(2):
        with pytest.raises(CameraUnresponsiveError):
            features.read("Width")
    assert evaluator not in children(os.getpid())


def test_a_node_map_outlives_the_thread_that_opened_it() -> None:
    with ThreadPoolExecutor() as pool:
        features = pool.submit(node_map, *NODES).result()
    assert features.read("Width") == 0


@pytest.mark.integration
def test_a_real_cameras_file_is_evaluated(real: Path) -> None:
    class Ones(MemoryRegisters):
        def read(self, address: int, length: int) -> bytes:
            return b"\xff" * length if length <= 8 else bytes(length)  # Longer ones hold text.

    document = load_feature_file((real / "genicam" / "PGR_BlackflyS_16S2M.xml").read_bytes())
    with closing(NodeMap(document, Ones())) as features:
        entries = {each["name"]: each for each in list_current(features)}
    assert (entries["SensorWidth"]["value"], entries["ExposureTime"]["unit"]) == (1440, "us")
    assert not [each for each in entries.values() if "problem" in each]


def test_a_huge_register_is_not_requested_from_the_camera() -> None:
    huge = register("Text", 0, tag="StringReg", Length=2**20, Endianess=None)
    with pytest.raises(FeatureAccessError, match="Text"):
        node_map(huge, registers=(registers := MemoryRegisters())).read("Text")
    assert not registers.reads
