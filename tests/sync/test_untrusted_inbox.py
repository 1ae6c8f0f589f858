"""Invalid content in an inbox is skipped and reported, and affects nothing else."""

import json
import os
from collections.abc import Callable
from hashlib import sha256
from pathlib import Path
from shutil import rmtree
from typing import Any

import pytest
from support.sync import Laptop, Office, content, images

from fieldcam.cli.main import main
from fieldcam.errors import InputError
from fieldcam.store.ingest import RowOutcome
from fieldcam.store.signing import sign_row
from fieldcam.sync.state import retire

pytestmark = pytest.mark.integration

Lines = list[dict[str, Any]]


def edit_row(row: int, **values: object) -> Callable[[Lines], object]:
    return lambda lines: lines[row].update(values)


def edit_first_row_of(kind: str, **values: object) -> Callable[[Lines], object]:
    """Return an edit that changes values in the first row of a kind."""

    def change(lines: Lines) -> None:
        next(line for line in lines if line.get("kind") == kind)["row"].update(values)

    return change


WHOLE: dict[str, tuple[Callable[[Lines], object], str]] = {
    "newer form": (edit_row(0, schema=99), "newer version of fieldcam"),
    "simulated images": (edit_row(0, data="simulated"), "cannot be mixed with"),
    "another device's rows": (edit_row(0, device="0" * 8), "not match its file name"),
    "a path for a file": (
        edit_first_row_of("capture", left_file="../../../etc/passwd"),
        "it references invalid file names",
    ),
    "a number twice": (edit_row(3, seq=2), "not match its file name"),
    "a missing sequence number": (lambda lines: lines.pop(3), "not match its file name"),
    "something unknown": (edit_row(2, more=1), "contains invalid records"),
}
ROW: dict[str, Callable[[Lines], object]] = {
    "unknown table": edit_row(-1, kind="here"),
    "SQL for a table": edit_row(-1, kind="entry; DROP TABLE entry"),
    "SQL for a column": edit_first_row_of("capture", **{"view) --": 1}),
    "no time": edit_first_row_of("capture", taken_at="yesterday"),
    "no day anywhere": edit_row(-1, at_utc="9999-12-31T23:59:59+00:00"),
    "not a number": edit_first_row_of("capture", view="first"),
    "a number for a day": edit_first_row_of("visit", day=-5),
    "a number for a row": edit_first_row_of("tree", block=-1),
    "a day that is none": edit_first_row_of("visit", day="2026-02-30"),
    "a book for a name": edit_first_row_of("block", name="x" * 200_000),
    "a name that clears the screen": edit_first_row_of("block", name="Hol\x1b[2Jlow"),
    "no name": edit_first_row_of("block", name=" "),
    "a name that cannot be typed": edit_first_row_of("block", name="Hollow "),
    "a variety of two lines": edit_first_row_of("block", variety="Ga\nla"),
    "an operator who rings": edit_first_row_of("operator", name="Ann\a"),
    "the last turn": edit_row(-1, logical_time=2**62),
    "a logical time in the far future": edit_row(-1, logical_time=10**17),
    "a count that overflows a sum": edit_first_row_of("result", target_count=2**62, sha256=None),
    "a view number beyond all use": edit_first_row_of("capture", view=2**62),
    "more than SQLite counts": edit_first_row_of("capture", left_bytes=2**63),
    "what a table forbids": edit_first_row_of("decision", action="delete"),
    "a reading that was changed": edit_first_row_of("result", target_count=99),
    "a reading of nothing": edit_first_row_of("result", document="{}", sha256=None),
    "incomplete sizes": edit_first_row_of("result", sizes='[{"id": 0}]', sha256=None),
}


@pytest.fixture
def inbox(tmp_path: Path) -> Path:
    """An inbox with one laptop's rows, and an office that knows this laptop and one other."""
    laptop = Laptop(tmp_path / "laptop")
    with laptop.opened() as store:
        store.sign_in("Ann")
    laptop.walk(11)
    return tmp_path / "inbox"


