"""The public Python API. The `size` and `growth` commands are thin layers over it.

The examples use the files that `examples/make_sample_data.py` writes. Large libraries are imported
inside the functions that need them, so that reading a caliper table does not load OpenCV.
"""

from __future__ import annotations

import json
import math
import os
import warnings
from base64 import b64encode
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date, datetime
from enum import StrEnum
from functools import partial
from html import escape
from numbers import Integral, Real
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, Self, TypeVar

import numpy as np

from fieldcam._util.text import format_count
from fieldcam.errors import InputError, PairMismatchError
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions, Question
from fieldcam.tracking.tracks import Association, ScanInput, SizeRule, View
from fieldcam.types import (
    HIGHEST_TAG_ID,
    TAG_SIZE_MM,
    UNTAGGED_ID,
    AnalysisResult,
    Calibration,
    Detection,
    DetectionRef,
    Ellipse,
    Expectation,
    ImageU8,
    Matcher,
    Method,
    Presence,
    Reason,
    ReasonCode,
    Settings,
    SprayRecord,
    Status,
    StereoPair,
    Verdict,
)
from fieldcam.types.fruitlet_lists import FruitletList, NextStep
from fieldcam.types.images import split_frame
from fieldcam.types.results import (
    TYPICAL_DIAMETER_MM,
    PointPx,
    SpanPx,
    find_manual_fruitlet,
    find_tapped,
    get_center_px,
    make_unsized,
)
from fieldcam.vision.model_registry import Models, find_models, verify_model

if TYPE_CHECKING:
    from fieldcam.report.summary import ForecastSummary
    from fieldcam.season.queries.forecast import Progress
    from fieldcam.storage.spreadsheets.calipers import CaliperTable
    from fieldcam.storage.store.store import StoreReader
    from fieldcam.vision.pipeline import Pipeline
    from fieldcam.workflows.importing.video_scans import VideoScan

StrPath = str | os.PathLike[str]
Day = date | str
"""A date, or its ISO form such as "2026-05-21"."""
Record = dict[str, Any]
Choice = TypeVar("Choice", bound=StrEnum)

_loaded_pipeline: list[tuple[Models, Pipeline]] = []
"""The networks of the last call to `size`, if any; loading them takes about a second."""


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class SizeResult:
    """The fruitlets of one stereo pair, and whether the pair is good enough to keep."""

    analysis: AnalysisResult
    """The complete internal result, with masks and disparity. Its fields may change."""
    image: ImageU8
    """(H, W, 3) uint8 RGB: the rectified left image, which all pixel coordinates refer to."""
    disclaimer: str
    """One sentence on what the networks were trained on."""
    points_px: tuple[tuple[float, float], ...] = ()
    """The points that were given to `size`."""
    spans_px: tuple[tuple[float, float, float, float], ...] = ()
    """The spans that were given to `size`."""

    @property
    def verdict(self) -> Verdict:
        """The `status` ("accept", "confirm" or "retake") and its `reasons` (`code`, `text`)."""
        return self.analysis.verdict

    @property
    def fruitlets(self) -> tuple[Detection, ...]:
        """All detected fruitlets; `in_target` marks those of the tagged cluster.

        `diameter_mm` and `sd_mm` are None if a fruitlet could not be sized, and `flags` says why.
        """
        return self.analysis.fruitlets

    @property
    def fruitlets_at_points(self) -> tuple[Detection | None, ...]:
        """The fruitlet at each of the given points, or None where there is no fruit."""
        return tuple(find_manual_fruitlet(self.fruitlets, point_px) for point_px in self.points_px)

    @property
    def fruitlets_at_spans(self) -> tuple[Detection | None, ...]:
        """The fruitlet between the edges of each of the given spans."""
        return tuple(find_manual_fruitlet(self.fruitlets, span_px) for span_px in self.spans_px)

    def to_dict(self) -> Record:
        """Return the document that `fieldcam size --json` prints."""
        from fieldcam.report.documents.result import result_document

        return _to_plain(result_document(self.analysis, self.points_px, self.spans_px))

    def to_records(self) -> list[Record]:
        """Return one dict per fruitlet, with the pair's tag and verdict, for a data frame."""
        tag = self.analysis.tag
        shared = {"tag": None if tag is None else tag.id, "verdict": self.verdict.status.value}
        return [shared | fruitlet for fruitlet in self.to_dict()["fruitlets"]]

    def overlay(self) -> ImageU8:
        """Draw the outlines, diameters and verdict on the left image, as (H, W, 3) uint8 RGB.

        A small image is enlarged so that the labels are legible.
        """
        from fieldcam.report.overlay import draw_overlay

        return draw_overlay(self.image, self.analysis, self.disclaimer)

    def __repr__(self) -> str:
        tag = self.analysis.tag
        target = self.analysis.target
        sized = sum(fruitlet.diameter_mm is not None for fruitlet in target)
        where = "no tag" if tag is None else f"tag {tag.id}"
        return f"<SizeResult {self.verdict.status}, {where}, {sized} of {len(target)} sized>"

    def _repr_html_(self) -> str:
        """Return the annotated image as an HTML element for display in Jupyter."""
        from fieldcam.storage.formats.images import encode_png

        png = b64encode(encode_png(self.overlay())).decode()
        return f'<img alt="{escape(repr(self))}" width="720" src="data:image/png;base64,{png}">'


