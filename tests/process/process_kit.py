"""Shared setup of the process tests: our sunrpc server for real bricks, and volfiles to serve."""

import asyncio
import contextlib
import os
import random
import shutil
import socket
import tempfile
import uuid
from collections.abc import AsyncIterator, Iterator, Mapping
from pathlib import Path

import structlog

from gd2raft.process import BrickSpec, ProcessManager, ServiceSpec, Timing
from gd2raft.sunrpc.backend import ConnectionInfo, GetspecReply, GetspecRequest
from gd2raft.sunrpc.brickop import BrickOpClient
from gd2raft.sunrpc.server import SunRpcServer

PEER_ID = "5f3c1f0e-6f0a-4a53-9c0e-0d6a3c1c7f11"
PORT = 24007
log = structlog.get_logger()


def brick_volfile(volume: str, brick: str, volume_id: str) -> str:
    """Return the smallest brick graph: posix, locks, index, io-stats named after the brick, server."""
    return f"""
volume {volume}-posix
    type storage/posix
    option volume-id {volume_id}
    option directory {brick}
end-volume
volume {volume}-locks
    type features/locks
    subvolumes {volume}-posix
end-volume
volume {volume}-index
    type features/index
    option index-base {brick}/.glusterfs/indices
    subvolumes {volume}-locks
end-volume
volume {brick}
    type debug/io-stats
    option unique-id {brick}
    subvolumes {volume}-index
end-volume
volume {volume}-server
    type protocol/server
    option transport-type tcp
    option transport.address-family inet
    option auth-path {brick}
    option auth.addr.{brick}.allow *
    subvolumes {brick}
end-volume
"""


def shd_volfile(volume: str, host: str, bricks: list[str]) -> str:
    """Return the self-heal daemon's volfile for a replica whose bricks are all on `host`."""
    clients = "".join(
        f"volume {volume}-client-{i}\n type protocol/client\n option transport-type tcp\n option remote-host {host}\n"
        f" option remote-subvolume {brick}\nend-volume\n"
        for i, brick in enumerate(bricks)
    )
    names = [f"{volume}-client-{i}" for i in range(len(bricks))]
    return (
        f"{clients}volume {volume}-replicate-0\n type cluster/replicate\n option iam-self-heal-daemon yes\n"
        " option self-heal-daemon enable\n"
        f" option afr-pending-xattr {','.join(names)}\n subvolumes {' '.join(names)}\nend-volume\n"
        f"volume {volume}\n type debug/io-stats\n subvolumes {volume}-replicate-0\nend-volume\n"
    )


