"""A camera's features by name, whatever the transport of its registers.

The `genicam` library evaluates the feature file. It is native code, which a faulty file can crash
or keep busy forever, so it runs in a subprocess (`evaluator`). That process has no access to the
camera, and asks this one to read and write each register.
"""

import pickle
import time
from typing import Any, Protocol, cast

from fieldcam._util.subprocesses import ProtocolError, Subprocess, SubprocessExitedError
from fieldcam.camera.genapi.feature_file import ASK_MANUFACTURER_HINT, FeatureFile
from fieldcam.camera.genapi.library import start_evaluator
from fieldcam.errors import (
    CameraUnresponsiveError,
    FeatureAccessError,
    FeatureFileError,
    FieldcamError,
)

Value = int | float | bool | str
Entry = dict[str, Any]
"""A feature as `fieldcam camera features --json` lists it. None means unknown."""
TIMEOUT_S = 60.0
"""The limit for each step of a request, without the time in which the library waits for a core."""
MAX_ACCESSES = 10_000
"""A request that reads or writes more registers is in an endless loop."""
POLLING_S = 0.01


class Registers(Protocol):
    """A device's address space, as exposed by its control channel.

    Both methods raise DeviceError if the device does not respond or refuses.
    """

    def read(self, address: int, length: int) -> bytes:
        """Read exactly `length` bytes."""

    def write(self, address: int, data: bytes) -> None:
        """Write bytes to a register address."""


class NodeMap:
    """The features of a feature file, bound to one camera's registers. It is not thread-safe.

    Its methods raise MissingFeatureError if there is no feature of that name and type,
    FeatureAccessError if the feature does not allow the request, and any error of the registers.
    After a crash of the library they raise CameraUnresponsiveError, so the camera gets reopened.
    """

    def __init__(self, document: FeatureFile, registers: Registers) -> None:
        """Start the subprocess.

        Raises:
            GenicamLibraryError: If the library can't be loaded.
            FeatureFileError: If the library rejects the file.
        """
        self.document = document
        self._registers = registers
        self._process: Subprocess | None = start_evaluator()
        try:
            self._call("load", document.xml, document.device_ports)
        except FeatureFileError as error:
            self.close()
            raise FeatureFileError(error.message, ASK_MANUFACTURER_HINT) from error

    def is_available(self, name: str) -> bool:
        """Return whether the camera has a feature that can currently be read or written."""
        return name in self.document.nodes and self._call("get_access", name) not in ("NI", "NA")

    def is_readable(self, name: str) -> bool:
        """Return whether a feature can currently be read."""
        return self._call("get_access", name) in ("RO", "RW")

    def list_choices(self, name: str) -> tuple[str, ...]:
        """Return the entries that an enumeration currently offers."""
        return tuple(self._call("list_choices", name))

    def read(self, name: str) -> Value:
        """Read a feature's value from the camera, never from a cache."""
        return cast(Value, self._call("read", name))

    def read_integer(self, name: str) -> int:
        """Read a feature that must be an integer or a Boolean."""
        value = self.read(name)
        if not isinstance(value, int):
            raise FeatureAccessError(f"{name} is {value!r} instead of an integer.")
        return value

    def write(self, name: str, value: Value) -> None:
        """Set a feature. Booleans and "On" or "Off" are interchangeable, as cameras use either."""
        self._call("write", name, value)

    def execute(self, name: str) -> None:
        """Start a command without waiting for it to finish."""
        self._call("execute", name)

    def run(self, name: str, timeout_s: float) -> None:
        """Execute a command that may change any other feature, and wait for it to finish."""
        ends_s = time.monotonic() + timeout_s
        self.execute(name)
        while not self._call("poll", name):
            if time.monotonic() >= ends_s:
                raise FeatureAccessError(f"{name} did not finish within {timeout_s:g} s.")
            time.sleep(POLLING_S)

    def describe(self, name: str) -> Entry:
        """Return a feature's current access mode, and its value, range or entries if it has any."""
        return dict(self._call("describe", name))

    def close(self) -> None:
        """Stop the subprocess. Closing twice is harmless."""
        if self._process is not None:
            self._process.close()
            self._process = None

    def _call(self, *request: object) -> Any:  # noqa: ANN401
        """Call a method of `Evaluator`, and serve its register accesses until it returns."""
        accesses = 0
        try:
            kind, content = self._exchange(request)
            while kind in ("read", "write"):
                accesses += 1
                if accesses > MAX_ACCESSES:
                    raise _make_unresponsive_error()
                try:
                    answer = getattr(self._registers, kind)(*content)
                except FieldcamError as error:
                    answer = error
                kind, content = self._exchange(answer)
        except BaseException:
            self.close()  # The subprocess may still be waiting in the middle of this request.
            raise
        if kind == "error":
            raise content
        return content

    def _exchange(self, message: object) -> tuple[str, Any]:
        if self._process is None:
            raise _make_unresponsive_error()
        try:
            return cast(tuple[str, Any], pickle.loads(self._process.request(message, TIMEOUT_S)))
        except (SubprocessExitedError, ProtocolError, TimeoutError) as error:
            raise _make_unresponsive_error() from error


def _make_unresponsive_error() -> CameraUnresponsiveError:
    return CameraUnresponsiveError(
        "The GenICam library crashed or took too long on the camera's feature file.",
        "Reconnect the camera. If this happens again, update its firmware.",
    )