def size(
    left: StrPath | ImageU8,
    right: StrPath | ImageU8 | None = None,
    calibration: StrPath | None = None,
    *,
    side_by_side: bool = False,
    rectify: bool = False,
    tag: int | None = None,
    untagged: bool = False,
    expect: int | None = None,
    method: str = "default",
    stereo: str = "raft",
    whole_image: bool = False,
    cluster_mm: Sequence[float] | None = None,
    points: Iterable[Sequence[float]] = (),
    spans: Iterable[Sequence[float]] = (),
    tag_size_mm: float = TAG_SIZE_MM,
    models: StrPath | None = None,
    data: StrPath | None = None,
) -> SizeResult:
    """Measure the fruitlets of the tagged cluster in one stereo pair.

    The networks are loaded on the first call and reused by later calls.

    Args:
        left: The left image: a PNG, JPEG, TIFF, PGM or PPM file, or a uint8 or uint16 array that is
            (H, W, 3) RGB or (H, W) gray. OpenCV reads BGR, so reverse the channels of its arrays.
        right: The right image, of the same size. Omit it with `side_by_side`.
        calibration: A ROS, OpenCV, Kalibr, ZED or depthai calibration file. It is required.
        side_by_side: Whether `left` holds both sides. Such a frame is rectified if the calibration
            describes both raw cameras.
        rectify: Whether the images are raw and must be rectified first.
        tag: The AprilTag ID that should be in the image. By default any tag is accepted.
        untagged: Measure the cluster at the center of the image instead of looking for a tag.
        expect: The number of fruitlets that the photo should show. Another count gives "confirm".
        method: "default", or "paper" for the sizing method of Freeman et al.
        stereo: "raft" for RAFT-Stereo, or "sgbm" for semi-global block matching.
        whole_image: Search the whole image instead of the region around the tag.
        cluster_mm: The (x, y, z) of the cluster's center in the frame of `tag`. Only its
            surroundings are then searched, which is faster. `Scan` passes it for later views.
        points: (x, y) pixels of the rectified left image at which to measure fruit that the
            detector may miss. Such a fruitlet has the flag "manual" and joins the cluster. It has
            no diameter if its predicted error exceeds 6%. A point on a leaf adds nothing; see
            `SizeResult.fruitlets_at_points`.
        spans: (x1, y1, x2, y2) pixels of two opposite edges of a fruitlet, across its axis. It is
            measured from the stereo depth between them, without the segmentation network. It has
            the flag "manual", joins the cluster, and replaces any outline at its center; see
            `SizeResult.fruitlets_at_spans`.
        tag_size_mm: The side length of the tag's black square.
        models: A folder with custom networks and their manifest.
        data: The data folder whose custom networks are used, if it has any. By default it is
            `FIELDCAM_DATA`, or else the user's data folder.

    Returns:
        The result, whatever its verdict. Check `verdict.status` before using the sizes.

    Raises:
        InputError: If an argument, an image, the calibration or a network cannot be used, or if a
            span has no depth.

    Examples:
        >>> import fieldcam
        >>> result = fieldcam.size("left.png", "right.png", calibration="camera.yml")
        >>> print(result.verdict.status)
        accept
        >>> round(max(fruit.diameter_mm or 0 for fruit in result.fruitlets if fruit.in_target))
        11
        >>> result.overlay().dtype
        dtype('uint8')
    """
    for name, flag in {
        "side_by_side": side_by_side,
        "rectify": rectify,
        "untagged": untagged,
        "whole_image": whole_image,
    }.items():
        if flag not in (True, False):
            raise InputError(f"{name} must be True or False, not {flag!r}.")
    if untagged and tag is not None:
        raise InputError("tag and untagged cannot be used together.", "Pass only one of them.")
    known = [] if cluster_mm is None else [cluster_mm]
    expectation = Expectation(
        UNTAGGED_ID if untagged else _check_count("tag", tag, HIGHEST_TAG_ID),
        _check_count("expect", expect),
        next(((x, y, z) for x, y, z in _check_positions("cluster_mm", known, (0, -45, 10))), None),
    )
    settings = Settings(
        _check_choice("method", method, Method),
        _check_choice("stereo", stereo, Matcher),
        bool(whole_image),
        _check_positive("tag_size_mm", tag_size_mm),
    )
    points_px = tuple((x, y) for x, y in _check_positions("points", points, (720, 540)))
    span_rows = _check_positions("spans", spans, (700, 540, 735, 545))
    spans_px = tuple((x1, y1, x2, y2) for x1, y1, x2, y2 in span_rows)
    if side_by_side != (right is None):
        raise InputError(
            "A side-by-side frame has no right image."
            if side_by_side
            else "The right image is missing.",
            "Give two images, or one with --side-by-side (side_by_side=True in Python).",
        )
    pair, camera = _load_pair(left, right, _check_path("calibration", calibration), rectify)
    networks = _find_networks(models, data)
    analysis = _load_pipeline(networks).analyze(
        pair, camera, expectation, settings, (*points_px, *spans_px)
    )
    return SizeResult(_compare_count(analysis), pair.left, networks.notice, points_px, spans_px)


