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
        code._value_, code.meaning = status, meaning
        return code

    OK = 0, "The command succeeded, whatever the verdict."
    BAD_INPUT = 2, "The arguments or an input file are invalid."
    DEVICE = 3, "The camera or another device failed."
    STORAGE = 4, "The data folder cannot be read or written, or is corrupted."
    REMOTE = 5, "The remote is unreachable or refused the transfer."
    DEFECT = 70, "An internal error occurred in fieldcam."


OF_SIGNALS = 128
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


class BadInput(FieldcamError):
    """A value, file or folder supplied by the user is invalid."""


class ImageUnreadable(BadInput):
    """An image is missing, empty, truncated, or not 8-bit."""


class ImageElsewhere(ImageUnreadable):
    """An image was offloaded because an office and another disk hold copies."""


class PairMismatch(BadInput):
    """The left and right images do not match each other or the calibration."""


class CalibrationInvalid(BadInput):
    """A calibration file cannot be read, or describes an impossible camera."""


class ReadingInvalid(BadInput):
    """A stored result cannot be decoded or was written by a newer version."""


class ModelMissing(BadInput):
    """A model file is missing or does not match its manifest."""


class FeatureFileInvalid(BadInput):
    """A camera's GenICam XML feature file is invalid."""


class CameraSettingsInvalid(BadInput):
    """The camera settings file is invalid."""


class ExtraMissing(BadInput):
    """An optional dependency is not installed."""


class DeviceError(FieldcamError):
    """A camera or another device failed."""

    exit_code = ExitCode.DEVICE


class CameraUnplugged(DeviceError):
    """No camera was found."""


class CameraPowerLost(CameraUnplugged):
    """The camera disconnected when its flash fired."""


class CameraBusy(DeviceError):
    """Another program or a kernel driver is using the camera."""


class CameraForbidden(DeviceError):
    """Access to the camera was denied because a udev rule is missing."""


class CameraSilent(DeviceError):
    """The camera is connected but does not respond. Reconnecting it may help."""


class CameraRefused(DeviceError):
    """The camera rejected a request."""

    def __init__(self, message: str, hint: str = "", why: str = "") -> None:
        """Store the camera's own `reason`, which is empty if it gave none."""
        super().__init__(message, hint)
        self.why = why


class CameraUnsupported(DeviceError):
    """The camera reports properties or image formats that fieldcam does not support."""


class UsbMemoryShort(DeviceError):
    """The kernel's memory limit for USB transfers is too low."""


class UsbLibraryMissing(DeviceError):
    """Neither the system's libusb nor the bundled copy could be loaded."""


class CaptureTimeout(DeviceError):
    """The camera did not deliver a pair in time."""


class FrameIncomplete(DeviceError):
    """A corrupted or incomplete frame was dropped. A retake may help."""


class FlashMissing(DeviceError):
    """The image shows only daylight because the flash did not fire."""


class FeatureMissing(DeviceError):
    """The camera lacks a feature, or the feature has a different type."""


class FeatureRefused(DeviceError):
    """A feature cannot currently be read, set or executed as requested."""


class ReceiverTrouble(DeviceError):
    """A GPS receiver sent invalid data."""


class StorageError(FieldcamError):
    """The data folder cannot be read or written."""

    exit_code = ExitCode.STORAGE


class StorageFull(StorageError):
    """There is not enough disk space to save a capture."""


class TargetFull(StorageFull):
    """There is not enough disk space at the destination of a copy."""


class OutputLost(StorageError):
    """A command's output could not be written."""


class StorageBusy(StorageError):
    """Another program has locked the database."""


WHAT_RECOVERING_DOES = (
    "Recovery keeps the current database under another name, copies everything that is"
    " readable, and rebuilds records from the photos. Nothing is written until then."
)
"""The explanation shown when the operator is asked whether to recover."""


class StorageDamaged(StorageError):
    """The database file has corrupted pages."""


class RowsLost(StorageError):
    """A data folder contains images that are not in its database."""


class ImagesLost(StorageError):
    """A database refers to images that are missing from its data folder."""


class ReadingDamaged(StorageError):
    """A stored result is corrupted. Its capture can be analyzed again."""

    def __init__(self, message: str, hint: str = "", reading: str = "") -> None:
        """Store the ID of the result's row, which is empty if it is not from the database."""
        super().__init__(message, hint)
        self.reading = reading


class DatabaseTooNew(StorageError):
    """The database was written by a newer version of fieldcam."""


class RemoteError(FieldcamError):
    """The remote refused a request or responded unexpectedly."""

    exit_code = ExitCode.REMOTE


class RemoteUnreachable(RemoteError):
    """The remote does not respond."""


class InternalError(FieldcamError):
    """An unexpected exception in a background thread; its traceback is in the log file."""

    exit_code = ExitCode.DEFECT


class AnalysisFailed(FieldcamError):
    """The worker failed to analyze a valid saved pair. The capture is kept."""

    exit_code = ExitCode.DEFECT


class AnalysisTimeout(AnalysisFailed):
    """The worker did not respond in time."""


class AnalysisOff(AnalysisFailed):
    """The worker was closed, or crashed too often to be restarted automatically."""


class ScreenLost(FieldcamError):
    """The UI process was killed by another process or by the system."""

    def __init__(self, message: str, hint: str = "", number: int = 9) -> None:
        """Derive the exit code from the signal `number`, which defaults to SIGKILL."""
        super().__init__(message, hint)
        self.exit_code = OF_SIGNALS + number


class ScreenCrashed(FieldcamError):
    """The UI process crashed in native code."""

    exit_code = ExitCode.DEFECT


class Stopped(KeyboardInterrupt):
    """A signal stopped the program, which shut down cleanly."""

    def __init__(self, number: int) -> None:
        super().__init__()
        self.number = number
