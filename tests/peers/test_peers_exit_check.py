"""Only a refused connection shows that a daemon has exited."""

import asyncio
import socket

from gd2raft.peers.history.exit_check import ExitCheck
from gd2raft.rpc.sockets import resolve_uncached


def test_a_peer_whose_port_is_closed_has_exited_and_one_that_listens_has_not() -> None:
    async def play(addresses: dict[str, str]) -> list[str]:
        exited: list[str] = []
        check = ExitCheck(addresses.__getitem__, exited.append, resolve_uncached)
        for peer_id in [*addresses, *addresses]:
            check.suspect(peer_id)
        await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})
        return exited

    with socket.create_server(("127.0.0.1", 0)) as listening, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        moved, killed = (f"127.0.0.1:{sock.getsockname()[1]}" for sock in (listening, closed))
        assert asyncio.run(play({"moved": moved, "killed": killed, "back": ""})) == ["killed"]
