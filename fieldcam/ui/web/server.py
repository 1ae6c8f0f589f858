"""The viewfinder's HTTP and WebSocket server, which runs in a thread of its own.

The app only replaces the latest update, and never waits for a browser. Each browser gets that
update once it has acknowledged its earlier ones, so a slow one skips frames and has no backlog.
"""

import asyncio
import logging
import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from html import escape
from http import HTTPStatus
from importlib.resources import files
from threading import Thread

import msgspec
from aiohttp import WSCloseCode, WSMsgType, web
from aiohttp.typedefs import Handler

from fieldcam._util.crash_log import log_internal_error
from fieldcam.errors import ImageReadError
from fieldcam.report.canvas import encode_jpeg
from fieldcam.ui.web.addresses import ListenAddress, is_local_host
from fieldcam.ui.web.pairing import BrowserPairing
from fieldcam.ui.web.protocol import Acknowledgment, PageUpdate, Renderer, Tap

PAGE = "viewfinder.html"
CONTENT_TYPES = {
    PAGE: "text/html",
    "viewfinder.css": "text/css",
    "viewfinder.js": "text/javascript",
}
PUBLIC_PATHS = ("/viewfinder.css", "/viewfinder.js")
"""What the link's page needs in order to pair. Neither file holds any data."""
HEADERS = {
    "Content-Security-Policy": "default-src 'self'; connect-src 'self' ws:; frame-ancestors 'none'",
    "Cache-Control": "no-store",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
}
NEW_CODE_HINT = "On the laptop, choose Viewfinder in the menu for a new code."
BAD_LINK = f"This link is wrong or has expired. {NEW_CODE_HINT}"
USED_LINK = f"Another browser has already used this link. {NEW_CODE_HINT}"
REFUSAL_PAGE = """<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>fieldcam</title>
<h1>fieldcam</h1>
<h2 id="reason">{}</h2>
"""
"""A phone shows plain text in tiny letters. This needs no style sheet, which may be refused too."""
COOKIE_LIFETIME_S = 365 * 86_400
MAX_MESSAGE_BYTES = 1024
MAX_HEADER_BYTES, MAX_HEADERS = 65_536, 48
"""A browser also sends the cookies of all other servers at the address, such as notebooks."""
MAX_CONNECTIONS = 32
"""Otherwise, a stranger could use up the file descriptors that saving a photo needs."""
MAX_VIEWERS = 4
DISPLACED = 4000
"""The close code of a tab that gave way to a newer one. It waits for a tap to reconnect."""
MAX_UNACKNOWLEDGED = 3
SILENCE_S = 10.0
"""A browser that acknowledges nothing for this long is disconnected."""
RETRY_S = 1.0
CLOSE_TIMEOUT_S = 0.5
FRAME_QUALITY, STILL_QUALITY = 70, 85
_DECODER: msgspec.json.Decoder[Tap | Acknowledgment] = msgspec.json.Decoder(Tap | Acknowledgment)


@dataclass(slots=True, eq=False)
class _Viewer:
    """One open tab of the paired browser."""

    request: web.Request
    websocket: web.WebSocketResponse
    has_update: asyncio.Event = field(default_factory=asyncio.Event)
    window: asyncio.BoundedSemaphore = field(
        default_factory=lambda: asyncio.BoundedSemaphore(MAX_UNACKNOWLEDGED)
    )


class _Connection(web.RequestHandler):
    """A connection that answers an unreadable request with a remedy."""

    def handle_error(
        self,
        request: web.BaseRequest,
        status: int = 500,
        exc: BaseException | None = None,
        message: str | None = None,
    ) -> web.StreamResponse:
        remedy = "Clear the browser's cookies for this address, or use a private window."
        response = super().handle_error(request, status, exc, message)
        if status == HTTPStatus.BAD_REQUEST:
            response = _refuse(status, f"The request is unreadable. {remedy}")
            response.force_close()
        return response


