"""The kiosk on a booted Debian: its screen, its keys, a USB drive and a battery that dies.

Run it as root with `make test-marked MARK=laptop`. Each boot takes minutes of one core. It
tests the last commit, and leaves its screenshots in `build/laptop`.
"""

import re
import subprocess
import sys
from pathlib import Path
from random import Random
from time import sleep

import pytest
from support.laptop_disk import CLONE, FOLDER, build_disk, find_unsupported_reason
from support.virtual_laptop import VirtualLaptop, copy_disk

from fieldcam.errors import ExitCode
from fieldcam.storage.sync.layout import REMOTE_ID_NAME
from fieldcam.ui.cli import main

pytestmark = [pytest.mark.laptop, pytest.mark.timeout(4 * 3600)]

POWER_CUTS = 5
AS_FIELDCAM = "sudo -u fieldcam -H"
SAVE_CAPTURES = f"env -C {CLONE}/tests /opt/fieldcam/bin/python -m torture.until_power_cut"
APP_IS_OPEN = "See whether to thin again"
"""A plain row of the Start screen. OCR misreads a panel's title, and skips the highlighted row."""


@pytest.fixture(scope="module", autouse=True)
def _installed() -> None:
    if reason := find_unsupported_reason():
        pytest.skip(reason)
    build_disk()


def enable_unit(unit: str, disk: Path) -> Path:
    """Enable a unit as the guide says, shut down, and return the disk."""
    with VirtualLaptop(disk) as laptop:
        laptop.run("systemctl is-system-running --wait")
        laptop.run(f"sudo systemctl enable --now {unit}")
        laptop.shut_down()
    return disk


@pytest.fixture(scope="module")
def kiosk_disk(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return enable_unit("fieldcam-kiosk", copy_disk(tmp_path_factory.mktemp("kiosk") / "disk"))


def wait_for_app(laptop: VirtualLaptop, screenshot_name: str) -> None:
    laptop.run("systemctl is-system-running --wait")
    laptop.wait_for_text(APP_IS_OPEN, FOLDER / f"{screenshot_name}.png")


def check_screen_and_key(disk: Path, name: str) -> None:
    with VirtualLaptop(disk) as laptop:
        wait_for_app(laptop, name)
        laptop.press("w")
        laptop.wait_for_text("A block is one variety", FOLDER / f"{name}-after-key.png")


def test_kiosk_starts_at_boot_and_takes_a_key(kiosk_disk: Path, tmp_path: Path) -> None:
    check_screen_and_key(copy_disk(tmp_path / "disk", kiosk_disk), "kiosk")


def test_console_starts_at_boot_and_takes_a_key(tmp_path: Path) -> None:
    check_screen_and_key(enable_unit("fieldcam-console", copy_disk(tmp_path / "disk")), "console")


def format_drive(image: Path, size_kib: int) -> Path:
    subprocess.run(["mkfs.vfat", "-n", "FIELDCAM", "-C", image, str(size_kib)], check=True)
    return image


def test_usb_drive_gets_a_backup_and_a_full_one_is_reported(
    kiosk_disk: Path, tmp_path: Path
) -> None:
    full, empty = format_drive(tmp_path / "full", 256), format_drive(tmp_path / "empty", 65536)
    stranger = format_drive(tmp_path / "stranger", 65536)
    with VirtualLaptop(copy_disk(tmp_path / "disk", kiosk_disk)) as laptop:
        wait_for_app(laptop, "full-drive")
        # Both drives get the ID of a folder that the laptop has backed up to.
        laptop.run(f"{AS_FIELDCAM} fieldcam backup /tmp/fieldcam")
        (known := tmp_path / "known/fieldcam").mkdir(parents=True)
        (known / REMOTE_ID_NAME).write_text(laptop.run(f"cat /tmp/fieldcam/{REMOTE_ID_NAME}"))
        for drive in (full, empty):
            subprocess.run(["mcopy", "-s", "-i", drive, known, "::"], check=True)
        laptop.run(f"{AS_FIELDCAM} {SAVE_CAPTURES} 2>/dev/null | head -5")
        images = laptop.run("find /var/lib/fieldcam -name '*.pgm' -printf '%f\\n'").split()
        laptop.plug_in(stranger)
        laptop.wait_for_text("never used that drive", FOLDER / "unknown-drive.png")
        laptop.unplug(stranger)
        laptop.run("while test -e /dev/disk/by-label/FIELDCAM; do sleep 1; done")
        laptop.plug_in(full)
        laptop.wait_for_text("The drive may be full", FOLDER / "full-drive.png")
        sleep(60)  # Any other message would replace it in this time.
        laptop.wait_for_text("The drive may be full", FOLDER / "full-drive.png")
        laptop.unplug(full)
        laptop.run("while test -e /dev/disk/by-label/FIELDCAM; do sleep 1; done")
        laptop.plug_in(empty)
        laptop.wait_for_text("safe to remove the USB drive", FOLDER / "backup.png")
    subprocess.run(["mcopy", "-s", "-i", empty, "::fieldcam", tmp_path], check=True)
    assert main(["verify", str(tmp_path / "fieldcam")]) == ExitCode.OK
    assert len(images) >= 8 and set(images) == {path.name for path in tmp_path.rglob("*.pgm")}


def save_until_cut(
    laptop: VirtualLaptop, rng: Random, wrapper: str = ""
) -> tuple[set[str], set[str]]:
    """Return the IDs that were stored before, and the captures acknowledged before the cut."""
    laptop.start(f"{AS_FIELDCAM} {wrapper} {SAVE_CAPTURES}")
    lines = [laptop.read_line() for _ in range(rng.randint(3, 8))]
    sleep(rng.uniform(0.0, 0.5))
    laptop.cut_power()
    lines += iter(laptop.read_line, None)
    stored, *acknowledged = map(str, lines)
    assert all(re.fullmatch("[0-9a-f]{32}", each) for each in acknowledged), lines
    return set(stored.split()), set(acknowledged)


def test_power_cuts_lose_no_acknowledged_capture(kiosk_disk: Path, tmp_path: Path) -> None:
    disk, rng = copy_disk(tmp_path / "disk", kiosk_disk), Random(1)
    acknowledged: set[str] = set()
    for cuts in range(POWER_CUTS + 1):  # The last boot checks the last cut.
        with VirtualLaptop(disk) as laptop:
            wait_for_app(laptop, "after-power-cut")
            laptop.run(f"{AS_FIELDCAM} fieldcam verify")
            stored, added = save_until_cut(laptop, rng)
        assert acknowledged <= stored, f"after {cuts} cuts"
        sys.stdout.write(f"After {cuts} cuts, all {len(acknowledged)} captures are there.\n")
        acknowledged |= added


def test_power_cut_loses_captures_without_fsync(kiosk_disk: Path, tmp_path: Path) -> None:
    disk, rng = copy_disk(tmp_path / "disk", kiosk_disk), Random(1)
    with VirtualLaptop(disk) as laptop:
        laptop.run("systemctl is-system-running --wait")
        _, acknowledged = save_until_cut(laptop, rng, wrapper="eatmydata")
    with VirtualLaptop(disk) as laptop:
        laptop.run("systemctl is-system-running --wait")
        stored, _ = save_until_cut(laptop, rng)
    sys.stdout.write(f"{len(acknowledged - stored)} of {len(acknowledged)} captures are lost.\n")
    assert acknowledged - stored
