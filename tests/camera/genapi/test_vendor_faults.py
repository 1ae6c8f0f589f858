"""Feature files with the faults and the odd names of real cameras."""

from contextlib import closing
from itertools import count
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from support import genicam

from fieldcam.camera.genapi import node_map
from fieldcam.camera.genapi.feature_file import load_feature_file
from fieldcam.camera.genapi.node_map import NodeMap
from fieldcam.camera.rig.features import CameraRole, FeatureSetting, adjust, plan_setup
from fieldcam.camera.rig.settings import RigSettings
from fieldcam.errors import CameraUnresponsiveError, MissingFeatureError

pytest.importorskip("genicam")


class NoRegisters:
    def read(self, address: int, length: int) -> bytes:
        raise AssertionError

    def write(self, address: int, data: bytes) -> None:
        raise AssertionError


def open_nodes(nodes: str) -> closing[NodeMap]:
    root = 'RegisterDescription SchemaMajorVersion="1" SchemaMinorVersion="1"'
    xml = f'<{root}>{nodes}<Port Name="Device"/></RegisterDescription>'
    return closing(NodeMap(load_feature_file(xml.encode()), NoRegisters()))


def enumeration(name: str, *entries: str) -> str:
    listed = (
        f'<EnumEntry Name="{k}"><Value>{n}</Value></EnumEntry>' for n, k in enumerate(entries)
    )
    return f'<Enumeration Name="{name}">{"".join(listed)}<Value>0</Value></Enumeration>'


def test_odd_entry_names_leave_their_feature_usable() -> None:
    with open_nodes(enumeration("Zone", "UTC", "GMT+01:00", "GMT-01:00", "Local time")) as features:
        assert features.read("Zone") == "UTC" and len(features.list_choices("Zone")) == 4


@pytest.mark.parametrize(
    "faulty",
    [
        '<Integer Name="Odd"><pValue>Nowhere</pValue></Integer>',
        '<Integer Name="Odd"><Max>3</Max><Value>1</Value></Integer>',
        '<Integer Name="Odd"><Value>many</Value></Integer>',
        '<Vendor Name="Odd"/>',
    ],
)
def test_only_a_faulty_node_and_its_users_are_lost(faulty: str) -> None:
    width = '<Integer Name="Width"><Value>1440</Value><pSelected>Odd</pSelected></Integer>'
    user = '<Integer Name="User"><pValue>Odd</pValue></Integer>'
    with open_nodes(user + width + faulty) as features:
        assert features.read("Width") == 1440
        assert not features.is_available("Odd") and features.describe("User") == {"access": "NI"}
        with pytest.raises(MissingFeatureError, match="faulty"):
            features.read("User")


@pytest.mark.parametrize("kind", ["Integer", "Float"])
@pytest.mark.parametrize(("wanted", "found"), [(1009, 1010), (1001, 1000), (2008, 2000)])
def test_value_is_rounded_to_the_increment(kind: str, wanted: int, found: int) -> None:
    limits = "<Value>20</Value><Min>20</Min><Max>2009</Max><Inc>10</Inc>"
    with open_nodes(f'<{kind} Name="ExposureTime">{limits}</{kind}>') as features:
        done = adjust(features, [FeatureSetting("ExposureTime", wanted)])
    assert (done.values, done.warnings) == ({"ExposureTime": found}, [])


@pytest.mark.parametrize("name", ["ExposureStartActive", "FlashActive"])
def test_other_vendors_signals_drive_the_flash_and_the_sync_line(name: str) -> None:
    planned = plan_setup(RigSettings(strobe_line="Line1", sync_line="Line2"), CameraRole.LEADER)
    with open_nodes(enumeration("LineSource", "Off", name)) as features:
        done = adjust(features, [each for each in planned if each.name == "LineSource"])
    assert set(done.values.values()) == {name} and not done.warnings


def test_timeout_is_not_blamed_on_the_file(monkeypatch: pytest.MonkeyPatch) -> None:
    evaluator = Mock(**{"request.side_effect": TimeoutError})
    monkeypatch.setattr(node_map, "start_evaluator", lambda: evaluator)
    with pytest.raises(CameraUnresponsiveError):
        open_nodes("")


def test_request_is_limited_by_its_work_and_not_by_the_clock(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    features = genicam.node_map(genicam.register("Width", 0))
    monkeypatch.setattr(node_map, "time", SimpleNamespace(monotonic=count(step=3600).__next__))
    assert features.read("Width") == 0
    monkeypatch.setattr(node_map, "MAX_ACCESSES", 0)
    with pytest.raises(CameraUnresponsiveError):
        features.read("Width")
