"""The differences between Linux, macOS and Windows. Read `files.py` first.

A lint rule keeps system-specific calls out of all other packages, except for the camera drivers
and the two modules that control a POSIX terminal. Linux uses the kernel's own mechanisms. The other
systems use psutil where they lack one, which is imported late because few commands need it.
"""

import sys

from fieldcam._util.system.drives import (
    UNKNOWN_DISK,
    identify_disk,
    identify_place,
    is_mounted,
    is_on_absent_drive,
    is_out_of_inodes,
    list_media_drives,
)
from fieldcam._util.system.files import (
    allocate,
    drop_cached_pages,
    find_name_problem,
    flush_entry,
    flush_file,
    flush_folder,
    is_readable,
    is_root_in_user_folder,
    is_writable,
    lock_file,
    open_descriptor,
    rename,
)
from fieldcam._util.system.machine import (
    can_draw_app,
    count_cores,
    get_uptime_ns,
    list_network_addresses,
    measure_free_memory_bytes,
    open_in_browser,
    read_boot_id,
    read_machine_id,
)
from fieldcam._util.system.processes import (
    HANGUP,
    OVER_LIMIT_STATUSES,
    TERMINATION_SIGNALS,
    enlarge_pipe,
    exit_with_parent,
    keep_heap_small,
    limit_resources,
    lower_priority,
    make_expendable,
    measure_cpu_use,
    release_memory,
    reuse_large_buffers,
)
from fieldcam.errors import UnsupportedSystemError

IS_LINUX, IS_WINDOWS = sys.platform == "linux", sys.platform == "win32"


def require_linux(what: str) -> None:
    """Raise UnsupportedSystemError on another system. `what` is the message's subject."""
    if not IS_LINUX:
        raise UnsupportedSystemError(
            f"{what} works only on Linux.",
            "Calipers, spreadsheets, saved photos and syncing to a folder work on this computer.",
        )
