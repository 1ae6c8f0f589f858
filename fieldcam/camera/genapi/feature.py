"""The base classes of feature nodes, with their access modes and visibility."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from enum import StrEnum
from typing import ClassVar, Generic, Protocol, TypeVar, cast

from fieldcam._util.limits import MAX_NODE_VISITS
from fieldcam.camera.genapi.arithmetic import Number, nearest_int
from fieldcam.camera.genapi.feature_file import Element, parse_number
from fieldcam.camera.genapi.registers import RegisterCache, Registers
from fieldcam.errors import CameraRefusedError, FeatureAccessError, FeatureFileError

Found = TypeVar("Found")
SETTING = "setting"
"""The query name used for a write."""
CHARS_PER_VISIT = 40
"""Evaluating this many characters of a formula costs as much as one node visit."""
Choice = TypeVar("Choice", bound=StrEnum)
Value = TypeVar("Value")
MAX_LISTED = 20


class Access(StrEnum):
    """A feature's access mode, with the standard's abbreviations."""

    NOT_IMPLEMENTED = "NI"
    """This camera does not have the feature."""
    NOT_AVAILABLE = "NA"
    """The feature is not available with the current settings."""
    WRITE_ONLY = "WO"
    READ_ONLY = "RO"
    READ_WRITE = "RW"

    @property
    def readable(self) -> bool:
        """Whether reading is allowed."""
        return self in (Access.READ_ONLY, Access.READ_WRITE)

    @property
    def writable(self) -> bool:
        """Whether writing is allowed."""
        return self in (Access.WRITE_ONLY, Access.READ_WRITE)

    @property
    def available(self) -> bool:
        """Whether reading or writing is allowed."""
        return self.readable or self.writable

    def intersect(self, other: Access) -> Access:
        """Return the access that both modes allow."""
        if Access.NOT_IMPLEMENTED in (self, other):
            return Access.NOT_IMPLEMENTED
        return _ACCESS[self.readable and other.readable, self.writable and other.writable]

    def locked(self) -> Access:
        """Return this mode without write access."""
        return self.intersect(Access.READ_ONLY)


_ACCESS = {
    (False, False): Access.NOT_AVAILABLE,
    (False, True): Access.WRITE_ONLY,
    (True, False): Access.READ_ONLY,
    (True, True): Access.READ_WRITE,
}


class Visibility(StrEnum):
    """The user level that a feature is intended for."""

    BEGINNER = "Beginner"
    EXPERT = "Expert"
    GURU = "Guru"
    INVISIBLE = "Invisible"


class EvaluationGuard:
    """A guard against cycles and runaway evaluation, which also memoizes queries.

    A camera's nodes are so interconnected that one node would otherwise get the same query
    thousands of times, and a malicious file could take forever. Results are valid for one outermost
    query.
    """

    def __init__(self) -> None:
        self._in_progress: set[tuple[str, str]] = set()
        self._spent = 0
        self._known: dict[tuple[str, str], object] = {}

    def memoize(self, node: str, query: str, compute: Callable[[], Found]) -> Found:
        """Return `compute()`, cached by node and query name until the outermost query ends.

        This raises the same errors as `visit`.
        """
        key = (node, query)
        if not self._in_progress or key not in self._known:
            with self.visit(node, query):
                self._known[key] = found = compute()
                return found
        return cast(Found, self._known[key])

    def access(self, node: str, compute: Callable[[], Access]) -> Access:
        """Compute a node's access mode, treating a cyclic query as unrestricted.

        In real files, a selector's entries depend on registers whose addresses depend on the
        selector.
        """
        if (node, "access") in self._in_progress:
            return Access.READ_WRITE
        return self.memoize(node, "access", compute)

    def invalidate(self) -> None:
        """Discard all memoized results after a write."""
        self._known.clear()

    @contextmanager
    def visit(self, node: str, query: str) -> Iterator[None]:
        """Mark a query of a node as in progress for the duration of a `with` block.

        A refusal by the camera is reported for the outermost feature, because the register has no
        meaningful name.

        Raises:
            FeatureFileError: If the node depends on itself or on too many other nodes.
        """
        key = (node, query)
        if key in self._in_progress:
            raise FeatureFileError(f"In the camera's feature file, {node} depends on itself.")
        outermost = not self._in_progress
        if outermost:
            self.invalidate()
            self._spent = 0
        self._spend(node, 1)
        self._in_progress.add(key)
        try:
            yield
        except RecursionError as error:
            if not outermost:
                raise
            raise _make_complexity_error(node) from error
        except CameraRefusedError as error:
            if not outermost:
                raise
            raise _make_refusal_error(node, query, error) from error
        finally:
            self._in_progress.discard(key)

    def charge(self, node: str, characters: int) -> None:
        """Count a formula of `characters` length toward the current query's work limit.

        Raises:
            FeatureFileError: If the limit of `MAX_NODE_VISITS` is exceeded.
        """
        self._spend(node, 1 + characters // CHARS_PER_VISIT)

    def _spend(self, node: str, visits: int) -> None:
        """Add to the query's node visit count, raising FeatureFileError beyond the limit."""
        self._spent += visits
        if self._spent > MAX_NODE_VISITS:
            raise _make_complexity_error(node)


