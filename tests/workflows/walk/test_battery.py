"""Battery status, read from a folder laid out like the kernel's sysfs."""

from pathlib import Path

from fieldcam.workflows.walk.device_status import Battery, read_batteries


def write_power_supply(folder: Path, name: str, **files: str) -> None:
    (folder / name).mkdir()
    for file, text in files.items():
        (folder / name / file).write_text(f"{text}\n")


def test_only_system_batteries_count(tmp_path: Path) -> None:
    write_power_supply(tmp_path, "AC", type="Mains", online="1")
    write_power_supply(tmp_path, "BAT0", type="Battery", capacity="87", status="Discharging")
    write_power_supply(
        tmp_path, "BAT1", type="Battery", capacity="4", status="Charging", scope="System"
    )
    write_power_supply(
        tmp_path, "mouse", type="Battery", capacity="50", status="Unknown", scope="Device"
    )
    write_power_supply(tmp_path, "odd", type="Battery")
    assert read_batteries(tmp_path) == (Battery(87, "discharging"), Battery(4, "charging"))


def test_missing_battery_gives_no_status(tmp_path: Path) -> None:
    assert read_batteries(tmp_path) == read_batteries(tmp_path / "absent") == ()
