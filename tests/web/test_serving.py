"""The web server's access control, and the cleanup of each browser's app process."""

import asyncio
import os
import re
import signal
import subprocess
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from time import monotonic
from typing import TypeAlias
from unittest.mock import AsyncMock

import pytest
from aiohttp import ClientSession, ClientWebSocketResponse, WSServerHandshakeError, web
from aiohttp.test_utils import TestClient, TestServer
from server_process import serving
from support.walks.stored import StoredWalk, small_store
from textual_serve.app_service import AppService
from textual_serve.download_manager import DownloadManager

from fieldcam.cli import main
from fieldcam.errors import ExitCode
from fieldcam.journal.events import WalkOpened
from fieldcam.web.access import MAX_ATTEMPTS, Gate, get_page_url, is_local_host, listen
from fieldcam.web.server import MAX_SCREENS, TOKEN_COOKIE, BrowserApp, PhoneServer, redirect_logs

pytestmark = pytest.mark.integration

PATIENCE_S = 60.0
CLOSED = ("/phone.js", "/here", "/static/js/textual.js", "/static/css/xterm.css", "/ws", "/else")
APP = """
import os, sys, threading
os.write(1, b"__GANGLION__\\n")
text = f"pid {os.getpid()} size {os.environ['COLUMNS']}x{os.environ['ROWS']}".encode()
os.write(1, b"D" + len(text).to_bytes(4, "big") + text)
while packet := os.read(0, 1000):
    if b"quit" in packet and len(sys.argv) == 1:
        break
    os.write(1, b"D" + len(packet).to_bytes(4, "big") + packet)
"""
"""A stub that speaks Textual's app protocol: it identifies itself, then echoes its input."""
Client: TypeAlias = TestClient[web.Request, web.Application]


class CodeDisplay:
    """A fake laptop screen that records the access codes shown."""

    def __init__(self) -> None:
        self.codes: list[str] = []
        self.gate = Gate(self.codes.append, lockout_s=0.0)


def run_with_server(
    gate: Gate | None, script: Callable[[Client], Awaitable[None]], *more: str
) -> None:
    """Run a script against a server on a free port."""

    async def run() -> None:
        server = PhoneServer((sys.executable, "-c", APP, *more), gate)
        async with TestClient(TestServer(server.build_application())) as client:
            await script(client)

    asyncio.run(asyncio.wait_for(run(), PATIENCE_S))


def origin(client: Client) -> dict[str, str]:
    return {"Origin": f"http://{client.host}:{client.port}"}


async def pid_of(socket: ClientWebSocketResponse) -> int:
    text = (await socket.receive_bytes()).decode()
    return int(text.split()[1])


async def status_of_socket(client: Client, headers: dict[str, str]) -> int:
    with pytest.raises(WSServerHandshakeError) as refused:
        await client.ws_connect("/ws", headers=headers)
    return refused.value.status


def has_ended(pid: int) -> bool:
    try:
        state = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return True
    return state == "Z"


async def wait_for_exit(pid: int) -> None:
    deadline_s = monotonic() + PATIENCE_S
    while not has_ended(pid):
        assert monotonic() < deadline_s, "the app is still there"
        await asyncio.sleep(0.01)


def test_localhost_needs_no_code() -> None:
    async def script(client: Client) -> None:
        for path in ("/", *CLOSED[:4]):
            assert (await client.get(path)).status in (200, 204), path
        page = await client.get("/")
        assert "textual-terminal" in await page.text()
        async with client.ws_connect("/ws?width=48&height=46", headers=origin(client)) as socket:
            assert b"size 48x46" in await socket.receive_bytes()

    run_with_server(None, script)


def test_page_loads_no_external_resources() -> None:
    async def script(client: Client) -> None:
        for path in ("/", "/phone.js"):
            answer = await client.get(path)
            assert "//" not in re.sub(r"^\s*//.*$", "", await answer.text(), flags=re.MULTILINE)
            assert "default-src 'self'" in answer.headers["Content-Security-Policy"]

    run_with_server(None, script)


