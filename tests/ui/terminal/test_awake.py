"""A walk keeps the computer awake, or says that it can't."""

import os
from pathlib import Path
from queue import SimpleQueue

import pytest

from fieldcam.ui.terminal.awake import MAY_SLEEP, inhibit_idle, stay_awake


def install_inhibitor(folder: Path, monkeypatch: pytest.MonkeyPatch, script: str) -> None:
    (folder / "systemd-inhibit").write_text(f"#!/bin/sh\n{script}")
    (folder / "systemd-inhibit").chmod(0o755)
    monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
    monkeypatch.setenv("DBUS_SESSION_BUS_ADDRESS", f"unix:path={folder}/no-bus")
    monkeypatch.delenv("WAKEPY_FAKE_SUCCESS", raising=False)


@pytest.mark.parametrize("desktop", ["", "sway"])
def test_logind_holds_the_lock_which_is_enough_without_a_desktop(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, desktop: str
) -> None:
    lock = tmp_path / "lock"
    install_inhibitor(tmp_path, monkeypatch, f'touch "{lock}"; shift 3; "$@"; rm "{lock}"')
    monkeypatch.setenv("XDG_CURRENT_DESKTOP", desktop)
    with inhibit_idle() as is_held:
        assert lock.exists() and is_held == (not desktop)
    assert not lock.exists()


def test_desktop_inhibitor_is_preferred(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    install_inhibitor(tmp_path, monkeypatch, "exit 1")
    monkeypatch.setenv("WAKEPY_FAKE_SUCCESS", "1")
    with inhibit_idle() as is_held:
        assert is_held


def test_failure_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    install_inhibitor(tmp_path, monkeypatch, "exit 1")
    reports = SimpleQueue[str]()
    with stay_awake(reports.put):
        assert reports.get() == MAY_SLEEP
