"""`gd2raft stop-processes`: stops every brick and GlusterFS service on this machine.

gd2raft-shutdown.service runs this command before the network goes down. It needs neither the daemon
nor its configuration, so it also works when the daemon is dead and for processes that glusterd
started. Mounts are left alone.
"""

import argparse
import contextlib
import os
import select
import signal
import sys
import time
from collections.abc import Sequence
from typing import NamedTuple

from gd2raft.process import procfs
from gd2raft.process.command_line import CommandLine
from gd2raft.process.handle import open_verified
from gd2raft.process.pidfd import pidfd_send_signal
from gd2raft.process.specs import Timing

DESCRIPTION = (
    "Stop all bricks and GlusterFS services on this machine, and wait until they have exited. "
    "Mounts keep running. The processes start again when gd2raft is restarted, or with "
    "`gd2 volume start VOLUME force`."
)


class _Process(NamedTuple):
    pid: int
    pidfd: int
    line: CommandLine


def main(arguments: Sequence[str]) -> int:
    """Return 0 if everything has stopped, and 1 otherwise."""
    argparse.ArgumentParser("gd2raft stop-processes", description=DESCRIPTION).parse_args(arguments)
    if os.geteuid() != 0:
        print("gd2raft: only root can stop bricks; run this command with sudo", file=sys.stderr)
        return 1
    found = _find()
    # Services are clients of the bricks, so they stop first and leave no heal half done.
    left = _stop([process for process in found if not process.line.brick_name])
    left += _stop([process for process in found if process.line.brick_name])
    for process in found:
        name = f"{process.line.key} (pid {process.pid})"
        if process in left:
            print(
                f"gd2raft: {name} survived SIGKILL; check whether its disk hangs", file=sys.stderr
            )
        else:
            print(f"stopped {name}")
    return 1 if left else 0


def _find() -> list[_Process]:
    """Return the bricks and services. Unlike mounts, they all have a pid file."""
    return [
        _Process(pid, *held)
        for pid, line in procfs.running()
        if (line.pid_file or "--pid-file" in line.words)
        and _is_outside_containers(pid)
        and (held := open_verified(pid, line.same_process))
    ]


def _is_outside_containers(pid: int) -> bool:
    try:
        return all(
            os.readlink(f"/proc/{pid}/ns/{kind}") == os.readlink(f"/proc/self/ns/{kind}")
            for kind in ("pid", "net")
        )
    except OSError:
        return False


def _stop(processes: list[_Process]) -> list[_Process]:
    """Send SIGTERM and then SIGKILL, and return the processes that are still running."""
    timing = Timing()
    for number, timeout_s in ((signal.SIGTERM, timing.term_s), (signal.SIGKILL, timing.kill_s)):
        for process in processes:
            with contextlib.suppress(ProcessLookupError):
                pidfd_send_signal(process.pidfd, number)
        deadline = time.monotonic() + timeout_s
        processes = [process for process in processes if not _exits(process, deadline)]
    return processes


def _exits(process: _Process, deadline: float) -> bool:
    waiting = select.poll()
    waiting.register(process.pidfd, select.POLLIN)
    return bool(waiting.poll(max(0.0, deadline - time.monotonic()) * 1000))
