"""Commands for a running emulator, sent one per line through a named pipe.

The commands are `unplug`, `plug`, `plug usb2`, `press` (the shutter button), `next` (the next
cluster), and the name of any fault with a repeat count, such as `dark 2`.
"""

import os
import select
import sys
import threading
from collections.abc import Callable
from pathlib import Path

from .descriptors import Speed
from .faults import Fault
from .shapes import EmulatedRig

_LOOK_S = 0.1


class Orders:
    """A background thread that executes the commands written to a pipe."""

    def __init__(self, path: Path, head: EmulatedRig, go_on: Callable[[], object]) -> None:
        self.path = path
        self._head = head
        self._go_on = go_on
        self._closing = threading.Event()
        os.mkfifo(path)
        # Open for reading and writing, so that the pipe stays open after the first writer closes
        # it.
        self._pipe = os.open(path, os.O_RDWR)
        self._thread = threading.Thread(target=self._read, name="orders", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._closing.set()
        self._thread.join()
        os.close(self._pipe)

    def execute(self, line: str) -> None:
        """Execute one command, raising ValueError if it is invalid."""
        match line.split():
            case ["unplug"]:
                self._head.unplug()
            case ["plug"]:
                self._head.plug()
            case ["plug", "usb2"]:
                self._head.plug(Speed.HIGH)
            case ["press"]:
                self._head.cameras[0].press_shutter()
            case ["next"]:
                self._go_on()
            case [name]:
                self._arm(Fault(name), 1)
            case [name, times]:
                self._arm(Fault(name), int(times))

    def _arm(self, fault: Fault, times: int) -> None:
        for camera in self._head.cameras:
            camera.faults.arm(fault, times)

    def _read(self) -> None:
        rest = ""
        while not self._closing.is_set():
            if not select.select([self._pipe], [], [], _LOOK_S)[0]:
                continue
            *lines, rest = (rest + os.read(self._pipe, 4096).decode()).split("\n")
            for line in lines:
                try:
                    self.execute(line)
                except ValueError as error:
                    sys.stderr.write(f"emulated camera: {error}\n")
