"""Photometric augmentation of training crops, which leaves their geometry unchanged."""

import cv2
import numpy as np
import numpy.typing as npt

from export.data.segmentation.crops import Sample
from export.data.segmentation.orchard_effects import add_haze, add_pen_marks, add_sky
from fieldcam.types import ImageU8

FloatMask = npt.NDArray[np.float32]
AUGMENTATION_VERSION = 2
"""Increase this with any change of the augmentation, so that cached crops are not reused."""


def _chance(rng: np.random.Generator, fraction: float) -> bool:
    return bool(rng.random() < fraction)


def tint_fruit(image: ImageU8, fruit: FloatMask, rng: np.random.Generator) -> ImageU8:
    """Jitter the hue, saturation and brightness inside the (H, W) soft mask `fruit`."""
    hsv = cv2.cvtColor(image, cv2.COLOR_RGB2HSV).astype(np.int16)
    hsv[..., 0] = (hsv[..., 0] + int(rng.normal(0, 9))) % 180
    hsv[..., 1] = np.clip(hsv[..., 1] * rng.uniform(0.45, 1.6) + rng.normal(0, 10), 0, 255)
    hsv[..., 2] = np.clip(hsv[..., 2] * rng.uniform(0.75, 1.3), 0, 255)
    tinted = cv2.cvtColor(hsv.astype(np.uint8), cv2.COLOR_HSV2RGB)
    fraction = fruit[..., None]
    return (image * (1 - fraction) + tinted * fraction).astype(np.uint8)


def _sample_tone_table(rng: np.random.Generator) -> ImageU8:
    """Sample a (256, 3) lookup table with random color cast, gamma, gain and contrast.

    Wider ranges turn many crops white or black. Their fruit keeps its label, which teaches the
    network to be unsure of fruit that is plain to see.
    """
    levels = np.linspace(0, 1, 256, dtype=np.float32)[:, None]
    cast = np.exp(rng.normal(0, 0.08, 3))
    gamma = np.exp(rng.normal(0, 0.2)) * np.exp(rng.normal(0, 0.03, 3))
    gain = np.exp(rng.normal(-0.03, 0.15))
    contrast = np.exp(rng.normal(0, 0.13))
    lift = rng.normal(0, 0.025)
    curve = (levels**gamma * cast * gain - 0.4) * contrast + 0.4 + lift
    return np.asarray(np.clip(curve * 255.0, 0, 255), dtype=np.uint8)


def _adjust_tone(image: ImageU8, rng: np.random.Generator) -> ImageU8:
    table = _sample_tone_table(rng)
    channels = [cv2.LUT(np.ascontiguousarray(image[..., c]), table[:, c]) for c in range(3)]
    toned = np.stack(channels, axis=-1)
    if _chance(rng, 0.07):
        gray = cv2.cvtColor(toned, cv2.COLOR_RGB2GRAY)[..., None].astype(np.float32)
        toned = (toned + (gray - toned) * rng.uniform(0.3, 1.0)).astype(np.uint8)
    return np.asarray(toned, dtype=np.uint8)


def _add_dappled_light(image: ImageU8, rng: np.random.Generator) -> ImageU8:
    """Add smooth light and dark patches, like sunlight through leaves."""
    cells = int(rng.integers(2, 8))
    field = np.exp(rng.normal(0, rng.uniform(0.1, 0.35), (cells, cells))).astype(np.float32)
    size = (image.shape[1], image.shape[0])
    light = cv2.resize(field, size, interpolation=cv2.INTER_CUBIC)
    return np.asarray(np.clip(image * light[..., None], 0, 255), dtype=np.uint8)


def _add_hard_shadow(image: ImageU8, rng: np.random.Generator) -> ImageU8:
    height, width = image.shape[:2]
    corners = rng.uniform(-0.2, 1.2, (int(rng.integers(3, 6)), 2)) * (width, height)
    shade = np.zeros((height, width), np.uint8)
    cv2.fillPoly(shade, [corners.astype(np.int32)], 255)
    soft = cv2.GaussianBlur(shade, (0, 0), float(rng.uniform(0.8, 4.0))).astype(np.float32) / 255
    light = 1.0 - soft * rng.uniform(0.2, 0.65)
    return (image * light[..., None]).astype(np.uint8)


def _sample_motion_kernel(rng: np.random.Generator) -> npt.NDArray[np.float32]:
    # an even length would shift the image relative to its masks
    length = int(rng.choice([3, 5, 7]))
    kernel = np.zeros((length, length), np.float32)
    angle = rng.uniform(0, np.pi)
    center = (length - 1) / 2
    for step in np.linspace(-center, center, 4 * length):
        row, column = center + step * np.sin(angle), center + step * np.cos(angle)
        kernel[round(row), round(column)] = 1.0
    return np.asarray(kernel / kernel.sum(), dtype=np.float32)


def _soften(image: ImageU8, rng: np.random.Generator) -> ImageU8:
    if _chance(rng, 0.3):
        blurred = cv2.filter2D(image, -1, _sample_motion_kernel(rng))
    else:
        blurred = cv2.GaussianBlur(image, (0, 0), float(rng.uniform(0.4, 1.5)))
    return np.asarray(blurred, dtype=np.uint8)


def _sharpen(image: ImageU8, rng: np.random.Generator) -> ImageU8:
    soft = cv2.GaussianBlur(image, (0, 0), 1.0)
    amount = float(rng.uniform(0.3, 1.6))
    sharper = cv2.addWeighted(image, 1 + amount, soft, -amount, 0)
    return np.asarray(sharper, dtype=np.uint8)


def _add_noise(image: ImageU8, rng: np.random.Generator) -> ImageU8:
    height, width = image.shape[:2]
    grain = rng.standard_normal((height, width, 3), dtype=np.float32)
    if _chance(rng, 0.3):
        grain = cv2.GaussianBlur(grain, (0, 0), 0.7) * 1.8
    level = float(np.exp(rng.normal(1.0, 0.6)))
    return np.clip(image + grain * level, 0, 255).astype(np.uint8)


def _compress_jpeg(image: ImageU8, rng: np.random.Generator) -> ImageU8:
    quality = int(rng.integers(35, 96))
    done, data = cv2.imencode(".jpg", image, [cv2.IMWRITE_JPEG_QUALITY, quality])
    if not done:
        raise ValueError("the crop could not be encoded as JPEG")
    return np.asarray(cv2.imdecode(data, cv2.IMREAD_COLOR), dtype=np.uint8)


def augment_crop(sample: Sample, rng: np.random.Generator) -> ImageU8:
    """Return a crop's image with random pen marks, sky, lighting and camera effects."""
    image = add_pen_marks(sample, rng) if _chance(rng, 0.35) else sample.image
    if _chance(rng, 0.08):
        image = add_sky(image, sample.boxes, rng)
    if _chance(rng, 0.12):
        image = add_haze(image, rng)
    fruit = np.divide(sample.masks[:, 0].max(axis=0, initial=0), 255, dtype=np.float32)
    return jitter(image, fruit, rng)


def jitter(image: ImageU8, fruit: FloatMask, rng: np.random.Generator) -> ImageU8:
    """Apply random lighting and camera effects to a crop."""
    for fraction, change in (
        (0.2, lambda i, r: tint_fruit(i, fruit, r)),
        (0.25, _add_dappled_light),
        (0.2, _add_hard_shadow),
        (0.85, _adjust_tone),
        (0.3, _soften),
        (0.35, _add_noise),
        (0.25, _sharpen),
        (0.3, _compress_jpeg),
    ):
        if _chance(rng, fraction):
            image = change(image, rng)
    return image
