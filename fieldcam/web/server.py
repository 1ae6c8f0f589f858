"""The web server, which runs a separate monitor app for each browser."""

import asyncio
import json
import logging
import shlex
import socket
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import cached_property
from importlib.resources import files
from logging.handlers import RotatingFileHandler
from pathlib import Path
from urllib.parse import parse_qs

import textual_serve
from aiohttp import WSCloseCode, WSMessage, WSMsgType, web
from textual_serve.app_service import AppService
from textual_serve.download_manager import DownloadManager

from fieldcam.web.access import Gate, is_local_host, is_same_origin

STOP_TIMEOUT_S = 3.0
"""The time that an app gets to exit before it is killed."""
PAGES = files("fieldcam.web") / "pages"
STATIC = Path(textual_serve.__file__).parent / "static"
TOKEN_COOKIE = "fieldcam-pass"
TOKEN_LIFETIME_S = 86_400
MAX_SCREENS = 4
"""The limit on concurrent browsers, since each has its own process."""
HEARTBEAT_S = 15.0
"""The interval between WebSocket heartbeats."""
CELLS = (10, 400)
"""The minimum and maximum number of columns or rows that a browser may request."""
MAX_MESSAGE_BYTES = 1 << 16
MAX_FORM_BYTES = 1 << 12
HEADERS = {
    "Content-Security-Policy": "default-src 'self'; style-src 'self' 'unsafe-inline';"
    " connect-src 'self' ws: wss:; frame-ancestors 'none'",
    "Cache-Control": "no-cache",
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
}
Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]
MAX_LOG_BYTES = 1 << 20
_LIBRARY_LOGGERS = ("aiohttp", "asyncio", "textual")


class BrowserApp(AppService):
    """The app process for one browser, which is guaranteed to exit when stopped."""

    @cached_property
    def _stop_lock(self) -> asyncio.Lock:
        """The lock that keeps concurrent calls of `stop` from overlapping."""
        return asyncio.Lock()

    async def stop(self) -> None:
        """Ask the app to exit, and kill it if it does not, as when its output is blocked."""
        # The base class fails if a departing browser and a shutdown stop it at the same time.
        async with self._stop_lock:
            with suppress(TimeoutError):
                await asyncio.wait_for(super().stop(), STOP_TIMEOUT_S)
        if self._process is None:
            return
        try:
            await asyncio.wait_for(self._process.wait(), STOP_TIMEOUT_S)
        except TimeoutError:
            with suppress(ProcessLookupError):
                self._process.kill()
            await self._process.wait()