def _make_refusal_error(node: str, query: str, error: CameraRefusedError) -> CameraRefusedError:
    """Reword the camera's refusal of a read or write so that it names the feature."""
    if not error.reason:
        return CameraRefusedError(f"{node}: {error.message}", error.hint)
    action = "set" if query == SETTING else "read"
    return CameraRefusedError(
        f"The camera refused to {action} {node}: {error.reason}.",
        error.hint,
        error.reason,
    )


def _make_complexity_error(node: str) -> FeatureFileError:
    """Build the error for a node whose evaluation depends on too many other nodes."""
    return FeatureFileError(
        f"In the camera's feature file, {node} depends on too many other nodes."
    )


class Scope(Protocol):
    """The node map's interface for its nodes."""

    cache: RegisterCache
    visits: EvaluationGuard

    def __contains__(self, name: object) -> bool: ...

    def declares(self, name: str) -> bool:
        """Return whether the file declares a node with this name."""

    def node(self, name: str, wanted_by: str) -> Feature:
        """Return a node, raising FeatureFileError if `wanted_by` refers to a missing one."""
        ...

    def numeric(self, name: str, wanted_by: str) -> Numeric:
        """Return the numeric node that the node `wanted_by` refers to."""

    def anonymous(self, element: Element, owner: str) -> Numeric:
        """Return a node that is declared inline in another."""
        ...

    def registers(self, port: str) -> Registers | None:
        """Return a port's registers, or None if the port is not connected."""
        ...

    def changed(self, name: str) -> None:
        """Invalidate everything that depends on a node that was written."""
        ...

    def refresh(self, name: str) -> None:
        """Invalidate the cached data behind a node's value."""
        ...


