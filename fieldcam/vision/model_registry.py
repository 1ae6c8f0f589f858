"""Locating, verifying and adding the segmentation and stereo networks.

The bundled networks are inside the package. `fieldcam models add` copies custom networks to
DATA/models, where they take precedence.
"""

import json
import math
import os
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from enum import StrEnum
from hashlib import file_digest
from pathlib import Path
from typing import Annotated, Any

import msgspec

from fieldcam._util.atomic import write_durably
from fieldcam._util.cpu import FAST_INT8_CPU_CLASSES, detect_cpu_class
from fieldcam._util.paths import find_bundled_folder, is_present
from fieldcam.errors import InputError, ModelError
from fieldcam.tracking.membership import MEMBERS_PATH
from fieldcam.types.results import Uncertainty

MANIFEST_NAME = "manifest.json"
MANIFEST_SCHEMA = 1
BUNDLED_FOLDER = find_bundled_folder("models_onnx")
BACKBONE_PATH = BUNDLED_FOLDER / "backbone.onnx"
"""The frozen backbone that the bundled segmentation network and its adapted versions share."""
SPURS_PATH = BUNDLED_FOLDER / "spurs.onnx"
"""The network that points from a fruit to its spur, whichever network detected the fruit."""
PRECISION_VARIABLE = "FIELDCAM_PRECISION"
BUNDLED_NETWORKS_NOTICE = (
    "The bundled networks have not yet been checked against calipers on real fruitlets."
)
CUSTOM_NETWORKS_NOTICE = "Sizes are measured with custom networks."
# msgspec checks these limits when it reads a manifest. They also exclude NaN and infinity.
Finite = Annotated[float, msgspec.Meta(ge=-sys.float_info.max, le=sys.float_info.max)]
Positive = Annotated[float, msgspec.Meta(gt=0, le=sys.float_info.max)]


class NetworkRole(StrEnum):
    """The task that a network performs."""

    SEGMENTATION = "segmentation"
    STEREO = "stereo"


class Precision(StrEnum):
    """The numeric precision of the bundled networks."""

    FLOAT32 = "float32"
    INT8 = "int8"

    @property
    def folder(self) -> Path:
        """The folder of the bundled networks with this precision."""
        return BUNDLED_FOLDER if self is Precision.FLOAT32 else BUNDLED_FOLDER / self


class Origin(StrEnum):
    """Whether a network is bundled or custom."""

    SHIPPED = "shipped"
    USER = "user"


@dataclass(frozen=True, slots=True)
class ModelFile:
    """One network's entry in a manifest."""

    role: NetworkRole
    path: Path
    sha256: str
    """The file's SHA-256 in lowercase hexadecimal."""
    origin: Origin
    metadata: Mapping[str, Any]
    """The whole manifest entry, including the attribution of the training data."""


@dataclass(frozen=True, slots=True)
class SegmentationModel(ModelFile):
    """A Mask R-CNN graph."""

    score_threshold: Annotated[float, msgspec.Meta(gt=0, lt=1)]
    """Detections with a lower score are faint, and join no cluster."""
    scale: Positive = 1.0
    """Input pixels per image pixel."""
    edge_bias_px: Finite = 0.0
    """The mean distance by which the masks' outlines lie outside the true edge."""
    max_width_sd: Positive = math.inf
    """The largest predicted relative width error of a detection that may join a cluster."""
    uncertainty: Uncertainty = field(default_factory=Uncertainty)
    backbone_sha256: str | None = None
    """The hash of the backbone whose features the graph takes, or None if it includes its own.

    Only such a graph can outline boxes that it is given, which measuring from a point needs.
    """
    max_faint_width_sd: Annotated[float, msgspec.Meta(ge=0, lt=1)] = 0.0
    """The largest predicted relative width error of a faint detection that is sized."""


@dataclass(frozen=True, slots=True)
class StereoModel(ModelFile):
    """A RAFT-Stereo graph for one crop of the pair."""

    search_px: Positive
    """The residual disparity must lie within plus or minus this, in input pixels."""
    multiple: Annotated[int, msgspec.Meta(gt=0)]
    """Height and width of the input must be multiples of this."""
    scale: Positive
    """Input pixels per image pixel that the network was trained for."""
    offset_px: Annotated[int, msgspec.Meta(ge=0)] = 0
    """The offset added to all disparities, because the network was not trained on negative ones."""


@dataclass(frozen=True, slots=True)
class Models:
    """The networks of one installation."""

    segmentation: SegmentationModel
    stereo: StereoModel

    @property
    def files(self) -> tuple[SegmentationModel, StereoModel]:
        """Both model files."""
        return self.segmentation, self.stereo

    @property
    def hashes(self) -> dict[str, str]:
        """The SHA-256 of each network by role, as stored in results."""
        return {str(model.role): model.sha256 for model in self.files}

    @property
    def notice(self) -> str:
        """The notice about these networks that screens and reports show."""
        shipped = any(model.origin is Origin.SHIPPED for model in self.files)
        return BUNDLED_NETWORKS_NOTICE if shipped else CUSTOM_NETWORKS_NOTICE