def test_access_is_denied_without_code() -> None:
    async def script(client: Client) -> None:
        page = await client.get("/")
        assert 'name="code"' in await page.text()
        for path in CLOSED:
            assert (await client.get(path, headers=origin(client))).status == 403, path
        client.session.cookie_jar.update_cookies({TOKEN_COOKIE: "guessed"})
        assert await status_of_socket(client, origin(client)) == 403

    run_with_server(CodeDisplay().gate, script)


def test_access_code_admits_one_browser() -> None:
    shown = CodeDisplay()

    async def script(client: Client) -> None:
        typed = {"code": f"{shown.codes[-1][:4]} {shown.codes[-1][4:]}"}
        answer = await client.post("/code", data=typed, headers=origin(client))
        assert answer.status == 200 and "textual-terminal" in await answer.text()
        (cookie,) = answer.history[0].headers.getall("Set-Cookie")
        assert "HttpOnly" in cookie and "SameSite=Strict" in cookie
        for path in CLOSED[:4]:
            assert (await client.get(path)).status in (200, 204), path
        async with client.ws_connect("/ws", headers=origin(client)) as socket:
            await pid_of(socket)
        client.session.cookie_jar.clear()
        again = await client.post("/code", data=typed, headers=origin(client))
        assert again.status == 403
        assert len(shown.codes) == 2

    run_with_server(shown.gate, script)


def test_wrong_codes_cause_no_lockout() -> None:
    """While an attacker tries codes nonstop, the operator's code is still accepted at once."""
    shown = CodeDisplay()

    async def script(client: Client) -> None:
        right = shown.codes[0]
        wrong = "00000000" if right != "00000000" else "11111111"
        for typed in [wrong] * 20 + ["é", ""]:
            answer = await client.post("/code", data={"code": typed}, headers=origin(client))
            assert answer.status == 403 and "Wrong code." in await answer.text()
        assert shown.codes == [right]
        late = await client.post("/code", data={"code": right}, headers=origin(client))
        assert late.status == 200

    run_with_server(shown.gate, script)


def test_wrong_codes_do_not_delay_other_clients() -> None:
    async def tries() -> None:
        codes: list[str] = []
        gate = Gate(codes.append, lockout_s=PATIENCE_S)
        others = [asyncio.create_task(gate.admit("", f"10.0.0.{n}")) for n in range(20)]
        await asyncio.sleep(0)
        assert await gate.admit(codes[0], "10.0.1.1") is not None
        assert not any(other.done() for other in others)
        for other in others:
            other.cancel()

    asyncio.run(tries())


def test_code_attempts_are_serialized_per_address() -> None:
    async def tries() -> None:
        codes: list[str] = []
        gate = Gate(codes.append, lockout_s=0.05)
        wrong = asyncio.create_task(gate.admit("", "10.0.0.1"))
        await asyncio.sleep(0)
        assert await gate.admit(codes[0], "10.0.0.1") is None
        await wrong
        assert await gate.admit(codes[0], "10.0.0.1") is not None

    asyncio.run(tries())


def test_many_wrong_codes_rotate_code() -> None:
    async def tries() -> None:
        codes: list[str] = []
        gate = Gate(codes.append, lockout_s=0.0)
        for _ in range(MAX_ATTEMPTS):
            await gate.admit("", "10.0.0.1")
        assert len(codes) == 2

    asyncio.run(tries())


FORM = "application/x-www-form-urlencoded"
ODD = {
    "no boundary": ("POST /code", "multipart/form-data", b"abcde"),
    "another boundary": ("POST /code", "multipart/form-data; boundary=x", b"abcde"),
    "an unknown alphabet": ("POST /code", f"{FORM}; charset=nonsense", b"code=12"),
    "no text": ("POST /code", FORM, b"code=\xff\xfe"),
    "half a letter": ("POST /code", FORM, b"code=%ed%a0%80"),
    "a long name": (f"GET /static/{'a' * 5000}", FORM, b""),
    "a name with an end": ("GET /static/%00", FORM, b""),
    "no socket": ("GET /ws", FORM, b""),
    "no protocol": ("GET / HTTP/9.9\r\n", FORM, b""),
    "noise": ("\x16\x03\x01", FORM, b"\xff" * 100),
}


