"""`fieldcam scan`: the sizes in one video, without storing anything."""

import warnings
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Annotated

import numpy as np
from cyclopts import Parameter

import fieldcam
from fieldcam._util.command_line import Json, Switch
from fieldcam._util.text import format_count
from fieldcam.types import TAG_SIZE_MM, Setting
from fieldcam.types.plausibility import SETTING_RANGES
from fieldcam.types.videos import PHONE_NOTICE
from fieldcam.ui.cli.common import load_verified_models
from fieldcam.ui.cli.console import emit_either, narrate
from fieldcam.ui.cli.options import DataFolder, parse_plausible

ASSUMED_SIZE = (
    f"Assumed that the tag's black square is {TAG_SIZE_MM} mm wide. All sizes follow from that, so"
    " measure it with calipers and add --tag-size-mm."
)
MAX_OVERLAYS = 12


def scan(
    video: Path,
    /,
    *,
    phone: Switch = False,
    calibration: Path | None = None,
    tag_size_mm: Annotated[
        float | None, parse_plausible(SETTING_RANGES[Setting.TAG_SIZE_MM], "MM")
    ] = None,
    as_json: Json = False,
    overlay: Annotated[Path | None, Parameter(metavar="PNG")] = None,
    data: DataFolder = None,
) -> None:
    """Measure each tagged cluster in a video, and store nothing.

    Args:
        video: A video that circles each cluster once.
        phone: The video is from a phone. This mode is experimental.
        calibration: The calibration of the stereo camera that made the video.
        tag_size_mm: The measured side of the tag's black square (default: 27.95).
        overlay: Draw each cluster's list, with every fruitlet in its best photo.
    """
    from fieldcam.formats.images import check_png_target

    if overlay is not None:
        check_png_target(overlay)
    notices = [load_verified_models(data).notice]
    if phone:
        notices.insert(0, PHONE_NOTICE)
    if phone and tag_size_mm is None:
        notices.insert(0, ASSUMED_SIZE)
    narrate(f"Reading {video.name}. This takes a little longer than playing it.")
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UserWarning)
        scans = fieldcam.scan_video(
            video,
            phone=phone,
            calibration=calibration,
            tag_size_mm=tag_size_mm or TAG_SIZE_MM,
            data=data,
        )
    for warning in caught:
        narrate(f"Warning: {warning.message}")
    if as_json:
        narrate("\n".join(notices))
    lines = [line for scan in scans for line in _format_scan(scan)]
    emit_either(as_json, {"clusters": [scan.to_dict() for scan in scans]}, [*lines, *notices])
    if overlay is not None:
        _write_overlay(overlay, scans, PHONE_NOTICE if phone else notices[-1])


def _format_scan(found: fieldcam.Scan) -> Iterator[str]:
    document = found.to_dict()
    yield f"Tag {document['tag']}, {format_count(document['views'], 'photo')}:"
    for fruitlet in document["fruitlets"]:
        if fruitlet["diameter_mm"] is None:
            yield f"  {fruitlet['number']}  no size"
        else:
            size = f"{fruitlet['diameter_mm']:5.2f} ± {fruitlet['sd_mm']:.2f} mm"
            yield f"  {fruitlet['number']}  {size}"
    if found.ambiguity is not None:
        yield "  Other fruit is near the tag too. Check the cluster with --overlay."
    yield from (f"  {reason.text}" for reason in found.problems)
    yield ""


def _write_overlay(path: Path, scans: Sequence[fieldcam.Scan], footnote: str) -> None:
    from fieldcam.formats.images import write_png

    drawn = (scan.overlay(footnote) for scan in scans[:MAX_OVERLAYS])
    pictures = [image for image in drawn if image is not None]
    if not pictures:
        narrate(f"There is no photo to draw, so {path.name} was not written.")
        return
    write_png(path, np.vstack(pictures))
    if len(scans) > MAX_OVERLAYS:
        narrate(f"{path.name} shows only the first {MAX_OVERLAYS} clusters.")
