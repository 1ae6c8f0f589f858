"""Draw synthetic 2D training windows that cover what the rendered orchards lack.

They show night scenes with flash, and daylight scenes with green clutter, leaf-colored fruit and
crowded fruit. Each window is saved as a shard with `image`, `labels` and `whole`. Run `python -m
export draw-crops --out DIR --count 1200 --seed 1`.
"""

import argparse
import sys
from dataclasses import dataclass, field
from pathlib import Path

import cv2
import numpy as np

from export.data.drawing import (
    F32,
    BackdropStyle,
    Color,
    FruitStyle,
    Light,
    Sprite,
    draw_backdrop,
    draw_card,
    draw_fruit,
    draw_leaf,
    draw_twig,
    hsv_to_rgb,
)
from export.data.segmentation.crops import Window
from fieldcam.types import BoolMask, ImageU8, Region

WINDOW_PX = 512
MAX_FRUIT = 60


@dataclass(slots=True, eq=False)
class Canvas:
    """An image that is being painted from back to front."""

    image: F32
    labels: ImageU8
    front: BoolMask
    """(H, W) mask of the pixels painted over the backdrop."""
    whole: list[BoolMask] = field(default_factory=list)

    @property
    def side(self) -> int:
        """The side length in pixels."""
        return len(self.image)

    @property
    def region(self) -> Region:
        """The region that covers the whole canvas."""
        return Region.whole(self.side, self.side)

    def paint_shadow(self, sprite: Sprite, dx: int, dy: int, depth: float) -> None:
        """Paint a sprite's drop shadow, offset by (dx, dy) pixels."""
        soft = cv2.GaussianBlur(np.pad(sprite.alpha, 6), (0, 0), 2.5)
        cast = Sprite(sprite.x - 6 + dx, sprite.y - 6 + dy, np.asarray(soft), sprite.color)
        overlap = cast.region.intersect(self.region)
        self.image[overlap.slices] *= (
            1.0 - depth * cast.alpha[overlap.slices_in(cast.region)][..., None]
        )

    def paint(self, sprite: Sprite, fruit: bool = False) -> None:
        """Composite a sprite onto the image, giving it the next label if it is a fruit."""
        overlap = sprite.region.intersect(self.region)
        shown = overlap.slices_in(sprite.region)
        alpha = sprite.alpha[shown]
        area = self.image[overlap.slices]
        area += (sprite.color[shown] - area) * alpha[..., None]
        covered = alpha > 0.5
        if fruit and covered.any():
            outline = np.zeros(self.labels.shape, bool)
            outline[overlap.slices] = covered
            self.whole.append(outline)
        label = len(self.whole) if fruit else 0
        self.labels[overlap.slices][covered] = label
        self.front[overlap.slices] |= covered

    def to_window(self) -> Window:
        """Return the finished image with its labels."""
        image = np.clip(self.image, 0, 255).astype(np.uint8)
        shape = (0, *self.labels.shape)
        whole = np.stack(self.whole) if self.whole else np.zeros(shape, bool)
        return Window(image, self.labels, whole)


@dataclass(frozen=True, slots=True)
class Scene:
    """The lighting, colors and fruit parameters of one window."""

    daylight: bool
    light: Light
    leaf_hue: float
    leaf_saturation: float
    leaf_value: float
    fruit: FruitStyle
    radius: float
    count: int


def _sample_light(daylight: bool, rng: np.random.Generator) -> Light:
    tilt = rng.uniform(0.3, 1.1) if daylight else rng.uniform(0.0, 0.35)
    side = rng.uniform(0, 2 * np.pi) if not daylight else rng.normal(-np.pi / 2, 0.9)
    ambient = rng.uniform(0.3, 0.95) if daylight else rng.uniform(0.05, 0.35)
    return Light(
        float(np.sin(tilt) * np.cos(side)),
        float(np.sin(tilt) * np.sin(side)),
        float(np.cos(tilt)),
        float(ambient),
    )


