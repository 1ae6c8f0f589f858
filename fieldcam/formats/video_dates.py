"""When a video was recorded, according to its metadata and its name.

The container's `creation_time` should be in UTC, but some cameras write their local time there, and
converters write the time of the export. A local time from any other source is therefore preferred.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta

FIRST_YEAR = 2000
"""A container without a date holds zero, which is a day of 1904 or 1970."""
MAX_ZONE_OFFSET = timedelta(hours=15)
APPLE_DATE = "com.apple.quicktime.creationdate"
SAMSUNG_ZONE = "com.samsung.android.utc_offset"
NAMED_TIME = re.compile(
    r"(?<!\d)(20\d\d)[-_.]?(\d\d)[-_.]?(\d\d)"
    r"(?:(?:[ _T-]| at )?(\d\d)[-_.:]?(\d\d)[-_.:]?(\d\d)|(?!\d))"
)
"""A date with an optional time, as in `VID_20260521_091403` or `2026-05-21 09-14-03`."""
NAMED_IN_UTC = re.compile(r"PXL_\d{8}_|\d{9}_iOS")
"""Google's phones and Microsoft's cloud drive name their files in UTC."""
SAME_CLOCK = timedelta(minutes=20)
"""A name has the start of a recording, and a container may have its end."""
DAYLIGHT_HOURS = range(6, 21)


def find_recording_time(
    metadata: Mapping[str, str], name: str
) -> tuple[datetime | None, datetime | None]:
    """Return a video's timezone-aware local time, or None if it is unknown.

    Args:
        metadata: The container's tags.
        name: The file's name.

    Returns:
        The time, and another one that the file may mean instead, or None if it is unambiguous.
        A time in UTC is converted to this computer's time zone.
    """
    if (by_apple := _parse_time(metadata.get(APPLE_DATE, ""))) is not None:
        return by_apple, None
    created = _parse_time(metadata.get("creation_time", ""))
    if created is not None:
        with suppress(ValueError):
            zone = datetime.strptime(metadata.get(SAMSUNG_ZONE, ""), "%z").tzinfo
            return created.astimezone(zone), None
    named, has_time = _parse_name(name)
    if created is None:
        return named, None

    if_utc = created.astimezone()
    if_local = created.astimezone(UTC).replace(tzinfo=None).astimezone()
    # A name that is much later than the container's time is that of an export.
    if named is None or not has_time or named >= created + MAX_ZONE_OFFSET:
        is_ambiguous = if_utc.hour not in DAYLIGHT_HOURS and if_local.hour in DAYLIGHT_HOURS
        return if_utc, if_local if is_ambiguous else None
    if NAMED_IN_UTC.search(name) or abs(named - if_local) > SAME_CLOCK:
        return named, None
    # The name repeats the container, so both are in UTC or neither is. Nobody films by night.
    if if_utc.date() == named.date() or if_utc.hour not in DAYLIGHT_HOURS:
        return named, None
    return if_utc, named if named.hour in DAYLIGHT_HOURS else None


def _parse_time(text: str) -> datetime | None:
    with suppress(ValueError, OverflowError, OSError):
        found = datetime.fromisoformat(text.partition(";")[0])
        local = found.astimezone()
        if found.year >= FIRST_YEAR:
            return found if found.tzinfo else local
    return None


def _parse_name(name: str) -> tuple[datetime | None, bool]:
    """Return the time in a file's name, and whether that includes the hour.

    A date alone gives noon, and a name without one gives None.
    """
    if (found := NAMED_TIME.search(name)) is None:
        return None, False
    year, month, day, hour, minute, second = found.groups()
    zone = UTC if NAMED_IN_UTC.search(name) else None
    with suppress(ValueError):
        clock = f"{hour}:{minute}:{second}" if hour else "12:00"
        named = datetime.fromisoformat(f"{year}-{month}-{day}T{clock}").replace(tzinfo=zone)
        return named.astimezone(), hour is not None
    return None, False
