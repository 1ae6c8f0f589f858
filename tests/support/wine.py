"""Windows Python under Wine, with fieldcam installed from a freshly built wheel.

Wine 10 runs in a Debian root of its own, because Wine 8 cannot load cryptography. The root and
Python are kept in `build/wine`, or in FIELDCAM_WINE_FOLDER, for the next run.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[2]
FOLDER = Path(os.environ.get("FIELDCAM_WINE_FOLDER", ROOT / "build/wine"))
PYTHON_VERSION = (ROOT / ".python-version").read_text().strip()
DEBIAN, PYTHON = FOLDER / "debian", FOLDER / f"python{PYTHON_VERSION}"
PINS = PYTHON / "constraints.txt"
"""The versions with which the packages were last installed."""
TOOLS = ("debootstrap", "micromamba", "unshare", "chroot")
PACKAGES = ("pytest", "pytest-timeout", "hypothesis", "filelock", "polars", "colorama", "tzdata")
"""pip evaluates markers for Linux, so it would leave out the last two."""
_ENTER = """
for each in /proc /dev /sys "$1" "$2" "$3"; do
    mkdir -p "$0$each" && mount --rbind "$each" "$0$each" || exit
done
folder=$3; shift 3
exec chroot "$0" env --chdir="$folder" "$@"
"""
_ENVIRONMENT = {
    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
    "USER": "José Müller",  # A home folder with a space and accents.
    "LANG": "C.UTF-8",
    "WINEDEBUG": "-all",
    # Importing numpy aborts with Wine's own C library.
    "WINEDLLOVERRIDES": "ucrtbase=n,b;winedbg.exe=d;mscoree,mshtml=",
    "OPENBLAS_NUM_THREADS": "1",
}


def find_unsupported_reason() -> str:
    """Return why Wine can't be set up here, or an empty string."""
    if missing := [tool for tool in TOOLS if shutil.which(tool) is None]:
        return f"setting up Wine needs {', '.join(missing)}"
    if subprocess.run(["unshare", "-m", "true"], capture_output=True).returncode:
        return "setting up Wine needs root, to mount folders"
    return ""


def set_up() -> None:
    """Install Wine and Python unless they are there, and then the current fieldcam."""
    if not (FOLDER / "debian-ready").exists():
        shutil.rmtree(DEBIAN, ignore_errors=True)
        DEBIAN.mkdir(parents=True)
        _run("debootstrap", "--variant=minbase", "--include=wine,wine64", "trixie", DEBIAN)
        (FOLDER / "debian-ready").touch()
    if not (PYTHON / "python.exe").exists():
        create = ["micromamba", "create", "--yes", "--platform", "win-64", "-c", "conda-forge"]
        _run(*create, "--prefix", PYTHON, f"python={PYTHON_VERSION}")
    pip, packages = [sys.executable, "-m", "pip", "--quiet"], PYTHON / "Lib/site-packages"
    with TemporaryDirectory() as folder:
        _run(*pip, "wheel", "--no-deps", "--wheel-dir", folder, ROOT)
        install = [*pip, "install", "--upgrade", "--no-compile", "--target", packages]
        install += ["--platform=win_amd64", "--only-binary=:all:"]
        install += ["--constraint", ROOT / "constraints.txt", *Path(folder).glob("*.whl")]
        is_current = PINS.exists() and PINS.read_bytes() == (ROOT / "constraints.txt").read_bytes()
        _run(*install, *(["--no-deps"] if is_current else PACKAGES))
    shutil.copy(ROOT / "constraints.txt", PINS)


def _run(*command: object) -> None:
    subprocess.run([str(each) for each in command], check=True)


def run_python(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run Windows Python in a folder. It sees that folder and the checkout on its drive Z."""
    enter = ["unshare", "-m", "sh", "-c", _ENTER, DEBIAN, ROOT, PYTHON, folder]
    return subprocess.run(
        [*map(str, enter), "wine", str(PYTHON / "python.exe"), "-P", *arguments],
        env=_ENVIRONMENT,
        input="",
        capture_output=True,
        encoding="utf-8",
        errors="replace",
    )
