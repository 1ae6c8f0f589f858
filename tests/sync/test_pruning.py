"""Images go only where an office and another disk are proven to hold them, and a yes was given."""

import re
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from synced_folders import (
    Laptop,
    Office,
    content,
    give_disks,
    images,
)
from walks.stored import MadeWalk, raw_pair

from fieldcam.cli.main import main
from fieldcam.errors import ExitCode, ImageElsewhere
from fieldcam.store.captures import read_back
from fieldcam.store.connection import rows
from fieldcam.store.elsewhere import FOLDER_NAME
from fieldcam.store.folder import DATABASE_NAME
from fieldcam.store.queries.resuming import saved_capture
from fieldcam.store.recovery.lost_rows import check_images
from fieldcam.store.recovery.mending import recover
from fieldcam.store.recovery.startup import startup_check
from fieldcam.store.recovery.verifying import verify
from fieldcam.store.store import Store
from fieldcam.sync import pruning

Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def disks(monkeypatch: pytest.MonkeyPatch) -> None:
    """The office keeps its pictures beside its inbox."""
    beside = ("inbox", "office")
    give_disks(monkeypatch, lambda folder: "" if folder.name in beside else str(folder))


class Home:
    """A laptop with two pictures that an office has confirmed, and a backup of them."""

    def __init__(self, folder: Path) -> None:
        self.laptop, self.office = Laptop(folder / "one"), Office(folder / "office")
        self.inbox, self.copy = folder / "inbox", folder / "copy"
        self.captures = self.laptop.walk(11, 12)
        self.laptop.send(self.inbox)
        self.office.admit(self.laptop)
        self.office.ingest(self.inbox)

    def run(self, *arguments: str) -> int:
        return main(["--data", str(self.laptop.path), *arguments])

    def prune(self) -> int:
        return self.run("prune", "--yes")


@pytest.fixture
def home(tmp_path: Path) -> Home:
    made = Home(tmp_path)
    assert made.run("backup", str(made.copy)) == ExitCode.OK
    return made


def test_only_a_yes_deletes_and_rows_stay(home: Home, capsys: Capture) -> None:
    before, known = images(home.laptop.path), content(home.laptop.path)
    assert home.run("prune") == ExitCode.OK
    said = capsys.readouterr()
    assert "tag 11 of 21 May 2026: 1 picture" in said.out and "2 pictures can go" in said.out
    assert "Nothing was deleted" in said.err
    assert images(home.laptop.path) == before
    assert home.prune() == ExitCode.OK
    assert "Images deleted here: 2 pictures" in capsys.readouterr().out
    assert not images(home.laptop.path)
    assert images(home.office.path) == images(home.copy) == before
    assert content(home.laptop.path) == known


def bring_an_unread_one(home: Home) -> None:
    with home.laptop.opened() as store:
        store.save(raw_pair(99))
    home.laptop.send(home.inbox)
    home.office.ingest(home.inbox)
    home.run("backup", str(home.copy))


def each(folder: Path, harm: Callable[[Path], object]) -> None:
    for file in folder.glob("objects/*/*.pgm"):
        harm(file)


def flip_last_bit(file: Path) -> None:
    content = file.read_bytes()
    file.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))


def as_link(to: Path) -> Callable[[Path], object]:
    def harm(file: Path) -> None:
        file.unlink()
        file.symlink_to(to / "objects" / file.parent.name / file.name)

    return harm


def to_folder_link(home: Home, to: Path) -> None:
    shutil.rmtree(home.copy / "objects")
    (home.copy / "objects").symlink_to(to / "objects")


def office_lost_images(home: Home) -> None:
    each(home.office.path, Path.unlink)
    shutil.rmtree(home.inbox / "objects")
    home.office.ingest(home.inbox)


TRAPS: dict[str, Callable[[Home], object]] = {
    "no second copy": lambda h: shutil.rmtree(h.copy),
    "the copy is damaged": lambda h: each(h.copy, lambda f: f.write_bytes(b"x")),
    "one bit of the copy is another": lambda h: each(h.copy, flip_last_bit),
    "the copy lacks images": lambda h: each(h.copy, Path.unlink),
    "the copy is a link to here": lambda h: each(h.copy, as_link(h.laptop.path)),
    "the copy's folder leads here": lambda h: to_folder_link(h, h.laptop.path),
    "the copy's folder leads to the office": lambda h: to_folder_link(h, h.office.path),
    "the receipt is gone": lambda h: shutil.rmtree(h.inbox / "receipts"),
    "the inbox is gone": lambda h: shutil.rmtree(h.inbox),
    "the office lost its images": office_lost_images,
}


