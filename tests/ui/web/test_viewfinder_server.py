"""The server against strangers, broken clients and a network that comes and goes."""

import asyncio
import socket
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import replace
from http.client import HTTPConnection
from pathlib import Path
from unittest.mock import Mock, patch

import numpy as np
import pytest
from aiohttp import WSServerHandshakeError
from support.viewfinder import PATIENCE_S, open_session, pair_client, wait_until

from fieldcam.ui.web.addresses import LOOPBACK, ListenAddress
from fieldcam.ui.web.pairing import BrowserPairing
from fieldcam.ui.web.protocol import PageContent, PageUpdate, Tap
from fieldcam.ui.web.server import MAX_CONNECTIONS, MAX_UNACKNOWLEDGED, ViewfinderServer

PATHS = ("/", "/pictures/photo", "/ws", "/p/", "/other")
IMAGE = np.zeros((8, 8, 3), np.uint8)


def make_update(headline: str) -> PageUpdate:
    return PageUpdate(PageContent("#fff", headline, ""), {"photo": lambda: IMAGE}, lambda: IMAGE)


@pytest.fixture
def pairing(tmp_path: Path) -> BrowserPairing:
    pairing = BrowserPairing(tmp_path)
    pairing.renew_secret()
    return pairing


@pytest.fixture
def taps() -> list[Tap]:
    return []


@pytest.fixture
def server(pairing: BrowserPairing, taps: list[Tap]) -> Iterator[ViewfinderServer]:
    address = ListenAddress(LOOPBACK, 0)
    with (
        patch("fieldcam.ui.web.server.RETRY_S", 0.02),
        patch("fieldcam.ui.web.server.SILENCE_S", 2 * PATIENCE_S),
        closing(ViewfinderServer(address, pairing, taps.append, address.listen())) as server,
    ):
        server.publish(make_update("first"))
        yield server


def test_link_admits_one_browser(server: ViewfinderServer) -> None:
    async def check(link: str) -> None:
        origin = {"Origin": link.partition("/p/")[0]}
        async with open_session(link) as phone, open_session(link) as stranger:
            for wrong in (link[:-1], link + "x", link + "%ff"):
                assert (await stranger.get(wrong)).status == 403
                assert (await stranger.post(wrong, headers=origin)).status == 403
            (cookie,) = (await phone.post(link, headers=origin)).cookies.values()
            assert cookie["httponly"] and cookie["samesite"] == "Lax"
            assert (await stranger.get(link)).status == 403
            assert (await stranger.post(link, headers=origin)).status == 403
            assert {(await stranger.get(path)).status for path in PATHS} == {401, 403}
            with pytest.raises(WSServerHandshakeError, match="401"):
                await stranger.ws_connect("/ws", origin=link.partition("/p/")[0])
            assert (await phone.get("/pictures/photo")).content_type == "image/jpeg"
            assert (await phone.get(link)).status == 200

    asyncio.run(check(server.link))


def test_preview_of_the_link_changes_nothing(
    server: ViewfinderServer, pairing: BrowserPairing
) -> None:
    async def check() -> None:
        async with open_session(server.link) as preview, pair_client(server.link) as paired:
            pairing.renew_secret()
            link = server.link
            for method, status in ("HEAD", 200), ("GET", 200), ("POST", 403):
                answer = await preview.request(method, link)
                assert (answer.status, len(answer.cookies)) == (status, 0)
            assert (await preview.get("/pictures/photo")).status == 401
            assert server.link == link and (await paired.session.get("/")).status == 200

    asyncio.run(check())


def test_other_hosts_and_origins_are_refused_despite_the_cookie(server: ViewfinderServer) -> None:
    async def check() -> None:
        async with pair_client(server.link) as page:
            for origin in (None, "null", "http://example.com", "http://127.0.0.1:1"):
                with pytest.raises(WSServerHandshakeError, match="403"):
                    await page.session.ws_connect("/ws", origin=origin)
            for headers in ({"Host": "example.com"}, {"Origin": "http://example.com"}):
                assert (await page.session.get("/pictures/photo", headers=headers)).status == 403

    asyncio.run(check())


@pytest.mark.parametrize(
    ("others", "status"),
    [
        ("a=" + "x" * 9000, 200),
        ('json={"a": "b; c}; nameless; q="', 200),
        ("a=" + "x" * 70_000, 400),
    ],
    ids=["large", "malformed", "too large"],
)
def test_cookies_of_other_programs_do_not_lock_the_browser_out(
    server: ViewfinderServer, pairing: BrowserPairing, others: str, status: int
) -> None:
    cookie = pairing.redeem(pairing.secret, server.address)
    with closing(HTTPConnection(LOOPBACK, server.address.port, PATIENCE_S)) as connection:
        connection.request(
            "GET", "/", headers={"Cookie": f"{others}; {pairing.cookie_name}={cookie}"}
        )
        answer = connection.getresponse()
        assert (answer.status, b"private window" in answer.read()) == (status, status == 400)


