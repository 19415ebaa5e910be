"""Several peers in one process, each with the daemon's real parts and a real state directory.

Only the store and the peer RPC are started, so there are no bricks and no REST server. Time is
virtual (see network_kit.py), which makes a wait for a lease or an election nearly free. A peer's
files keep only what was synced when its power is cut.
"""

import asyncio
import contextlib
import contextvars
import functools
import logging
import os
import random
import shutil
import socket
import time
import uuid
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Future
from pathlib import Path
from typing import Any

import pytest
import structlog
from network_kit import HOST, Network, VirtualLoop
from searches import draws

from bench.rig.daemon import join_secret
from gd2raft.commands.peer_add import PeerAdd
from gd2raft.commands.peer_remove import PeerRemove
from gd2raft.config import PEER_PORT, Config
from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.core.plan import Request
from gd2raft.core.transactions.request_context import RequestContext
from gd2raft.daemon.parts import Parts
from gd2raft.peers import identity, names
from gd2raft.peers.history.elapsed import Moment
from gd2raft.peers.membership.member import Member
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.process import threads
from gd2raft.rpc import server, sockets
from gd2raft.store.raft import disk
from gd2raft.store.raft.commit_index_file import HINT
from gd2raft.store.raft.storage import WAL
from gd2raft.tasks import Tasks, cancel_tasks, loop_time

Files = dict[Path, bytes]

CHANGES = "change/"
WRITTEN_IN_PLACE = (WAL, HINT)


