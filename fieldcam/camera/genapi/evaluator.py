"""The subprocess of a `NodeMap`, and the only module that loads the `genicam` library.

A request names a method of `Evaluator` and its arguments. Each reply is a pair of a kind and its
content. "read" and "write" ask the parent to access a register, and "result" or "error" ends the
request.
"""

import math
import pickle
import signal
from collections.abc import Callable, Sequence
from queue import SimpleQueue
from threading import Thread
from typing import Any, cast

from genicam import genapi

from fieldcam._util import system
from fieldcam._util.subprocesses import serve
from fieldcam.camera.genapi.faults import remove_faults
from fieldcam.camera.genapi.feature_file import ASK_MANUFACTURER_HINT
from fieldcam.errors import (
    CameraRefusedError,
    FeatureAccessError,
    FeatureFileError,
    FieldcamError,
    MissingFeatureError,
)

MAX_CPU_S, MAX_MEMORY_BYTES = 5.0, 1 << 30
"""The limits of one request. Loading a real file of 1 MB takes a fifth of a second."""
MAX_REGISTER_BYTES = 1 << 16
MAX_LISTED_REGISTER_BYTES = 256
"""A longer register holds a file or table rather than a setting."""
NUMBERS = (genapi.IInteger, genapi.IFloat)
SETTINGS = (*NUMBERS, genapi.IBoolean, genapi.IEnumeration)
REASONS = {
    "NI": "this camera does not have it",
    "NA": "it is not available with the camera's current settings",
    "WO": "it is write-only",
    "RO": "it is read-only or currently locked",
}


class ParentPort(genapi.AbstractPort):  # type: ignore[misc]
    """The camera's registers, which the parent process accesses on request."""

    def __init__(self) -> None:
        super().__init__()
        self.received: SimpleQueue[Any] = SimpleQueue()
        self.replies: SimpleQueue[tuple[str, object]] = SimpleQueue()

    def get_access_mode(self) -> object:
        """Allow reading and writing."""
        return genapi.EAccessMode.RW

    def read(self, address: int, length: int) -> object:
        """Return a register's bytes, unless there are so many that the parent would hang."""
        if length > MAX_REGISTER_BYTES:
            raise ValueError(f"its register has {length:,} bytes")
        return self._ask("read", address, length)

    def write(self, address: int, data: bytes) -> None:
        """Write a register's bytes."""
        self._ask("write", address, bytes(data))

    def _ask(self, kind: str, address: int, argument: object) -> object:
        self.replies.put((kind, (address % 2**64, argument)))  # The library's are signed.
        if isinstance(answer := self.received.get(), Exception):
            raise answer
        return answer


