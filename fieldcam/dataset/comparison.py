"""Comparison of a cluster's captures across visits, for the Two days and Walk screens."""

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from datetime import date
from itertools import combinations, pairwise, product

from sqlite_utils import Database

from fieldcam.dataset.history import choose_tag, list_block_tags
from fieldcam.growth.numbering import get_numbers
from fieldcam.growth.rates import NOISE, Growth, compute_growth, flag_growth, is_uncertain_match
from fieldcam.growth.tracks import ClusterVisit, Track
from fieldcam.session.caliper_sheet import CaliperSheet, load_caliper_sheet
from fieldcam.session.view import build_displayed_capture, count_unexplained
from fieldcam.store.captures import fetch_result
from fieldcam.store.clusters import (
    ClusterRows,
    compute_tracks,
    list_undecided,
    load_numbers,
    load_rows_with_undecided,
    load_tracks,
    load_visits,
)
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.queries.measurements import StoredVisit
from fieldcam.types import (
    Answer,
    Ellipse,
    EntryId,
    FruitletNumbers,
    FruitletRef,
    Presence,
    SizeSource,
)
from fieldcam.types.state import DisplayedCapture, WalkState

Pair = tuple[DisplayedCapture, DisplayedCapture]
"""The earlier and the later capture."""


@dataclass(frozen=True, slots=True, eq=False)
class ClusterComparison:
    """A cluster's captures and the tracks of its fruitlets."""

    tags: tuple[int, ...]
    """All tags of the block."""
    rows: ClusterRows
    """The input rows."""
    groups: tuple[tuple[Pair, ...], ...]
    """The pairs of captures for each two consecutive visits."""
    tracks: tuple[Track, ...]
    unexplained: Mapping[EntryId, int]
    """The number of unexplained missing fruitlets in each undecided capture."""

    def get_answers(self, pair: Pair) -> Mapping[FruitletRef, Answer]:
        """Return the operator's fallen-or-hidden answers on the day of the second capture."""
        day = pair[1].record.day
        return dict(next((visit.answers for visit in self.rows.visits if visit.day == day), ()))


def load_comparison(
    database: Database, state: WalkState, requested: int | None, before: ClusterComparison | None
) -> ClusterComparison | None:
    """Load a cluster's captures and fruitlet tracks for comparison between visits.

    `requested` is the tag ID; see `choose_tag` for the default. The previous comparison `before` is
    reused if it is still current. Returns None if there is no cluster to show.
    """
    tags = list_block_tags(database, state)
    tag_id = choose_tag(requested, state, tags)
    if tag_id is None:
        return None
    rows = load_rows_with_undecided(database, state.route.block, tag_id)
    block = state.route.block
    unexplained = {
        each.id: count_unexplained(database, block, each)
        for each in list_undecided(database, block, tag_id)
    }
    if before is not None and before.rows == rows:
        return replace(before, tags=tags, unexplained=unexplained)
    visits = load_visits(database, rows)
    results = {view.id: view.result for visit in visits for view in visit.views}
    tracks = compute_tracks(rows, visits)
    numbers = get_numbers(tracks)
    days = []
    for visit in rows.visits:
        records = [find_capture_record(database, capture.capture) for capture in visit.captures]
        days.append(
            [
                build_displayed_capture(
                    database, record.with_numbers(numbers), results[record.result.id]
                )
                for record in records
                if record is not None and record.result is not None and record.result.id in results
            ]
        )
    return ClusterComparison(
        tags,
        rows,
        pair_captures([day for day in days if day]),
        tracks,
        unexplained,
    )


def pair_captures(days: Sequence[Sequence[DisplayedCapture]]) -> tuple[tuple[Pair, ...], ...]:
    """Pair the captures of each two consecutive visits, first across days and then within.

    `days` holds the captures of each visit that has any, in date order.
    """
    if len(days) == 1:
        within = tuple(combinations(days[0], 2))
        return (within,) if within else ()
    return tuple(
        (*product(one, other), *combinations(one, 2), *combinations(other, 2))
        for one, other in pairwise(days)
    )


