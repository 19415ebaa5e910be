"""The daemon recreates the `gluster` command's socket, but never takes it from another process."""

import asyncio
import socket
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from waiting import until

from gd2raft.config import Config
from gd2raft.daemon import glusterd_socket
from gd2raft.tasks import cancel_tasks


def test_a_deleted_or_abandoned_socket_is_recreated(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(glusterd_socket, "CHECK_S", 0.005)
    path = tmp_path / "s"
    context: Any = SimpleNamespace()

    async def close(sock: socket.socket) -> None:
        sock.close()

    async def body() -> None:
        config = Config(glusterdsocket=str(path))
        task = asyncio.create_task(glusterd_socket.serve(config, context, close))
        for _ in range(2):
            await until(path.exists)
            path.unlink()
        with socket.socket(socket.AF_UNIX) as other:
            other.bind(str(path))
            other.listen()
            other.setblocking(False)
            inode = path.stat().st_ino
            for _ in range(2):  # Each check by the daemon is one connection.
                (await asyncio.get_running_loop().sock_accept(other))[0].close()
            assert path.stat().st_ino == inode
        await until(lambda: "listening" in (glusterd_socket.in_the_way(path) or ""))
        await cancel_tasks(task)
        assert not path.exists()

    asyncio.run(body())
