"""What a screen asks of the data folder, beside the walk that writes there.

A question is a function of this package that takes the database first; the screen fills in the
rest and never sees the database itself.
"""

from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import TypeVar

from sqlite_utils import Database

from fieldcam.store.connection import connect_read_only
from fieldcam.store.folder import find_database

_QueryResult = TypeVar("_QueryResult")
Query = Callable[[Database], _QueryResult]


def run_query(folder: Path, query: Query[_QueryResult]) -> _QueryResult:
    """Run a query on a new read-only connection, so that screens never hold a database.

    Raises:
        StorageError: If the database cannot be read.
    """
    with closing(connect_read_only(find_database(folder))) as database:
        return query(database)
