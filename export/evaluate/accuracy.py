"""Write the accuracy page: results on real photos first, then on rendered pairs."""

import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import numpy as np

from export.common import format_markdown_table
from export.data.render_orchard import DAYLIGHT_VALIDATION, VALIDATION, iter_pair_folders
from export.data.rendered import RenderedPair, read_truth
from export.evaluate import boxes, cameras, frames, out_of_distribution, photos, sizes
from export.evaluate.sizes import analyze_pair
from export.simulator.scoring import WELL_VISIBLE
from fieldcam import __version__
from fieldcam._util.atomic import write_durably
from fieldcam._util.command_line import PositiveCount
from fieldcam.errors import InputError
from fieldcam.io.images import read_image
from fieldcam.types import Settings
from fieldcam.vision.model_registry import Models, find_models
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.segmentation import Segmenter

GROSS_ERROR = 0.15
SIZE_CLASSES_MM = ((5, 12), (4, 7), (7, 9), (9, 12), (12, 22))
OUT_OF_DISTRIBUTION_CLUSTERS = 4
INTRODUCTION = """\
# Accuracy

<!-- Written by `make measure-accuracy`. Do not edit. -->

**We have no caliper readings and no real stereo pairs of fruitlets.** This page starts with the
only real fruitlets that we have, in eight single frames. It continues with other real fruit, and
ends with rendered fruitlets, whose sizes are exact. Expect the real figures, not the rendered ones,
in your orchard, and compare with calipers using `fieldcam evaluate`.

Two public data sets would allow a better test, but we could not obtain them. "Apple Fruitlet Sizing
2026" (Mendeley Data, k45nnfjydt) is described as stereo pairs with calibration and caliper
readings. Checola et al. 2025 (Zenodo 14844598) has RGB-D videos and 1,054 caliper readings.

MAE is the mean absolute error, and sd is the
standard deviation that fieldcam states with each size. If that is honest, about 68% of the errors
are within 1 sd and 95% within 1.96 sd. [Sizing errors](sizing-errors.md) explains them.
"""
FRAMES = """\
## Real fruitlets

Flash frames of three tagged clusters from the paper's camera (Freeman and Kantor, arXiv
2503.03200). Each is laid on a plane, so this tests the search region, detection, outlines and the
verdict, but not depth. The labeled widths were read by eye and are good to about 6%.

The bundled detector was trained on these frames, so its column proves little. **The held-out
columns are the best guide to another orchard.** Their detectors were trained from random weights
with two seeds, and have seen no frame ([how to repeat this](../how-to/reproduce-results.md)). They
are still optimistic, because the simulator was modeled on these frames, and we looked at them while
choosing the training data and the thresholds. The mask branch, which decides the widths, was never
trained on them. AP matches detections to labels by their centers, because the labels have no boxes.
A false ACCEPT is an accepted photo with a missing or false fruitlet, which later views must settle.
"""
TOMATOES = """\
### Green tomatoes

Clearly visible green tomatoes on the plant, with hand-drawn outlines. They resemble older,
round fruitlets. The networks have never seen a tomato. Each photo is laid on a plane, so this tests
detection and outlines but not depth. The errors include those of the hand-drawn outlines. These
photos guided earlier versions, and we checked them during this one. A click is up to 10% of the
fruit's width off its center.
"""
APPLES = """\
### Detection of green apples

Photos of apple trees with hand-drawn boxes, from AppleBBCH76 (CC BY 4.0). The trees are not those
of the training photos. A detection is correct at an IoU of 0.5. Most false detections are distant
apples that have no label, and most missed apples are largely hidden.
"""
RENDERED = """\
## Rendered pairs

Clusters from fieldcam's own simulator, with seeds that were not used for training. The
networks were trained on other scenes from this simulator, so these figures are optimistic. The
daylight pairs have no flash, and have the noise, motion blur, sharpening and JPEG compression of a
cheap USB camera. "Measured" counts the cluster's fruitlets that are at least 60% visible. The last
row is for `--span` with exact marks on those fruitlets.
"""
CAMERAS = """\
### Cameras

Each camera sees the same 12 clusters, so differences under 0.05 mm mean nothing.
"""
UNFAMILIAR = """\
### Unfamiliar fruit and light

These renders differ from all training data on purpose. They test whether the verdict notices when
the networks fail. A false ACCEPT is one with less than half of the visible cluster found.
"""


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
        raise InputError(f"{folder} has no photos.", "See docs/reference/data-sets.md.")
    total = boxes.total(scores)
    row = ["apples", len(scores), total.true, f"{total.precision:.2f}", f"{total.recall:.2f}"]
    return format_markdown_table(["", "photos", "fruit", "precision", "recall"], row)


