"""Every transport stores the same tree: a folder, rsync over ssh, and an object store."""

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from hashlib import sha256
from pathlib import Path
from shutil import which
from urllib.request import Request, urlopen

import pytest
from loopback_ssh import find_skip_reason, serve_inbox
from support.prerequisites import skip_unless_required
from support.sync import Laptop, Office, content, images

from fieldcam.errors import InputError, RemoteError, RemoteUnreachableError
from fieldcam.storage.sync.layout import get_object_path
from fieldcam.storage.sync.remotes import (
    normalize_address,
    normalize_existing_address,
    open_inbox,
    open_remote,
)

pytestmark = pytest.mark.integration

Served = Callable[[Path], Iterator[str]]


@contextmanager
def folder(tmp_path: Path) -> Iterator[str]:
    yield str(tmp_path / "inbox")


@contextmanager
def ssh(tmp_path: Path) -> Iterator[str]:
    if reason := find_skip_reason():
        skip_unless_required(reason)
    (tmp_path / "inbox").mkdir()
    path = os.environ["PATH"]
    with serve_inbox(tmp_path / "ssh", tmp_path / "inbox") as programs:
        os.environ["PATH"] = f"{programs}:{path}"
        try:
            yield "office:"
        finally:
            os.environ["PATH"] = path


@contextmanager
def object_store(tmp_path: Path) -> Iterator[str]:
    try:
        from moto.server import ThreadedMotoServer
    except ImportError:
        skip_unless_required("moto is not installed")
    server = ThreadedMotoServer("127.0.0.1", port=0, verbose=False)
    server.start()
    host, port = server.get_host_and_port()
    address = f"http://{host}:{port}"
    with pytest.MonkeyPatch.context() as patched:
        for name, value in {
            "AWS_ACCESS_KEY_ID": "crew",
            "AWS_SECRET_ACCESS_KEY": "secret",
            "AWS_REGION": "us-east-1",
            "AWS_ENDPOINT_URL": address,
            "AWS_ALLOW_HTTP": "true",
            "AWS_EC2_METADATA_DISABLED": "true",
        }.items():
            patched.setenv(name, value)
        # The server keeps its contents between tests, so each test needs its own bucket.
        bucket = sha256(str(tmp_path).encode()).hexdigest()[:20]
        urlopen(Request(f"{address}/{bucket}", method="PUT")).close()
        yield f"s3://{bucket}/season"
    server.stop()


WAYS = {"folder": folder, "ssh": ssh, "object store": object_store}