def models_folder(data: Path) -> Path:
    """Return the folder of custom networks."""
    return data / "models"


def select_precision() -> Precision:
    """Return the precision set in the environment, or else the fastest one on this CPU."""
    if (named := os.environ.get(PRECISION_VARIABLE, "")) in tuple(Precision):
        return Precision(named)
    return Precision.INT8 if detect_cpu_class() in FAST_INT8_CPU_CLASSES else Precision.FLOAT32


def find_models(
    data: Path | None = None, shipped: Path | None = None, named: Path | None = None
) -> Models:
    """Find the networks, preferring the `named` folder, then custom, then bundled ones."""
    entries = {} if named is None else _load_model_folder(named)
    if data is not None and is_present(models_folder(data) / MANIFEST_NAME):
        entries = _load_entries(models_folder(data), Origin.USER) | entries
    if len(entries) < len(NetworkRole):
        entries = _load_entries(shipped or select_precision().folder, Origin.SHIPPED) | entries
    for role in NetworkRole:
        if role not in entries:
            raise ModelError(
                f"No {role} network is installed.",
                "Reinstall fieldcam, or run `fieldcam models add`.",
            )
    return Models(
        _parse_settings(entries[NetworkRole.SEGMENTATION], SegmentationModel),
        _parse_settings(entries[NetworkRole.STEREO], StereoModel),
    )


def verify_model(model: ModelFile) -> None:
    """Raise ModelError unless the file's SHA-256 matches its manifest."""
    if hash_file(model.path) != model.sha256:
        raise ModelError(
            f"The SHA-256 of {model.path} does not match the {model.role} network in its manifest.",
            "Reinstall fieldcam, or add the file again with `fieldcam models add`.",
        )
    expected = model.backbone_sha256 if isinstance(model, SegmentationModel) else None
    if expected is not None and hash_file(BACKBONE_PATH) != expected.lower():
        raise ModelError(
            f"{BACKBONE_PATH} is not the backbone that {model.path.name} was trained with.",
            "Reinstall fieldcam. If this is a custom network, train it again.",
        )
    if model.role is NetworkRole.SEGMENTATION:  # These two networks complete every detector.
        manifest = _read_manifest(BUNDLED_FOLDER)
        for path in SPURS_PATH, MEMBERS_PATH:
            if hash_file(path) != manifest.get(path.stem, {}).get("sha256"):
                raise ModelError(f"{path} does not match its manifest.", "Reinstall fieldcam.")


def add_model(role: NetworkRole, source: Path, data: Path) -> SegmentationModel | StereoModel:
    """Copy a custom network to DATA/models, where it overrides the bundled one.

    Its parameters (score_threshold, or search_px, multiple and scale) are read from the sidecar
    `<source>.json` that the export tools write.
    """
    added = describe_model(role, source, data)
    content = _read(source)
    write_durably(added.path, content)
    set_custom_entry(data, role, added.metadata)
    return added


def set_custom_entry(data: Path, role: NetworkRole, entry: Mapping[str, Any] | None) -> None:
    """Select a file in DATA/models by its manifest entry, or for None the bundled network."""
    folder = models_folder(data)
    manifest = _read_manifest(folder) if is_present(folder / MANIFEST_NAME) else {}
    manifest.pop(role, None)
    manifest |= {"schema": MANIFEST_SCHEMA} | ({} if entry is None else {str(role): dict(entry)})
    write_durably(folder / MANIFEST_NAME, json.dumps(manifest, indent=2).encode() + b"\n")


def describe_model(role: NetworkRole, source: Path, data: Path) -> SegmentationModel | StereoModel:
    """Return the entry that `add_model` would create, without writing anything."""
    if not _read(source):
        raise InputError(f"{source} is empty.", "Specify an ONNX file.")
    digest = hash_file(source)
    target = models_folder(data) / f"{role}-{digest[:12]}.onnx"
    metadata = _read_sidecar(source)
    metadata |= {"file": target.name, "sha256": digest, "added_from": source.name}
    model = ModelFile(role, target, digest, Origin.USER, dict(metadata))
    if role is NetworkRole.SEGMENTATION:
        return _parse_settings(model, SegmentationModel)
    return _parse_settings(model, StereoModel)


def get_sidecar_path(source: Path) -> Path:
    """Return the path of the JSON sidecar that holds a network's parameters."""
    return source.with_name(f"{source.name}.json")


