"""The generated authorized_keys line, and the inputs that are rejected for it."""

from pathlib import Path

import pytest

from fieldcam.errors import InputError
from fieldcam.storage.sync.office import build_authorized_line

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ0Yx1vTzSjPcoS0m5pWv1c0Y1d9m8rX2bQm3mC6cVtQ"


@pytest.mark.parametrize("option", [" -no-overwrite", ""], ids=["rsync 3.3", "rsync 3.2"])
def test_a_key_may_only_use_the_inbox(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, option: str
) -> None:
    rrsync = tmp_path / "rrsync"
    rrsync.write_text(f"usage: rrsync -munge -no-del -no-lock{option} DIR")
    monkeypatch.setattr("fieldcam.storage.sync.office.RRSYNC", str(rrsync))
    key = tmp_path / "id.pub"
    key.write_text(f"{KEY} crew@toughbook\n")
    line = build_authorized_line(key, Path("/srv/the inbox"))
    assert line == (
        f'restrict,command="{rrsync} -munge -no-del -no-lock{option}'
        " '/srv/the inbox'\""
        f" {KEY} crew@toughbook"
    )


@pytest.mark.parametrize(
    ("content", "expected"),
    {
        "private": ("-----BEGIN OPENSSH PRIVATE KEY-----\nb3B\n", "private key"),
        "empty": ("", "not an SSH public key"),
        "two": (f"{KEY}\n{KEY}\n", "not an SSH public key"),
        "options before it": (f'command="sh" {KEY}\n', "not an SSH public key"),
        "long": ("x" * 20_000, "too large"),
    }.values(),
)
def test_invalid_key_is_rejected(tmp_path: Path, content: str, expected: str) -> None:
    key = tmp_path / "id.pub"
    key.write_text(content)
    with pytest.raises(InputError, match=expected):
        build_authorized_line(key, tmp_path)


@pytest.mark.parametrize("name", ['a"b', "a\\b", "a\nb"])
def test_folder_name_cannot_inject_into_authorized_keys(tmp_path: Path, name: str) -> None:
    key = tmp_path / "id.pub"
    key.write_text(KEY)
    with pytest.raises(InputError, match="Choose one without quotes"):
        build_authorized_line(key, tmp_path / name)
