"""Each kind of event is its own stored form and validator."""

import json
from contextlib import suppress
from pathlib import Path

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.factories.results import made_fruitlet
from support.walks.eventful import add_every_kind
from support.walks.stored import START, StoredWalk, small_store

from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import (
    Header,
    InvalidEntryError,
    Moment,
    decode_entry,
    encode_entry,
)
from fieldcam.types.stored_lists import Outline, StoredList, StoredRow

HEADER = Header(device="a", seq=1, logical_time=1, moment=Moment(START, "boot", 0))
ID = "a" * 32


def encode(*stated: dict[str, object], **header: object) -> bytes:
    return json.dumps(msgspec.to_builtins(HEADER) | {"events": stated} | header).encode()


def test_every_kind_is_sampled_and_survives_the_round_trip(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        add_every_kind(StoredWalk(store))
        stored = list(store.journal.read_range(store.identity.device, 1, 1000))
    kinds = {type(event) for _, entry in stored for event in entry.events}
    assert kinds == set(events.list_kinds()), "add the new kind to `add_every_kind`"
    for signed, entry in stored:
        header = Header(**{name: getattr(entry, name) for name in Header.__struct_fields__})
        assert encode_entry(header, entry.events) == bytes(signed.entry)


def test_unknown_kinds_are_counted_and_unknown_fields_are_ignored() -> None:
    known: dict[str, object] = {"kind": "VisitNoted", "visit": ID, "text": "hail", "color": "red"}
    entry = decode_entry(encode({"kind": "Pruned", "visit": ID}, known, weather="rain"))
    assert (entry.events, entry.unknown) == ((events.VisitNoted(ID, "hail"),), 1)


@pytest.mark.parametrize(
    "event",
    [
        {"kind": "Calipered", "visit": ID, "tag_id": 1, "number": 1, "diameter_mm": 0},
        {"kind": "Calipered", "visit": ID, "tag_id": 1, "number": 0, "diameter_mm": 9},
        {"kind": "Calipered", "visit": ID, "tag_id": -1, "number": 1, "diameter_mm": 9},
        {"kind": "Calipered", "visit": "../x", "tag_id": 1, "number": 1, "diameter_mm": 9},
        {"kind": "Missing", "visit": ID, "tag_id": 1, "number": 1, "answer": "maybe"},
        {"kind": "Missing", "visit": ID, "tag_id": 1, "number": 1},
        {"kind": "BlockCreated", "name": ""},
        {"kind": "BlockCreated", "name": "\x1b[2J"},
        {"kind": "VisitStarted", "block": ID, "day": "0001-01-01"},
        {"kind": "SettingChanged", "block": ID, "name": "tag_size_mm", "value": -1},
        {"kind": "ResultChosen", "capture": ID, "result": "../../etc/passwd"},
        {"kind": 7},
        {},
    ],
)
def test_invalid_event_is_refused(event: dict[str, object]) -> None:
    with pytest.raises(InvalidEntryError):
        decode_entry(encode(event))


@pytest.mark.parametrize(
    "header", [{"seq": 0}, {"logical_time": 2**63}, {"events": []}, {"block": 1}]
)
def test_invalid_header_is_refused(header: dict[str, object]) -> None:
    with pytest.raises(InvalidEntryError):
        decode_entry(encode({"kind": "SignedIn"}, **header))


@given(st.integers(0, 2**31), st.binary(min_size=1, max_size=4))
def test_fuzz_changed_entry_is_refused_or_has_another_id(place: int, noise: bytes) -> None:
    row = StoredRow(1, ((ID, (100, 100)),), Outline(ID, made_fruitlet(0, (100.0, 100.0))))
    stated = (
        events.ListStored(ID, 11, StoredList((ID,), (row,)), "edited"),
        events.Kept(ID),
    )
    content = encode_entry(HEADER, stated)
    at = place % len(content)
    changed = content[:at] + noise + content[at + 1 :]
    with suppress(InvalidEntryError):
        assert changed == content or decode_entry(changed).id != decode_entry(content).id
