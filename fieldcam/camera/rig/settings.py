"""The stereo rig's settings in `camera.toml`."""

import os
import tomllib
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Any

from fieldcam._util.limits import CAMERA_SETTINGS, read_untrusted
from fieldcam._util.paths import UserFolder, get_user_folder
from fieldcam.errors import CameraSettingsError

FILE_NAME = "camera.toml"
SOFTWARE = "Software"


class StereoLayout(StrEnum):
    """How the left and right images are delivered."""

    TWO_DEVICES = "two-devices"
    SIDE_BY_SIDE = "side-by-side"
    STACKED = "stacked"
    ALTERNATING = "alternating"
    """Two blocks per exposure from one device, left first."""


@dataclass(frozen=True, slots=True)
class RigSettings:
    """The rig's settings, with defaults that suit an unconfigured rig."""

    left: str | None = None
    """The serial number of the left or only camera, or a UVC camera's path; None is automatic."""
    right: str | None = None
    layout: StereoLayout | None = None
    """None infers the layout from the number of cameras and their image size."""
    leader: str | None = None
    """The serial number of the camera that fires the flash and triggers the other.

    None selects the lowest serial number, whichever side it is.
    """
    exposure_us: float = 300.0
    gain_db: float = 0.0
    white_balance_red: float | None = None
    """The ratio to green. None leaves it unchanged."""
    white_balance_blue: float | None = None
    pixel_format: str | None = None
    trigger: str = SOFTWARE
    """`Software`, or the line whose edge triggers a capture."""
    strobe_line: str = "Line1"
    """Empty if the rig fires its flash on its own."""
    strobe_source: str = "ExposureActive"
    """`ExposureActive`, or a timer such as `Timer0Active`."""
    flash_us: float | None = None
    """The flash duration if a timer drives it."""
    sync_line: str = "Line2"
    """The leader's output that triggers the follower."""
    follower_line: str = "Line2"
    """The follower's input."""
    shutter_line: str = ""
    """The input of the shutter button, or empty if there is none."""
    charged_line: str = ""
    """The input that is high while the flash is charged. If empty, `flash_pause_s` applies."""
    flash_pause_s: float = 0.3
    preview_us: float = 10_000.0
    """The initial preview exposure, which then adapts to the light."""
    throughput_bytes_per_s: int | None = None
    """A bandwidth limit per camera, for a cable or port that cannot carry more."""
    rest_after_s: float = 300.0
    max_exposure_us: float = 8000.0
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
    try:
        given = tomllib.loads(content.decode())
    except (tomllib.TOMLDecodeError, UnicodeDecodeError, RecursionError) as error:
        raise _make_settings_error(name, f"is not valid TOML ({error})") from error
    values: dict[str, Any] = {}
    for key, value in given.items():
        if key not in _KEYS:
            raise _make_settings_error(
                name, f"has the unknown key {key}. Valid keys are {', '.join(_KEYS)}"
            )
        reader = _KEYS[key]
        found = reader.read(value)
        if found is None:
            raise _make_settings_error(
                name, f"sets {key} to {value!r}, but it must be {reader.wanted}"
            )
        values[key] = found
    if "feature_file" in values:  # A relative path is relative to camera.toml.
        values["feature_file"] = Path(name).parent / values["feature_file"]
    return _validate(RigSettings(**values), name)


@dataclass(frozen=True, slots=True)
class _Key:
    """A parser for one key. `read` returns None for an invalid value."""

    wanted: str
    read: Callable[[object], Any]


def _number(minimum: float, maximum: float, unit: str = "") -> _Key:
    """Return a settings key parser that accepts a number within an inclusive range."""

    def read(value: object) -> float | None:
        if isinstance(value, bool) or not isinstance(value, int | float):
            return None
        return float(value) if minimum <= value <= maximum else None

    return _Key(f"a number from {minimum:g} to {maximum:g}{unit}", read)


def _integer(minimum: int, maximum: int) -> _Key:
    """Return a settings key parser that accepts an integer within an inclusive range."""

    def read(value: object) -> int | None:
        return value if type(value) is int and minimum <= value <= maximum else None

    return _Key(f"a whole number from {minimum} to {maximum}", read)


def _text(wanted: str, empty: bool = False) -> _Key:
    """Return a settings key parser for a string, which can be blank only if `empty`.

    `wanted` describes the expected value in error messages.
    """

    def read(value: object) -> str | None:
        return value if isinstance(value, str) and (empty or value) else None

    return _Key(wanted, read)


def _one_of(kind: type[StrEnum]) -> _Key:

    def read(value: object) -> StrEnum | None:
        return next((member for member in kind if member == value), None)

    return _Key(" or ".join(f'"{member}"' for member in kind), read)


_LINE = 'the name of a line such as "Line1"'
_KEYS: Mapping[str, _Key] = {
    "left": _text("a serial number in quotes"),
    "right": _text("a serial number in quotes"),
    "layout": _one_of(StereoLayout),
    "leader": _text("a serial number in quotes"),
    "exposure_us": _number(1, 1e6, " µs"),
    "gain_db": _number(-50, 100, " dB"),
    "white_balance_red": _number(0.01, 100),
    "white_balance_blue": _number(0.01, 100),
    "pixel_format": _text('a name such as "BayerRG8"'),
    "trigger": _text('"Software" or the name of a line such as "Line0"'),
    "strobe_line": _text(_LINE, empty=True),
    "strobe_source": _text('a name such as "ExposureActive"'),
    "flash_us": _number(1, 1e6, " µs"),
    "sync_line": _text(_LINE),
    "follower_line": _text(_LINE),
    "shutter_line": _text(_LINE, empty=True),
    "charged_line": _text(_LINE, empty=True),
    "flash_pause_s": _number(0, 60, " s"),
    "preview_us": _number(1, 1e6, " µs"),
    "throughput_bytes_per_s": _integer(5_000_000, 10_000_000_000),
    "max_exposure_us": _number(100, 1e6, " µs"),
    "rest_after_s": _number(1, 1e6, " s"),
    "feature_file": _text("the path of a GenICam XML file"),
}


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
        f"{name} {problem}.", "See docs/how-to/connect-a-camera.md for a complete example."
    )
