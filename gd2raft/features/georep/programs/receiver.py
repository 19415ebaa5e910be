"""Serves one gsyncd connection on the secondary, with root's rights inside one volume only.

    python3 -m programs.receiver SETTINGS

The daemon starts it as root in new mount and pid namespaces (receivers.py), and it outlives the
daemon. gate.py connects to its socket and hands over the streams of an ssh login, first for gsyncd
and then for each rsync. Those programs run in a jail (jail.py). When gsyncd exits, this process
exits, and the kernel removes its processes and mounts.

Everything that arrives from the gate or from the jail is controlled by the other site.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import json
import os
import pwd
import re
import select
import socket
import stat
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

from . import attributes
from .brick_files import BY_GFID, GFID, ROOT
from .jail import PROGRAMS, SYNCDAEMON, Jail

FIRST_CALL_S, MESSAGE_BYTES_MAX, REQUEST_BYTES_MAX = 30.0, 65536, 1 << 20
FLUSH, FLUSH_S = "flush", 360.0
"""The request that makes the daemon write the volume to its disks (flush.py), and its time limit."""
RESTART_S, RETRY_S = 15.0, 1.0
"""A failed flush is repeated for long enough that the restart of a daemon stops no worker."""


class Receiver:
    def __init__(self, settings: dict[str, Any]) -> None:
        self._name, self._control = settings["name"], settings["control"]
        self._boots: dict[str, str] = {}
        place, syncdaemon = Path(settings["place"]), Path(settings["syncdaemon"])
        self._jail = Jail(place, settings["user"], settings["client"], syncdaemon)

    def serve(self, listener: socket.socket) -> None:
        listener.settimeout(FIRST_CALL_S)
        gate = listener.accept()[0]
        listener.settimeout(None)
        threading.Thread(target=self._accept_copies, args=(listener,), daemon=True).start()
        ours, theirs = socket.socketpair()
        threading.Thread(target=self._answer_gsyncd, args=(ours,), daemon=True).start()
        variables = {"GD2_SYNCDAEMON": SYNCDAEMON, "GD2_RECEIVER": str(self._name)}
        variables["GD2_SUPERVISOR"] = str(theirs.fileno())
        shim = [sys.executable, "-s", f"{PROGRAMS}/gsyncd_shim.py", "secondary"]
        self._run(gate, shim, variables, theirs.fileno())

    def _accept_copies(self, listener: socket.socket) -> None:
        while True:
            arguments: Any = (listener.accept()[0], ["/usr/bin/rsync", "--server"], {})
            threading.Thread(target=self._run, args=arguments, daemon=True).start()

    def _run(
        self, gate: socket.socket, program: list[str], variables: dict[str, str], *kept: int
    ) -> None:
        """Run a program until it exits or the gate is gone, and report its exit code."""
        with gate, contextlib.suppress(OSError, ValueError):
            message, streams, _, _ = socket.recv_fds(gate, MESSAGE_BYTES_MAX, 3)
            try:
                directory, *arguments = json.loads(message)
                # A descriptor of a file would lead out of the jail.
                kinds = [stat.S_IFMT(os.fstat(stream).st_mode) for stream in streams]
                if len(kinds) != 3 or set(kinds) - {stat.S_IFIFO, stat.S_IFSOCK}:
                    return
                directory = "/view" if directory == "view" else "/volume"
                command = [*program, *map(str, arguments)]
                child = self._jail.start(command, directory, streams, variables, *kept)
            finally:
                for stream in streams:
                    os.close(stream)
            gate.send(str(_wait(child, gate)).encode())

    def _answer_gsyncd(self, connection: socket.socket) -> None:
        with connection, connection.makefile("rw") as file:
            while line := file.readline(REQUEST_BYTES_MAX):
                request, *arguments = json.loads(line)
                answer: tuple[int | None, str | None] = (0, "")
                try:
                    if request == "view":
                        self._jail.open_view()
                    elif request == FLUSH:
                        self._flush()
                    else:
                        self._set_attributes(*arguments)
                except OSError as error:
                    answer = (error.errno, error.strerror)
                print(json.dumps(answer), file=file, flush=True)

    def _flush(self) -> None:
        deadline = time.monotonic() + RESTART_S
        while (answer := self._request_flush()).get("error"):
            if time.monotonic() > deadline:
                raise OSError(errno.EIO, answer["error"])
            time.sleep(RETRY_S)
        self._boots = answer["boots"]

    def _request_flush(self) -> dict[str, Any]:
        with socket.socket(socket.AF_UNIX) as daemon:
            daemon.settimeout(FLUSH_S)
            try:
                daemon.connect(self._control)
                daemon.sendall(f"{FLUSH} {json.dumps(self._boots)}\n".encode())
                return dict(json.loads(daemon.makefile("rb").readline()))
            except (OSError, ValueError):
                return {"error": f"the daemon on {socket.gethostname()} does not answer"}

    def _set_attributes(self, gfid: str, wanted: dict[str, str]) -> None:
        """Give one file exactly these attributes. It is named by gfid, so no link is followed."""
        if not re.fullmatch(GFID, gfid) or not all(map(attributes.is_copied, wanted)):
            raise OSError(errno.EPERM, "these attributes may not be set")
        name = "" if gfid == ROOT else BY_GFID + gfid
        present = os.listxattr(self._jail.volume / name, follow_symlinks=False)
        for key in filter(attributes.is_copied, sorted({*present, *wanted})):
            mount = self._jail.volume if key in attributes.OF_SHARDS else self._jail.as_client()
            if key in wanted:
                os.setxattr(mount / name, key, bytes.fromhex(wanted[key]), follow_symlinks=False)
            else:
                os.removexattr(mount / name, key, follow_symlinks=False)


def _pidfd_open(pid: int) -> int:
    """Call pidfd_open(2) by its number, because some builds of Python lack os.pidfd_open."""
    if (descriptor := ctypes.CDLL(None, use_errno=True).syscall(434, pid, 0)) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return int(descriptor)


def _wait(child: subprocess.Popen[bytes], gate: socket.socket) -> int:
    exited = _pidfd_open(child.pid)
    if exited not in select.select([exited, gate.fileno()], [], [])[0]:
        child.kill()
    os.close(exited)
    return child.wait()


def main() -> None:
    settings = json.loads(sys.argv[1])
    path = Path(settings["socket"])
    os.umask(0o022)
    try:
        receiver = Receiver(settings)
    except OSError as error:
        print(error.strerror or error, flush=True)
        return
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        try:
            listener.bind(str(path))
            path.chmod(0o600)
            os.chown(path, pwd.getpwnam(settings["user"]).pw_uid, -1)
            listener.listen()
            print("ready", flush=True)
            receiver.serve(listener)
        finally:
            path.unlink(missing_ok=True)


if __name__ == "__main__":
    main()