class Peer:
    """A machine whose daemon can be started and stopped. Its address is also its name."""

    def __init__(self, site: Site, host: str, **settings: Any) -> None:
        self._site = site
        self.host = host
        self.address = f"{host}:{PEER_PORT}"
        directory = site.directory / host
        self.state = directory / "state"
        site.directory.mkdir(parents=True, exist_ok=True)
        settings.setdefault("joinsecretfile", join_secret(site.directory))
        self.config = Config(
            localstatedir=str(self.state),
            rundir=str(directory / "run"),
            logdir=str(directory / "log"),
            hooksdir=str(directory / "hooks"),
            glusterdworkdir=str(directory / "glusterd"),
            glusterdsocket="",
            peeraddress=self.address,
            clientaddress=f"{host}:24007",
            **settings,
        )
        self.is_running = False
        self.failure = ""
        """Why the daemon has stopped itself."""
        self._tasks = Tasks()

    def do[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run work on this machine, so that its connections come from here."""
        context = contextvars.copy_context()
        context.run(HOST.set, self.host)
        return asyncio.create_task(work, context=context)

    # The machine

    async def start(self) -> None:
        self._site.network.reconnect(self.host)
        await self.do(self._start())

    async def _start(self) -> None:
        """Start the parts in the order of Daemon."""
        self.state.mkdir(parents=True, exist_ok=True)
        self.failure = ""
        self.pool = PoolMembership(self.config)
        self.pool.load()
        await self.pool.open_tls()
        self.parts = Parts(self.config, self.pool, self._tasks.spawn, self._fail)
        self.is_running = True
        await self.parts.switch.open()
        await self.parts.link.rpc.start()
        await self.parts.switch.start()
        await self.pool.history_checked()
        self._tasks.spawn(self.parts.link.recovery_notifier.run())

    def _fail(self, why: str) -> None:
        self.failure = self.failure or why

    async def stop(self) -> None:
        """Stop the daemon. Its port then refuses connections."""
        if self.is_running:
            self.is_running = False
            await self.do(self._stop())
            # The rest ends with the process.
            await cancel_tasks(*asyncio.get_running_loop().tasks_of(self.host))

    async def _stop(self) -> None:
        await cancel_tasks(*self._tasks)
        for part in reversed(self.parts.to_close):
            with contextlib.suppress(Exception):
                await part.close()

    async def restart(self) -> None:
        await self.stop()
        await self.start()

    def isolate(self) -> None:
        self._site.network.isolate(self.host)

    def reconnect(self) -> None:
        self._site.network.reconnect(self.host)

    async def cut_power(self) -> None:
        """Make the machine fall silent, and lose what it has not synced."""
        self.isolate()
        await self.restore({name: self._site.synced(self.state / name) for name in self.backup()})

    def backup(self) -> Files:
        files = filter(Path.is_file, self.state.rglob("*"))
        return {file.relative_to(self.state): file.read_bytes() for file in files}

    async def restore(self, backup: Files) -> None:
        """Stop the daemon and replace its state directory."""
        await self.stop()
        shutil.rmtree(self.state, ignore_errors=True)
        for name, data in backup.items():
            (self.state / name).parent.mkdir(parents=True, exist_ok=True)
            with (self.state / name).open("wb", buffering=0) as file:
                file.write(data)
                os.fchmod(file.fileno(), 0o600)
                os.fsync(file.fileno())

    # What it knows

    @property
    def id(self) -> str:
        return self.pool.peer_id

    @property
    def member(self) -> Member:
        return self.pool.member

    @property
    def log_directory(self) -> Path:
        return identity.raft_folder(self.state, self.pool.pool_id)

    @property
    def is_settled(self) -> bool:
        """Whether it has caught up, and leads or follows."""
        takes_part = self.member.leads() or self.member.follower.following is not None
        return takes_part and self.pool.current and not self.pool.switching.locked()

    def changes(self) -> set[str]:
        return {key.removeprefix(CHANGES) for key, _ in self.pool.store.list(CHANGES)}

    def notices(self) -> dict[str, str]:
        return {notice.code: notice.what for notice in self.member.notices()}

    def archives(self) -> list[Path]:
        """Return the logs that were set aside instead of being deleted."""
        return [*self.state.glob(f"left/*/{WAL}"), *self.state.glob(f"raft/*/left-*/{WAL}")]

    # What the administrator does

    async def put(self, key: str, value: bytes | model.Record) -> None:
        data = value if isinstance(value, bytes) else model.dump(value)
        puts = [Put(key, data)]
        if (guard := model.guard_of(key)) is not None:
            puts.append(Put(guard, b"1"))
        await self.do(self.pool.store.commit(Commit(put=tuple(puts)), timeout_s=20))

    async def change(self, name: str) -> None:
        """Make a change to the configuration, which `changes` then lists."""
        await self.put(CHANGES + name, b"")

    async def run(self, command: str, request: Request) -> None:
        context = RequestContext(
            request_id=str(uuid.uuid4()),
            user="admin",
            timeout_s=120,
            received=loop_time(),
            shows_warnings=False,
        )
        await self.do(self.parts.api.run(command, request, context))

    async def probe(self, other: Peer | str) -> None:
        address = other if isinstance(other, str) else other.address
        await self.run("peer-add", PeerAdd(addresses=[address]))

    async def detach(self, other: Peer, **options: bool) -> None:
        await self.run("peer-remove", PeerRemove(peer=other.id, **options))

    def recover(self, verb: str, *arguments: str) -> Awaitable[Any]:
        """Do what `gd2 cluster recover` asks a daemon for: assess, begin, preview or keep."""
        return self.do(getattr(self.parts.api.recovery, verb)(*arguments))


class Site:
    """The machines of one test. `names` is their name server."""

    def __init__(self, directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.directory = directory
        self.network = Network()
        self.names: dict[str, tuple[str, ...]] = {}
        self._monkeypatch = monkeypatch
        self._peers: list[Peer] = []
        self._files = contextlib.ExitStack()
        self._synced: dict[int, bytes] = {}

    def machine(self, **settings: Any) -> Peer:
        """Return a new machine whose daemon has never run."""
        self._peers.append(Peer(self, f"192.0.2.{len(self._peers) + 1}", **settings))
        return self._peers[-1]

    async def peer(self, **settings: Any) -> Peer:
        """Return a new peer in a pool of its own."""
        peer = self.machine(**settings)
        await peer.start()
        return peer

    async def pool(self, size: int) -> list[Peer]:
        """Return the peers of a new pool once it has its voters. The first peer leads."""
        first, *others = peers = [await self.peer() for _ in range(size)]
        for other in others:
            await first.probe(other)
        voters = 1 if size < 3 else 3
        await until(lambda: sum(peer.member.votes() for peer in peers) == voters)
        await agree(*peers)
        return peers

    def synced(self, file: Path) -> bytes:
        """Return what a power cut would leave of a file."""
        if file.name in WRITTEN_IN_PLACE:
            return self._synced.get(file.stat().st_ino, b"")
        return file.read_bytes()

    def _sync(self, descriptor: int) -> None:
        path = Path(f"/proc/self/fd/{descriptor}")
        if path.readlink().name.startswith(WRITTEN_IN_PLACE):
            inode = path.stat().st_ino
            if inode not in self._synced:
                self._files.enter_context(path.open("rb"))  # No other file may get its number.
            self._synced[inode] = path.read_bytes()

    def play(self, scene: Coroutine[Any, Any, None]) -> None:
        """Run a test. It also fails if a background task of a daemon raises an exception."""
        errors: list[dict[str, Any]] = []
        loop = VirtualLoop(self.network)
        loop.set_exception_handler(lambda _loop, context: errors.append(context))
        structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.INFO))
        with self._files, contextlib.closing(self.network), self._monkeypatch.context() as patch:
            self._replace_system(patch, loop)
            _fix_randomness(patch)
            with asyncio.Runner(loop_factory=lambda: loop) as runner:
                runner.run(self._play(scene))
                assert not errors, errors[0]

    async def _play(self, scene: Coroutine[Any, Any, None]) -> None:
        try:
            await scene
        finally:
            for peer in self._peers:
                await peer.stop()

    def _replace_system(self, patch: pytest.MonkeyPatch, loop: VirtualLoop) -> None:
        epoch = time.time() - loop.time()
        patch.setattr(time, "monotonic", loop.time)
        patch.setattr(time, "time", lambda: epoch + loop.time())
        patch.setattr(Moment, "now", lambda: Moment(loop.time(), time.time(), None))
        patch.setattr(sockets, "_connect", self.network.connect)
        patch.setattr(server, "_listen", self.network.listen)
        patch.setattr(names, "addresses_of", lambda host, *_: self.names.get(host, ()))
        for method in ("connect", "connect_ex", "bind"):
            patch.setattr(socket.socket, method, _refuse_real_network)
        patch.setattr(os, "fsync", self._sync)
        patch.setattr(os, "fdatasync", self._sync)
        # Virtual time would not wait for a thread.
        patch.setattr(disk, "Writer", _InlineWriter)
        patch.setattr(threads.THREADS, "submit", _submit_inline)


def _fix_randomness(patch: pytest.MonkeyPatch) -> None:
    rng = draws()
    seed = random.Random.seed

    def seeded(generator: random.Random, value: object = None, version: int = 2) -> None:
        seed(generator, rng.random() if value is None else value, version)

    patch.setattr(os, "urandom", rng.randbytes)
    patch.setattr(random.Random, "seed", seeded)


def _refuse_real_network(_socket: socket.socket, address: object) -> None:
    raise AssertionError(f"a daemon bypasses the virtual network for {address}")


def _submit_inline[T](result: Future[T], work: Callable[[], T]) -> None:
    asyncio.get_running_loop().call_soon(threads._call, result, work)


class _InlineWriter:
    """Does the work of store/raft/writer.py in the event loop, in the same order."""

    def __init__(self, name: str) -> None:
        self.queue = asyncio.get_running_loop().call_soon

    def do(self, work: Callable[[], int], done: Callable[[Any], None], **_: object) -> None:
        def run() -> None:
            try:
                outcome: int | Exception = work()
            except Exception as error:
                outcome = error
            done(outcome)

        self.queue(run)

    async def drain(self) -> None:
        await asyncio.sleep(0)

    def close(self) -> None:
        """Do nothing, because there is no thread to stop."""


def virtual(test: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    """Run an asynchronous test in the event loop of its `site` fixture."""

    @functools.wraps(test)
    def run(site: Site, **arguments: Any) -> None:
        site.play(test(site, **arguments))

    return run


async def until(condition: Callable[[], object], within_s: float = 40.0) -> None:
    """Wait for a condition. The time is virtual, so a limit can be part of what a test asserts."""
    deadline = loop_time() + within_s
    while not condition():
        assert loop_time() < deadline, f"the condition was not met within {within_s:g} s"
        await asyncio.sleep(0.1)


async def agree(*peers: Peer) -> None:
    """Wait until the peers work together in one pool and have the same state."""

    def agreed() -> bool:
        states = {(peer.pool.pool_id, peer.pool.store.last_applied) for peer in peers}
        return len(states) == 1 and all(peer.is_settled for peer in peers)

    await until(agreed)
