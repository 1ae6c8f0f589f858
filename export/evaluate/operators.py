"""Simulated operators, who check the lists of rendered passes with the app's actions.

An operator knows what hangs on the tree, but can tap only fruit that is `MIN_VISIBLE` visible in
the view on the screen. The operator says whether two pictures show one cluster, and never which
fruitlet was which.
"""

import math
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from random import Random

from export.data.render_sweeps import DAYS, ShownFruitlet
from export.evaluate.pass_scores import PassedCluster
from fieldcam.tracking.editing import EditableList
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import Detection, DetectionRef, Presence
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet
from fieldcam.types.results import PointPx, SpanPx, find_tapped
from fieldcam.types.stored_lists import Outline

Measure = Callable[[str, PointPx | SpanPx], Detection | None]
"""Measures at a point or span of the view with an ID, and returns None if that fails."""
MIN_VISIBLE = 0.6
TAP_SD = 0.12
"""The error of a tap along each axis, as a fraction of the fruitlet's width."""
EDGE_SD_MM = 0.2
CIRCLE_TAPS = 3
MAX_ACTIONS = 20


class Operator(StrEnum):
    """How a person deals with the lists."""

    WALKS_ON = "walks on"
    ATTENTIVE = "checks every list"
    PROMPTED = "checks at CHECK"
    HASTY = "confirms unchanged"


def check_cluster(cluster: PassedCluster, operator: Operator, measure: Measure) -> PassedCluster:
    """Return a cluster with an operator's statements about both of its lists, and their effort."""
    scans: tuple[ScanInput, ...] = ()
    effort = Counter[str]()
    for day, scan in zip(DAYS, cluster.scans, strict=True):
        check = _Check(cluster, day, EditableList.track((*scans, scan), scan.day), measure, effort)
        listed = check.listed
        can_check = bool(listed.used) and not listed.is_interrupted
        is_checked = can_check and operator is not Operator.WALKS_ON
        if operator is Operator.PROMPTED and not listed.needs_check:
            is_checked = False
        effort["extra_views"] += listed.next_step.is_move
        if is_checked:
            if operator is not Operator.HASTY:
                check.repair()
            check.confirm(is_truthful=operator is not Operator.HASTY)
        scans = check.corrected.scans
    return replace(cluster, scans=scans, effort=effort)


