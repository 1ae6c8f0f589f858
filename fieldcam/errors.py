"""Exceptions and exit codes, grouped by what the operator can do about them.

Every error has a `message` that says what happened and a `hint` that says what to do. The command
line prints both and exits with the error's `exit_code`. The only other caller of `sys.exit` is the
launcher, which passes on the exit status of its subprocess.
"""

from enum import IntEnum
from typing import Self


class ExitCode(IntEnum):
    """A command's exit status, with a description in `meaning`."""

    meaning: str

    def __new__(cls, status: int, meaning: str) -> Self:
        """Create a member that is an int, as `sys.exit` requires."""
        code = int.__new__(cls, status)
        code._value_ = status
        code.meaning = meaning
        return code

    OK = 0, "The command succeeded, regardless of the verdict."
    CHECK_FAILED = 1, "A check ran and printed its result, which is a failure."
    BAD_INPUT = 2, "The arguments or an input file are invalid."
    DEVICE = 3, "The camera or another device failed."
    STORAGE = 4, "The data folder cannot be read or written, or is corrupted."
    REMOTE = 5, "The remote is unreachable or refused the transfer."
    INTERNAL = 70, "An internal error occurred in fieldcam."


SIGNAL_EXIT_BASE = 128
"""By shell convention, a program killed by a signal exits with this plus the signal number."""


class FieldcamError(Exception):
    """The base class of all errors that fieldcam raises deliberately."""

    exit_code: int = ExitCode.BAD_INPUT

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint

    def __str__(self) -> str:
        return f"{self.message} {self.hint}".rstrip()


class CheckFailedError(FieldcamError):
    """A check ran to its end, and the thing that it checked is faulty."""

    exit_code = ExitCode.CHECK_FAILED


class InputError(FieldcamError):
    """A value, file or folder supplied by the user is invalid."""


class ImageReadError(InputError):
    """An image is missing, empty, truncated, or in an unsupported format."""


class VideoError(InputError):
    """A video cannot be read, or cannot be used as the recording of a walk."""


class PairMismatchError(InputError):
    """The left and right images do not match each other or the calibration."""


class CalibrationError(InputError):
    """A calibration file cannot be read, or describes an impossible camera."""


class InvalidResultError(InputError):
    """A stored result cannot be decoded or was written by a newer version."""


class ModelError(InputError):
    """A model file is missing or does not match its manifest."""


class FeatureFileError(InputError):
    """A camera's GenICam XML feature file is invalid."""


class CameraSettingsError(InputError):
    """The camera settings file is invalid."""


class SeveralGroupsError(InputError):
    """A caliper table has several blocks, of which one must be chosen."""

    def __init__(self, message: str, hint: str = "", names: tuple[str, ...] = ()) -> None:
        super().__init__(message, hint)
        self.names = names


class OpenPartsError(InputError):
    """Parts of a caliper table can be neither used nor left out until the user gives them roles."""

    def __init__(self, message: str, hint: str = "", parts: dict[str, str] | None = None) -> None:
        """Store a sentence about each part, by the name that `--role` takes."""
        super().__init__(message, hint)
        self.parts = parts or {}


class MissingDatesError(InputError):
    """The dates that were given for a caliper table do not fit its numbered visits."""

    def __init__(self, message: str, hint: str = "", visits: int = 0) -> None:
        """Store how many dates are needed, which is 0 if the table has its own."""
        super().__init__(message, hint)
        self.visits = visits


class MissingExtraError(InputError):
    """An optional dependency is not installed."""

    @classmethod
    def for_package(cls, purpose: str, package: str) -> MissingExtraError:
        """Build the error for a Python package that only some offices need."""
        return cls(
            f"{purpose} needs the package {package}.",
            f'Install fieldcam again, adding `--with "{package}"` to `uv tool install`, or run'
            f' `pipx inject fieldcam "{package}"`.',
        )


class UnsupportedSystemError(InputError):
    """A feature does not exist on this operating system."""


class DeviceError(FieldcamError):
    """A camera or another device failed."""

    exit_code = ExitCode.DEVICE


class CameraUnpluggedError(DeviceError):
    """No camera was found."""


class CameraPowerError(CameraUnpluggedError):
    """The camera disconnected when its flash fired."""


class CameraBusyError(DeviceError):
    """Another program or a kernel driver is using the camera."""


