"""Opens what the commands run, once the files' hashes were checked."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from shutil import copyfile
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

from fieldcam.disk.durable import to_storage_error
from fieldcam.errors import ModelError
from fieldcam.models import ModelFile, Models, find_models, verify_model
from fieldcam.store.folder import find_data_path

if TYPE_CHECKING:
    from fieldcam.values import StereoPair
    from fieldcam.vision.segmentation import Segmenter
    from fieldcam.vision.stereo.matching import StereoMatcher


def load_verified_models(data: Path | None, named: Path | None = None) -> Models:
    """Return the networks in use or in the `named` folder, after verifying their hashes."""
    models = find_models(find_data_path(data), named=named)
    for model in models.files:
        verify_model(model)
    return models


def check_network(model: ModelFile, source: Path) -> None:
    """Raise ModelError unless a file is a usable network without any neighboring files."""
    from fieldcam.vision.self_test import make_synthetic_pair
    from fieldcam.vision.trial import try_network

    with TemporaryDirectory() as folder:
        copy = Path(folder) / source.name
        try:
            copyfile(source, copy)
        except OSError as error:
            raise to_storage_error(copy, error) from error
        pair = make_synthetic_pair()
        try:
            try_network(replace(model, path=copy), pair)
        except ModelError as error:
            if _is_usable(replace(model, path=source), pair):
                raise ModelError(
                    f"{source.name} stores its weights in separate files.",
                    "Export it as a single file.",
                ) from error
            raise


def _is_usable(model: ModelFile, pair: StereoPair) -> bool:
    from fieldcam.vision.trial import try_network

    try:
        try_network(model, pair)
    except ModelError:
        return False
    return True


def open_segmenter(models: Models) -> Segmenter:
    """Load the segmentation network."""
    from fieldcam.vision.segmentation import Segmenter

    return Segmenter.from_model(models.segmentation)


def open_raft(models: Models) -> StereoMatcher:
    """Load the RAFT-Stereo network."""
    from fieldcam.vision.stereo.raft import RaftMatcher

    return RaftMatcher.from_model(models.stereo)
