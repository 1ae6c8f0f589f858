"""The registry of all row types."""

from dataclasses import fields

from fieldcam.store.rows import annotations, fruit, orchard, walk
from fieldcam.store.rows.base import BlockSubject, ClusterSubject, Row

KINDS: tuple[type[Row], ...] = tuple(
    kind
    for module in (orchard, walk, annotations, fruit)
    for kind in vars(module).values()
    if isinstance(kind, type) and issubclass(kind, Row) and kind is not Row
)
KIND_BY_TABLE = {kind.table: kind for kind in KINDS}
"""The row types by table name."""
ANNOTATION_KINDS: dict[type[Row], ClusterSubject] = {
    kind: kind.applies_to for kind in KINDS if isinstance(kind.applies_to, ClusterSubject)
}
"""The row types that annotate a cluster, with their subjects."""
RESULT_COLUMNS: dict[type[Row], tuple[str, ...]] = {
    kind: named
    for kind in KINDS
    if (named := tuple(f.name for f in fields(kind) if f.name.endswith("result")))
}
"""The row types that reference a result, with the referencing columns.

They are carried over when a result is replaced.
"""
SETUP_KINDS: dict[type[Row], BlockSubject] = {
    kind: kind.applies_to for kind in KINDS if isinstance(kind.applies_to, BlockSubject)
}
"""The row types that configure a block."""
