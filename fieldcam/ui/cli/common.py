"""Helpers shared by commands: opening the data folder, blocks, networks and the tag size."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from shutil import copyfile
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

from fieldcam._util.atomic import to_storage_error
from fieldcam._util.cores import count_usable_cores
from fieldcam.errors import ModelError
from fieldcam.storage.store.folder import find_data_path
from fieldcam.types import TAG_SIZE_MM, Matcher
from fieldcam.ui.cli.console import narrate, show_progress
from fieldcam.vision.model_registry import ModelFile, Models, find_models, verify_model
from fieldcam.vision.providers import check_providers

if TYPE_CHECKING:
    from fieldcam.storage.store.seasons import StoredSeason
    from fieldcam.storage.store.store import StoreReader
    from fieldcam.types import StereoPair
    from fieldcam.vision.segmentation import Segmenter
    from fieldcam.vision.stereo import StereoMatcher


def choose_season(store: StoreReader, wanted: str | None, visits: int = 0) -> StoredSeason:
    """Return the named block's season, or else the newest with at least `visits` visits.

    If no block has that many visits, the newest is used. An automatic choice among several blocks
    is reported on stderr.

    Raises:
        InputError: If no block or several blocks match.
    """
    chosen = store.choose_season(wanted, visits)
    if wanted is None:
        announce_default_block(chosen.block.label, len(chosen.catalog.blocks))
    return chosen


def announce_default_block(name: str, block_count: int) -> None:
    """Report on stderr which block was chosen automatically, if there are several."""
    if block_count > 1:
        narrate(f'Using "{name}", one of {block_count} blocks. Choose another with --block.')


def open_data(data: Path | None) -> StoreReader:
    """Open the `--data` folder read-only."""
    from fieldcam.storage.store.folder import resolve_data_path
    from fieldcam.storage.store.store import open_read_only

    return open_read_only(resolve_data_path(data))


def warn_about_gaps(season: StoredSeason) -> None:
    """Say on stderr what a block's data lacks, in the words of its forecast."""
    from fieldcam.report.growth_warnings import format_warnings
    from fieldcam.season.queries.forecast import check_records, load_clusters

    clusters = load_clusters(season, progress=lambda tags, n: show_progress(tags, n, "cluster"))
    for line in format_warnings(check_records(season, clusters)):
        narrate(line)


def check_analysis_variables() -> None:
    """Raise InputError if `FIELDCAM_THREADS` or `FIELDCAM_PROVIDERS` is invalid.

    A worker process would otherwise report that for each capture.
    """
    count_usable_cores()
    check_providers()


def load_verified_models(data: Path | None, named: Path | None = None) -> Models:
    """Return the neural network files to use, after verifying their hashes.

    They come from the folder `named` if it is given, and are otherwise those in use for the data
    folder `data`.

    Raises:
        ModelError: If a network is missing or corrupted.
        InputError: As `check_analysis_variables` does.
    """
    check_analysis_variables()
    models = find_models(find_data_path(data), named=named)
    for model in models.files:
        verify_model(model)
    return models


def check_network(model: ModelFile, source: Path) -> None:
    """Test-run the network file `source`, raising ModelError if it is not usable.

    A copy is run alone in a temporary folder, so a file that depends on neighboring files fails.
    """
    from fieldcam.vision.self_test import make_synthetic_pair, try_network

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
    """Return whether a network runs on a test stereo pair without a ModelError."""
    from fieldcam.vision.self_test import try_network

    try:
        try_network(model, pair)
    except ModelError:
        return False
    return True


def open_segmenter(models: Models) -> Segmenter:
    """Load the segmentation network."""
    from fieldcam.vision.provider_selection import load_pipeline
    from fieldcam.vision.segmentation import Segmenter

    segmenter = load_pipeline(models).stages.segmenter
    assert isinstance(segmenter, Segmenter)
    return segmenter


def open_raft(models: Models) -> StereoMatcher:
    """Load the RAFT-Stereo network."""
    from fieldcam.vision.provider_selection import load_pipeline

    return load_pipeline(models).stages.matchers[Matcher.RAFT]


def resolve_tag_size(given_mm: float | None, block: str | None, data: Path | None) -> float:
    """Return the tag size in mm from `--tag-size-mm`, the named block or the default."""
    if given_mm is not None:
        return given_mm
    if block is None:
        return float(TAG_SIZE_MM)
    with open_data(data) as store:
        return store.choose_season(block).tag_size_mm
