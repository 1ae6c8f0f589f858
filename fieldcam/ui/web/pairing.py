"""Pairing of one browser by a one-time link, and the file that remembers it across restarts."""

import hashlib
import hmac
import os
import secrets
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from threading import Lock

import msgspec

from fieldcam._util import system
from fieldcam._util.atomic import translate_disk_errors, write_durably
from fieldcam._util.paths import UserFolder, get_user_folder
from fieldcam.errors import StorageError
from fieldcam.ui.web.addresses import ListenAddress

SECRET_LIFETIME_S = 600.0
SECRET_BYTES = 16
"""With more, the link's QR code would not fit a terminal of 24 rows."""


@dataclass(frozen=True, slots=True)
class PairedBrowser:
    """The address at which a browser was paired, and the hash of its cookie."""

    address: ListenAddress
    cookie_sha256: str


class BrowserPairing:
    """The one browser that may use a data folder's viewfinder. Any thread may call it.

    Its file is in the user's state folder, which is never synced or backed up.
    """

    def __init__(self, data: Path) -> None:
        """Load the pairing of a data folder. A missing or damaged file admits nobody."""
        # A browser that was paired for the demo must not control a real walk.
        folder_hash = hashlib.sha256(os.fsencode(data.resolve())).hexdigest()[:12]
        self.cookie_name = f"fieldcam-{folder_hash}"
        self.browser: PairedBrowser | None = None
        self.is_saved = True
        """Whether the paired browser will be remembered after a restart."""
        self.was_link_reused = False
        """Whether another browser has tried the last link after it was used."""
        self._used_sha256 = ""
        self._lock = Lock()
        self._secret = ""
        self._issued_ns = 0
        self._path: Path | None = None
        if (state := get_user_folder(UserFolder.STATE)) is not None:
            self._path = state / "fieldcam" / f"viewfinder-{folder_hash}.json"
            with suppress(OSError, ValueError):
                self.browser = msgspec.json.decode(self._path.read_bytes(), type=PairedBrowser)

    @property
    def secret(self) -> str:
        """The link's secret, or an empty string once it is used or has expired."""
        return "" if self.has_expired else self._secret

    @property
    def has_expired(self) -> bool:
        """Whether nobody has used the last secret in time."""
        # Tethering often makes the laptop correct its wall clock.
        age_s = (system.get_uptime_ns() - self._issued_ns) / 1e9
        return bool(self._secret) and age_s >= SECRET_LIFETIME_S

    def renew_secret(self) -> None:
        """Replace the secret. The paired browser keeps its access until the new one is used."""
        with self._lock:
            self._secret = secrets.token_urlsafe(SECRET_BYTES)
            self._issued_ns = system.get_uptime_ns()
            self.was_link_reused = False

    def is_valid(self, secret: str) -> bool:
        """Return whether a secret would pair a browser now."""
        expected = self.secret
        return bool(expected) and _matches(secret, _hash(expected))

    def redeem(self, secret: str, address: ListenAddress, cookie: str = "") -> str | None:
        """Pair a browser in place of the last, and return its cookie, or None for a bad secret.

        The browser that is already paired keeps its `cookie`, so that its other tabs stay open.
        """
        with self._lock:
            if not self.is_valid(secret):
                return None
            if not self.is_paired(cookie):
                cookie = secrets.token_urlsafe()
            self.browser = PairedBrowser(address, _hash(cookie))
            self._secret = ""
            self._used_sha256 = _hash(secret)
            self.is_saved = self._save()
            return cookie

    def record_refusal(self, secret: str) -> bool:
        """Note that a browser's secret was refused, and return whether another had used it."""
        is_used = _matches(secret, self._used_sha256)
        if is_used and not self.secret:
            self.was_link_reused = True
        return is_used

    def is_paired(self, cookie: str) -> bool:
        """Return whether a cookie is that of the paired browser."""
        browser = self.browser
        return browser is not None and _matches(cookie, browser.cookie_sha256)

    def revoke(self) -> None:
        """Invalidate the secret and the cookie, raising StorageError if the file remains."""
        with self._lock:
            self._secret = ""
            self.browser = None
            self.is_saved = True
            self._delete_file()

    def _save(self) -> bool:
        if self._path is None:
            return False
        try:
            self._delete_file()  # A full disk must not bring back the previous browser.
            write_durably(self._path, msgspec.json.encode(self.browser), mode=0o600)
        except StorageError:
            return False
        return True

    def _delete_file(self) -> None:
        if self._path is not None:
            with translate_disk_errors(self._path):
                self._path.unlink(missing_ok=True)


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()


def _matches(text: str, sha256: str) -> bool:
    return hmac.compare_digest(_hash(text).encode(), sha256.encode())