class Feature:
    """One node of a feature file."""

    kind: ClassVar[str]
    """The node type as shown in lists and messages."""

    def __init__(self, element: Element, scope: Scope, name: str) -> None:
        self.name = name
        self._element = element
        self._scope = scope

    @property
    def display_name(self) -> str:
        """The name for display."""
        return self._element.child_text("DisplayName", self.name)

    @property
    def tooltip(self) -> str:
        """The short help text."""
        return self._element.child_text("ToolTip")

    @property
    def description(self) -> str:
        """The long help text, or else the tooltip."""
        return self._element.child_text("Description") or self.tooltip

    @property
    def visibility(self) -> Visibility:
        """The user level that the feature is intended for."""
        return parse_enum(Visibility, self._element.child_text("Visibility"), Visibility.BEGINNER)

    @property
    def selected(self) -> tuple[str, ...]:
        """The names of the features that this one is a selector for."""
        return tuple(child.text for child in self._element.all("pSelected"))

    @property
    def declared_access(self) -> Access:
        """The access that the feature file allows, determined without querying the camera."""
        return self._memoize("declared access", self._compute_declared_access)

    @property
    def access(self) -> Access:
        """The current access mode."""
        return self._scope.visits.access(self.name, self._compute_access)

    @property
    def conditional(self) -> bool:
        """Whether its access depends on the camera's state."""
        return self._memoize("conditional", self._compute_conditional)

    @property
    def available(self) -> bool:
        """Whether the feature can currently be read or written."""
        return self.access.available

    @property
    def readable(self) -> bool:
        """Whether the feature can currently be read."""
        return self.access.readable

    @property
    def writable(self) -> bool:
        """Whether the feature can currently be written."""
        return self.access.writable

    def refresh(self) -> None:
        """Make the next read query the camera again."""
        self._scope.refresh(self.name)

    def _compute_declared_access(self) -> Access:
        """Return the access that the feature file allows, without querying the camera."""
        access = self._own_access().intersect(self._imposed_access())
        for delegate in self._declared_delegates():
            access = access.intersect(delegate.declared_access)
        return access

    def _compute_conditional(self) -> bool:
        """Return whether this node's or a backing node's access depends on camera state."""
        own = self._element.first("pIsImplemented", "pIsAvailable", "pIsLocked")
        return own is not None or any(c.conditional for c in self._declared_delegates())

    def _compute_access(self) -> Access:
        """Work out the current access mode from the node's conditions and dependencies.

        This may read registers from the camera.
        """
        if not self._holds("pIsImplemented"):
            return Access.NOT_IMPLEMENTED
        access = self._access_now().intersect(self._imposed_access())
        for delegate in self._delegates():
            access = access.intersect(delegate.access)
        for source in self._inputs():
            access = access.intersect(_ACCESS_BY_INPUT[source.access])
        if access is Access.NOT_IMPLEMENTED:
            return access
        if not self._holds("pIsAvailable"):
            return Access.NOT_AVAILABLE
        child = self._element.first("pIsLocked")
        is_locked = child is not None and self._is_true(child.text)
        return access.locked() if is_locked else access

    def _visit(self, question: str) -> AbstractContextManager[None]:
        """Return a context that guards the named query of this node against cycles."""
        return self._scope.visits.visit(self.name, question)

    def _memoize(self, question: str, compute: Callable[[], Found]) -> Found:
        """Return `compute()`, cached under the name `question` for the current outer query."""
        return self._scope.visits.memoize(self.name, question, compute)

    def _own_access(self) -> Access:
        """Return the access that this node type allows on its own."""
        return Access.READ_WRITE

    def _access_now(self) -> Access:
        """Return the node's own access in the camera's current state."""
        return self._own_access()

    def _delegates(self) -> Sequence[Feature]:
        """Return the nodes to which this one delegates reads and writes."""
        return ()

    def _declared_delegates(self) -> Sequence[Feature]:
        """Return the delegates that are known without querying the camera."""
        return self._delegates()

    def _inputs(self) -> Sequence[Feature]:
        """Return the nodes that must be readable to locate or compute this node's value."""
        return ()

    def _imposed_access(self) -> Access:
        return parse_enum(Access, self._element.child_text("ImposedAccessMode"), Access.READ_WRITE)

    def _holds(self, condition: str) -> bool:
        """Return whether a condition child, such as `pIsAvailable`, is absent or true."""
        child = self._element.first(condition)
        return child is None or self._is_true(child.text)

    def _is_true(self, name: str) -> bool:
        """Return whether a condition node is readable and nonzero."""
        node = self._numeric(name)
        return node.readable and node.number() != 0

    def _numeric(self, name: str) -> Numeric:
        return self._scope.numeric(name, self.name)

    def _number_under(self, tag: str) -> Number | None:
        """Return a numeric property, such as `Min`, or None if the node does not have it.

        The value comes from the node that the pointer child (such as `pMin`) names, or else from
        the literal child.
        """
        node = self._element.first(f"p{tag}")
        if node is not None:
            return self._numeric(node.text).number()
        child = self._element.first(tag)
        return None if child is None else parse_number(child)

    def _require_child(self, *tags: str) -> Element:
        """Return the first XML child with one of these tags, or raise FeatureFileError."""
        child = self._element.first(*tags)
        if child is None:
            raise FeatureFileError(f"The camera's feature file has no {tags[-1]} for {self.name}.")
        return child

    def _to_int(self, value: Number) -> int:
        """Round a value to a 64-bit integer, raising FeatureAccessError if it does not fit."""
        try:
            return nearest_int(value)
        except ArithmeticError as error:
            raise FeatureAccessError(
                f"{self.name} needs a 64-bit integer, not {value:g}."
            ) from error

    def _require_readable(self) -> None:
        """Raise FeatureAccessError with the reason if the feature cannot be read now."""
        access = self.access
        if not access.readable:
            raise FeatureAccessError(f"{self.name} cannot be read: {_UNREADABLE_REASONS[access]}.")

    def _require_writable(self) -> None:
        """Raise FeatureAccessError with the reason if the feature cannot be written now."""
        access = self.access
        if not access.writable:
            raise FeatureAccessError(f"{self.name} cannot be set: {_UNWRITABLE_REASONS[access]}.")

    def _make_value_error(self, value: object, allowed: str) -> FeatureAccessError:
        return FeatureAccessError(f"{self.name} cannot be {value!r}: it accepts {allowed}.")


