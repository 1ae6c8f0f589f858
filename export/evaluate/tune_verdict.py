"""Check the verdict's thresholds against good pairs, degraded pairs and real photos.

`python -m export tune-verdict [--folder DIR] [--spoiled N] [--sized N]` prints the distribution of
each quality metric on good pairs, on photos and at each strength of each degradation, with the
fraction beyond the current threshold. `--sized N` also sizes N pairs at each strength, to show
where the sizes become wrong. Degradations are applied in image space; the simulator's own faults
are not used.
"""

import argparse
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import cv2
import numpy as np

from export.data.render_orchard import TUNING, iter_pair_folders
from export.data.rendered import PixelTruth, RenderedPair, read_truth
from fieldcam.calibration.drift import (
    DRIFT_SIZE,
    compute_excess_size_error,
    compute_tag_size_error,
    row_disagreement_px,
    tag_disparity_px,
)
from fieldcam.calibration.rectification import as_gray
from fieldcam.io.images import read_image
from fieldcam.types import (
    BoolMask,
    Calibration,
    Expectation,
    ImageU8,
    StereoPair,
)
from fieldcam.vision import verdict
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline, get_tag_region
from fieldcam.vision.quality import (
    LIT,
    get_central_region,
    match_patches,
    measure_clipped_fraction,
    measure_edge_blur_px,
    measure_tag_blur_px,
    measure_white_level,
)
from fieldcam.vision.tags import choose_tag, detect_tags, find_in_right

PHOTOGRAPHS = Path("../shared/real")
GAMMA = 2.0
"""The gamma that is removed before an exposure change and reapplied afterward."""
QUANTILES = (0.0, 0.05, 0.5, 0.95, 1.0)

Measures = dict[str, float]
Degradation = Callable[[StereoPair, StereoPair], StereoPair]
"""A function that degrades a pair. Its second argument is a pair of another cluster."""


@dataclass(frozen=True, slots=True, eq=False)
class GoodPair:
    """A fault-free pair from the tuning set, with its ground truth."""

    pair: StereoPair
    calibration: Calibration
    tag_id: int
    fruit: BoolMask
    """(H, W) mask of the visible fruit."""
    diameters_mm: dict[tuple[float, float], float]
    """True diameters of the clearly visible target fruitlets, keyed by center in pixels."""


THRESHOLD_CHECKS: dict[str, Callable[[float], bool]] = {
    "fruit_brightness": lambda v: v < verdict.MIN_FRUIT_BRIGHTNESS,
    "white_level": lambda v: v < verdict.MIN_WHITE_LEVEL,
    "fruit_clipped": lambda v: v > verdict.MAX_CLIPPED,
    "around_clipped": lambda v: v > verdict.MAX_CLIPPED_AROUND,
    "tag_blur_px": lambda v: v > verdict.MAX_TAG_BLUR_PX,
    "edge_blur_px": lambda v: v > verdict.MAX_EDGE_BLUR_PX,
    "tag_rows_px": lambda v: v > verdict.DRIFT_ROWS_PX,
    "tag_size_off": lambda v: v > DRIFT_SIZE,
    "tag_disparity_px": lambda v: v < 0,
    "found_share": lambda v: v < verdict.MIN_FOUND,
    "swapped_share": lambda v: v > verdict.SWAPPED_FRACTION,
    "spots_rows_px": lambda v: v > verdict.BAD_DRIFT_ROWS_PX,
    "spots_spread_px": lambda v: v > verdict.MISPAIRED_SPREAD_PX,
    "nearer_is_farther_off": lambda v: v > 0.5,
    "right_white_ratio": lambda v: v < verdict.MIN_RIGHT_WHITE_RATIO,
    "tag_out_of_range": lambda v: v > 0.5,
}
"""For each metric, a predicate that tests whether a value is beyond its threshold."""


