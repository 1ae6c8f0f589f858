"""A laptop in QEMU, with a screen, a keyboard, a USB port and a battery that can die.

The screen is read by OCR, as a person would see it. Commands go to systemd's debug shell on a
serial port. A kernel option switches it on, so the disk needs no login.
"""

import json
import socket
import subprocess
from pathlib import Path
from time import monotonic, sleep
from types import TracebackType
from typing import Self

from support.laptop_disk import DISK, ROOT

PATIENCE_S = 900.0
"""Emulation is some 20 times slower than the machine."""
_KERNEL_OPTIONS = "root=/dev/vda ro quiet mitigations=off systemd.debug_shell=ttyS0"
_END = "status="
"""Starts the line that follows a command's output."""


def copy_disk(copy: Path, original: Path = DISK) -> Path:
    """Create a disk that starts as `original`, which stays unchanged, and return its path."""
    original_format = "raw" if original == DISK else "qcow2"
    command = ["qemu-img", "create", "-q", "-f", "qcow2", "-F", original_format]
    subprocess.run([*command, "-b", original, copy], check=True)
    return copy


class VirtualLaptop:
    """A running laptop. Leaving its `with` block cuts the power, which loses the page cache."""

    def __init__(self, disk: Path) -> None:
        """Power on from a disk of `copy_disk`. Entering the `with` block waits for the shell."""
        self._monitor, monitor_end = socket.socketpair()
        self._serial, serial_end = socket.socketpair()
        command = [
            "qemu-system-x86_64", "-machine", "q35", "-cpu", "Nehalem", "-m", "2048",
            "-kernel", str(ROOT / "vmlinuz"), "-initrd", str(ROOT / "initrd.img"),
            "-append", _KERNEL_OPTIONS, "-drive", f"file={disk},if=virtio", "-nic", "none",
            "-display", "none", "-vga", "virtio", "-device", "qemu-xhci",
            "-chardev", f"socket,id=qmp,fd={monitor_end.fileno()}", "-mon", "qmp,mode=control",
            "-chardev", f"socket,id=serial,fd={serial_end.fileno()}", "-serial", "chardev:serial",
        ]  # fmt: skip
        with monitor_end, serial_end:
            ends = (monitor_end.fileno(), serial_end.fileno())
            self._qemu = subprocess.Popen(command, stdin=subprocess.DEVNULL, pass_fds=ends)
        for connection in (self._monitor, self._serial):
            connection.settimeout(PATIENCE_S)
        self._replies = self._monitor.makefile(encoding="utf-8")
        self._output = self._serial.makefile(encoding="utf-8", errors="replace", newline="\n")

    def __enter__(self) -> Self:
        try:
            self._ask_qemu("qmp_capabilities")
            while self._output.read(1) not in ("#", ""):  # The shell's prompt.
                pass
            self.run("stty -echo; set +o emacs; PS1=; export SYSTEMD_COLORS=0 SYSTEMD_PAGER=")
        except BaseException:
            self.cut_power()
            raise
        return self

    def __exit__(
        self, kind: type | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.cut_power()
        for stream in (self._replies, self._output, self._monitor, self._serial):
            stream.close()

    def cut_power(self) -> None:
        """Stop at once. Output that was already sent can still be read."""
        self._qemu.kill()
        self._qemu.wait()

    def shut_down(self) -> None:
        """Power off in an orderly way."""
        self.start("systemctl poweroff")
        self._qemu.wait(PATIENCE_S)

    def start(self, command: str) -> None:
        """Start a shell command as root; `read_line` returns its output."""
        self._serial.sendall(f"{command}\n".encode())

    def read_line(self) -> str | None:
        """Return the next whole line of output, or None once the power is off."""
        line = self._output.readline()
        return line.strip() if line.endswith("\n") else None

    def run(self, command: str) -> str:
        """Run a shell command as root, assert that it succeeds, and return its output."""
        self.start(f"{command}; printf '\\n{_END}%s\\n' $?")
        lines = []
        while (line := self.read_line()) is not None and not line.startswith(_END):
            lines.append(line)
        output = "\n".join(lines).strip()
        assert line == f"{_END}0", f"{command}: {line}\n{output}"
        return output

    def press(self, key: str) -> None:
        """Press a key of the keyboard, by QEMU's name for it, such as "f1" or "ret"."""
        self._ask_qemu("send-key", keys=[{"type": "qcode", "data": key}])

    def plug_in(self, drive: Path) -> None:
        """Plug in a USB drive with the content of an image file."""
        options = {"node-name": drive.stem, "driver": "file", "filename": str(drive)}
        self._ask_qemu("blockdev-add", **options)
        self._ask_qemu("device_add", driver="usb-storage", drive=drive.stem, id=drive.stem)

    def unplug(self, drive: Path) -> None:
        """Pull out a USB drive."""
        self._ask_qemu("device_del", id=drive.stem)

    def wait_for_text(self, text: str, screenshot: Path) -> None:
        """Assert that a text appears on the screen, and leave the last picture in `screenshot`."""
        deadline_s = monotonic() + PATIENCE_S
        while True:
            self._ask_qemu("screendump", filename=str(screenshot), format="png")
            reader = ["tesseract", str(screenshot), "-", "--psm", "11"]
            shown = subprocess.run(reader, capture_output=True, text=True, check=True).stdout
            if text in " ".join(shown.split()):
                return
            assert monotonic() < deadline_s, f"{screenshot} does not show {text!r}:\n{shown}"
            sleep(5)

    def _ask_qemu(self, command: str, **arguments: object) -> None:
        self._monitor.sendall(json.dumps({"execute": command, "arguments": arguments}).encode())
        while "return" not in (reply := json.loads(self._replies.readline())):
            assert "error" not in reply, reply
