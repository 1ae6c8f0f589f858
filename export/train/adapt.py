"""Adapt the detector to an orchard, from the clusters that the operator confirmed or corrected."""

import json
import shutil
import subprocess
import sys
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from platformdirs import user_cache_path

from export.common import format_comparison, split_fold
from export.convert.segmentation import BUNDLED_WEIGHTS, export_network
from export.data.segmentation.bank import Bank, Source
from export.data.segmentation.clusters import cut_cluster
from export.data.segmentation.windows import Window
from export.models.backbone import load_features
from export.train.detector import train_detector
from export.train.loop import choose_device, compute_fingerprint
from export.train.recipe import Schedule
from export.train.segmentation import load_start
from export.train.segmentation_metrics import score_segmenter, score_windows
from fieldcam._util.atomic import write_durably
from fieldcam._util.subprocesses import PYTHON
from fieldcam._util.text import format_count
from fieldcam.errors import FieldcamError, InputError, StorageError
from fieldcam.season.queries.export import list_accepted_captures, load_reviewed_capture
from fieldcam.season.queries.images import load_rectified_pair
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import open_read_only
from fieldcam.vision.model_registry import (
    NetworkRole,
    Origin,
    SegmentationModel,
    add_model,
    find_models,
    models_folder,
    set_custom_entry,
    verify_model,
)
from fieldcam.vision.segmentation import Segmenter

FOLDS = 4
"""One cluster in this many is held out, with all its photos."""
MIN_CLUSTERS = 12
MIN_GAIN = 2
"""The new network must avoid this many errors, because one fewer may be chance."""
PREVIOUS_NAME = "before-adapt.json"
"""The file that holds the replaced network's manifest entry, or null for the bundled network."""
PENDING_NAME = "reprocess-pending"
"""A file that exists from a change of the network until the stored photos are analyzed with it."""


def load_clusters(data: Path) -> dict[str, list[Window]]:
    """Return the usable accepted photos of each cluster, reporting unreadable ones on stderr."""
    clusters = defaultdict(list)
    with open_read_only(data) as store:
        seasons = list(store.iter_seasons())
    for season in seasons:
        for capture in list_accepted_captures(season):
            try:
                photo = _load_photo(season, capture)
            except FieldcamError as error:
                sys.stderr.write(f"Skipped {capture.name}: {error.message}\n")
                continue
            if photo is None:
                sys.stderr.write(
                    f"Skipped {capture.name}: not all of its cluster's fruitlets are outlined.\n"
                )
            else:
                # The key decides what is held out, so it can't contain the block's random ID.
                first_year = min(season.visits).year
                clusters[f"{season.block.name} {first_year} {capture.tag_id}"].append(photo)
    return clusters


def _load_photo(season: StoredSeason, capture: Capture) -> Window | None:
    """Return a capture's cluster as the operator left it, or None if its labels are incomplete."""
    reviewed = load_reviewed_capture(season, capture)
    view = season.load_view(capture)
    result = reviewed.result
    ranges_mm = [each.range_mm for each in result.target if each.range_mm is not None]
    # A fruitlet that this view missed has no box, and would be learned as background.
    if not ranges_mm or not result.models or reviewed.without_mask:
        return None
    # The operator has looked at every detection that is struck out, so it is known background.
    struck_out = [each.box_px for each in view.result.fruitlets if each.id in view.struck_out]
    corners_px = [*(result.tag.corners_px if result.tag else ()), *np.reshape(struck_out, (-1, 2))]
    others = [each.box_px for each in result.fruitlets if not each.in_target]
    return cut_cluster(
        load_rectified_pair(season, capture, result.calibration).left,
        np.array([each.box_px for each in result.target]),
        np.reshape(corners_px, (-1, 2)),
        result.calibration.px_per_mm(float(np.median(ranges_mm))),
        unknown_px=np.reshape(others, (-1, 4)),
    )