def harm_log(inbox: Path, harm: Callable[[Lines], object], signer: Laptop | None = None) -> Lines:
    """Replace the only log with a modified one, signed again by `signer`; return its lines."""
    (log,) = inbox.glob("log/*/*")
    lines = list(map(json.loads, log.read_text().splitlines()))
    last = lines[-1]["seq"]
    harm(lines)
    if signer is not None:
        with signer.opened() as store:
            for line in lines[1:]:
                entry = line | {"device": store.identity.device}
                line["signature"] = sign_row(entry, line["row"], store.identity.key)["signature"]
    text = "".join(f"{json.dumps(line)}\n" for line in lines).encode()
    log.unlink()
    log.with_name(f"1-{last}-{sha256(text).hexdigest()}.jsonl").write_bytes(text)
    return lines


@pytest.mark.parametrize(("harm", "why"), WHOLE.values(), ids=list(WHOLE))
def test_invalid_file_is_skipped(
    inbox: Path, tmp_path: Path, harm: Callable[[Lines], object], why: str
) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    harm_log(inbox, harm)
    (reason,) = office.ingest(inbox).refused.values()
    assert why in reason
    assert len(content(office.path)) == 2  # the office itself, and the device name that it assigned
    laptop.send(inbox)
    office.ingest(inbox)
    assert content(office.path).keys() >= content(laptop.path).keys()


@pytest.mark.parametrize("harm", ROW.values(), ids=list(ROW))
def test_invalid_row_blocks_only_dependent_rows(
    inbox: Path, tmp_path: Path, harm: Callable[[Lines], object]
) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    written = content(laptop.path)
    harmed = harm_log(inbox, harm, laptop)
    for _ in range(2):
        found = office.ingest(inbox)
        assert not found.refused
        (which,) = found.partial.values()
        number = int(which.removeprefix("row ").partition(":")[0])
        assert ": invalid" in which
    came = content(office.path)
    bad = next(line["id"] for line in harmed[1:] if line["seq"] == number)
    assert bad not in came
    resting = {bad}
    for line in harmed[1:]:
        if resting & {line["operator"], *map(str, line["row"].values())}:
            resting.add(line["id"])
    assert came.keys() >= written.keys() - resting
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 0
    office.ingest(inbox)
    assert content(office.path).items() >= written.items()
    assert laptop.send(inbox) == [(0, 0), (0, 0)]
    assert laptop.get_sync_status().confirmed == 1