def test_valid_cookie_counts_behind_a_stale_one(
    server: ViewfinderServer, pairing: BrowserPairing
) -> None:
    cookie = pairing.redeem(pairing.secret, server.address)
    with closing(HTTPConnection(LOOPBACK, server.address.port, PATIENCE_S)) as connection:
        connection.putrequest("GET", "/")
        for value in "stale", cookie:
            connection.putheader("Cookie", f"{pairing.cookie_name}={value}")
        connection.endheaders()
        assert connection.getresponse().status == 200


def test_only_the_chosen_address_is_served(server: ViewfinderServer) -> None:
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.2", server.address.port))


def test_new_pairing_disconnects_the_last(
    server: ViewfinderServer, pairing: BrowserPairing
) -> None:
    async def check() -> None:
        async with pair_client(server.link) as first:
            pairing.renew_secret()
            async with pair_client(server.link):
                assert await first.receive() is None
                assert (await first.session.get("/")).status == 401

    asyncio.run(check())


@pytest.mark.parametrize(
    "message",
    [
        "",
        "[]",
        '{"type": "quit"}',
        '{"type": "tap", "token": 1}',
        '{"type": "tap", "token": "a", "at": [2, 0]}',
        '{"type": "tap", "token": "a", "at": [NaN, 0]}',
        pytest.param('{"type": "tap", "token": "' + "a" * 2000 + '"}', id="long"),
        b'{"type": "tap", "token": "a"}',
    ],
)
def test_malformed_message_disconnects_its_sender(
    server: ViewfinderServer, taps: list[Tap], message: str | bytes
) -> None:
    async def check() -> None:
        async with pair_client(server.link) as page:
            await page.websocket.send_json({"type": "tap", "token": "good"})
            await wait_until(lambda: taps)
            if isinstance(message, bytes):
                await page.websocket.send_bytes(message)
            else:
                await page.websocket.send_str(message)
            assert await page.receive() is None
            assert (await page.session.get("/")).status == 200

    asyncio.run(check())
    assert taps == [Tap("good")]


def test_client_that_never_reads_has_no_backlog(server: ViewfinderServer) -> None:
    async def check() -> None:
        async with pair_client(server.link) as page:
            for index in range(50):
                server.publish(make_update(str(index)))
                assert (await page.session.get("/")).status == 200
            while (content := await page.receive()) and content.headline != "49":
                pass
            assert content is not None and page.frames <= MAX_UNACKNOWLEDGED + 1

    asyncio.run(check())


@pytest.mark.integration
def test_idle_connections_are_limited_and_spare_the_page(server: ViewfinderServer) -> None:
    async def check() -> None:
        address = LOOPBACK, server.address.port
        async with pair_client(server.link) as page:
            with ExitStack() as stack:
                oldest = stack.enter_context(socket.create_connection(address, PATIENCE_S))
                for _ in range(5 * MAX_CONNECTIONS):
                    stack.enter_context(socket.create_connection(address))
                assert oldest.recv(1) == b""
                server.publish(make_update("still here"))
                assert await page.receive() is not None

    asyncio.run(check())


def test_garbage_is_not_logged(server: ViewfinderServer, caplog: pytest.LogCaptureFixture) -> None:
    with socket.create_connection((LOOPBACK, server.address.port)) as connection:
        connection.sendall(b"GET / HTTP/1.1\r\nCookie: secret\0\r\n\r\n")
        assert b" 400 " in connection.recv(100)
    assert not caplog.records


def test_band_arrives_although_its_frame_fails(server: ViewfinderServer) -> None:
    async def check() -> None:
        async with pair_client(server.link) as page:
            content = PageContent("#fff", "DONE", "", is_live=True)
            server.publish(PageUpdate(content, frame=Mock(side_effect=KeyError)))
            assert await page.receive() == replace(content, is_live=False) and server.problem

    asyncio.run(check())


def test_server_returns_with_its_address(server: ViewfinderServer) -> None:
    async def check() -> None:
        async with pair_client(server.link) as page:
            with patch.object(ListenAddress, "is_assigned", return_value=False):
                assert await page.receive() is None
                await wait_until(lambda: server.problem)
            await wait_until(lambda: not server.problem)
            assert (await page.session.get("/")).status == 200

    asyncio.run(check())