def adapt(data: Path, start: Path | None, schedule: Schedule) -> None:
    """Train and test a detector on a data folder's photos, and install it if it is better.

    Raises:
        InputError: If the folder has too few clusters with accepted photos, or if it has a custom
            network but `start` does not name its weights.
    """
    current = find_models(data).segmentation
    verify_model(current)
    is_custom = current.origin is Origin.USER and not current.metadata.get("has_bundled_masks")
    if is_custom and start is None:
        raise InputError(
            f"{data} uses a network of your own, whose mask branch would be replaced.",
            "Pass its weights, the model.safetensors of train-segmentation, with --start.",
        )
    clusters = load_clusters(data)
    if len(clusters) < MIN_CLUSTERS:
        raise InputError(
            f"{data} has fully outlined photos of {format_count(len(clusters), 'cluster')}, but"
            f" adapting needs {MIN_CLUSTERS}.",
            "Photograph more clusters, add the missed fruitlets, and strike out the false ones.",
        )
    train, held_out = (
        [photo for name in names for photo in clusters[name]]
        for names in split_fold(list(clusters), str, FOLDS, 1)
    )
    sys.stderr.write(
        f"Training on {format_count(len(train), 'photo')}, with {len(held_out)} held out.\n"
    )
    model, metadata = load_start(start or BUNDLED_WEIGHTS)
    metadata["has_bundled_masks"] = start is None
    bank = Bank.load([Source(train)], choose_device())
    work = user_cache_path("fieldcam") / "adapt" / compute_fingerprint([bank.checksum])
    train_detector(model.detector, load_features(), bank, schedule, work)
    before = score_segmenter(Segmenter.from_model(current), held_out)
    after = score_windows(model, metadata, held_out)
    sys.stdout.write(format_comparison("photos", before.by_label, after.by_label))
    sys.stdout.write(f"Missed and false fruitlets: {before.errors} before, {after.errors} after.\n")
    if after.errors <= before.errors - MIN_GAIN:
        _install(data, current, export_network(model, metadata, work))
    else:
        sys.stdout.write("The new network is not clearly better, so nothing was changed.\n")
    shutil.rmtree(work)


def _install(data: Path, current: SegmentationModel, network: Path) -> None:
    folder = models_folder(data)
    previous = dict(current.metadata) if current.origin is Origin.USER else None
    write_durably(folder / PREVIOUS_NAME, json.dumps(previous).encode())
    write_durably(folder / PENDING_NAME, b"")
    add_model(NetworkRole.SEGMENTATION, network, data)
    sys.stdout.write("Installed the new network. To remove it, run this command with --undo.\n")


def undo(data: Path) -> None:
    """Return to the network that was in use before the last adaptation.

    Raises:
        InputError: If there is no adaptation to undo.
    """
    folder = models_folder(data)
    try:
        previous = json.loads((folder / PREVIOUS_NAME).read_bytes())
    except (OSError, ValueError) as error:
        raise InputError(
            f"{data} has no adaptation to undo.", "`fieldcam models list` shows the network in use."
        ) from error
    write_durably(folder / PENDING_NAME, b"")
    set_custom_entry(data, NetworkRole.SEGMENTATION, previous)
    (folder / PREVIOUS_NAME).unlink()
    sys.stdout.write("The previous network is in use again.\n")


def update_network(data: Path, start: Path | None, schedule: Schedule, *, is_undo: bool) -> None:
    """Adapt the network or undo that, and analyze the stored photos again if it changed.

    Raises:
        StorageError: If the analysis did not finish. The next call continues it.
    """
    pending = models_folder(data) / PENDING_NAME
    if is_undo and (not pending.exists() or (pending.parent / PREVIOUS_NAME).exists()):
        undo(data)
    elif not pending.exists():
        adapt(data, start, schedule)
    if pending.exists():
        if run_fieldcam(["--data", str(data), "reprocess", "--use"]):
            raise StorageError(
                "The stored photos are not yet analyzed with the network in use.",
                "Run the same command again before you compare visits.",
            )
        pending.unlink()


def run_fieldcam(arguments: Sequence[str]) -> int:
    """Run a `fieldcam` command in its own process, and return its exit status."""
    sys.stdout.flush()
    return subprocess.run([*PYTHON, "-m", "fieldcam", *arguments], check=False).returncode