def iter_degradations() -> Iterator[tuple[str, Degradation]]:
    """Yield the label and function of every degradation at every strength."""
    for gain in (1 / 4, 1 / 8, 1 / 16, 1 / 32, 1 / 64, 2.0, 3.0, 4.0, 6.0, 9.0):
        yield f"exposure x{gain:.3g}", _on_both(partial(change_exposure, gain=gain))
    for sigma in (1.0, 1.5, 2.0, 2.5, 3.5, 5.0):
        yield f"Gaussian blur {sigma} px", _on_both(partial(add_gaussian_blur, sigma_px=sigma))
    for length in (4.0, 6.0, 9.0, 13.0, 20.0):
        for degrees in (0, 50):
            edit = partial(add_motion_blur, length_px=length, angle_rad=np.deg2rad(degrees))
            yield f"motion blur {length:g} px at {degrees} degrees", _on_both(edit)
    yield "noise 8", _on_both(add_noise)
    for rows in (0.8, 1.5, 2.5, 5.0):
        yield f"right image {rows} px lower", _on_right(partial(shift_down, rows_px=rows))
    for shift in ((5, 4), (-14, 10), (30, -20)):
        yield f"right image shifted by {shift}", _on_right(partial(roll_image, shift_px=shift))
    yield "images swapped", lambda pair, _: StereoPair(pair.right, pair.left)
    yield "right image of another tree", lambda pair, other: StereoPair(pair.left, other.right)
    yield "right image at x0.1 exposure", _on_right(partial(change_exposure, gain=0.1))
    for factor in (0.6, 1.6):
        yield f"scaled x{factor}", _on_both(partial(scale_image, factor=factor))


def change_exposure(image: ImageU8, gain: float) -> ImageU8:
    """Scale the exposure by `gain`, adding read noise when the image gets darker."""
    light = (image.astype(np.float32) / 255) ** GAMMA * gain
    light += np.random.default_rng(1).normal(0, 0.0015, light.shape) * (gain < 1)
    return np.asarray(np.rint(np.clip(light, 0, 1) ** (1 / GAMMA) * 255), np.uint8)


def add_gaussian_blur(image: ImageU8, sigma_px: float) -> ImageU8:
    """Apply Gaussian blur and sensor noise."""
    return add_sensor_noise(np.asarray(cv2.GaussianBlur(image, (0, 0), sigma_px), np.uint8))


