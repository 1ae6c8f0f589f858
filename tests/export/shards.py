"""Small training shards with drawn discs, which are much faster to make than renders."""

from pathlib import Path

import numpy as np

SIDE_PX = 128


def write_shard(folder: Path, seed: int) -> Path:
    """Write two bright discs on a dark background in the format of `render-windows`."""
    rng = np.random.default_rng(seed)
    y, x = np.mgrid[:SIDE_PX, :SIDE_PX]
    whole = np.stack([np.hypot(x - at, y - rng.uniform(40, 90)) < 18 for at in (38, 88)])
    labels = (whole[0] + 2 * whole[1]).astype(np.uint8)
    left = rng.integers(20, 60, (SIDE_PX, SIDE_PX, 3), np.uint8)
    left[labels > 0] += 120
    path = folder / f"{seed}.npz"
    np.savez(
        path, left=left, labels=labels, whole=np.packbits(whole, axis=-1),
        is_calyx=np.packbits(whole[0] & (x < 38), axis=-1),
        disparity=np.where(labels > 0, 230, 100).astype(np.float32),
    )  # fmt: skip
    return path
