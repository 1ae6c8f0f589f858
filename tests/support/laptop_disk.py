"""A small Debian 12 disk on which fieldcam is installed with the commands of the kiosk guide.

The commands run in a chroot, because emulation would take an hour for them. The root folder is kept
in `build/laptop`, or in FIELDCAM_LAPTOP_FOLDER, so that the next run only updates fieldcam.
"""

import os
import platform
import re
import shutil
import subprocess
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
GUIDE = CHECKOUT / "docs/how-to/run-unattended.md"
FOLDER = Path(os.environ.get("FIELDCAM_LAPTOP_FOLDER", CHECKOUT / "build/laptop"))
ROOT, DISK = FOLDER / "root", FOLDER / "disk.img"
CLONE = Path("/srv/fieldcam")
"""Where the disk has a clone of the last commit."""
TOOLS = (
    "debootstrap",
    "micromamba",
    "unshare",
    "qemu-system-x86_64",
    "qemu-img",
    "tesseract",
    "mkfs.vfat",
    "mcopy",
)
SYSTEM_PACKAGES = "linux-image-amd64,systemd-sysv,dbus,sudo,ca-certificates"
"""What Debian's installer adds to the base system, as far as a kiosk depends on it."""
_CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
_ENTER = """
for each in /proc /dev /sys; do mount --rbind "$each" "$0$each" || exit; done
exec chroot "$0" env -i --chdir="$1" HOME=/root PATH=/usr/sbin:/usr/bin sh -ec "$2"
"""
_PREPARE = """
echo debconf debconf/frontend select Noninteractive | debconf-set-selections
apt-get update
apt-get install eatmydata
echo MODULES=list >/etc/initramfs-tools/conf.d/small
printf '%s\\n' virtio_pci virtio_blk ext4 >/etc/initramfs-tools/modules
update-initramfs -u
systemctl mask apt-daily.timer apt-daily-upgrade.timer e2scrub_reap keyboard-setup networking
"""
"""Makes apt ask no questions, shortens the boot, and adds eatmydata to switch off fsync."""


def find_unsupported_reason() -> str:
    """Return why the disk can't be built or booted here, or an empty string."""
    if missing := [tool for tool in TOOLS if shutil.which(tool) is None]:
        return f"the virtual laptop needs {', '.join(missing)}"
    if platform.machine() != "x86_64" or os.geteuid() != 0:
        return "building the virtual laptop needs root on x86-64"
    return ""


def read_install_commands() -> list[str]:
    """Return the commands of the guide's section "Install"."""
    section = GUIDE.read_text(encoding="utf-8").split("## Install")[1].split("\n## ")[0]
    return re.findall(r"^ *(sudo .*)$", section, re.MULTILINE)


def build_disk() -> None:
    """Install Debian unless it is there, then the last commit, and write `DISK`."""
    if not (FOLDER / "debian-ready").exists():
        _install_debian()
        (FOLDER / "debian-ready").touch()
    clone = ROOT / CLONE.relative_to("/")
    shutil.rmtree(clone, ignore_errors=True)
    _run("git", "clone", "--quiet", "--depth=1", CHECKOUT.as_uri(), clone)
    script = "\n".join([_PREPARE, *read_install_commands(), "apt-get clean"])
    _run("unshare", "-m", "sh", "-c", _ENTER, ROOT, CLONE, script)
    DISK.unlink(missing_ok=True)
    _run("mkfs.ext4", "-q", "-d", ROOT, DISK, "12G")


def _install_debian() -> None:
    shutil.rmtree(ROOT, ignore_errors=True)
    ROOT.mkdir(parents=True)
    _run("debootstrap", f"--include={SYSTEM_PACKAGES}", "bookworm", ROOT)
    _install_python()
    settings = {
        "etc/fstab": "/dev/vda / ext4 errors=remount-ro 0 1\n",
        "etc/hostname": "laptop\n",
        "etc/apt/apt.conf.d/90unattended": 'APT::Get::Assume-Yes "true";\n',
        # pip trusts what this machine trusts, in case it is behind a proxy.
        "etc/host.crt": Path(_CERTIFICATES).read_text(),
        "etc/pip.conf": "[global]\ncert = /etc/host.crt\nno-cache-dir = true\n",
    }
    for name, text in settings.items():
        (ROOT / name).write_text(text)
    (ROOT / "etc/hosts").write_text(f"127.0.0.1 localhost laptop {platform.node()}\n")


def _install_python() -> None:
    """Install conda-forge's Python where the guide has uv put one, which would need GitHub."""
    version = (CHECKOUT / ".python-version").read_text().strip()
    create = "micromamba", "create", "--yes", "--always-copy", "-c", "conda-forge"
    _run(*create, "--prefix", ROOT / f"opt/python/cpython-{version}-conda", f"python={version}")


def _run(*command: object) -> None:
    subprocess.run([str(each) for each in command], stdin=subprocess.DEVNULL, check=True)
