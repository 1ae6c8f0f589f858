"""A stored block with two clusters of named, growing fruitlets on two visits."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fieldcam.store.captures import build_result_row
from fieldcam.store.rows.annotations import Decision
from fieldcam.store.rows.fruit import CaliperIdentity
from fieldcam.types import Action, TagPose
from support.factories.clusters import made_view, ring
from support.factories.results import encoded
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

START = {11: (9.0, 8.0, 7.5, 8.5), 12: (7.0, 7.5, 8.2, 9.1)}
GROWN = {11: (12.0, 9.0, 9.5, 8.9), 12: (10.5, 7.9, 8.4, 12.0)}
LATER_DAYS = 4
DAYS = (FIRST_DAY, FIRST_DAY.replace(day=FIRST_DAY.day + LATER_DAYS))


def grown_field(folder: Path, sd_mm: float | None = None) -> Path:
    """Create a data folder with block North, whose fruitlets are named 1 to 4 per cluster.

    `sd_mm` is the standard deviation of every size, or None if it is unknown.
    """
    with small_store(folder) as store:
        walk = StoredWalk(store)
        for days_later, sizes in ((0, START), (LATER_DAYS, GROWN)):
            visit = walk.visit(days_later)
            for tag_id, of_tag in sizes.items():
                photograph(walk, visit, tag_id, of_tag, sd_mm)
    return folder


def photograph(
    walk: StoredWalk,
    visit: str,
    tag_id: int,
    sizes: Sequence[float | None],
    sd_mm: float | None = None,
) -> None:
    capture = walk.take(visit, tag_id).key
    result = made_view("", [replace(each, sd_mm=sd_mm) for each in ring(sizes)]).result
    assert isinstance(result.tag, TagPose)
    read = replace(result, tag=replace(result.tag, id=tag_id))
    (key,) = walk.store.append(build_result_row(capture, encoded(read), 400.0))
    walk.store.append(Decision(capture, Action.ACCEPT))
    walk.store.append(*(CaliperIdentity(key, n, str(n + 1)) for n in range(len(sizes))))


OFF_MM = 0.1
"""How much smaller the camera's sizes are than the caliper sizes."""


def caliper_table(
    path: Path, fruit: str = "{}", days: Sequence[str] = tuple(map(str, DAYS))
) -> Path:
    lines = ["date,cluster,fruit,diameter_mm"]
    for day, sizes in zip(days, (START, GROWN), strict=True):
        for tag_id, of_tag in sizes.items():
            lines += [
                f"{day},{tag_id},{fruit.format(n)},{mm + OFF_MM:.2f}"
                for n, mm in enumerate(of_tag, start=1)
            ]
    path.write_text("\n".join(lines) + "\n")
    return path