@pytest.fixture(params=list(WAYS.values()), ids=list(WAYS))
def target(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    with request.param(tmp_path) as name:
        yield name


def test_captures_are_pushed_confirmed_and_pulled(target: str, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    spare = Laptop(tmp_path / "spare")
    laptop.walk(11, 12)
    assert laptop.send(target)[-1] == (2, 2)
    office.admit(laptop)
    inbox = str(tmp_path / "inbox") if target == "office:" else target
    assert not office.ingest(inbox).refused
    assert images(office.path) == images(laptop.path)
    assert laptop.send(target) == [(0, 0), (0, 0)]
    assert laptop.get_sync_status().confirmed == 2
    spare.pull(target)
    assert content(spare.path) >= content(laptop.path)
    assert images(spare.path) == images(laptop.path)


def test_existing_and_corrupt_files_are_not_sent(target: str, tmp_path: Path) -> None:
    here = tmp_path / "here"
    names = [f"{sha256(each).hexdigest()}.pgm" for each in (b"one", b"two", b"gone")]
    for name, file in zip(names[:2], (b"one", b"two"), strict=True):
        (here / get_object_path(name)).parent.mkdir(parents=True, exist_ok=True)
        (here / get_object_path(name)).write_bytes(file)
    paths = list(map(get_object_path, names))
    way = open_remote(target)
    assert way.list("objects") == {}
    for _ in range(2):
        assert set(way.put(here, paths)) == set(paths[:2])
    assert way.list("objects") == {paths[0]: 3, paths[1]: 3}
    back = tmp_path / "back"
    back.mkdir()
    assert set(way.get(paths, back)) == set(paths[:2])
    assert (back / paths[1]).read_bytes() == b"two"


def test_a_corrupt_file_is_sent_again(target: str, tmp_path: Path) -> None:
    laptop, office = Laptop(tmp_path / "laptop"), Office(tmp_path / "office")
    laptop.walk(11)
    laptop.send(target)
    office.admit(laptop)
    name = str(tmp_path / "inbox") if target == "office:" else target
    inbox = open_inbox(name)
    for path in (min(inbox.list("objects")), min(inbox.list("journal"))):
        inbox.write(path, b"spoiled")
        if target == "office:":  # The key may not overwrite it, so the office must remove it.
            os.utime(Path(name) / path, (0, 0))
    for _ in range(3):
        office.ingest(name)
        laptop.send(target)
    assert images(office.path) == images(laptop.path)
    assert laptop.get_sync_status().confirmed == 1


def test_unknown_or_unreachable_host_is_reported(tmp_path: Path) -> None:
    with ssh(tmp_path) as name:
        known, let_in = tmp_path / "ssh/known", tmp_path / "ssh/authorized"
        host, _, key = known.read_text().partition(" ")
        other = (tmp_path / "ssh/laptop.pub").read_text()
        for file, text, message in (
            (known, "", "key is unknown"),
            (known, f"{host} {other}", "key has changed. Either"),
            (known, f"{host} {key}", ""),
            (
                let_in,
                let_in.read_text().replace("/inbox", "/gone"),
                "refused the request: .*does not exist",
            ),
            (let_in, "", "denied access to this laptop"),
        ):
            file.write_text(text)
            with pytest.raises(RemoteError, match=message) if message else nullcontext():
                open_remote(name).list("log")
    with pytest.raises(RemoteUnreachableError, match="Cannot reach the remote"):
        open_remote("office:").list("log")


@pytest.mark.parametrize("text", ["", " ", "ftp://x/y", "ssh://crew@office/inbox", "S3://bucket/x"])
def test_unsupported_url_is_not_treated_as_folder(text: str) -> None:
    with pytest.raises(InputError) as refused:
        normalize_address(text)
    assert "HOST:FOLDER" in refused.value.hint


def test_option_like_target_is_treated_as_path(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(InputError, match="is a file"):
        normalize_address(str(tmp_path / "file"))
    with pytest.raises(InputError, match="another machine"):
        open_inbox("crew@office:inbox")
    with pytest.raises(InputError, match="does not exist"):
        normalize_existing_address(str(tmp_path / "gone"))
    assert normalize_address("-oProxyCommand=x:") == str(Path("-oProxyCommand=x:").absolute())


@pytest.mark.parametrize(
    "text", ["s3://id:sesame@bucket/x", "s3://id:a/sesame@bucket", "sftp://crew:sesame@office/x"]
)
def test_secret_in_a_url_is_neither_stored_nor_printed(text: str) -> None:
    with pytest.raises(InputError) as refused:
        normalize_address(text)
    assert "sesame" not in str(refused.value)


def test_rsync_without_fsync_is_supported(tmp_path: Path) -> None:
    laptop = Laptop(tmp_path / "laptop")
    laptop.walk(11)
    with ssh(tmp_path) as name:
        old = tmp_path / "ssh/bin/rsync"
        refusal = "echo 'rsync: --fsync: unknown option' >&2; exit 1"
        old.write_text(
            f'#!/bin/sh\ncase "$*" in *--fsync*) {refusal};; esac\nexec {which("rsync")} "$@"\n'
        )
        old.chmod(0o755)
        assert laptop.send(name)[-1] == (1, 1)
    assert images(tmp_path / "inbox") == images(laptop.path)


def test_login_banner_does_not_replace_the_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = tmp_path / "rsync"
    printed = "Welcome to the farm!\nssh: connect to host office port 22: No route to host"
    program.write_text(f"#!/bin/sh\necho '{printed}' >&2; exit 255\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    with pytest.raises(RemoteUnreachableError, match="No route to host"):
        open_remote("office:").list("log")
