"""Invalid content in an inbox is skipped and reported, and affects nothing else."""

import json
import os
from collections.abc import Callable
from hashlib import sha256
from pathlib import Path
from shutil import rmtree
from typing import Any

import msgspec
import pytest
from support.sync import Laptop, Office, content, images

from fieldcam.errors import InputError
from fieldcam.storage.store.signing import SignedEntry
from fieldcam.ui.cli.main import main

pytestmark = pytest.mark.integration

Lines = list[dict[str, Any]]


def edit_header(**values: object) -> Callable[[Lines], object]:
    return lambda lines: lines[0].update(values)


def edit_line(**values: object) -> Callable[[Lines], object]:
    return lambda lines: lines[-1].update(values)


def edit_entry(**values: object) -> Callable[[Lines], object]:
    return lambda lines: lines[-1]["entry"].update(values)


def edit_event(of: str, **values: object) -> Callable[[Lines], object]:
    """Return an edit that changes values in the first event of a kind."""

    def change(lines: Lines) -> None:
        stated = (event for line in lines[1:] for event in line["entry"]["events"])
        next(event for event in stated if event["kind"] == of).update(values)

    return change


WHOLE: dict[str, tuple[Callable[[Lines], object], str]] = {
    "another format": (edit_header(form=99), "a newer version of fieldcam"),
    "simulated images": (edit_header(data="simulated"), "cannot be mixed with"),
    "another device's entries": (edit_header(device="0" * 8), "not match its file name"),
    "a number twice": (edit_entry(seq=2), "not match its file name"),
    "a number beyond the file's": (edit_entry(seq=900), "not match its file name"),
    "a missing number": (lambda lines: lines.pop(3), "not match its file name"),
}
INVALID: dict[str, Callable[[Lines], object]] = {
    "a path for a file": edit_event("Captured", left={"name": "../../etc/passwd", "bytes": 1}),
    "more than SQLite counts": edit_event(
        "Captured", left={"name": "a" * 64 + ".x", "bytes": 2**63}
    ),
    "not a number": edit_event("Captured", view="first"),
    "a view number beyond all use": edit_event("Captured", view=2**62),
    "no time": edit_event("Captured", exposure={"pixel_format": "mono8", "taken_at": "yesterday"}),
    "no day anywhere": edit_entry(moment={"at": "9999-12-31T23:59:59Z", "boot": "", "boot_ns": 0}),
    "a number for a day": edit_event("VisitStarted", day=-5),
    "a day that is none": edit_event("VisitStarted", day="2026-02-30"),
    "a number for an ID": edit_event("TreeListed", block=-1),
    "a book for a name": edit_event("BlockCreated", name="x" * 200_000),
    "a name that clears the screen": edit_event("BlockCreated", name="Hol\x1b[2Jlow"),
    "no name": edit_event("BlockCreated", name=" "),
    "a name that cannot be typed": edit_event("BlockCreated", name="Hollow "),
    "a variety of two lines": edit_event("BlockCreated", variety="Ga\nla"),
    "an operator who rings": edit_entry(operator="Ann\a"),
    "the last logical time": edit_entry(logical_time=2**62),
    "a logical time in the far future": edit_entry(logical_time=10**17),
    "no such verdict": edit_event("Analyzed", status="delete"),
    "no events": edit_entry(events=[]),
}


@pytest.fixture
def inbox(tmp_path: Path) -> Path:
    """An inbox with one laptop's rows, and an office that knows this laptop and one other."""
    laptop = Laptop(tmp_path / "laptop")
    laptop.walk(11)
    return tmp_path / "inbox"


def harm_log(inbox: Path, harm: Callable[[Lines], object], signer: Laptop | None = None) -> None:
    """Replace the only log with a modified one, whose entries `signer` signs again."""
    (log,) = inbox.glob("journal/*/*")
    lines = list(map(json.loads, log.read_text().splitlines()))
    last = lines[-1]["entry"]["seq"]
    harm(lines)
    if signer is not None:
        with signer.opened() as store:
            for line in lines[1:]:
                content = msgspec.json.encode(line["entry"])
                line["signature"] = SignedEntry.sign(content, store.identity.key).signature
    text = b"".join(msgspec.json.encode(line) + b"\n" for line in lines)
    log.unlink()
    log.with_name(f"1-{last}-{sha256(text).hexdigest()}.jsonl").write_bytes(text)


@pytest.mark.parametrize(("harm", "why"), WHOLE.values(), ids=list(WHOLE))
def test_invalid_file_is_skipped(
    inbox: Path, tmp_path: Path, harm: Callable[[Lines], object], why: str
) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    harm_log(inbox, harm, laptop)
    (reason,) = office.ingest(inbox).refused.values()
    assert why in reason
    assert len(content(office.path)) == 1  # the name that it gave the laptop
    laptop.send(inbox)
    office.ingest(inbox)
    assert content(office.path) >= content(laptop.path)


