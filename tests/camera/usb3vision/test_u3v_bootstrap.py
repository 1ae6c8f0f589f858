"""A camera's bootstrap registers, manifest and description file."""

import hashlib
import struct
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from scripted_usb import ScriptedControl

from fieldcam._util.limits import FEATURES
from fieldcam.camera.usb3vision.bootstrap import (
    Bootstrap,
    ManifestEntry,
    latch_clock,
    parse_manifest_entry,
    read_bootstrap,
    read_manifest,
    read_sirm,
    sort_newest_first,
)
from fieldcam.camera.usb3vision.control import ChannelLimits, ControlChannel
from fieldcam.camera.usb3vision.descriptors import name_indices
from fieldcam.camera.usb3vision.devices import fetch_description, get_cache_folder, load_description
from fieldcam.errors import CameraRefusedError, UnsupportedCameraError

MANIFEST, SBRM, SIRM, EIRM, FILE = 0x60000, 0x0200_0000, 0x62000, 0x63000, 0x70000
XML = b"<?xml version='1.0'?><RegisterDescription/>" * 30


def text(value: str) -> bytes:
    return value.encode().ljust(64, b"\0")


def camera() -> ScriptedControl:
    """Return a camera with a plausible register layout."""
    scripted = ScriptedControl()
    scripted.put(0, struct.pack("<HH", 3, 1))
    names = ("Orchard Optics", "Twin", "Stereo", "1.2", "info", "A-17", "left cam")
    scripted.put(4, b"".join(text(name) for name in names))
    scripted.put(0x1C4, struct.pack("<QIQQ", 0, 250, MANIFEST, SBRM))
    scripted.put(0x1F0, struct.pack("<QI", 123_456_789_000, 0))
    scripted.put(SBRM, struct.pack("<HHQQIII", 1, 1, 0b11, 0, 1024, 2048, 1))
    scripted.put(SBRM + 0x20, struct.pack("<QIQIQI", SIRM, 0x30, EIRM, 0xC, 0, 0b1000))
    scripted.put(SIRM, struct.pack("<IIQII", 10 << 24, 0, 3_110_400, 52, 32))
    scripted.put(EIRM, struct.pack("<II", 0, 1024))
    return scripted


def opened(scripted: ScriptedControl) -> ControlChannel:
    return ControlChannel(scripted, scripted)


def test_registers_are_found_by_their_pointers() -> None:
    registers = opened(camera())
    limits = ChannelLimits(1024, 2048, 1.0)
    assert read_bootstrap(registers) == Bootstrap("A-17", limits, MANIFEST, SIRM, EIRM)
    sirm = read_sirm(registers, SIRM)
    assert (sirm.alignment_bytes, sirm.payload_bytes) == (1024, 3_110_400)
    assert (sirm.leader_bytes, sirm.trailer_bytes) == (52, 32)


def test_stream_events_and_serial_number_are_optional() -> None:
    scripted = camera()
    scripted.put(SBRM + 4, bytes(8))
    scripted.refusal = lambda address, length: 0x8001 if address == 0x144 else 0
    found = read_bootstrap(opened(scripted))
    assert (found.serial, found.sirm_address, found.eirm_address) == ("", 0, 0)


@pytest.mark.parametrize(("register", "value"), [(0x14, 16), (0x18, 12), (0x14, 0), (0x18, 0)])
def test_impossible_packet_lengths_are_rejected(register: int, value: int) -> None:
    scripted = camera()
    scripted.put(SBRM + register, struct.pack("<I", value))
    with pytest.raises(
        UnsupportedCameraError, match=f"reports an implausible packet size of {value} bytes"
    ):
        read_bootstrap(opened(scripted))


def test_an_impossible_alignment_is_rejected() -> None:
    scripted = camera()
    scripted.put(SIRM + 3, b"\xff")
    with pytest.raises(UnsupportedCameraError, match=r"2\^255"):
        read_sirm(opened(scripted), SIRM)


def test_clock_is_latched_between_two_host_timestamps() -> None:
    scripted = camera()
    sample = latch_clock(opened(scripted))
    assert sample.device_ns == 123_456_789_000
    assert sample.uncertainty_ns >= 0
    assert [request[2:] for request in scripted.requests] == [(0x1F8, 4), (0x1F0, 8)]