def _read_sidecar(source: Path) -> dict[str, Any]:
    """Read the JSON parameters next to a network file.

    Raise InputError if the file is missing, unreadable or not a JSON object.
    """
    path = get_sidecar_path(source)
    if not path.exists():
        raise InputError(
            f"{path.name} is missing, and the sizes depend on the settings in it.",
            "The export tools write it with the network. Copy it into the same folder.",
        )
    try:
        metadata = json.loads(path.read_bytes())
    except (OSError, ValueError, RecursionError) as error:
        raise InputError(f"Cannot read {path} as JSON: {error}.") from error
    if not isinstance(metadata, dict):
        raise InputError(f"{path} must contain one JSON object.")
    return metadata


def _load_model_folder(folder: Path) -> dict[NetworkRole, ModelFile]:
    """Return a folder's networks by role, raising InputError if it lists none."""
    shipped = folder in [precision.folder for precision in Precision]
    origin = Origin.SHIPPED if shipped else Origin.USER
    found = _load_entries(folder, origin) if (folder / MANIFEST_NAME).is_file() else {}
    if not found:
        raise InputError(
            f"{folder} contains no networks: a model folder needs a {MANIFEST_NAME} that"
            " lists them.",
            "`fieldcam --data NEW models add` creates one in NEW/models.",
        )
    return found


def _load_entries(folder: Path, origin: Origin) -> dict[NetworkRole, ModelFile]:
    manifest = _read_manifest(folder)
    entries = {
        role: _parse_entry(folder, role, manifest[role], origin)
        for role in NetworkRole
        if role in manifest
    }
    # The segmentation network has one precision: its backbone is 8-bit, and its heads are small.
    return (
        _load_entries(BUNDLED_FOLDER, origin) | entries
        if folder == Precision.INT8.folder
        else entries
    )


def _parse_entry(folder: Path, role: NetworkRole, metadata: object, origin: Origin) -> ModelFile:
    """Convert one manifest entry to a ModelFile, raising ModelError if it is invalid."""
    if not isinstance(metadata, dict):
        raise ModelError(f"The manifest in {folder} has no valid entry for {role}.")
    name = metadata.get("file")
    digest = metadata.get("sha256")
    if not isinstance(name, str) or not isinstance(digest, str) or Path(name).name != name:
        raise ModelError(f"The manifest in {folder} lacks the name or hash of the {role} file.")
    return ModelFile(role, folder / name, digest.lower(), origin, dict(metadata))


def _read_manifest(folder: Path) -> dict[str, Any]:
    """Read a model folder's JSON manifest, raising ModelError if missing or corrupted."""
    path = folder / MANIFEST_NAME
    try:
        manifest = json.loads(path.read_bytes())
    except OSError as error:
        raise ModelError(
            f"Cannot read the model manifest {path}: {error.strerror}.",
            "Reinstall fieldcam.",
        ) from error
    except (ValueError, RecursionError) as error:
        raise ModelError(
            f"The model manifest {path} is corrupted: {error}.",
            "Reinstall fieldcam or, for custom networks, remove that folder and add them again.",
        ) from error
    if not isinstance(manifest, dict) or manifest.get("schema") != MANIFEST_SCHEMA:
        raise ModelError(f"The model manifest {path} has an unsupported version.")
    return manifest


def _parse_settings[Model: ModelFile](model: ModelFile, kind: type[Model]) -> Model:
    """Add the settings in a network's metadata to its entry, or raise ModelError."""
    entry = {member.name: getattr(model, member.name) for member in fields(ModelFile)}
    try:
        parsed = msgspec.convert({**model.metadata, **entry}, kind)
    except msgspec.ValidationError as error:
        raise ModelError(
            f"The {model.role} network has an invalid setting: {error}.",
            f"Correct it in the network's .onnx.json file or {MANIFEST_NAME}.",
        ) from error
    # msgspec would ignore a misspelled part, and the stated errors would then be wrong.
    known = [member.name for member in fields(Uncertainty)]
    parts = model.metadata.get("uncertainty", {}) if kind is SegmentationModel else {}
    for name, value in parts.items():
        if name not in known or not math.isfinite(value):
            raise ModelError(
                f"The {model.role} network's uncertainty has an invalid part {name}.",
                f"Give it only finite numbers for {', '.join(known)}.",
            )
    return parsed


def hash_file(path: Path) -> str:
    """Return a model file's SHA-256 in hexadecimal, raising ModelError if unreadable."""
    try:
        with path.open("rb") as stream:
            return file_digest(stream, "sha256").hexdigest()
    except OSError as error:
        raise ModelError(
            f"Cannot read the model file {path}: {error.strerror}.",
            "Reinstall fieldcam, or add the file again with `fieldcam models add`.",
        ) from error


def _read(source: Path) -> bytes:
    """Return a file's bytes, raising InputError if it cannot be read."""
    try:
        return source.read_bytes()
    except OSError as error:
        raise InputError(f"Cannot read {source}: {error.strerror}.") from error