def test_malicious_paths_and_symlinks_are_not_followed(inbox: Path, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    (log,) = inbox.glob("journal/*/*")
    secret = tmp_path / "secret"
    secret.write_text("not for the office")
    (log.parent / f"90-91-{'0' * 64}.jsonl").symlink_to(secret)
    (log.parent / "%2e%2e%2fescape.jsonl").write_text("{}")
    (inbox / "journal/elsewhere").symlink_to(tmp_path)
    found = office.ingest(inbox)
    assert len(found.refused) == 1
    assert content(office.path) >= content(laptop.path)
    rmtree(inbox / "receipts")
    (inbox / "receipts").symlink_to(tmp_path)
    before = set(tmp_path.iterdir())
    with pytest.raises(InputError, match="is a link that points outside"):
        office.ingest(inbox)
    assert set(tmp_path.iterdir()) == before


FORGERIES: dict[str, Callable[[Lines], object]] = {
    "a changed value": edit_event("Analyzed", status="retake"),
    "a changed time": edit_entry(logical_time=500),
    "no signature": edit_line(signature=None),
    "another row's signature": lambda lines: lines[-1].update(signature=lines[-2]["signature"]),
    "a signature that is not Base64": edit_line(signature="\N{GREEN APPLE}"),
}


@pytest.mark.parametrize("harm", FORGERIES.values(), ids=list(FORGERIES))
def test_forged_row_is_reported_and_not_stored(
    inbox: Path, tmp_path: Path, harm: Callable[[Lines], object]
) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    spare = Laptop(tmp_path / "spare")
    laptop.send(inbox)
    office.admit(laptop)
    harm_log(inbox, harm)
    for receiver, found in ((office, office.ingest(inbox)), (spare, spare.pull(inbox))):
        assert [each[:9] for each in found.partial.values()] == ["1 record "]
        assert len(content(laptop.path) - content(receiver.path)) == 1
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 0


def test_laptop_cannot_admit_another_at_the_office(inbox: Path, tmp_path: Path) -> None:
    laptop, office = Office(tmp_path / "laptop"), Office(tmp_path / "office")
    stranger = Laptop(tmp_path / "stranger")
    office.admit(laptop)
    laptop.admit(stranger)
    for each in (laptop, stranger):
        each.send(inbox)
    for _ in range(2):
        assert {log.device for log in office.ingest(inbox).refused} == {stranger.device}


def test_admitted_laptop_cannot_sign_for_another(inbox: Path, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    other = Laptop(tmp_path / "other")
    laptop.send(inbox)
    office.admit(laptop, other)
    harm_log(inbox, edit_entry(), other)
    found = office.ingest(inbox)
    assert not found.new and "invalid signature" in str(found.partial)


def test_high_logical_time_does_not_block_later_rows(inbox: Path, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    other = Laptop(tmp_path / "other")
    laptop.send(inbox)
    office.admit(laptop, other)
    harm_log(inbox, edit_entry(logical_time=10**15), laptop)
    other.pull(inbox)
    other.walk(12)
    other.send(inbox)
    assert not office.ingest(inbox).partial
    assert content(office.path) >= content(other.path)


def test_other_files_are_neither_reported_nor_moved(inbox: Path, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    (log,) = inbox.glob("journal/*/*")
    others = [
        log.with_name("desktop.ini"),
        log.with_name(f"{log.stem}.sync-conflict-20260521.jsonl"),
        log.with_name(os.fsdecode(b"p\xe9pini\xe8re.txt")),
        inbox / "objects" / os.fsdecode(b"\xe9t\xe9"),
        inbox / "journal/spray-diary.txt",
    ]
    for path in others:
        path.write_text("mine")
    nested = [inbox / "journal" / ("d/" * depth) for depth in range(1, 1501)]
    for folder in nested:
        folder.mkdir()
    try:
        found = office.ingest(inbox)
        assert not found.refused and not found.partial and found.files == 3
        assert main(["--data", str(laptop.path), "backup", str(inbox)]) == 0
    finally:
        for folder in reversed(nested):  # The recursive `rmtree` could not remove these.
            folder.rmdir()
    assert [path.read_text() for path in others] == ["mine"] * len(others)


@pytest.mark.parametrize("which", ["journal/*/*", "objects/*/*"])
def test_file_that_is_still_being_copied_is_retried(
    inbox: Path, tmp_path: Path, which: str
) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    file = min(inbox.glob(which))
    whole = file.read_bytes()
    with file.open("wb", buffering=0) as copying:
        copying.write(whole[: len(whole) // 2])
        office.ingest(inbox)
        copying.write(whole[len(whole) // 2 :])
    office.ingest(inbox)
    assert images(office.path) == images(laptop.path)


def test_writing_to_the_inbox_does_not_change_the_office(inbox: Path, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    office.ingest(inbox)
    for image in inbox.glob("objects/*/*"):
        image.write_bytes(b"overwritten")
    assert main(["--data", str(office.path), "verify"]) == 0


@pytest.mark.parametrize("harm", INVALID.values(), ids=list(INVALID))
def test_invalid_entry_blocks_no_other(
    inbox: Path, tmp_path: Path, harm: Callable[[Lines], object]
) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    harm_log(inbox, harm, laptop)
    for _ in range(2):
        found = office.ingest(inbox)
        assert (found.refused, [*found.partial.values()]) == ({}, ["1 record with invalid values"])
    assert len(content(laptop.path) - content(office.path)) == 1
    assert main(["--data", str(office.path), "office", "ingest", str(inbox)]) == 0
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 0
    office.ingest(inbox)
    assert content(office.path) >= content(laptop.path)
    assert laptop.send(inbox) == [(0, 0), (0, 0)]
    assert laptop.get_sync_status().confirmed == 1


def test_stranger_cannot_hide_in_the_log_of_an_admitted_laptop(inbox: Path, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    stranger = Laptop(tmp_path / "stranger")
    laptop.send(inbox)
    office.admit(laptop)
    harm_log(inbox, edit_entry(device=stranger.device), stranger)
    assert not office.ingest(inbox).new
