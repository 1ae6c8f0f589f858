"""Keeps a feature file's references from going round in circles."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar, cast

from fieldcam.camera.genapi.access import Access
from fieldcam.errors import CameraRefusedError, FeatureFileError
from fieldcam.foreign.bounds import MAX_NODE_VISITS

Found = TypeVar("Found")

SETTING = "setting"
"""The query name used for a write."""
CHARS_PER_VISIT = 40
"""Evaluating this many characters of a formula costs as much as one node visit."""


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
        """Compute a result once per outermost query, raising the same errors as `visit`."""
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
        """Track a query, raising FeatureFileError on a cycle or when the budget runs out.

        A refusal by the camera is reported for the outermost feature, because the register has no
        meaningful name.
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
        """Charge a formula evaluation to the budget, raising the same errors as `visit`."""
        self._spend(node, 1 + characters // CHARS_PER_VISIT)

    def _spend(self, node: str, visits: int) -> None:
        self._spent += visits
        if self._spent > MAX_NODE_VISITS:
            raise _make_complexity_error(node)


def _make_refusal_error(node: str, query: str, error: CameraRefusedError) -> CameraRefusedError:
    if not error.reason:
        return CameraRefusedError(f"{node}: {error.message}", error.hint)
    action = "set" if query == SETTING else "tell"
    return CameraRefusedError(
        f"The camera refused to {'set' if action == 'set' else 'read'} {node}: {error.reason}.",
        error.hint,
        error.reason,
    )


def _make_complexity_error(node: str) -> FeatureFileError:
    return FeatureFileError(
        f"In the camera's feature file, {node} depends on too many other nodes."
    )
