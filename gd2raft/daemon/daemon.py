"""The daemon's lifecycle: the order in which its parts start and stop."""

import asyncio
import contextlib
import gc
import os
import signal
import socket
import sys
from collections.abc import Awaitable, Callable, Coroutine
from pathlib import Path
from typing import Any

import structlog

from gd2raft import __version__, timeouts
from gd2raft.certificates.issuing import CannotIssue
from gd2raft.certificates.own_certificate import OwnCertificate
from gd2raft.config import Config
from gd2raft.core.addresses import is_loopback
from gd2raft.core.plan import BadExtension
from gd2raft.daemon import api_socket, glusterd_socket, safe_decoding
from gd2raft.daemon.parts import Parts
from gd2raft.daemon.start import CantStart, allow_enough_files, listen, make_directories
from gd2raft.daemon.systemd import Supervisor
from gd2raft.daemon.tls_port import TlsPort
from gd2raft.daemon.warm_up import warm_up
from gd2raft.peers.identity import IdentityError
from gd2raft.peers.membership.pool_membership import OrphanedLog, PoolMembership
from gd2raft.port_mux import PortMux
from gd2raft.process.mount import forget_mounts
from gd2raft.rpc.errors import RpcError
from gd2raft.store.interface import StoreError
from gd2raft.store.raft.errors import StorageError
from gd2raft.tasks import Tasks, cancel_tasks, loop_time, supervised, wait_event

log = structlog.get_logger("daemon")

ALONE_S = 1.0
OLD_POOL_S = 0.1