def test_missing_latch_is_reported_as_a_refusal() -> None:
    scripted = camera()
    scripted.refusal = lambda address, length: 0x8001 if address == 0x1F8 else 0
    with pytest.raises(CameraRefusedError):
        latch_clock(opened(scripted))


def entry(
    content: bytes = XML, *, file_format: int = 0, schema: int = 1, version: int = 1, kind: int = 0
) -> bytes:
    sha1 = hashlib.sha1(content).digest()
    info = schema << 24 | 1 << 16 | file_format << 10 | kind
    return struct.pack("<HBBIQQ20s20x", 7, 2, version, info, FILE, len(content), sha1)


def manifest(scripted: ScriptedControl, *entries: bytes) -> tuple[ManifestEntry, ...]:
    scripted.put(MANIFEST, struct.pack("<Q", len(entries)) + b"".join(entries))
    return read_manifest(opened(scripted), MANIFEST)


def test_the_newest_readable_description_is_chosen() -> None:
    entries = manifest(
        camera(),
        entry(version=1),
        entry(version=3),
        entry(schema=0, version=9),
        entry(version=8, file_format=2),
        entry(version=8, kind=1),
    )
    chosen = sort_newest_first(entries)[0]
    assert chosen.file_version == (3, 2, 7)
    assert chosen.schema_version == (1, 1)
    assert (chosen.address, chosen.length) == (FILE, len(XML))


@pytest.mark.parametrize("count", [0, 65, 1 << 40])
def test_an_impossible_number_of_descriptions_is_rejected(count: int) -> None:
    scripted = camera()
    scripted.put(MANIFEST, struct.pack("<Q", count))
    with pytest.raises(
        UnsupportedCameraError, match="reports an implausible number of description files"
    ):
        read_manifest(opened(scripted), MANIFEST)


GOOD = (
    b'<RegisterDescription VendorName="V" ModelName="Old" SchemaMajorVersion="1"'
    b' SchemaMinorVersion="1"><Category Name="Root"/></RegisterDescription>'
)


def test_broken_newest_description_falls_back_to_an_older_one(tmp_path: Path) -> None:
    scripted = camera()
    older = struct.pack("<Q", FILE + 0x1000)
    entries = [entry(b"<torn", version=3), entry(GOOD, version=2, file_format=1)]
    entries[1] = entries[1][:8] + older + entries[1][16:]
    scripted.put(FILE, b"<torn")
    scripted.put(FILE + 0x1000, GOOD)
    described = load_description(
        opened(scripted), sort_newest_first(manifest(scripted, *entries)), tmp_path
    )
    described.features.close()
    assert described.features.document.model == "Old"  # It is also wrongly marked as zipped.
    assert described.note.startswith(
        "An older description file is being used. The feature file is not valid"
    )


def test_feature_file_replaces_an_unreadable_description(tmp_path: Path) -> None:
    scripted = camera()
    scripted.put(FILE, b"<torn")
    entries = sort_newest_first(manifest(scripted, entry(b"<torn")))
    with pytest.raises(UnsupportedCameraError) as refused:
        load_description(opened(scripted), entries, tmp_path)
    assert "`feature_file` in camera.toml" in refused.value.hint
    given = tmp_path / "maker.xml"
    with pytest.raises(
        UnsupportedCameraError, match=r"is also unreadable: The feature file .* does not exist"
    ):
        load_description(opened(scripted), entries, tmp_path, given)
    given.write_bytes(GOOD)
    described = load_description(opened(scripted), entries, tmp_path, given)
    described.features.close()
    assert described.features.document.model == "Old"
    assert described.note.startswith("Using maker.xml: The feature file is not valid XML")


def test_self_describing_camera_does_not_need_the_feature_file(tmp_path: Path) -> None:
    scripted = camera()
    scripted.put(FILE, GOOD)
    entries = sort_newest_first(manifest(scripted, entry(GOOD, file_format=5)))
    described = load_description(opened(scripted), entries, tmp_path, tmp_path / "none")
    described.features.close()
    assert (described.features.document.model, described.note) == ("Old", "")


