"""A unit's outcome, from systemd's environment variables to the message on screen."""

import asyncio
from datetime import datetime
from pathlib import Path

import pytest
from support.factories.states import AIM
from support.screens import SMALL, AppDriver, until

from fieldcam._util.systemd import (
    STICK,
    ServiceManager,
    format_unit_message,
    pop_unit_messages,
    save_unit_message,
)
from fieldcam.errors import ExitCode
from fieldcam.ui.cli.main import main

AT = datetime(2026, 5, 21, 21, 4)


@pytest.mark.parametrize(
    ("unit", "result", "status", "expected"),
    [
        ("fieldcam-sync.service", "exit-code", "5", "Syncing photos to the office failed"),
        ("fieldcam-sync.service", "exit-code", "5", ExitCode.REMOTE.meaning),
        ("fieldcam-verify.service", "exit-code", "4", ExitCode.STORAGE.meaning),
        ("fieldcam-verify.service", "exit-code", "203", "It exited with status 203"),
        ("fieldcam-kiosk.service", "watchdog", "ABRT", "stopped responding"),
        ("fieldcam-kiosk.service", "signal", "SEGV", "signal SEGV"),
        ("other.service", "", "", "other.service failed on 21 May at 21:04"),
        ("fieldcam-stick.service", "exit-code", "4", "may be full, or a file corrupted"),
        (STICK, "", "", "It is safe to remove the USB drive"),
    ],
)
def test_each_outcome_has_message(unit: str, result: str, status: str, expected: str) -> None:
    monitor = {"MONITOR_SERVICE_RESULT": result, "MONITOR_EXIT_STATUS": status}
    assert expected in format_unit_message(unit, monitor, AT)


def test_latest_notification_of_each_unit_is_shown_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("MONITOR_SERVICE_RESULT", "timeout")
    assert pop_unit_messages() == ()
    for unit in ("fieldcam-sync.service", "fieldcam-sync.service", STICK):
        assert main(["systemd", "notify", unit]) == ExitCode.OK
    reported = capsys.readouterr().out.splitlines()
    assert list(pop_unit_messages()) == reported[1:]
    assert pop_unit_messages() == ()


@pytest.mark.integration
def test_screen_shows_notification(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr("fieldcam.ui.tui.app.UNITS_EVERY_S", 0.01)

    async def run() -> str:
        driven = AppDriver()
        driven.app.manager = ServiceManager(ping_interval_s=30)
        async with driven.app.run_test(size=SMALL) as driven.pilot:
            await driven.send(AIM)
            save_unit_message(STICK, format_unit_message(STICK, {}, AT))
            await until(driven, "USB drive")
            return driven.text

    assert "It is safe to remove the USB drive." in asyncio.run(run())
    assert pop_unit_messages() == ()