class CameraPermissionError(DeviceError):
    """Access to the camera was denied because a udev rule is missing."""


class CameraUnresponsiveError(DeviceError):
    """The camera is connected but does not respond. Reconnecting it may help."""


class CameraRefusedError(DeviceError):
    """The camera rejected a request."""

    def __init__(self, message: str, hint: str = "", reason: str = "") -> None:
        """Store the camera's own `reason`, which is empty if it gave none."""
        super().__init__(message, hint)
        self.reason = reason


class UnsupportedCameraError(DeviceError):
    """The camera reports properties or image formats that fieldcam does not support."""


class GenicamLibraryError(DeviceError):
    """The library that evaluates a camera's feature file is missing or can't be loaded."""


class UsbMemoryError(DeviceError):
    """The kernel's memory limit for USB transfers is too low."""


class UsbLibraryError(DeviceError):
    """Neither the system's libusb nor the bundled copy could be loaded."""


class CaptureTimeoutError(DeviceError):
    """The camera did not deliver a pair in time."""


class IncompleteFrameError(DeviceError):
    """A corrupted or incomplete frame was dropped. A retake may help."""


class LatePhotoError(DeviceError):
    """The moment that was chosen for a photo has passed, and the camera may point elsewhere."""

    def __init__(
        self,
        message: str = "The computer is too busy to take the photos in time.",
        hint: str = "Close other programs, or turn automatic photos off.",
    ) -> None:
        super().__init__(message, hint)


class FlashError(DeviceError):
    """The image shows only daylight because the flash did not fire."""


class MissingFeatureError(DeviceError):
    """The camera lacks a feature, or the feature has a different type."""


class FeatureAccessError(DeviceError):
    """A feature cannot currently be read, set or executed as requested."""


class StorageError(FieldcamError):
    """The data folder cannot be read or written."""

    exit_code = ExitCode.STORAGE


class StorageFullError(StorageError):
    """There is not enough disk space to save a capture."""


class TargetFullError(StorageFullError):
    """There is not enough disk space at the destination of a copy."""


class OutputError(StorageError):
    """A command's output could not be written."""


class StorageBusyError(StorageError):
    """Another program has locked the database."""


RECOVERY_EXPLANATION = (
    "Recovery keeps a damaged database under another name, and builds a new one from the journal's"
    " log and from all that is still readable. Nothing is written until you run it."
)
"""The explanation shown when the operator is asked whether to recover."""


class CorruptDatabaseError(StorageError):
    """The database file has corrupted pages."""


class MissingRowsError(StorageError):
    """A data folder contains images that are not in its database."""


class MissingImagesError(StorageError):
    """A database refers to images that are missing from its data folder."""


class CorruptResultError(StorageError):
    """A stored result is corrupted. Its capture can be analyzed again."""


class DatabaseVersionError(StorageError):
    """A data folder or a remote has the format of another version of fieldcam."""


class RemoteError(FieldcamError):
    """The remote refused a request or responded unexpectedly."""

    exit_code = ExitCode.REMOTE


class RemoteUnreachableError(RemoteError):
    """The remote does not respond."""


class InternalError(FieldcamError):
    """An unexpected exception in a background thread; its traceback is in the log file."""

    exit_code = ExitCode.INTERNAL


class AnalysisError(FieldcamError):
    """The worker failed to analyze a valid saved pair. The capture is kept."""

    exit_code = ExitCode.INTERNAL


class AnalysisTimeoutError(AnalysisError):
    """The worker did not respond in time."""


class WorkerStoppedError(AnalysisError):
    """The worker was closed, or crashed too often to be restarted automatically."""


class UiKilledError(FieldcamError):
    """The UI process was killed by another process or by the system."""

    def __init__(self, message: str, hint: str = "", number: int = 9) -> None:
        """Derive the exit code from the signal `number`, which defaults to SIGKILL."""
        super().__init__(message, hint)
        self.exit_code = SIGNAL_EXIT_BASE + number


class UiCrashedError(FieldcamError):
    """The UI process crashed in native code."""

    exit_code = ExitCode.INTERNAL


class SignalInterrupt(KeyboardInterrupt):
    """A signal stopped the program, which shut down cleanly."""

    def __init__(self, number: int) -> None:
        super().__init__()
        self.number = number
