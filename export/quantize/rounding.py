"""Rounds a layer's weights so that its outputs change least (GPTQ, Frantar et al. 2022).

Inputs of a layer are much alike, so the error of one weight can be made up for by those that
are not yet rounded. onnxruntime rounds kernels to the nearest step only.
"""

from collections.abc import Sequence

import numpy as np
import numpy.typing as npt
from numpy.lib.stride_tricks import sliding_window_view

from fieldcam.types import FloatMap

MAX_STEPS = 64
"""Seven bits, because without VNNI the sum of two products saturates at 16 bits."""
MAX_PATCHES = 1000
"""The maximum number of patches sampled from each input."""
DAMPING = 0.02
"""A fraction of the inputs' mean square, so that unobserved directions still have a cost."""


def compute_second_moments(inputs: FloatMap, kernel: Sequence[int]) -> FloatMap:
    """Return the (K, K) Gram matrix of the inputs that one output's K weights multiply.

    `inputs` is (N, C, H, W) for a convolution, or (N, K) with an empty `kernel` for a dense layer.
    """
    if kernel:
        patches = sliding_window_view(inputs, (1, 1, *kernel))
        count, _, height, width = patches.shape[:4]
        chosen = np.random.default_rng(0).permutation(count * height * width)[:MAX_PATCHES]
        image, row, column = np.unravel_index(chosen, (count, height, width))
        inputs = patches[image, :, row, column].reshape(len(chosen), -1)
    return inputs.T @ inputs


def round_gptq(steps: FloatMap, moments: FloatMap) -> npt.NDArray[np.int8]:
    """Round (outputs, K) weights, in quantization steps, using the (K, K) Gram matrix."""
    damping = DAMPING * float(np.diag(moments).mean()) or 1.0
    cholesky = np.linalg.cholesky(np.linalg.inv(moments + damping * np.eye(len(moments))))
    integers, errors = np.zeros((2, *steps.T.shape))
    for k, weights in enumerate(steps.T):
        compensated = weights - cholesky[k, :k] @ errors[:k]
        integers[k] = np.clip(np.rint(compensated), -MAX_STEPS, MAX_STEPS)
        errors[k] = (compensated - integers[k]) / cholesky[k, k]
    return np.asarray(integers.T, np.int8)