def add_motion_blur(image: ImageU8, length_px: float, angle_rad: float) -> ImageU8:
    """Apply linear motion blur and sensor noise."""
    side = 2 * int(np.ceil(length_px / 2)) + 3
    path = np.zeros((side, side), np.float32)
    for step in np.linspace(-0.5, 0.5, 8 * side) * length_px:
        x, y = (side // 2 + step * f(angle_rad) for f in (np.cos, np.sin))
        path[round(y), round(x)] += 1
    return add_sensor_noise(np.asarray(cv2.filter2D(image, -1, path / path.sum()), np.uint8))


def add_sensor_noise(image: ImageU8) -> ImageU8:
    """Add sensor noise, which optical blur does not smooth and is strongest in shadows."""
    light = (image.astype(np.float32) / 255) ** GAMMA
    grain = np.random.default_rng(1).standard_normal(light.shape, np.float32)
    light += grain * np.sqrt(0.001 * light + 0.006**2)
    return np.asarray(np.rint(np.clip(light, 0, 1) ** (1 / GAMMA) * 255), np.uint8)


def add_noise(image: ImageU8) -> ImageU8:
    """Add Gaussian noise with a standard deviation of 8 gray levels."""
    noise = np.random.default_rng(1).normal(0, 8, image.shape)
    return np.asarray(np.clip(np.rint(image + noise), 0, 255), np.uint8)


def shift_down(image: ImageU8, rows_px: float) -> ImageU8:
    """Shift the image down by a fractional number of rows."""
    matrix = np.array([[1, 0, 0], [0, 1, rows_px]], np.float32)
    size = (image.shape[1], image.shape[0])
    return np.asarray(cv2.warpAffine(image, matrix, size, flags=cv2.INTER_CUBIC), np.uint8)


def roll_image(image: ImageU8, shift_px: tuple[int, int]) -> ImageU8:
    """Shift the image by (x, y) pixels, wrapping around at the edges."""
    return np.roll(image, shift_px, axis=(1, 0))


def scale_image(image: ImageU8, factor: float) -> ImageU8:
    """Scale the image about its center, as if it were taken from nearer or farther away."""
    height, width = image.shape[:2]
    matrix = cv2.getRotationMatrix2D(((width - 1) / 2, (height - 1) / 2), 0, factor)
    return np.asarray(cv2.warpAffine(image, matrix, (width, height), flags=cv2.INTER_AREA), "u1")


def _on_both(edit: Callable[[ImageU8], ImageU8]) -> Degradation:
    return lambda pair, _: StereoPair(edit(pair.left), edit(pair.right))


def _on_right(edit: Callable[[ImageU8], ImageU8]) -> Degradation:
    return lambda pair, _: StereoPair(pair.left, edit(pair.right))


def compute_metrics(
    pair: StereoPair, calibration: Calibration, tag_id: int, fruit: BoolMask
) -> Measures:
    """Compute the verdict's quality metrics, using the true fruit mask."""
    left, right = as_gray(pair.left), as_gray(pair.right)
    tag = choose_tag(detect_tags(left, calibration), tag_id, pair.size_px)
    region = get_central_region(*pair.size_px)
    metrics: Measures = {"tag_read": float(tag is not None)}
    if tag is not None:
        region = get_tag_region(tag, calibration, *pair.size_px)
        metrics["tag_blur_px"] = measure_tag_blur_px(left, tag) or np.nan
        metrics["tag_out_of_range"] = (tag.range_mm or 0) not in calibration.working_range
        other = find_in_right(detect_tags, right, tag, calibration)
        metrics["right_tag_read"] = float(other is not None)
        if other is not None:
            metrics["tag_size_off"] = compute_excess_size_error(
                compute_tag_size_error((tag, other), calibration)
            )
            metrics["tag_rows_px"] = row_disagreement_px((tag, other))
            metrics["tag_disparity_px"] = tag_disparity_px((tag, other))
    matches = match_patches(left, right, region)
    around = left[region.slices]
    metrics |= {
        "fruit_brightness": float(np.median(left[fruit])),
        "fruit_clipped": measure_clipped_fraction(left[fruit]),
        "white_level": measure_white_level(around),
        "around_clipped": measure_clipped_fraction(around[around >= LIT]),
        "right_white_ratio": measure_white_level(right) / max(measure_white_level(left), 1.0),
        "edge_blur_px": measure_edge_blur_px(around) or np.nan,
        "found_share": matches.matched_fraction,
        "swapped_share": matches.swapped_fraction,
        "spots_rows_px": np.nan if matches.rows_px is None else abs(matches.rows_px),
        "spots_spread_px": np.nan if matches.rows_spread_px is None else matches.rows_spread_px,
        "nearer_is_farther_off": float(matches.has_vertical_parallax),
    }
    return metrics


def measure_photos(folder: Path) -> Iterator[Measures]:
    """Yield the single-image metrics of real photos of apples and tags."""
    for path in sorted([*folder.glob("apples_green/images/*"), *folder.glob("apriltag/*/*.jpg")]):
        gray = as_gray(read_image(path))
        inside = gray[get_central_region(gray.shape[1], gray.shape[0]).slices]
        yield {
            "white_level": measure_white_level(inside),
            "around_clipped": measure_clipped_fraction(inside[inside >= LIT]),
            "edge_blur_px": measure_edge_blur_px(inside) or np.nan,
        }
        for tag in detect_tags(gray):
            yield {"tag_blur_px": measure_tag_blur_px(gray, tag) or np.nan}


def load_good_pair(folder: Path) -> GoodPair:
    """Load a tuning pair with its ground truth."""
    pair, truth, pixels = RenderedPair.load(folder), read_truth(folder), PixelTruth.load(folder)
    fruit = np.zeros(pair.images.left.shape[:2], bool)
    fruit[pixels.region.slices] = pixels.fruit > 0
    known = {
        tuple(f["center_px"]): f["diameter_mm"]
        for f in truth["fruitlets"]
        if f["in_target"] and f["visible_fraction"] > 0.8
    }
    return GoodPair(pair.images, pair.calibration, truth["tag"], fruit, known)


def compute_size_errors_mm(pipeline: Pipeline, good: GoodPair, pair: StereoPair) -> list[float]:
    """Return the size errors of the clearly visible fruitlets, with NaN if unsized."""
    result = pipeline.analyze(pair, good.calibration, Expectation(good.tag_id))
    sized = [(f.center_px, f.diameter_mm) for f in result.fruitlets if f.diameter_mm is not None]
    errors = []
    for center, diameter_mm in good.diameters_mm.items():
        near = [(float(np.hypot(c[0] - center[0], c[1] - center[1])), d) for c, d in sized]
        distance_px, found_mm = min(near, default=(np.inf, np.nan))
        errors.append(found_mm - diameter_mm if distance_px < 15 else np.nan)
    return errors


def main() -> None:
    """Measure all pairs and print one table per metric."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--folder", type=Path, default=TUNING)
    parser.add_argument("--photographs", type=Path, default=PHOTOGRAPHS)
    parser.add_argument("--spoiled", type=int, default=8, help="number of pairs to degrade")
    parser.add_argument(
        "--sized", type=int, default=0, help="number of pairs to size at each strength"
    )
    arguments = parser.parse_args()
    cv2.setNumThreads(1)
    folders = list(iter_pair_folders(arguments.folder))
    measured: dict[str, list[Measures]] = defaultdict(list)
    measured["photographs"] = list(measure_photos(arguments.photographs))
    others = load_good_pair(folders[-1]).pair
    step = max(1, len(folders) // max(arguments.spoiled, 1))
    for number, folder in enumerate(folders):
        good = load_good_pair(folder)
        rest = (good.calibration, good.tag_id, good.fruit)
        measured["good"].append(compute_metrics(good.pair, *rest))
        if number % step == 0 and folder != folders[-1]:
            for name, edit in iter_degradations():
                measured[name].append(compute_metrics(edit(good.pair, others), *rest))
    for measure in ("tag_read", "right_tag_read", *THRESHOLD_CHECKS):
        _print_measure(measure, measured)
    if arguments.sized:
        _print_sizes(
            [load_good_pair(f) for f in folders[:: len(folders) // arguments.sized]], others
        )


def _print_measure(measure: str, measured: dict[str, list[Measures]]) -> None:
    print(f"\n### {measure}\n")
    print("| pairs | n | min | 5% | median | 95% | max | beyond threshold |")
    print("| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |")
    beyond = THRESHOLD_CHECKS.get(measure, _is_missing)
    for name in ("good", "photographs", *(n for n in measured if n not in ("good", "photographs"))):
        values = np.array([m[measure] for m in measured[name] if measure in m])
        values = values[np.isfinite(values)]
        if values.size:
            spread = " | ".join(f"{q:.3g}" for q in np.quantile(values, QUANTILES))
            fraction = np.mean([beyond(float(v)) for v in values])
            print(f"| {name} | {values.size} | {spread} | {fraction:.0%} |")


def _is_missing(detected: float) -> bool:
    return detected < 0.5


def _identity(pair: StereoPair, _other: StereoPair) -> StereoPair:
    return pair


def _print_sizes(goods: list[GoodPair], other: StereoPair) -> None:
    print("\n### sizes of clearly visible fruitlets\n")
    print("| pairs | fruitlets | sized | mean absolute error mm | bias mm |")
    print("| --- | ---: | ---: | ---: | ---: |")
    pipeline = Pipeline.from_models(find_models())
    for name, edit in (("good", _identity), *iter_degradations()):
        if name.startswith(("scaled", "images swapped", "right image of")):
            continue
        errors = np.array(
            [e for g in goods for e in compute_size_errors_mm(pipeline, g, edit(g.pair, other))]
        )
        known = errors[np.isfinite(errors)]
        mean = np.abs(known).mean() if known.size else np.nan
        bias = known.mean() if known.size else np.nan
        fraction = known.size / errors.size
        print(f"| {name} | {errors.size} | {fraction:.0%} | {mean:.2f} | {bias:+.2f} |")


if __name__ == "__main__":
    main()
