"""Locating, verifying and adding the segmentation and stereo networks.

The bundled networks are inside the package. `fieldcam models add` copies custom networks to
DATA/models, where they take precedence.
"""

import json
import math
import os
from collections.abc import Mapping
from dataclasses import dataclass, fields
from enum import StrEnum
from hashlib import file_digest
from pathlib import Path
from typing import Any

from fieldcam._util.atomic import write_durably
from fieldcam._util.cpu import FAST_INT8_CPU_CLASSES, detect_cpu_class
from fieldcam._util.paths import find_bundled_folder
from fieldcam.errors import InputError, ModelError
from fieldcam.types.results import Uncertainty

MANIFEST_NAME = "manifest.json"
MANIFEST_SCHEMA = 1
BUNDLED_FOLDER = find_bundled_folder("models_onnx")
BACKBONE_PATH = BUNDLED_FOLDER / "backbone.onnx"
"""The frozen backbone that the bundled segmentation network and its adapted versions share."""
PRECISION_VARIABLE = "FIELDCAM_PRECISION"
BUNDLED_NETWORKS_NOTICE = (
    "The bundled networks have not yet been checked against calipers on real fruitlets."
)
CUSTOM_NETWORKS_NOTICE = "Sizes are measured with custom networks."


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

    score_threshold: float
    """Detections with a lower score are faint, and join no cluster."""
    scale: float
    """Input pixels per image pixel."""
    edge_bias_px: float
    """The mean distance by which the masks' outlines lie outside the true edge."""
    max_width_sd: float
    """The largest predicted relative width error of a detection that may join a cluster."""
    uncertainty: Uncertainty
    backbone_sha256: str | None = None
    """The hash of the backbone whose features the graph takes, or None if it includes its own.

    Only such a graph can outline boxes that it is given, which measuring from a point needs.
    """
    max_faint_width_sd: float = 0.0
    """The largest predicted relative width error of a faint detection that is sized."""


@dataclass(frozen=True, slots=True)
class StereoModel(ModelFile):
    """A RAFT-Stereo graph for one crop of the pair."""

    search_px: float
    """The residual disparity must lie within plus or minus this, in input pixels."""
    multiple: int
    """Height and width of the input must be multiples of this."""
    scale: float
    """Input pixels per image pixel that the network was trained for."""
    offset_px: int = 0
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
    if data is not None and (models_folder(data) / MANIFEST_NAME).exists():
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
        _parse_segmentation(entries[NetworkRole.SEGMENTATION]),
        _parse_stereo(entries[NetworkRole.STEREO]),
    )


def verify_model(model: ModelFile) -> None:
    """Raise ModelError unless the file's SHA-256 matches its manifest."""
    if hash_file(model.path) != model.sha256:
        raise ModelError(
            f"The SHA-256 of {model.path} does not match the {model.role} network in its manifest.",
            "Reinstall fieldcam, or add the file again with `fieldcam models add`.",
        )
    expected = model.backbone_sha256 if isinstance(model, SegmentationModel) else None
    if expected is not None and hash_file(BACKBONE_PATH) != expected:
        raise ModelError(
            f"{BACKBONE_PATH} is not the backbone that {model.path.name} was trained with.",
            "Reinstall fieldcam. If this is a custom network, train it again.",
        )


def add_model(
    role: NetworkRole, source: Path, data: Path, shipped: Path | None = None
) -> SegmentationModel | StereoModel:
    """Copy a custom network to DATA/models, where it overrides the bundled one.

    Its parameters (score_threshold, or search_px, multiple and scale) are read from the sidecar
    `<source>.json` that the export tools write. Without a sidecar, they are copied from the network
    that it replaces.
    """
    added = describe_model(role, source, data, shipped)
    content = _read(source)
    write_durably(added.path, content)
    set_custom_entry(data, role, added.metadata)
    return added


def set_custom_entry(data: Path, role: NetworkRole, entry: Mapping[str, Any] | None) -> None:
    """Select a file in DATA/models by its manifest entry, or for None the bundled network."""
    folder = models_folder(data)
    manifest = _read_manifest(folder) if (folder / MANIFEST_NAME).exists() else {}
    manifest.pop(role, None)
    manifest |= {"schema": MANIFEST_SCHEMA} | ({} if entry is None else {str(role): dict(entry)})
    write_durably(folder / MANIFEST_NAME, json.dumps(manifest, indent=2).encode() + b"\n")


def describe_model(
    role: NetworkRole, source: Path, data: Path, shipped: Path | None = None
) -> SegmentationModel | StereoModel:
    """Return the entry that `add_model` would create, without writing anything."""
    if not _read(source):
        raise InputError(f"{source} is empty.", "Specify an ONNX file.")
    digest = hash_file(source)
    target = models_folder(data) / f"{role}-{digest[:12]}.onnx"
    metadata = _read_sidecar(source) or _inherit_settings(role, data, shipped)
    metadata |= {"file": target.name, "sha256": digest, "added_from": source.name}
    model = ModelFile(role, target, digest, Origin.USER, dict(metadata))
    return _parse_segmentation(model) if role is NetworkRole.SEGMENTATION else _parse_stereo(model)


