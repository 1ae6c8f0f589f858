"""The bias of `check-accuracy` on rendered balls, which an exact calibration should not have."""

import sys
from itertools import product

from support.balls import render_balls

from fieldcam.types import Calibration
from fieldcam.vision.accuracy import compute_accuracy, measure_balls
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline

CAMERA = Calibration(1440, 1080, 1716.0, 720.0, 540.0, 60.0)
COLORS = {
    "green": (120, 160, 70),
    "white": (225, 225, 225),
    "orange": (230, 120, 30),
    "blue": (50, 90, 200),
}
DIAMETERS_MM, RANGES_MM = (10, 20, 43), (340, 460)


def main() -> None:
    pipeline = Pipeline.from_models(find_models())
    for seed, (name, diameter_mm) in enumerate(product(COLORS, DIAMETERS_MM)):
        pairs = (
            render_balls(CAMERA, diameter_mm, mm, seed + mm, 4, COLORS[name]) for mm in RANGES_MM
        )
        sizes = [each for pair in pairs for each in measure_balls(pipeline, "", pair, CAMERA)[0]]
        bias = compute_accuracy(sizes, diameter_mm).bias_pct
        result = "none measured" if bias is None else f"{len(sizes)} of 8, bias {bias.value:+.2f}%"
        sys.stdout.write(f"{name} {diameter_mm} mm: {result}\n")


if __name__ == "__main__":
    main()