@pytest.mark.parametrize("odd", ODD.values(), ids=ODD)
@pytest.mark.parametrize("resets", [False, True])
def test_malformed_requests_print_no_traceback(
    tmp_path: Path, capfd: pytest.CaptureFixture[str], odd: tuple[str, str, bytes], resets: bool
) -> None:
    line, kind, body = odd
    redirect_logs(tmp_path)

    async def script(client: Client) -> None:
        here = f"{client.host}:{client.port}"
        reader, writer = await asyncio.open_connection(client.host, client.port)
        head = (
            f"{line} HTTP/1.1\r\nHost: {here}\r\nOrigin: http://{here}\r\n"
            f"Content-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n"
        )
        writer.write(head.encode() + body)
        await writer.drain()
        if not resets:
            status = (await reader.readline()).split()[1]
            assert status in (b"400", b"403", b"404")
        writer.transport.abort()
        assert (await client.get("/")).status == 200

    run_with_server(None if line.startswith("GET") else CodeDisplay().gate, script)
    assert "Traceback" not in capfd.readouterr().err


FOREIGN = {
    "foreign": {"Origin": "http://elsewhere.example"},
    "other port": {"Origin": "http://127.0.0.1:1"},
    "opaque": {"Origin": "null"},
    "none": {},
}


@pytest.mark.parametrize("headers", FOREIGN.values(), ids=FOREIGN)
def test_cross_origin_socket_is_rejected(headers: dict[str, str]) -> None:
    shown = CodeDisplay()

    async def script(client: Client) -> None:
        assert await status_of_socket(client, headers) == 403
        code = {"code": shown.codes[-1]}
        assert (await client.post("/code", data=code, headers=headers)).status == 403

    run_with_server(None, script) if headers else None
    run_with_server(shown.gate, script)


def test_dns_rebinding_host_is_rejected() -> None:
    async def script(client: Client) -> None:
        for host in ("elsewhere.example", f"elsewhere.example:{client.port}", "[::1"):
            named = {"Host": host, "Origin": f"http://{host}"}
            assert (await client.get("/", headers=named)).status == 403

    run_with_server(None, script)
    assert all(map(is_local_host, ("localhost:1", "127.0.0.1:1", "[::1]:1", "192.168.1.7")))


def test_browser_disconnect_ends_its_app() -> None:
    async def script(client: Client) -> None:
        async with client.ws_connect("/ws", headers=origin(client)) as socket:
            pid = await pid_of(socket)
        await wait_for_exit(pid)

    run_with_server(None, script)


def test_app_that_does_not_exit_is_killed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fieldcam.web.server.STOP_TIMEOUT_S", 0.05)
    pids: list[int] = []

    async def script(client: Client) -> None:
        async with client.ws_connect("/ws", headers=origin(client)) as socket:
            pids.append(await pid_of(socket))
        await wait_for_exit(pids[0])

    run_with_server(None, script, "stubborn")


def test_server_shutdown_ends_all_apps() -> None:
    pids: list[int] = []

    async def script(client: Client) -> None:
        for _ in range(2):
            pids.append(await pid_of(await client.ws_connect("/ws", headers=origin(client))))
        assert not any(map(has_ended, pids))

    run_with_server(None, script)
    assert all(map(has_ended, pids))


def test_number_of_sessions_is_limited() -> None:
    async def script(client: Client) -> None:
        for _ in range(MAX_SCREENS):
            await pid_of(await client.ws_connect("/ws", headers=origin(client)))
        assert await status_of_socket(client, origin(client)) == 503

    run_with_server(None, script)


def test_invalid_messages_are_ignored() -> None:
    async def script(client: Client) -> None:
        path = "/ws?width=-3&height=x"
        async with client.ws_connect(path, headers=origin(client)) as socket:
            assert b"size 10x10" in await socket.receive_bytes()
            for text in ("", "7", "[]", '["resize", 3]', '["stdin", 5]', '["ping"]', '{"a": []}'):
                await socket.send_str(text)
            await socket.send_bytes(b"x")
            await socket.send_str('["resize", {"width": 1e9, "height": 30}]')
            await socket.send_str('["stdin", "d\\ud800"]')
            got = b""
            while b"d?" not in got:
                got += await socket.receive_bytes()
            assert b'"width": 10' in got and b'"height": 30' in got

    run_with_server(None, script)


