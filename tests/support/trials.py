"""A stored trial of sketched clusters, whose true sizes make its caliper table."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import numpy as np

from fieldcam.formats.output import Json
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.workflows.evaluation.calipers import read_caliper_table
from fieldcam.workflows.evaluation.comparison import compare_block
from fieldcam.workflows.evaluation.documents import comparison_document
from support.factories.clusters import made_view, ring
from support.factories.results import encoded
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

TAGS = range(1, 13)
RATES_MM_PER_DAY = (0.8, 0.7, 0.2, 0.1, 0.05)
"""Two fruitlets of each cluster will persist."""


class Trial:
    """Twelve clusters of five fruitlets. Days count from the first visit."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.walk = StoredWalk(small_store(folder / "data"), tags=tuple(TAGS))
        self.errors_mm: dict[int, list[float]] = {}
        """The true errors of each day's scans."""
        self._rng = rng = np.random.default_rng(1)
        self._first_mm = {tag: rng.uniform(6.5, 9.5, 5) for tag in TAGS}
        self._rates = {tag: rng.permutation(RATES_MM_PER_DAY) for tag in TAGS}

    def open(self, day: int) -> OpenVisit:
        return OpenVisit(self.walk.store, self.walk.visit(day))

    def scan(
        self,
        *days: int,
        tags: Iterable[int] = TAGS,
        scale: float = 1,
        found: int = 5,
        offset_mm: float = 0,
    ) -> None:
        """Store scans of the first `found` fruitlets, with 0.1 mm of noise."""
        for day in days:
            visit = self.open(day)
            for tag in tags:
                true_mm = self._first_mm[tag] + day * self._rates[tag]
                sizes_mm = self._rng.normal(scale * true_mm + offset_mm, 0.1).tolist()
                self.errors_mm.setdefault(day, []).extend(sizes_mm - true_mm)
                result = made_view("", ring(sizes_mm)[:found]).result
                assert result.tag is not None
                result = replace(result, tag=replace(result.tag, id=tag))
                visit.store.save_result(self.walk.take(visit.id, tag).key, encoded(result), 400.0)

    def list_rows(
        self, *days: int, tags: Iterable[int] = TAGS
    ) -> list[tuple[str, int, int, float]]:
        """Return the date, tag, fruit number and true size in mm of each fruitlet."""
        return [
            (str(FIRST_DAY + timedelta(day)), tag, number, round(float(size_mm), 2))
            for day in days
            for tag in tags
            for number, size_mm in enumerate(self._first_mm[tag] + day * self._rates[tag], 1)
        ]

    def evaluate(
        self, rows: Iterable[Sequence[object]], heading: str = "date,tag,fruit,size"
    ) -> Json:
        """Return the JSON document for a table, with the warnings' texts by their codes."""
        path = self._folder / "calipers.csv"
        path.write_text("\n".join([heading, *(",".join(map(str, row)) for row in rows)]))
        table = read_caliper_table(path, "North", {}, None)
        document = comparison_document(compare_block(self.walk.season, table))
        return document | {
            "warnings": {item["code"]: item["text"] for item in document["warnings"]}
        }
