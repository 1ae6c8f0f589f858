"""Random faults in the sync between two laptops and an office, followed by clean syncs."""

import json
import shutil
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from datetime import timedelta
from hashlib import sha256
from itertools import islice
from multiprocessing import get_context
from pathlib import Path
from signal import SIGKILL

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule
from support.sync import Laptop, Office, content, images

from fieldcam.errors import RemoteUnreachableError, StorageFullError
from fieldcam.storage.sync.push import push_folder
from fieldcam.storage.sync.transport import FolderTransport

TAGS = st.lists(st.sampled_from([11, 12, 21, 22]), min_size=1, max_size=2, unique=True)
WHICH = st.integers(0, 1)
MAX_LAPTOPS = 4
HAPPENED: Counter[str] = Counter()
"""Event counts over all runs in this process, for the table of `make test-torture`."""


class CutTransport(FolderTransport):
    """A USB drive that is unplugged or full after some files, leaving a temporary file."""

    def __init__(self, folder: Path, files: int, full: bool) -> None:
        super().__init__(folder)
        self._left, self._full = files, full

    def put(self, root: Path, paths: Sequence[str]) -> Iterator[str]:
        for path in paths:
            if self._left == 0:
                raise StorageFullError("full") if self._full else RemoteUnreachableError("pulled")
            self._left -= 1
            yield from super().put(root, [path])


