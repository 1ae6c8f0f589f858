"""The transport for S3-compatible object stores. Each file is one atomic request.

The endpoint and credentials come from the usual variables, such as AWS_ENDPOINT_URL and
AWS_ACCESS_KEY_ID.
"""

from __future__ import annotations

import math
import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import timedelta
from functools import partial
from hashlib import sha256
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam._util.atomic import write_durably
from fieldcam.errors import MissingExtraError, RemoteError, RemoteUnreachableError
from fieldcam.storage.sync.layout import REFUSED_FOLDER, get_hash_from_name
from fieldcam.storage.sync.transport import (
    PARALLEL_TRANSFERS,
    get_regular_file_size,
    transfer_in_parallel,
)

if TYPE_CHECKING:
    from obstore.store import S3Store


CONNECT_TIMEOUT, REQUEST_TIMEOUT = timedelta(seconds=15), timedelta(seconds=120)
"""The timeouts of a connection, and of a request without the time for its file."""
SLOWEST_LINK_BYTES_PER_S = 25_000
"""0.2 Mbit/s. obstore's timeout covers a whole request, however steadily its data flows."""
_KEYS_HINT = "Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
_CAUSES = {
    r"169\.254\.|MissingAccessKeyId|MissingSecretAccessKey": (
        # That is the EC2 metadata address, where obstore looks for credentials last.
        "The object store credentials are not set.",
        "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.",
    ),
    r"NoSuchBucket": ("The bucket does not exist.", "Create it, or check its name."),
    r"InvalidAccessKeyId|SignatureDoesNotMatch": ("The object store rejected the key.", _KEYS_HINT),
    r"RequestTimeTooSkewed": (
        "The object store rejected the request, because this computer's clock is wrong.",
        "Set the date, the time and the time zone.",
    ),
    r"ExpiredToken|InvalidToken|TokenRefreshRequired": (
        "The object store's session token has expired or is invalid.",
        "Renew AWS_SESSION_TOKEN, or use a permanent key.",
    ),
    r"Received redirect|AuthorizationHeaderMalformed|IllegalLocationConstraint": (
        "The bucket is in another region.",
        "Set AWS_REGION to the bucket's region.",
    ),
    r"status code: 507|StorageFull|QuotaExceeded|[Cc]ap exceeded": (
        "The object store is full.",
        "Free some space there, or raise its quota.",
    ),
    r"status code: 501": (
        "The object store does not support conditional uploads, which keep files from being"
        " overwritten.",
        "Use another store, an SSH host or a folder.",
    ),
    r"AccessDenied": (
        "The object store denied access to the bucket.",
        "Give this key permission to list, read and write it.",
    ),
    r"InvalidCertificate": (
        "The object store's certificate is not valid.",
        "Check this computer's clock and AWS_ENDPOINT_URL.",
    ),
}
"""The message and the remedy for each pattern in an error's text. obstore has no error codes."""
_NO_ANSWER = "HTTP error:"
_ANSWER = re.compile(r"status code: (\d+[\w ]*)(?:.*?<Code>(\w{1,60})</Code>)?", re.DOTALL)


class ObjectStoreTransport:
    """A transport to an S3 bucket, which never overwrites logs or objects."""

    def __init__(self, url: str) -> None:
        """Connect to s3://BUCKET/DIR, raising MissingExtraError if obstore is not installed."""
        self._url = url
        self._store = _connect(url)
        self._sizes: dict[str, int] = {}
        """The size of each file that has been listed."""

    def list(self, *folders: str) -> dict[str, int]:
        """Return the size of each file under these folders."""
        import obstore

        with _translate_errors():
            found = (obstore.list(self._store, prefix=folder) for folder in folders)
            sizes = {
                item["path"]: item["size"] for batch in chain.from_iterable(found) for item in batch
            }
        self._sizes |= sizes
        return sizes

    def put(self, root: Path, paths: Sequence[str]) -> Iterator[str]:
        """Upload files, yielding each path once it is stored."""
        store = _connect(self._url, (get_regular_file_size(root / path) for path in paths))
        with _translate_errors():
            yield from transfer_in_parallel(partial(_create, store, root), paths)

    def get(self, paths: Sequence[str], root: Path) -> Iterator[str]:
        """Download files, yielding each path once it has arrived."""
        store = _connect(self._url, (self._sizes.get(path, 0) for path in paths))
        with _translate_errors():
            yield from transfer_in_parallel(partial(_fetch, store, root), paths)

    def write(self, path: str, content: bytes) -> None:
        """Write one file, replacing any existing one."""
        import obstore

        with _translate_errors():
            obstore.put(self._store, path, content)

    def quarantine(self, path: str) -> None:
        """Move a corrupted file to the `refused` folder."""
        import obstore

        with _translate_errors():
            obstore.rename(self._store, path, f"{REFUSED_FOLDER}/{path}")

    def is_settled(self, path: str) -> bool:
        """Return True, because an object appears only once its upload has ended."""
        return True


def _connect(url: str, sizes_bytes: Iterable[int] = ()) -> S3Store:
    """Return a client that leaves time for files of these sizes, which share the link."""
    try:
        from obstore.store import S3Store
    except ImportError as error:
        raise MissingExtraError.for_package("Syncing to an object store", "obstore") from error
    transfer_s = max(sizes_bytes, default=0) * PARALLEL_TRANSFERS / SLOWEST_LINK_BYTES_PER_S
    with _translate_errors():
        return S3Store.from_url(
            url,
            client_options={
                "connect_timeout": CONNECT_TIMEOUT,
                "timeout": REQUEST_TIMEOUT + timedelta(seconds=math.ceil(transfer_s)),
                "allow_http": os.environ.get("AWS_ENDPOINT_URL", "").startswith("http:"),
            },
            retry_config={"max_retries": 3, "retry_timeout": timedelta(seconds=30)},
        )


def _create(store: S3Store, root: Path, path: str) -> bool:
    """Upload a file unless it already exists in the bucket.

    Returns False if the local file is unreadable or does not match the hash in its name.
    """
    import obstore
    from obstore.exceptions import AlreadyExistsError

    try:
        content = (root / path).read_bytes()
    except OSError:
        return False
    if sha256(content).hexdigest() != get_hash_from_name(path):
        return False
    with suppress(AlreadyExistsError):
        obstore.put(store, path, content, mode="create", use_multipart=False)
    return True


def _fetch(store: S3Store, root: Path, path: str) -> bool:
    """Download a file into `root`, returning False if the bucket does not have it."""
    import obstore

    try:
        content = bytes(obstore.get(store, path).bytes())
    except FileNotFoundError:
        return False
    write_durably(root / path, content)
    return True


@contextmanager
def _translate_errors() -> Iterator[None]:
    """Translate obstore's errors into RemoteError."""
    from obstore.exceptions import BaseError

    try:
        yield
    except (FileNotFoundError, BaseError) as error:
        raise _make_error(str(error)) from error


def _make_error(text: str) -> RemoteError:
    """Explain one of obstore's errors. The store is unreachable only if it gave no answer."""
    for pattern, explanation in _CAUSES.items():
        if re.search(pattern, text):
            return RemoteError(*explanation)
    if answer := _ANSWER.search(text):
        reason = ", ".join(filter(None, answer.groups()))
    elif _NO_ANSWER in text:
        return RemoteUnreachableError(
            "Cannot reach the object store.", "Check the network and AWS_ENDPOINT_URL."
        )
    else:
        reason = text.partition("\n")[0].rstrip(".")
    return RemoteError(
        f"The object store refused the request: {reason}.",
        "Check the bucket name, the credentials and AWS_ENDPOINT_URL.",
    )
