"""Training shards that are drawn instead of rendered, which is much faster."""

from pathlib import Path

import numpy as np

from export.data.segmentation.clusters import draw_window


def write_shard(folder: Path, seed: int) -> None:
    """Write one synthetic cluster in the format of `render-windows`."""
    window = draw_window(np.random.default_rng(seed))
    whole = np.packbits(window.whole, axis=-1)
    np.savez(folder / f"{seed}.npz", left=window.image, labels=window.labels, whole=whole)