@pytest.mark.parametrize("harm", TRAPS.values(), ids=TRAPS)
def test_nothing_unproven_is_deleted(home: Home, harm: Callable[[Home], object]) -> None:
    """Neither where the proof breaks after the yes, nor where it was broken before."""
    before = images(home.laptop.path)
    with home.laptop.opened() as store:
        found = pruning.prunable(store)
        assert len(found.pictures) == 2
        harm(home)
        assert all(why for _, why in pruning.prune(store, found.pictures))
    assert home.prune() == ExitCode.OK
    assert images(home.laptop.path) == before
    assert verify(home.laptop.path).is_sound


DISKS = {
    "here, stick, stick, stick": "no folder on a third disk has them whole",
    "here, office, office, office": "no folder on a third disk has them whole",
    "here, stick, stick, here": "no folder on a third disk has them whole",
    "here, here, office, here": "no folder on a third disk has them whole",
    "here, stick, here, stick": "no office is known to have them on another disk",
    "here, here, here, here": "no office is known to have them on another disk",
    "here, stick, office, stick": "Images deleted here: 2 pictures",
    "here, stick, office, here": "Images deleted here: 2 pictures",
    "here, stick, stick, disk": "Images deleted here: 2 pictures",
}
"""Of the pictures, the inbox, the office and the copy."""