class SyncMachine(RuleBasedStateMachine):
    """A state machine: after enough syncs, all rows and images are everywhere."""

    def __init__(self) -> None:
        super().__init__()
        self._folder = Path(tempfile.mkdtemp(prefix="sync-faults-"))
        self._inbox = self._folder / "inbox"
        self._laptops = [Laptop(self._folder / name) for name in ("one", "two")]
        self._office = Office(self._folder / "office")
        self._copy = self._folder / "copy"
        self._images: set[str] = set()

    @initialize()
    def both_begin(self) -> None:
        for laptop in self._laptops:
            laptop.walk(11)
            self._images |= images(laptop.path)
        self._office.admit(*self._laptops)

    @rule(which=WHICH, tags=TAGS)
    def walk(self, which: int, tags: list[int]) -> None:
        self._laptops[which].walk(*tags)
        self._images |= images(self._laptops[which].path)

    @precondition(lambda self: len(self._laptops) < MAX_LAPTOPS)
    @rule(which=WHICH)
    def a_disk_is_copied(self, which: int) -> None:
        """Copy a data folder, which makes it a new device that the office admits."""
        HAPPENED["cloned device"] += 1
        clone = self._folder / f"clone {len(self._laptops)}"
        shutil.copytree(self._laptops[which].path, clone)
        self._laptops.append(Laptop(clone))
        self._office.admit(self._laptops[-1])

    @rule(which=WHICH)
    def sync(self, which: int) -> None:
        self._laptops[which].send(self._inbox)

    @rule(which=WHICH, files=st.integers(0, 6), full=st.booleans())
    def sync_is_cut(self, which: int, files: int, full: bool) -> None:
        HAPPENED["full target" if full else "cut transfer"] += 1
        cut = CutTransport(self._inbox, files, full)
        with (
            self._laptops[which].opened() as store,
            suppress(StorageFullError, RemoteUnreachableError),
        ):
            list(push_folder(store, cut, str(self._inbox)))

    @rule(which=WHICH, steps=st.integers(1, 4))
    def sync_is_stopped(self, which: int, steps: int) -> None:
        HAPPENED["stopped sync"] += 1
        with self._laptops[which].opened() as store:
            place = FolderTransport(self._inbox)
            list(islice(push_folder(store, place, str(self._inbox)), steps))

    @rule(
        which=WHICH, action=st.sampled_from(["send", "pull", "ingest"]), after_ms=st.integers(0, 80)
    )
    def a_process_is_killed(self, which: int, action: str, after_ms: int) -> None:
        HAPPENED[f"killed {action}"] += 1
        whose = self._office if action == "ingest" else self._laptops[which]
        running = get_context("fork").Process(target=getattr(whose, action), args=[self._inbox])
        running.start()
        running.join(after_ms / 1000)
        running.kill()
        running.join()
        assert running.exitcode in (0, -SIGKILL)

    @rule()
    def ingest(self) -> None:
        self._office.ingest(self._inbox)

    @rule(which=WHICH)
    def pull(self, which: int) -> None:
        self._laptops[which].pull(self._inbox)

    @rule(place=st.integers(0, 10**6), harm=st.sampled_from(["flip", "truncate", "lose"]))
    def a_file_is_harmed(self, place: int, harm: str) -> None:
        files = sorted(p for p in self._inbox.glob("[lo]*/*/*") if p.is_file())
        if files:
            HAPPENED[f"{harm} a file"] += 1
            _HARMS[harm](files[place % len(files)], place)

    @rule(place=st.integers(0, 10**6))
    def a_log_is_forged(self, place: int) -> None:
        """Add a copy of a log in which photos are discarded, under a name that matches it."""
        if logs := sorted(self._inbox.glob("journal/*/*.jsonl")):
            HAPPENED["forged log"] += 1
            log = logs[place % len(logs)]
            forged = log.read_bytes().replace(b'"action":"accept"', b'"action":"discard"')
            name = f"{log.name.rpartition('-')[0]}-{sha256(forged).hexdigest()}.jsonl"
            log.with_name(name).write_bytes(forged)

    @rule()
    def receipts_are_forged(self) -> None:
        HAPPENED["forged receipts"] += 1
        logs = [str(log.relative_to(self._inbox)) for log in self._inbox.glob("journal/*/*")]
        for receipt in self._inbox.glob("receipts/*/*.json"):
            signed = json.loads(receipt.read_text())
            signed["receipt"] |= {"taken": logs, "missing": []}
            receipt.write_text(json.dumps(signed))

    @rule()
    def the_inbox_is_recorded_or_replayed(self) -> None:
        if self._copy.exists():
            HAPPENED["replayed inbox"] += 1
            shutil.copytree(self._copy, self._inbox, dirs_exist_ok=True)
        elif self._inbox.exists():
            shutil.copytree(self._inbox, self._copy)

    @invariant()
    def nothing_is_confirmed_that_the_office_lacks(self) -> None:
        held = self._office.get_sync_status()
        for laptop in self._laptops:
            assert laptop.get_sync_status().confirmed <= held.captures - held.absent

    @rule()
    def receipts_are_dropped(self) -> None:
        HAPPENED["dropped receipts"] += 1
        shutil.rmtree(self._inbox / "receipts", ignore_errors=True)

    @rule(which=WHICH, days=st.integers(-400, 2))
    def a_clock_is_set(self, which: int, days: int) -> None:
        HAPPENED["clock set"] += 1
        self._laptops[which].clock.wall += timedelta(days=days)

    def teardown(self) -> None:
        try:
            self._check()
        finally:
            shutil.rmtree(self._folder)

    def _check(self) -> None:
        for _ in range(3):
            for laptop in self._laptops:
                laptop.send(self._inbox)
            self._office.ingest(self._inbox)
        for laptop in self._laptops:
            laptop.send(self._inbox)
            standing = laptop.get_sync_status()
            assert standing.confirmed == standing.captures
            assert content(self._office.path) >= content(laptop.path)
        assert images(self._office.path) >= self._images


def _flip(path: Path, place: int) -> None:
    whole = bytearray(path.read_bytes())
    if whole:
        whole[place % len(whole)] ^= 1
        path.write_bytes(whole)


def _truncate(path: Path, place: int) -> None:
    whole = path.read_bytes()
    path.write_bytes(whole[: place % max(len(whole), 1)])


_HARMS: dict[str, Callable[[Path, int], None]] = {
    "flip": _flip,
    "truncate": _truncate,
    "lose": lambda path, place: path.unlink(),
}
