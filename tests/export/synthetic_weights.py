"""Deterministic weights for untrained networks, and a test image."""

from collections.abc import Mapping

import numpy as np
import numpy.typing as npt

Shape = tuple[int, ...]


def made_weights(
    shapes: Mapping[str, Shape], loudness: Mapping[str, float] | None = None
) -> dict[str, npt.NDArray[np.float32]]:
    """Return arrays by name; `loudness` maps name suffixes to scale factors."""
    random = np.random.RandomState(5)
    made = {name: _values(random, name, shape) for name, shape in sorted(shapes.items())}
    for ending, factor in (loudness or {}).items():
        made |= {name: factor * made[name] for name in made if name.endswith(ending)}
    return made


def _values(random: np.random.RandomState, name: str, shape: Shape) -> npt.NDArray[np.float32]:
    drawn = np.asarray(random.standard_normal(shape), np.float32)
    if name.endswith("running_var"):
        return np.asarray(1 + 0.2 * np.abs(drawn), np.float32)
    if len(shape) > 1:
        return np.asarray(drawn * np.sqrt(2 / np.prod(shape[1:])), np.float32)
    return np.asarray(0.1 * drawn + name.endswith("weight"), np.float32)


def make_test_image(height: int, width: int) -> npt.NDArray[np.float32]:
    """Return a (3, height, width) RGB image, 0 to 255, of 8 px squares in random colors."""
    coarse = np.random.RandomState(6).randint(0, 256, (3, height // 8, width // 8))
    return np.kron(coarse, np.ones((1, 8, 8))).astype(np.float32)
