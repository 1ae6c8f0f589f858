"""Write the accuracy page: results on real photos first, then on rendered pairs.

`python -m export evaluate-accuracy --real REAL --calipered APPLES --out PAGE.md` measures
the networks that `fieldcam size` would use, end to end. REAL holds the folders `tomato_green` and
`apples_green`. APPLES is a copy of github.com/ECOPOM/Positioning_MetroAgriFor2024, which states no
license, so you must download it yourself. A data set that is not given is reported as not measured.

Missing rendered pairs are rendered first and cached, which takes about 20 minutes.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np

from export.common import run_command
from export.data.render_orchard import DAYLIGHT_VALIDATION, VALIDATION, iter_pair_folders
from export.evaluate import boxes, out_of_distribution, photos, sizes
from export.evaluate.ablation import analyze_pair
from fieldcam.cli.arguments import Parser, parse_positive_count
from fieldcam.errors import InputError
from fieldcam.io.atomic import write_durably
from fieldcam.io.images import read_image
from fieldcam.types import Settings
from fieldcam.vision.model_registry import Models, find_models
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.segmentation import Segmenter

GROSS_ERROR = 0.15
OUT_OF_DISTRIBUTION_CLUSTERS = 19
INTRODUCTION = """\
# Accuracy

<!-- Written by `make accuracy`. Do not edit. -->

**No real apple fruitlet has been measured with fieldcam yet.** No public data set has stereo
images of fruitlets with their sizes. This page therefore reports the nearest real substitutes, and
then rendered fruitlets, whose sizes are exact. Expect the real figures, not the rendered ones, in
your orchard, and compare with calipers using `fieldcam evaluate`.

The networks were trained on none of these images. MAE is the mean absolute error, and sd is the
standard deviation that fieldcam states with each size. If that is honest, about 68% of the errors
are within 1 sd and 95% within 1.96 sd. [Sizing errors](sizing-errors.md) explains them.
"""
TOMATOES = """\
### Green tomatoes

Clearly visible green tomatoes on the plant, with hand-drawn outlines. They are small and green, and
have sepals and crossing stalks, as fruitlets do. The networks have never seen a tomato. Each photo
is laid on a plane, so this tests detection and outlines but not depth. The errors include those of
the hand-drawn outlines. These photos also guided the training and the rule for faint detections.
A click is up to 10% of the fruit's width off its center.
"""
CALIPERED = """\
### Apples measured with calipers

Mature apples on an artificial tree, from Simini et al. (2024), against the mean of two caliper
diameters. The right image is warped from their depth map, and the scene is scaled down four times.
The errors include those of their depth camera, which reads about 3% too far, and the differences
between an apple's width in the image and its diameters. The stated sd covers neither.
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
cheap USB camera. "Measured" counts the cluster's fruitlets that are at least 60% visible. Two
leaves in the flash pairs prompted the size limit for faint detections. Nothing else was
tuned on them.
"""
UNFAMILIAR = """\
### Unfamiliar fruit and light

These renders differ from all training data on purpose. They test whether the verdict notices when
the networks fail. A false ACCEPT is one with less than half of the visible cluster found.
"""


def format_markdown_table(header: Sequence[str], *rows: Sequence[object]) -> str:
    """Format a table whose first column is left-aligned and whose others are right-aligned."""
    lines = (header, ["---", *["---:"] * (len(header) - 1)], *rows)
    return "".join(f"| {' | '.join(map(str, line))} |\n" for line in lines)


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
    segmenter, scores = Segmenter.from_model(models.segmentation), []
    for path in sorted(folder.glob("images/*.jpg")):
        image, labels = read_image(path), (folder / "labels" / path.name).with_suffix(".txt")
        true = boxes.yolo_boxes(labels.read_text(), (image.shape[1], image.shape[0]))
        found = [instance.box_px for instance in segmenter.segment(image).instances]
        scores.append(boxes.score_boxes(found, true))
    if not scores:
        raise InputError(f"{folder} has no photos.", "Give the folder that contains it as --real.")
    total = boxes.total(scores)
    row = ["apples", len(scores), total.true, f"{total.precision:.2f}", f"{total.recall:.2f}"]
    return format_markdown_table(["", "photos", "fruit", "precision", "recall"], row)


def evaluate_rendered(pipeline: Pipeline, sets: dict[str, Path]) -> str:
    """Return the table of sizing errors, with one column per labeled folder of rendered pairs."""
    columns = [
        sizes.compute_metrics(
            [analyze_pair(pipeline, f, Settings()) for f in iter_pair_folders(path)]
        )
        for path in sets.values()
    ]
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
    lines = ([label, *map(cell.format, columns)] for label, cell in rows.items())
    return format_markdown_table(["", *sets], *lines)


def iter_sections(
    models: Models, real: Path | None, calipered: Path | None, clusters: int
) -> Iterator[str]:
    """Measure everything, and yield the page's paragraphs and tables in order.

    `clusters` is the number of pairs of each out-of-distribution variant.
    """
    pipeline = Pipeline.from_models(models)
    hashes = ", ".join(f"{role} `{digest[:12]}`" for role, digest in models.hashes.items())
    yield from (INTRODUCTION, f"Networks: {hashes}.\n", "## Real photos\n", TOMATOES)
    missing = "Not measured, because `--{}` was not given.\n".format
    with_clicks = models.segmentation.accepts_boxes
    yield evaluate_widths(pipeline, real / "tomato_green", with_clicks) if real else missing("real")
    yield CALIPERED
    if calipered:
        comparisons = list(photos.measure_calipered_apples(pipeline, calipered))
        yield format_comparisons({"automatic": comparisons})
    else:
        yield missing("calipered")
    yield APPLES
    yield evaluate_boxes(models, real / "apples_green") if real else missing("real")
    yield RENDERED
    yield evaluate_rendered(pipeline, {"flash": VALIDATION, "daylight": DAYLIGHT_VALIDATION})
    yield UNFAMILIAR
    folders = out_of_distribution.iter_variant_folders(clusters)
    outcomes = [analyze_pair(pipeline, folder, Settings()) for folder in folders]
    yield "\n".join(out_of_distribution.format_table(outcomes)) + "\n"


def main(argv: list[str] | None = None) -> int:
    """Print the page as it is measured, and write it to `--out` once it is complete."""
    parser = Parser(
        prog="python -m export evaluate-accuracy",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--real", type=Path, help="folder with tomato_green and apples_green")
    parser.add_argument("--calipered", type=Path, help="folder with the calipered apples")
    parser.add_argument("--models", type=Path, help="folder with other networks and their manifest")
    parser.add_argument(
        "--clusters",
        type=parse_positive_count,
        default=OUT_OF_DISTRIBUTION_CLUSTERS,
        help="pairs of each unfamiliar variant (default: %(default)s)",
    )
    parser.add_argument("--out", type=Path, help="Markdown file to write")

    def run() -> None:
        options, sections = parser.parse_args(argv), []
        for section in iter_sections(
            find_models(named=options.models), options.real, options.calipered, options.clusters
        ):
            print(section, file=sys.stderr if options.out else sys.stdout, flush=True)
            sections.append(section)
        if options.out:
            write_durably(options.out, "\n".join(sections).encode())

    return run_command(run)
