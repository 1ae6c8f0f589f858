"""The base classes of full screens, with the top bar, footer and minimum size check."""

from collections.abc import Callable
from datetime import date
from functools import partial
from pathlib import Path
from typing import ClassVar, TypeVar

from textual import work
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.events import Resize
from textual.screen import Screen
from textual.worker import get_current_worker

from fieldcam._util.crash_log import log_internal_error
from fieldcam.dataset.comparison import load_last_photo
from fieldcam.errors import FieldcamError
from fieldcam.store.read_only import Query, run_query
from fieldcam.tui.appearance import PIXEL_STYLES, ImageStyle
from fieldcam.tui.dialogs.basic import PresetDialog
from fieldcam.tui.dialogs.presets import PresetList, load_presets
from fieldcam.tui.keys import SHUTTER_BINDING, get_key_label, make_configurable
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.widgets.basic import KeyLine, MachineView, PlainText
from fieldcam.tui.widgets.capture_view import (
    BlockCaptureView,
    CaptureView,
    CellCaptureView,
    HiddenCaptureView,
)
from fieldcam.types.commands import Command, Shoot, SkipCluster, Step, UndoLast, Walk
from fieldcam.types.state import CameraState, DisplayedCapture, WalkState

_Found = TypeVar("_Found")
MIN_SIZE = (80, 24)
"""The minimum number of columns and rows."""
WIDE = 160
"""The width in columns from which a screen may show more."""
LOW_DISK_BYTES = 1_000_000_000
"""Below this, the free space is shown in MB and as a warning."""
STEP_MESSAGES = {-1: "Previous tag …", 1: "Next tag …"}
NO_CLUSTERS = "This block has no clusters yet."
CLUSTER_BINDINGS = (
    Binding("n", "other_tag(1)", "Tag", key_display="n/p", tooltip="Next or previous tag"),
    Binding("p", "other_tag(-1)", "Previous tag", show=False),
    Binding("g", "app.growth", "Growth", show=False, tooltip="Growth: predicted fruit set"),
)
"""The bindings shared by the Cluster and Two days screens."""