@dataclass(frozen=True, slots=True)
class FruitletGrowth:
    """The growth of one fruitlet in the current capture."""

    number: int
    growth: Growth | None
    """None unless it has a size on both visits."""
    sd_mm: float | None
    """The standard deviation of its current size, or None if unknown."""
    uncertain: bool
    """Whether the match is uncertain or one of the two sizes is implausible."""


@dataclass(frozen=True, slots=True)
class MissingTrack:
    """A fruitlet that had not fallen by the last visit and is in no current capture."""

    number: int
    diameter_mm: float | None
    """The last known diameter."""
    presence: Presence
    """FALLEN if its position is visible and empty, otherwise NOT_SEEN."""
    answer: Answer | None
    """The operator's answer."""
    outline: Ellipse | None
    """Its predicted outline in the current capture, or None if unknown."""


@dataclass(frozen=True, slots=True, eq=False)
class LastVisit:
    """A cluster's last visit and the changes since."""

    tag_id: int
    rows: ClusterRows
    """The input rows."""
    shown: DisplayedCapture
    """The last visit's accepted capture with the most fruitlets."""
    result_id: EntryId | None = None
    """The result of the current capture, or None if there is none yet."""
    growth: Mapping[int, FruitletGrowth] = field(default_factory=dict)
    """The growth of that result's fruitlets, by ID."""
    missing: tuple[MissingTrack, ...] = ()


@dataclass(frozen=True, slots=True, eq=False)
class ClusterContext:
    """The history of the walk's current cluster, as far as the Walk screen shows it."""

    last: LastVisit | None = None
    """None if no earlier visit has an accepted capture of the cluster."""
    numbers: FruitletNumbers = field(default_factory=dict)
    """The numbers of its fruitlets, in today's and earlier captures."""


def load_cluster_context(
    database: Database, state: WalkState, before: LastVisit | None = None
) -> ClusterContext:
    """Load the current cluster's fruitlet numbers and its comparison with the last visit.

    The previous comparison `before` is reused if it is still current.
    """
    if state.tag_id is None:
        return ClusterContext()
    rows = _load_current_rows(database, state, state.tag_id)
    last = _compare_with_last_visit(database, state, rows, before)
    return ClusterContext(last, get_numbers(load_tracks(database, rows)))


def _compare_with_last_visit(
    database: Database, state: WalkState, rows: ClusterRows, before: LastVisit | None
) -> LastVisit | None:
    now = None if state.shown is None or state.shown.result is None else state.shown.record.result
    result_id = None if now is None else now.id
    if before is not None and before.rows == rows and before.result_id == result_id:
        return before
    earlier = [visit for visit in rows.visits if visit.day < state.day and visit.captures]
    if not earlier:
        return None
    tracks = load_tracks(database, rows)
    shown = _load_fullest_capture(database, earlier[-1]).with_numbers(get_numbers(tracks))
    found = LastVisit(rows.tag_id, rows, shown, result_id)
    today = rows.visits[-1]
    if result_id is None or result_id not in [capture.result for capture in today.captures]:
        return found
    visits = load_visits(database, rows)
    return replace(
        found,
        growth=dict(_iter_growth(tracks, (earlier[-1].day, today.day), result_id)),
        missing=tuple(_iter_missing(visits, tracks, today.day, result_id, dict(today.answers))),
    )


def load_current_numbers(database: Database, state: WalkState) -> FruitletNumbers:
    """Return the numbers of the current cluster's fruitlets, in today's and earlier captures."""
    if state.tag_id is None:
        return {}
    return get_numbers(load_tracks(database, _load_current_rows(database, state, state.tag_id)))


def load_numbered_capture(
    database: Database, block: EntryId, capture: EntryId
) -> DisplayedCapture | None:
    """Load a capture for display with its fruitlets' numbers, or None if it does not exist."""
    if (record := find_capture_record(database, capture)) is None:
        return None
    result = None if record.result is None else fetch_result(database, record.result.id)
    record = record.with_numbers(load_numbers(database, block, record.tag_id))
    return build_displayed_capture(database, record, result)