def _compare_count(analysis: AnalysisResult) -> AnalysisResult:
    """Add a reason to the verdict if the photo does not show the expected number of fruitlets."""
    found = len(analysis.target)
    expected = analysis.expectation.fruitlets
    verdict = analysis.verdict
    if not found or expected in (None, found):
        return analysis
    counts = f"Found {format_count(found, 'fruitlet')} instead of {expected}."
    reason = Reason(
        ReasonCode.MORE_THAN_BEFORE, f"{counts} Were some hidden, or from another cluster?"
    )
    if found < (expected or 0):
        reason = Reason(ReasonCode.FEWER_THAN_BEFORE, f"{counts} Did any drop, or are they hidden?")
    status = Status.RETAKE if verdict.status is Status.RETAKE else Status.CONFIRM
    return replace(analysis, verdict=Verdict(status, (*verdict.reasons, reason)))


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
        from fieldcam.tracking.corrections import CorrectedScans

        self.calibration = None if calibration is None else _check_path("calibration", calibration)
        self.day = _check_day("day", day)
        self.tag = _check_count("tag", tag, HIGHEST_TAG_ID)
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
        self._scans = CorrectedScans((*earlier, ScanInput(self.day, ())))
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
        self._scans = self._scans.add_view(view)
        # The caller may reuse an array for the next frame.
        left = left.copy() if isinstance(left, np.ndarray) else left
        right = right.copy() if isinstance(right, np.ndarray) else right
        self._sources.append(partial(_measure_at, left, right, options, result.analysis))
        if self.tag is None and view.id in self._listed.used and view.result.tag is not None:
            self.tag = view.result.tag.id
        return result

    def include(self, view: int, at: Sequence[float]) -> Record | None:
        """Put the fruit at a pixel, or between two edges, on the list.

        A fruit that was detected there joins with all of its views, and the others are judged
        again, so one call may replace a neighbor's fruit. Any other fruit is measured. A size from
        two edges replaces those of the other views. A phone's scan lists it without a size.

        Args:
            view: The view, counted from 0 in the order of `add`.
            at: The (x, y) of a point on the fruit, or the (x1, y1, x2, y2) of two opposite edges,
                in the rectified left image.

        Returns:
            The fruitlet's record, as in `to_records`, or None if there is no fruit at the point.

        Raises:
            InputError: If an argument is invalid, the view is not used, or the edges have no depth.
        """
        index = _check_count("view", view, len(self._views) - 1)
        if index is None or self._views[index].id not in self._listed.used:
            raise InputError(f"View {view} is not used by this scan.", "Choose a usable view.")
        at_px = _check_place(at)
        scans = self._scans.reopen()
        photo = self._views[index]
        tapped = find_tapped(photo.result.fruitlets, get_center_px(at_px))
        ref = None if tapped is None else DetectionRef(photo.id, tapped.id)
        number = None if ref is None else scans.listed.numbers.get(ref)
        unlisted = [refs for refs in scans.listed.unlisted if ref in refs]
        needs_size = len(at_px) == 4 or number is None or self._is_unsized(number)
        if len(at_px) == 2 and ref is not None and unlisted:
            scans = scans.include(unlisted[0])
        elif needs_size and (outline := self._outline(index, at_px)) is not None:
            is_circle = len(at_px) == 4 and outline.diameter_mm is not None
            scans, ref = scans.add_outline(photo.id, outline, is_circle, number)
        if ref is None or ref not in scans.listed.numbers:
            return None
        if scans.listed.fruitlets != self._listed.fruitlets:
            self._scans = scans
        return next(row for row in self.to_records() if row["number"] == scans.listed.numbers[ref])

    def exclude(self, number: int) -> None:
        """Take the fruit with a number off the list. One of the last visit is then missing.

        Raises:
            InputError: If no fruitlet with that number is on the tree according to the list.
        """
        scans = self._scans.reopen()
        row = scans.listed.find(_check_count("number", number) or 0)
        if row is None or not row.is_present:
            raise InputError(f"The list has no fruit with the number {number}.")
        self._scans = scans.exclude(row)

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
        scans = self._scans.reopen()
        missing = {row.number: row for row in scans.listed.missing}
        if number is None and len(missing) > 1:
            numbers = ", ".join(map(str, missing))
            raise InputError(f"The fruitlets {numbers} are missing.", "Pass number= to say which.")
        if number is not None and _check_count("number", number) not in missing:
            raise InputError(f"Fruitlet {number} is not missing.")
        self._scans = scans.add_hidden(missing.get(number or next(iter(missing), 0)))

    def confirm(self, same_cluster: bool | None = None) -> None:
        """Say at the tree that the list has all of the cluster's fruitlets, and nothing else.

        Any missing fruitlet has then fallen, and further views add no fruit. A later `include`,
        `exclude` or `add_hidden` takes the confirmation back.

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
        if same_cluster is not None:
            self._scans = self._scans.reopen().confirm(bool(same_cluster))
        elif not self._listed.is_confirmed:
            self._scans = self._scans.confirm()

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

        It is "which_cluster", "unlike_last_visit" or "mixed_views". Check the tag and the images.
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
        from fieldcam.workflows.importing.run import UNSIZED

        if self._filmed is None:
            return ()
        if self._filmed.flaw is not None and not self._listed.count(Presence.SIZED):
            return (self._filmed.flaw,)
        return (UNSIZED,) if self._listed.is_mostly_unsized else ()

    def to_dict(self) -> Record:
        """Return the cluster's entry in the document that `fieldcam scan --json` prints."""
        from fieldcam.storage.formats.output import round_optional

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
        from fieldcam.report.overlay import Banner, draw_close_ups, draw_overlay
        from fieldcam.storage.formats.images import decode_stored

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
        doubts = [reason.text for reason in self.problems]
        if not doubts and listed.unsettled:
            doubts.append("Not every fruitlet has a size.")
        if listed.ambiguity is not None:
            doubts.append("Check that this is the tag's cluster.")
        status = Status.CONFIRM if doubts else Status.ACCEPT
        counts = f"{sized} of {len(listed.fruitlets)} sized"
        banner = Banner(status if sized else Status.RETAKE, " ".join(doubts), counts)
        picture = draw_overlay(decode_stored(png, "view.png"), result, footnote, banner)
        close_ups = {
            rows[ref]: close_up for ref, close_up in self._filmed.close_ups.items() if ref in rows
        }
        pairs = [(row, close_ups.get(row)) for row in listed.fruitlets]
        return np.vstack([picture, draw_close_ups(pairs, picture.shape[1])])

    @property
    def visits(self) -> tuple[ScanInput, ...]:
        """The internal records of this and the earlier visits. Their fields may change."""
        return self._scans.scans if self._views else self._scans.scans[:-1]

    @property
    def _views(self) -> tuple[View, ...]:
        return self._scans.scans[-1].views

    @property
    def _listed(self) -> FruitletList:
        return self._scans.listed if self._filmed is None else self._scans.listed.conclude()

    def _take_video(self, filmed: VideoScan) -> None:
        self._filmed = filmed
        for view in filmed.views:
            self._scans = self._scans.add_view(view)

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
    camera = None if calibration is None else _check_path("calibration", calibration)
    size_mm = _check_positive("tag_size_mm", tag_size_mm)
    given = None if day is None else _check_day("day", day)
    if not (path := _check_path("video", video)).is_file():
        raise InputError(f"{path} is not a file.", "Give the path of one video.")
    networks = find_models(find_data_path(None if data is None else _check_path("data", data)))
    with TemporaryDirectory(prefix="fieldcam-") as folder:
        request = ImportRequest((path,), Path(folder), None, phone, camera, given, size_mm)
        found = scan_clusters(request, _load_pipeline(networks), warnings.warn)
    scans = []
    for filmed in found:
        scan = Scan(camera, filmed.day, earlier.get(filmed.tag_id), tag=filmed.tag_id)
        scan._take_video(filmed)  # noqa: SLF001 (both are this module's)
        scans.append(scan)
    return scans


