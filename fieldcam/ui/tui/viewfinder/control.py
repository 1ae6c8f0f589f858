"""Switching the viewfinder on and off, pairing a browser, and keeping its page current."""

from __future__ import annotations

import socket
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from textual.app import App
from textual.timer import Timer

from fieldcam._util import system
from fieldcam._util.crash_log import log_internal_error
from fieldcam.errors import FieldcamError, InputError
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog, NoticeDialog
from fieldcam.ui.tui.dialogs.walk import WalkQuestion
from fieldcam.ui.tui.screens.check_screen import CheckingPage
from fieldcam.ui.tui.viewfinder.link_dialog import LinkDialog
from fieldcam.ui.views.band import KEYS
from fieldcam.ui.web.addresses import DEFAULT_PORT, LOOPBACK, ListenAddress
from fieldcam.ui.web.pairing import BrowserPairing
from fieldcam.ui.web.presenter import PagePresenter, build_idle_update
from fieldcam.ui.web.protocol import Tap

if TYPE_CHECKING:
    from fieldcam.ui.web.server import ViewfinderServer

HEARTBEAT_S = 0.4
"""The UI thread sends the heartbeat, so that the page also notices an app that is frozen."""
UNPAIR_QUESTION = "Show the walk in this computer's browser instead of on the phone?"


