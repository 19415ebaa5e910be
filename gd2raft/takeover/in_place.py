"""Puts the running daemon in glusterd's place, with glusterd's pid file and the guard against it.

`gd2raft upgrade-guard` is for the installers. It converts the guard of release 1.2.0, which an
upgrade breaks, without waiting for the daemon's next start.
"""

import argparse
import contextlib
import fcntl
import os
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import structlog

from gd2raft.config import Config, ConfigError, default_of, of_daemon
from gd2raft.core.glusterd import takeover
from gd2raft.gluster import glusterd_guard
from gd2raft.membership import Membership
from gd2raft.peers import identity
from gd2raft.process import procfs
from gd2raft.takeover import first_start, journal, services

PID_FILE = "/run/glusterd.pid"
MARKER_LOOK_S = 5.0
DESCRIPTION = (
    "Replace the alias glusterd.service and the renamed glusterd.vol of gd2raft 1.2.0 and earlier "
    "with the current guard against glusterd. No process is stopped."
)

log = structlog.get_logger("gd2raft")


def take(
    config: Config,
    pid_file: Path | None,
    until_exit: contextlib.ExitStack,
    pool: Membership | None = None,
) -> None:
    """Guard the server and write the pid file, if this daemon is the one in glusterd's place.

    `pid_file` is the one that the command line names. Raises OSError if it cannot be written.
    """
    if pid_file is not None:
        until_exit.enter_context(_holding(pid_file))
    is_service = _is_service()
    has_usual_state = config.localstatedir == default_of("localstatedir")
    if not (is_service or has_usual_state or config.glusterdworkdir) or services.glusterd_runs():
        return
    try:
        workdirs = glusterd_guard.workdirs(config)
        until_exit.enter_context(_keeping_markers(workdirs, lambda: _ways(config, pool)))
        if is_service:
            glusterd_guard.replace_unit(workdirs)
            _adopt_control_group()
        glusterd_guard.mark(workdirs, _ways(config, pool))
        if pid_file is None and (is_service or has_usual_state):
            until_exit.enter_context(_holding(Path(PID_FILE)))
    except OSError as error:
        # A full or read-only disk must not keep the bricks down.
        log.warning(
            "cannot write the guard against glusterd or glusterd's pid file; do not start "
            "glusterd, fix the error in the `cause` field, and restart the daemon",
            cause=str(error),
        )


def _ways(config: Config, pool: Membership | None) -> tuple[str, ...]:
    """Return the marker's advice. `takeover finish` on any peer ends the way back for all."""
    if pool is not None and pool.current:
        return glusterd_guard.ways_to_serve(can_undo=pool.store.get(takeover.KEY) is not None)
    found = None
    with contextlib.suppress(journal.JournalError):
        found = journal.load(config.state)
    return glusterd_guard.ways_to_serve(can_undo=found is not None and found.phase != "finished")


@contextlib.contextmanager
def _keeping_markers(workdirs: list[Path], ways: Callable[[], tuple[str, ...]]) -> Iterator[None]:
    """Write a marker again if it vanishes or its advice changes. Purging GlusterFS deletes it.

    A thread does this, because the event loop must not wait for the disk.
    """
    ended = threading.Event()

    def restore() -> None:
        while not ended.wait(MARKER_LOOK_S):
            with contextlib.suppress(OSError):  # The next look tries again.
                glusterd_guard.mark(workdirs, ways())

    threading.Thread(target=restore, name="guard against glusterd", daemon=True).start()
    try:
        yield
    finally:
        ended.set()


def _is_service() -> bool:
    """Return whether systemd runs this process as gd2raft.service."""
    with contextlib.suppress(OSError):
        groups = Path("/proc/self/cgroup").read_text().splitlines()
        return services.has_systemd() and any(g.endswith("/gd2raft.service") for g in groups)
    return False


def _adopt_control_group() -> None:
    """Move the GlusterFS processes that glusterd started into this service's control groups.

    systemd 257 ignores KillMode=process once glusterd.service is masked, and would kill them.
    """
    pids = {str(pid) for pid, _ in procfs.running()}
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, group = line.split(":", 2)
        for hierarchy in {controllers.removeprefix("name="), controllers or "unified"}:
            own = Path(f"/sys/fs/cgroup/{hierarchy}{group}")
            with contextlib.suppress(OSError):  # Usually glusterd.service has no group.
                theirs = (own.with_name("glusterd.service") / "cgroup.procs").read_text().split()
                for pid in pids.intersection(theirs):
                    with contextlib.suppress(ProcessLookupError):
                        (own / "cgroup.procs").write_text(pid)


@contextlib.contextmanager
def _holding(pid_file: Path) -> Iterator[None]:
    """Write the pid file and lock it as glusterd does, so that no glusterd overwrites it."""
    pid_file.parent.mkdir(parents=True, exist_ok=True)
    pid = f"{os.getpid()}\n"
    with pid_file.open("w") as file:
        with contextlib.suppress(OSError):  # The previous daemon may still be exiting.
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        file.write(pid)
        file.flush()
        try:
            yield
        finally:
            with contextlib.suppress(OSError):
                if pid_file.read_text() == pid:
                    pid_file.unlink()


def upgrade_guard(arguments: list[str]) -> int:
    """Return 0 if the guard was converted or there was none, and 1 otherwise."""
    parser = argparse.ArgumentParser("gd2raft upgrade-guard", description=DESCRIPTION)
    parser.add_argument("--config", default="", metavar="FILE", help="the configuration file")
    file = parser.parse_args(arguments).config
    if not glusterd_guard.has_old_guard():
        return 0
    try:
        config = of_daemon(file)
        is_peer = (config.state / identity.FILE).exists() and not first_start.refusal(config)
        if is_peer and not services.glusterd_runs():
            workdirs = glusterd_guard.workdirs(config)
            if glusterd_guard.has_old_alias():
                glusterd_guard.replace_unit(workdirs)
            glusterd_guard.mark(workdirs, _ways(config, None))
        elif glusterd_guard.has_old_alias():
            glusterd_guard.OLD_ALIAS.unlink()  # It was enabled, but gd2raft never ran here.
    except (ConfigError, OSError) as error:
        print(
            f"gd2raft: cannot upgrade the guard against glusterd: {error}. Fix that, and run: "
            "systemctl restart gd2raft",
            file=sys.stderr,
        )
        return 1
    return 0