def evaluate_rendered(pipeline: Pipeline, sets: dict[str, Path]) -> str:
    """Return the table of sizing errors, with one column per labeled folder of rendered pairs."""
    folders = [list(iter_pair_folders(path)) for path in sets.values()]
    outcomes = [[analyze_pair(pipeline, folder, Settings()) for folder in each] for each in folders]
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


def iter_sections(models: Models, real: Path, runs: Path, clusters: int) -> Iterator[str]:
    """Measure everything, and yield the page's paragraphs and tables in order.

    `clusters` is the number of pairs of each out-of-distribution variant.
    """
    pipeline = Pipeline.from_models(models)
    hashes = ", ".join(f"{role} `{digest[:12]}`" for role, digest in models.hashes.items())
    # Each section names its version, because those of `scans.md` are measured by other commands.
    version = f"Measured with fieldcam {__version__}.\n"
    yield from (INTRODUCTION, f"Networks: {hashes}.\n", FRAMES, version)
    held_out = frames.measure_held_out(runs, real / "fruitlets")
    bundled = list(frames.measure_frames(models, real / "fruitlets"))
    yield frames.format_frame_table(held_out | {"bundled": bundled})
    yield from ("## Other real fruit\n", version, TOMATOES)
    with_clicks = models.segmentation.backbone_sha256 is not None
    yield evaluate_widths(pipeline, real / "tomato_green", with_clicks)
    yield from (APPLES, evaluate_boxes(models, real / "apples_green"))
    yield Path(__file__).with_name("scans.md").read_text(encoding="utf-8")
    yield from (RENDERED, version)
    yield evaluate_rendered(pipeline, {"flash": VALIDATION, "daylight": DAYLIGHT_VALIDATION})
    yield from (CAMERAS, cameras.compare_cameras(pipeline))
    yield UNFAMILIAR
    folders = out_of_distribution.iter_variant_folders(clusters)
    outcomes = [analyze_pair(pipeline, folder, Settings()) for folder in folders]
    yield "\n".join(out_of_distribution.format_table(outcomes)) + "\n"


def evaluate_accuracy(
    real: Path,
    /,
    *,
    runs: Path = Path("export/.cache/runs"),
    models: Path | None = None,
    clusters: PositiveCount = OUT_OF_DISTRIBUTION_CLUSTERS,
    out: Path | None = None,
) -> None:
    """Write the accuracy page, with real photos first.

    `python -m export evaluate-accuracy REAL --out PAGE.md` measures the networks that `fieldcam
    size` would use, end to end. REAL holds the folders `fruitlets`, `tomato_green` and
    `apples_green`, which docs/reference/data-sets.md describes. The held-out detectors come from
    `make train-held-out`.

    Missing rendered pairs are rendered first and cached, which takes about 20 minutes.

    Args:
        real: The folder with the real photos.
        runs: The folder of held-out runs.
        models: A folder with other networks and their manifest.
        clusters: The number of pairs of each unfamiliar variant.
        out: The Markdown file to write once the page is complete.
    """
    sections = []
    networks = find_models(named=models)
    for section in iter_sections(networks, real, runs, clusters):
        print(section, file=sys.stderr if out else sys.stdout, flush=True)
        sections.append(section)
    if out:
        write_durably(out, "\n".join(sections).encode())
