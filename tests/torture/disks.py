"""A model of what a power cut can leave on disk after any recorded system call.

It follows ext4: fsync of a file makes its content and name durable, and fsync of a folder makes the
names in it durable. Any part of the remaining changes may or may not survive. Data survives by
sector, so a single write can be torn.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from torture.traces import Call

SECTOR_BYTES = 512


@dataclass(eq=False, slots=True)
class File:
    """A file's durable content and its pending writes."""

    durable: bytes = b""
    pending: list[Patch] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class Patch:
    """A write or a truncation."""

    at: int
    data: bytes | None
    """None means that the file was truncated at `at`."""
    ended: int
    """The trace line on which the call ended."""


@dataclass(frozen=True, slots=True)
class Renaming:
    """A change to the names in a folder."""

    removed: Path | None
    added: Path | None
    file: File | None
    """The file that the added name refers to, or None for a folder."""
    ended: int


Keep = Callable[[], bool]


class Disk:
    """A replay of system calls. `contents` gives what a power cut now could leave."""

    def __init__(self, root: Path) -> None:
        """Model only `root` and the paths inside it."""
        self._root = root
        self._names: dict[Path, File | None] = {}
        """The durable names; None stands for a folder."""
        self._changes: list[Renaming] = []
        self._live: dict[Path, File | None] = {root.parent: None}
        """The names that running programs see."""
        self.changed = False
        """Set by the most recent call."""
        self._open: dict[int, tuple[Path, File | None, int]] = {}
        """The path, file and offset of each descriptor."""

    def replay(self, call: Call) -> bytes:
        """Apply a call and return anything that it wrote to stdout."""
        self.changed = False
        if call.name == "write" and call.numbers[0] == 1:
            self.changed = True
            return call.texts[0]
        step: Callable[[Call], None] | None = getattr(self, f"_on_{call.name}", None)
        if step is not None:
            step(call)
        return b""

    def contents(self, keep: Keep) -> Iterator[tuple[Path, bytes | None]]:
        """Yield folders (None) and files; `keep` decides which pending changes survive."""
        names = dict(self._names)
        for change in self._changes:
            if keep():
                _rename(names, change)
        for path in sorted(names):
            file = names[path]
            yield path, None if file is None else _apply_patches(file.durable, file.pending, keep)

    def _on_openat(self, call: Call) -> None:
        path = call.paths[-1]
        if not path.is_relative_to(self._root) and path != self._root.parent:
            return
        if path not in self._live:
            self._live[path] = made = File()
            self._changes.append(Renaming(None, path, made, call.ended))
        file = self._live[path]
        if file is not None and "O_TRUNC" in call.arguments:
            file.pending.append(Patch(0, None, call.ended))
        self._open[call.result] = (path, file, 0)

    def _on_close(self, call: Call) -> None:
        self._open.pop(call.numbers[0], None)

    def _on_lseek(self, call: Call) -> None:
        if call.numbers[0] in self._open:
            path, file, _ = self._open[call.numbers[0]]
            self._open[call.numbers[0]] = (path, file, call.result)

    def _on_write(self, call: Call) -> None:
        descriptor = call.numbers[0]
        if descriptor in self._open:
            path, file, offset = self._open[descriptor]
            self._put(file, offset, call)
            self._open[descriptor] = (path, file, offset + call.result)

    def _on_pwrite64(self, call: Call) -> None:
        if call.numbers[0] in self._open:
            self._put(self._open[call.numbers[0]][1], call.numbers[-1], call)

    def _put(self, file: File | None, offset: int, call: Call) -> None:
        assert file is not None
        self.changed = True
        file.pending.append(Patch(offset, call.texts[-1][: call.result], call.ended))

    def _on_ftruncate(self, call: Call) -> None:
        if call.numbers[0] in self._open:
            _, file, _ = self._open[call.numbers[0]]
            assert file is not None
            self.changed = True
            file.pending.append(Patch(call.numbers[-1], None, call.ended))

    def _on_fsync(self, call: Call) -> None:
        if call.numbers[0] not in self._open:
            return
        self.changed = True
        path, file, _ = self._open[call.numbers[0]]
        if file is None:
            self._settle(lambda change: path in _folders(change) and change.ended < call.began)
            return
        covered = [patch for patch in file.pending if patch.ended < call.began]
        file.durable = _apply_patches(file.durable, covered, lambda: True)
        file.pending = [patch for patch in file.pending if patch not in covered]
        self._settle(lambda change: change.file is file and change.removed is None)

    _on_fdatasync = _on_fsync

    def _on_rename(self, call: Call) -> None:
        old, new = call.paths
        if old not in self._live:
            return
        self._live[new] = self._live.pop(old)
        self._changes.append(Renaming(old, new, self._live[new], call.ended))

    def _on_unlink(self, call: Call) -> None:
        if self._live.pop(call.paths[0], None) is not None:
            self._changes.append(Renaming(call.paths[0], None, None, call.ended))

    def _on_mkdir(self, call: Call) -> None:
        if call.paths[0].is_relative_to(self._root):
            self._live[call.paths[0]] = None
            self._changes.append(Renaming(None, call.paths[0], None, call.ended))

    def _settle(self, durable: Callable[[Renaming], bool]) -> None:
        """Make changes durable, keeping the order of those that affect the same name."""
        for change in [change for change in self._changes if durable(change)]:
            names = _names(change)
            while change in self._changes:
                first = next(each for each in self._changes if names & _names(each))
                _rename(self._names, first)
                self._changes.remove(first)


def keep_fraction(chance: Random, fraction: float) -> Keep:
    """Return a `Keep` function that keeps the given fraction of pending changes."""
    return lambda: chance.random() < fraction


def _names(change: Renaming) -> set[Path]:
    return {path for path in (change.removed, change.added) if path is not None}


def _folders(change: Renaming) -> set[Path]:
    return {path.parent for path in _names(change)}


def _rename(names: dict[Path, File | None], change: Renaming) -> None:
    if change.removed is not None:
        names.pop(change.removed, None)
    if change.added is not None:
        names[change.added] = change.file


def _apply_patches(durable: bytes, patches: Iterable[Patch], keep: Keep) -> bytes:
    content = bytearray(durable)
    for patch in patches:
        if patch.data is None:
            if keep():
                del content[patch.at :]
                content.extend(bytes(patch.at - len(content)))
            continue
        for start in range(0, len(patch.data), SECTOR_BYTES):
            if keep():
                _overwrite(content, patch.at + start, patch.data[start : start + SECTOR_BYTES])
    return bytes(content)


def _overwrite(content: bytearray, at: int, data: bytes) -> None:
    content.extend(bytes(max(0, at - len(content))))
    content[at : at + len(data)] = data