@dataclass(frozen=True, slots=True)
class Recommendation:
    """Whether to thin again. If it is too late to spray, `reason` says so."""

    code: str
    """One of "thin_again", "hand_thin", "on_target", "do_not_thin" and "none"."""
    reason: str
    """What to do, or what would allow a recommendation."""
    condition: str | None = None
    """Set for thinning without a spray date, as in "if you have not sprayed since May 13"."""


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Forecast:
    """The predicted fruit set and crop load of a block, by the Fruitlet Growth Model."""

    details: ForecastSummary
    """The complete internal result. Its fields may change."""

    @property
    def recommendation(self) -> Recommendation:
        """The spray advice."""
        advice = self.details.advice
        return Recommendation(advice.code.value, advice.reason_with_options, advice.condition)

    @property
    def set_pct(self) -> float | None:
        """The percentage of the baseline visit's fruitlets that will persist; None if unknown."""
        return self.details.prediction.set_pct

    @property
    def fruit_per_tree(self) -> float | None:
        """The predicted crop load; None without a bloom count, or if the set is unknown."""
        return self.details.prediction.fruit_per_tree

    def to_dict(self) -> Record:
        """Return the document that `fieldcam growth --json` prints."""
        from fieldcam.report.documents.growth import growth_document

        details = self.details
        return _to_plain(growth_document(details))

    def to_records(self) -> list[Record]:
        """Return one dict per fruitlet for a data frame.

        The keys are `tag`, `fruitlet`, `state` ("persist", "abscise", "fallen", "not_seen" or
        "new") and `rate_mm_per_day`, which is None without a size on both visits.
        """
        keys = ("tag", "fruitlet", "state", "rate_mm_per_day")
        return [{key: fruitlet[key] for key in keys} for fruitlet in self.to_dict()["fruitlets"]]

    def to_html(self) -> str:
        """Return the printable page of `fieldcam growth --report`."""
        from fieldcam.report.growth_page import render_forecast_page

        return render_forecast_page(self.details)

    def __repr__(self) -> str:
        from fieldcam.report.growth_text import format_percent

        fruit = "" if self.fruit_per_tree is None else f", {self.fruit_per_tree:.0f} fruit/tree"
        if self.details.is_provisional:
            fruit += ", provisional"
        return f"<Forecast {self.recommendation.code}, set {format_percent(self.set_pct)}{fruit}>"

    def _repr_html_(self) -> str:
        """Return the recommendation, key figures and warnings as HTML for Jupyter."""
        summary = self.details
        figures = "<br>".join(map(escape, summary.figure_lines))
        warnings = "".join(f"<li>{escape(warning.brief)}</li>" for warning in summary.warnings)
        headline = escape(f"{summary.advice.title}: {summary.advice.reason_with_options}")
        return f"<p><strong>{headline}</strong><br>{figures}</p><ul>{warnings}</ul>"


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Calipers:
    """The caliper measurements of one block, as `read_calipers` returns them."""

    _table: CaliperTable

    @property
    def notes(self) -> tuple[str, ...]:
        """The assumptions that were made in reading the table, one sentence each."""
        return self._table.notes

    @property
    def unread(self) -> dict[str, tuple[str, ...]]:
        """The texts of each part of the file that was not understood, or the cells of a format."""
        summary = self._table.summary
        if summary is None:
            return {}
        return {omission.part: omission.texts for omission in summary.unread}

    def to_records(self) -> list[Record]:
        """Return one dict per fruitlet and visit, for a data frame.

        The keys are `tree`, `cluster`, `fruit`, `date`, `state` ("sized", "seen", "fallen" or
        "not_seen") and `diameter_mm`. Suspected typos are included; only `forecast` excludes them.
        """
        block = self._table.record
        return [
            {
                "tree": block.tree_of.get(fruitlet.tag_id),
                "cluster": fruitlet.tag_id,
                "fruit": fruitlet.fruitlet,
                "date": day.isoformat(),
                "state": seen.presence.value,
                "diameter_mm": seen.diameter_mm,
            }
            for fruitlet in block.fruitlets
            for day, seen in fruitlet.seen_on
        ]

    def forecast(
        self,
        *,
        bloom_clusters: float | None = None,
        target: float | None = None,
        start: Day | None = None,
        end: Day | None = None,
        sprayed: Iterable[Day] = (),
        trunk_girth_mm: float | None = None,
        per_cm2: float | None = None,
        baseline: Day | None = None,
        answers: Mapping[str, str] | None = None,
        ignore_unread: bool = False,
    ) -> Forecast:
        """Predict fruit set from the growth between two visits.

        Args:
            bloom_clusters: Flower clusters per tree; needed for a crop load and a recommendation.
            target: The target crop load in fruit per tree; needed for a recommendation.
            start: The earlier visit. By default, the latest one at least three days before `end`.
            end: The later visit. By default, the newest.
            sprayed: The dates of thinning sprays.
            trunk_girth_mm: The circumference of the average trunk.
            per_cm2: The target in fruit per cm² of trunk cross-section, if `target` is not given.
            baseline: The visit whose clusters are counted. By default, the first that was not cut
                short.
            answers: Answers to questions about the data, such as {"skipped": "none"}. They are
                named like the options of `fieldcam growth`.
            ignore_unread: Confirms that `unread` doesn't matter, as in `read_calipers`.

        Raises:
            InputError: If an argument is invalid, or no fruitlet has a size on both visits.

        Examples:
            >>> import fieldcam
            >>> calipers = fieldcam.read_calipers("gala.csv")
            >>> forecast = calipers.forecast(bloom_clusters=70, target=110)
            >>> forecast
            <Forecast hand_thin, set 47%, 162 fruit/tree>
            >>> forecast.recommendation.code
            'hand_thin'
        """
        from fieldcam.growth.crop import CropPlan, trunk_cm2
        from fieldcam.growth.report import compute_growth_report
        from fieldcam.report.summary import summarize_forecast
        from fieldcam.types.trunks import check_load

        bloom = _check_optional("bloom_clusters", bloom_clusters)
        fruit = _check_optional("target", target)
        density = _check_optional("per_cm2", per_cm2)
        girth_mm = _check_optional("trunk_girth_mm", trunk_girth_mm)
        area_cm2 = None if girth_mm is None else trunk_cm2(girth_mm)
        if density is not None:
            if area_cm2 is None:
                raise InputError(
                    "A target per cm\N{SUPERSCRIPT TWO} needs the trunk size.",
                    "Pass --trunk, or trunk_girth_mm in Python.",
                )
            fruit = fruit or round(check_load(density) * area_cm2)
        plan = None if bloom is None else CropPlan(bloom, fruit, area_cm2)
        sprays = [SprayRecord(day) for day in _check_days("sprayed", sprayed)]
        table = self._table.confirm() if ignore_unread else self._table
        between = _check_interval(start, end)
        assumptions = _check_assumptions(answers, baseline, table.assumptions)
        report = compute_growth_report(
            table.observed, between, plan, sprays, date.today(), assumptions
        )
        return Forecast(summarize_forecast(report, table.notes, table=table.summary))

    def __repr__(self) -> str:
        block = self._table.record
        counts = f"{len(block.fruitlets)} fruitlets, {len(block.visits)} dates"
        return f"<Calipers {block.name!r}, {counts}>"


