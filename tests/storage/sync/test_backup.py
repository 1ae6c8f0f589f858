"""A backup is a complete copy that is verified by reading it back and can be restored."""

from collections.abc import Callable
from pathlib import Path

import pytest
from support.sync import Laptop, content, images
from support.walks.stored import tamper

from fieldcam.errors import ExitCode
from fieldcam.ui.cli.main import main

Capture = pytest.CaptureFixture[str]


def back_up(laptop: Laptop, target: Path | str) -> int:
    return main(["--data", str(laptop.path), "backup", str(target)])


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    made = Laptop(tmp_path / "one")
    made.walk(11, 12)
    return made


def test_new_machine_restores_everything(tmp_path: Path, laptop: Laptop, capsys: Capture) -> None:
    copy = tmp_path / "copy"
    for _ in range(2):
        assert back_up(laptop, copy) == ExitCode.OK
        assert "holds all photos and records: 6 files, all verified" in capsys.readouterr().out
    new = Laptop(tmp_path / "new")
    new.pull(copy)
    assert content(new.path) >= content(laptop.path)
    assert images(new.path) == images(laptop.path)


@pytest.mark.parametrize("kind", ["objects", "journal"])
@pytest.mark.parametrize("harm", [lambda f: f.write_bytes(b"x"), Path.unlink], ids=["torn", "gone"])
def test_corrupt_file_in_backup_is_rewritten(
    tmp_path: Path, laptop: Laptop, kind: str, harm: Callable[[Path], object]
) -> None:
    copy = tmp_path / "copy"
    back_up(laptop, copy)
    file = next(path for path in (copy / kind).rglob("*") if path.is_file())
    before = file.read_bytes()
    harm(file)
    assert back_up(laptop, copy) == ExitCode.OK
    assert file.read_bytes() == before


def test_corrupt_local_image_fails_backup(tmp_path: Path, laptop: Laptop, capsys: Capture) -> None:
    next(laptop.path.rglob("*.pgm")).write_bytes(b"x")
    assert back_up(laptop, tmp_path / "copy") == ExitCode.STORAGE
    assert "1 file could not be copied. Run `fieldcam verify`" in capsys.readouterr().err


@pytest.mark.parametrize("inside", [".", "objects"])
def test_backup_inside_data_folder_is_rejected(
    inside: str, laptop: Laptop, capsys: Capture
) -> None:
    before = content(laptop.path)
    assert back_up(laptop, laptop.path / inside) == ExitCode.BAD_INPUT
    assert "is inside the data folder" in capsys.readouterr().err
    assert content(laptop.path) == before


def test_backup_target_must_be_folder(laptop: Laptop, capsys: Capture) -> None:
    assert back_up(laptop, "crew@office:inbox") == ExitCode.BAD_INPUT
    assert "`fieldcam sync crew@office:inbox`" in capsys.readouterr().err


@pytest.mark.integration
def test_unreachable_remotes_do_not_block_others(
    tmp_path: Path, laptop: Laptop, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This happens at night, with no network or with the USB drive in someone's pocket."""
    stick = tmp_path / "media/stick"
    stick.mkdir(parents=True)
    back_up(laptop, stick / "fieldcam")
    back_up(laptop, tmp_path / "copy")
    (stick / "fieldcam").rename(tmp_path / "away")
    monkeypatch.setattr("fieldcam._util.system.drives.MEDIA_FOLDERS", (tmp_path / "media",))
    laptop.walk(21)
    assert main(["--data", str(laptop.path), "sync"]) == ExitCode.OK
    assert "does not exist. Plug in" in capsys.readouterr().err
    assert not (stick / "fieldcam").exists()
    assert images(tmp_path / "copy") == images(laptop.path)


def test_truncated_log_is_sent_again(tmp_path: Path, laptop: Laptop) -> None:
    laptop.send(stick := tmp_path / "stick")
    (log,) = stick.glob("journal/*/*")
    whole = log.read_bytes()
    log.write_bytes(whole[:-100])
    laptop.send(stick)
    assert log.read_bytes() == whole


@pytest.mark.integration
@pytest.mark.parametrize("which", ["objects/*/*", "journal/*/*"])
def test_backup_can_be_verified_and_is_never_recovered(
    tmp_path: Path, laptop: Laptop, which: str, capsys: Capture
) -> None:
    back_up(laptop, copy := tmp_path / "copy")
    assert main(["--data", str(copy), "verify"]) == main(["verify", str(copy)]) == ExitCode.OK
    file = min(copy.glob(which))
    file.write_bytes(file.read_bytes().replace(b"5", b"6", 1))
    before = set(copy.rglob("*"))
    capsys.readouterr()
    assert main(["verify", str(copy)]) == ExitCode.STORAGE
    assert "fieldcam recover" not in "".join(capsys.readouterr())
    assert main(["--data", str(copy), "recover"]) != ExitCode.OK
    assert set(copy.rglob("*")) == before


@pytest.mark.integration
def test_backup_does_not_follow_a_link_out_of_its_folder(tmp_path: Path, laptop: Laptop) -> None:
    copy, elsewhere = tmp_path / "copy", tmp_path / "elsewhere"
    back_up(laptop, copy)
    (copy / "journal").rename(elsewhere)
    (copy / "journal").symlink_to(elsewhere)
    next(elsewhere.glob("*/*")).write_text("mine")
    before = set(elsewhere.rglob("*"))
    back_up(laptop, copy)
    assert set(elsewhere.rglob("*")) == before
    assert next(elsewhere.glob("*/*")).read_text() == "mine"


def test_backup_fails_if_a_restore_would_lack_an_entry(tmp_path: Path, laptop: Laptop) -> None:
    tamper(laptop.path, "UPDATE journal SET entry = replace(entry, 'accept', 'retake')")
    assert back_up(laptop, tmp_path / "copy") == ExitCode.STORAGE


def test_backup_of_caliper_sizes_counts_no_files(tmp_path: Path, capsys: Capture) -> None:
    laptop = Laptop(tmp_path / "one")
    table = tmp_path / "sizes.csv"
    table.write_text("cluster,fruit,2026-05-10,2026-05-14\n1,1,7.1,9.3\n")
    assert main(["--data", str(laptop.path), "import", str(table), "--block", "A"]) == ExitCode.OK
    assert back_up(laptop, tmp_path / "copy") == ExitCode.OK
    assert "holds all records, all verified" in capsys.readouterr().out
