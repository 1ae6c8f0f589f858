"""A camera sensor model: lens, exposure, noise, Bayer filter and tone curve."""

from dataclasses import dataclass, replace

import cv2
import numpy as np

from export.simulator.meshes import F32
from fieldcam.types import ImageU8, PixelFormat
from fieldcam.types.images import to_bayer


@dataclass(frozen=True, slots=True)
class Sensor:
    """The sensor parameters of one exposure."""

    exposure: float
    gamma: float
    white_balance: tuple[float, float, float]
    lens_blur_px: float
    """Gaussian sigma of the lens in focus."""
    defocus_px: float
    """The extra sigma for each 10% that a point is away from the focus distance."""
    focus_mm: float
    shake_px: float
    shake_rad: float
    shot_noise: float
    read_noise: float
    bayer: bool
    vignetting: float
    dirt: float
    seed: int
    sharpening: float = 0.0
    """The strength of the in-camera unsharp mask, which cheap USB cameras apply."""
    jpeg_quality: int | None = None
    """The quality at which the camera compresses its images, or None if it does not."""

    @classmethod
    def draw(cls, rng: np.random.Generator) -> Sensor:
        """Randomly choose the sensor and lens parameters of an ordinary flash exposure."""
        tint = np.exp(rng.normal(0, 0.08, 3))
        return cls(
            exposure=float(rng.lognormal(0.3, 0.22)),
            gamma=float(rng.uniform(1.0, 1.7)),  # machine vision cameras are nearly linear
            white_balance=(float(tint[0]), float(tint[1]), float(tint[2])),
            lens_blur_px=float(rng.uniform(0.5, 1.15)),
            defocus_px=float(rng.uniform(0.1, 0.5)),
            focus_mm=float(rng.uniform(400, 480)),
            shake_px=float(rng.choice([0.0, rng.uniform(0, 1.5)], p=[0.7, 0.3])),
            shake_rad=float(rng.uniform(0, np.pi)),
            shot_noise=float(rng.uniform(0.001, 0.008)),
            read_noise=float(rng.uniform(0.001, 0.004)),
            bayer=bool(rng.random() < 0.7),
            vignetting=float(rng.uniform(0, 0.35)),
            dirt=float(rng.choice([0.0, rng.uniform(0, 0.25)], p=[0.7, 0.3])),
            seed=int(rng.integers(1, 2**31)),
        )

    def for_second_camera(self) -> Sensor:
        """Return the second camera's sensor, with similar exposure and different noise."""
        rng = np.random.default_rng([self.seed, 1])
        return replace(
            self,
            exposure=self.exposure * float(np.exp(rng.normal(0, 0.05))),
            vignetting=self.vignetting * float(rng.uniform(0.7, 1.3)),
            lens_blur_px=self.lens_blur_px * float(rng.uniform(0.9, 1.15)),
            dirt=self.dirt * float(rng.uniform(0, 1.5)),
            seed=self.seed + 1,
        )

    def subsample(self, step: int) -> Sensor:
        """Return the sensor for an image of every `step`th pixel, which hides its finer effects."""
        return replace(
            self,
            lens_blur_px=self.lens_blur_px / step,
            defocus_px=self.defocus_px / step,
            shake_px=self.shake_px / step,
            bayer=False,
            sharpening=0.0,
            jpeg_quality=None,
            dirt=0,
        )

    def expose(self, radiance: F32, depth_mm: F32, center_px: tuple[float, float]) -> ImageU8:
        """Convert rendered radiance to an 8-bit (h, w, 3) image with lens and sensor effects.

        `center_px` is the full image's center in the coordinates of the rendered window.
        """
        rng = np.random.default_rng(self.seed)
        light = self._through_lens(radiance, depth_mm)
        light *= (self.exposure * self._falloff((light.shape[0], light.shape[1]), center_px))[
            ..., None
        ]
        if self.dirt > 0:
            light *= _smudges(rng, (light.shape[0], light.shape[1]), self.dirt)[..., None]
        light *= np.asarray(self.white_balance, np.float32)
        noise = rng.standard_normal(light.shape, dtype=np.float32)
        light += noise * np.sqrt(self.shot_noise * 0.05 * np.clip(light, 0, 1) + self.read_noise**2)
        image = np.clip(light, 0, 1) ** (1 / self.gamma) * 255
        quantized = np.round(image).astype(np.uint8)
        if self.bayer:
            raw = to_bayer(quantized, PixelFormat.BAYER_RG8)
            quantized = np.asarray(cv2.cvtColor(raw, cv2.COLOR_BayerRGGB2RGB), np.uint8)
        return self._process(quantized)

    def _process(self, image: ImageU8) -> ImageU8:
        """Apply the camera's sharpening and JPEG compression, if it has any."""
        if self.sharpening:
            soft = cv2.GaussianBlur(image, (0, 0), 1.2)
            sharp = cv2.addWeighted(image, 1 + self.sharpening, soft, -self.sharpening, 0)
            image = np.asarray(sharp, np.uint8)
        if self.jpeg_quality is not None:
            options = [cv2.IMWRITE_JPEG_QUALITY, self.jpeg_quality]
            _, data = cv2.imencode(".jpg", np.ascontiguousarray(image[..., ::-1]), options)
            image = np.asarray(cv2.imdecode(data, cv2.IMREAD_COLOR_RGB), np.uint8)
        return image

    def _through_lens(self, radiance: F32, depth_mm: F32) -> F32:
        """Blur the radiance as the lens would, more strongly away from the focus distance."""
        sharp = cv2.GaussianBlur(radiance, (0, 0), self.lens_blur_px)
        finite = np.where(np.isfinite(depth_mm), depth_mm, 5000.0)
        away = np.abs(self.focus_mm / finite - 1) * 10 * self.defocus_px
        soft = cv2.GaussianBlur(radiance, (0, 0), self.lens_blur_px + 1.8)
        blurred = cv2.GaussianBlur(np.clip(away / 1.8, 0, 1).astype(np.float32), (0, 0), 2.0)
        weight = np.asarray(blurred, np.float32)[..., None]
        mixed = sharp * (1 - weight) + soft * weight
        if self.shake_px > 0.3:
            mixed = cv2.filter2D(mixed, -1, _motion_kernel(self.shake_px, self.shake_rad))
        return np.ascontiguousarray(mixed, dtype=np.float32)

    def _falloff(self, shape: tuple[int, int], center_px: tuple[float, float]) -> F32:
        """Return the (h, w) vignetting factor, which darkens pixels far from the center."""
        rows, columns = np.ogrid[: shape[0], : shape[1]]
        squared = ((columns - center_px[0]) ** 2 + (rows - center_px[1]) ** 2) / 900.0**2
        return np.asarray(1 - self.vignetting * np.clip(squared, 0, 1.5), np.float32)


def _motion_kernel(length_px: float, angle_rad: float) -> F32:
    half = int(np.ceil(length_px)) + 1
    rows, columns = np.mgrid[-half : half + 1, -half : half + 1]
    along = columns * np.cos(angle_rad) + rows * np.sin(angle_rad)
    across = -columns * np.sin(angle_rad) + rows * np.cos(angle_rad)
    kernel = np.exp(-((across / 0.5) ** 2)) * (np.abs(along) <= max(length_px, 1) / 2 + 0.5)
    return np.asarray(kernel / kernel.sum(), np.float32)


def _smudges(rng: np.random.Generator, shape: tuple[int, int], strength: float) -> F32:
    """Return soft attenuation spots that model dirt on the lens window."""
    coarse = rng.normal(0, 1, (7, 9)).astype(np.float32)
    spots = cv2.resize(coarse, (shape[1], shape[0]), interpolation=cv2.INTER_CUBIC)
    return np.asarray(1 - strength * np.clip(spots - 0.6, 0, 1), np.float32)
