"""Running a script on Debian's kernel in QEMU, with this machine's files mounted read-only.

`FIELDCAM_KERNEL` names a folder into which linux-image, or linux-binary and linux-modules, were
unpacked; by default the installed kernel is used.
"""

import lzma
import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

_PROGRAMS = ("qemu-system-x86_64", "busybox", "cpio", "modinfo")
_SHARING_MODULES = ("virtio_pci", "9pnet_virtio", "9p")
_INIT = """#!/busybox sh
for module in /modules/*; do /busybox insmod $module; done
/busybox mkdir /host
/busybox mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 host /host
/busybox mount -t proc none /host/proc
/busybox mount -t sysfs none /host/sys
/busybox mount -t devtmpfs none /host/dev
PYTHONPATH={path} /busybox chroot /host {python} -P {script}
/busybox poweroff -f
"""


def find_skip_reason() -> str:
    """Return why no guest can be booted, or an empty string if one can."""
    has_programs = all(map(shutil.which, _PROGRAMS))
    if _list_kernels() and has_programs and platform.machine() == "x86_64":
        return ""
    return "needs x86-64, qemu-system-x86, busybox-static, cpio, kmod and linux-image-amd64"


def run_in_guest(
    folder: Path, script: Path, modules: Sequence[str], devices: Sequence[str] = ()
) -> str:
    """Boot a guest that runs a Python script as root, and return the text on its console.

    Args:
        folder: An empty folder for the initial RAM disk.
        script: The script, which may import the tests' packages.
        modules: The kernel modules to load, without those that they depend on.
        devices: More arguments for QEMU.
    """
    kernel = _list_kernels()[-1]
    (folder / "modules").mkdir()
    needed = _resolve_modules(_find_module_folder(kernel), (*_SHARING_MODULES, *modules))
    for index, module in enumerate(needed):
        content = module.read_bytes()
        unpacked = lzma.decompress(content) if module.suffix == ".xz" else content
        (folder / "modules" / f"{index:02d}.ko").write_bytes(unpacked)
    shutil.copy(str(shutil.which("busybox")), folder / "busybox")
    tests = Path(__file__).resolve().parents[1]
    init = _INIT.format(path=f"{tests}:{tests.parent}", python=sys.executable, script=script)
    (folder / "init").write_text(init)
    (folder / "init").chmod(0o755)
    pack = "find init busybox modules | cpio --quiet -o -H newc >initrd"
    subprocess.run(pack, shell=True, cwd=folder, check=True)
    shared = "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap"
    command = [
        "qemu-system-x86_64", "-cpu", "max", "-m", "1536", "-nographic", "-no-reboot",
        "-kernel", str(kernel), "-initrd", str(folder / "initrd"), "-virtfs", shared,
        "-nic", "none", "-append", "console=ttyS0 quiet panic=-1", *devices,
    ]  # fmt: skip
    return subprocess.check_output(command, stdin=subprocess.DEVNULL).decode(errors="replace")


def _get_root() -> Path:
    return Path(os.environ.get("FIELDCAM_KERNEL", "/"))


def _list_kernels() -> list[Path]:
    root = _get_root()
    return sorted([*root.glob("boot/vmlinuz-*"), *root.glob("usr/lib/modules/*/vmlinuz*")])


def _find_module_folder(kernel: Path) -> Path:
    if kernel.parent.name != "boot":
        return kernel.parent
    version = kernel.name.removeprefix("vmlinuz-")
    root = _get_root()
    return next(root.glob(f"lib/modules/{version}"), root / "usr/lib/modules" / version)


def _resolve_modules(folder: Path, names: Sequence[str]) -> list[Path]:
    """Return the files of kernel modules, each after those that it depends on."""
    files = {path.name.partition(".")[0].replace("-", "_"): path for path in folder.rglob("*.ko*")}
    ordered: dict[Path, None] = {}

    def add(name: str) -> None:
        if path := files.get(name.replace("-", "_")):  # Otherwise it is built in.
            for other in subprocess.check_output(["modinfo", "-F", "depends", path]).split(b","):
                add(other.decode().strip())
            ordered.setdefault(path)

    for name in names:
        add(name)
    return list(ordered)
