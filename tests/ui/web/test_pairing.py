"""The one-time secret, the stored hash of the cookie, and the addresses to listen on."""

import os
from pathlib import Path
from time import time
from unittest.mock import Mock, patch

import pytest

from fieldcam.errors import StorageFullError
from fieldcam.ui.web.addresses import LOOPBACK, ListenAddress, parse_address
from fieldcam.ui.web.pairing import BrowserPairing

ADDRESS = ListenAddress(LOOPBACK, 8765)


def pair(pairing: BrowserPairing) -> str:
    pairing.renew_secret()
    cookie = pairing.redeem(pairing.secret, ADDRESS)
    assert cookie is not None
    return cookie


def find_file() -> Path:
    (path,) = Path(os.environ["XDG_STATE_HOME"]).rglob("*.json")
    return path


def test_nobody_is_admitted_before_a_link_exists(tmp_path: Path) -> None:
    pairing = BrowserPairing(tmp_path)
    assert pairing.redeem("", ADDRESS) is None and not pairing.is_paired("")


@pytest.mark.parametrize("clock_step_s", [0, -3600, 7200])
@pytest.mark.parametrize(("age_s", "is_valid"), [(599, True), (601, False)])
def test_secret_lasts_ten_minutes_whatever_the_wall_clock_does(
    tmp_path: Path, age_s: int, is_valid: bool, clock_step_s: int
) -> None:
    pairing = BrowserPairing(tmp_path)
    with patch("fieldcam._util.system.get_uptime_ns", return_value=10**12) as uptime:
        pairing.renew_secret()
        secret = pairing.secret
        uptime.return_value += age_s * 10**9
        with patch("time.time", return_value=time() + age_s + clock_step_s):
            assert (pairing.redeem(secret, ADDRESS) is not None) is is_valid
        assert pairing.has_expired is not is_valid


def test_only_a_hash_is_stored_outside_the_data_folder(tmp_path: Path) -> None:
    cookie = pair(BrowserPairing(tmp_path))
    assert cookie not in find_file().read_text() and find_file().stat().st_mode & 0o077 == 0
    assert not list(tmp_path.iterdir())
    restarted = BrowserPairing(tmp_path)
    assert restarted.browser is not None and restarted.is_paired(cookie)
    assert not restarted.is_paired(restarted.browser.cookie_sha256)
    assert not BrowserPairing(tmp_path / "demo").is_paired(cookie)


def test_full_disk_does_not_bring_back_the_previous_browser(tmp_path: Path) -> None:
    pairing = BrowserPairing(tmp_path)
    first = pair(pairing)
    with patch("fieldcam.ui.web.pairing.write_durably", side_effect=StorageFullError("Full.")):
        assert pairing.is_paired(pair(pairing)) and not pairing.is_saved
    assert not BrowserPairing(tmp_path).is_paired(first)


@pytest.mark.parametrize(("old", "new"), [(b"{", b"\xff"), (b"8765", b"87650"), (b"127.", b"x")])
def test_damaged_file_admits_nobody(tmp_path: Path, old: bytes, new: bytes) -> None:
    pair(BrowserPairing(tmp_path))
    find_file().write_bytes(find_file().read_bytes().replace(old, new))
    assert BrowserPairing(tmp_path).browser is None


@pytest.mark.parametrize(
    ("text", "url"),
    [
        ("8000", "http://127.0.0.1:8000/"),
        ("localhost:81", "http://127.0.0.1:81/"),
        ("192.168.1.20:81", "http://192.168.1.20:81/"),
        ("[::1]:81", "http://[::1]:81/"),
    ],
)
def test_address_is_loopback_unless_a_host_is_given(text: str, url: str) -> None:
    assert parse_address(text).format_url() == url


@pytest.mark.parametrize(
    ("text", "hosts"),
    [
        ("0.0.0.0:81", ["100.70.1.2", "192.168.77.5", "192.0.0.2"]),
        ("[::]:81", ["100.70.1.2", "192.168.77.5", "[fd00:1::2]", "192.0.0.2", "[fd00:3::2]"]),
    ],
)
def test_wildcard_has_a_link_for_each_network(text: str, hosts: list[str]) -> None:
    interfaces = {
        "lo": ["127.0.0.1", "::1"],
        "vpn": ["100.70.1.2"],
        "usb0": ["fd00:2::2", "192.168.77.5"],
        "wlan0": ["fe80::1%wlan0", "fd00:1::2", "fd00:1::3"],
        "iphone": ["192.0.0.2", "fd00:3::2"],
    }
    addresses = {
        name: [Mock(family=ListenAddress(host, 0).family, address=host) for host in own]
        for name, own in interfaces.items()
    }
    with (
        patch("psutil.net_if_addrs", return_value=addresses),
        patch("psutil.net_if_stats", return_value=dict.fromkeys(interfaces, Mock(isup=True))),
        patch("socket.has_dualstack_ipv6", return_value=True),
    ):
        links = parse_address(text).format_url("p/x").split(" or ")
    assert links == [f"http://{host}:81/p/x" for host in hosts]
