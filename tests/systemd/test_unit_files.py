"""Installing and removing the units and rules, and checking them with systemd's own tools."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from fieldcam._util.command_line import parse_command
from fieldcam._util.systemd import (
    PROGRAM,
    UNITS,
    FileOutcome,
    UnitFile,
    install_units,
    load_unit_files,
)
from fieldcam.errors import ExitCode, StorageError
from fieldcam.ui.cli import main
from fieldcam.ui.cli.checks import Health
from fieldcam.ui.cli.commands import build_commands
from fieldcam.ui.cli.doctor import run_checks
from fieldcam.ui.cli.systemd import _check_permissions

Capture = pytest.CaptureFixture[str]
MAX_EXPOSURE = 1.6
"""The maximum exposure score from `systemd-analyze security`, where 10 is unrestricted root."""
ANALYZE = shutil.which("systemd-analyze")
needs_systemd = pytest.mark.skipif(ANALYZE is None, reason="systemd-analyze is not installed")
INSTALLED = Path("/opt/field tools 100%/fieldcam")
SYSTEM_UNITS = Path("usr/lib/systemd/system")
NAMES = sorted(
    file.path.name.replace("@.", "@x.") for file in load_unit_files() if file.path.parent == UNITS
)


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A root folder with the units installed and the programs that they start."""
    root = tmp_path_factory.mktemp("root")
    list(install_units(root, INSTALLED))
    shutil.copytree("/" / SYSTEM_UNITS, root / SYSTEM_UNITS, symlinks=True)
    for program in (INSTALLED.relative_to("/"), Path("usr/bin/env")):
        (root / program).parent.mkdir(parents=True, exist_ok=True)
        (root / program).write_text("#!/bin/sh\n")
        (root / program).chmod(0o755)
    return root


def analyzed(root: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = ["systemd-analyze", "--no-pager", f"--root={root}", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@needs_systemd
@pytest.mark.parametrize("unit", NAMES)
def test_units_pass_systemd_verification(installed: Path, unit: str) -> None:
    done = analyzed(installed, "verify", unit)
    assert (done.returncode, done.stdout + done.stderr) == (0, "")


@needs_systemd
@pytest.mark.parametrize("unit", [name for name in NAMES if name.endswith(".service")])
def test_each_service_is_sandboxed(installed: Path, unit: str) -> None:
    done = analyzed(installed, "security", "--offline=yes", unit)
    level = re.search(r"exposure level for \S+: ([\d.]+)", done.stdout)
    assert level is not None, done.stderr
    assert float(level[1]) <= MAX_EXPOSURE, done.stdout


def test_each_unit_starts_the_installed_program_by_its_path(installed: Path) -> None:
    """A different `fieldcam` earlier in PATH might not match these units."""
    units = [path.read_text() for path in (installed / UNITS).glob("*.service")]
    assert len(units) == sum("'/opt/field tools 100%%/fieldcam'" in unit for unit in units) == 6


def test_units_start_valid_commands() -> None:
    started = [
        line.partition("fieldcam ")[2].replace("%i", "x.service").split()
        for file in load_unit_files()
        for line in file.text.splitlines()
        if line.startswith("ExecStart=fieldcam ")
    ]
    assert len(started) == 4
    for arguments in started:
        assert callable(parse_command(build_commands(True, ()), arguments, data=None))


def placings(capsys: Capture) -> dict[str, str]:
    lines = capsys.readouterr().out.splitlines()
    return dict(line.split(": ", 1) for line in lines)


def files(root: Path) -> set[Path]:
    return {path.relative_to(root) for path in root.rglob("*") if not path.is_dir()}


def test_install_is_idempotent_and_remove_deletes_everything(
    tmp_path: Path, capsys: Capture
) -> None:
    def run(action: str) -> set[str]:
        assert main(["systemd", action, "--root", str(tmp_path)]) == ExitCode.OK
        return set(placings(capsys).values())

    others = tmp_path / "etc/udev/rules.d/10-theirs.rules"
    others.parent.mkdir(parents=True)
    others.write_text("# theirs\n")
    assert run("install") == {FileOutcome.WRITTEN}
    assert files(tmp_path) >= {file.path for file in load_unit_files()} | {PROGRAM}
    assert run("install") == {FileOutcome.UNCHANGED}
    assert run("remove") == {FileOutcome.REMOVED}
    assert files(tmp_path) == {others.relative_to(tmp_path)}
    assert run("remove") == set()


def test_user_modified_files_are_left_alone(tmp_path: Path, capsys: Capture) -> None:
    root = ["--root", str(tmp_path)]
    program = tmp_path / PROGRAM
    program.parent.mkdir(parents=True)
    program.write_text("another fieldcam")
    assert main(["systemd", "install", *root]) == ExitCode.OK
    timer = tmp_path / UNITS / "fieldcam-sync.timer"
    timer.write_text(timer.read_text().replace("0/15", "0/5"))
    for action in ("install", "remove"):
        capsys.readouterr()
        assert main(["systemd", action, *root]) == ExitCode.OK
        found = placings(capsys)
        assert found[str(timer)] == FileOutcome.KEPT
    assert files(tmp_path) == {timer.relative_to(tmp_path), PROGRAM}


def test_older_version_is_updated(tmp_path: Path) -> None:
    place = UNITS / "fieldcam-sync.timer"
    target = tmp_path / place
    target.parent.mkdir(parents=True)
    target.write_text(UnitFile(place, "[Timer]\nOnCalendar=daily\n").checksummed)
    assert dict(install_units(tmp_path, INSTALLED))[target] == FileOutcome.WRITTEN
    assert "0/15" in target.read_text()


def test_folder_that_cannot_be_looked_up_is_a_storage_error(tmp_path: Path) -> None:
    with pytest.raises(StorageError):
        _check_permissions(tmp_path / ("x" * 300), "install", Path("fieldcam"))
    checks = run_checks(tmp_path / ("x" * 300))
    assert next(check for check in checks if check.name == "disk").health is Health.BAD
