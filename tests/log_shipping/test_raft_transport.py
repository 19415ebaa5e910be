"""Raft messages go to a peer's known address, or back over the connection that they came from."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from gd2raft.log_shipping.raft_transport import RaftTransport
from gd2raft.rpc.errors import DialFailed

pytestmark = pytest.mark.fast


class FakeConnection:
    """The part of a peer connection that the transport uses."""

    def __init__(self, peer_id: str) -> None:
        self.peer = SimpleNamespace(peer_id=peer_id)
        self.closed = False
        self.sent = []

    def notify(self, method: Any, message: Any) -> bool:
        self.sent.append(message.payload)
        return True

    async def close(self, why: str) -> None:
        self.closed = True


class Net:
    def __init__(self, **addresses: str) -> None:
        self.addresses = addresses
        self.dialled = []
        self.nobody_at = set[str]()
        self.raft_transport = RaftTransport(self.dial, lambda peer: self.addresses.get(peer, ""))  # type: ignore[arg-type]

    async def dial(self, address: str, peer_id: str) -> Any:
        if not address or address in self.nobody_at:
            raise DialFailed("nobody there")
        line = FakeConnection(peer_id)
        self.dialled.append(line)
        return line


async def settle() -> None:
    for _ in range(5):
        await asyncio.sleep(0)


def test_a_muted_peer_sends_nothing_and_keeps_dialling() -> None:
    """The result of dialling shows whether the peer is still considered a duplicate."""

    async def body() -> None:
        net = Net(voter="10.0.0.2")
        muted = [True]
        net.raft_transport.muted = lambda: muted[0]  # type: ignore[method-assign]
        net.raft_transport.send("voter", b"vote for me")
        await settle()
        (line,) = net.dialled
        assert line.sent == []
        net.raft_transport.send("voter", b"vote for me")
        assert line.sent == []
        muted[0] = False
        net.raft_transport.send("voter", b"I am here")
        assert line.sent == [b"I am here"]

    asyncio.run(body())


def test_a_peer_with_an_unknown_address_is_answered_on_its_own_connection() -> None:
    """A newly invited peer is asked to catch up before its state lists any peer, and must answer."""

    async def body() -> None:
        net, asking = Net(), FakeConnection("leader")
        net.raft_transport.heard(asking)  # type: ignore[arg-type]
        net.raft_transport.send("leader", b"reply")
        await settle()
        assert (asking.sent, net.dialled) == ([b"reply"], [])
        asking.closed = True
        net.raft_transport.send("leader", b"lost")
        await settle()
        assert asking.sent == [b"reply"]
        await net.raft_transport.close()

    asyncio.run(body())


def test_a_peer_with_a_known_address_is_dialled_once_at_that_address() -> None:
    async def body() -> None:
        net, asking = Net(leader="10.0.0.1:24008"), FakeConnection("leader")
        net.raft_transport.heard(asking)  # type: ignore[arg-type]
        for message in (b"1", b"2"):
            net.raft_transport.send("leader", message)
        await settle()
        net.raft_transport.send("leader", b"3")
        (line,) = net.dialled
        assert (line.sent, asking.sent) == ([b"1", b"2", b"3"], [])
        await net.raft_transport.close()
        assert line.closed

    asyncio.run(body())


def test_a_moved_peer_is_answered_on_its_own_connection_until_its_new_address_is_known() -> None:
    """The vote of a voter that has moved may be needed to commit its new address."""

    async def body() -> None:
        net, asking = Net(voter="10.0.0.1:24008"), FakeConnection("voter")
        net.nobody_at.add("10.0.0.1:24008")
        net.raft_transport.send("voter", b"lost")
        await settle()
        net.raft_transport.heard(asking)  # type: ignore[arg-type]
        assert net.raft_transport.came_by(asking) and not net.raft_transport.came_by(
            FakeConnection("voter")
        )  # type: ignore[arg-type]
        net.raft_transport.send("voter", b"1")
        assert (asking.sent, net.dialled) == ([b"1"], [])
        net.addresses["voter"] = "10.0.0.9:24008"
        net.raft_transport.send("voter", b"2")
        await settle()
        (line,) = net.dialled
        assert (asking.sent, line.sent) == ([b"1"], [b"2"])
        await net.raft_transport.close()

    asyncio.run(body())