def read_calipers(
    path: StrPath,
    *,
    block: str | None = None,
    blank: str | None = None,
    dates: Iterable[Day] = (),
    roles: Mapping[str, Day] | None = None,
    ignore_unread: bool = False,
) -> Calipers:
    """Read a caliper table from a CSV, Excel or OpenDocument file.

    The table may have one row per fruitlet with a column for each visit, or one row per size.
    docs/reference/file-formats.md describes the layouts.

    Args:
        path: The file.
        block: The block, variety or treatment to read, if the file has several.
        blank: What an empty cell means: "fallen" or "unmeasured". By default it is inferred.
        dates: The dates of the visits, if the table only numbers them.
        roles: What parts of the file are, such as {"column F": "2026-05-26", "row 9": "ignore"}.
            The error for a part that needs a role gives its name.
        ignore_unread: Confirms that the text and formats in `Calipers.unread` don't matter.
            Until then, there is no recommendation if they could change it.

    Raises:
        InputError: If the file cannot be used. The message lists every problem with its cell.

    Examples:
        >>> import fieldcam
        >>> calipers = fieldcam.read_calipers("gala.csv")
        >>> calipers
        <Calipers 'gala', 186 fruitlets, 2 dates>
        >>> list(calipers.to_records()[0])
        ['tree', 'cluster', 'fruit', 'date', 'state', 'diameter_mm']
    """
    from fieldcam.storage.spreadsheets import calipers

    table = calipers.read_calipers(
        _check_path("path", path),
        _check_days("dates", dates),
        block=None if block is None else str(block),
        roles={str(part): str(role) for part, role in (roles or {}).items()},
        assumptions=_check_assumptions(None if blank is None else {"blank": blank}),
    )
    if table.unused_roles:  # A mistyped role must not pass for an answer.
        raise InputError(
            f"The file has no {' and no '.join(table.unused_roles)}.",
            "Name each part as it is listed, or leave out its role.",
        )
    return Calipers(table.confirm() if ignore_unread else table)


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Block:
    """One stored block: one variety of one orchard in one season."""

    _folder: DataFolder
    _id: str
    name: str
    """The block's name, with its orchard or season if another block has the same one."""

    def to_records(self) -> list[Record]:
        """Return the rows of `fieldcam export csv`: one dict per fruitlet and capture.

        Retaken captures and fruitlets of neighboring clusters are included. For the measurements
        in use, keep the rows that have a `state`.
        docs/reference/file-formats.md describes the columns.
        """
        from fieldcam.season.queries.export import FRUITLET_COLUMNS, iter_fruitlet_rows

        rows = iter_fruitlet_rows(self._folder.store.load_season(self._id))
        return [_to_plain({name: row.get(name) for name in FRUITLET_COLUMNS}) for row in rows]

    def forecast(
        self,
        *,
        start: Day | None = None,
        end: Day | None = None,
        baseline: Day | None = None,
        answers: Mapping[str, str] | None = None,
        associate: str | None = None,
        same_day: str | None = None,
        photos: bool = False,
        progress: Progress | None = None,
    ) -> Forecast:
        """Predict fruit set, using the bloom counts, target and sprays stored with the block.

        Args:
            start: The earlier visit. By default, the latest one at least three days before `end`.
            end: The later visit. By default, the newest.
            baseline: The visit whose clusters are counted. By default, the first that was not cut
                short.
            answers: Answers to questions about the data, such as {"skipped": "none"}. They are
                named like the options of `fieldcam growth`.
            associate: How to match fruitlets between captures: "geometry" (the default), "paper"
                or "size-order".
            same_day: How to combine a fruitlet's sizes in the views of a day: "mean" or "larger".
            photos: Whether `Forecast.to_html` should show a photo of each cluster.
            progress: A function that takes an iterable of clusters and its length, and yields the
                same items while it shows progress.

        Raises:
            InputError: If an argument is invalid, or no fruitlet has a size on both visits.
        """
        from fieldcam.season.queries.forecast import forecast_block

        if not (progress is None or callable(progress)):
            raise InputError(f"progress must be a function or None, not {progress!r}.")
        details = forecast_block(
            self._folder.store.load_season(self._id),
            _check_interval(start, end),
            _check_assumptions(answers, baseline),
            method=_check_choice("associate", associate or Association.GEOMETRY, Association),
            size_rule=None if same_day is None else _check_choice("same_day", same_day, SizeRule),
            with_strips=photos,
            progress=progress,
        )
        return Forecast(details)

    def __repr__(self) -> str:
        return f"<Block {self.name!r}>"


