"""The Two days screen shows how a cluster's fruitlets are matched and lets users correct it."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import date, timedelta
from functools import partial
from pathlib import Path

import numpy as np
import pytest
from support.factories.states import shown_with
from support.factories.tracks import track_with, tracked_by_id
from support.screens import LARGE, SMALL, AppDriver, at_both_sizes, check_golden, drive
from support.walks.live import make_walk_result
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.dataset.comparison import pair_captures
from fieldcam.session.view import WalkView
from fieldcam.store.folder import DiskSpace
from fieldcam.store.rows.fruit import ManualMatch
from fieldcam.tracking.tracks import ClusterRecords, Track, TrackedVisit
from fieldcam.tui.appearance import Appearance, ImageStyle
from fieldcam.tui.screens.matches import (
    PairRow,
    build_match_annotation,
    format_pair_table,
    format_side_effects,
)
from fieldcam.tui.screens.pair_sketch import PairSketch
from fieldcam.tui.widgets.capture_view import CaptureView
from fieldcam.tui.widgets.sketch import Label, Painted, burn_in_labels, draw_line
from fieldcam.types import FruitletRef, MatchAnnotation, Presence, Sighting
from fieldcam.types.commands import MatchFruit, NameFruit, UndoMatch
from fieldcam.types.events import Done
from fieldcam.types.state import DisplayedCapture, WalkState

pytestmark = pytest.mark.integration

WORDS = Appearance(ImageStyle.NONE)


@dataclass
class Walked:
    """Tag 11 on two days, with five fruitlets and then four."""

    made: StoredWalk
    state: WalkState
    one: str
    other: str
    """The result IDs of the two days."""


@pytest.fixture
def walked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Walked]:
    monkeypatch.setattr(DiskSpace, "free_bytes", 72_000_000_000)
    track_with(monkeypatch, tracked_by_id)
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        first, second = made.visit(), made.visit(2)
        for visit, count in ((first, 5), (second, 4)):
            made.accept(visit, 11, count)
        made.accept(first, 12)
        view = WalkView(store, second)
        state = replace(
            view.build_state(), tag_id=11, shown=view.get_displayed(11, view.get_route())
        )
        sql = "SELECT result FROM current_capture WHERE tag_id = 11 ORDER BY logical_time"
        one, other = (row["result"] for row in store.database.query(sql))
        yield Walked(made, state, one, other)


@at_both_sizes
@pytest.mark.parametrize("look", [Appearance(), WORDS], ids=["blocks", "words"])
def test_two_days_side_by_side(walked: Walked, size: tuple[int, int], look: Appearance) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(walked.state)
        await driven.press("v", "t", "down")
        name = "two-days" if look.image_style is ImageStyle.BLOCKS else "two-days-no-images"
        check_golden(f"{name}-{size[0]}x{size[1]}", driven.text)
        await driven.press("t")
        assert driven.text.startswith(" Cluster")

    drive(size, script, look)


def test_one_key_matches_fruitlet(walked: Walked) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(walked.state)
        await driven.press("v", "t", "2", "down", "0", "up", "up", "3", "5")
        assert "A match needs one fruitlet from each photo" in driven.text
        await driven.press("9")
        assert "There is no fruitlet 9 in these two photos." in driven.text
        await driven.press("0", "u", "s")
        assert "There are no other photos from these days." in driven.text
        await driven.press("left")
        assert "This cluster has no photos from other days." in driven.text
        await driven.press("n", "p")
        assert "Tag 11" in driven.text and "other days" not in driven.text

    one, other = walked.one, walked.other
    assert drive(SMALL, script).walk.asked == [
        MatchFruit(MatchAnnotation(FruitletRef(one, 0), FruitletRef(other, 1))),
        MatchFruit(MatchAnnotation(FruitletRef(one, 1), None, other)),
        # From the last row, whose fruitlet is not in the later capture.
        MatchFruit(MatchAnnotation(FruitletRef(one, 4), FruitletRef(other, 2))),
        MatchFruit(MatchAnnotation(FruitletRef(one, 4), None, other)),
        UndoMatch(11),
    ]


def test_manual_match_is_shown_without_tracking_twice(
    walked: Walked, monkeypatch: pytest.MonkeyPatch
) -> None:
    followed: list[int] = []

    def counting(records: ClusterRecords) -> tuple[Track, ...]:
        followed.append(len(records.matches))
        return tracked_by_id(records)

    track_with(monkeypatch, counting)
    word = MatchAnnotation(FruitletRef(walked.one, 2), FruitletRef(walked.other, 2))

    async def script(driven: AppDriver) -> None:
        await driven.send(walked.state)
        await driven.press("v", "t", "down", "down")
        assert ">  3      11.00      11.00            ? 60% sure" in driven.text
        await driven.send(walked.state)
        assert followed == [0]
        walked.made.store.append(ManualMatch.from_annotation(word))
        await driven.send(walked.state)
        assert ">  3      11.00      11.00   +0.00    by hand" in driven.text
        assert followed == [0, 1]
        walked.made.store.append(
            ManualMatch.from_annotation(
                MatchAnnotation(FruitletRef(walked.one, 4), None, walked.other)
            )
        )
        await driven.send(walked.state)
        await driven.press("down", "down")
        (line,) = (line for line in driven.text.splitlines() if ">  5 " in line)
        assert line.rstrip().endswith(", by hand")

    drive(SMALL, script)


def matched(records: ClusterRecords) -> tuple[Track, ...]:
    """Match by ID, unless A is matched by hand, which shifts the others and leaves E unmatched."""
    if not records.matches:
        return tracked_by_id(records)
    first, second = records.visits
    (one,), (other,) = first.views, second.views
    partners = ((0, 1), (1, 2), (2, None), (3, 3), (4, None), (None, 0))
    tracks = []
    for number, (left, right) in enumerate(partners, start=1):
        seen: dict[date, TrackedVisit] = {}
        if left is not None:
            place = FruitletRef(one.id, left)
            seen[first.day] = TrackedVisit(Sighting(Presence.SIZED, 9.0), (place,))
        if right is not None:
            place = FruitletRef(other.id, right)
            seen[second.day] = TrackedVisit(Sighting(Presence.SIZED, 9.0), (place,))
        else:
            seen[second.day] = TrackedVisit(Sighting(Presence.NOT_SEEN), ())
        tracks.append(Track(number, seen))
    return tuple(tracks)


def test_side_effects_of_manual_match_are_reported(
    walked: Walked, monkeypatch: pytest.MonkeyPatch
) -> None:
    track_with(monkeypatch, matched)
    word = MatchAnnotation(FruitletRef(walked.one, 0), FruitletRef(walked.other, 1))

    async def script(driven: AppDriver) -> None:
        await driven.send(walked.state)
        await driven.press("v", "t")
        walked.made.store.append(ManualMatch.from_annotation(word))
        await driven.send(Done("Matched by hand."), walked.state)
        assert (
            "Matched by hand. Also changed: fruitlet 2 has a new match; fruitlet 3 no longer has a"
            " match; fruitlet 5 now counts as not seen; fruitlet 6 no longer has a match."
        ) in " ".join(driven.text.split())
        assert "? Help" in driven.text.splitlines()[-1]

    drive(SMALL, script)


def test_changes_on_other_days_are_reported(tmp_path: Path) -> None:
    def track(number: int, *places: FruitletRef) -> Track:
        sized = Sighting(Presence.SIZED, 9.0)
        days = (FIRST_DAY + timedelta(int(place.result)) for place in places)
        return Track(
            number,
            {day: TrackedVisit(sized, (place,)) for day, place in zip(days, places, strict=True)},
        )

    shown = shown_with(tmp_path, make_walk_result(5))
    summary = shown.record.result
    assert summary is not None
    pair = tuple(
        replace(shown, record=replace(shown.record, result=replace(summary, id=id)))
        for id in ("0", "1")
    )
    before = [
        track(1, FruitletRef("2", 0), FruitletRef("3", 0)),
        track(2, FruitletRef("2", 1), FruitletRef("3", 1)),
    ]
    after = [
        track(1, FruitletRef("2", 0), FruitletRef("3", 1)),
        track(2, FruitletRef("2", 1), FruitletRef("3", 0)),
    ]
    reported = partial(format_side_effects, pair=(pair[0], pair[1]), edited=frozenset())
    assert reported(before, before) == ""
    assert reported(before, after) == "Also changed: fruitlets on other days were rematched."


def test_clicks_select_on_the_left_and_match_on_the_right(walked: Walked) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(walked.state)
        await driven.press("v", "t")
        view = driven.app.screen.query_one(CaptureView)
        sketch = view.sketch
        assert isinstance(sketch, PairSketch)
        size = view.size.width, view.size.height * 2
        labels = sketch.paint(size).labels
        left = next(label for label in labels if label.text == "4")
        right = [label for label in labels if label.text == "3"][1]
        assert left.x < size[0] / 2 < right.x
        for label in (left, right):
            offset = int(label.x), int(label.y / 2)
            await driven.pilot.click(CaptureView, offset=offset)
            await driven.settle()
        assert ">  4" in driven.text

    word = MatchAnnotation(FruitletRef(walked.one, 3), FruitletRef(walked.other, 2))
    assert drive(LARGE, script).walk.asked == [MatchFruit(word)]


def test_all_captures_of_all_days_can_be_compared(walked: Walked) -> None:
    walked.made.accept(walked.made.visit(2), 11, 3)
    walked.made.accept(walked.made.visit(4), 11, 3)

    async def script(driven: AppDriver) -> None:
        await driven.send(walked.state)
        await driven.press("v", "t")
        headings = []
        for key in ("s", "s", "s", "left", "left", "right"):
            headings.append(driven.text.splitlines()[1].strip())
            await driven.press(key)
        headings.append(driven.text.splitlines()[1].strip())
        assert headings == [
            "Tag 11   23 May and 25 May   photos 1/3",
            "Tag 11   23 May and 25 May   photos 2/3",
            "Tag 11   23 May and 23 May   photos 3/3",
            "Tag 11   23 May and 25 May   photos 1/3",
            "Tag 11   21 May and 23 May   photos 1/3",
            "Tag 11   23 May and 25 May   photos 1/3",
            "Tag 11   21 May and 23 May   photos 1/3",
        ]

    drive(SMALL, script)


@pytest.mark.parametrize("tag_id", [12, 21])
def test_fewer_than_two_captures_is_reported(walked: Walked, tag_id: int) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(replace(walked.state, tag_id=tag_id))
        await driven.press("v", "t", "left", "s", "down", "1", "0")
        assert f"Tag {tag_id}" in driven.text
        assert "This cluster does not have two photos" in driven.text
        route = replace(walked.state.route, block="another", stops=())
        await driven.send(replace(walked.state, tag_id=None, route=route))
        assert "This block has no clusters yet." in driven.text

    assert drive(SMALL, script).walk.asked == []


def test_pairs_of_days_and_views(tmp_path: Path) -> None:
    a, b, c, d = (shown_with(tmp_path) for _ in range(4))
    pairs: dict[
        tuple[tuple[DisplayedCapture, ...], ...],
        tuple[tuple[tuple[DisplayedCapture, DisplayedCapture], ...], ...],
    ] = {
        (): (),
        ((a,),): (),
        ((a, b),): (((a, b),),),
        ((a,), (b,)): (((a, b),),),
        ((a, b), (c,), (d,)): (((a, c), (b, c), (a, b)), ((c, d),)),
    }
    for days, expected in pairs.items():
        assert pair_captures(days) == expected


@pytest.mark.parametrize(
    ("grown_mm", "sds_mm", "ends"),
    [
        (4.9, (None, None), "8.80      13.70   +2.45"),
        (8.0, (None, None), "8.80      16.80   +4.00    ? grows too much"),
        (-0.6, (None, None), "8.80       8.20   -0.30"),
        (-0.6, (0.1, None), "8.80 ±0.10         8.20   -0.30"),
        (-0.6, (0.1, 0.2), "8.80 ±0.10   8.20 ±0.20   -0.30"),
        (-0.6, (0.1, 0.1), "8.80 ±0.10   8.20 ±0.10   -0.30    ? shrinks too much"),
        (-1.6, (None, None), "8.80       7.20   -0.80    ? shrinks too much"),
    ],
)
def test_implausible_growth_is_marked(
    tmp_path: Path, grown_mm: float, sds_mm: tuple[float | None, float | None], ends: str
) -> None:
    later = shown_with(tmp_path)
    day = later.record.day
    assert day is not None
    earlier = replace(later, record=replace(later.record, day=day - timedelta(days=2)))
    sizes_mm = 8.8, 8.8 + grown_mm
    row = PairRow(
        1,
        FruitletRef("one", 0),
        FruitletRef("other", 0),
        sizes_mm,
        (None, None),
        1.0,
        False,
        sds_mm=sds_mm,
    )
    heading, line = format_pair_table([row], (earlier, later), 1)
    assert line.endswith(ends)
    assert heading.index("mm/day") == line.index(f"{grown_mm / 2:+.2f}")


def test_key_maps_to_match_annotation(tmp_path: Path, walked: Walked) -> None:
    shown = walked.state.shown
    assert shown is not None and shown.record.result is not None
    summary = shown.record.result
    one, other = (
        replace(shown, record=replace(shown.record, result=replace(summary, id=result)))
        for result in ("one", "other")
    )

    def row(number: int, left: int | None, right: int | None) -> PairRow:
        places = (
            None if n is None else FruitletRef(r, n) for r, n in (("one", left), ("other", right))
        )
        first, second = places
        return PairRow(number, first, second, (None, None), (None, None), 1.0, False)

    rows = (row(1, 0, 5), row(2, 1, None), row(3, None, 6))
    expected = {
        (1, 1): MatchAnnotation(FruitletRef("one", 0), FruitletRef("other", 5)),
        (1, 3): MatchAnnotation(FruitletRef("one", 0), FruitletRef("other", 6)),
        (1, 2): None,
        (1, 0): MatchAnnotation(FruitletRef("one", 0), None, "other"),
        (2, 3): MatchAnnotation(FruitletRef("one", 1), FruitletRef("other", 6)),
        (2, 2): None,
        (2, 0): MatchAnnotation(FruitletRef("one", 1), None, "other"),
        (3, 1): MatchAnnotation(FruitletRef("one", 0), FruitletRef("other", 6)),
        (3, 2): MatchAnnotation(FruitletRef("one", 1), FruitletRef("other", 6)),
        (3, 0): MatchAnnotation(FruitletRef("other", 6), None, "one"),
        (4, 1): None,
        (1, 9): None,
    }
    for (chosen, number), word in expected.items():
        assert build_match_annotation(rows, chosen, number, (one, other)) == word, (chosen, number)


def test_lines_are_solid_or_dashed() -> None:
    image = np.zeros((9, 40, 3), np.uint8)
    draw_line(image, (0, 4), (39, 4), (9, 9, 9))
    assert (image[4, :, 0] == 9).all() and not image[[3, 5]].any()
    dashed = np.zeros_like(image)
    draw_line(dashed, (0, 4), (39, 4), (9, 9, 9), dash=4)
    assert 15 <= (dashed[4, :, 0] == 9).sum() <= 25
    draw_line(dashed, (-5, -5), (60, 60), (9, 9, 9))


def test_numbers_are_stamped_inside_image() -> None:
    image = np.full((40, 60, 3), 7, np.uint8)
    for x, y in ((30.0, 20.0), (-5.0, -5.0), (90.0, 90.0)):
        found = burn_in_labels(Painted(image, (Label(x, y, "12", (200, 0, 0)),)), 2)
        assert found.shape == image.shape and (image == 7).all()
        written = (found == (200, 0, 0)).all(axis=2) | (found == 0).all(axis=2)
        # Two digits of 4 x 5 dots, with a one-dot gap and border; each dot is 2 x 2 pixels.
        assert written.sum() == (4 + 1 + 3 + 2) * 7 * 4


def test_clusters_with_captures_are_reachable_without_route(walked: Walked) -> None:
    """As in a block walked without the UI, there is no current cluster."""
    state = replace(
        walked.state, tag_id=None, shown=None, route=replace(walked.state.route, stops=())
    )
    one, other = walked.one, walked.other

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        await driven.press("v")
        assert "Tag 11   2 days, 2 photos" in driven.text
        await driven.press("n")
        assert "Tag 12   1 day, 1 photo" in driven.text
        await driven.press("p", "c")
        await driven.type("9.5")
        await driven.type("fl3")
        await driven.press("t", "2")
        assert "Tag 11   21 May and 23 May" in driven.text
        await driven.press("n")
        assert "Tag 12" in driven.text and "This cluster does not have two photos" in driven.text
        await driven.press("escape")
        assert "Tag 12   1 day, 1 photo" in driven.text
        await driven.press("escape", "v")
        assert "Tag 11" in driven.text

    (measured, matched) = drive(SMALL, script).walk.asked
    assert isinstance(measured, NameFruit)
    assert measured == NameFruit(measured.capture, 3, "fl3", 9.5)
    assert matched == MatchFruit(MatchAnnotation(FruitletRef(one, 0), FruitletRef(other, 1)))
