"""Asking a daemon for the port of a brick, as GlusterFS's clients do."""

import asyncio

import pytest
from sunrpc_kit import running

from gd2raft.sunrpc.portmap import port_of_brick

pytestmark = pytest.mark.fast


def test_only_a_running_brick_has_a_port() -> None:
    async def main() -> None:
        async with running() as h:
            h.backend.ports["/bricks/b1"] = 51862
            assert await port_of_brick("127.0.0.1", "/bricks/b1", 10, h.port) == 51862
            assert await port_of_brick("127.0.0.1", "/bricks/b2", 10, h.port) == 0
            h.backend.broken = True
            assert await port_of_brick("127.0.0.1", "/bricks/b1", 10, h.port) == 0

    asyncio.run(main())


@pytest.mark.parametrize(
    "answer", [b"", b"\x80\0\0\4\0\0\0\1", b"HTTP/1.1 400 Bad Request\r\n\r\n", None]
)
def test_a_missing_or_invalid_response_gives_no_port(answer: bytes | None) -> None:
    async def answers(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read(1)
        if answer is not None:
            writer.write(answer)
            writer.close()

    async def main() -> None:
        server = await asyncio.start_server(answers, "127.0.0.1")
        port = server.sockets[0].getsockname()[1]
        assert await port_of_brick("127.0.0.1", "/b", 0.3, port) == 0
        server.close()
        await server.wait_closed()
        assert await port_of_brick("127.0.0.1", "/b", 10, port) == 0

    asyncio.run(main())