class FullScreen(Screen[None]):
    """A full screen with a top bar, a body and a footer."""

    min_size: ClassVar[tuple[int, int]] = MIN_SIZE
    about: ClassVar[str] = ""
    """The screen's description on its help page."""
    DATA_ACTIONS: ClassVar[frozenset[str]] = frozenset()
    """Names of the actions that change data without a question of their own."""

    def is_data_action(self, action: str) -> bool:
        """Return whether a binding's action, such as "match(2)", changes data at once."""
        return action.partition("(")[0] in self.DATA_ACTIONS

    def compose(self) -> ComposeResult:
        """Yield the hidden too-small warning, the top bar, the body and the line of keys."""
        yield PlainText(id="small")
        with Vertical(id="page"):
            with Vertical(id="bar"):
                yield PlainText(id="simulated")
                yield PlainText(id="title")
                yield PlainText(id="block-name")
                yield PlainText(id="day")
                yield MachineView()
                yield PlainText(id="disk")
            yield from self.body()
            yield KeyLine(markup=False)

    def body(self) -> ComposeResult:
        """Yield the widgets between the bar and the footer."""
        return ()

    def show_bar(self, block: str, day: date, simulated: bool, free_bytes: int) -> None:
        """Update the top bar."""
        self.query_one("#simulated", PlainText).update("SIMULATED")
        self.query_one("#simulated").display = simulated
        self.query_one("#title", PlainText).update(self.TITLE or "")
        self.query_one("#block-name", PlainText).update(block)
        self.query_one("#block-name").display = bool(block)
        self.query_one("#day", PlainText).update(f"{day:%d %b %Y}")
        low = free_bytes < LOW_DISK_BYTES
        free = f"{free_bytes / 1e6:.0f} MB" if low else f"{free_bytes / 1e9:.0f} GB"
        self.query_one("#disk", PlainText).update(f"{free} free")
        self.query_one("#disk").set_class(low, "-bad")

    def show_notice(self, notice: Notice) -> None:
        """Show a status message if the screen has a line for it."""
        for line in self.query("#message").results(PlainText):
            line.update(notice.text)
            line.set_class(notice.bad, "-bad")

    # Without a description, Textual would format all of the query's arguments.
    @work(thread=True, exclusive=True, group="store", exit_on_error=False, description="look up")
    def query_store(
        self, folder: Path, query: Query[_Found], show: Callable[[_Found], None]
    ) -> None:
        """Run a database query in a worker thread and pass its result to `show`."""
        try:
            found = run_query(folder, query)
        except (FieldcamError, OSError) as error:
            notice = partial(self.show_notice, Notice(str(error), bad=True))
        except Exception as error:  # Otherwise the screen would wait forever.
            notice = partial(
                self.show_notice, Notice(f"This is {log_internal_error(error)}", bad=True)
            )
        else:
            notice = partial(show, found)
        if not get_current_worker().is_cancelled:
            self.call_later(notice)

    @property
    def is_current(self) -> bool:
        """Whether the screen is visible.

        Textual also counts a screen under another opaque one, and then repaints the top screen,
        with its photo, whenever the hidden one changes.
        """
        return super().is_current and (
            self.is_active or not isinstance(self.app.screen, FullScreen)
        )

    @property
    def too_small(self) -> bool:
        """Whether the window is too small, so that only a notice is shown."""
        (columns, rows), (least_columns, least_rows) = self.app.size, self.min_size
        return columns < least_columns or rows < least_rows

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable all actions while the screen is too small to show their effect."""
        return not self.too_small

    def on_resize(self, event: Resize) -> None:
        """Show a size warning and disable the keys while the window is too small."""
        (columns, rows), (least_columns, least_rows) = event.size, self.min_size
        self.set_class(self.too_small, "-small")
        self.refresh_bindings()
        self.query_one("#small", PlainText).update(
            f"fieldcam needs a window of {least_columns}x{least_rows}, but this one is"
            f" {columns}x{rows}."
        )


class Page(FullScreen):
    """A full screen of a walk, whose `show` is called with each new state."""

    image_style: ImageStyle = ImageStyle.BLOCKS
    """The image style, which must be set before the screen opens."""

    def __init__(self, walk: Walk, state: WalkState | None = None) -> None:
        """Create the page with the latest state, if there is one."""
        super().__init__()
        self.walk = walk
        self.state = state
        self.selected_tag: int | None = None
        """The tag selected here or on the previous screen, or None for the walk's current tag."""

    def on_mount(self) -> None:
        """Display the walk state, if there already is one."""
        if self.state is not None:
            self.show(self.state)

    def on_resize(self, event: Resize) -> None:
        """Switch to or from the wide layout."""
        was_wide = self.has_class("-wide")
        self.set_class(event.size.width >= WIDE, "-wide")
        if self.has_class("-wide") and not was_wide and self.state is not None:
            self.show(self.state)

    def show(self, state: WalkState) -> None:
        """Remember a new walk state and update the top bar; subclasses draw the rest."""
        self.state = state
        self.show_bar(state.block, state.day, state.simulated, state.free_bytes)


class RoutePage(Page):
    """The base of screens on which the operator moves along the route."""

    def submit(self, message: str, command: Command) -> None:
        """Submit a command. Subclasses may show `message` as immediate feedback."""
        self.walk.submit(command)

    def action_step(self, by: int) -> None:
        """Move to the next cluster on the route if `by` is 1, or the previous if it is -1."""
        self.submit(STEP_MESSAGES[by], Step(by))

    def action_skip(self) -> None:
        """Ask for a reason and skip the cluster."""
        question = (
            "Why are you skipping this cluster today? (optional)\nIf all its fruitlets fell,"
            f" {self.format_skip_hint()}"
        )
        asked = PresetDialog(question, load_presets(PresetList.SKIPS))
        self.app.push_screen(asked.get_cached(self.app), self._skip_with_reason)

    def format_skip_hint(self) -> str:
        """Explain how to record that all fruitlets fell."""
        return "press F for each one instead."

    def _skip_with_reason(self, reason: str | None) -> None:
        if reason is not None:
            self.submit("Skipping …", SkipCluster(reason.strip()))

    def action_undo(self) -> None:
        """Undo the last command."""
        self.submit("Undoing …", UndoLast())


