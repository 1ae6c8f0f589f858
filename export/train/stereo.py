"""Train RAFT-Stereo on rendered pairs, as the bundled network was."""

from pathlib import Path

from export.data.segmentation.yolo import find_label_files, try_read_image
from export.data.shards import check_shards
from export.models.raft import BUNDLED, RaftStereo
from export.train.stereo_state import load_network
from export.train.stereo_trainer import RenderedPairSource, StereoConfig, StereoTrainer
from fieldcam.errors import InputError


def train_network(
    config: StereoConfig, data: Path, drawn_share: float, photographs: Path | None, workers: int
) -> None:
    """Start or resume training on the shards in `data`, and write `stereo.safetensors`."""
    network = load_network(config.start)[0] if config.start else RaftStereo(BUNDLED)
    check_shards(data)
    pairs = RenderedPairSource(
        data,
        config.seed,
        config.iterations,
        drawn_share,
        _find_photos(photographs) if photographs else (),
        workers,
    )
    StereoTrainer(config, pairs, network).train_until_stopped()


def _find_photos(folder: Path) -> tuple[Path, ...]:
    found = tuple(path for path in find_label_files(folder) if try_read_image(path) is not None)
    if not found:
        raise InputError(
            f"No readable photos were found in {folder}.", "Photos must be in `images` folders."
        )
    return found
