"""Following a cluster's fruitlets through several views and visits, from pairs or a video."""

from __future__ import annotations

import math
import warnings
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from html import escape
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

import numpy as np

from fieldcam._util.text import format_count
from fieldcam.api.arguments import (
    Day,
    Record,
    StrPath,
    check_count,
    check_day,
    check_path,
    check_place,
    check_positive,
)
from fieldcam.api.pairs import SizeResult, load_pipeline, measure_at, size
from fieldcam.errors import InputError
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import (
    HIGHEST_TAG_ID,
    TAG_SIZE_MM,
    Detection,
    DetectionRef,
    Ellipse,
    ImageU8,
    Presence,
    Reason,
    Status,
)
from fieldcam.types.fruitlet_lists import FruitletList, NextStep
from fieldcam.types.results import (
    TYPICAL_DIAMETER_MM,
    PointPx,
    SpanPx,
    find_tapped,
    get_center_px,
    make_unsized,
)
from fieldcam.types.stored_lists import Outline
from fieldcam.vision.model_registry import find_models

if TYPE_CHECKING:
    from fieldcam.workflows.importing.video_scans import VideoScan


class Scan:
    """The views of one cluster on one visit, and their fruitlet list. It stores nothing.

    Args:
        calibration: The camera's calibration file, as for `size`. A phone's scan, which comes from
            `scan_video`, has None.
        day: The date of the visit.
        previous: The cluster's scan on the visit before, with the views and statements that it
            has now.
        tag: The cluster's tag ID. By default it is that of `previous`, or else the first one read.

    Raises:
        InputError: If an argument is invalid, or `previous` is not an earlier scan of this tag.

    Examples:
        >>> import fieldcam
        >>> first = fieldcam.Scan(calibration="camera.yml", day="2026-05-25")
        >>> print(first.add("left.png", "right.png").verdict.status)
        accept
        >>> first.next_step in ("left", "right", "up", "down")
        True
        >>> list(first.to_records()[0])
        ['number', 'state', 'diameter_mm', 'sd_mm', 'rate_mm_per_day', 'centers_px']
        >>> second = fieldcam.Scan(calibration="camera.yml", day="2026-05-29", previous=first)
        >>> {row["state"] for row in second.to_records()}
        {'not_seen'}
    """

    def __init__(
        self,
        calibration: StrPath | None,
        day: Day,
        previous: Scan | None = None,
        *,
        tag: int | None = None,
    ) -> None:
        from fieldcam.tracking.editing import EditableList

        self.calibration = None if calibration is None else check_path("calibration", calibration)
        self.day = check_day("day", day)
        self.tag = check_count("tag", tag, HIGHEST_TAG_ID)
        earlier: tuple[ScanInput, ...] = ()
        if previous is not None:
            if not isinstance(previous, Scan):
                raise InputError(f"previous must be a Scan, not {type(previous).__name__}.")
            if previous.day >= self.day:
                raise InputError(
                    f"The previous scan ({previous.day}) is not earlier than {self.day}.",
                    "Add the views of one day to one Scan, and create the scans in date order.",
                )
            if None not in (self.tag, previous.tag) and self.tag != previous.tag:
                raise InputError(
                    f"The previous scan is of tag {previous.tag}, not of tag {self.tag}.",
                    "Pass the same cluster's scan from the visit before.",
                )
            earlier = previous.visits
            self.tag = previous.tag if self.tag is None else self.tag
        self._editable = EditableList.track((*earlier, ScanInput(self.day, ())), self.day)
        self._earlier = earlier
        self._sources: list[Callable[[PointPx | SpanPx], Detection | None]] = []
        """For each added view, a function that measures at a point or span of its pair."""
        self._filmed: VideoScan | None = None

    def add(
        self,
        left: StrPath | ImageU8,
        right: StrPath | ImageU8 | None = None,
        **options: Any,  # noqa: ANN401
    ) -> SizeResult:
        """Analyze one more view, and update the list and the next step.

        A view that is unusable, repeated or recognized as another cluster's changes no fruitlet.
        While the scan has few views, the next step is then "retake". A view of another cluster
        sometimes goes unnoticed, unless it shows that cluster's own tag.

        Args:
            left: The left image, as for `size`.
            right: The right image.
            **options: The other arguments of `size`. A `calibration` applies to this view only.

        Returns:
            The result of this view alone.

        Raises:
            InputError: As for `size`, or if `tag` is not this scan's. The scan is then unchanged.
        """
        if self.tag is not None and options.get("tag") not in (None, self.tag):
            raise InputError(
                f"This scan is of tag {self.tag}, not of tag {options['tag']}.",
                "Create one Scan for each cluster.",
            )
        options = {"calibration": self.calibration, "cluster_mm": self._listed.cluster_mm} | options
        if self.tag is not None and not options.get("untagged"):
            options["tag"] = self.tag
        result = size(left, right, **options)
        view = View(f"{self.day} view {len(self._views) + 1}", result.analysis)
        self._editable = self._editable.add_views(view)
        # The caller may reuse an array for the next frame.
        left = left.copy() if isinstance(left, np.ndarray) else left
        right = right.copy() if isinstance(right, np.ndarray) else right
        self._sources.append(partial(measure_at, left, right, options, result.analysis))
        if self.tag is None and view.id in self._listed.used and view.result.tag is not None:
            self.tag = view.result.tag.id
        return result

    def include(self, view: int, at: Sequence[float]) -> Record | None:
        """Put the fruit at a pixel, or between two edges, on the list.

        A fruit that was detected there joins with all of its views, and any other is measured. A
        size from two edges replaces those of the other views. A phone's scan lists it without a
        size. The other fruitlets stay as they are.

        Args:
            view: The view, counted from 0 in the order of `add`.
            at: The (x, y) of a point on the fruit, or the (x1, y1, x2, y2) of two opposite edges,
                in the rectified left image.

        Returns:
            The fruitlet's record, as in `to_records`, or None if there is no fruit at the point.

        Raises:
            InputError: If an argument is invalid, the view is not used, or the edges have no depth.
        """
        index = check_count("view", view, len(self._views) - 1)
        if index is None or self._views[index].id not in self._listed.used:
            raise InputError(f"View {view} is not used by this scan.", "Choose a usable view.")
        at_px = check_place(at)
        photo = self._views[index]
        tapped = find_tapped(photo.result.fruitlets, get_center_px(at_px))
        ref = None if tapped is None else DetectionRef(photo.id, tapped.id)
        number = None if ref is None else self._listed.numbers.get(ref)
        unlisted = [refs for refs in self._listed.unlisted if ref in refs]
        needs_size = len(at_px) == 4 or number is None or self._is_unsized(number)
        if len(at_px) == 2 and ref is not None and unlisted:
            self._editable = self._editable.include(unlisted[0])
            number = self._listed.numbers.get(ref)
        elif needs_size and (fruit := self._outline(index, at_px)) is not None:
            is_circle = len(at_px) == 4 and fruit.diameter_mm is not None
            outline = Outline(photo.id, fruit, is_circle=is_circle)
            self._editable, number = self._editable.add_outline(outline, number)
        return next((row for row in self.to_records() if row["number"] == number), None)

    def choose_cluster(self, number: int) -> None:
        """List the cluster of an included fruit, in place of the neighbor that the camera chose.

        Raises:
            InputError: If no view shows a fruitlet with that number.
        """
        row = self._listed.find(check_count("number", number) or 0)
        if row is None or not row.refs:
            raise InputError(f"No view shows a fruitlet with the number {number}.")
        self._editable = self._editable.choose_cluster(row.number)

    def exclude(self, number: int) -> None:
        """Take the fruit with a number off the list. One of the last visit is then missing.

        Raises:
            InputError: If no fruitlet with that number is on the tree according to the list.
        """
        row = self._listed.find(check_count("number", number) or 0)
        if row is None or not row.is_present:
            raise InputError(f"The list has no fruit with the number {number}.")
        self._editable = self._editable.exclude(row)

    def add_hidden(self, number: int | None = None) -> None:
        """Say that one more fruitlet is on the tree, although no view shows it.

        `next_step` then names the view that is likeliest to show it.

        Args:
            number: Which fruitlet of the last visit it is. By default it is the only missing one,
                or a new one if none is missing.

        Raises:
            InputError: If that fruitlet is not missing, or if several are and no number is given.
        """
        self._require_view()
        missing = {row.number: row for row in self._listed.missing}
        if number is None and len(missing) > 1:
            numbers = ", ".join(map(str, missing))
            raise InputError(f"The fruitlets {numbers} are missing.", "Pass number= to say which.")
        if number is not None and check_count("number", number) not in missing:
            raise InputError(f"Fruitlet {number} is not missing.")
        self._editable = self._editable.add_hidden(missing.get(number or next(iter(missing), 0)))

    def confirm(self, same_cluster: bool | None = None) -> None:
        """Say at the tree that the list has all of the cluster's fruitlets, and nothing else.

        Any missing fruitlet has then fallen, and further views add no fruit. If one shows any,
        `next_step` is "confirm" again. A later `include`, `exclude` or `add_hidden` takes the
        confirmation back.

        Args:
            same_cluster: Whether the previous scan is of this cluster too. If the two do not fit,
                `next_step` stays "confirm", and there are no rates or falls, until this is given.
                False gives none either, and leaves only today's fruitlets on the list.

        Raises:
            InputError: If the scan has no usable view.
        """
        if same_cluster not in (None, True, False):
            raise InputError(f"same_cluster must be True or False, not {same_cluster!r}.")
        self._require_view()
        if same_cluster is None and self._listed.is_confirmed:
            return
        edited = self._editable
        if same_cluster is not None:  # It replaces any earlier answer.
            edited = edited.track((*self._earlier, edited.scan), self.day).reopen()
            if same_cluster:
                edited = edited.mark_same_cluster()
            while not same_cluster and (earlier_day := edited.listed.compared_with):
                edited = edited.select(earlier_day).mark_other_cluster().select(self.day)
        self._editable = edited.confirm(is_at_tree=True)

    def _require_view(self) -> None:
        if not self._listed.used:
            raise InputError("This scan has no usable view.", "Add one first.")

    def _is_unsized(self, number: int) -> bool:
        row = self._listed.find(number)
        return self._filmed is None and row is not None and row.diameter_mm is None

    def _outline(self, index: int, at_px: PointPx | SpanPx) -> Detection | None:
        """Measure the fruit at a point or span of a view, or only mark it in a video's view."""
        from fieldcam.vision.manual import check_position

        if self._filmed is None:
            return self._sources[index](at_px)
        result = self._views[index].result
        check_position(at_px, result.calibration.size_px)
        range_mm = result.tag.range_mm if result.tag else None
        range_mm = range_mm or result.calibration.working_range.interpolate_mm(0.5)
        typical_px = TYPICAL_DIAMETER_MM * result.calibration.px_per_mm(range_mm)
        width_px = math.dist(at_px[:2], at_px[-2:]) or typical_px
        return make_unsized(Ellipse(get_center_px(at_px), width_px, width_px, 0.0))

    @property
    def ambiguity(self) -> str | None:
        """Why this may be the wrong cluster, or None.

        It is "which_cluster", "unlike_last_visit", "after_bare" or "mixed_views". Check the tag and
        the images.
        """
        return self._listed.ambiguity

    @property
    def next_step(self) -> NextStep:
        """What to do next: "left", "right", "up", "down", "retake", "confirm" or "done".

        The directions are moves around the cluster, as seen from behind the camera. "retake" means
        that the last view was unusable or that there is none yet, and "confirm" that a person
        should look.
        """
        return self._listed.next_step

    def to_records(self) -> list[Record]:
        """Return the fruitlet list: one dict for each fruitlet that the cluster has had.

        The keys are `number`, `state` ("sized", "seen", "fallen" or "not_seen"), `diameter_mm`,
        `sd_mm`, `rate_mm_per_day` and `centers_px`. The last has the fruitlet's (x, y) in the left
        image of each call of `add`. Unknown values are None, as is the rate of an uncertain match.
        """
        centers_px = {
            DetectionRef(view.id, fruitlet.id): fruitlet.center_px
            for view in self._views
            for fruitlet in view.fruitlets
        }
        records = []
        for row in self._listed.fruitlets:
            own_px = {ref.view: centers_px[ref] for ref in row.refs}
            records.append(
                {
                    "number": row.number,
                    "state": row.presence.value,
                    "diameter_mm": row.diameter_mm,
                    "sd_mm": row.sd_mm,
                    "rate_mm_per_day": row.rate_mm_per_day,
                    "centers_px": [own_px.get(view.id) for view in self._views],
                }
            )
        return records

    @property
    def problems(self) -> tuple[Reason, ...]:
        """Why a scan from `scan_video` should be filmed again, each with a `code` and a `text`."""
        from fieldcam.workflows.importing.reporting import UNSIZED

        if self._filmed is None:
            return ()
        if self._filmed.flaw is not None and not self._listed.count(Presence.SIZED):
            return (self._filmed.flaw,)
        return (UNSIZED,) if self._listed.is_mostly_unsized else ()

    def to_dict(self) -> Record:
        """Return the cluster's entry in the document that `fieldcam scan --json` prints."""
        from fieldcam.formats.output import round_optional

        fruitlets = [
            {
                "number": row.number,
                "state": row.presence.value,
                "diameter_mm": round_optional(row.diameter_mm, 3),
                "sd_mm": round_optional(row.sd_mm, 3),
            }
            for row in self._listed.fruitlets
        ]
        return {
            "tag": self.tag,
            "views": len(self._listed.used),
            "problems": [
                {"code": reason.code.value, "text": reason.text} for reason in self.problems
            ],
            "fruitlets": fruitlets,
        }

    def overlay(self, footnote: str = "") -> ImageU8 | None:
        """Draw the list of a scan from `scan_video`, as (H, W, 3) uint8 RGB.

        The fullest view is above, and every row in its own best view is below. Returns
        None for any other scan, and for one without a view.
        """
        from fieldcam.formats.images import decode_stored
        from fieldcam.report.overlay import Banner, draw_close_ups, draw_overlay

        if self._filmed is None or self._filmed.photo is None:
            return None
        view, png = self._filmed.photo
        rows = {ref: row for row in self._listed.fruitlets for ref in row.refs}
        shown = []
        for fruitlet in view.fruitlets:
            if (row := rows.get(DetectionRef(view.id, fruitlet.id))) is not None:
                flags = () if row.diameter_mm else fruitlet.flags
                shown.append(
                    replace(
                        fruitlet,
                        id=row.number,
                        in_target=True,
                        diameter_mm=row.diameter_mm,
                        sd_mm=row.sd_mm,
                        flags=flags,
                    )
                )
            else:
                shown.append(replace(fruitlet, in_target=False))
        result = replace(view.result, fruitlets=tuple(shown))

        listed = self._listed
        sized = listed.count(Presence.SIZED)
        cautions = [reason.text for reason in self.problems]
        if not cautions and listed.unsettled:
            cautions.append("Not every fruitlet has a size.")
        if listed.ambiguity is not None:
            cautions.append("Check that this is the tag's cluster.")
        status = Status.CONFIRM if cautions else Status.ACCEPT
        counts = f"{sized} of {len(listed.fruitlets)} sized"
        banner = Banner(status if sized else Status.RETAKE, " ".join(cautions), counts)
        picture = draw_overlay(decode_stored(png, "view.png"), result, footnote, banner)
        close_ups = {
            rows[ref]: close_up for ref, close_up in self._filmed.close_ups.items() if ref in rows
        }
        pairs = [(row, close_ups.get(row)) for row in listed.fruitlets]
        return np.vstack([picture, draw_close_ups(pairs, picture.shape[1])])

    @property
    def visits(self) -> tuple[ScanInput, ...]:
        """The internal records of this and the earlier visits. Their fields may change."""
        return self._editable.scans if self._views else self._editable.scans[:-1]

    @property
    def _views(self) -> tuple[View, ...]:
        return self._editable.scans[-1].views

    @property
    def _listed(self) -> FruitletList:
        return self._editable.listed if self._filmed is None else self._editable.listed.conclude()

    def _take_video(self, filmed: VideoScan) -> None:
        self._filmed = filmed
        self._editable = self._editable.add_views(*filmed.views)

    def __repr__(self) -> str:
        listed = self._listed
        views = format_count(len(self._views), "view")
        sized = f"{listed.count(Presence.SIZED)} of {listed.on_tree} sized"
        return f"<Scan {self.day}, {views}, {sized}, next step {self.next_step}>"

    def _repr_html_(self) -> str:
        """Return the fruitlet list as an HTML table for display in Jupyter."""
        keys = "number", "state", "diameter_mm", "sd_mm", "rate_mm_per_day"
        rows = [keys, *([record[key] for key in keys] for record in self.to_records())]
        texts = ([f"{v:.2f}" if isinstance(v, float) else v or "" for v in row] for row in rows)
        lines = "".join(f"<tr>{''.join(f'<td>{text}</td>' for text in row)}</tr>" for row in texts)
        return f"<table><caption>{escape(repr(self))}</caption>{lines}</table>"