@dataclass(slots=True, eq=False, repr=False)
class DataFolder:
    """A data folder that is open for reading. The app may keep writing to it meanwhile."""

    path: Path
    _store: StoreReader | None = field(default=None)

    @property
    def store(self) -> StoreReader:
        """The internal read-only store, whose interface may change.

        Access raises InputError after the folder has been closed.
        """
        if self._store is None:
            raise InputError(f"{self.path} has been closed.", "Use it inside the `with` block.")
        return self._store

    @property
    def blocks(self) -> tuple[Block, ...]:
        """All blocks in the folder."""
        return tuple(
            Block(self, block.id, block.label) for block in self.store.load_catalog().blocks
        )

    def block(self, name: str | None = None) -> Block:
        """Return the block with this name, or by default the newest one with two visits.

        Raises:
            InputError: If no block, or more than one, has the name.
        """
        found = self.store.choose_season(None if name is None else str(name), min_visits=2).block
        return Block(self, found.id, found.label)

    def close(self) -> None:
        """Close the database. Forecasts and records that were already computed stay usable."""
        if self._store is not None:
            self._store.close()
        self._store = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        state = (
            "closed" if self._store is None else f"blocks {[block.name for block in self.blocks]}"
        )
        return f"<DataFolder {str(self.path)!r}, {state}>"


