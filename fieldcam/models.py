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
from types import MappingProxyType
from typing import Any

from fieldcam.disk.durable import write_durably
from fieldcam.errors import BadInput, ModelMissing
from fieldcam.processor import BYTES_ARE_FAST, processor_class

MANIFEST_NAME = "manifest.json"
MANIFEST_SCHEMA = 1
SHIPPED_FOLDER = Path(__file__).parent / "models_onnx"
PRECISION_VARIABLE = "FIELDCAM_PRECISION"
SHIPPED_NETWORKS = (
    "The bundled networks were trained on daylight photos with synthetic masks and flash."
)
OWN_NETWORKS = "Sizes come from custom networks."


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
        return SHIPPED_FOLDER if self is Precision.FLOAT32 else SHIPPED_FOLDER / self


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
    facts: Mapping[str, Any]
    """The whole manifest entry, including the training setup, seeds, data and measured accuracy."""


@dataclass(frozen=True, slots=True)
class Uncertainty:
    """The error model of a diameter, fitted to true errors by `export.tune_uncertainty`.

    The components are independent. The outline's standard deviation alone is too small, because the
    errors of its points are correlated and the depth has an error too.
    """

    of_outline: float = 2.53
    """The factor on the outline's standard deviation."""
    of_width: float = 0.0
    """The factor on the network's predicted width error, if there is one."""
    least_mm: float = 0.0
    of_diameter: float = 0.0051

    def sd_mm(self, diameter_mm: float, outline_sd_mm: float, width_sd: float | None) -> float:
        """Return a diameter's standard deviation. `width_sd` is relative to the diameter."""
        parts = (
            self.of_outline * outline_sd_mm,
            self.of_width * (width_sd or 0.0) * diameter_mm,
            self.least_mm,
            self.of_diameter * diameter_mm,
        )
        return math.hypot(*parts)


@dataclass(frozen=True, slots=True)
class SegmentationModel(ModelFile):
    """A Mask R-CNN graph."""

    score_threshold: float
    """Instances with a lower score are not reported."""
    scale: float
    """Input pixels per image pixel."""
    edge_bias_px: float
    max_width_sd: float
    uncertainty: Uncertainty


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
    def honesty(self) -> str:
        """The notice about these networks that screens and reports show."""
        shipped = any(model.origin is Origin.SHIPPED for model in self.files)
        return SHIPPED_NETWORKS if shipped else OWN_NETWORKS


def models_folder(data: Path) -> Path:
    """Return the folder of custom networks."""
    return data / "models"


def chosen_precision() -> Precision:
    """Return the precision set in the environment, or else the fastest one on this CPU."""
    if (named := os.environ.get(PRECISION_VARIABLE, "")) in tuple(Precision):
        return Precision(named)
    return Precision.INT8 if processor_class() in BYTES_ARE_FAST else Precision.FLOAT32


def find_models(
    data: Path | None = None, shipped: Path | None = None, named: Path | None = None
) -> Models:
    """Find the networks, preferring the `named` folder, then custom, then bundled ones."""
    entries = {} if named is None else _named_entries(named)
    if data is not None and (models_folder(data) / MANIFEST_NAME).exists():
        entries = _entries(models_folder(data), Origin.USER) | entries
    if len(entries) < len(NetworkRole):
        entries = _entries(shipped or chosen_precision().folder, Origin.SHIPPED) | entries
    for role in NetworkRole:
        if role not in entries:
            raise ModelMissing(
                f"No {role} network is installed.",
                "Reinstall fieldcam, or run `fieldcam models add`.",
            )
    return Models(
        _segmentation(entries[NetworkRole.SEGMENTATION]),
        _stereo(entries[NetworkRole.STEREO]),
    )


def verify_model(model: ModelFile) -> None:
    """Raise ModelError unless the file's SHA-256 matches its manifest."""
    if _sha256(model.path) != model.sha256:
        raise ModelMissing(
            f"The SHA-256 of {model.path} does not match the {model.role} network in its manifest.",
            "Reinstall fieldcam, or add the file again with `fieldcam models add`.",
        )


def add_model(
    role: NetworkRole, source: Path, data: Path, shipped: Path | None = None
) -> SegmentationModel | StereoModel:
    """Copy a custom network to DATA/models, where it overrides the bundled one.

    Its parameters (score_threshold, or search_px, multiple and scale) are read from the sidecar
    `<source>.json` that the export tools write. Without a sidecar, they are copied from the network
    that it replaces.
    """
    added, content = described(role, source, data, shipped), _read(source)
    folder = models_folder(data)
    write_durably(added.path, content)
    manifest = _manifest(folder) if (folder / MANIFEST_NAME).exists() else {}
    manifest |= {"schema": MANIFEST_SCHEMA, str(role): dict(added.facts)}
    write_durably(folder / MANIFEST_NAME, json.dumps(manifest, indent=2).encode() + b"\n")
    return added


def described(
    role: NetworkRole, source: Path, data: Path, shipped: Path | None = None
) -> SegmentationModel | StereoModel:
    """Return the entry that `add_model` would create, without writing anything."""
    if not _read(source):
        raise BadInput(f"{source} is empty.", "Specify an ONNX file.")
    digest = _sha256(source)
    target = models_folder(data) / f"{role}-{digest[:12]}.onnx"
    facts = _sidecar(source) or _settings_of_replaced(role, data, shipped)
    facts |= {"file": target.name, "sha256": digest, "added_from": source.name}
    model = ModelFile(role, target, digest, Origin.USER, MappingProxyType(facts))
    return _segmentation(model) if role is NetworkRole.SEGMENTATION else _stereo(model)


