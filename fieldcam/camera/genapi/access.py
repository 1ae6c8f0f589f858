"""Who may read or write a feature, and whom it is meant for."""

from __future__ import annotations

from enum import StrEnum


class Access(StrEnum):
    """A feature's access mode, with the standard's abbreviations."""

    NOT_IMPLEMENTED = "NI"
    """This camera does not have the feature."""
    NOT_AVAILABLE = "NA"
    """The feature is not available with the current settings."""
    WRITE_ONLY = "WO"
    READ_ONLY = "RO"
    READ_WRITE = "RW"

    @property
    def readable(self) -> bool:
        """Whether reading is allowed."""
        return self in (Access.READ_ONLY, Access.READ_WRITE)

    @property
    def writable(self) -> bool:
        """Whether writing is allowed."""
        return self in (Access.WRITE_ONLY, Access.READ_WRITE)

    @property
    def available(self) -> bool:
        """Whether reading or writing is allowed."""
        return self.readable or self.writable

    def intersect(self, other: Access) -> Access:
        """Return the access that both modes allow."""
        if Access.NOT_IMPLEMENTED in (self, other):
            return Access.NOT_IMPLEMENTED
        return _ACCESS[self.readable and other.readable, self.writable and other.writable]

    def locked(self) -> Access:
        """Return this mode without write access."""
        return self.intersect(Access.READ_ONLY)


_ACCESS = {
    (False, False): Access.NOT_AVAILABLE,
    (False, True): Access.WRITE_ONLY,
    (True, False): Access.READ_ONLY,
    (True, True): Access.READ_WRITE,
}


class Visibility(StrEnum):
    """The user level that a feature is intended for."""

    BEGINNER = "Beginner"
    EXPERT = "Expert"
    GURU = "Guru"
    INVISIBLE = "Invisible"
