"""Starts GlusterFS clients, and binds their directories to other paths.

GlusterFS's own subdirectory mounts fail while any brick lacks the directory, as after add-brick.
The driver therefore mounts a volume's root temporarily. The client exits with its last mount.
"""

import ctypes
import errno
import os
import re
import signal
import socket
import subprocess
import tempfile
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from grpclib import GRPCError, Status

from gd2cli.csi.handles import Handle
from gd2cli.transport.wire import Endpoint
from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.options import multi_client, read_mostly
from gd2raft.core.volumes import mount_lines

TEMPORARY = Path("/run/gd2raft-csi")
LOGS = Path("/var/log/glusterfs")
CONNECT_S, MOUNT_S = 2.0, 90.0
MS_REMOUNT, MS_BIND, MNT_DETACH, UMOUNT_NOFOLLOW = 32, 4096, 2, 8
RESTRICTIONS = {"ro": 1, "nosuid": 2, "nodev": 4, "noexec": 8}
"""The options in which the mounts of one client can differ, with their flags for mount(2)."""
_libc = ctypes.CDLL(None, use_errno=True)


@contextmanager
def temporary() -> Iterator[str]:
    """Yield an empty directory, and remove it afterwards with whatever is mounted on it."""
    path = tempfile.mkdtemp(dir=TEMPORARY)
    try:
        yield path
    finally:
        remove(path)


@contextmanager
def opened(peers: Sequence[Endpoint], handle: Handle, options: Sequence[str] = ()) -> Iterator[str]:
    """Start a client, and yield a path that keeps meaning the handle's directory."""
    with ExitStack() as stack:
        path = stack.enter_context(temporary())
        _mount(peers, handle.volume, path, options)
        if needed := mount_lines.options_of(_as_served(path, handle.volume)):
            path = stack.enter_context(temporary())
            _mount(peers, handle.volume, path, [*needed, *options])
        for name in (".", *handle.parts):
            try:  # A pod could have replaced a directory with a link to the node's own files.
                descriptor = os.open(f"{path}/{name}", os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW)
            except OSError as error:
                raise OSError(error.errno, error.strerror, str(handle)) from None
            stack.callback(os.close, descriptor)
            path = f"/proc/self/fd/{descriptor}"
        yield path


def _mount(peers: Sequence[Endpoint], volume: str, point: str, options: Sequence[str]) -> None:
    # A client would wait for a silent server for minutes before it tried the next one.
    if (first := next(filter(_answers, peers), None)) is None:
        hosts = ", ".join(peer.host for peer in peers)
        raise GRPCError(Status.UNAVAILABLE, f"no peer answered at {hosts}; check GD2_ENDPOINTS")
    servers = ",".join(dict.fromkeys(peer.host for peer in (first, *peers)))
    log = LOGS / f"gd2raft-csi-{volume}.log"
    joined = ",".join((f"log-file={log}", f"server-port={first.port}", *options))
    done = run(["mount", "-t", "glusterfs", "-o", joined, f"{servers}:/{volume}", point], MOUNT_S)
    if done.returncode or not at(point):  # `mount` can exit with 0 without mounting.
        message = f"cannot mount volume {volume}; check that it is started, and that `gd2 client list` admits this node: {done.stdout}"
        raise GRPCError(Status.UNAVAILABLE, message)


def _as_served(point: str, volume: str) -> model.Volume:
    """Read what decides the mount options from a client's graph, as a node has no credentials."""
    graph = Path(point, ".meta/graphs/active")
    xlators = os.listdir(graph)
    caches = multi_client.CACHES.items()
    options = {name: "off" for name, xlator in caches if f"{volume}-{xlator}" not in xlators}
    named = (name for name in xlators if re.search(r"-client-\d+$", name))
    client = next(name for name in named if "remote-host" in os.listdir(graph / name / "options"))
    owners = {name: f"{volume}-{xlator}" for name, (xlator, _) in read_mostly.SETTINGS.items()}
    for name, xlator in {multi_client.STRICT_LOCKS: client, **owners}.items():
        key, settings = name.partition(".")[2], graph / xlator / "options"
        if xlator in xlators and key in os.listdir(settings):
            options[name] = (settings / key).read_text().strip()
    kind = next(
        (kind for kind in model.SubvolumeType if f"{volume}-{kind.value}-0" in xlators),
        model.SubvolumeType.DISTRIBUTE,
    )
    return model.Volume(
        id="",
        name=volume,
        state=model.VolumeState.STARTED,
        username="",
        password="",
        subvols=(model.Subvolume(type=kind, bricks=()),),
        options=options,
        safe_defaults=f"{volume}-lower-md-cache" in xlators,
    )


def _answers(peer: Endpoint) -> bool:
    with suppress(OSError), socket.create_connection((peer.host, peer.port), CONNECT_S):
        return True
    return False


def run(command: list[str], timeout_s: float, cwd: str = "/") -> subprocess.CompletedProcess[str]:
    """Run a program. After a timeout, do not wait for it, because a hung mount defers SIGKILL."""
    with tempfile.TemporaryFile("w+", errors="replace") as output:  # A client would hold a pipe.
        process = subprocess.Popen(command, stdout=output, stderr=output, cwd=cwd, process_group=0)
        try:
            code = process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            message = f"{command[0]} did not finish within {timeout_s:g} s; check `gd2 health`"
            raise GRPCError(Status.UNAVAILABLE, message) from None
        output.seek(0)
        return subprocess.CompletedProcess(command, code, output.read(1000).strip())


def at(point: str) -> mount_table.Mount | None:
    """Return the topmost mount at this path, without accessing it."""
    parent, name = os.path.split(point.rstrip("/"))
    real = os.path.join(os.path.realpath(parent), name)
    return next((mount for mount in reversed(mount_table.mounts()) if mount.point == real), None)


def shows(mount: mount_table.Mount, handle: Handle) -> bool:
    return mount.source.endswith(f":/{handle.volume}") and mount.root == handle.path


def showing(handle: Handle) -> list[mount_table.Mount]:
    """Return this node's mounts of the handle, without the driver's temporary ones."""
    found = (mount for mount in mount_table.mounts() if shows(mount, handle))
    return [mount for mount in found if Path(mount.point).parent != TEMPORARY]


def bind(directory: str, point: str) -> None:
    _call_mount(directory, point, MS_BIND)


def restrict(point: str, options: Collection[str]) -> None:
    """Give one mount exactly the RESTRICTIONS among these options. Its later binds inherit them."""
    flags = sum(flag for name, flag in RESTRICTIONS.items() if name in options)
    _call_mount("", point, MS_REMOUNT | MS_BIND | flags)


def _call_mount(source: str, point: str, flags: int) -> None:
    if _libc.mount(os.fsencode(source), os.fsencode(point), None, ctypes.c_ulong(flags), None):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), point)


def remove(point: str) -> None:
    """Unmount without asking the client, and remove the empty mount point."""
    while _libc.umount2(os.fsencode(point), MNT_DETACH | UMOUNT_NOFOLLOW) == 0:
        pass
    if (number := ctypes.get_errno()) not in (errno.EINVAL, errno.ENOENT):
        raise OSError(number, os.strerror(number), point)
    with suppress(FileNotFoundError):
        os.rmdir(point)