class CapturePage(RoutePage):
    """The base of the Walk and Aim screens, which both show the current cluster.

    Each binds skip and undo itself, because their footers differ.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        SHUTTER_BINDING,
        *make_configurable(
            Binding("left", "step(-1)", "Previous tag", show=False, tooltip="Previous tag"),
            Binding("right", "step(1)", "Next tag", show=False, tooltip="Next tag"),
        ),
    ]

    _loaded_for: WalkState | None = None
    """The state for which the last visit's photo was loaded."""
    _last: DisplayedCapture | None = None

    def show(self, state: WalkState) -> None:
        """Display a new state and load the photo of the cluster's last visit."""
        super().show(state)
        # The query competes with drawing for the GIL, so it waits. An exposure adds no records, and
        # another state follows it.
        if state.camera is not CameraState.EXPOSING:
            self.call_after_refresh(self._load_last, state)

    def on_resize(self, event: Resize) -> None:
        """Allow a reload, because the wide layout shows more of the history."""
        self._loaded_for = None

    def _load_last(self, state: WalkState) -> None:
        """Start loading the last visit's photo, unless it is loaded or `state` is outdated."""
        loaded = self._loaded_for
        is_loaded = loaded and loaded.tag_id == state.tag_id and state.has_same_records(loaded)
        if state.tag_id is None:
            self._set_last(state, None)
        elif state is self.state and not is_loaded:
            query = partial(
                load_last_photo, block=state.route.block, tag_id=state.tag_id, day=state.day
            )
            self.query_store(state.folder, query, partial(self._set_last, state))

    @property
    def last(self) -> DisplayedCapture | None:
        """The current cluster's photo of its last visit, or None if it has none or is loading."""
        last, state = self._last, self.state
        if last is None or state is None or last.record.tag_id != state.tag_id:
            return None
        return last.with_numbers(state.fruitlets.numbers)

    def show_last(self) -> None:
        """React to the loading of the cluster's last visit; subclasses override this."""

    def _set_last(self, state: WalkState, last: DisplayedCapture | None) -> None:
        self._loaded_for, self._last = state, last
        self.show_last()

    def action_shoot(self) -> None:
        """Take a capture."""
        self.submit("Taking the photo …", Shoot())

    def format_skip_hint(self) -> str:
        """Explain how to record that all fruitlets fell."""
        return f"take a photo instead, then press {get_key_label('F')} for each missing fruitlet."


class ClusterPage(Page):
    """The base of screens that show the selected cluster, or else the current one."""

    tag_id: int | None = None
    """The displayed tag."""
    tags: tuple[int, ...] = ()
    """All tags that can be displayed."""

    def action_other_tag(self, by: int) -> None:
        """Show the next or previous tag."""
        if self.state is None or not self.tags:
            return
        # The display may lag one key behind the selection.
        last = self.tag_id if self.selected_tag is None else self.selected_tag
        index = self.tags.index(last) if last in self.tags else -by
        self.selected_tag = self.tags[(index + by) % len(self.tags)]
        # Clear the message about the previous cluster.
        self.show_notice(Notice(""))
        self.show(self.state)


def create_capture_view(image_style: ImageStyle) -> CaptureView:
    """Create the capture view for an image style."""
    if image_style in PIXEL_STYLES:
        # This import must follow `load_image_widgets`.
        from fieldcam.tui.widgets.pixel_view import KittyCaptureView, SixelCaptureView

        return SixelCaptureView() if image_style is ImageStyle.SIXEL else KittyCaptureView()
    kinds = {ImageStyle.CELLS: CellCaptureView, ImageStyle.NONE: HiddenCaptureView}
    return kinds.get(image_style, BlockCaptureView)()
