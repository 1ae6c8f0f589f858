"""Sizing the fruitlets in one stereo pair."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from html import escape
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from fieldcam._util.text import format_count
from fieldcam.api.arguments import (
    Record,
    StrPath,
    check_choice,
    check_count,
    check_path,
    check_positions,
    check_positive,
    to_plain,
)
from fieldcam.errors import InputError, PairMismatchError
from fieldcam.types import (
    HIGHEST_TAG_ID,
    TAG_SIZE_MM,
    UNTAGGED_ID,
    AnalysisResult,
    Calibration,
    Detection,
    Expectation,
    Flag,
    ImageU8,
    Matcher,
    Method,
    Reason,
    ReasonCode,
    Settings,
    Status,
    StereoPair,
    Verdict,
)
from fieldcam.types.images import split_frame
from fieldcam.types.results import HARMLESS_FLAWS, PointPx, SpanPx, find_manual_fruitlet
from fieldcam.vision.model_registry import Models, find_models, verify_model

if TYPE_CHECKING:
    from fieldcam.vision.pipeline import Pipeline

_loaded_pipeline: list[tuple[Models, Pipeline]] = []
"""The networks of the last call to `size`, if any; loading them takes about a second."""
_CALIBRATION_REASONS = {ReasonCode.OTHER_CAMERA, ReasonCode.ALREADY_RECTIFIED}
_CLUSTER_REASONS = HARMLESS_FLAWS - _CALIBRATION_REASONS | {ReasonCode.WRONG_TAG}
"""The reasons that doubt a cluster's list of fruitlets. All others doubt the measurements."""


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
        The flag "unreliable" means that the verdict distrusts its size.
        """
        unreliable = self.unreliable_diameters_mm
        return tuple(
            replace(fruit, diameter_mm=None, sd_mm=None, flags=(Flag.UNRELIABLE, *fruit.flags))
            if fruit.id in unreliable
            else fruit
            for fruit in self.analysis.fruitlets
        )

    @property
    def unreliable_diameters_mm(self) -> dict[int, float]:
        """The sizes that the verdict distrusts, by fruitlet ID, for finding the cause.

        "retake" distrusts every size, and so does "confirm" if it is about the calibration. A fruit
        at a given point or span keeps its size if only the tag, range or cluster is in doubt.
        """
        is_measured_well = all(reason.code in _CLUSTER_REASONS for reason in self.verdict.reasons)
        if is_measured_well and self.verdict.status is not Status.RETAKE:
            return {}
        return {
            fruit.id: fruit.diameter_mm
            for fruit in self.analysis.fruitlets
            if fruit.diameter_mm and not (is_measured_well and Flag.MANUAL in fruit.flags)
        }

    @property
    def _trusted_analysis(self) -> AnalysisResult:
        return replace(self.analysis, fruitlets=self.fruitlets)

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
        from fieldcam.formats.output import round_optional
        from fieldcam.report.documents.result import result_document

        document = to_plain(result_document(self._trusted_analysis, self.points_px, self.spans_px))
        unreliable_mm = self.unreliable_diameters_mm
        for fruitlet in document["fruitlets"]:
            fruitlet["unreliable_mm"] = round_optional(unreliable_mm.get(fruitlet["id"]), 3)
        return document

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

        return draw_overlay(self.image, self._trusted_analysis, self.disclaimer)

    def __repr__(self) -> str:
        tag = self.analysis.tag
        target = self._trusted_analysis.target
        sized = sum(fruitlet.diameter_mm is not None for fruitlet in target)
        where = "no tag" if tag is None else f"tag {tag.id}"
        return f"<SizeResult {self.verdict.status}, {where}, {sized} of {len(target)} sized>"

    def _repr_html_(self) -> str:
        """Return the annotated image as an HTML element for display in Jupyter."""
        from fieldcam.formats.images import encode_png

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
        The result, whatever its verdict. A size that the verdict distrusts is None.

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
        UNTAGGED_ID if untagged else check_count("tag", tag, HIGHEST_TAG_ID),
        check_count("expect", expect),
        next(((x, y, z) for x, y, z in check_positions("cluster_mm", known, (0, -45, 10))), None),
    )
    settings = Settings(
        check_choice("method", method, Method),
        check_choice("stereo", stereo, Matcher),
        bool(whole_image),
        check_positive("tag_size_mm", tag_size_mm),
    )
    points_px = tuple((x, y) for x, y in check_positions("points", points, (720, 540)))
    span_rows = check_positions("spans", spans, (700, 540, 735, 545))
    spans_px = tuple((x1, y1, x2, y2) for x1, y1, x2, y2 in span_rows)
    if side_by_side != (right is None):
        raise InputError(
            "A side-by-side frame has no right image."
            if side_by_side
            else "The right image is missing.",
            "Give two images, or one with --side-by-side (side_by_side=True in Python).",
        )
    pair, camera = _load_pair(left, right, check_path("calibration", calibration), rectify)
    networks = _find_networks(models, data)
    analysis = load_pipeline(networks).analyze(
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


def measure_at(
    left: StrPath | ImageU8,
    right: StrPath | ImageU8 | None,
    options: Mapping[str, Any],
    result: AnalysisResult,
    at_px: PointPx | SpanPx,
) -> Detection | None:
    """Measure at a point or span of a pair for which `size` gave a result with these options."""
    pair, _ = _load_pair(left, right, Path(options["calibration"]), options.get("rectify", False))
    networks = _find_networks(options.get("models"), options.get("data"))
    return load_pipeline(networks).measure_at(pair, result, at_px)


def _find_networks(models: StrPath | None, data: StrPath | None) -> Models:
    from fieldcam.storage.store.folder import find_data_path

    return find_models(
        find_data_path(None if data is None else check_path("data", data)),
        named=None if models is None else check_path("models", models),
    )


def _load_pair(
    left: StrPath | ImageU8, right: StrPath | ImageU8 | None, calibration: Path, rectify: bool
) -> tuple[StereoPair, Calibration]:
    """Return the rectified pair and its camera. Without `right`, `left` holds both sides."""
    from fieldcam.formats.damage import find_damaged_sides
    from fieldcam.formats.images import check_matches_calibration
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
            f"{' and '.join(sizes)} pixels.", "Pass the two images of one photo."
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
    from fieldcam.formats.images import read_image, to_8_bits
    from fieldcam.types.images import as_rgb

    if not isinstance(source, np.ndarray):
        path = check_path(name, source, "a path or a NumPy array")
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


def load_pipeline(networks: Models) -> Pipeline:
    """Verify and load the networks, unless the previous call loaded the same ones."""
    from fieldcam.vision import provider_selection

    for loaded, pipeline in _loaded_pipeline:
        if loaded == networks:
            return pipeline
    for model in networks.files:
        verify_model(model)
    pipeline = provider_selection.load_pipeline(networks)
    _loaded_pipeline[:] = [(networks, pipeline)]
    return pipeline
