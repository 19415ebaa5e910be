"""Controls glusterd and gd2raft as system services.

This module starts either daemon, stops glusterd without stopping its bricks, and prevents glusterd
from starting again.

glusterd cannot start without its volfile (/etc/glusterfs/glusterd.vol). The name of that file
therefore decides which daemon manages the peer, and a single rename switches between them.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from gd2raft.daemon import process_name
from gd2raft.durable_files import sync_directory
from gd2raft.gluster.glusterd_volfile import AWAY as AWAY
from gd2raft.gluster.glusterd_volfile import VOLFILE as VOLFILE

SYSTEMD = Path("/run/systemd/system")
KEEP_BRICKS = "[Service]\nKillMode=process\n"
"""Debian's unit has KillMode=control-group, so stopping glusterd would stop every brick."""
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
        drop_in = SYSTEMD / "glusterd.service.d" / "gd2raft.conf"
        drop_in.parent.mkdir(exist_ok=True)
        drop_in.write_text(KEEP_BRICKS)
        _run("systemctl", "daemon-reload")
        # Do not stop the units that require it, such as mounts from fstab.
        _run("systemctl", "stop", "--job-mode=ignore-dependencies", "glusterd.service")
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


def _gone() -> bool:
    deadline = time.monotonic() + END_S
    while time.monotonic() < deadline:
        if not glusterd_runs():
            return True
        time.sleep(POLL_S)
    return False


def give_to_gd2raft(volfile: Path) -> None:
    """Enable gd2raft and prevent glusterd from starting.

    glusterd's unit does not start either, because an enabled gd2raft takes the name
    glusterd.service.
    """
    if has_systemd():
        _run("systemctl", "unmask", "gd2raft.service", "glusterd.service")
        _run("systemctl", "enable", "gd2raft.service")
    if volfile.exists():
        volfile.replace(_away(volfile))
        sync_directory(volfile.parent)


def give_to_glusterd(volfile: Path) -> None:
    """Enable glusterd. The volfile is restored first, so that one daemon can always boot."""
    if _away(volfile).exists():
        _away(volfile).replace(volfile)
        sync_directory(volfile.parent)
    if has_systemd():
        _run("systemctl", "disable", "gd2raft.service")  # This frees the name glusterd.service.
        _run("systemctl", "unmask", "glusterd.service")
        _run("systemctl", "enable", "glusterd.service")
        _run("systemctl", "mask", "gd2raft.service")


def is_gd2rafts(volfile: Path) -> bool:
    return _away(volfile).exists() and not volfile.exists()


def present(volfile: Path) -> Path | None:
    """Return the path of the volfile under its current name, or None if it does not exist."""
    return next((path for path in (volfile, _away(volfile)) if path.exists()), None)


def _away(volfile: Path) -> Path:
    return volfile.with_name(volfile.name + AWAY)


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
        _run("systemctl", "start", "glusterd.service")
    else:
        words = [word for word in command if word not in ("-N", "--no-daemon")]
        _run(*(words or ["glusterd"]))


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
