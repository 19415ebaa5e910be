"""Controls glusterd and gd2raft as system services.

This module starts either daemon, and stops glusterd without stopping its bricks. The guard against
glusterd (gluster/glusterd_guard.py) decides which of them manages the peer.
"""

import contextlib
import os
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.daemon import process_name
from gd2raft.gluster import glusterd_guard
from gd2raft.gluster.glusterd_guard import SYSTEMD
from gd2raft.gluster.glusterd_volfile import VOLFILE as VOLFILE

KEEP_BRICKS_FILE = SYSTEMD / "glusterd.service.d/zzz-gd2raft-keep-bricks.conf"
KEEP_BRICKS = "[Service]\nKillMode=process\nExecStop=\nExecStopPost=\n"
"""Debian's unit stops every brick with glusterd, and some sites add a command that does the same."""
END_S = 20.0
COMMAND_S = 90.0
POLL_S = 0.05


class ServiceError(Exception):
    """A daemon could not be started or stopped. The message names it and gives the reason."""


def has_systemd() -> bool:
    return SYSTEMD.is_dir()


def glusterds() -> Iterator[int]:
    """Yield the pids of glusterd on this machine, excluding those in containers."""
    for entry in Path("/proc").iterdir():
        if not entry.name.isdigit():
            continue
        with contextlib.suppress(OSError):
            if (entry / "comm").read_text().strip() == "glusterd" and lives_here(entry):
                pid = int(entry.name)
                if not any(map(process_name.is_gd2raft, command_of(pid)[:1])):
                    yield pid


def glusterd_runs() -> bool:
    return any(glusterds())


def lives_here(process: Path) -> bool:
    """Return whether the process /proc/PID still has a thread and shares our namespaces.

    A killed process looks like a zombie once its first thread has exited, but a thread that is
    blocked on a disk keeps its ports and files open. Raises OSError if the process is gone.
    """
    for thread in (process / "task").iterdir():
        with contextlib.suppress(OSError):  # A thread that has exited has no namespaces.
            return all(_same(thread, name) for name in ("mnt", "net"))
    return False


def _same(entry: Path, namespace: str) -> bool:
    return os.readlink(entry / "ns" / namespace) == os.readlink(f"/proc/self/ns/{namespace}")


def command_of(pid: int) -> tuple[str, ...]:
    try:
        return tuple(os.fsdecode(Path(f"/proc/{pid}/cmdline").read_bytes()).split("\0")[:-1])
    except OSError:
        return ()


def end_glusterd() -> None:
    """Stop glusterd and leave its bricks, self-heal daemons and mounts running.

    Raises ServiceError.
    """
    if has_systemd():
        _keep_bricks()
        # Do not stop the units that require it, such as mounts from fstab. The unit may be missing.
        _succeeds("systemctl", "stop", "--job-mode=ignore-dependencies", "glusterd.service")
    for number in (signal.SIGTERM, signal.SIGKILL):
        for pid in glusterds():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        if _gone():
            return
    raise ServiceError(
        "glusterd did not stop, possibly because a disk is hung. In that case `ps -eL -o "
        "pid,stat,comm` shows one of its threads in state D. Repeat this command when glusterd "
        "has exited"
    )


def _keep_bricks() -> None:
    KEEP_BRICKS_FILE.parent.mkdir(exist_ok=True)
    KEEP_BRICKS_FILE.write_text(KEEP_BRICKS)
    _run("systemctl", "daemon-reload")


def _gone() -> bool:
    deadline = time.monotonic() + END_S
    while time.monotonic() < deadline:
        if not glusterd_runs():
            return True
        time.sleep(POLL_S)
    return False


def give_to_gd2raft(workdir: Path) -> None:
    """Enable gd2raft and prevent glusterd from starting. Raises ServiceError or OSError.

    After a power cut at any step, exactly one of the two daemons starts.
    """
    workdirs = sorted({workdir, Path(WORKDIR)})
    if has_systemd():
        _run("systemctl", "unmask", "gd2raft.service", "glusterd.service")
        glusterd_guard.replace_unit(workdirs)
        _run("systemctl", "enable", "gd2raft.service")
    glusterd_guard.mark(workdirs, glusterd_guard.ways_to_serve(can_undo=True))


def give_to_glusterd(workdir: Path) -> None:
    """Enable glusterd, and only then disable gd2raft, so that one daemon can always boot."""
    glusterd_guard.remove({workdir, Path(WORKDIR)})
    if has_systemd():
        _run("systemctl", "unmask", "glusterd.service")
        _run("systemctl", "reenable", "glusterd.service")  # Its link may lead to the guard's unit.
        _run("systemctl", "disable", "gd2raft.service")
        _run("systemctl", "mask", "gd2raft.service")


def start_gd2raft() -> bool:
    """Start gd2raft's service. Return False if there is no systemd. Raises ServiceError."""
    if has_systemd():
        _run("systemctl", "start", "gd2raft.service")
    return has_systemd()


def stop_gd2raft() -> None:
    """Stop gd2raft's service if this machine has systemd. Raises ServiceError."""
    if has_systemd():
        _run("systemctl", "stop", "gd2raft.service")


def start_glusterd(command: Sequence[str]) -> None:
    """Start glusterd, using its earlier `command` if there is no systemd. Raises ServiceError."""
    if has_systemd():
        _keep_bricks()  # If the start fails, systemd would kill the bricks in the unit's group.
        _succeeds("systemctl", "reset-failed", "glusterd.service")  # It allows six starts an hour.
        # The guard's unit may still count as active, and a restart would unmount volumes.
        _run("systemctl", "stop", "--job-mode=ignore-dependencies", "glusterd.service")
        _run("systemctl", "start", "glusterd.service")
        KEEP_BRICKS_FILE.unlink()
        _run("systemctl", "daemon-reload")
    else:
        words = [word for word in command if word not in ("-N", "--no-daemon")]
        _run(*(words or ["glusterd"]))


def _succeeds(*command: str) -> bool:
    try:
        _run(*command)
    except ServiceError:
        return False
    return True


def _run(*command: str) -> None:
    """Run a command without pipes, which glusterd's bricks would inherit and hold open."""
    try:
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            timeout=COMMAND_S,
            start_new_session=True,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ServiceError(
            f"cannot run {' '.join(command)}: {error}; fix that, and repeat this command"
        ) from error
    if done.returncode:
        raise ServiceError(
            f"{' '.join(command)} failed with exit status {done.returncode}: fix the error in its "
            "log (/var/log/glusterfs/glusterd.log or journalctl), and repeat this command"
        )