_ACCESS_BY_INPUT = {
    Access.NOT_IMPLEMENTED: Access.NOT_IMPLEMENTED,
    Access.NOT_AVAILABLE: Access.NOT_AVAILABLE,
    Access.WRITE_ONLY: Access.NOT_AVAILABLE,
    Access.READ_ONLY: Access.READ_WRITE,
    Access.READ_WRITE: Access.READ_WRITE,
}
"""The most access that a node can have, given the access of one of its inputs."""
_UNAVAILABLE_REASONS = {
    Access.NOT_IMPLEMENTED: "this camera does not have it",
    Access.NOT_AVAILABLE: "it is not available with the camera's current settings",
}
_UNREADABLE_REASONS = _UNAVAILABLE_REASONS | {Access.WRITE_ONLY: "it is write-only"}
_UNWRITABLE_REASONS = _UNAVAILABLE_REASONS | {
    Access.READ_ONLY: "it is read-only or currently locked"
}


class Valued(Feature, ABC, Generic[Value]):
    """A feature with a value that can be read and written."""

    @property
    def value(self) -> Value:
        """The current value."""
        self._require_readable()
        return self._memoize("value", self._read)

    @value.setter
    def value(self, value: Value) -> None:
        """Validate and write the value."""
        self._require_writable()
        with self._visit(SETTING):
            self._check(value)
            self._write(value)

    def _check(self, value: Value) -> None:
        """Raise FeatureAccessError if a value is not allowed."""

    @abstractmethod
    def _read(self) -> Value: ...

    @abstractmethod
    def _write(self, value: Value) -> None: ...


class Numeric(Feature, ABC):
    """A feature that can supply a number to a formula or another feature."""

    @abstractmethod
    def number(self) -> Number:
        """Return the current value."""

    @abstractmethod
    def assign(self, value: Number) -> None:
        """Set the value."""

    @abstractmethod
    def bounds(self) -> tuple[Number, Number]:
        """Return the minimum and maximum value."""

    def step(self) -> Number | None:
        """Return the increment, or None if there is none."""
        return None


def parse_enum(kind: type[Choice], text: str, default: Choice) -> Choice:
    """Parse an enum value, using `default` for the invalid ones found in hand-made files."""
    try:
        return kind(text)
    except ValueError:
        return default


def format_values(values: Sequence[object]) -> str:
    """Format allowed values for a message."""
    if not values:
        return "no value at present"
    more = f" and {len(values) - MAX_LISTED} more" if len(values) > MAX_LISTED else ""
    return ", ".join(str(value) for value in values[:MAX_LISTED]) + more