class Daemon:
    """One peer's daemon. `await Daemon(config).run()` returns when it stops, or raises CantStart."""

    def __init__(self, config: Config, on_ready: Callable[[], None] = lambda: None) -> None:
        timeouts.set_multiplier(config.timeoutmultiplier)
        self.config = config
        self._on_ready = on_ready
        self.pool = PoolMembership(config)
        self._supervisor = Supervisor.of(os.environ, os.getpid())
        self._stop = asyncio.Event()
        self._failure: str | None = None
        self._tasks = Tasks()
        self._lock_file: int | None = None
        self._to_close: list[Any] = []  # Closed in reverse order.

    async def run(self) -> None:
        """Start, serve until a signal or a disk failure, and then stop. Raises CantStart."""
        self._supervisor.excuse_disk_waits()
        try:
            await self._start()
            self._on_ready()
        except (
            OSError,
            BadExtension,
            RpcError,
            StorageError,
            IdentityError,
            OrphanedLog,
            StoreError,
            CannotIssue,
        ) as error:
            await self._close()
            raise CantStart(describe(error)) from error
        self._supervisor.say("READY=1")
        self._spawn(self._supervisor.ping())
        identity = self.pool.identity
        log.info(
            "the daemon is ready", peer=identity.peer_id, pool=identity.pool_id, version=__version__
        )
        await self._stop.wait()
        self._supervisor.say("STOPPING=1")
        await self._close()
        if self._failure is not None:
            raise CantStart(self._failure)

    def stop(self, failure: str | None = None) -> None:
        self._failure = self._failure or failure
        self._stop.set()

    async def _start(self) -> None:
        safe_decoding.install()
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._stop_at_signal, number)
        # Scripts send these signals to glusterd, and by default they would kill this daemon.
        for number in (signal.SIGUSR1, signal.SIGUSR2, signal.SIGHUP):
            loop.add_signal_handler(number, log.warning, f"signal {number.name} is ignored")
        self._lock_file = make_directories(self.config)
        allow_enough_files()
        # Listen before changing anything, so that a port in use leaves nothing half started.
        listeners = listen(self.config)
        self.pool.load()
        await self.pool.open_tls()
        # `systemctl start glusterd` sends this signal (see gluster/glusterd_guard.py).
        loop.add_signal_handler(signal.SIGUSR2, lambda: parts.local.processes.resume())
        parts: Parts = Parts(self.config, self.pool, self._spawn, self.stop)
        self._to_close = parts.to_close
        await parts.local.processes.start()
        await forget_mounts(Path(self.config.rundir))
        await parts.switch.open()
        await parts.link.rpc.start()
        # Otherwise it shares the machine with other daemons.
        if not is_loopback(self.config.peer_host):
            await parts.link.names.look()
            self._supervise("host name watch", lambda: parts.link.names.watch(self._renew_record))
        await parts.switch.start()
        await parts.rest.start()
        gc.freeze()  # The code and the loaded state are permanent, so collections can skip them.
        gc.enable()  # main.py disabled it for the startup.
        sys.dont_write_bytecode = True  # A late import must not write to the disk on the loop.
        for listener in listeners:
            self._spawn(self._accept(listener, parts))
        self._supervise("HTTPS certificate renewal", parts.service_tls.run)
        self._spawn(api_socket.serve(Path(self.config.rundir), parts.rest.adopt_from_root))
        self._spawn(glusterd_socket.serve(self.config, parts.local.context, parts.sunrpc.adopt))
        await asyncio.to_thread(warm_up)
        await parts.link.mover.where()
        await self.pool.history_checked()  # A peer that was detached must not start its bricks.
        await self._unless_it_runs_twice(parts)
        if self._stop.is_set():
            return
        if self.pool.member.old_pool.is_old():
            self._spawn(self._start_workers(parts))  # The API must report what they wait for.
        else:
            await self._start_workers(parts)

    async def _start_workers(self, parts: Parts) -> None:
        while not self.pool.member.old_pool.may_manage_bricks():
            if await wait_event(
                self._stop, OLD_POOL_S
            ):  # Poll, because the member can be replaced.
                return
        await parts.storage.start()
        for worker in parts.workers:
            worker.start()
        self._supervise("address change", parts.link.mover.run)
        self._supervise("recovery notification", parts.link.recovery_notifier.run)

    def _renew_record(self) -> None:
        self.pool.member.renew()

    def _stop_at_signal(self, number: signal.Signals) -> None:
        log.info("the daemon is shutting down on a signal", signal=number.name)
        self.stop()

    async def _unless_it_runs_twice(self, parts: Parts) -> None:
        """Give the other peers a moment to report whether this peer is already running.

        A second process, started from a copy of the state directory, must not start the bricks.
        """
        await wait_event(self.pool.member.became_current, ALONE_S)
        while parts.link.duplicates.suspected(loop_time()) and not (
            self.pool.current or self._stop.is_set()
        ):
            await wait_event(self._stop, 0.1)

    async def _accept(self, listener: socket.socket, parts: Parts) -> None:
        config = parts.config
        tls = TlsPort(
            parts.service_tls,
            {"http": parts.rest.protocol, "sunrpc": parts.sunrpc.protocol},
            OwnCertificate(config.cert_file, config.key_file) if config.cert_file else None,
        )
        mux = PortMux(
            listener,
            {"http": parts.rest.adopt, "sunrpc": parts.sunrpc.adopt, "tls": tls.adopt},
            log=structlog.get_logger("mux"),
        )
        await mux.run()

    async def _close(self) -> None:
        await cancel_tasks(*self._tasks)
        for part in reversed(self._to_close):
            with contextlib.suppress(Exception):
                await part.close()
        if self._lock_file is not None:
            os.close(self._lock_file)

    def _supervise(self, name: str, work: Callable[[], Awaitable[None]]) -> None:
        self._tasks.spawn(supervised(name, work), name)

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        """Run work that cannot be restarted. If it raises, the daemon exits with an error."""
        self._tasks.spawn(work).add_done_callback(self._ended)

    def _ended(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled() and (error := task.exception()) is not None:
            log.error(
                "a background task of the daemon failed, so the daemon stops; start it again, "
                "and report the traceback as a bug unless it shows a problem of this machine (see `gd2 support-bundle --help`)",
                exc_info=error,
            )
            self.stop(f"a background task of the daemon failed: {error}")


def describe(error: Exception) -> str:
    if isinstance(error, OSError) and error.filename:
        return f"{error.filename}: {error.strerror}"
    return str(error)
