"""The accuracy of the networks on real photos and on rendered pairs."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import numpy as np

from export.common import format_markdown_table
from export.data.render_orchard import DAYLIGHT_VALIDATION, VALIDATION, iter_pair_folders
from export.data.rendered import RenderedPair, read_truth
from export.data.segmentation.fruitlet_photos import Split
from export.evaluate import boxes, cameras, frames, out_of_distribution, photos, sizes
from export.evaluate.fruitlet_photos import format_photo_table, match_photos
from export.evaluate.sizes import analyze_pair
from export.simulator.scoring import WELL_VISIBLE
from fieldcam import __version__
from fieldcam._util.command_line import PositiveCount
from fieldcam.errors import InputError
from fieldcam.formats.images import read_image
from fieldcam.vision.model_registry import Models, find_models
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.segmentation import Segmenter

GROSS_ERROR = 0.15
SIZE_CLASSES_MM = ((5, 12), (4, 7), (7, 9), (9, 12), (12, 22))
OUT_OF_DISTRIBUTION_CLUSTERS = 4


def format_comparisons(rows: dict[str, Sequence[photos.Comparison]]) -> str:
    """Format a table of relative errors, with one labeled row per set of comparisons."""
    header = ["", "photos", "fruit", "measured", "bias", "MAE", "over 15% off"]
    lines = [[label, *summarize(comparisons)] for label, comparisons in rows.items()]
    return format_markdown_table([*header, "within 1 sd", "within 1.96 sd"], *lines)


def summarize(comparisons: Sequence[photos.Comparison]) -> list[str]:
    """Return the cells of one row of `format_comparisons`."""
    sized = [each for each in comparisons if each.error is not None]
    counts = [str(len({each.image for each in comparisons})), str(len(comparisons))]
    if not sized:
        return [*counts, "0%", *"-" * 5]
    errors, sds = np.array([(each.error, each.sd) for each in sized], float).T
    return [
        *counts,
        f"{len(sized) / len(comparisons):.0%}",
        f"{errors.mean():+.1%}",
        f"{np.abs(errors).mean():.1%}",
        f"{(np.abs(errors) > GROSS_ERROR).sum()} of {len(sized)}",
        *(f"{(np.abs(errors) <= limit * sds).mean():.0%}" for limit in (1, 1.96)),
    ]


def evaluate_widths(pipeline: Pipeline, folder: Path, with_clicks: bool) -> str:
    """Return the table for a folder with `widths.json`, without and with clicks on missed fruit."""
    automatic: list[photos.Comparison] = []
    clicked: list[photos.Comparison] = []
    for scene in photos.iter_planar_scenes(photos.load_references(folder / "widths.json"), folder):
        found = scene.measure(pipeline)
        automatic += found
        if with_clicks:
            clicked += photos.measure_with_clicks(pipeline, scene, found)
    rows: dict[str, Sequence[photos.Comparison]] = {"automatic": automatic}
    if clicked:
        pairs = zip(automatic, clicked, strict=True)
        rows["with one click on each unmeasured fruit"] = clicked
        rows["the clicked fruit alone"] = [after for before, after in pairs if before.error is None]
    return format_comparisons(rows)


def evaluate_boxes(models: Models, folder: Path) -> str:
    """Return the precision and recall table for a folder of photos with YOLO boxes."""
    segmenter = Segmenter.from_model(models.segmentation)
    scores = []
    for path in sorted(folder.glob("images/*.jpg")):
        image = read_image(path)
        labels = (folder / "labels" / path.name).with_suffix(".txt")
        true = boxes.yolo_boxes(labels.read_text(), (image.shape[1], image.shape[0]))
        found = [instance.box_px for instance in segmenter.segment(image).instances]
        scores.append(boxes.score_boxes(found, true))
    if not scores:
        raise InputError(f"{folder} has no photos.", "See docs/explanation/model-card.md.")
    total = boxes.total(scores)
    row = ["apples", len(scores), total.true, f"{total.precision:.2f}", f"{total.recall:.2f}"]
    return format_markdown_table(["", "photos", "fruit", "precision", "recall"], row)


def evaluate_rendered(pipeline: Pipeline, sets: dict[str, Path]) -> str:
    """Return the table of sizing errors, with one column per labeled folder of rendered pairs."""
    folders = [list(iter_pair_folders(path)) for path in sets.values()]
    outcomes = [[analyze_pair(pipeline, folder) for folder in each] for each in folders]
    columns = [sizes.compute_metrics(each) for each in outcomes]
    rows = {
        "pairs": "{0.pairs}",
        "sizes": "{0.sizes}",
        "measured": "{0.sized_fraction_well_visible:.1%}",
        "MAE": "{0.mae_mm:.3f} mm",
        "bias": "{0.bias_fraction:+.1%}",
        "95% of errors within": "{0.p95_mm:.2f} mm",
        "over 1 mm off": "{0.above_1_mm_fraction:.1%}",
        "within 1 sd": "{0.within_1_sd_fraction:.0%}",
        "within 1.96 sd": "{0.within_95_fraction:.0%}",
        "false fruit in the cluster": "{0.false_positive_fraction:.1%}",
        "pairs with RETAKE": "{0.retake_fraction:.0%}",
    }
    lines = [[label, *map(cell.format, columns)] for label, cell in rows.items()]
    for low_mm, high_mm in SIZE_CLASSES_MM:
        cells = (format_size_class(each, low_mm, high_mm) for each in outcomes)
        lines.append([f"{low_mm}–{high_mm} mm: measured, MAE, bias", *cells])
    cells = (evaluate_spans(pipeline, each) for each in folders)
    return format_markdown_table(["", *sets], *lines, ["marked edges: measured, MAE, bias", *cells])


def format_errors(errors_mm: Sequence[float], measured: Sequence[bool]) -> str:
    """Format how many clearly visible fruitlets were measured, the MAE and the bias."""
    if not errors_mm:
        return f"0 of {len(measured)}"
    mae_mm = np.abs(errors_mm).mean()
    bias_mm = np.mean(errors_mm)
    return f"{sum(measured)} of {len(measured)}, {mae_mm:.2f}, {bias_mm:+.2f} mm"


def format_size_class(outcomes: Sequence[sizes.Outcome], low_mm: float, high_mm: float) -> str:
    """Format the errors of the fruitlets whose true diameter is in a range."""
    errors_mm = []
    measured = []
    for outcome in outcomes:
        for index, true in enumerate(outcome.truth["fruitlets"]):
            if true["in_target"] and low_mm <= true["diameter_mm"] < high_mm:
                error_mm = outcome.errors_mm.get(index)
                if error_mm is not None:
                    errors_mm.append(error_mm)
                if true["visible_fraction"] >= WELL_VISIBLE:
                    measured.append(error_mm is not None)
    return format_errors(errors_mm, measured)


def evaluate_spans(pipeline: Pipeline, folders: Sequence[Path]) -> str:
    """Format the errors of the clearly visible fruitlets when their exact edges are marked."""
    errors_mm = []
    measured = []
    for folder in folders:
        pair = RenderedPair.load(folder)
        result = pipeline.analyze(pair.images, pair.calibration)
        for true in read_truth(folder)["fruitlets"]:
            if true["in_target"] and true["visible_fraction"] >= WELL_VISIBLE:
                found = None
                with suppress(InputError):
                    found = pipeline.measure_at(pair.images, result, tuple(true["edges_px"]))
                measured.append(found is not None)
                if found:
                    errors_mm.append(found.diameter_mm - true["diameter_mm"])
    return format_errors(errors_mm, measured)


def iter_tables(models: Models, real: Path, clusters: int) -> Iterator[tuple[str, str]]:
    """Measure each data set, and yield its title and its Markdown table.

    `clusters` is the number of pairs of each out-of-distribution variant.
    """
    pipeline = Pipeline.from_models(models)
    daylight = list(match_photos(models.segmentation, real / "fruitlet_photos", Split.TEST))
    yield "Real fruitlets in daylight", format_photo_table(daylight, models.segmentation)
    fruitlets = list(frames.measure_frames(models, real / "fruitlets"))
    yield "Real fruitlets with a flash", frames.format_frame_table({"these networks": fruitlets})
    with_clicks = models.segmentation.backbone_sha256 is not None
    yield "Green tomatoes", evaluate_widths(pipeline, real / "tomato_green", with_clicks)
    yield "Green apples", evaluate_boxes(models, real / "apples_green")
    rendered = {"flash": VALIDATION, "daylight": DAYLIGHT_VALIDATION}
    yield "Rendered pairs", evaluate_rendered(pipeline, rendered)
    yield "Cameras", cameras.compare_cameras(pipeline)
    folders = out_of_distribution.iter_variant_folders(clusters)
    outcomes = [analyze_pair(pipeline, folder) for folder in folders]
    yield "Unfamiliar fruit and light", "\n".join(out_of_distribution.format_table(outcomes))


def evaluate_accuracy(
    real: Path,
    /,
    *,
    models: Path | None = None,
    clusters: PositiveCount = OUT_OF_DISTRIBUTION_CLUSTERS,
) -> None:
    """Measure the networks on real photos and on rendered pairs.

    This prints the accuracy page's tables for single photos. REAL holds the folders
    `fruitlet_photos`, `fruitlets`, `tomato_green` and `apples_green`, as in
    docs/explanation/model-card.md. Missing rendered pairs are rendered first and cached, which
    takes about 30 minutes.

    Args:
        real: The folder with the real photos.
        models: A folder with other networks and their manifest.
        clusters: The number of pairs of each unfamiliar variant.
    """
    networks = find_models(named=models)
    hashes = ", ".join(f"{role} `{digest[:12]}`" for role, digest in networks.hashes.items())
    print(f"fieldcam {__version__}, {hashes}.\n")
    for title, table in iter_tables(networks, real, clusters):
        print(f"## {title}\n\n{table}", flush=True)