@pytest.mark.parametrize(("disks", "said"), DISKS.items(), ids=DISKS)
def test_two_copies_are_two_only_on_two_other_disks(
    home: Home, disks: str, said: str, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    folders = home.laptop.path, home.inbox, home.office.path, home.copy
    on = dict(zip(folders, disks.split(", "), strict=True))
    give_disks(monkeypatch, on.__getitem__)
    assert home.prune() == ExitCode.OK
    assert said in capsys.readouterr().out
    assert len(images(home.laptop.path)) == (0 if "deleted" in said else 4)


def test_an_office_that_is_not_there_counts_only_on_another_machine(
    home: Home, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    """Here its disk may be in a drawer, or be this one."""
    home.office.path.rename(home.office.path.with_name("away"))
    assert home.prune() == ExitCode.OK
    assert "no office is known to have them on another disk" in capsys.readouterr().out
    monkeypatch.setattr("fieldcam.sync.places.gethostname", lambda: "another")
    assert home.prune() == ExitCode.OK
    assert "Images deleted here: 2 pictures" in capsys.readouterr().out


def test_what_is_new_or_waits_for_a_reading_stays(home: Home) -> None:
    bring_an_unread_one(home)
    home.laptop.walk(22)
    assert home.prune() == ExitCode.OK
    assert len(images(home.laptop.path)) == 4


def test_what_others_rely_on_and_a_folder_in_use_are_left_alone(
    home: Home, capsys: Capture
) -> None:
    assert main(["--data", str(home.office.path), "backup", str(home.copy)]) == ExitCode.OK
    assert main(["--data", str(home.office.path), "prune", "--yes"]) == ExitCode.OK
    assert "2 pictures must stay: this machine is the office" in capsys.readouterr().out
    with home.laptop.opened():
        assert home.prune() == ExitCode.STORAGE
    assert "Close it, then prune" in capsys.readouterr().err
    assert len(images(home.laptop.path)) == len(images(home.office.path)) == 4


def test_a_laptop_that_looked_into_an_inbox_like_an_office_can_still_prune(home: Home) -> None:
    other = Laptop(home.inbox.parent / "two")
    other.walk(21)
    other.send(home.inbox)
    home.laptop.pull(home.inbox)
    assert home.run("office", "ingest", str(home.inbox)) == ExitCode.OK
    home.run("backup", str(home.copy))
    assert home.prune() == ExitCode.OK
    assert images(home.laptop.path) == images(other.path)


def test_each_picture_that_stays_has_its_own_reason(home: Home, capsys: Capture) -> None:
    with home.laptop.opened() as store:
        same_images = MadeWalk(store, iter([7, 7]))
        for tag in (21, 22):
            same_images.accept(same_images.visit(), tag)
        store.save(raw_pair(99))
    home.laptop.send(home.inbox)
    home.office.ingest(home.inbox)
    home.run("backup", str(home.copy))
    home.laptop.walk(21)
    capsys.readouterr()
    home.run("prune")
    assert capsys.readouterr().out.splitlines()[2:6] == [
        "2 pictures can go, 0.0 MB: an office has them, and another disk.",
        "2 pictures must stay: another picture has the same image.",
        "1 picture must stay: not read or not decided on yet.",
        "1 picture must stay: no office confirms them.",
    ]


@pytest.mark.parametrize("after", [0, 1, 2])
def test_a_cut_leaves_what_verify_understands(
    home: Home, monkeypatch: pytest.MonkeyPatch, after: int
) -> None:
    """After the note, and after each file."""
    unlink, left = Path.unlink, [after]

    def cut(path: Path, missing_ok: bool = False) -> None:
        if path.suffix == ".pgm":
            if not left[0]:
                raise KeyboardInterrupt
            left[0] -= 1
        unlink(path, missing_ok)

    with monkeypatch.context() as patched:
        patched.setattr(Path, "unlink", cut)
        assert home.prune() != ExitCode.OK
    assert len(images(home.laptop.path)) == 4 - after
    found = verify(home.laptop.path)
    assert found.is_sound and found.elsewhere == after
    assert home.prune() == ExitCode.OK
    assert not images(home.laptop.path)


def test_whoever_reads_images_says_where_they_are(home: Home, capsys: Capture) -> None:
    home.prune()
    check_images(home.laptop.path)
    with home.laptop.opened() as store:
        assert not startup_check(store).sentences
        saved = saved_capture(store.database, home.captures[0])
        assert saved is not None
        with pytest.raises(ImageElsewhere, match=r"kept at the office .* and in "):
            read_back(saved)
    capsys.readouterr()
    assert home.run("verify") == ExitCode.OK
    assert "Kept at the office, and let go here: 4 images" in capsys.readouterr().out
    assert home.run("backup", str(home.copy.with_name("late"))) == ExitCode.OK
    assert "4 images kept at the office, and not in this copy" in capsys.readouterr().out
    assert home.run("sync", str(home.inbox), "--pull") == ExitCode.OK
    assert not images(home.laptop.path)
    assert home.run("sync", str(home.copy.with_name("new"))) == ExitCode.OK
    said = capsys.readouterr().out
    assert "4 image files not there: kept at the office" in said
    assert "not whole" not in said


@pytest.mark.parametrize("harm", [Path.unlink, flip_last_bit, lambda f: f.write_bytes(b"x")])
def test_the_office_brings_back_what_a_copy_lost_later(
    home: Home, harm: Callable[[Path], object], capsys: Capture
) -> None:
    before = images(home.copy)
    home.prune()
    harm(min(home.copy.glob("objects/*/*.pgm")))
    for _ in range(2):
        capsys.readouterr()
        assert home.run("backup", str(home.copy)) == ExitCode.STORAGE
        said = capsys.readouterr()
        assert "pictures that are here: 3 files, each read back" in said.out
        assert re.search(r"tag 1[12] of 21 May 2026: 1 image, at the office \S+$", said.out, re.M)
        assert f"`fieldcam --data OFFICE sync {home.copy}`" in said.err
    assert main(["--data", str(home.office.path), "sync", str(home.copy)]) == ExitCode.OK
    assert home.run("backup", str(home.copy)) == ExitCode.OK
    assert images(home.copy) == before


def test_a_lost_database_is_made_anew_without_the_images(home: Home) -> None:
    home.prune()
    (home.laptop.path / DATABASE_NAME).unlink()
    assert not verify(home.laptop.path).is_sound
    assert recover(home.laptop.path).pictures == 2
    with home.laptop.opened() as store:
        assert _captures(store) == set(home.captures)


def test_images_that_are_copied_back_are_here_again(home: Home) -> None:
    home.prune()
    shutil.copytree(home.copy / "objects", home.laptop.path / "objects", dirs_exist_ok=True)
    found = verify(home.laptop.path)
    assert found.is_sound and not found.elsewhere
    assert (home.laptop.path / FOLDER_NAME).is_dir()


def _captures(store: Store) -> set[str]:
    return {row["id"] for row in rows(store.database, "SELECT id FROM capture")}