class Viewfinder:
    """The viewfinder of an app on one data folder. It is off until `open` or its menu starts it."""

    def __init__(self, app: App[None], data: Path) -> None:
        self._app = app
        self._pairing = BrowserPairing(data)
        self._server: ViewfinderServer | None = None
        self._presenter: PagePresenter | None = None
        self._heartbeat: Timer | None = None
        self._failure = ""

    @property
    def is_on(self) -> bool:
        """Whether the page is being served, or will be once its address is back."""
        return self._server is not None

    @property
    def link(self) -> str:
        """The URL that pairs a browser, or an empty string if there is no valid one."""
        return "" if self._server is None else self._server.link

    @property
    def is_prompting(self) -> bool:
        """Whether the page is open, and waits for the second tap of a command."""
        presenter = self._find_presenter()
        is_watched = self._server is not None and self._server.has_viewers
        return is_watched and presenter is not None and presenter.is_prompting

    def open(self, address: ListenAddress) -> None:
        """Serve on an address with a new link, waiting for the address if it is not there yet.

        Raises:
            InputError: If the port cannot be used.
        """
        if self._server is None or self._server.address != address or self._server.problem:
            self.close()
            listener = None
            try:
                if address.is_assigned() or not address.port:
                    listener = address.listen()
            except OSError as error:
                raise InputError(
                    f"The viewfinder cannot listen on {address.host}, port {address.port}:"
                    f" {(error.strerror or '').partition(' (')[0]}.",
                    "Choose another port, or another address of this computer.",
                ) from error
            self._start_server(address, listener)
        self._failure = ""
        self._pairing.renew_secret()

    def resume(self) -> None:
        """Serve a browser that is still paired, and start the heartbeat, once the app runs."""
        if self._server is None and self._pairing.browser is not None:
            self._start_server(self._pairing.browser.address, None)
        if self._server is not None and self._heartbeat is None:
            self._heartbeat = self._app.set_interval(HEARTBEAT_S, self.refresh)

    def close(self) -> None:
        """Stop serving. The browser stays paired for the next start."""
        if self._server is not None:
            self._server.close()
            self._server = None

    def _start_server(self, address: ListenAddress, listener: socket.socket | None) -> None:
        # An app without a viewfinder does not wait for aiohttp to load.
        from fieldcam.ui.web.server import ViewfinderServer

        on_tap = partial(self._app.call_later, self.refresh)
        self._server = ViewfinderServer(address, self._pairing, on_tap, listener)

    def refresh(self, tap: Tap | None = None) -> None:
        """Handle any tap, and bring the page and the screen's status line up to date."""
        if not self._app.is_running:  # The heartbeat outlives the widgets during shutdown.
            return
        server = self._server
        presenter = self._find_presenter()
        is_watched = server is not None and server.has_viewers
        if (screen := self._find_screen()) is not None:
            screen.show_viewfinder(self._format_status())
        try:
            if server is not None and presenter is not None and tap is not None:
                presenter.handle_tap(tap)
            if server is not None and is_watched:
                server.publish(presenter.build_update() if presenter else build_idle_update())
        except Exception as error:  # The page then shows "No connection", and the walk goes on.
            self._failure = self._failure or f"The viewfinder had an {log_internal_error(error)}"

    def _find_presenter(self) -> PagePresenter | None:
        """Return the presenter of the Check or Walk screen. Each has its own, with new tokens."""
        if (screen := self._find_screen()) is None:
            return None
        if self._presenter is None or self._presenter.source is not screen:
            self._presenter = PagePresenter(screen)
        return self._presenter

    def _find_screen(self) -> CheckingPage | None:
        for screen in reversed(self._app.screen_stack):
            if isinstance(screen, CheckingPage) and screen.is_mounted and screen.children:
                return screen
        return None

    def _format_status(self) -> str:
        """Say what the operator must know about the viewfinder, which is usually nothing."""
        if self._server is None:
            return ""
        hint = KEYS.format_menu_hint("Viewfinder")
        if problem := self._server.problem:
            return f"Viewfinder: {problem} {hint} for a new code."
        if not self._pairing.is_saved:
            return "The viewfinder's pairing could not be saved. Pair it again after a restart."
        if self._pairing.was_link_reused:
            return f"Viewfinder: The link was already used. {hint} again."
        if self._pairing.has_expired and not self._server.has_viewers:
            return f"Viewfinder: The link has expired. {hint} again."
        if self.link and not self._server.has_viewers:
            return f"Viewfinder: {self.link}"
        return self._failure

    def show_menu(self) -> None:
        """Ask where to show the viewfinder, or whether to switch it off."""
        networks = system.list_network_addresses()
        choices: dict[str, Callable[[], None]] = {}
        for host, interface in networks.items():
            choices[f"On a phone, through {interface} ({host})"] = partial(self._pair, host)
        choices["On this computer"] = self.show_in_browser
        if self._server is not None:
            choices["Switch it off"] = self._switch_off
        advice = "The page is not encrypted, so use USB tethering or your own hotspot."
        if not networks:
            advice = "For a phone, first turn on its USB tethering, or join its hotspot."

        def run_choice(index: int | None) -> None:
            try:
                if index is not None:
                    list(choices.values())[index]()
            except FieldcamError as error:
                self._app.push_screen(NoticeDialog([str(error)]))
            self.refresh()

        question = f"Where should the viewfinder open?\n{advice}"
        self._app.push_screen(ChoiceDialog(question, list(choices)), run_choice)

    def show_in_browser(self) -> None:
        """Open the page in this computer's browser, after asking if that would unpair a phone."""

        def open_page(is_wanted: bool | None) -> None:
            if not is_wanted:
                return
            try:
                self._serve(LOOPBACK)
            except InputError as error:
                self._app.push_screen(NoticeDialog([str(error)]))
                return
            self.refresh()
            open_link = partial(system.open_in_browser, self.link)
            self._app.run_worker(open_link, description="browser", thread=True)

        paired = self._pairing.browser
        if paired is None or paired.address.host == LOOPBACK:
            open_page(True)
        else:
            self._app.push_screen(WalkQuestion(UNPAIR_QUESTION), open_page)

    def _serve(self, host: str) -> None:
        """Serve on a host with a new link, on the usual port if that is free."""
        port = DEFAULT_PORT if self._server is None else self._server.address.port
        try:
            self.open(ListenAddress(host, port))
        except InputError:
            self.open(ListenAddress(host, 0))
        self.resume()

    def _pair(self, host: str) -> None:
        """Serve on a host, and show a new link until a phone uses it."""
        self._serve(host)
        self._app.push_screen(LinkDialog(lambda: self.link), lambda _: self._return_to_paired())

    def _return_to_paired(self) -> None:
        """Serve the paired browser again, if nobody used the link for another address."""
        paired = self._pairing.browser
        if paired is None or self._server is None or paired.address == self._server.address:
            return
        if paired.address.is_assigned():
            self.close()
            self.resume()

    def _switch_off(self) -> None:
        self.close()
        if self._heartbeat is not None:
            self._heartbeat.stop()
            self._heartbeat = None
        self._pairing.revoke()
