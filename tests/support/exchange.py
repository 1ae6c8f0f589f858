"""Syncing two open stores directly, without a remote."""

from fieldcam.storage.store.store import Store


def send_all(source: Store, target: Store) -> None:
    """Give one store all of another's files and entries, newest first."""
    for path in source.objects.iter_paths():
        target.objects.save(path.read_bytes(), path.suffix)
    devices = source.journal.list_devices()
    entries = [e for each in devices for e in source.journal.read_range(each, 1, 10**6)]
    target.ingest(entries[::-1])
