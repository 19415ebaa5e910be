"""Runs a command in a QEMU guest, for tests that need emulated hardware such as an NVMe disk.

The guest runs Debian's kernel without KVM, so it is many times slower than this machine. It sees
this machine's files at the same paths, and keeps its changes in memory. It has no udev, and no
network except its own loopback. Use guest.py if a kernel without special hardware is enough.
"""

import contextlib
import re
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from bench import debian
from bench.rig import guest

PROGRAMS = {
    "qemu-system-x86_64": "qemu-system-x86",
    "busybox": "busybox-static",
    "modprobe": "kmod",
}
"""The programs that a guest needs, and their Debian packages."""
MODULES = (
    *("virtio_pci", "9pnet_virtio", "9p", "overlay", "crc32c_generic", "ext4"),
    *("nvme", "virtio_blk", "ata_piix", "sd_mod", "dm-mod", "raid1", "loop"),
)
INIT = Path(__file__).with_name("qemu_init.sh")


def run_in_qemu(
    directory: Path, command: Sequence[str | Path], devices: Sequence[str], timeout_s: float
) -> subprocess.CompletedProcess[str]:
    """Boot a guest with these further arguments for QEMU, and run the command in it as root."""
    kernel = _kernel()
    exchange = guest.prepare_exchange(directory, command)
    share = "local,security_model=none,multidevs=remap"
    boot = [
        *("qemu-system-x86_64", "-accel", "tcg", "-cpu", "max", "-m", "2G", "-no-reboot"),
        *("-nodefaults", "-display", "none", "-serial", "stdio"),
        *("-kernel", str(next(kernel.glob("boot/vmlinuz-*")))),
        *("-initrd", str(_initramfs(directory, kernel))),
        *("-append", "console=ttyS0 quiet panic=-1 mitigations=off"),
        *("-virtfs", f"{share},mount_tag=root,path=/,readonly=on"),
        *("-virtfs", f"{share},mount_tag=exchange,path={exchange}"),
        *devices,
    ]
    return guest.run_kernel(boot, exchange, command, timeout_s)


def _kernel() -> Path:
    """Unpack Debian's kernel into the shared cache. Installing it would change how we boot."""
    directory = debian.CACHE / "kernel-amd64"

    def unpack() -> None:
        depends = _output("apt-cache", "depends", "linux-image-amd64")
        version = re.findall(r"Depends: linux-image-(\S+)", depends)[0]
        with tempfile.TemporaryDirectory() as scratch:
            _output("apt-get", "download", f"linux-image-{version}", cwd=scratch)
            _output("dpkg-deb", "--extract", *Path(scratch).glob("*.deb"), directory)
        with contextlib.suppress(FileExistsError):
            (directory / "lib").symlink_to("usr/lib")
        _output("depmod", "--basedir", directory, version)

    return debian.once(directory, unpack)


def _initramfs(directory: Path, kernel: Path) -> Path:
    (root := directory / "initramfs").mkdir(exist_ok=True)
    (version,) = (each.name for each in kernel.glob("lib/modules/*"))
    needed = _output("modprobe", "-d", kernel, "-S", version, "--show-depends", "-a", *MODULES)
    for number, module in enumerate(dict.fromkeys(re.findall(r"insmod (\S+)", needed))):
        shutil.copy(module, root / f"{number:03}-{Path(module).name}")
    shutil.copy(shutil.which("busybox") or "busybox", root)
    shutil.copy(INIT, root / "init")
    _output("sh", "-c", "find . | busybox cpio -o -H newc > ../initramfs.cpio", cwd=root)
    return directory / "initramfs.cpio"


def _output(*words: str | Path, cwd: str | Path | None = None) -> str:
    done = subprocess.run(
        words, cwd=cwd, capture_output=True, text=True, timeout=debian.STEP_DEADLINE_S
    )
    assert done.returncode == 0, f"{words[0]} failed: {done.stderr}"
    return done.stdout
