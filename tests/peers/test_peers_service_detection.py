"""Identifying other services on gd2raft's ports, and warning about exposed secrets."""

import asyncio
import socket
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from gd2raft.core.plan import Refused
from gd2raft.peers import identity
from gd2raft.peers.joining import service_detection
from gd2raft.peers.joining.probe import cause_of, parse_address
from gd2raft.rpc.errors import DialFailed

pytestmark = pytest.mark.fast

Answer = Callable[[bytes], bytes | None]


def glusterd(asked: bytes) -> bytes | None:
    """Imitate glusterd, which closes HTTP connections and answers an ONC RPC call with its id."""
    return None if asked.startswith(b"GET") else b"\x80\x00\x00\x18" + asked[4:8] + bytes(20)


def answering(answer: Answer, ask: Callable[[str, int], Awaitable[str]]) -> str:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if (response := answer(await reader.read(4096))) is not None:
            writer.write(response)
        writer.close()

    async def run() -> str:
        server = await asyncio.start_server(serve, "127.0.0.1", 0)
        async with server:
            return await ask("127.0.0.1", server.sockets[0].getsockname()[1])

    return asyncio.run(run())


@pytest.mark.parametrize(
    ("answer", "says"),
    [
        (
            lambda asked: b"HTTP/1.1 200 OK\r\nX-Gluster-Peer-Id: 7\r\n\r\n",
            "the REST API of gd2raft",
        ),
        (lambda asked: b"HTTP/1.1 400 Bad Request\r\n\r\n", "an HTTP server that is not gd2raft"),
        (glusterd, "glusterd or a brick"),
        (lambda asked: b"SSH-2.0-OpenSSH_9.2\r\n", "replied b'SSH-2.0-OpenSSH_9.2"),
        (lambda asked: b"", "does not reply"),
    ],
)
def test_the_answering_service_is_named(answer: Answer, says: str) -> None:
    assert says in answering(answer, service_detection.who_answers)


def test_a_closed_port_names_no_service() -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        assert asyncio.run(service_detection.who_answers("127.0.0.1", taken.getsockname()[1])) == ""


def test_a_host_that_runs_glusterd_is_recognised_by_its_port(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    refused = DialFailed("peer RPC at h:24008: Connection refused: is gd2raft running there?")
    refused.cause = "Connection refused"

    async def cause(host: str, port: int) -> str:
        monkeypatch.setattr("gd2raft.peers.joining.probe.CLIENT_PORT", port)
        return await cause_of(refused, host, 24008)

    assert (
        "port 24008: Connection refused; port " in (message := answering(glusterd, cause))
        and "glusterd or a brick" in message
    )


@pytest.mark.parametrize(("mode", "warned"), [(0o600, 0), (0o640, 0), (0o644, 1), (0o602, 1)])
def test_a_world_readable_or_writable_secret_causes_a_warning(
    tmp_path: Path, mode: int, warned: int
) -> None:
    path = tmp_path / identity.AUTH
    path.write_text("x")
    path.chmod(mode)
    with capture_logs() as lines:
        identity.warn_if_open([path, tmp_path / "not-there"])
    assert [
        f"{path} holds a secret" in line["event"] and "chmod 600" in line["event"] for line in lines
    ] == [True] * warned


@pytest.mark.parametrize("port", ["²", "9" * 5000, "0"], ids=len)
def test_a_port_that_is_not_a_number_in_range_is_refused(port: str) -> None:
    with pytest.raises(Refused, match="no valid port"):
        parse_address(f"node1:{port}")
