"""The data folder opened to look at, for commands that compute something from it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.console import narrate

if TYPE_CHECKING:
    from fieldcam.store.read_only import ReadOnlyStore

RECOVER_HINT = "Run `fieldcam recover` to analyze their photos again."


@contextmanager
def open_data(data: Path | None) -> Iterator[ReadOnlyStore]:
    """Open the `--data` folder read-only, warning on stderr about corrupted results."""
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.store.read_only import open_read_only
    from fieldcam.store.seals import format_corrupt_results

    with closing(open_read_only(resolve_data_path(data))) as store:
        if store.corrupt:
            narrate(f"{format_corrupt_results(store.corrupt)} {RECOVER_HINT}")
        yield store