def _settings_of_replaced(role: NetworkRole, data: Path, shipped: Path | None) -> dict[str, Any]:
    replaced = find_models(data, shipped)
    if role is NetworkRole.SEGMENTATION:
        return {"score_threshold": replaced.segmentation.score_threshold}
    stereo = replaced.stereo
    return {"search_px": stereo.search_px, "multiple": stereo.multiple, "scale": stereo.scale}


def description_of(source: Path) -> Path:
    """Return the path of the JSON sidecar that holds a network's parameters."""
    return source.with_name(f"{source.name}.json")


def _sidecar(source: Path) -> dict[str, Any] | None:
    path = description_of(source)
    if not path.exists():
        return None
    try:
        facts = json.loads(path.read_bytes())
    except (OSError, ValueError) as error:
        raise BadInput(f"Cannot read {path} as JSON: {error}.") from error
    if not isinstance(facts, dict):
        raise BadInput(f"{path} must contain one JSON object.")
    return facts


def _named_entries(folder: Path) -> dict[NetworkRole, ModelFile]:
    shipped = folder in [precision.folder for precision in Precision]
    origin = Origin.SHIPPED if shipped else Origin.USER
    found = _entries(folder, origin) if (folder / MANIFEST_NAME).is_file() else {}
    if not found:
        raise BadInput(
            f"{folder} contains no networks: a model folder needs a {MANIFEST_NAME} that"
            " lists them.",
            "`fieldcam --data NEW models add` creates one in NEW/models.",
        )
    return found


def _entries(folder: Path, origin: Origin) -> dict[NetworkRole, ModelFile]:
    manifest = _manifest(folder)
    return {
        role: _entry(folder, role, manifest[role], origin)
        for role in NetworkRole
        if role in manifest
    }


def _entry(folder: Path, role: NetworkRole, facts: object, origin: Origin) -> ModelFile:
    if not isinstance(facts, dict):
        raise ModelMissing(f"The manifest in {folder} has no valid entry for {role}.")
    name, digest = facts.get("file"), facts.get("sha256")
    if not isinstance(name, str) or not isinstance(digest, str) or Path(name).name != name:
        raise ModelMissing(f"The manifest in {folder} lacks the name or hash of the {role} file.")
    return ModelFile(role, folder / name, digest.lower(), origin, MappingProxyType(facts))


def _manifest(folder: Path) -> dict[str, Any]:
    path = folder / MANIFEST_NAME
    try:
        manifest = json.loads(path.read_bytes())
    except OSError as error:
        raise ModelMissing(
            f"Cannot read the model manifest {path}: {error.strerror}.",
            "Reinstall fieldcam.",
        ) from error
    except ValueError as error:
        raise ModelMissing(
            f"The model manifest {path} is corrupted: {error}.",
            "Reinstall fieldcam or, for custom networks, remove that folder and add them again.",
        ) from error
    if not isinstance(manifest, dict) or manifest.get("schema") != MANIFEST_SCHEMA:
        raise ModelMissing(f"The model manifest {path} has an unsupported version.")
    return manifest


def _segmentation(model: ModelFile) -> SegmentationModel:
    threshold = _number(model, "score_threshold")
    if threshold >= 1:
        raise ModelMissing(f"The {model.role} network's score_threshold must be below 1.")
    return SegmentationModel(
        model.role, model.path, model.sha256, model.origin, model.facts,
        score_threshold=threshold,
        scale=_number(model, "scale") if "scale" in model.facts else 1.0,
        edge_bias_px=_finite(model, "edge_bias_px", model.facts.get("edge_bias_px", 0.0)),
        max_width_sd=_number(model, "max_width_sd") if "max_width_sd" in model.facts else math.inf,
        uncertainty=_uncertainty(model),
    )  # fmt: skip


def _uncertainty(model: ModelFile) -> Uncertainty:
    parts, known = model.facts.get("uncertainty", {}), [each.name for each in fields(Uncertainty)]
    if not isinstance(parts, dict) or parts.keys() - known:
        raise ModelMissing(
            f"The {model.role} network's uncertainty may only contain {', '.join(known)}."
        )
    return Uncertainty(**{name: _finite(model, name, value) for name, value in parts.items()})


def _stereo(model: ModelFile) -> StereoModel:
    return StereoModel(
        model.role, model.path, model.sha256, model.origin, model.facts,
        search_px=_number(model, "search_px"),
        multiple=_whole(model, "multiple"),
        scale=_number(model, "scale"),
        offset_px=_whole(model, "offset_px") if model.facts.get("offset_px") else 0,
    )  # fmt: skip


def _whole(model: ModelFile, name: str) -> int:
    if not (value := _number(model, name)).is_integer():
        raise ModelMissing(f"The {model.role} network's {name} must be a whole number.")
    return int(value)


def _number(model: ModelFile, name: str) -> float:
    if (value := _finite(model, name, model.facts.get(name))) <= 0:
        raise ModelMissing(f"The {model.role} network's {name} must be above zero.")
    return value


def _finite(model: ModelFile, name: str, value: object) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float) or not math.isfinite(value):
        raise ModelMissing(f"The manifest has no valid {name} for the {model.role} network.")
    return float(value)


def _sha256(path: Path) -> str:
    try:
        with path.open("rb") as stream:
            return file_digest(stream, "sha256").hexdigest()
    except OSError as error:
        raise ModelMissing(
            f"Cannot read the model file {path}: {error.strerror}.",
            "Reinstall fieldcam, or add the file again with `fieldcam models add`.",
        ) from error


def _read(source: Path) -> bytes:
    try:
        return source.read_bytes()
    except OSError as error:
        raise BadInput(f"Cannot read {source}: {error.strerror}.") from error