def scan_video(
    video: StrPath,
    *,
    phone: bool = False,
    calibration: StrPath | None = None,
    tag_size_mm: float = TAG_SIZE_MM,
    day: Day | None = None,
    previous: Iterable[Scan] = (),
    data: StrPath | None = None,
) -> list[Scan]:
    """Measure each tagged cluster that a video circles. It stores nothing.

    Args:
        video: A phone's video, or a side-by-side one from a stereo camera.
        phone: Whether it is a phone's. That mode is experimental.
        calibration: The stereo camera's calibration file. Give either this or `phone`.
        tag_size_mm: The side of the tag's black square. It is a phone's only scale, so measure it.
        day: The date of the visit. By default, it is the one that the video states, or else today.
        previous: The scans of the visit before, from which the new ones get their growth rates.
        data: As for `size`.

    Returns:
        The scans by ascending tag. A cluster that could not be measured has `problems`.

    Raises:
        InputError: If an argument is invalid, or the video is unusable or shows no tagged cluster.

    Warns:
        UserWarning: If the file is damaged, or a tag in a stereo video has no pass.
    """
    from fieldcam.storage.store.folder import find_data_path
    from fieldcam.workflows.importing.requests import ImportRequest
    from fieldcam.workflows.importing.video_scans import scan_clusters

    if phone not in (True, False) or phone == (calibration is not None):
        raise InputError(
            "The video needs either --phone or --calibration (in Python, phone or calibration).",
            "A stereo camera needs its calibration, and a phone needs none.",
        )
    earlier = {}
    for earlier_scan in previous:
        if not isinstance(earlier_scan, Scan):
            raise InputError(f"previous must hold scans, not {type(earlier_scan).__name__}.")
        earlier[earlier_scan.tag] = earlier_scan
    camera = None if calibration is None else check_path("calibration", calibration)
    size_mm = check_positive("tag_size_mm", tag_size_mm)
    given = None if day is None else check_day("day", day)
    if not (path := check_path("video", video)).is_file():
        raise InputError(f"{path} is not a file.", "Give the path of one video.")
    networks = find_models(find_data_path(None if data is None else check_path("data", data)))
    with TemporaryDirectory(prefix="fieldcam-") as folder:
        request = ImportRequest((path,), Path(folder), None, phone, camera, given, size_mm)
        found = scan_clusters(request, load_pipeline(networks), warnings.warn)
    scans = []
    for filmed in found:
        scan = Scan(camera, filmed.day, earlier.get(filmed.tag_id), tag=filmed.tag_id)
        scan._take_video(filmed)  # noqa: SLF001 (both are this module's)
        scans.append(scan)
    return scans
