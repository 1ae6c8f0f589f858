"""Dialogs for typing or browsing to a local file or folder."""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.widgets import DirectoryTree, Input

from fieldcam.errors import InputError
from fieldcam.season.commands.answers import parse_path
from fieldcam.ui.tui.dialogs.basic import MAX_NOTE_CHARS, PromptDialog
from fieldcam.ui.tui.widgets.basic import BigButton, PlainText


class FolderTree(DirectoryTree):
    """A tree of folders and matching files, drawn with ASCII icons."""

    ICON_NODE, ICON_NODE_EXPANDED, ICON_FILE = "+ ", "- ", "  "
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("right", "toggle_node", "Open", show=False),
        Binding("left", "cursor_parent", "Parent folder", show=False),
    ]

    def __init__(self, path: Path, suffixes: Sequence[str]) -> None:
        super().__init__(path)
        self._suffixes = tuple(suffixes)

    def filter_paths(self, paths: Iterable[Path]) -> Iterable[Path]:
        """Return the folders and matching files, excluding hidden ones and Excel's locks."""
        seen = (path for path in paths if not path.name.startswith((".", "~$")))
        return [path for path in seen if path.is_dir() or path.suffix.lower() in self._suffixes]


class FileDialog[Answer](PromptDialog[Answer]):
    """A file dialog in which Enter selects a file or opens a folder."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("backspace", "up", "Parent folder"),
        Binding("down", "app.focus_next", "To the folders", show=False),
    ]
    keys = "Down, arrows, Enter: choose      Backspace: parent folder"

    def __init__(
        self,
        question: str,
        make: Callable[[str], Answer],
        suffixes: Sequence[str] = (),
        start: Path | None = None,
    ) -> None:
        """Create the dialog.

        `make` receives the path and raises InputError if it is invalid. Files with other suffixes
        are hidden but may be typed. `start` is the initial folder, by default the home folder.
        """
        super().__init__()
        self._question = question
        self._make = make
        self._suffixes = suffixes
        self._start = start or Path.home()

    def body(self) -> ComposeResult:
        """Yield the question, input field and folder tree."""
        yield PlainText(self._question)
        field = Input(placeholder="Type a path, or choose below", max_length=MAX_NOTE_CHARS)
        field.cursor_blink = False
        yield field
        yield FolderTree(self._start, self._suffixes)
        yield PlainText(self.keys)
        yield PlainText(id="wrong")
        with Horizontal(classes="keys"):
            yield BigButton("Esc  Back", action="screen.dismiss")

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Open the typed path in the tree if it is a folder, and otherwise submit it."""
        with suppress(InputError, OSError):  # Submitting reports the problem.
            if (folder := parse_path(event.value)).is_dir():
                self._open(folder)
                return
        self.submit(event.value)

    def on_directory_tree_file_selected(self, event: DirectoryTree.FileSelected) -> None:
        """Copy the selected file's path into the input field and submit it."""
        self.query_one(Input).value = str(event.path)
        self.submit(str(event.path))

    def action_up(self) -> None:
        """Show the parent folder."""
        self._open(Path(self.query_one(FolderTree).path).absolute().parent)

    def submit(self, name: str) -> None:
        """Close the dialog with the value for a path, or show why it is invalid."""
        try:
            answer = self._make(name)
        except InputError as error:
            self.query_one("#wrong", PlainText).update(str(error))
        else:
            self.dismiss(answer)

    def _open(self, folder: Path) -> None:
        """Show a folder in the tree and move the focus there."""
        folders = self.query_one(FolderTree)
        folders.path = folder
        folders.focus()


class FolderDialog[Answer](FileDialog[Answer]):
    """A folder dialog in which Enter selects a folder and Right expands it."""

    keys = "Down, arrows: choose   Right: expand   Backspace: parent folder"

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Submit the typed path, even if it is a folder, instead of opening it in the tree."""
        event.prevent_default()
        self.submit(event.value)

    def on_directory_tree_directory_selected(self, event: DirectoryTree.DirectorySelected) -> None:
        """Submit the folder selected in the tree."""
        self.submit(str(event.path))
