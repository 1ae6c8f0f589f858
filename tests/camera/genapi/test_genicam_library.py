"""The native library loads without `libpython`, and a failure to load it is explained."""

import os
from pathlib import Path

import pytest
from support.genicam import node_map, register

from fieldcam._util.subprocesses import Subprocess
from fieldcam.camera.genapi import library
from fieldcam.errors import GenicamLibraryError
from fieldcam.ui.cli import doctor
from fieldcam.ui.cli.checks import Health

pytest.importorskip("genicam")


@pytest.fixture
def broken_library(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "genicam.py").write_text("raise ImportError('libfoo.so.1: no such file')")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)


@pytest.mark.parametrize("is_shared", [True, False])
def test_only_a_static_interpreter_gets_a_stand_in(
    monkeypatch: pytest.MonkeyPatch, is_shared: bool
) -> None:
    links: list[Path] = []

    def start(command: tuple[str, ...], environment: dict[str, str]) -> Subprocess:
        *added, own = environment["LD_LIBRARY_PATH"].split(os.pathsep)
        assert own == "/opt/lib"
        links.extend(Path(folder, library.LIBPYTHON) for folder in added)
        assert all(link.read_bytes().startswith(b"\x7fELF") for link in links)
        raise OSError

    monkeypatch.setenv("LD_LIBRARY_PATH", "/opt/lib")
    monkeypatch.setattr(library, "is_libpython_loaded", lambda: is_shared)
    monkeypatch.setattr(library, "Subprocess", start)
    with pytest.raises(GenicamLibraryError):
        library.start_evaluator()
    assert len(links) == (0 if is_shared else 1)
    assert not any(link.parent.exists() for link in links)


@pytest.mark.integration
@pytest.mark.usefixtures("broken_library")
def test_error_and_doctor_give_the_loaders_reason() -> None:
    with pytest.raises(GenicamLibraryError, match=r"libfoo\.so\.1"):
        node_map(register("R", 0))
    (check,) = doctor.check_genicam()
    assert check.health is Health.WARNING
    assert "libfoo.so.1" in check.text


def test_doctor_says_nothing_about_a_library_that_loads() -> None:
    assert list(doctor.check_genicam()) == []