def load_sheet_and_photo(
    database: Database, block: EntryId, tag_id: int, day: date
) -> tuple[CaliperSheet, DisplayedCapture | None]:
    """Load a cluster's caliper sheet for a day, and the photo that shows its fruitlets, if any."""
    sheet = load_caliper_sheet(database, block, tag_id, day)
    photo = None if sheet.photo is None else load_numbered_capture(database, block, sheet.photo)
    return sheet, photo


def _load_current_rows(database: Database, state: WalkState, tag_id: int) -> ClusterRows:
    """Load a cluster's rows up to the walk's day, including that day's undecided captures."""
    rows = load_rows_with_undecided(database, state.route.block, tag_id, since=state.day)
    return rows.until(state.day)


def _load_fullest_capture(database: Database, visit: StoredVisit) -> DisplayedCapture:
    """Load for display the visit's capture with the most fruitlets not marked as fallen."""
    capture = max(visit.captures, key=lambda capture: capture.living)
    record = find_capture_record(database, capture.capture)
    assert record is not None  # Accepted captures exist.
    return build_displayed_capture(database, record, fetch_result(database, capture.result))


def _iter_growth(
    tracks: Sequence[Track], days: tuple[date, date], result_id: EntryId
) -> Iterator[tuple[int, FruitletGrowth]]:
    """Yield (fruitlet ID, growth between the two `days`) for the fruitlets of a result.

    Each day's more precise size is used, as in the forecast.
    """
    for track in tracks:
        before, now = (track.visits.get(day) for day in days)
        if before is None or now is None or not before.refs:
            continue
        growth = compute_growth((days[0], before.sighting), (days[1], now.sighting))
        wrong = growth is not None and flag_growth(growth, NOISE[SizeSource.CAMERA]) is not None
        uncertain = wrong or is_uncertain_match(now.sighting)
        for ref in now.refs:
            if ref.result == result_id:
                yield (
                    ref.fruitlet,
                    FruitletGrowth(track.number, growth, now.sighting.sd_mm, uncertain),
                )


def _iter_missing(
    visits: Sequence[ClusterVisit],
    tracks: Sequence[Track],
    today: date,
    result_id: EntryId,
    answers: Mapping[FruitletRef, Answer],
) -> Iterator[MissingTrack]:
    """Yield the missing fruitlets that had not fallen by the last visit."""
    gone = [track for track in tracks if _is_newly_missing(track, today)]
    expected = _predict_outlines(visits, tracks, {track.number for track in gone}, today, result_id)
    for track in gone:
        before = [visit for day, visit in sorted(track.visits.items()) if day < today]
        sizes = [v.sighting.diameter_mm for v in before if v.sighting.diameter_mm is not None]
        refs = [ref for visit in before for ref in visit.refs]
        yield MissingTrack(
            track.number,
            sizes[-1] if sizes else None,
            track.visits[today].sighting.presence,
            next((answers[ref] for ref in refs if ref in answers), None),
            expected.get(track.number),
        )


def _is_newly_missing(track: Track, today: date) -> bool:
    """Return whether a fruitlet tracked earlier, and not marked fallen, is unseen today."""
    before = [day for day in track.visits if day < today]
    if not before or track.visits[today].refs:
        return False
    return track.visits[max(before)].sighting.presence is not Presence.FALLEN


def _predict_outlines(
    visits: Sequence[ClusterVisit],
    tracks: Sequence[Track],
    missing: Set[int],
    today: date,
    result_id: EntryId,
) -> dict[int, Ellipse]:
    """Predict where each missing fruitlet would appear in today's result `result_id`.

    `missing` holds track numbers, which also key the returned outlines. Each prediction uses the
    newest earlier capture that shows the fruitlet. This imports SciPy, so screens must call it from
    a worker thread.
    """
    from fieldcam.growth.missing import predict_missing_outlines

    views = [(visit.day, view) for visit in visits for view in visit.views]
    now = next(view for _, view in views if view.id == result_id)
    found: dict[int, Ellipse] = {}
    for day, view in reversed(views):
        if day < today and missing - found.keys():
            found = predict_missing_outlines(tracks, (day, view), (today, now)) | found
    return found
