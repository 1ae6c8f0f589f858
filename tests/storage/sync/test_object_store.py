"""An object store's refusals are errors with their cause, and a slow link is waited for."""

import os
import threading
from collections.abc import Iterator
from datetime import timedelta
from hashlib import sha256
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from time import sleep

import pytest
from support.cli import Capture, run
from support.sync import Laptop

from fieldcam.errors import ExitCode
from fieldcam.storage.sync import s3
from fieldcam.storage.sync.state import RemoteState, save_state

pytestmark = pytest.mark.integration
URL = "s3://orchard/season"


class Bucket(ThreadingHTTPServer):
    """An empty bucket on loopback. Status 0 hangs up without an answer."""

    failing_methods = ""
    status = 200
    code = ""
    upload_s = 0.0


class Request(BaseHTTPRequestHandler):
    server: Bucket

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        self._answer("<ListBucketResult></ListBucketResult>")

    def do_PUT(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        sleep(self.server.upload_s)
        self._answer("")

    def _answer(self, text: str) -> None:
        status = 200
        if self.command in self.server.failing_methods:
            status, text = self.server.status, f"<Error><Code>{self.server.code}</Code></Error>"
        if status:
            self.send_response(status)
            self.send_header("Content-Length", str(len(text)))
            self.send_header("ETag", '"0"')
            self.end_headers()
            self.wfile.write(text.encode())


@pytest.fixture
def bucket(monkeypatch: pytest.MonkeyPatch) -> Iterator[Bucket]:
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    with Bucket(("127.0.0.1", 0), Request) as server:
        for name, value in {
            "AWS_ENDPOINT_URL": f"http://127.0.0.1:{server.server_port}",
            "AWS_ACCESS_KEY_ID": "crew",
            "AWS_SECRET_ACCESS_KEY": "secret",
            "AWS_REGION": "us-east-1",
            "AWS_EC2_METADATA_DISABLED": "true",
            "NO_PROXY": "127.0.0.1",
        }.items():
            monkeypatch.setenv(name, value)
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server
        server.shutdown()


@pytest.mark.parametrize(
    ("methods", "status", "code", "cause"),
    [
        ("GET PUT", 403, "InvalidAccessKeyId", "rejected the key"),
        ("GET PUT", 403, "SignatureDoesNotMatch", "rejected the key"),
        ("GET PUT", 403, "RequestTimeTooSkewed", "clock is wrong"),
        ("GET PUT", 400, "ExpiredToken", "token has expired"),
        ("GET PUT", 301, "PermanentRedirect", "another region"),
        ("GET PUT", 404, "NoSuchBucket", "does not exist"),
        ("GET PUT", 403, "AccountProblem", "403 Forbidden, AccountProblem"),
        ("PUT", 501, "NotImplemented", "conditional uploads"),
        ("PUT", 507, "XMinioStorageFull", "is full"),
        ("PUT", 403, "AccessDenied", "denied access"),
        ("GET PUT", 0, "", "Cannot reach"),
    ],
)
def test_timer_fails_with_the_cause_unless_the_store_is_offline(
    bucket: Bucket,
    tmp_path: Path,
    capsys: Capture,
    methods: str,
    status: int,
    code: str,
    cause: str,
) -> None:
    laptop = Laptop(tmp_path / "laptop")
    laptop.walk(11)
    save_state(laptop.path, RemoteState(URL))
    bucket.failing_methods, bucket.status, bucket.code = methods, status, code
    exit_code, _, stderr = run(capsys, "--data", laptop.path, "sync")
    assert exit_code == (ExitCode.REMOTE if status else ExitCode.OK)
    assert cause in stderr


def test_large_file_may_take_longer_than_a_request(
    bucket: Bucket, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(s3, "REQUEST_TIMEOUT", timedelta(milliseconds=50))
    bucket.upload_s = 0.2
    content = bytes(1_000_000)
    name = f"{sha256(content).hexdigest()}.pgm"
    (tmp_path / name).write_bytes(content)
    assert list(s3.ObjectStoreTransport(URL).put(tmp_path, [name])) == [name]