def sample_scene(rng: np.random.Generator) -> Scene:
    """Sample the season, time of day and fruit density of one window."""
    daylight = bool(rng.random() < 0.55)
    leaf_hue = rng.uniform(70, 135)
    similar = rng.random() < 0.6
    hue = leaf_hue + rng.normal(-8, 14) if similar else rng.uniform(-15, 120)
    saturation_scale = 1.0 if daylight else rng.uniform(0.15, 1.0)
    style = FruitStyle(
        hue=hue,
        saturation=float(rng.uniform(0.08, 0.8) * saturation_scale),
        value=float(rng.uniform(0.45, 1.0)),
        blush=float(rng.uniform(0, 0.9) if rng.random() < (0.5 if daylight else 0.3) else 0.0),
        gloss=float(rng.uniform(0.0, 0.6)),
        roughness=float(np.exp(rng.uniform(2.0, 5.0))),
    )
    radius = float(np.exp(rng.uniform(np.log(11), np.log(78))))
    crowd = int(rng.integers(8, 40)) if radius < 28 else int(rng.integers(3, 14))
    return Scene(
        daylight,
        _sample_light(daylight, rng),
        leaf_hue,
        float(rng.uniform(0.2, 0.8) * max(saturation_scale, 0.4)),
        float(rng.uniform(0.25, 0.85)),
        style,
        radius,
        0 if rng.random() < 0.06 else crowd,
    )


def _sample_leaf_color(scene: Scene, dim: float, rng: np.random.Generator) -> Color:
    return hsv_to_rgb(
        scene.leaf_hue + rng.normal(0, 8),
        float(np.clip(scene.leaf_saturation * rng.uniform(0.6, 1.3), 0, 1)),
        float(np.clip(scene.leaf_value * dim * rng.uniform(0.4, 1.5), 0.02, 1)),
    )


def _sample_position(rng: np.random.Generator) -> tuple[float, float]:
    x, y = rng.uniform(-30, WINDOW_PX + 30, 2)
    return float(x), float(y)


def _paint_leaf(canvas: Canvas, scene: Scene, rng: np.random.Generator) -> None:
    min_length = float(rng.uniform(25, 120))
    length = float(np.clip(scene.radius * rng.uniform(1.2, 5.0), min_length, 330))
    leaf = draw_leaf(_sample_position(rng), length, _sample_leaf_color(scene, 1.0, rng), rng)
    if rng.random() < 0.6:
        dx, dy = rng.integers(-6, 7, 2)
        canvas.paint_shadow(leaf, int(dx), int(dy), float(rng.uniform(0.2, 0.6)))
    canvas.paint(leaf)


def _sample_curve(
    start: tuple[float, float], end: tuple[float, float], rng: np.random.Generator
) -> F32:
    fraction = np.linspace(0, 1, 20)[:, None]
    a, b = np.array(start), np.array(end)
    bend = rng.normal(0, 0.15, 2) * np.linalg.norm(b - a)
    line = a + (b - a) * fraction + bend * np.sin(np.pi * fraction)
    return np.asarray(line, dtype=np.float32)


def _paint_twig(canvas: Canvas, scene: Scene, rng: np.random.Generator) -> None:
    thickness = float(rng.uniform(3, 14) if rng.random() < 0.8 else rng.uniform(15, 50))
    color = hsv_to_rgb(rng.uniform(10, 70), rng.uniform(0.05, 0.5), rng.uniform(0.15, 0.7))
    twig = draw_twig(
        _sample_curve(_sample_position(rng), _sample_position(rng), rng), thickness, color, rng
    )
    canvas.paint(twig)


def _sample_fruit_centers(scene: Scene, rng: np.random.Generator) -> list[tuple[float, float]]:
    """Sample fruit centers in a few bunches that touch and overlap."""
    spots: list[tuple[float, float]] = []
    while len(spots) < scene.count:
        x, y = rng.uniform(0, WINDOW_PX, 2)
        for _ in range(int(rng.integers(1, 9))):
            spread = scene.radius * rng.uniform(0.8, 2.0)
            spots.append((float(x + rng.normal(0, spread)), float(y + rng.normal(0, spread))))
    return spots[: min(scene.count, MAX_FRUIT)]


def _sample_fruit_style(scene: Scene, rng: np.random.Generator) -> FruitStyle:
    base = scene.fruit
    return FruitStyle(
        base.hue + float(rng.normal(0, 5)),
        float(np.clip(base.saturation * rng.uniform(0.8, 1.2), 0, 1)),
        float(np.clip(base.value * rng.uniform(0.45 if scene.daylight else 0.7, 1.15), 0.1, 1)),
        base.blush * float(rng.uniform(0.4, 1.2)),
        base.gloss,
        base.roughness,
    )


