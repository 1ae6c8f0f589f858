"""The stereo rig's settings in `camera.toml`."""

import os
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Literal

import msgspec
from msgspec import Meta
from msgspec.structs import replace

from fieldcam._util.limits import CAMERA_SETTINGS, read_untrusted
from fieldcam._util.paths import UserFolder, get_user_folder
from fieldcam._util.text import decode_text
from fieldcam.errors import CameraSettingsError

FILE_NAME = "camera.toml"
SOFTWARE = "Software"
_Name = Annotated[str, Meta(min_length=1)]
_Duration = Annotated[float, Meta(ge=1, le=1e6)]
_Ratio = Annotated[float, Meta(ge=0.01, le=100)]


class StereoLayout(StrEnum):
    """How the left and right images are delivered."""

    TWO_DEVICES = "two-devices"
    SIDE_BY_SIDE = "side-by-side"
    STACKED = "stacked"
    ALTERNATING = "alternating"
    """Two blocks per exposure from one device, left first."""


class RigSettings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The rig's settings, with defaults that suit an unconfigured rig."""

    left: _Name | None = None
    """The serial number of the left or only camera, or a UVC camera's path; None is automatic."""
    right: _Name | None = None
    layout: StereoLayout | None = None
    """None infers the layout from the number of cameras and their image size."""
    leader: _Name | None = None
    """The serial number of the camera that fires the flash and triggers the other.

    None selects the lowest serial number, whichever side it is.
    """
    exposure_us: _Duration = 300.0
    gain_db: Annotated[float, Meta(ge=-50, le=100)] = 0.0
    white_balance_red: _Ratio | None = None
    """The ratio to green. None leaves it unchanged."""
    white_balance_blue: _Ratio | None = None
    pixel_format: _Name | None = None
    trigger: _Name = SOFTWARE
    """`Software`, or the line whose edge triggers a capture."""
    strobe_line: str | None = None
    """Empty if the rig fires its flash on its own. For None, here and below, see `choose_lines`."""
    strobe_inverted: bool | None = None
    """Whether that output is inverted. None leaves it unchanged."""
    strobe_source: _Name = "ExposureActive"
    """`ExposureActive`, or a timer such as `Timer0Active`."""
    flash_us: _Duration | None = None
    """The flash duration if a timer drives it."""
    sync_line: _Name | None = None
    """The leader's output that triggers the follower."""
    follower_line: _Name | None = None
    """The follower's input."""
    follower_edge: Literal["rising", "falling"] = "rising"
    """The edge at that input with which the leader's exposure begins."""
    shutter_line: str = ""
    """The input of the shutter button, or empty if there is none."""
    charged_line: str = ""
    """The input that is high while the flash is charged. If empty, `flash_pause_s` applies."""
    flash_pause_s: Annotated[float, Meta(ge=0, le=60)] = 0.3
    preview_us: _Duration = 10_000.0
    """The initial preview exposure, which then adapts to the light."""
    throughput_bytes_per_s: Annotated[int, Meta(ge=5 * 10**6, le=10**10)] | None = None
    """A bandwidth limit per camera, for a cable or port that cannot carry more."""
    rest_after_s: _Duration = 300.0
    max_exposure_us: Annotated[float, Meta(ge=100, le=1e6)] = 8000.0
    """The longest exposure of a UVC camera, which limits motion blur without a flash."""
    feature_file: Path | None = None
    """A plain or zipped GenICam XML file for cameras whose own is unreadable."""

    @property
    def has_one_camera(self) -> bool:
        """Whether the layout has a single camera that delivers both images."""
        return self.layout not in (None, StereoLayout.TWO_DEVICES)


def load_settings(data: Path | None) -> RigSettings:
    """Load the data folder's settings, or else the user's, or else the defaults.

    Raises:
        CameraSettingsError: If the file is invalid.
    """
    for path in settings_paths(data):
        if os.path.lexists(path):
            return parse_settings(read_untrusted(path, CAMERA_SETTINGS), str(path))
    return RigSettings()


def settings_paths(data: Path | None) -> tuple[Path, ...]:
    """Return the candidate settings files in order of precedence."""
    user = get_user_folder(UserFolder.CONFIG)
    folders = (data, None if user is None else user / "fieldcam")
    return tuple(folder / FILE_NAME for folder in folders if folder is not None)


def parse_settings(content: bytes, name: str) -> RigSettings:
    """Parse a settings file, using `name` in any CameraSettingsError."""
    text = decode_text(content)
    try:
        settings = msgspec.toml.decode(text, type=RigSettings, dec_hook=_decode_path)
    except msgspec.ValidationError as error:
        raise _make_settings_error(name, f"has an invalid setting: {error}") from error
    except (msgspec.DecodeError, RecursionError) as error:
        raise _make_settings_error(name, f"is not valid TOML ({error})") from error
    if settings.feature_file is not None:  # A relative path is relative to camera.toml.
        settings = replace(settings, feature_file=Path(name).parent / settings.feature_file)
    return _validate(settings, name)


def _decode_path(kind: type, value: object) -> Path:
    if not (isinstance(value, str) and value):
        raise TypeError("Expected the path of a GenICam XML file")
    return Path(value)


def _validate(settings: RigSettings, name: str) -> RigSettings:
    """Return the settings, raising CameraSettingsError if they contradict each other."""
    if settings.right is not None and settings.left is None:
        raise _make_settings_error(name, "names the right camera but not the left")
    if settings.left is not None and settings.left == settings.right:
        raise _make_settings_error(
            name, f"names {settings.left} as both the left and the right camera"
        )
    if (wrong := _find_line_conflict(settings)) is not None:
        raise _make_settings_error(
            name, f"uses {settings.strobe_line} as both strobe_line and {wrong}"
        )
    if settings.has_one_camera and settings.right is not None:
        raise _make_settings_error(
            name, f"names a right camera, but the {settings.layout} layout has only one"
        )
    return settings


def _find_line_conflict(settings: RigSettings) -> str | None:
    """Return the key of an input that uses the same line as the strobe output, if any."""
    inputs = ("trigger", "shutter_line", "charged_line")
    same = (key for key in inputs if getattr(settings, key) == settings.strobe_line)
    return next(same, None) if settings.strobe_line else None


def _make_settings_error(name: str, problem: str) -> CameraSettingsError:
    return CameraSettingsError(
        f"{name} {problem}.", "See docs/how-to/build-a-flash-rig.md for a complete example."
    )