def test_description_is_read_once_and_cached(tmp_path: Path) -> None:
    scripted = camera()
    scripted.put(FILE, XML)
    (chosen,) = sort_newest_first(manifest(scripted, entry()))
    assert fetch_description(opened(scripted), chosen, tmp_path) == XML
    scripted.requests.clear()
    assert fetch_description(opened(scripted), chosen, tmp_path) == XML
    assert not scripted.requests


def test_corrupt_cached_description_is_fetched_again(tmp_path: Path) -> None:
    scripted = camera()
    scripted.put(FILE, XML)
    (chosen,) = sort_newest_first(manifest(scripted, entry()))
    fetch_description(opened(scripted), chosen, tmp_path)
    (kept,) = tmp_path.iterdir()
    kept.write_bytes(b"half a f")
    assert fetch_description(opened(scripted), chosen, tmp_path) == XML
    assert kept.read_bytes() == XML


@pytest.mark.parametrize("sha1", [bytes(20), b"\x11" * 20], ids=["none", "of something else"])
def test_description_without_a_hash_is_not_cached(tmp_path: Path, sha1: bytes) -> None:
    scripted = camera()
    scripted.put(FILE, XML)
    chosen = parse_manifest_entry(entry()[:24] + sha1 + bytes(20))
    assert fetch_description(opened(scripted), chosen, tmp_path) == XML
    assert not list(tmp_path.iterdir())


def test_unwritable_cache_is_not_an_error(tmp_path: Path) -> None:
    scripted = camera()
    scripted.put(FILE, XML)
    blocked = tmp_path / "file"
    blocked.touch()
    assert (
        fetch_description(opened(scripted), parse_manifest_entry(entry()), blocked / "below") == XML
    )


@pytest.mark.parametrize("length", [0, FEATURES.max_bytes + 1, 1 << 60])
def test_impossible_length_is_rejected_before_any_request(tmp_path: Path, length: int) -> None:
    scripted = camera()
    content = entry()
    impossible = content[:16] + struct.pack("<Q", length) + content[24:]
    with pytest.raises(UnsupportedCameraError, match=f"description size of {length} bytes"):
        fetch_description(opened(scripted), parse_manifest_entry(impossible), tmp_path)
    assert not scripted.requests


@given(st.binary(min_size=64, max_size=64))
def test_fuzz_any_manifest_entry_is_parsed(content: bytes) -> None:
    parsed = parse_manifest_entry(content)
    assert parsed.sha1 is None or len(parsed.sha1) == 20
    assert parsed.length < 1 << 64


def test_descriptions_go_in_the_user_cache(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", "/somewhere")
    assert get_cache_folder() == Path("/somewhere/fieldcam/descriptions")
    monkeypatch.setenv("XDG_CACHE_HOME", "relative")
    assert get_cache_folder() == Path.home() / ".cache/fieldcam/descriptions"


WHOLE = bytes((20, 0x24, 1)) + struct.pack("<4H9B", 2, 1, 3, 1, *range(1, 10))
OTHER = bytes((5, 0x24, 9, 1, 2))


@pytest.mark.parametrize(
    ("extra", "indices"),
    [
        (WHOLE, (2, 3, 7, 1, 8)),
        (OTHER + WHOLE, (2, 3, 7, 1, 8)),
        (WHOLE + OTHER, (2, 3, 7, 1, 8)),
        (bytes((13,)) + WHOLE[1:13], (2, 0, 0, 1, 0)),
        *((none, (0,) * 5) for none in (b"", OTHER, bytes(20), b"\x02\x24\x01")),
    ],
)
def test_names_are_read_from_a_truncated_descriptor(extra: bytes, indices: tuple[int, ...]) -> None:
    assert name_indices(extra) == indices


@given(st.binary(max_size=60))
def test_fuzz_descriptor_parsing_terminates(extra: bytes) -> None:
    for candidate in (extra, extra + WHOLE, bytes((20, 0x24, 1)) + extra):
        assert len(name_indices(candidate)) == 5
