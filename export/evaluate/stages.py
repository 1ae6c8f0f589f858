"""Measure mask and disparity quality on held-out rendered pairs.

`python -m export evaluate-stages [--folder DIR]` runs the bundled networks as `fieldcam size` does
and prints a Markdown table. It shows the mask IoU of the detected fruitlets and, for both matchers,
the disparity error on fruitlet pixels that are visible to both cameras.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np
import numpy.typing as npt

from export.data.render_orchard import VALIDATION, iter_pair_folders
from export.data.rendered import PixelTruth, RenderedPair, read_truth
from fieldcam.types import AnalysisResult, Expectation, Matcher, Settings
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline

MIN_VISIBLE_PX = 60
FOUND_IOU = 0.5
Floats = npt.NDArray[np.float64]


def compute_mask_ious(result: AnalysisResult, truth: PixelTruth) -> Iterator[float]:
    """Yield the best IoU (0 to 1) of each true fruitlet with any detected mask."""
    masks = [fruitlet.mask.crop_to(truth.region) for fruitlet in result.fruitlets]
    for k in range(1, int(truth.fruit.max(initial=0)) + 1):
        true = truth.fruit == k
        if true.sum() >= MIN_VISIBLE_PX:
            yield max((float((s & true).sum() / (s | true).sum()) for s in masks), default=0.0)


def compute_disparity_errors(result: AnalysisResult, truth: PixelTruth) -> Floats:
    """Return signed errors (px) on fruit pixels seen by both cameras; NaN if unknown."""
    assert result.window is not None
    found = result.window.crop_to(truth.region)
    chosen = (truth.fruit > 0) & truth.matched
    return np.asarray((found - truth.disparity_px)[chosen], np.float64)


def format_table(ious: Floats, errors: dict[Matcher, Floats]) -> Iterator[str]:
    """Yield the lines of the Markdown table."""
    found = ious[ious >= FOUND_IOU]
    yield "| metric | value |"
    yield "| --- | ---: |"
    yield f"| fruitlets with a mask at IoU >= {FOUND_IOU} | {found.size / ious.size:.1%} |"
    yield f"| IoU of these masks, median | {np.median(found):.3f} |"
    for matcher, each in errors.items():
        known = each[np.isfinite(each)]
        yield f"| disparity error on fruit, {matcher}, median | {np.median(np.abs(known)):.2f} px |"
        yield f"| bias (median signed error) | {np.median(known):+.2f} px |"
        yield f"| over 3 px | {(np.abs(known) > 3).mean():.1%} |"
        yield f"| unknown | {1 - known.size / each.size:.1%} |"


def measure(folders: Sequence[Path]) -> tuple[Floats, dict[Matcher, Floats]]:
    """Return the mask IoUs and each matcher's disparity errors over all pairs."""
    pipeline = Pipeline.from_models(find_models())
    ious: list[float] = []
    errors: dict[Matcher, list[Floats]] = {matcher: [] for matcher in Matcher}
    for number, folder in enumerate(folders, 1):
        sys.stderr.write(f"stages: {number} of {len(folders)}\n")
        pair, truth = RenderedPair.load(folder), PixelTruth.load(folder)
        expected = Expectation(read_truth(folder)["tag"])
        for matcher in Matcher:
            settings = Settings(stereo=matcher)
            result = pipeline.analyze(pair.images, pair.calibration, expected, settings)
            if result.tag is None or result.window is None:
                continue
            errors[matcher].append(compute_disparity_errors(result, truth))
            if matcher is Matcher.RAFT:
                ious += compute_mask_ious(result, truth)
    return np.array(ious), {m: np.concatenate(e) for m, e in errors.items()}


def main() -> None:
    """Evaluate the pairs and print the table."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--folder", type=Path, default=VALIDATION)
    folder = parser.parse_args().folder
    folders = list(iter_pair_folders(folder))
    sys.stdout.write(f"{len(folders)} rendered pairs in {folder}\n\n")
    sys.stdout.write("\n".join(format_table(*measure(folders))) + "\n")


if __name__ == "__main__":
    main()
