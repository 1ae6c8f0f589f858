"""Which device writes: a random id, kept together with the machine it was made on."""

from dataclasses import dataclass
from socket import gethostname

from sqlite_utils import Database

from fieldcam.store.clock import get_machine_id, now
from fieldcam.store.connection import fetch_rows, get_database_path, write_transaction
from fieldcam.store.journal import Clock, append
from fieldcam.store.rows.orchard import Device
from fieldcam.store.rows.row import Draft, new_id
from fieldcam.store.sent_rows import find_last_pushed_seq
from fieldcam.values import EntryId


@dataclass(frozen=True, slots=True)
class Identity:
    """The device that writes to this database on this machine."""

    device: EntryId
    copied: bool
    """Whether the database came from another machine or a cloned disk."""
    lacks_rows: bool = False
    """Whether the database has fewer rows than were pushed, as after recovery or a restore."""


def identify(database: Database, machine: str | None = None, clock: Clock = now) -> Identity:
    """Return this machine's device identity, creating one if necessary.

    A copied database, or one that lost its last rows, gets a new device ID. Otherwise different
    rows would get the same sequence numbers, and new rows would count as already pushed.
    """
    machine = machine or get_machine_id()
    with write_transaction(database):
        known = fetch_rows(
            database,
            "SELECT device.id, device.machine FROM local_device JOIN device ON device.id ="
            " local_device.device ORDER BY local_device.rowid DESC",
        )
        copied = bool(known) and known[-1]["machine"] != machine
        local = next((row["id"] for row in known if row["machine"] == machine), None)
        if local is not None and not _lacks_rows(database, local):
            return Identity(local, copied)
        device = new_id()
        append(database, device, Draft(Device(machine, gethostname()), device), clock=clock)
        database.execute("INSERT INTO local_device (device) VALUES (?)", [device])
    return Identity(device, copied, lacks_rows=local is not None)


def _lacks_rows(database: Database, device: EntryId) -> bool:
    (here,) = fetch_rows(database, "SELECT max(seq) AS last FROM entry WHERE device = ?", device)
    return bool(here["last"] < find_last_pushed_seq(get_database_path(database).parent, device))