@dataclass
class _Check:
    """One list, while an operator checks it."""

    cluster: PassedCluster
    day: int
    corrected: EditableList
    measure: Measure
    effort: Counter[str]
    view_id: str = field(init=False)
    """The view on the screen."""
    tried: set[tuple[int, str]] = field(default_factory=set)
    """The true ID of each fruitlet that was measured, with the view."""

    def __post_init__(self) -> None:
        self.view_id = self.listed.best_view or ""

    @property
    def listed(self) -> FruitletList:
        return self.corrected.listed

    @property
    def scored(self) -> PassedCluster:
        """The cluster with the outlines so far, which tells what each detection shows."""
        return replace(self.cluster, scans=self.corrected.scans)

    def repair(self) -> None:
        """Add what is missing, remove what is false, and then name the fruit that no view shows."""
        on_tree = self.cluster.get_sizes_mm(self.day)
        for _ in range(MAX_ACTIONS):
            rows, false_rows = self._sort_rows()
            unlisted = [fruit for fruit in on_tree if fruit not in rows]
            unsized = [fruit for fruit, row in rows.items() if row.diameter_mm is None]
            if self._tap_nearest(unlisted, rows):
                continue
            if false_rows:
                self._remove(false_rows[0])
            elif not self._tap_nearest(unsized, rows):
                break
        self._answer_link(is_truthful=True)
        for _ in range(len(on_tree) - self.listed.present):
            self._add_hidden()

    def confirm(self, is_truthful: bool) -> None:
        """Answer whether the list is of the cluster of the last one if asked, and confirm it."""
        self._answer_link(is_truthful)
        self.effort["taps"] += 1
        self.corrected = self.corrected.confirm(is_at_tree=True)
        if self.listed.is_link_in_doubt:
            self.confirm(is_truthful)

    def _answer_link(self, is_truthful: bool) -> None:
        if not self.listed.is_link_in_doubt:
            return
        self.effort.update(taps=1, link_questions=1)
        earlier = self.corrected.select(self.corrected.scans[0].day)
        rows = earlier.listed.fruitlets
        is_own = [self.scored.find_owner(row) is not None for row in rows if row.refs]
        if not is_truthful or 2 * sum(is_own) > len(is_own):
            self.corrected = self.corrected.mark_same_cluster()
        else:
            self.corrected = earlier.mark_other_cluster().select(self.corrected.day)

    def _sort_rows(self) -> tuple[dict[int, ListedFruitlet], list[ListedFruitlet]]:
        """Return the best row of each true fruitlet, and the rows of other fruit and duplicates."""
        rows: dict[int, ListedFruitlet] = {}
        false_rows = []
        photographed = [row for row in self.listed.fruitlets if row.refs]
        for row in sorted(photographed, key=lambda row: (not row.diameter_mm, -len(row.refs))):
            fruit = self.scored.find_owner(row)
            if fruit is None or fruit in rows:
                false_rows.append(row)
            else:
                rows[fruit] = row
        return rows, false_rows

    def _tap_nearest(self, fruits: Sequence[int], rows: dict[int, ListedFruitlet]) -> bool:
        """Tap one of some fruitlets in the nearest view that shows any. Return whether one does."""
        for view_id in sorted(self.listed.used, key=self._count_steps):
            for shown in self.cluster.truths[view_id].fruitlets:
                is_wanted = shown.in_target and shown.id in fruits
                is_new = (shown.id, view_id) not in self.tried
                if is_wanted and is_new and shown.visible_fraction >= MIN_VISIBLE:
                    self._step_to(view_id)
                    self.tried.add((shown.id, view_id))
                    self._tap(shown, rows.get(shown.id))
                    return True
        return False

    def _tap(self, shown: ShownFruitlet, row: ListedFruitlet | None) -> None:
        """Tap a fruitlet that lacks a row or a size, and measure it unless it has a gray ring."""
        view_index = list(self.cluster.truths).index(self.view_id)  # A capture's ID is random.
        rng = Random(f"{self.cluster.plan.tag_id} {view_index} {shown.id}")
        x, y = (rng.gauss(mean, TAP_SD * shown.width_px) for mean in shown.center_px)
        self.effort["taps"] += 1
        number = None if row is None else row.number
        if row is not None:
            self.effort["taps"] += 1  # Measure.
        elif (tapped := find_tapped(self._view.result.fruitlets, (x, y))) is not None:
            ref = DetectionRef(self.view_id, tapped.id)
            if ref in self.listed.numbers:
                self.effort["taps"] += 1  # The ring of another row is on it, so Back.
                return
            for refs in self.listed.unlisted:
                if ref in refs:
                    self.corrected = self.corrected.include(refs)
                    if self._is_own(refs, shown):  # It may still need to be measured here.
                        self.tried.remove((shown.id, self.view_id))
                    return
        self.effort["taps"] += row is None  # Measure here.
        outline = self.measure(self.view_id, (x, y))
        is_circle = outline is None or outline.diameter_mm is None
        if is_circle:
            self.effort["taps"] += CIRCLE_TAPS
            sd_px = EDGE_SD_MM * shown.width_px / shown.diameter_mm
            x, y = shown.center_px
            left, right = (rng.gauss(x + side * shown.width_px / 2, sd_px) for side in (-1, 1))
            outline = self.measure(self.view_id, (left, y, right, y))
        if outline is not None:
            marked = Outline(self.view_id, outline, is_circle=is_circle)
            self.corrected, _ = self.corrected.add_outline(marked, number)

    def _is_own(self, refs: tuple[DetectionRef, ...], shown: ShownFruitlet) -> bool:
        """Return whether most of a fruit's detections show a fruitlet."""
        return self.scored.find_owner(ListedFruitlet(0, Presence.SEEN, refs=refs)) == shown.id

    def _remove(self, row: ListedFruitlet) -> None:
        """Tap a row, which has a ring in every view, and then Remove."""
        self.effort["taps"] += 2
        self.corrected = self.corrected.exclude(row)

    def _add_hidden(self) -> None:
        """Say that one is hidden. Of several missing ones, it is taken to be the largest."""
        missing = self.listed.missing
        self.effort.update(taps=2, extra_views=1)
        row = max(missing, key=lambda row: row.last_mm or -math.inf, default=None)
        self.corrected = self.corrected.add_hidden(row)

    @property
    def _view(self) -> View:
        (view,) = (view for view in self.corrected.scans[-1].views if view.id == self.view_id)
        return view

    def _count_steps(self, view_id: str) -> int:
        used = self.listed.used
        steps = abs(used.index(view_id) - used.index(self.view_id))
        return min(steps, len(used) - steps)

    def _step_to(self, view_id: str) -> None:
        self.effort["taps"] += self._count_steps(view_id)
        self.effort["steps"] += self._count_steps(view_id)
        self.view_id = view_id
