"""Runs a command in a guest whose kernel has device-mapper, so that tests can use the real LVM.

The guest is User-Mode Linux, which is Debian's kernel running as an ordinary process. It sees this
machine's files at the same paths, under an overlay that keeps its changes. It has one CPU, no udev,
and by default no network except its loopback. Programs start about twenty times slower than outside.

A guest never shuts down cleanly. Running another command with the same directory is therefore a
reboot after a power cut, and only what the first command synced is still there.
"""

import os
import shlex
import shutil
import string
import subprocess
from collections.abc import Sequence
from pathlib import Path

from bench import debian
from bench.rig.namespaces import server_path

PROGRAMS = {
    "linux.uml": "user-mode-linux",
    "lvm": "lvm2",
    "thin_check": "thin-provisioning-tools",
    "modprobe": "kmod",
    "mkfs.ext4": "e2fsprogs",
}
"""The programs that a guest needs, and their Debian packages."""
INIT = Path(__file__).with_name("guest_init.sh")
NICE = -15
DISK_BYTES = 8 << 30
CONSOLE_CHARS = 3000


def missing_packages() -> list[str]:
    return [package for program, package in PROGRAMS.items() if shutil.which(program) is None]


def run_in_guest(
    directory: Path,
    command: Sequence[str | Path],
    *,
    disks: int = 0,
    timeout_s: float = 240.0,
    pinned: bool = False,
    network: int = 0,
    release: int | None = None,
) -> subprocess.CompletedProcess[str]:
    """Boot a guest, run the command as root in the current directory, and cut the power.

    `directory` holds the guest's disks. The command finds `disks` empty ones as /dev/ubdb,
    /dev/ubdc and so on. Its standard error is merged into its standard output.

    Each system call and page fault in a guest switches between two of this machine's processes. A
    `pinned` guest keeps them on one CPU, which makes programs start two to three times faster.

    With a `network` from `Rig.add_tap`, the guest has the interface vec0 on that rig's bridge.
    `release` selects another Debian release, with its kernel and its programs.
    """
    pinning = ["taskset", "--cpu-list", str(_current_cpu())] if pinned else []
    exchange = prepare_exchange(directory, command)
    boot = [*pinning, *_boot_command(exchange, _images(directory, disks), network)]
    if release and release != debian.running():
        boot = debian.command(release, boot, debian.tools())
    return run_kernel(boot, exchange, command, timeout_s)


def prepare_exchange(directory: Path, command: Sequence[str | Path]) -> Path:
    """Create the directory in which a guest finds its command and leaves the result."""
    exchange = directory / "exchange"
    shutil.rmtree(exchange, ignore_errors=True)
    exchange.mkdir(parents=True)
    (exchange / "command").write_text(_script(command))
    (exchange / "output").touch()
    return exchange


def run_kernel(
    boot: Sequence[str], exchange: Path, command: Sequence[str | Path], timeout_s: float
) -> subprocess.CompletedProcess[str]:
    with (exchange / "console").open("wb") as console:
        kernel = subprocess.Popen(
            boot,
            stdin=subprocess.DEVNULL,
            stdout=console,
            stderr=console,
            start_new_session=True,
        )
    try:
        kernel.wait(timeout_s)
    except subprocess.TimeoutExpired:
        raise _failure(exchange, f"did not finish within {timeout_s:g} s") from None
    finally:
        kernel.kill()
        kernel.wait()
    if not (exchange / "status").exists():
        raise _failure(exchange, "stopped before its command finished")
    status = int((exchange / "status").read_text())
    return subprocess.CompletedProcess(list(command), status, _text(exchange / "output"))


def _script(command: Sequence[str | Path]) -> str:
    variables = ["HOME=/root", "LANG=C.UTF-8", "DM_DISABLE_UDEV=1", f"PATH={server_path()}"]
    line = shlex.join(["env", "-i", *variables, *map(str, command)])
    return f"cd {shlex.quote(os.getcwd())} && exec {line}\n"


def _images(directory: Path, disks: int) -> list[Path]:
    """Return the image for the overlay and then those of the disks, creating any that is missing."""
    images = [directory / f"ubd{letter}" for letter in string.ascii_lowercase[: disks + 1]]
    for image in images:
        if not image.exists():
            image.touch()
            os.truncate(image, DISK_BYTES)
            if image is images[0]:
                subprocess.run(["mkfs.ext4", "-q", "-J", "size=16", image], check=True)
    return images


def _boot_command(exchange: Path, images: Sequence[Path], network: int) -> list[str]:
    """Return a command whose death kills all of the kernel's processes."""
    in_rig = ["setpriv", "--pdeathsig=KILL", "nsenter", f"--target={network}", "--net"]
    wire = in_rig if network else ["unshare", "--net"]  # Like the rig, it dies with this process.
    isolated = [*wire, "unshare", "--pid", "--mount-proc", "--fork", "--kill-child"]
    not_as_pid_1 = ["sh", "-c", '"$@"; exit', "guest"]  # The kernel relies on default signals.
    # Linux shares the CPU equally among sessions (autogroup, sched(7)). The guest runs a whole
    # machine in one session, and would otherwise get no more than each brick of another test.
    # The kernel must already lead that session, or it starts a new one with the default priority.
    favoured = ["setsid", "sh", "-c", f'echo {NICE} > /proc/self/autogroup; exec "$@"', "guest"]
    return [
        *isolated,
        *not_as_pid_1,
        *favoured,
        *("linux.uml", "mem=2G", "con=null", "con0=null,fd:1", f"uml_dir={exchange}"),
        *("root=/dev/root", "rootfstype=hostfs", "rootflags=/", "ro"),
        *(f"{image.name}={image}" for image in images),
        *(["vec0:transport=tap,ifname=tap0"] if network else []),
        *(f"init={INIT}", f"EXCHANGE={exchange}"),
    ]


def _current_cpu() -> int:
    """Return the CPU that the scheduler has chosen for this process, which is usually a free one."""
    return int(Path("/proc/self/stat").read_text().rpartition(") ")[2].split()[36])


def _failure(exchange: Path, what: str) -> AssertionError:
    output, console = _text(exchange / "output"), _text(exchange / "console")[-CONSOLE_CHARS:]
    return AssertionError(f"the guest {what}\noutput:\n{output}\nconsole:\n{console}")


def _text(path: Path) -> str:
    return path.read_text(errors="replace")
