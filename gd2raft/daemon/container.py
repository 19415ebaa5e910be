"""`gd2raft container`: runs the daemon below a small process 1, which does systemd's part.

The kernel kills every process of a container when process 1 exits. If the daemon itself were
process 1, its crash would stop all I/O. Process 1 therefore only reaps orphans, restarts the daemon,
and stops first the daemon and then the bricks when the container is stopped.
"""

import contextlib
import os
import select
import signal
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from gd2raft import mount_table
from gd2raft.process import container_storage, stop_all

RESTART_S, STOP_S = 5.0, 30.0
_STOPPING = {signal.SIGTERM, signal.SIGINT}
_AWAITED = {*_STOPPING, signal.SIGCHLD}

Serve = Callable[[Callable[[], None]], int]
"""Runs the daemon and returns its exit status. It calls its argument when the daemon is ready."""


def run(state: Path, serve: Serve) -> int:
    """Run until the container is stopped, and return the exit status."""
    if why := refusal(os.getpid(), state, mount_table.mounts()):
        _report(why)
        return 2
    os.environ[container_storage.IN_CONTAINER] = "1"
    # Process 1 receives only the signals that it handles or blocks.
    signal.pthread_sigmask(signal.SIG_BLOCK, _AWAITED)
    status = _supervise(serve)
    return stop_all.main([]) or status


def refusal(pid: int, state: Path, table: Sequence[mount_table.Mount]) -> str:
    """Return why the container must not start and what to do, or "" if it may start."""
    if pid != 1:
        return (
            "`gd2raft container` must be process 1, because it stops every brick that it can see. "
            "Make it the container's entry point, and do not use --init or --pid=host"
        )
    if not container_storage.is_persistent(str(state), table):
        return (
            f"the state directory {state} is not on a persistent volume, so this peer would lose "
            "its identity and configuration with the container. Start the container with "
            f"`--volume /var/lib/gd2raft:{state}`"
        )
    return ""


def _supervise(serve: Serve) -> int:
    """Keep the daemon running until a stop signal arrives. Give up only if it was never ready."""
    was_ready, on_ready = os.pipe()
    while True:
        daemon = _start(serve, on_ready)
        while (status := _reap(daemon)) is None:
            if signal.sigwait(_AWAITED) in _STOPPING:
                return _stop(daemon)
        if not select.select([was_ready], [], [], 0)[0]:
            return max(status, 1)
        _report(f"the daemon exited with status {status}, and restarts in {RESTART_S:g} s")
        if signal.sigtimedwait(_STOPPING, RESTART_S):
            return 0


def _start(serve: Serve, on_ready: int) -> int:
    if pid := os.fork():
        return pid

    def ready() -> None:
        os.write(on_ready, b"1")

    signal.pthread_sigmask(signal.SIG_UNBLOCK, _AWAITED)
    sys.exit(serve(ready))


def _reap(daemon: int) -> int | None:
    """Collect all children that have exited, and return the daemon's status if it is among them."""
    status = None
    with contextlib.suppress(ChildProcessError):
        while (exited := os.waitpid(-1, os.WNOHANG))[0]:
            if exited[0] == daemon:
                status = os.waitstatus_to_exitcode(exited[1])
    return status


def _stop(daemon: int) -> int:
    os.kill(daemon, signal.SIGTERM)
    deadline = time.monotonic() + STOP_S
    while (status := _reap(daemon)) is None:
        if not signal.sigtimedwait({signal.SIGCHLD}, max(0.0, deadline - time.monotonic())):
            os.kill(daemon, signal.SIGKILL)
            _report(f"the daemon did not stop within {STOP_S:g} s, so it was killed")
            return 1
    return 0 if status in (0, -signal.SIGTERM) else 1


def _report(message: str) -> None:
    print(f"gd2raft: {message}", file=sys.stderr, flush=True)