class Rig:
    """A daemon's client port at `host`:24007, without the daemon.

    Its process manager can be discarded and recreated.
    """

    def __init__(self, host: str, directory: Path, run: Path, timing: Timing) -> None:
        self.host = host
        self.directory = directory
        self.timing = timing
        # The path is short so that the sockets stay in it. The space shows that no shell is
        # involved.
        self.run = run
        self.volfiles: dict[str, str] = {}
        self.changes: list[str] = []
        self.signed_in: list[tuple[str, int, int]] = []
        self.terminated: list[str] = []
        self.manager: ProcessManager = self.new_manager()
        self.server: SunRpcServer | None = None
        self._accepting: asyncio.Task[None] | None = None

    # called by sunrpc

    async def await_port(self, brick: str, connection: ConnectionInfo) -> None:
        pass

    async def await_bricks(self, key: str, connection: ConnectionInfo) -> None:
        pass

    async def getspec(self, request: GetspecRequest) -> GetspecReply | None:
        if (spec := self.volfiles.get(request.key)) is None:
            return None
        self.manager.volfile_served(request.key)
        pid_file = self.manager.pid_file_of(request.key)
        return GetspecReply(spec, {"pidfile": pid_file} if pid_file else {})

    def port_of_brick(self, brick: str, local_address: str) -> int:
        return self.manager.port_of(brick)

    def sign_in(self, connection: ConnectionInfo, brick: str, port: int, pid: int) -> bool:
        self.signed_in.append((brick, port, pid))
        return self.manager.signed_in(brick, port, pid)

    def sign_out(self, connection: ConnectionInfo, brick: str) -> None:
        self.manager.signed_out(brick)

    def volume_id(self, volume: str, connection: ConnectionInfo) -> str | None:
        return None

    def event_notify(self, op: int, info: Mapping[str, str]) -> None: ...

    # called by the manager

    async def terminate(self, socket_path: str, brick_path: str, timeout_s: float) -> None:
        self.terminated.append(brick_path)
        await BrickOpClient(socket_path, timeout_s=timeout_s).terminate(brick_path)

    # called by the tests

    def new_manager(self) -> ProcessManager:
        return ProcessManager(
            rundir=str(self.run),
            logdir=str(self.directory / "log"),
            log=log,
            terminate=self.terminate,
            on_change=self.changes.append,
            timing=self.timing,
        )

    def brick(self, volume: str, name: str = "b1") -> BrickSpec:
        """Prepare a brick directory, serve its volfile, and return the desired process."""
        path, volume_id = self.directory / "bricks" / volume / name, uuid.uuid4()
        (path / ".glusterfs" / "indices").mkdir(parents=True)
        os.setxattr(path, "trusted.glusterfs.volume-id", volume_id.bytes)
        key = f"{volume}.{self.host}.{str(path)[1:].replace('/', '-')}"
        self.volfiles[key] = brick_volfile(volume, str(path), str(volume_id))
        return BrickSpec(
            volume=volume,
            brick_path=str(path),
            volfile_id=key,
            host=self.host,
            port_of_daemon=PORT,
            bind_address=self.host,
            peer_id=PEER_ID,
        )

    def shd(self, volume: str, bricks: list[BrickSpec]) -> ServiceSpec:
        self.volfiles[f"shd/{volume}"] = shd_volfile(
            volume, self.host, [b.brick_path for b in bricks]
        )
        return ServiceSpec(
            name=f"shd/{volume}",
            process_name="glustershd",
            host=self.host,
            port_of_daemon=PORT,
            log_file="glustershd.log",
            client_pid=-6,
            xlator_options=(f"*replicate*.node-uuid={PEER_ID}",),
        )

    async def serve(self) -> None:
        listener = socket.create_server((self.host, PORT))
        listener.setblocking(False)
        self.server = SunRpcServer(self, log=log)
        self._accepting = asyncio.create_task(self._accept(listener, self.server))
        self._accepting.add_done_callback(lambda _: listener.close())  # It may never have run.

    async def _accept(self, listener: socket.socket, server: SunRpcServer) -> None:
        with listener:
            while True:
                sock, _ = await asyncio.get_running_loop().sock_accept(listener)
                await server.adopt(sock)

    async def stop_serving(self) -> None:
        if self._accepting is not None and self.server is not None:
            self._accepting.cancel()
            await asyncio.gather(self._accepting, return_exceptions=True)
            await self.server.close()
            self._accepting = self.server = None

    async def restart_manager(self) -> None:
        """Simulate a daemon restart: close the port, let a new manager adopt, and reopen the port."""
        await self.stop_serving()
        await self.manager.close()
        self.manager = self.new_manager()
        await self.manager.start()
        await self.serve()

    async def want(self, *bricks: BrickSpec, services: tuple[ServiceSpec, ...] = ()) -> None:
        """Set the desired processes and wait until they have settled."""
        keys = [b.brick_path for b in bricks] + [s.name for s in services]
        await self.manager.follow(bricks, services)
        assert await self.manager.settled(keys, 60) == []

    def processes(self) -> list[int]:
        """Return every glusterfs and glusterfsd process that uses this rig's rundir."""
        return list(_pids_with(str(self.run)))

    async def end(self) -> None:
        await self.manager.follow([], [])
        await self.manager.settled(self.manager.keys(), 30)
        await self.manager.close()
        await self.stop_serving()
        for pid in self.processes():
            os.kill(pid, 9)


def _pids_with(rundir: str) -> Iterator[int]:
    word = f"\0{rundir}/".encode()
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", "rb", buffering=0) as file:
            if word in file.read():
                yield int(pid)


def own_host() -> str:
    """Return a test address on which the daemon's port is free."""
    for _ in range(100):
        host = f"127.15.{random.randint(1, 250)}.{random.randint(1, 250)}"
        with contextlib.suppress(OSError), socket.create_server((host, PORT)):
            return host
    raise AssertionError("no free address among 127.15.x.y")


@contextlib.asynccontextmanager
async def rig(
    directory: Path, timing: Timing | None = None, run: Path | None = None
) -> AsyncIterator[Rig]:
    above = Path(tempfile.mkdtemp(prefix="gd2 "))
    made = Rig(own_host(), directory, run or above / "run", timing or Timing())
    await made.manager.start()
    await made.serve()
    try:
        yield made
    finally:
        await made.end()
        shutil.rmtree(above)
