"""A stored block with two clusters of numbered, growing fruitlets on two visits."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fieldcam.storage.journal.events import Kept, ListStored
from fieldcam.types import TagPose
from fieldcam.types.stored_lists import Author, Confirmation, Link, StoredList, StoredRow
from support.factories.clusters import made_view, ring
from support.factories.results import encoded, to_pixel
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

START = {11: (9.0, 8.0, 7.5, 8.5), 12: (7.0, 7.5, 8.2, 9.1)}
GROWN = {11: (12.0, 9.0, 9.5, 8.9), 12: (10.5, 7.9, 8.4, 12.0)}
LATER_DAYS = 4
DAYS = (FIRST_DAY, FIRST_DAY.replace(day=FIRST_DAY.day + LATER_DAYS))


def grown_field(folder: Path, sd_mm: float | None = None) -> Path:
    """Create a data folder with block North, whose fruitlets are numbered 1 to 4 per cluster.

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
) -> str:
    """Store a photo with a confirmed list, numbered and matched in this order. Return its ID."""
    capture = walk.take(visit, tag_id).key
    result = made_view("", [replace(each, sd_mm=sd_mm) for each in ring(sizes)]).result
    assert isinstance(result.tag, TagPose)
    read = replace(result, tag=replace(result.tag, id=tag_id))
    walk.store.save_result(capture, encoded(read), 400.0)
    season = walk.season
    if len(season.get_scan(tag_id, season.days[visit]).captures) > 1:
        return capture  # It is one more view of the confirmed list.
    scans = season.get_cluster(tag_id).scans.values()
    earlier = {row.number: row.pixels for scan in scans for row in scan.checked.rows}
    rows = []
    for number, fruitlet in enumerate(result.fruitlets, 1):
        link = Link(number, earlier[number], 1.0, Author.PERSON) if number in earlier else None
        rows.append(StoredRow(number, ((capture, to_pixel(fruitlet.center_px)),), link=link))
    checked = StoredList((capture,), tuple(rows), confirmation=Confirmation.MEMBERS)
    walk.store.append(Kept(capture), ListStored(visit, tag_id, checked, "confirmed"))
    return capture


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