def _paint_fruit(
    canvas: Canvas, spot: tuple[float, float], scene: Scene, rng: np.random.Generator
) -> None:
    long = scene.radius * float(np.clip(rng.normal(1, 0.15), 0.5, 1.5))
    short = long * float(rng.uniform(0.72, 1.0))
    angle = float(rng.uniform(0, np.pi))
    green = _sample_leaf_color(scene, 1.2, rng)
    if rng.random() < 0.7:
        reach = rng.normal(0, 2.5 * scene.radius, 2)
        end = (spot[0] + float(reach[0]), spot[1] + float(reach[1]))
        stem = draw_twig(_sample_curve(spot, end, rng), max(1.5, long * 0.13), green, rng)
        canvas.paint(stem)
    fruit = draw_fruit(spot, long, short, angle, _sample_fruit_style(scene, rng), scene.light, rng)
    if rng.random() < 0.75:
        dx, dy = rng.integers(-5, 6, 2)
        canvas.paint_shadow(fruit, int(dx), int(dy), float(rng.uniform(0.15, 0.6)))
    canvas.paint(fruit, fruit=True)
    if rng.random() < 0.3:
        _paint_sepals(canvas, spot, long, green, rng)


def _paint_sepals(
    canvas: Canvas,
    spot: tuple[float, float],
    radius: float,
    color: Color,
    rng: np.random.Generator,
) -> None:
    """Paint sepals that stick out past the fruit's outline and are not labeled as fruit."""
    side = rng.uniform(0, 2 * np.pi)
    root = (spot[0] + radius * float(np.cos(side)), spot[1] + radius * float(np.sin(side)))
    tone = color * float(rng.uniform(0.4, 1.2))
    for _ in range(int(rng.integers(1, 4))):
        canvas.paint(draw_leaf(root, max(4.0, radius * rng.uniform(0.2, 0.5)), tone, rng))


def draw_window(rng: np.random.Generator) -> Window:
    """Draw one random window."""
    return draw_canvas(rng).to_window()


def draw_canvas(rng: np.random.Generator) -> Canvas:
    """Draw one random window and return its canvas, including the foreground mask."""
    scene = sample_scene(rng)
    distance = BackdropStyle.sample(scene.daylight, scene.leaf_hue, rng)
    backdrop = draw_backdrop(WINDOW_PX, distance, rng)
    shape = (WINDOW_PX, WINDOW_PX)
    canvas = Canvas(backdrop, np.zeros(shape, np.uint8), np.zeros(shape, bool))
    leaves = int(rng.integers(3, 110 if scene.daylight else 40))
    for _ in range(leaves):
        _paint_leaf(canvas, scene, rng)
    for _ in range(int(rng.integers(0, 5))):
        _paint_twig(canvas, scene, rng)
    if rng.random() < 0.3:
        canvas.paint(draw_card(_sample_position(rng), float(rng.uniform(60, 170)), rng))
    between = rng.uniform(0, 0.5)
    for spot in _sample_fruit_centers(scene, rng):
        _paint_fruit(canvas, spot, scene, rng)
        if rng.random() < between:
            _paint_leaf(canvas, scene, rng)
    for _ in range(int(rng.integers(0, 4))):
        (_paint_leaf if rng.random() < 0.7 else _paint_twig)(canvas, scene, rng)
    return canvas


def save_canvas(canvas: Canvas, path: Path) -> None:
    """Write the canvas atomically as a shard."""
    window = canvas.to_window()
    part = path.with_suffix(".part")
    with part.open("wb") as stream:
        np.savez_compressed(
            stream,
            image=window.image,
            labels=window.labels,
            whole=np.packbits(window.whole, axis=-1),
            front=np.packbits(canvas.front, axis=-1),
        )
    part.replace(path)


def main(argv: list[str] | None = None) -> int:
    """Write `--count` windows with consecutive seeds, keeping any that already exist."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--out", type=Path, required=True)
    parser.add_argument("--count", type=int, default=1200)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args(argv)
    cv2.setNumThreads(1)
    options.out.mkdir(parents=True, exist_ok=True)
    for number in range(options.seed, options.seed + options.count):
        path = options.out / f"{number}.npz"
        if not path.exists():
            save_canvas(draw_canvas(np.random.default_rng((7, number))), path)
    sys.stderr.write(f"{options.count} synthetic windows in {options.out}\n")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