class PhoneServer:
    """A server that runs `command` for each browser. Without a gate, access is open."""

    def __init__(self, command: Sequence[str], gate: Gate | None) -> None:
        # `exec` removes the shell in between, so that the app exits with this process.
        self._command = f"exec {shlex.join(command)}"
        self.gate = gate
        self._open: dict[web.WebSocketResponse, BrowserApp] = {}

    def build_application(self) -> web.Application:
        """Build the application with all routes behind the access check."""
        app = web.Application(middlewares=[self._guard], client_max_size=MAX_FORM_BYTES)
        app.router.add_get("/", self._serve_page)
        app.router.add_get("/phone.js", self._serve_script)
        app.router.add_get("/here", self._serve_ping)
        app.router.add_get("/ws", self._serve_screen)
        app.router.add_post("/code", self._check_code)
        app.router.add_static("/static", STATIC)
        app.on_shutdown.append(self._close_all)
        return app

    @web.middleware
    async def _guard(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Reject requests with a foreign host or origin, or without authorization (middleware)."""
        if not is_local_host(request.host):
            return _make_error_response("Open this page at the address shown on the laptop.")
        if request.path in ("/ws", "/code") and not is_same_origin(request):
            return _make_error_response("Requests from other sites are not allowed.")
        if request.path not in ("/", "/code") and not self._is_authorized(request):
            return _make_error_response("On the start page, enter the code shown on the laptop.")
        try:
            response = await handler(request)
        except (ValueError, LookupError, OSError):
            # The request may be malformed, or the browser may be gone.
            return _make_error_response("Invalid request.", status=400)
        if not response.prepared:
            response.headers.update(HEADERS)
        return response

    def _is_authorized(self, request: web.Request) -> bool:
        return self.gate is None or self.gate.is_valid_token(request.cookies.get(TOKEN_COOKIE, ""))

    async def _serve_page(self, request: web.Request) -> web.Response:
        name = "phone.html" if self._is_authorized(request) else "code.html"
        return web.Response(text=_read_page(name), content_type="text/html")

    async def _serve_script(self, request: web.Request) -> web.Response:
        return web.Response(text=_read_page("phone.js"), content_type="text/javascript")

    async def _serve_ping(self, request: web.Request) -> web.Response:
        return web.Response(status=204)

    async def _check_code(self, request: web.Request) -> web.Response:
        """Check a submitted access code and authorize the browser, or show the form again."""
        typed = parse_qs((await request.read()).decode("ascii", errors="replace")).get("code")
        token = None
        if self.gate is not None and typed:
            token = await self.gate.admit(typed[0], request.remote or "")
        if token is None:
            wrong = _read_page("code.html").replace("<!-- message -->", "Wrong code.")
            return web.Response(text=wrong, content_type="text/html", status=403)
        answer = web.Response(status=303, headers={"Location": "/"})
        answer.set_cookie(
            TOKEN_COOKIE, token, max_age=TOKEN_LIFETIME_S, httponly=True, samesite="Strict"
        )
        return answer

    async def _serve_screen(self, request: web.Request) -> web.StreamResponse:
        """Run a monitor app for one browser and relay its terminal over a WebSocket."""
        if len(self._open) >= MAX_SCREENS:
            return web.Response(status=503, text="Too many browsers are connected.")
        websocket = web.WebSocketResponse(heartbeat=HEARTBEAT_S, max_msg_size=MAX_MESSAGE_BYTES)
        await websocket.prepare(request)

        async def close() -> None:
            await websocket.close()

        screen = BrowserApp(
            self._command,
            write_bytes=websocket.send_bytes,
            write_str=websocket.send_str,
            close=close,
            download_manager=DownloadManager(),
        )
        self._open[websocket] = screen
        try:
            await screen.start(
                _parse_cells(request.query.get("width")), _parse_cells(request.query.get("height"))
            )
            async for message in websocket:
                await _forward(message, screen)
        finally:
            # Stop the app even if this handler is canceled because the browser left.
            await asyncio.shield(self._end(websocket))
        return websocket

    async def _end(self, websocket: web.WebSocketResponse) -> None:
        """Stop the monitor app that belongs to a WebSocket, if there is one."""
        screen = self._open.get(websocket)
        if screen is not None:
            await screen.stop()
            self._open.pop(websocket, None)

    async def _close_all(self, app: web.Application) -> None:
        """Stop every browser's monitor app and close its WebSocket at server shutdown."""
        for websocket in tuple(self._open):
            await self._end(websocket)
            await websocket.close(code=WSCloseCode.GOING_AWAY)


def run_server(server: PhoneServer, listener: socket.socket) -> None:
    """Serve until SIGINT or SIGTERM, and return once all apps have exited."""
    application = server.build_application()
    web.run_app(
        application, sock=listener, print=None, access_log=None, shutdown_timeout=2 * STOP_TIMEOUT_S
    )


def _make_error_response(message: str, status: int = 403) -> web.Response:
    return web.Response(status=status, text=f"{message}\n", headers=HEADERS)


def _read_page(name: str) -> str:
    return (PAGES / name).read_text(encoding="utf-8")


def _parse_cells(number: object) -> int:
    """Parse a browser's column or row count and clamp it to the allowed range."""
    try:
        found = int(str(number))
    except ValueError:
        return CELLS[0]
    return min(max(found, CELLS[0]), CELLS[1])


async def _forward(message: WSMessage, screen: BrowserApp) -> None:
    """Forward input and resize messages from textual-serve's script, ignoring all others."""
    try:
        document = json.loads(message.data) if message.type is WSMsgType.TEXT else None
    except ValueError:
        return
    match document:
        case ["stdin", str(typed)]:
            await screen.send_bytes(typed.encode(errors="replace"))
        case ["resize", {"width": width, "height": height}]:
            await screen.set_terminal_size(_parse_cells(width), _parse_cells(height))


def redirect_logs(data: Path) -> None:
    """Send library logs to the data folder's serve.log, or discard them if it is unwritable.

    This keeps requests from strangers off the operator's terminal.
    """
    handler: logging.Handler = logging.NullHandler()
    with suppress(OSError):
        if data.is_dir():
            (data / "logs").mkdir(exist_ok=True)
            file = data / "logs" / "serve.log"
            handler = RotatingFileHandler(file, maxBytes=MAX_LOG_BYTES, backupCount=1)
            handler.setFormatter(logging.Formatter("%(asctime)s %(name)s %(message)s"))
    for name in _LIBRARY_LOGGERS:
        logger = logging.getLogger(name)
        logger.addHandler(handler)
        logger.propagate = False
