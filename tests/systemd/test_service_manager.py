"""The app's sd_notify messages, received on a test socket."""

import asyncio
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest
from support.screens import SMALL, AppDriver

from fieldcam._util.systemd import (
    PINGS_PER_PERIOD,
    ServiceManager,
    ServiceState,
    get_service_manager,
)


@pytest.fixture(params=["a path", "a name"])
def listener(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[tuple[str, socket.socket]]:
    """The socket's address in systemd's format, and the socket."""
    by_name = request.param == "a name"
    address = f"@fieldcam-{tmp_path.name}-{id(request)}" if by_name else str(tmp_path / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as bound:
        bound.bind(address.replace("@", "\0") if by_name else address)
        bound.settimeout(5)
        yield address, bound


def test_each_notification_is_one_datagram(listener: tuple[str, socket.socket]) -> None:
    address, bound = listener
    manager = get_service_manager({"NOTIFY_SOCKET": address, "WATCHDOG_USEC": "90000000"})
    assert manager.ping_interval_s == 90 / PINGS_PER_PERIOD
    for word in ServiceState:
        manager.notify(word)
        assert bound.recv(100) == word.encode()


@pytest.mark.parametrize(
    "environment",
    [{}, {"NOTIFY_SOCKET": "/nowhere/notify"}, {"WATCHDOG_USEC": "soon"}, {"WATCHDOG_USEC": "0"}],
)
def test_notifications_work_without_listener(environment: dict[str, str]) -> None:
    manager = get_service_manager(environment)
    manager.notify(ServiceState.READY)
    assert manager.ping_interval_s is None


@pytest.mark.integration
@pytest.mark.parametrize("answers", [True, False])
def test_ui_loop_feeds_watchdog_while_worker_responds(
    tmp_path: Path, answers: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    address = str(tmp_path / "notify")

    async def run(bound: socket.socket) -> None:
        driven = AppDriver()
        driven.walk.is_responsive = answers
        driven.app.manager = ServiceManager(address, ping_interval_s=0.01)
        async with driven.app.run_test(size=SMALL) as pilot:
            await pilot.pause(0.1)

    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as bound:
        bound.bind(address)
        asyncio.run(run(bound))
        bound.settimeout(0)
        assert bound.recv(100) == ServiceState.READY.encode()
        if answers:
            assert bound.recv(100) == ServiceState.ALIVE.encode()
        else:
            with pytest.raises(BlockingIOError):
                bound.recv(100)
