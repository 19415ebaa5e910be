"""A process that loads the daemon and forks a real one for each line that it reads.

    python -m bench.crowd.zygote BOARD NETWORK DIRECTORY [--own-machines] < commands

A thousand daemons then share one copy of the code. Each line lists the numbers of the daemons for
one process. Each daemon's configuration is in the directory of that name beside DIRECTORY.
DIRECTORY itself is used briefly, and must not exist. The zygote prints `started NUMBER PID` and
`ended PID STATUS`. It exits with all daemons when stdin closes or its parent exits.

Each daemon gets a probe. It records when the peer reached each revision (board.py), and writes the
message counters to a file on SIGUSR2. On CLOSE_UNUSED, it lets unused connections expire early.
"""

import asyncio
import contextlib
import ctypes
import json
import os
import select
import shutil
import signal
import sys
import time
from pathlib import Path
from typing import Any

from bench.crowd import holes, immortal, warm
from bench.crowd.board import Board
from bench.crowd.own_machine import OwnMachines
lazy from gd2raft.daemon.parts import Parts
lazy from gd2raft.store.interface import Store

PR_SET_PDEATHSIG = 1
CLOSE_UNUSED = signal.SIGRTMIN
UNUSED_S = 5.0
WARM_HOSTS = ("255.1", "255.2")
"""Addresses in NETWORK for the warm-up before the first fork."""


def main(arguments: list[str]) -> None:
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    _load()
    Probe(Board(Path(arguments[0]))).attach()
    directory = Path(arguments[2])
    first, last = (f"{arguments[1]}.{host}" for host in WARM_HOSTS)
    warm.live_once(directory, (first, last))
    shutil.rmtree(directory)
    machines = OwnMachines() if "--own-machines" in arguments else None
    immortal.make_all_immortal()
    holes.settle()
    print("ready", flush=True)
    waiting = b""
    while True:
        readable, _, _ = select.select([0], [], [], 0.05)
        if readable:
            data = os.read(0, 65536)
            if not data:
                return
            *lines, waiting = (waiting + data).split(b"\n")
            for line in lines:
                places = [directory.with_name(number) for number in line.decode().split()]
                pid = _start(places, machines)
                print(*(f"started {place.name} {pid}" for place in places), sep="\n", flush=True)
        _reap()


def _load() -> None:
    """Import everything that a daemon imports, including its lazy imports.

    Nothing may log or start a thread, because all children would share that.
    """
    import jinja2  # noqa: F401
    import psutil  # noqa: F401
    import structlog  # noqa: F401

    import gd2raft.daemon.lean_imports  # noqa: F401
    from gd2raft.certificates import authority  # noqa: F401  # else each daemon starts a child
    from gd2raft.daemon import daemon, logs  # noqa: F401
    from gd2raft.daemon.registry import registry
    from gd2raft.takeover import first_start  # noqa: F401
    from gd2volgen.tables import option_table

    registry()
    option_table()


def _start(places: list[Path], machines: OwnMachines | None) -> int:
    from gd2raft.main import main as run

    if pid := machines.fork(places[0]) if machines else os.fork():
        return pid
    try:
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        os.setsid()
        null = os.open(os.devnull, os.O_RDWR)
        log = os.open(places[0] / "daemon.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        for descriptor, to in ((null, 0), (log, 1), (log, 2)):
            os.dup2(descriptor, to)
        os._exit(_run_together(places) if places[1:] else run(_arguments(places[0])))
    except BaseException:  # A fork must never continue as a second zygote.
        import traceback

        traceback.print_exc()
        os._exit(70)


def _arguments(place: Path) -> list[str]:
    return ["--config", str(place / "gd2raft.toml")]


def _run_together(places: list[Path]) -> int:
    """Run daemons that share an interpreter, an event loop and a log, but nothing else."""
    from gd2raft.config import load
    from gd2raft.daemon import daemon, event_loop

    async def live(place: Path) -> None:
        await daemon.Daemon(load(_arguments(place))[0]).run()

    async def lives() -> None:
        await asyncio.gather(*map(live, places))

    event_loop.run(lives())
    return 0


class Probe:
    """The instrumentation that is added to each daemon."""

    def __init__(self, board: Board) -> None:
        self._board = board
        self._zygote = os.getpid()
        self._daemons: dict[int, Parts] = {}

    def attach(self) -> None:
        """Patch the classes before they are used, so that a child has nothing to change."""
        from gd2raft.daemon.parts import Parts
        from gd2raft.peers import following, pool_switch

        noted, changed, make_parts = (
            pool_switch.PoolSwitch._committed,
            pool_switch.PoolSwitch._store_changed,
            Parts.__init__,
        )
        fetched = following.Following._fetch_snapshot

        def committed(switch: pool_switch.PoolSwitch, entries: Any, hint: Any, opened: Any) -> None:
            noted(switch, entries, hint, opened)
            for store in opened:
                self._reached(store)

        def store_changed(switch: pool_switch.PoolSwitch) -> None:
            """Record the revision once a leader is known. An up-to-date peer gets no other event."""
            changed(switch)
            if switch.pool.is_open:
                self._reached(switch.pool.store)

        async def fetch_snapshot(follows: following.Following, connection: Any) -> None:
            """Record a log snapshot, which replaces the state without a change notification."""
            await fetched(follows, connection)
            self._reached(follows._store)

        def make_parts_and_listen(parts: Parts, *given: Any) -> None:
            make_parts(parts, *given)
            if os.getpid() != self._zygote:
                self._daemons[int(parts.config.state.parent.name)] = parts
            asyncio.get_running_loop().add_signal_handler(signal.SIGUSR2, self._tell)
            asyncio.get_running_loop().add_signal_handler(CLOSE_UNUSED, self._close_unused)

        pool_switch.PoolSwitch._committed = committed  # type: ignore[method-assign,assignment]
        pool_switch.PoolSwitch._store_changed = store_changed  # type: ignore[method-assign,assignment]
        following.Following._fetch_snapshot = fetch_snapshot  # type: ignore[method-assign,assignment]
        Parts.__init__ = make_parts_and_listen  # type: ignore[method-assign,assignment]

    def _reached(self, store: Store) -> None:
        for number, parts in self._daemons.items():
            pool = parts.pool
            if pool.is_open and pool.member.store is store:
                self._board.reached(number, store.revision, time.monotonic())

    def _close_unused(self) -> None:
        """Close now what each daemon would close within 90 s, such as the connections of a join."""
        now = asyncio.get_running_loop().time()
        for parts in self._daemons.values():
            pool = parts.link.connections
            for address, used_at in pool._used_at.items():
                if now - used_at >= UNUSED_S:
                    pool._used_at[address] = now - pool._limits.idle_s - 1
            pool._sweep()
        self._tell()

    def _tell(self) -> None:
        for parts in self._daemons.values():
            place = parts.config.state.parent
            counters = {
                method: tally.as_dict() for method, tally in parts.traffic.by_method.items()
            }
            new = place / "traffic.new"
            new.write_text(json.dumps(counters))
            new.replace(place / "traffic.json")


def _reap() -> None:
    with contextlib.suppress(ChildProcessError):
        while True:
            pid, status = os.waitpid(-1, os.WNOHANG)
            if not pid:
                return
            print(f"ended {pid} {status}", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
