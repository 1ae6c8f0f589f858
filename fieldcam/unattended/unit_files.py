"""The files by which systemd and udev run fieldcam: put in place, and taken away again.

Each that is put in place begins with the checksum of the rest. What somebody else wrote or
changed is thereby known, and left alone.
"""

import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from hashlib import sha256
from pathlib import Path

import fieldcam
from fieldcam.disk.durable import make_folder, write_durably

SHIPPED = Path(fieldcam.__file__).parent / "systemd"
UNITS = Path("etc/systemd/system")
RULES = Path("etc/udev/rules.d")
_BY_FOLDER = (Path("etc/sysusers.d"), Path("etc/tmpfiles.d"))
"""The destinations chosen by folder name, because all their files end in `.conf`."""
PROGRAM = Path("usr/local/bin/fieldcam")
"""The link that puts the program on every user's PATH."""
_STARTED = re.compile(r"(?:(?<=^ExecStart=)|(?<=^    ))fieldcam(?=\s)", re.MULTILINE)
"""Matches the program name at the start of a command or continuation line."""
_SEAL = "# Put here by `fieldcam systemd install`; sha256 of the rest: "


class Placing(StrEnum):
    """The outcome for one file."""

    WRITTEN = "written"
    AS_IT_WAS = "unchanged"
    KEPT = "kept because someone else wrote or changed it"
    REMOVED = "removed"


@dataclass(frozen=True, slots=True)
class UnitFile:
    """A file to install, with its path relative to the root folder."""

    place: Path
    text: str

    @property
    def sealed(self) -> str:
        """The text with its checksum header."""
        return f"{_SEAL}{_digest(self.text)}\n{self.text}"


def unit_files(program: Path = Path("fieldcam")) -> tuple[UnitFile, ...]:
    """Return all bundled files, set up to run this program."""
    started = shlex.quote(str(program)).replace("%", "%%")
    found = sorted(path for path in SHIPPED.rglob("*") if path.is_file())
    return tuple(
        UnitFile(_place(path), _STARTED.sub(lambda _: started, path.read_text(encoding="utf-8")))
        for path in found
    )


def put_in_place(root: Path, program: Path) -> Iterator[tuple[Path, Placing]]:
    """Install all files under a root folder, raising StorageError if one cannot be written."""
    for file in unit_files(program):
        target = root / file.place
        found = _text(target) if target.exists() else None
        if found == file.sealed:
            yield target, Placing.AS_IT_WAS
        elif found is None or _is_ours(found):
            write_durably(target, file.sealed.encode())
            yield target, Placing.WRITTEN
        else:
            yield target, Placing.KEPT


def link_program(root: Path, program: Path) -> tuple[Path, Placing]:
    """Link the program into /usr/local/bin, unless another one has that name."""
    link = root / PROGRAM
    if link.resolve() == program.resolve():
        return link, Placing.AS_IT_WAS
    if link.exists():
        return link, Placing.KEPT
    link.unlink(missing_ok=True)  # Remove a broken link.
    make_folder(link.parent)
    link.symlink_to(program)
    return link, Placing.WRITTEN


def unlink_program(root: Path, program: Path) -> Iterator[tuple[Path, Placing]]:
    """Remove the link if it points to this program."""
    link = root / PROGRAM
    if link.is_symlink() and link.readlink() == program:
        link.unlink()
        yield link, Placing.REMOVED


def take_away(root: Path) -> Iterator[tuple[Path, Placing]]:
    """Remove the installed files, including those of other versions."""
    shipped = {root / file.place for file in unit_files()}
    folders = [root / folder for folder in (UNITS, RULES, *_BY_FOLDER)]
    for path in sorted(path for folder in folders for path in folder.rglob("*")):
        # Links belong to systemd, which creates them when a unit is enabled.
        if path.is_symlink() or not path.is_file():
            continue
        if _is_ours(_text(path)):
            path.unlink()
            if path.parent not in folders:
                with suppress(OSError):  # The folder may hold other files.
                    path.parent.rmdir()
            yield path, Placing.REMOVED
        elif path in shipped:
            yield path, Placing.KEPT


def _place(path: Path) -> Path:
    below = path.relative_to(SHIPPED)
    if path.suffix == ".rules":
        return RULES / below
    named = next((folder for folder in _BY_FOLDER if folder.name == path.parent.name), UNITS)
    return named / (below if named is UNITS else below.name)


def _text(path: Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace")


def _is_ours(text: str) -> bool:
    """Return whether a file is unchanged since it was installed."""
    seal, _, rest = text.partition("\n")
    return seal == f"{_SEAL}{_digest(rest)}"


def _digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()
