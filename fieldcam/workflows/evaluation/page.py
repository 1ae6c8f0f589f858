"""The HTML report of `fieldcam evaluate`."""

from collections.abc import Iterator, Mapping
from contextlib import suppress

from fieldcam._util.text import format_optional
from fieldcam.errors import ImageReadError
from fieldcam.report.canvas import encode_jpeg
from fieldcam.report.page import (
    Html,
    bullet_list,
    collapsed,
    element,
    figure,
    inline_image,
    render_page,
    section,
    table,
)
from fieldcam.report.photos import Ring, draw_photo
from fieldcam.report.strip import GOOD_FILL
from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.season.queries.decoder import load_rectified_region
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import DetectionRef, Region
from fieldcam.types.images import brighten
from fieldcam.workflows.evaluation.comparison import CaliperComparison
from fieldcam.workflows.evaluation.pairing import to_arrays
from fieldcam.workflows.evaluation.plots import format_day, plot_bland_altman
from fieldcam.workflows.evaluation.text import build_sections, format_headline
from fieldcam.workflows.evaluation.unaided_lists import TrialScan

PHOTO_PX, LABEL_PX = (720, 540), 28
PHOTO_MARGIN = 2.5
"""The photo's size relative to the listed fruitlets, which leaves room for the missed ones."""


def render_comparison_page(comparison: CaliperComparison, photos: Mapping[TrialScan, bytes]) -> str:
    """Render a comparison as an HTML document, with the `photos` of `render_worst_clusters`."""
    title = f"Camera vs. calipers: {comparison.block}"
    parts = [
        element("h1", title),
        element("p", " ".join(format_headline(comparison)), "verdict open"),
    ]
    for answer in build_sections(comparison):
        figures = table(answer.rows[0], answer.rows[1:], answer.alignment) if answer.rows else ""
        sentences = (element("p", sentence) for sentence in answer.sentences)
        parts.append(section(answer.question, figures, *sentences))
    if comparison.warnings:
        parts.append(
            section("Warnings", bullet_list(warning.text for warning in comparison.warnings))
        )
    parts.append(section("Agreement", *_render_plots(comparison)))
    worst = (_render_scan(scan, comparison, photos.get(scan)) for scan in comparison.find_worst())
    parts.append(section("The clusters that differ most", *worst))
    parts.append(collapsed("The counts of all clusters", _render_counts(comparison)))
    return render_page(title, parts, comparison.simulated)


def render_worst_clusters(
    comparison: CaliperComparison, season: StoredSeason
) -> dict[TrialScan, bytes]:
    """Return a JPEG of the view with the most rows, for each worst scan that has a readable one."""
    photos = {}
    for scan in comparison.find_worst():
        numbers = scan.camera.numbers
        rings: dict[str, list[Ring]] = {}
        for view in scan.views:
            for detection in view.fruitlets:
                if (number := numbers.get(DetectionRef(view.id, detection.id))) is not None:
                    ring = Ring(detection.get_outline(), str(number), GOOD_FILL)
                    rings.setdefault(view.id, []).append(ring)
        captures = season.get_scan(scan.tag_id, scan.day).captures
        best = max(captures, key=lambda capture: len(rings.get(capture.id, ())))
        shown = DisplayedCapture.load(season, best)
        if shown.result is None:
            continue
        with suppress(OSError, ImageReadError):
            whole = Region.whole(*shown.result.calibration.size_px)
            image = brighten(load_rectified_region(shown.files, whole))
            photo = draw_photo(
                image, rings.get(best.id, ()), PHOTO_PX, LABEL_PX, margin=PHOTO_MARGIN
            )
            photos[scan] = encode_jpeg(photo)
    return photos


def _render_plots(comparison: CaliperComparison) -> Iterator[Html]:
    for name, unit, matches in (
        ("sizes", "mm", comparison.sizes),
        ("growth rates", "mm/day", comparison.rates),
    ):
        series = {
            format_day(day): to_arrays(match for match in matches if match.scan.day == day)
            for day in sorted({match.scan.day for match in matches})
        }
        if series:
            yield figure(plot_bland_altman(series, unit), f"Bland-Altman plot of the {name}.")


def _render_scan(scan: TrialScan, comparison: CaliperComparison, photo: bytes | None) -> Html:
    """Return a scan's photo beside the sizes by both methods."""
    partners = {match.row: match.name for match in comparison.sizes if match.scan is scan}
    cells = {name: f"{mm:.1f} (fruit {name})" for name, mm in scan.calipers_mm.items()}
    rows = []
    for row in scan.camera.fruitlets:
        if row.refs:
            by_calipers = cells.pop(partners.get(row.number, ""), "-")
            rows.append([str(row.number), format_optional(row.diameter_mm, ".1f"), by_calipers])
    rows += [["-", "-", unpaired] for unpaired in cells.values()]
    title = f"Tag {scan.tag_id} on {scan.day}{': the loop failed' if scan.is_failure else ''}"
    picture = (
        element("p", "No photo can be shown.") if photo is None else inline_image(photo, title)
    )
    sizes = table(["Row", "Camera, mm", "Calipers, mm"], rows, "<>>")
    return element("div", element("h3", title) + picture + sizes, "photo-and-table")


def _render_counts(comparison: CaliperComparison) -> Html:
    head = ["Tag", "Date", "Camera", "Calipers", "Only by camera, mm", "Only by calipers, mm"]
    rows = []
    for scan in comparison.scans:
        row = [str(scan.tag_id), str(scan.day)]
        row.append("failed" if scan.is_failure else str(scan.camera_count))
        row.append(str(scan.caliper_count) if scan.is_complete else "-")
        for sizes_mm in comparison.find_unpaired(scan):
            row.append(", ".join(f"{mm:.1f}" for mm in sizes_mm.values()))
        rows.append(row)
    return table(head, rows, "<<>>>>")
