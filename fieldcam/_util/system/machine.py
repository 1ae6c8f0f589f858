"""The computer's identity, clocks, cores, memory, network and desktop."""

import ctypes
import os
import socket
import subprocess
import sys
import time
from contextlib import suppress
from functools import cache
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from pathlib import Path

if sys.platform == "win32":
    import msvcrt
    import winreg

_IPV4_OVER_IPV6 = ip_network("192.0.0.0/29")
"""What a phone gives out on a mobile network that has only IPv6 (RFC 7335)."""


def read_machine_id() -> str:
    """Return the confidential ID of this installation, or an empty string if it has none."""
    if sys.platform == "win32":
        path = r"SOFTWARE\Microsoft\Cryptography"
        with suppress(OSError), winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, path) as key:
            return str(winreg.QueryValueEx(key, "MachineGuid")[0])
    if sys.platform == "darwin":
        uuid = ctypes.create_string_buffer(16)
        timeout = (ctypes.c_long * 2)(5, 0)
        if ctypes.CDLL(None).gethostuuid(uuid, timeout) == 0:
            return uuid.raw.hex()
    for name in ("/etc/machine-id", "/var/lib/dbus/machine-id"):
        with suppress(OSError, UnicodeDecodeError):
            if identifier := Path(name).read_text(encoding="ascii").strip():
                return identifier
    return ""


@cache
def read_boot_id() -> str:
    """Return text that changes when the machine restarts."""
    with suppress(OSError):
        return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
    import psutil

    return f"booted at {psutil.boot_time():.0f}"


def get_uptime_ns() -> int:
    """Return the time of a monotonic clock that keeps running while the machine is suspended."""
    if sys.platform == "win32":
        return time.monotonic_ns()
    return time.clock_gettime_ns(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


def count_cores() -> int:
    """Return the number of cores that this process's affinity and its container allow."""
    from loky import cpu_count

    return int(cpu_count())


def measure_free_memory_bytes() -> int:
    """Return how much memory new processes can use without swapping."""
    import psutil

    return int(psutil.virtual_memory().available)


def list_network_addresses() -> dict[str, str]:
    """Return the name of each connected network interface by its address, without loopback.

    An interface has an IPv6 address here only if it has no IPv4 address that others can reach.
    """
    import psutil

    connected = {name for name, status in psutil.net_if_stats().items() if status.isup}
    interfaces = {}
    for name, addresses in psutil.net_if_addrs().items():
        if name not in connected:
            continue
        families = socket.AF_INET, socket.AF_INET6
        hosts = [ip_address(each.address) for each in addresses if each.family in families]
        chosen: list[IPv4Address | IPv6Address] = []
        chosen += [host for host in hosts if host.version == 4 and not host.is_loopback]
        if all(host.is_link_local or host in _IPV4_OVER_IPV6 for host in chosen):
            # A browser cannot open a link-local IPv6 address.
            routable = [host for host in hosts if not (host.is_loopback or host.is_link_local)]
            chosen += [host for host in routable if host.version == 6][:1]
        interfaces.update(dict.fromkeys(map(str, chosen), name))
    return interfaces


def open_in_browser(page: Path | str) -> None:
    """Show a file or a URL if there is a desktop. A text browser would take over the terminal."""
    target = str(page.resolve()) if isinstance(page, Path) else page
    with suppress(OSError, subprocess.TimeoutExpired):  # Some launchers wait for the browser.
        if sys.platform == "win32":
            os.startfile(target)
        elif sys.platform != "linux" or any(map(os.environ.get, ("DISPLAY", "WAYLAND_DISPLAY"))):
            command = ["xdg-open" if sys.platform == "linux" else "open", target]
            nothing = subprocess.DEVNULL
            subprocess.Popen(command, stdin=nothing, stdout=nothing, stderr=nothing).wait(5)


def can_draw_app() -> bool:
    """Return whether the terminal understands escape sequences, enabling them on Windows."""
    if sys.platform == "win32":
        kernel = ctypes.windll.kernel32
        mode = ctypes.c_ulong()
        escape_sequences = 4
        console = ctypes.c_void_p(msvcrt.get_osfhandle(1))
        is_console = kernel.GetConsoleMode(console, ctypes.byref(mode))
        return bool(is_console and kernel.SetConsoleMode(console, mode.value | escape_sequences))
    return os.environ.get("TERM", "") not in ("", "dumb", "unknown")
