"""Which rows of a table are about a cluster, and which are totals, notes or other traits."""

import re
from collections import Counter
from collections.abc import Set
from itertools import pairwise

from fieldcam.formats.spreadsheets.cells import DECIMAL, FALLEN, NOT_MEASURED, PLACEHOLDERS
from fieldcam.formats.spreadsheets.columns import (
    CLUSTER,
    DATE,
    FRUIT,
    TRAIT,
    TRAIT_VALUE,
    is_size_column,
    name_trait,
    visit_columns,
)
from fieldcam.formats.spreadsheets.dates import is_date_like
from fieldcam.formats.spreadsheets.headers import ROW, TREE, HeadedTable, TableRow
from fieldcam.formats.spreadsheets.ledger import SUMMARY
from fieldcam.formats.spreadsheets.sheets import parse_whole_number

_CLUSTER_PREFIX = re.compile(r"^(?:c|cl|cluster|spur|tag)?[ #.-]*", re.IGNORECASE)


def get_other_trait(row: TableRow) -> str | None:
    """Return the trait of a Field Book row, unless it is a fruitlet's diameter."""
    trait = next(filter(None, map(row.cells.get, TRAIT)), None)
    is_other = trait and TRAIT_VALUE in row.cells and not is_size_column(name_trait(trait))
    return trait if is_other else None


def find_summary_rows(table: HeadedTable, labels: Set[int]) -> set[int]:
    """Return the numbers of the rows that are labeled as a total, an average or the like.

    `labels` has the indices of the other columns in which such a label may stand, beside numbers
    of clusters and fruitlets. A tree called Max differs from one in that it has several rows.
    """
    summaries = {row.number for row in table.rows if _has_summary_key(row)}
    keyed = {row.number for row in table.rows if _get_keys(row)} - summaries
    rows = [row for row in table.sheet.rows if row.number in keyed]
    for index in labels:
        texts = ["".join(row.cells[index : index + 1]) for row in rows]
        # Merged cells continue a name, too. A margin has no names.
        continued = ("",) if table.names[index] else ()
        names = {text for text, below in pairwise(texts) if below == text or below in continued}
        names |= {text for text, count in Counter(texts).items() if count > len(texts) / 4}
        summaries |= {
            row.number
            for row, text in zip(rows, texts, strict=True)
            if SUMMARY.search(text) and text.upper() != "SE" and text not in names
        }
    return summaries


def _get_keys(row: TableRow) -> str:
    return " ".join(filter(None, map(row.cells.get, (*CLUSTER, *FRUIT))))


def _has_summary_key(row: TableRow) -> bool:
    """Return whether a row has a label such as "Average" instead of a cluster or fruitlet."""
    is_southeast = any(row.cells.get(header, "").upper() == "SE" for header in FRUIT)
    label = _get_keys(row) or " ".join(row.cells.values())
    return not is_southeast and SUMMARY.search(label) is not None


def is_stray_row(table: HeadedTable, row: TableRow) -> bool:
    """Return whether a row is about no fruitlet, like a note or a total without a label."""
    cluster, fruit = (
        row.cells.get(table.column(headers) or "", "") for headers in (CLUSTER, FRUIT)
    )
    if parse_cluster(cluster) is not None or len(fruit.split()) == 1:
        return False
    if not (cluster or fruit) and table.column(FRUIT) and visit_columns(table):
        return True
    texts = (text for name, text in row.cells.items() if is_size_column(name))
    known = FALLEN | NOT_MEASURED | PLACEHOLDERS.keys() - {""}
    has_entry = any(DECIMAL.fullmatch(text) or text.lower() in known for text in texts)
    # A row with only a tree or a date passes it on to the rows below.
    labels = [row.cells.get(table.column(headers) or "", "") for headers in (ROW, TREE, DATE)]
    is_label = any(is_date_like(label) or 0 < len(label.split()) <= 2 for label in labels)
    return not has_entry and (bool(cluster or fruit) or not is_label)


def parse_cluster(text: str) -> int | None:
    """Return the number in a label such as 14 or C14, or None if it has none."""
    return parse_whole_number(_CLUSTER_PREFIX.sub("", text) if text[:1] not in "-." else text)
