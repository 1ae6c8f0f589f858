"""Keys can be remapped in a file. Invalid lines are reported and keep the default key."""

from pathlib import Path

import pytest
from support.factories.states import verdict
from support.requests import SHOOT, do
from support.screens import SMALL, AppDriver, drive

from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.undo import undo_last
from fieldcam.types import Status
from fieldcam.ui.tui.app import WALK_BINDINGS
from fieldcam.ui.tui.keys import CustomKeys, read_keys


def read(folder: Path, text: str) -> CustomKeys:
    path = folder / "keys.toml"
    path.write_text(text)
    return read_keys(path, WALK_BINDINGS)


def test_key_bindings_are_loaded_from_the_file(tmp_path: Path) -> None:
    assert read_keys(tmp_path / "keys.toml", WALK_BINDINGS) == CustomKeys()
    found = read(
        tmp_path,
        'undo = "F5"\n"Next tree" = ["pgdn", "?"]\nhelp = "f1"\nnote = "r"\nretake = "j"\n',
    )
    assert found.problems == (
        "keys.toml: next_tree keeps its default key because PgDn is used for Photo.",
    )
    assert found.keymap == {"undo": "f5", "help": "f1", "note": "r", "retake": "j"}


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ('unod = "f5"', "There is no command 'unod'. Did you mean undo?"),
        (
            'xyzzy = "f5"',
            "There is no command 'xyzzy'. The commands are capture, retake, ",
        ),
        ('undo = "r"', "undo keeps its default key because R is used for Retake."),
        (
            'undo = "f5"\nretake = "f5"',
            "retake keeps its default key because F5 is used for Undo.",
        ),
        ('note = "q"', "note keeps its default key because Q is used for Quit."),
        ('retake = "esc"', "retake keeps its default key because Esc is used for Back."),
        ('capture = "escape"', "capture keeps its default key because Esc is used for Back."),
        ('note = "ctrl+q"', "note keeps its default key because Ctrl+Q is used for Quit."),
        ('skip = "space"', "skip keeps its default key because Space is used for Photo."),
        (
            'capture = "f5"\nskip = "space"',
            "skip keeps its default key because Space is used for Photo.",
        ),
        ('undo = "retrun"', "undo keeps its default key because there is no key 'retrun'."),
        ('undo = "camera"', "there is no key 'camera'"),
        ('undo = "full stop"', "there is no key 'full stop'"),
        ('undo = ""', "there is no key ''"),
        ("undo = 5", 'undo needs a key in quotes, such as undo = "f5".'),
        ("undo = []", "undo needs a key in quotes"),
        ('quit = "f10"', "There is no command 'quit'."),
        (
            'note = "ctrl+p"',
            "note keeps its default key because Ctrl+P is used for Search for commands.",
        ),
        ('note = "ctrl+m"', "note keeps its default key because Enter is used for Confirm list."),
        ('note = "ctrl+c"', "note keeps its default key because Ctrl+C is used for How to quit."),
        ("\n\nundo = ", 'keys.toml: Line 3 must look like retake = "f5".'),
        ("[keys]", "Line 1 must look like"),
        ('undo.key = "f5"', "Line 1 must look like"),
        ("undo = true", 'undo needs a key in quotes, such as undo = "f5".'),
    ],
)
def test_invalid_line_is_reported_and_changes_nothing(tmp_path: Path, text: str, why: str) -> None:
    found = read(tmp_path, text)
    (reported,) = found.problems
    assert why in reported and "\n" not in reported
    assert why.split()[0] not in found.keymap


def test_invalid_line_does_not_affect_others(tmp_path: Path) -> None:
    found = read(tmp_path, '\ufeffundo = "f5"\r\nundo = "f6"\nretake\nnote = "f7" # ours\n')
    assert found.keymap == {"undo": "f5", "note": "f7"}
    assert found.problems == (
        "keys.toml: undo already has a key, so line 2 is ignored.",
        'keys.toml: Line 3 must look like retake = "f5".',
    )


@pytest.mark.parametrize(
    "content", [b"\x89PNG\xff\xfe", b"\x00\x01\n" * 100, b"Dear reader,\n" * 9]
)
def test_unrelated_file_gives_few_errors(tmp_path: Path, content: bytes) -> None:
    (tmp_path / "keys.toml").write_bytes(content)
    found = read_keys(tmp_path / "keys.toml", WALK_BINDINGS)
    assert not found.keymap and 0 < len(found.problems) <= 6
    assert "codec" not in "".join(found.problems)


def test_line_depending_on_invalid_one_is_ignored(tmp_path: Path) -> None:
    """Retake's default key stays reserved unless Retake is validly remapped."""
    found = read(tmp_path, 'undo = "r"\nretake = "q"\n')
    assert len(found.problems) == 2 and not found.keymap


@pytest.mark.integration
def test_help_footer_and_buttons_show_custom_keys(tmp_path: Path) -> None:
    found = read(tmp_path, 'undo = "f5"\nretake = "j"\nskip = "f6"\ncapture = "f7"\n')
    assert found.problems == ()

    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        assert "j Retake" in driven.text
        await driven.press("r", "u", "j", "f5", "f7")
        await driven.press("question_mark")
        assert "J Discard" in driven.read(".box") and "F5 Undo the last" in driven.read(".box")

    assert drive(SMALL, script, own_keymap=found.keymap).walk.asked == [
        do(retake),
        do(undo_last),
        SHOOT,
    ]


@pytest.mark.integration
def test_buttons_name_custom_keys(tmp_path: Path) -> None:
    found = read(tmp_path, 'hidden = "f2"\nconfirm = "f3"\n')

    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT, fruitlets=4))
        assert "F3 Confirm 4 fruitlets" in driven.read("CheckPanel")
        assert "F2 One is hidden" in driven.read("CheckPanel")

    drive(SMALL, script, own_keymap=found.keymap)


def test_former_command_names_still_work(tmp_path: Path) -> None:
    assert read(tmp_path, 'strike = "f5"\nblock = "f6"').keymap == {"remove": "f5", "route": "f6"}
