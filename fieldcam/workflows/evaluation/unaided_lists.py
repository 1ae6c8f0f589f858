"""Each scan as the camera alone would list it, beside the caliper sizes of the same day."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date

from fieldcam.errors import CorruptResultError
from fieldcam.storage.journal import events
from fieldcam.storage.journal.lists import build_inputs, read_lists
from fieldcam.storage.journal.season import Cluster, Scan
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.tracking.listing import list_visits
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import BlockRecord, Presence, Sighting
from fieldcam.types.fruitlet_lists import FruitletList, ScanOutcome
from fieldcam.types.stored_lists import UNTOUCHED
from fieldcam.workflows.evaluation.calipers import get_sightings


@dataclass(frozen=True, slots=True, eq=False)
class TrialScan:
    """One cluster on one day, by both methods."""

    tag_id: int
    day: date
    camera: FruitletList
    """The list without any correction."""
    calipers: Mapping[str, Sighting]
    """By the fruitlet's name in the table."""
    is_complete: bool = True
    """Whether the calipers covered the whole cluster. If not, only sizes and rates are compared."""
    corrections: int = 0
    """The number of the operator's corrections that were left out."""
    views: Sequence[View] = ()
    treatment: str = ""

    @property
    def is_measured(self) -> bool:
        """Whether the camera's list would be used in a forecast."""
        return self.camera.outcome is ScanOutcome.MEASURED

    @property
    def camera_mm(self) -> dict[int, float]:
        """The camera's sizes by row number. An unknown scan has none."""
        rows = self.camera.fruitlets if self.is_measured else ()
        return {row.number: row.diameter_mm for row in rows if row.diameter_mm}

    @property
    def calipers_mm(self) -> dict[str, float]:
        """The caliper sizes by name."""
        return {name: seen.diameter_mm for name, seen in self.calipers.items() if seen.diameter_mm}

    @property
    def camera_count(self) -> int:
        """The rows with or without a size. A failed scan has none."""
        return 0 if self.is_failure else self.camera.present

    @property
    def caliper_count(self) -> int:
        """The fruitlets on the tree. One marked "not measured" is never held against the camera."""
        certain = sum(seen.is_present for seen in self.calipers.values())
        possible = sum(seen.presence is not Presence.FALLEN for seen in self.calipers.values())
        return min(max(self.camera_count, certain), possible)

    @property
    def is_failure(self) -> bool:
        """Whether the scan is unknown. An empty scan of a bare cluster is right, however."""
        return not (self.is_measured or self.is_bare)

    @property
    def is_bare(self) -> bool:
        """Whether neither method found any fruit."""
        return self.camera.is_empty and not any(seen.is_present for seen in self.calipers.values())


def load_trial_scans(
    season: StoredSeason, calipers: BlockRecord, tag_id: int, days: Iterable[date]
) -> list[TrialScan]:
    """Track a cluster again without corrections, over those of some days on which it was scanned.

    A retaken pass stays discarded, and a scan that still awaits its analysis is left out.
    """
    scans = {}
    views = {}
    for day in sorted(days):
        # A skip, a caliper sheet or a count of 0 would hide what the camera had found.
        scan = Scan(tag_id, day, season.get_scan(tag_id, day).captures)
        if scan.captures and not scan.is_analyzing:
            scans[day] = scan
            for capture in scan.views:
                with suppress(CorruptResultError):  # The command warns of these.
                    views[capture.id] = season.load_view(capture, is_unaided=True)
    cluster = Cluster(tag_id, scans)
    stored = read_lists(season, cluster, lambda: views).stored
    begun = {scan.day: scan for scan in build_inputs(cluster, views, stored)}
    # A warning that awaits a person is no failure of the camera.
    empty = {day: ScanInput(day, ()) for day in scans}
    inputs = [replace(scan, stored=UNTOUCHED, is_ready=True) for scan in (empty | begun).values()]
    lists = list_visits(track_fruitlets(inputs))

    trial_scans = []
    for unaided in inputs:
        day = unaided.day
        scan = season.get_scan(tag_id, day)
        sightings = get_sightings(calipers, tag_id, day)
        trial_scans.append(
            TrialScan(
                tag_id,
                day,
                lists[day],
                sightings,
                corrections=_count_corrections(season, scan),
                views=unaided.views,
                treatment=season.get_treatment(tag_id),
            )
        )
    return trial_scans


def _count_corrections(season: StoredSeason, scan: Scan) -> int:
    """Count the commands that changed a scan's list. A caliper sheet is not a correction."""
    count = 0
    for event in (entry.events[0] for entry in season.entries if entry.events):
        if not isinstance(event, events.ScanEvent):
            continue
        if (event.tag_id, season.days.get(event.visit)) != (scan.tag_id, scan.day):
            continue
        is_called_bare = isinstance(event, events.Counted) and event.fruitlets == 0
        count += is_called_bare or isinstance(event, events.ListStored)
    return count