def open(path: StrPath | None = None) -> DataFolder:
    """Open a data folder read-only.

    Args:
        path: The folder. By default it is `FIELDCAM_DATA`, or else the user's data folder.

    Raises:
        FieldcamError: If the path is not a data folder that this version can read.

    Examples:
        >>> import fieldcam
        >>> with fieldcam.open("season") as data:
        ...     data.blocks
        ...     data.block("Hollow").forecast().recommendation.code
        (<Block 'Hollow'>,)
        'thin_again'
    """
    from fieldcam.storage.store.folder import resolve_data_path
    from fieldcam.storage.store.store import open_read_only

    folder = resolve_data_path(None if path is None else _check_path("path", path))
    return DataFolder(folder, open_read_only(folder))


def _measure_at(
    left: StrPath | ImageU8,
    right: StrPath | ImageU8 | None,
    options: Mapping[str, Any],
    result: AnalysisResult,
    at_px: PointPx | SpanPx,
) -> Detection | None:
    """Measure at a point or span of a pair for which `size` gave a result with these options."""
    pair, _ = _load_pair(left, right, Path(options["calibration"]), options.get("rectify", False))
    networks = _find_networks(options.get("models"), options.get("data"))
    return _load_pipeline(networks).measure_at(pair, result, at_px)


def _find_networks(models: StrPath | None, data: StrPath | None) -> Models:
    from fieldcam.storage.store.folder import find_data_path

    return find_models(
        find_data_path(None if data is None else _check_path("data", data)),
        named=None if models is None else _check_path("models", models),
    )


def _load_pair(
    left: StrPath | ImageU8, right: StrPath | ImageU8 | None, calibration: Path, rectify: bool
) -> tuple[StereoPair, Calibration]:
    """Return the rectified pair and its camera. Without `right`, `left` holds both sides."""
    from fieldcam.storage.formats.images import check_matches_calibration, find_damaged_sides
    from fieldcam.vision.calibration.rectification import load_calibrated_camera

    sides = {"left": _load_image("left", left)}
    if right is None:
        path, frame = sides["left"]
        sides = {
            side: (path, half)
            for side, half in zip(("left", "right"), split_frame(frame), strict=True)
        }
    else:
        sides["right"] = _load_image("right", right)
    (_, left_image), (_, right_image) = sides.values()
    if left_image.shape != right_image.shape:
        sizes = [
            f"{path.name} is {image.shape[1]} x {image.shape[0]}" for path, image in sides.values()
        ]
        raise PairMismatchError(
            f"{' and '.join(sizes)} pixels.", "Pass the two images of one capture."
        )
    pair = StereoPair(
        left_image, right_image, find_damaged_sides(sides), is_one_frame=right is None
    )
    is_raw = rectify or (None if right is None else False)
    camera = load_calibrated_camera(calibration, pair.size_px, is_raw)
    check_matches_calibration(camera.calibration, pair.left)
    return camera.rectify(pair), camera.calibration


def _load_image(name: str, source: StrPath | ImageU8) -> tuple[Path, ImageU8]:
    """Return an image's path and RGB pixels. For an array, the path is `name`."""
    from fieldcam.storage.formats.images import read_image, to_8_bits
    from fieldcam.types.images import as_rgb

    if not isinstance(source, np.ndarray):
        path = _check_path(name, source, "a path or a NumPy array")
        return path, read_image(path)
    is_image = source.size > 0 and (source.ndim == 2 or source.shape[2:] == (3,))
    if source.dtype not in (np.uint8, np.uint16) or not is_image:
        raise InputError(
            f"{name} has shape {source.shape} and dtype {source.dtype}.",
            "Pass a uint8 or uint16 array that is (H, W, 3) RGB or (H, W) gray.",
        )
    if source.dtype != np.uint8:
        source = to_8_bits(source.astype(np.uint16))
    # A copy, because the caller may reuse the array for the next frame before drawing the overlay.
    return Path(name), as_rgb(source).copy()