def test_malicious_paths_and_symlinks_are_not_followed(inbox: Path, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    (log,) = inbox.glob("log/*/*")
    secret = tmp_path / "secret"
    secret.write_text("not for the office")
    (log.parent / f"90-91-{'0' * 64}.jsonl").symlink_to(secret)
    (log.parent / "%2e%2e%2fescape.jsonl").write_text("{}")
    (inbox / "log/elsewhere").symlink_to(tmp_path)
    found = office.ingest(inbox)
    assert len(found.refused) == 1
    assert content(office.path).keys() >= content(laptop.path).keys()
    rmtree(inbox / "receipts")
    (inbox / "receipts").symlink_to(tmp_path)
    before = set(tmp_path.iterdir())
    with pytest.raises(InputError, match="is a link that points outside"):
        office.ingest(inbox)
    assert set(tmp_path.iterdir()) == before


FORGERIES: dict[str, Callable[[Lines], object]] = {
    "a changed value": edit_first_row_of("decision", action="discard"),
    "a changed time": edit_row(-1, logical_time=500),
    "no signature": edit_row(-1, signature=None),
    "another row's signature": lambda lines: lines[-1].update(signature=lines[-2]["signature"]),
    "a signature that is not Base64": edit_row(-1, signature="\N{GREEN APPLE}"),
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
        (log,) = found.ingested.values()
        assert log.rows[RowOutcome.FORGED] == 1 and found.partial
        assert len(content(laptop.path).keys() - content(receiver.path).keys()) == 1
    laptop.send(inbox)
    assert laptop.get_sync_status().confirmed == 0


def test_result_cannot_be_altered_with_a_repeated_json_key(inbox: Path, tmp_path: Path) -> None:
    """Python reads the last value of a repeated key, but SQLite reads the first."""
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)

    def repeat_key(lines: Lines) -> None:
        row = next(line["row"] for line in lines if line.get("kind") == "result")
        row["sizes"] = row["sizes"].replace('"diameter_mm":', '"diameter_mm":20,"diameter_mm":')

    harm_log(inbox, repeat_key)
    assert office.ingest(inbox).partial
    assert not any("sizes" in row for row in content(office.path).values())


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

    def sign_as_other(lines: Lines) -> None:
        with other.opened() as store:
            entry = lines[-1] | {"device": lines[0]["device"]}
            signed = sign_row(entry, lines[-1]["row"], store.identity.key)
        lines[-1]["signature"] = signed["signature"]

    harm_log(inbox, sign_as_other)
    (log,) = office.ingest(inbox).ingested.values()
    assert log.rows[RowOutcome.FORGED] == 1


@pytest.mark.parametrize("is_retired", [False, True])
def test_retired_laptop_cannot_sign_for_a_device_without_a_key(
    inbox: Path, tmp_path: Path, is_retired: bool
) -> None:
    laptop, spare = Laptop(tmp_path / "laptop"), Laptop(tmp_path / "spare")
    laptop.send(inbox)
    keyless = "00000000-0000-4000-8000-000000000000"
    (inbox / "log" / laptop.device).rename(inbox / "log" / keyless)

    def sign_for_keyless(lines: Lines) -> None:
        lines[0]["device"] = lines[1]["id"] = keyless
        with laptop.opened() as store:
            for line in lines[1:]:
                signed = sign_row(line | {"device": keyless}, line["row"], store.identity.key)
                line["signature"] = signed["signature"]

    harm_log(inbox, sign_for_keyless)
    with spare.opened():
        retire(spare.path, {laptop.fingerprint} if is_retired else set())
    assert bool(spare.pull(inbox).new) is not is_retired


def test_high_logical_time_does_not_block_later_rows(inbox: Path, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    other = Laptop(tmp_path / "other")
    laptop.send(inbox)
    office.admit(laptop, other)
    harm_log(inbox, edit_row(-1, logical_time=10**15), laptop)
    other.pull(inbox)
    other.walk(12)
    other.send(inbox)
    assert not office.ingest(inbox).partial
    assert content(office.path).keys() >= content(other.path).keys()


def test_other_files_are_neither_reported_nor_moved(inbox: Path, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.send(inbox)
    office.admit(laptop)
    (log,) = inbox.glob("log/*/*")
    others = [
        log.with_name("desktop.ini"),
        log.with_name(f"{log.stem}.sync-conflict-20260521.jsonl"),
        log.with_name(os.fsdecode(b"p\xe9pini\xe8re.txt")),
        inbox / "objects" / os.fsdecode(b"\xe9t\xe9"),
        inbox / "log/spray-diary.txt",
    ]
    for path in others:
        path.write_text("mine")
    nested = [inbox / "log" / ("d/" * depth) for depth in range(1, 1501)]
    for folder in nested:
        folder.mkdir()
    try:
        found = office.ingest(inbox)
        assert not found.refused and not found.partial and found.files == 2
        assert main(["--data", str(laptop.path), "backup", str(inbox)]) == 0
    finally:
        for folder in reversed(nested):  # The recursive `rmtree` could not remove these.
            folder.rmdir()
    assert [path.read_text() for path in others] == ["mine"] * len(others)


@pytest.mark.parametrize("which", ["log/*/*", "objects/*/*"])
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
