"""What fieldcam uses of pyusb."""

from collections.abc import Callable
from ctypes import CDLL

from usb.backend import IBackend

class _LibUSB(IBackend):
    lib: CDLL
    def __init__(self, lib: CDLL) -> None: ...

def get_backend(find_library: Callable[[str], str | None] | None = None) -> _LibUSB | None: ...