async def first_screen(session: ClientSession, url: str, part: str) -> ClientWebSocketResponse:
    """Return a socket once its app has displayed `part`."""
    headers = {"Origin": url.rstrip("/")}
    socket = await session.ws_connect(f"{url}ws?width=48&height=46", headers=headers)
    shown = ""
    while part not in shown:
        shown += (await socket.receive_bytes()).decode()
    return socket


def children(pid: int) -> list[int]:
    return [int(n) for n in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


@pytest.mark.parametrize(
    "number",
    [signal.SIGINT, pytest.param(signal.SIGKILL, marks=pytest.mark.slow)],
    ids=lambda number: number.name,
)
def test_serve_shows_the_walk_and_stops_its_apps_on_exit(
    number: signal.Signals, tmp_path: Path
) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        store.append(WalkOpened(made.block, visit := made.visit()))
        made.take(visit, 11)

    async def look(process: subprocess.Popen[str], url: str) -> int:
        async with ClientSession() as session:
            await asyncio.wait_for(first_screen(session, url, "MEASURING"), 60)
            (app,) = children(process.pid)
            os.kill(process.pid, number)
            await wait_for_exit(app)
        return process.wait(PATIENCE_S)

    with serving(tmp_path) as (process, url):
        assert asyncio.run(look(process, url)) == (0 if number is signal.SIGINT else -number)


def test_port_in_use_gives_one_line_error(capsys: pytest.CaptureFixture[str]) -> None:
    with listen("127.0.0.1", 0) as taken:
        port = taken.getsockname()[1]
        assert get_page_url(taken) == f"http://127.0.0.1:{port}/"
        assert main(["serve", "--port", str(port)]) == ExitCode.BAD_INPUT
    assert f"Cannot listen on 127.0.0.1, port {port}" in capsys.readouterr().err
    assert main(["serve", "--port", "65536"]) == ExitCode.BAD_INPUT


def test_remote_clients_need_an_access_code(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    gates: list[Gate | None] = []
    monkeypatch.setattr(
        "fieldcam.web.server.run_server", lambda server, listener: gates.append(server.gate)
    )
    for host in ("127.0.0.1", "localhost", "0.0.0.0"):
        assert main(["serve", "--host", host, "--port", "0"]) == ExitCode.OK
    assert [gate is None for gate in gates] == [True, True, False]
    assert re.search(r"Access code for the next browser: \d{4} \d{4}\n", capsys.readouterr().err)


def test_missing_folder_is_reported_and_awaited(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("fieldcam.web.server.run_server", lambda server, listener: None)
    absent, there = tmp_path / "absent", tmp_path / "there"
    small_store(there).close()
    for folder, waits in ((absent, True), (there, False)):
        assert main(["--data", str(folder), "serve", "--port", "0"]) == ExitCode.OK
        stderr = capsys.readouterr().err
        assert ("the page will wait for one. There is no data folder" in stderr) == waits
    assert not absent.exists()


def test_simultaneous_stops_do_not_overlap(monkeypatch: pytest.MonkeyPatch) -> None:
    """A browser can leave while the server shuts down, and both stop its app."""
    steps: list[str] = []

    async def stop(self: AppService) -> None:
        steps.append("begin")
        await asyncio.sleep(0)
        steps.append("end")

    async def stop_twice() -> None:
        app = BrowserApp(
            "true",
            write_bytes=AsyncMock(),
            write_str=AsyncMock(),
            close=AsyncMock(),
            download_manager=DownloadManager(),
        )
        await asyncio.gather(app.stop(), app.stop())

    monkeypatch.setattr(AppService, "stop", stop)
    asyncio.run(stop_twice())
    assert steps == ["begin", "end", "begin", "end"]
