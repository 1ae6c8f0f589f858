"""Invalid content in an inbox is skipped and reported, and affects nothing else."""

import json
from collections.abc import Callable
from hashlib import sha256
from pathlib import Path
from shutil import rmtree
from typing import Any

import pytest
from support.sync import Laptop, Office, content

from fieldcam.errors import InputError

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


def harm_log(inbox: Path, harm: Callable[[Lines], object]) -> Lines:
    """Replace the only log with a modified one and return its lines."""
    (log,) = inbox.glob("log/*/*")
    lines = list(map(json.loads, log.read_text().splitlines()))
    last = lines[-1]["seq"]
    harm(lines)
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
    harmed = harm_log(inbox, harm)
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
    assert (len(found.refused), len(found.misnamed)) == (1, 2)
    assert content(office.path).keys() >= content(laptop.path).keys()
    rmtree(inbox / "receipts")
    (inbox / "receipts").symlink_to(tmp_path)
    before = set(tmp_path.iterdir())
    with pytest.raises(InputError, match="is a link that points outside"):
        office.ingest(inbox)
    assert set(tmp_path.iterdir()) == before