class ViewfinderServer:
    """A server that runs from construction until `close`, and listens again after any failure."""

    def __init__(
        self,
        address: ListenAddress,
        pairing: BrowserPairing,
        on_tap: Callable[[Tap], object],
        listener: socket.socket | None = None,
    ) -> None:
        """Start the server's thread.

        Args:
            address: The only address to listen on.
            pairing: Decides which browser is admitted.
            on_tap: Is called in the server's thread, and must only forward the tap.
            listener: A socket that already listens on that address, if there is one.
        """
        if listener is not None:
            address = replace(address, port=listener.getsockname()[1])
        self.address = address
        self.problem = ""
        """Why the page cannot be reached, or an empty string if it can."""
        self._pairing = pairing
        self._on_tap = on_tap
        self._update: PageUpdate | None = None
        self._viewers: list[_Viewer] = []
        self._closing = asyncio.Event()
        self._has_logged = False
        # Reports of requests would garble the terminal, and may quote a cookie.
        logging.getLogger("aiohttp").setLevel(logging.CRITICAL + 1)
        self._loop = asyncio.new_event_loop()
        self._loop.set_exception_handler(lambda loop, context: None)
        self._thread = Thread(target=self._run, args=(listener,), name="viewfinder", daemon=True)
        self._thread.start()

    @property
    def link(self) -> str:
        """The URL that pairs a browser, or an empty string if its secret is no longer valid."""
        secret = self._pairing.secret
        return self.address.format_url(f"p/{secret}") if secret else ""

    @property
    def has_viewers(self) -> bool:
        """Whether the page is open."""
        return bool(self._viewers)

    def publish(self, update: PageUpdate) -> None:
        """Replace what the page shows, and return at once. Each call is also a heartbeat."""
        self._loop.call_soon_threadsafe(self._set_update, update)

    def close(self) -> None:
        """Disconnect all browsers, and stop listening."""
        self._loop.call_soon_threadsafe(self._closing.set)
        self._thread.join(4 * CLOSE_TIMEOUT_S)

    def _set_update(self, update: PageUpdate) -> None:
        self._update = update
        for viewer in self._viewers:
            viewer.has_update.set()

    def _run(self, listener: socket.socket | None) -> None:
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            while not self._closing.is_set():
                try:
                    if listener is not None or self.address.is_assigned():
                        runner.run(self._serve(listener or self.address.listen()))
                    self.problem = f"This computer does not have the address {self.address.host}."
                except OSError:
                    self.problem = f"Port {self.address.port} is in use or not permitted."
                except Exception as error:  # The walk must go on.
                    self._report_bug(error)
                listener = None
                runner.run(self._sleep())

    def _report_bug(self, error: Exception) -> None:
        """Log the first unexpected error. Each retry would probably repeat it."""
        if not self._has_logged:
            self._has_logged = True
            self.problem = f"The server had an {log_internal_error(error)}"

    async def _sleep(self) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._closing.wait(), RETRY_S)

    async def _serve(self, listener: socket.socket) -> None:
        """Serve until the server is closed, or its address is gone."""
        app = web.Application(middlewares=[self._check_access], client_max_size=MAX_MESSAGE_BYTES)
        for path in "/", *PUBLIC_PATHS:
            app.router.add_get(path, _serve_static_file)
        app.router.add_get("/p/{secret}", self._serve_link)
        app.router.add_post("/p/{secret}", self._pair)
        app.router.add_get("/pictures/{name}", self._serve_picture)
        app.router.add_get("/ws", self._serve_websocket)
        runner = web.AppRunner(app, shutdown_timeout=CLOSE_TIMEOUT_S)
        await runner.setup()
        http = runner.server
        assert http is not None

        def accept() -> web.RequestHandler:
            viewing = [viewer.request.protocol for viewer in self._viewers]
            others = [connection for connection in http.connections if connection not in viewing]
            for connection in others[:-MAX_CONNECTIONS]:
                _abort(connection)
            return _Connection(
                http,
                loop=self._loop,
                auto_decompress=False,
                max_field_size=MAX_HEADER_BYTES,
                max_headers=MAX_HEADERS,
            )

        server = await self._loop.create_server(accept, sock=listener, backlog=MAX_CONNECTIONS)
        self.problem = ""
        try:
            while not self._closing.is_set() and self.address.is_assigned():
                await self._sleep()
        finally:
            server.close()
            for connection in http.connections:
                _abort(connection)
            await runner.cleanup()

    @web.middleware
    async def _check_access(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Refuse a request for another host, from another origin, or without the cookie."""
        if not is_local_host(request.host):
            return _refuse(403, "Open this page at the address that the laptop shows.")
        origin = request.headers.get("Origin")
        has_effect = request.method == "POST" or request.path == "/ws"
        if origin != f"http://{request.host}" and (origin is not None or has_effect):
            return _refuse(403, "Requests from other sites are not allowed.")
        is_public = "secret" in request.match_info or request.path in PUBLIC_PATHS
        if not (is_public or self._is_paired(request)):
            return _refuse(401, f"This browser is not paired. {NEW_CODE_HINT}")
        return await handler(request)

    def _is_paired(self, request: web.Request) -> bool:
        return bool(self._read_cookie(request))

    def _read_cookie(self, request: web.Request) -> str:
        """Return our valid cookie, or "". The library gives up at another's malformed one."""
        for cookie in ";".join(request.headers.getall("Cookie", ())).split(";"):
            name, _, value = cookie.strip().partition("=")
            if name == self._pairing.cookie_name and self._pairing.is_paired(value):
                return value
        return ""

    async def _serve_link(self, request: web.Request) -> web.Response:
        """Return the page, whose script pairs. This changes nothing, because previews fetch it."""
        if self._pairing.is_valid(request.match_info["secret"]) or self._is_paired(request):
            return _read_static_file(PAGE)
        return self._refuse_link(request)

    def _refuse_link(self, request: web.Request) -> web.Response:
        is_used = self._pairing.record_refusal(request.match_info["secret"])
        return _refuse(403, USED_LINK if is_used else BAD_LINK)

    async def _pair(self, request: web.Request) -> web.Response:
        """Exchange the link's secret for a cookie, and disconnect any other browser."""
        response = web.Response(status=204, headers=HEADERS)
        secret = request.match_info["secret"]
        cookie = self._pairing.redeem(secret, self.address, self._read_cookie(request))
        if cookie is None:
            return response if self._is_paired(request) else self._refuse_link(request)
        for viewer in self._viewers:
            if not self._is_paired(viewer.request):
                _abort(viewer.request.protocol)
        # With Strict, a phone may withhold the cookie after a link from its QR scanner.
        name = self._pairing.cookie_name
        response.set_cookie(name, cookie, max_age=COOKIE_LIFETIME_S, httponly=True, samesite="Lax")
        return response

    async def _serve_picture(self, request: web.Request) -> web.Response:
        pictures = {} if self._update is None else self._update.pictures
        if (render := pictures.get(request.match_info["name"])) is None:
            return _refuse(404, "This photo is no longer shown.")
        if (jpeg := await self._encode(render, STILL_QUALITY)) is None:
            return _refuse(404, "This photo cannot be shown.")
        return web.Response(body=jpeg, content_type="image/jpeg", headers=HEADERS)

    async def _encode(self, render: Renderer, quality: int) -> bytes | None:
        """Draw a picture in a worker thread, and return it as a JPEG, or None if that fails."""
        try:
            return await asyncio.to_thread(lambda: encode_jpeg(render(), quality))
        except OSError, ImageReadError:
            return None
        except Exception as error:  # The band and the buttons work without the picture.
            self._report_bug(error)
            return None

    async def _serve_websocket(self, request: web.Request) -> web.StreamResponse:
        """Send updates to one tab and forward its taps, until it leaves or breaks the protocol."""
        websocket = web.WebSocketResponse(
            timeout=CLOSE_TIMEOUT_S,
            receive_timeout=SILENCE_S,
            max_msg_size=MAX_MESSAGE_BYTES,
            compress=False,
        )
        await websocket.prepare(request)
        viewer = _Viewer(request, websocket)
        self._viewers.append(viewer)
        sender = asyncio.create_task(self._send_updates(viewer))
        try:
            for oldest in self._viewers[:-MAX_VIEWERS]:
                await oldest.websocket.close(code=DISPLACED, drain=False)
            # Both a malformed message and a surplus acknowledgment raise ValueError.
            with suppress(ValueError, TimeoutError):
                async for received in websocket:
                    if received.type is not WSMsgType.TEXT or not self._is_paired(request):
                        break
                    if isinstance(message := _DECODER.decode(received.data), Tap):
                        self._on_tap(message)
                    else:
                        viewer.window.release()
        finally:
            sender.cancel()
            self._viewers.remove(viewer)
        await websocket.close(code=WSCloseCode.POLICY_VIOLATION, drain=False)
        return websocket

    async def _send_updates(self, viewer: _Viewer) -> None:
        """Send the latest update whenever there is a new one and the browser is ready for it."""
        sent_frame = None
        is_drawn = True
        with suppress(ConnectionError):
            while True:
                await viewer.window.acquire()
                await viewer.has_update.wait()
                viewer.has_update.clear()
                assert self._update is not None
                frame = self._update.frame
                if frame is not None and frame is not sent_frame:
                    sent_frame = frame
                    jpeg = await self._encode(frame, FRAME_QUALITY)
                    is_drawn = jpeg is not None
                    if jpeg is not None:
                        await viewer.websocket.send_bytes(jpeg)
                content = self._update.content
                if not is_drawn:  # The page still has an older frame.
                    content = replace(content, is_live=False)
                await viewer.websocket.send_str(msgspec.json.encode(content).decode())


async def _serve_static_file(request: web.Request) -> web.Response:
    return _read_static_file(request.path.lstrip("/") or PAGE)


def _read_static_file(name: str) -> web.Response:
    text = (files("fieldcam.ui.web") / "static" / name).read_text(encoding="utf-8")
    return web.Response(text=text, content_type=CONTENT_TYPES[name], headers=HEADERS)


def _refuse(status: int, message: str) -> web.Response:
    page = REFUSAL_PAGE.format(escape(message))
    return web.Response(status=status, text=page, content_type="text/html", headers=HEADERS)


def _abort(connection: web.RequestHandler) -> None:
    """Close a connection without waiting for its peer to read."""
    if connection.transport is not None:
        connection.transport.abort()
