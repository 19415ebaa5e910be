"""The two daemons as services of this machine: ending glusterd without its bricks, keeping it from
starting again, starting either.

glusterd can't start without its volfile (/etc/glusterfs/glusterd.vol), whoever starts it. So its
name decides whose the peer is: one rename gives it to gd2raft, one gives it back.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from gd2raft.durable_files import sync_folder

VOLFILE = "/etc/glusterfs/glusterd.vol"
AWAY = ".taken-over-by-gd2raft"
SYSTEMD = Path("/run/systemd/system")
KEEP_BRICKS = "[Service]\nKillMode=process\n"
"""Debian's unit has KillMode=control-group: with glusterd systemd would end every brick."""
END_S = 20.0
COMMAND_S = 90.0
POLL_S = 0.05


class ServiceError(Exception):
    """A daemon could not be started or ended: says which, and why."""


def has_systemd() -> bool:
    return SYSTEMD.is_dir()


def glusterds() -> Iterator[int]:
    """Pids of glusterd on this machine, those in containers left out."""
    for entry in Path("/proc").iterdir():
        if not entry.name.isdigit():
            continue
        with contextlib.suppress(OSError):
            if (entry / "comm").read_text().strip() == "glusterd" and lives_here(entry):
                yield int(entry.name)


def glusterd_runs() -> bool:
    return any(glusterds())


def lives_here(process: Path) -> bool:
    """Whether a thread of /proc/PID is left, in our namespaces. Raises OSError when it is gone.

    A killed process looks like a zombie once its first thread has ended, but one that hangs on a
    disk keeps its ports and files open.
    """
    for thread in (process / "task").iterdir():
        with contextlib.suppress(OSError):  # one that has ended has no namespaces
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
    """Its bricks, self-heal daemons and mounts run on. Raises ServiceError."""
    if has_systemd():
        drop_in = SYSTEMD / "glusterd.service.d" / "gd2raft.conf"
        drop_in.parent.mkdir(exist_ok=True)
        drop_in.write_text(KEEP_BRICKS)
        _run("systemctl", "daemon-reload")
        # not what requires it: mounts of fstab
        _run("systemctl", "stop", "--job-mode=ignore-dependencies", "glusterd.service")
    for number in (signal.SIGTERM, signal.SIGKILL):
        for pid in glusterds():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        if _gone():
            return
    raise ServiceError(
        "glusterd does not end: does a disk hang? Then `ps -eL -o pid,stat,comm` has a thread of it "
        "in state D. Repeat this command when it has ended"
    )


def _gone() -> bool:
    deadline = time.monotonic() + END_S
    while time.monotonic() < deadline:
        if not glusterd_runs():
            return True
        time.sleep(POLL_S)
    return False


def give_to_gd2raft(volfile: Path) -> None:
    """From here on glusterd does not start.

    Nor does its unit: one of gd2raft's has the name glusterd.service once that is enabled.
    """
    if has_systemd():
        _run("systemctl", "unmask", "gd2raft.service", "glusterd.service")
        _run("systemctl", "enable", "gd2raft.service")
    if volfile.exists():
        volfile.replace(_away(volfile))
        sync_folder(volfile.parent)


def give_to_glusterd(volfile: Path) -> None:
    """From here on it can start. The volfile first: at a boot one of the two must be able to."""
    if _away(volfile).exists():
        _away(volfile).replace(volfile)
        sync_folder(volfile.parent)
    if has_systemd():
        _run("systemctl", "disable", "gd2raft.service")  # gives the name glusterd.service back
        _run("systemctl", "unmask", "glusterd.service")
        _run("systemctl", "enable", "glusterd.service")
        _run("systemctl", "mask", "gd2raft.service")


def is_gd2rafts(volfile: Path) -> bool:
    return _away(volfile).exists() and not volfile.exists()


def present(volfile: Path) -> Path | None:
    """The volfile, under whichever name it has now."""
    return next((path for path in (volfile, _away(volfile)) if path.exists()), None)


def _away(volfile: Path) -> Path:
    return volfile.with_name(volfile.name + AWAY)


def start_gd2raft() -> bool:
    """False: this machine has no systemd, so somebody else has to. Raises ServiceError."""
    if has_systemd():
        _run("systemctl", "start", "gd2raft.service")
    return has_systemd()


def stop_gd2raft() -> None:
    """If this machine's service manager runs it. Raises ServiceError."""
    if has_systemd():
        _run("systemctl", "stop", "gd2raft.service")


def start_glusterd(command: Sequence[str]) -> None:
    """`command`: what it was started with. Raises ServiceError."""
    if has_systemd():
        _run("systemctl", "start", "glusterd.service")
    else:
        words = [word for word in command if word not in ("-N", "--no-daemon")]
        _run(*(words or ["glusterd"]))


def _run(*command: str) -> None:
    """What it starts must not hold our pipes: glusterd's bricks inherit them."""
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
        raise ServiceError(f"{' '.join(command)}: {error}") from error
    if done.returncode:
        raise ServiceError(
            f"{' '.join(command)} failed with exit status {done.returncode}: mend what its log names (/var/log/glusterfs/glusterd.log, journalctl), and repeat"
        )
