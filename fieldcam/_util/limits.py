"""Resource limits for untrusted files, and readers that enforce them."""

import os
import stat
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

from fieldcam._util import system
from fieldcam._util.subprocesses import SubprocessExitedError, run_task
from fieldcam.errors import (
    CalibrationError,
    CameraSettingsError,
    FeatureFileError,
    FieldcamError,
    ImageReadError,
    InputError,
)

KIB, MIB = 2**10, 2**20
IN_USE_HINT = "If another program, such as Excel, has it open, close it. Or check its permissions."
"""Windows reports an open file as a permission error."""
WAIT_PER_CPU_S = 6
"""The seconds that a parser gets per CPU second, because it may wait for a slow disk."""


@dataclass(frozen=True, slots=True)
class FileLimits:
    """The resource limits for one kind of file."""

    name: str
    """The name used in messages, such as "calibration file"."""
    max_bytes: int
    error_type: type[InputError] = InputError
    max_cpu_s: int = 5
    """The CPU time limit of a parser subprocess, including interpreter startup."""
    max_memory_bytes: int = 400 * MIB
    """The memory limit of a parser subprocess."""

    @property
    def name_with_article(self) -> str:
        """The name of this kind of file, preceded by "a" or "an" for use in messages."""
        return f"{'an' if self.name[0] in 'aeiou' else 'a'} {self.name}"

    def make_error(self, message: str, hint: str = "") -> InputError:
        """Build the exception, with an optional hint, for rejecting this kind of file."""
        return self.error_type(message, hint)


CALIBRATION = FileLimits("calibration file", MIB, CalibrationError)
TARBALL = FileLimits("calibration file", 512 * MIB, CalibrationError)
"""A calibration archive includes its source images."""
RIG_FILE = FileLimits("stereo camera description", MIB)
CAMERA_SETTINGS = FileLimits("camera settings file", 12 * KIB, CameraSettingsError)
"""All settings with comments take 2 KB. tomllib's memory grows with the square of a key's parts."""
BUNDLED_FILE = FileLimits("settings or log file for a probe's bundle", 16 * MIB)
FEATURES = FileLimits("feature file", 16 * MIB, FeatureFileError)
"""GenICam XML, compressed or not. The largest known file is 4 MiB."""
IMAGE = FileLimits("image", 128 * MIB, ImageReadError)
TABLE = FileLimits("table", 64 * MIB)
"""The largest known table has about 10,000 rows."""
LOG = FileLimits("sync log file", 256 * MIB)
"""25 results of about 100 KB each take 3 MB."""
RECEIPT = FileLimits("receipt from an office", 64 * MIB)
"""About 130 bytes per 25 results of a device."""
REMOTE_ID_FILE = FileLimits("remote ID file", 64)
PUBLIC_KEY = FileLimits("public key", 16 * KIB)

MAX_PIXELS = 25_000_000
"""Per image. The stereo camera has 1.6 million, and segmenting at this limit takes 2.4 GB."""
MAX_HEADER_READS = 150_000
"""A PNG chunk or a JPEG segment takes three or four. 10,000 of those are already unusual."""
MAX_JPEG_SCANS = 100
"""Each scan is a pass over all pixels. A progressive JPEG has about ten."""

MAX_YAML_PARTS = 50_000
"""Scalars, lists and mappings in a calibration file, counting each use of an alias."""
MAX_YAML_DEPTH = 20

MAX_FEATURE_ELEMENTS = 100_000
"""Per feature file. The largest known file has 29,000."""
MAX_XML_DEPTH = 32
"""The nesting limit for feature files and workbook XML."""
MAX_LISTING_S = 60.0
"""For listing all features, which takes a few thousand register accesses."""

MAX_TEXT_BYTES = 32 * MIB
"""Per CSV table."""
MAX_XLS_BYTES = 16 * MIB
"""Per Excel 97-2003 workbook, whose sheets have at most 65,536 rows."""
MAX_UNPACKED_BYTES = 64 * MIB
"""For all parts of a workbook together, without its empty rows."""
MAX_PADDED_BYTES = 512 * MIB
"""With them. Formatting 15 columns down to the last row takes this much."""
MAX_ROWS = 200_000
"""Nonempty rows per table."""
MAX_COLUMNS = 1_000
"""Filled cells per row. A form has a few hundred."""
LAST_COLUMN = 16_384
LAST_ROW = 1_048_576
"""The last column and row that spreadsheet programs support."""
MAX_CELLS = 2_000_000
"""Per sheet, counting empty cells that precede a filled one."""
MAX_SHEETS = 400
"""Enough for one sheet per day of the year."""
MAX_TITLE_ROWS = 20
"""Rows allowed above a table's header."""
MAX_NAME_CHARS = 100
"""Length of a tree, row or fruitlet name in a table."""
MAX_FRUITS = 30_000
"""Per caliper table. 4,000 clusters take seconds, and memory grows with their number."""
MAX_SIZES = 200_000
"""The cells for sizes in a caliper table, filled or not."""
MAX_DATES = 100
"""Per caliper table. That is a visit a day from bloom to harvest."""
MAX_GROUPS = 200
"""More blocks or treatments come from a column that names something smaller than a tree."""
MAX_ROUTE_ROWS = 5_000
"""There are 587 tags, and a route may also have titles and totals."""