def _load_pipeline(networks: Models) -> Pipeline:
    """Verify and load the networks, unless the previous call loaded the same ones."""
    from fieldcam.vision.provider_selection import load_pipeline

    for loaded, pipeline in _loaded_pipeline:
        if loaded == networks:
            return pipeline
    for model in networks.files:
        verify_model(model)
    pipeline = load_pipeline(networks)
    _loaded_pipeline[:] = [(networks, pipeline)]
    return pipeline


def _to_plain(document: Mapping[str, object]) -> Record:
    """Convert enums, tuples and dates to the types that parsing the JSON output would give."""
    plain: Record = json.loads(json.dumps(document, default=str))
    return plain


def _check_path(name: str, value: object, expected: str = "a path") -> Path:
    """Convert the argument called `name` to a Path, or raise InputError.

    `expected` describes the accepted types in the error message.
    """
    if not isinstance(value, str | os.PathLike) or "\0" in str(value):
        raise InputError(f"{name} must be {expected}, not {type(value).__name__}.")
    return Path(value)


def _check_choice(name: str, value: object, choices: type[Choice]) -> Choice:
    """Return the enum member that equals `value`, or raise InputError naming `name`."""
    for choice in choices:
        if isinstance(value, str) and value == choice:
            return choice
    raise InputError(
        f"{name} must be one of {[choice.value for choice in choices]}, not {value!r}."
    )


def _check_assumptions(
    answers: object, baseline: object = None, earlier: Assumptions = NO_ASSUMPTIONS
) -> Assumptions:
    """Add answers, by their names, and a baseline to earlier ones, or raise InputError."""
    if not isinstance(answers, Mapping | None):
        raise InputError(f'answers must be a dict such as {{"blank": "fallen"}}, not {answers!r}.')
    for name, answer in (answers or {}).items():
        possible = _check_choice("A key of answers", name, Question).answers
        if not isinstance(answer, str) or answer not in possible:
            raise InputError(f"{name} must be one of {list(possible)}, not {answer!r}.")
        earlier = earlier.with_answers(possible[answer])
    return Assumptions(
        earlier.answers, None if baseline is None else _check_day("baseline", baseline)
    )


def _check_count(name: str, value: object, highest: float = math.inf) -> int | None:
    """Return `value` as an int from 0 to `highest`, or raise InputError naming `name`.

    None is returned unchanged.
    """
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, Integral) or not 0 <= int(value) <= highest:
        limit = "or more" if highest == math.inf else f"to {highest}"
        raise InputError(f"{name} must be a whole number, 0 {limit}, not {value!r}.")
    return int(value)


def _check_positive(name: str, value: object) -> float:
    """Return `value` as a finite positive float, or raise InputError naming `name`."""
    if isinstance(value, bool) or not isinstance(value, Real) or not 0 < float(value) < math.inf:
        raise InputError(f"{name} must be a positive number, not {value!r}.")
    return float(value)


def _check_positions(
    name: str, positions: Iterable[Sequence[float]], example: tuple[int, ...]
) -> list[list[float]]:
    """Return rows of finite numbers as long as `example`, or raise InputError naming `name`."""
    try:
        checked = np.array(list(positions), np.float64)
    except (TypeError, ValueError):
        checked = np.array([math.nan])
    if len(checked) and (checked.shape[1:] != (len(example),) or not np.isfinite(checked).all()):
        raise InputError(
            f"{name} must be a list of tuples of {len(example)} numbers, not {positions!r}.",
            f"For one, pass {name}=[{example}].",
        )
    return [list(row) for row in checked.tolist()]


def _check_place(at: Sequence[float]) -> PointPx | SpanPx:
    """Return a point or a span as a tuple of floats, or raise InputError."""
    try:
        if len(at) == 2:
            ((x, y),) = _check_positions("at", [at], (702, 488))
            return x, y
        ((x1, y1, x2, y2),) = _check_positions("at", [at], (700, 540, 735, 545))
    except (InputError, TypeError):
        raise InputError(f"at must be (x, y) or (x1, y1, x2, y2), not {at!r}.") from None
    return x1, y1, x2, y2


def _check_optional(name: str, value: object) -> float | None:
    """Return None or a finite positive float, or raise InputError naming `name`."""
    return None if value is None else _check_positive(name, value)


def _check_day(name: str, value: object) -> date:
    """Convert a date, datetime or ISO text to a date, or raise InputError naming `name`."""
    if isinstance(value, date):
        return value.date() if isinstance(value, datetime) else value
    try:
        return date.fromisoformat(str(value))
    except ValueError:
        raise InputError(f'{name} must be a date such as "2026-05-21", not {value!r}.') from None


def _check_days(name: str, values: object) -> Sequence[date]:
    """Return a list of dates; a single date counts as a list of one."""
    days = values if isinstance(values, Iterable) and not isinstance(values, str) else [values]
    return [_check_day(name, day) for day in days]


def _check_interval(start: object, end: object) -> tuple[date | None, date | None]:
    """Convert the start and end arguments to dates, keeping None, or raise InputError."""
    return (
        None if start is None else _check_day("start", start),
        None if end is None else _check_day("end", end),
    )
