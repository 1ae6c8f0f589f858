"""The demo's drive and office, which are temporary folders."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from fieldcam._util.text import format_count
from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import open_read_only
from fieldcam.storage.sync.office import list_device_statuses
from fieldcam.storage.sync.state import forget_remote
from fieldcam.workflows.syncing import Drive, ingest_at_office


@dataclass(frozen=True, slots=True)
class DemoOffice:
    """An office, and the drive that the laptop syncs to."""

    drive: Drive
    data: Path

    def ingest(self) -> str:
        """Ingest the drive, accepting its laptop, and return a sentence on what has arrived."""
        ingest_at_office(self.data, str(self.drive.folder), ask=lambda question: True)
        with open_read_only(self.data) as store:
            photos = sum(device.captures for device in list_device_statuses(store))
            fingerprint = format_fingerprint(store.own_devices[-1])
        return (
            f"The office, whose fingerprint is {fingerprint}, has verified"
            f" {format_count(photos, 'photo')} and left a receipt on the drive."
        )


@contextmanager
def open_office(laptop: Path) -> Iterator[DemoOffice]:
    """Yield a new office. Afterward, delete it, and make the data folder `laptop` forget it."""
    with TemporaryDirectory(prefix="fieldcam-demo-", ignore_cleanup_errors=True) as name:
        office = DemoOffice(Drive("DEMO", Path(name, "drive"), is_known=True), Path(name, "office"))
        try:
            yield office
        finally:
            forget_remote(laptop, str(office.drive.folder))