def read_untrusted(path: Path, limits: FileLimits) -> bytes:
    """Read a whole file, raising the limits' error if it is missing, unreadable or too large."""
    with open_untrusted(path, limits) as file:
        content = file.read(limits.max_bytes + 1)
    if len(content) > limits.max_bytes:
        raise make_size_error(str(path), limits)
    return content


@contextmanager
def open_untrusted(path: Path, limits: FileLimits) -> Iterator[BinaryIO]:
    """Open a regular file for reading, with the same checks as `read_untrusted`.

    Pipes and devices are rejected because they may block or never end.
    """
    try:
        descriptor = system.open_descriptor(path)
        with open(descriptor, "rb") as file:  # noqa: PTH123 (it is a descriptor)
            status = os.fstat(descriptor)
            _check_regular_file(path, status.st_mode, limits)
            if status.st_size > limits.max_bytes:
                raise make_size_error(str(path), limits)
            yield file
    except FileNotFoundError as error:
        raise limits.make_error(f"The {limits.name} {path} does not exist.") from error
    except IsADirectoryError as error:
        raise _make_folder_error(path, limits) from error
    except PermissionError as error:
        raise limits.make_error(f"Cannot read {path}: {error.strerror}.", IN_USE_HINT) from error
    except OSError as error:
        raise limits.make_error(f"Cannot read {path}: {error.strerror}.") from error
    except ValueError as error:  # The path contains a NUL.
        raise limits.make_error(f"Cannot read {path}: {error}.") from error


def make_size_error(name: str, limits: FileLimits) -> Exception:
    """Return the error for a file that exceeds its size limit, such as while unpacking."""
    size = limits.max_bytes
    limit = f"{size // MIB} MB" if size >= MIB else f"{size:,} bytes"
    return limits.make_error(
        f"{name} is too large to be {limits.name_with_article}.", f"The limit is {limit}."
    )


def _check_regular_file(path: Path, mode: int, limits: FileLimits) -> None:
    """Raise the limits' error if the `stat` mode denotes a folder, pipe or device."""
    if stat.S_ISDIR(mode):
        raise _make_folder_error(path, limits)
    if not stat.S_ISREG(mode):
        raise limits.make_error(
            f"{path} is a pipe or a device, not a file.", "Save it as a regular file."
        )


def _make_folder_error(path: Path, limits: FileLimits) -> Exception:
    return limits.make_error(f"{path} is a folder, not {limits.name_with_article}.")


def read_in_subprocess[Parsed](
    read: Callable[[Path], Parsed], path: Path, limits: FileLimits
) -> Parsed:
    """Call the module-level function `read` on a file in a subprocess with CPU and memory limits.

    This is for libraries that cannot enforce limits themselves, such as those that unpack a whole
    archive at once. A FieldcamError from `read` is raised again. The limits' error is raised if the
    subprocess takes too long, uses too much memory or crashes.
    """
    too_slow = f"{path} takes too long to read, so it is not a valid {limits.name}."
    crashed = f"{path} is corrupted: the parser crashed."
    try:
        timeout_s = limits.max_cpu_s * WAIT_PER_CPU_S
        return run_task(_read_within_limits, read, path, limits, timeout_s=timeout_s)
    except FieldcamError:
        raise
    except TimeoutError as error:
        raise limits.make_error(too_slow) from error
    except MemoryError as error:
        too_large = f"{path} is too large to be {limits.name_with_article} when unpacked."
        raise limits.make_error(too_large) from error
    except SubprocessExitedError as error:
        out_of_cpu = error.status in system.OVER_LIMIT_STATUSES
        raise limits.make_error(too_slow if out_of_cpu else crashed) from error
    except Exception as error:  # A hostile file can make a parser raise anything.
        raise limits.make_error(crashed) from error


def _read_within_limits[Parsed](
    read: Callable[[Path], Parsed], path: Path, limits: FileLimits
) -> Parsed:
    """Apply the CPU and memory limits to this process, then call `read` on the file."""
    system.limit_resources(limits.max_memory_bytes, limits.max_cpu_s)
    return read(path)