class Evaluator:
    """The library's node map, with plain values and fieldcam's errors."""

    def __init__(self, port: ParentPort) -> None:
        self._port = port
        self._nodes = genapi.NodeMap()
        self._faults: dict[str, str] = {}
        """Why each faulty node was left out."""

    def check(self, name: str) -> None:
        """Do nothing. The reply tells the parent that the library has loaded."""

    def load(self, xml: str, ports: Sequence[str]) -> None:
        """Parse a feature file without its faulty nodes, and connect its ports to the camera."""
        try:
            self._nodes.load_xml_from_string(xml)
        except genapi.GenericException:
            xml, self._faults = remove_faults(xml, _find_error)
            self._nodes = genapi.NodeMap()
            self._nodes.load_xml_from_string(xml)
        for name in ports:
            if name not in self._faults:
                self._nodes.connect(self._port, name)

    def get_access(self, name: str) -> str:
        """Return a feature's access mode: NI, NA, WO, RO or RW."""
        if name in self._faults:
            return "NI"
        return str(genapi.EAccessMode(self._find(name).get_access_mode()).name)

    def list_choices(self, name: str) -> list[str]:
        """Return the available entries of an enumeration."""
        return list(self._find(name, genapi.IEnumeration).symbolics)

    def read(self, name: str) -> object:
        """Read a number, Boolean, enumeration or string from the camera."""
        feature = self._find(name, *SETTINGS, genapi.IString)
        self._check_access(name, "RO", "read")
        return feature.get_value(ignore_cache=True)

    def write(self, name: str, value: float | str) -> None:
        """Convert a value to the feature's type, and write it if the feature allows it."""
        feature = self._find(name, *SETTINGS)
        self._check_access(name, "WO", "set")
        if isinstance(feature, genapi.IEnumeration):
            value = ("Off", "On")[value] if isinstance(value, bool) else str(value)
            if value not in feature.symbolics:
                raise _make_value_error(name, value, ", ".join(feature.symbolics) or "no value")
            feature.value = value
            return
        number = {"On": 1, "Off": 0}.get(value) if isinstance(value, str) else value
        if number is None:
            raise MissingFeatureError(f"The camera's feature {name} does not accept {value}.")
        if isinstance(feature, genapi.IBoolean):
            feature.value = bool(number)
        elif feature.min <= number <= feature.max:
            if step := cast(float | None, _try_query(lambda: feature.inc)):
                steps = min(
                    round((number - feature.min) / step), (feature.max - feature.min) // step
                )
                number = feature.min + steps * step
            feature.value = round(number) if isinstance(feature, genapi.IInteger) else float(number)
        else:
            allowed = f"{feature.min:.10g} to {feature.max:.10g} {feature.unit}"
            raise _make_value_error(name, value, allowed.strip())

    def execute(self, name: str) -> None:
        """Start a command."""
        self._check_access(name, "WO", "executed")
        self._find(name, genapi.ICommand).execute()

    def poll(self, name: str) -> bool:
        """Return whether a command has finished, and forget whatever it may have changed."""
        is_done = bool(self._find(name, genapi.ICommand).is_done())
        self._nodes.pointer.invalidate_nodes()
        return is_done

    def describe(self, name: str) -> dict[str, object]:
        """Return the fields of a listing that depend on the camera's state."""
        entry: dict[str, object] = {"access": self.get_access(name)}
        if entry["access"] in ("NI", "NA"):
            return entry
        feature = self._find(name)
        if isinstance(feature, (*SETTINGS, genapi.IString)):
            entry["value"] = _try_query(lambda: feature.value)
        elif isinstance(feature, genapi.IRegister) and feature.length <= MAX_LISTED_REGISTER_BYTES:
            entry["value"] = _try_query(lambda: feature.get(feature.length).hex())
        if isinstance(feature, NUMBERS):
            entry["unit"] = feature.unit
            entry["min"] = _try_query(lambda: feature.min)
            entry["max"] = _try_query(lambda: feature.max)
            entry["increment"] = _try_query(lambda: feature.inc)
        if isinstance(feature, genapi.IEnumeration):
            offered = feature.symbolics
            entry["entries"] = [
                {
                    "name": entry.symbolic,
                    "code": entry.value,
                    "available": entry.symbolic in offered,
                }
                for entry in feature.entries
            ]
        return entry

    def answer_requests(self) -> None:
        """Answer the parent's requests forever."""
        while True:
            method, name, *arguments = self._port.received.get()
            signal.setitimer(signal.ITIMER_PROF, MAX_CPU_S)  # Its signal ends the process.
            try:
                self._port.replies.put(("result", getattr(self, method)(name, *arguments)))
            except Exception as error:  # The parent raises it.
                if method != "load":
                    # A node that was interrupted by an error would cache a wrong access mode.
                    self._nodes.pointer.invalidate_nodes()
                self._port.replies.put(("error", _translate_error(error, method, name)))

    def _find(self, name: str, *kinds: type) -> Any:  # noqa: ANN401
        if name in self._faults:
            reason = f"{name} is faulty in the camera's feature file: {self._faults[name]}."
            raise MissingFeatureError(reason, ASK_MANUFACTURER_HINT)
        try:
            feature = self._nodes.get_node(name)
        except genapi.LogicalErrorException:
            raise MissingFeatureError(f"The camera has no feature {name}.") from None
        if kinds and not isinstance(feature, kinds):
            raise MissingFeatureError(f"The camera's feature {name} has an unexpected type.")
        return feature

    def _check_access(self, name: str, needed: str, action: str) -> None:
        if (access := self.get_access(name)) not in (needed, "RW"):
            raise FeatureAccessError(f"{name} cannot be {action}: {REASONS[access]}.")


def _find_error(xml: str) -> str:
    try:
        genapi.NodeMap().load_xml_from_string(xml)
    except genapi.GenericException as error:
        return _shorten(error)
    return ""


def _shorten(error: Exception) -> str:
    return " ".join(str(error).rsplit(" : ", 1)[0].split())[:200].rstrip(".")


def _make_value_error(name: str, value: object, allowed: str) -> FeatureAccessError:
    return FeatureAccessError(f"{name} cannot be {value!r}: it accepts {allowed}.")


def _try_query(query: Callable[[], object]) -> object:
    """Return a query's result, or None if it is unavailable, infinite or NaN."""
    try:
        value = query()
    except genapi.GenericException:
        return None
    return None if isinstance(value, float) and not math.isfinite(value) else value


def _translate_error(error: Exception, method: str, name: str) -> FieldcamError:
    """Return an error that names the feature, instead of a register or a line of the library."""
    if isinstance(error, CameraRefusedError):
        action = "set" if method in ("write", "execute") else "read"
        message = f"The camera refused to {action} {name}: {error.reason}."
        return CameraRefusedError(
            message if error.reason else f"{name}: {error.message}", error.hint, error.reason
        )
    if isinstance(error, FieldcamError):
        return error
    reason = _shorten(error)
    if method == "load":
        return FeatureFileError(f"The feature file does not follow the GenApi standard: {reason}.")
    return FeatureAccessError(f"{name} cannot be used: {reason}.")


def serve_parent() -> None:
    """Serve the parent until it closes the pipe."""
    # `prepare_child` would end this process with the thread that happened to open the camera.
    system.make_expendable()
    system.limit_resources(MAX_MEMORY_BYTES)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    port = ParentPort()
    # The library waits for registers in the middle of a call, so it needs a thread of its own.
    Thread(target=Evaluator(port).answer_requests, daemon=True).start()

    def relay(message: object) -> bytes:
        port.received.put(message)
        return pickle.dumps(port.replies.get())

    serve(relay)
