"""Keeps a feature file's references from going round in circles."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar, cast

from fieldcam.camera.genapi.access import Access
from fieldcam.errors import CameraRefused, FeatureFileInvalid
from fieldcam.foreign.bounds import MAX_VISITS

Found = TypeVar("Found")

SETTING = "setting"
"""The query name used for a write."""
CHARACTERS_A_VISIT = 40
"""Evaluating this many characters of a formula costs as much as one node visit."""


class Visits:
    """A guard against cycles and runaway evaluation, which also memoizes queries.

    A camera's nodes are so interconnected that one node would otherwise get the same query
    thousands of times, and a malicious file could take forever. Results are valid for one outermost
    query.
    """

    def __init__(self) -> None:
        self._under_way: set[tuple[str, str]] = set()
        self._spent = 0
        self._known: dict[tuple[str, str], object] = {}

    def answer(self, node: str, question: str, work_out: Callable[[], Found]) -> Found:
        """Compute a result once per outermost query, raising the same errors as `visit`."""
        key = (node, question)
        if not self._under_way or key not in self._known:
            with self.visit(node, question):
                self._known[key] = found = work_out()
                return found
        return cast(Found, self._known[key])

    def access(self, node: str, work_out: Callable[[], Access]) -> Access:
        """Compute a node's access mode, treating a cyclic query as unrestricted.

        In real files, a selector's entries depend on registers whose addresses depend on the
        selector.
        """
        if (node, "access") in self._under_way:
            return Access.READ_WRITE
        return self.answer(node, "access", work_out)

    def forget(self) -> None:
        """Discard all memoized results after a write."""
        self._known.clear()

    @contextmanager
    def visit(self, node: str, question: str) -> Iterator[None]:
        """Track a query, raising FeatureFileError on a cycle or when the budget runs out.

        A refusal by the camera is reported for the outermost feature, because the register has no
        meaningful name.
        """
        key = (node, question)
        if key in self._under_way:
            raise FeatureFileInvalid(f"In the camera's feature file, {node} depends on itself.")
        outermost = not self._under_way
        if outermost:
            self.forget()
            self._spent = 0
        self._spend(node, 1)
        self._under_way.add(key)
        try:
            yield
        except RecursionError as error:
            if not outermost:
                raise
            raise _too_deep(node) from error
        except CameraRefused as error:
            if not outermost:
                raise
            raise _refused(node, question, error) from error
        finally:
            self._under_way.discard(key)

    def charge(self, node: str, characters: int) -> None:
        """Charge a formula evaluation to the budget, raising the same errors as `visit`."""
        self._spend(node, 1 + characters // CHARACTERS_A_VISIT)

    def _spend(self, node: str, visits: int) -> None:
        self._spent += visits
        if self._spent > MAX_VISITS:
            raise _too_deep(node)


def _refused(node: str, question: str, error: CameraRefused) -> CameraRefused:
    if not error.why:
        return CameraRefused(f"{node}: {error.message}", error.hint)
    done = "set" if question == SETTING else "tell"
    return CameraRefused(
        f"The camera refused to {'set' if done == 'set' else 'read'} {node}: {error.why}.",
        error.hint,
        error.why,
    )


def _too_deep(node: str) -> FeatureFileInvalid:
    return FeatureFileInvalid(
        f"In the camera's feature file, {node} depends on too many other nodes."
    )
