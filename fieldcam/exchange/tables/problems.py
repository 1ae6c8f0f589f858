"""Collecting the problems of a table, so that one run reports all of them."""

from collections.abc import Iterator
from contextlib import contextmanager

from fieldcam.errors import InputError

MAX_LISTED = 100
"""A table with more problems than this has one systematic fault, which the first few show."""
MAX_QUOTED_CHARS = 40


class Problems:
    """The errors found so far in one file, in the order found and without repeats."""

    def __init__(self, file_name: str) -> None:
        self._file_name = file_name
        self._errors: dict[str, InputError] = {}

    def __bool__(self) -> bool:
        return bool(self._errors)

    def add(self, *errors: InputError) -> None:
        """Record errors."""
        for error in errors:
            self._errors.setdefault(error.message, error)

    @contextmanager
    def collect(self) -> Iterator[None]:
        """Record a `InputError` raised in the block, and continue after the block."""
        try:
            yield
        except InputError as error:
            self.add(error)

    def raise_if_any(self) -> None:
        """Raise the only error as it is, or one `InputError` with a line for each error."""
        errors = list(self._errors.values())
        if len(errors) == 1:
            raise errors[0]
        if not errors:
            return
        lines = [f"{self._file_name} has {len(errors):,} problems:"]
        hints_given: set[str] = set()
        for error in errors[:MAX_LISTED]:
            text = error.message if error.hint in hints_given else str(error)
            hints_given.add(error.hint)
            lines.append(f"  {text.removeprefix(f'{self._file_name}, ')}")
        if len(errors) > MAX_LISTED:
            lines.append(f"  ... and {len(errors) - MAX_LISTED:,} more.")
        raise InputError("\n".join([*lines, "Correct them and run the command again."]))


def quote(text: str) -> str:
    """Return a cell's text in quotes for an error message, shortened if it is very long."""
    return repr(text if len(text) <= MAX_QUOTED_CHARS else f"{text[:MAX_QUOTED_CHARS]}...")