def _inherit_settings(role: NetworkRole, data: Path, shipped: Path | None) -> dict[str, Any]:
    """Return the parameters of the current network for a role, for its replacement to use."""
    replaced = find_models(data, shipped)
    if role is NetworkRole.SEGMENTATION:
        return {"score_threshold": replaced.segmentation.score_threshold}
    stereo = replaced.stereo
    return {"search_px": stereo.search_px, "multiple": stereo.multiple, "scale": stereo.scale}


def get_sidecar_path(source: Path) -> Path:
    """Return the path of the JSON sidecar that holds a network's parameters."""
    return source.with_name(f"{source.name}.json")


def _read_sidecar(source: Path) -> dict[str, Any] | None:
    """Read the JSON parameters next to a network file, or return None if there are none.

    Raise InputError if the file is unreadable or not a JSON object.
    """
    path = get_sidecar_path(source)
    if not path.exists():
        return None
    try:
        metadata = json.loads(path.read_bytes())
    except (OSError, ValueError) as error:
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
    except ValueError as error:
        raise ModelError(
            f"The model manifest {path} is corrupted: {error}.",
            "Reinstall fieldcam or, for custom networks, remove that folder and add them again.",
        ) from error
    if not isinstance(manifest, dict) or manifest.get("schema") != MANIFEST_SCHEMA:
        raise ModelError(f"The model manifest {path} has an unsupported version.")
    return manifest


def _parse_segmentation(model: ModelFile) -> SegmentationModel:
    """Read a segmentation network's parameters from its metadata, or raise ModelError."""
    threshold = _get_positive(model, "score_threshold")
    backbone = model.metadata.get("backbone_sha256")
    faint_sd = _require_finite(
        model, "max_faint_width_sd", model.metadata.get("max_faint_width_sd", 0.0)
    )
    if not 0 <= faint_sd < 1:
        raise ModelError(
            f"The {model.role} network's max_faint_width_sd is {faint_sd:g}, not a fraction.",
            "Write 0.04 for 4%, or 0 to ignore faint detections.",
        )
    if threshold >= 1:
        raise ModelError(f"The {model.role} network's score_threshold must be below 1.")
    return SegmentationModel(
        model.role,
        model.path,
        model.sha256,
        model.origin,
        model.metadata,
        score_threshold=threshold,
        scale=_get_positive(model, "scale", default=1.0),
        edge_bias_px=_require_finite(
            model, "edge_bias_px", model.metadata.get("edge_bias_px", 0.0)
        ),
        max_width_sd=_get_positive(model, "max_width_sd", default=math.inf),
        max_faint_width_sd=faint_sd,
        uncertainty=_parse_uncertainty(model),
        backbone_sha256=str(backbone).lower() if backbone else None,
    )


def _parse_uncertainty(model: ModelFile) -> Uncertainty:
    """Read the parameters of the diameter error model from a network's manifest entry."""
    parts = model.metadata.get("uncertainty", {})
    known = [field.name for field in fields(Uncertainty)]
    if not isinstance(parts, dict) or parts.keys() - known:
        raise ModelError(
            f"The {model.role} network's uncertainty may only contain {', '.join(known)}."
        )
    return Uncertainty(
        **{name: _require_finite(model, name, value) for name, value in parts.items()}
    )


def _parse_stereo(model: ModelFile) -> StereoModel:
    """Read a stereo network's parameters from its metadata, or raise ModelError."""
    return StereoModel(
        model.role, model.path, model.sha256, model.origin, model.metadata,
        search_px=_get_positive(model, "search_px"),
        multiple=_get_integer(model, "multiple"),
        scale=_get_positive(model, "scale"),
        offset_px=_get_integer(model, "offset_px") if model.metadata.get("offset_px") else 0,
    )  # fmt: skip


def _get_integer(model: ModelFile, name: str) -> int:
    """Return the metadata value `name` as a positive integer, or raise ModelError."""
    if not (value := _get_positive(model, name)).is_integer():
        raise ModelError(f"The {model.role} network's {name} must be a whole number.")
    return int(value)


def _get_positive(model: ModelFile, name: str, default: float | None = None) -> float:
    """Return the metadata value `name` as a positive number, or raise ModelError.

    The value is required unless it has a `default`.
    """
    if default is not None and name not in model.metadata:
        return default
    if (value := _require_finite(model, name, model.metadata.get(name))) <= 0:
        raise ModelError(f"The {model.role} network's {name} must be above zero.")
    return value


def _require_finite(model: ModelFile, name: str, value: object) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float) or not math.isfinite(value):
        raise ModelError(f"The manifest has no valid {name} for the {model.role} network.")
    return float(value)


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
