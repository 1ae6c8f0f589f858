"""The transport for S3-compatible object stores. Each file is one atomic request.

The endpoint and credentials come from the usual variables, such as AWS_ENDPOINT_URL and
AWS_ACCESS_KEY_ID.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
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
from fieldcam.storage.sync.transport import transfer_in_parallel

if TYPE_CHECKING:
    from obstore.store import S3Store


CONNECT_TIMEOUT, REQUEST_TIMEOUT = timedelta(seconds=15), timedelta(seconds=120)
"""The connection and request timeouts."""
_NO_CREDENTIALS = ("169.254.", "MissingAccessKeyId", "MissingSecretAccessKey")
"""The first is the EC2 metadata address, where obstore looks for credentials last."""


class ObjectStoreTransport:
    """A transport to an S3 bucket, which never overwrites logs or objects."""

    def __init__(self, url: str) -> None:
        """Connect to s3://BUCKET/DIR, raising MissingExtraError if obstore is not installed."""
        try:
            from obstore.store import S3Store
        except ImportError as error:
            raise MissingExtraError.for_package("Syncing to an object store", "obstore") from error
        with _translate_errors():
            self._store: S3Store = S3Store.from_url(
                url,
                client_options={
                    "connect_timeout": CONNECT_TIMEOUT,
                    "timeout": REQUEST_TIMEOUT,
                    "allow_http": os.environ.get("AWS_ENDPOINT_URL", "").startswith("http:"),
                },
                retry_config={"max_retries": 3, "retry_timeout": timedelta(seconds=30)},
            )

    def list(self, *folders: str) -> dict[str, int]:
        """Return the size of each file under these folders."""
        import obstore

        with _translate_errors():
            found = (obstore.list(self._store, prefix=folder) for folder in folders)
            return {
                item["path"]: item["size"] for batch in chain.from_iterable(found) for item in batch
            }

    def put(self, root: Path, paths: Sequence[str]) -> Iterator[str]:
        """Upload files, yielding each path once it is stored."""
        with _translate_errors():
            yield from transfer_in_parallel(partial(self._create, root), paths)

    def get(self, paths: Sequence[str], root: Path) -> Iterator[str]:
        """Download files, yielding each path once it has arrived."""
        with _translate_errors():
            yield from transfer_in_parallel(partial(self._fetch, root), paths)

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

    def _create(self, root: Path, path: str) -> bool:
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
            obstore.put(self._store, path, content, mode="create", use_multipart=False)
        return True

    def _fetch(self, root: Path, path: str) -> bool:
        """Download a file into `root`, returning False if the bucket does not have it."""
        import obstore

        try:
            content = bytes(obstore.get(self._store, path).bytes())
        except FileNotFoundError:
            return False
        write_durably(root / path, content)
        return True


@contextmanager
def _translate_errors() -> Iterator[None]:
    """Translate obstore's errors into RemoteError."""
    from obstore.exceptions import BaseError, GenericError

    try:
        yield
    except (FileNotFoundError, GenericError) as error:
        if isinstance(error, FileNotFoundError) or "NoSuchBucket" in str(error):
            raise RemoteError(
                "The bucket does not exist.", "Create it, or check its name."
            ) from error
        if any(sign in str(error) for sign in _NO_CREDENTIALS):
            raise RemoteError(
                "The object store credentials are not set.",
                "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.",
            ) from error
        raise RemoteUnreachableError(
            "Cannot reach the object store.", "Check the network and AWS_ENDPOINT_URL."
        ) from error
    except BaseError as error:
        raise RemoteError(
            f"The object store refused the request: {type(error).__name__.removesuffix('Error')}.",
            "Check the bucket name and the credentials.",
        ) from error
