"""Opens each screen over the Walk screen, and dresses it for this terminal."""

from collections import deque
from collections.abc import Callable, Iterable

from fieldcam.models import Models
from fieldcam.session.aim.automatic import AutoCapture
from fieldcam.tui.ending import BaseApp
from fieldcam.tui.keys import list_key_commands
from fieldcam.tui.looks import Appearance
from fieldcam.tui.navigation_guard import NavigationGuard
from fieldcam.tui.screens.aim_screen import AimScreen
from fieldcam.tui.screens.block_screen import BlockScreen
from fieldcam.tui.screens.cluster_screen import ClusterScreen
from fieldcam.tui.screens.device_screen import DeviceScreen
from fieldcam.tui.screens.growth_screen import ClusterCache, GrowthScreen
from fieldcam.tui.screens.help_screen import HelpScreen
from fieldcam.tui.screens.log_screen import LogScreen
from fieldcam.tui.screens.page import FullScreen, Page
from fieldcam.tui.screens.route_screen import RouteScreen
from fieldcam.tui.screens.setup_screen import SetUpScreen
from fieldcam.tui.screens.two_days_screen import TwoDaysScreen
from fieldcam.tui.screens.walk_screen import WalkScreen
from fieldcam.values.commands import Refresh, Walk
from fieldcam.values.state import WalkState

LOG_LINES = 500


class NavigationApp(BaseApp[None]):
    """The base of the app, which opens screens over a walk that its subclass manages."""

    def __init__(self, appearance: Appearance, models: Models | None, lines: Iterable[str]) -> None:
        # Without color, keep the terminal's own colors. Bold and reverse video still work.
        super().__init__(ansi_color=None if appearance.color else True)
        self._appearance, self._models = appearance, models
        self.walk: Walk | None = None
        self.state: WalkState | None = None
        self.automatic = AutoCapture()
        self.log_lines: deque[str] = deque(lines, maxlen=LOG_LINES)
        self._cluster_cache: ClusterCache = {}
        """The clusters that the Growth screen has tracked so far."""
        self.navigation_guard = NavigationGuard(self)

    def intercept_key(self, key: str) -> bool:
        """Let the navigation guard intercept a key."""
        return self.navigation_guard.intercept(key)

    def action_route(self) -> None:
        """Open the Route screen."""
        self.open_page(RouteScreen)

    def action_aim(self) -> None:
        """Open the Aim screen."""
        if not isinstance(self.screen, AimScreen):
            self.open_page(lambda walk, state: AimScreen(walk, state, self.automatic))

    def action_cluster(self) -> None:
        """Open the Cluster screen."""
        back = "app.growth" if isinstance(self.screen, GrowthScreen) else "app.pop_screen"
        self.open_page(lambda walk, state: ClusterScreen(walk, state, back))

    def action_two_days(self) -> None:
        """Open the Two days screen."""
        over_walk = isinstance(self.screen, WalkScreen)
        match = self.screen.selected_match if isinstance(self.screen, GrowthScreen) else None
        self.open_page(lambda walk, state: TwoDaysScreen(walk, state, over_walk, match))

    def action_block(self) -> None:
        """Open the Block screen."""
        self.open_page(BlockScreen)

    def action_growth(self) -> None:
        """Open the Growth screen."""
        match = self.screen.match if isinstance(self.screen, TwoDaysScreen) else None
        self.open_page(lambda walk, state: GrowthScreen(walk, state, self._cluster_cache, match))

    def action_device(self) -> None:
        """Open the Device screen."""
        self.open_page(lambda walk, state: DeviceScreen(walk, state, self._models))

    def action_log(self) -> None:
        """Open the Log screen."""
        self.open_page(lambda walk, state: LogScreen(walk, state, self.log_lines))

    def action_help(self) -> None:
        """Show the purpose and keys of the current screen."""
        screen = self.screen
        about = screen.about if isinstance(screen, FullScreen) else ""
        self.push_screen(HelpScreen(about, list_key_commands(screen)))

    def open_page(self, make: Callable[[Walk, WalkState | None], Page]) -> None:
        """Open a page over the Walk or Aim screen, unless a dialog is open."""
        if isinstance(self.screen, SetUpScreen):
            self.back_to_walk()
        if self.walk is None or not isinstance(self.screen, Page):
            return
        page = self.configure_page(make(self.walk, self.state))
        page.selected_tag = self.screen.selected_tag
        if isinstance(self.screen, WalkScreen | AimScreen):
            self.push_screen(page)
        else:
            self.switch_screen(page)

    def back_to_walk(self) -> None:
        """Close all screens above the Walk screen."""
        while self.walk is not None and not isinstance(self.screen, WalkScreen):
            self.pop_screen()
        if self.walk is not None:
            self.walk.submit(Refresh())

    def leave_aim(self) -> None:
        """Close the Aim screen, because the Walk screen shows the new capture."""
        if isinstance(self.screen, AimScreen):
            self.pop_screen()

    def configure_page(self, page: Page) -> Page:
        """Apply this terminal's image style to a page and return the page."""
        page.image_style = self._appearance.image_style
        return page

    @property
    def mounted_screens(self) -> list[FullScreen]:
        """The open screens that have widgets. A screen opened during shutdown has none."""
        found = [screen for screen in self.screen_stack if isinstance(screen, FullScreen)]
        return [frame for frame in found if frame.is_mounted and frame.children]
