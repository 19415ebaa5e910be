"""Detecting that a peer has moved, from its listen address and its recorded address.

The tests use real addresses of this machine.
"""

import asyncio
import random
from typing import Any

import msgspec
import pytest

from gd2raft.core.model import Peer
from gd2raft.core.plan import Conflict, Failed
from gd2raft.peers import address_change
from gd2raft.peers.address_change import Mover, address_now, is_as_configured, is_local, unseen
from gd2raft.peers.history.duplicate_identity import RUNS_TWICE
from gd2raft.rpc.errors import DialFailed, HelloRefused
from gd2raft.rpc.hello import H_WRONG_PEER

pytestmark = pytest.mark.fast

ELSEWHERE = "192.0.2.1"
"""A documentation address (RFC 5737), which no machine has."""
TOWARDS = "127.0.0.1:1"


def known(host: str, port: int = 24008, client_port: int = 24007) -> Peer:
    addresses, clients = (f"{host}:{port}",), (f"{host}:{client_port}",)
    return Peer(id="a", name=host, hostname=host, addresses=addresses, client_addresses=clients)


@pytest.mark.parametrize(
    ("recorded", "host", "now"),
    [
        ("127.0.0.1", "127.0.0.1", ""),
        ("localhost", "127.0.0.1", ""),  # another name for the same address
        ("127.0.0.1", "127.0.0.2", "127.0.0.2:24008"),
        ("localhost", "127.0.0.2", "127.0.0.2:24008"),
        ("127.0.0.1", "", ""),  # it listens on all addresses, including this one
        ("127.0.0.1", "0.0.0.0", ""),
        (ELSEWHERE, "", "127.0.0.1:24008"),  # the address from which it reaches other peers
        (ELSEWHERE, "127.0.0.1", "127.0.0.1:24008"),
        ("no-such-host.invalid", "127.0.0.1", ""),  # cannot be determined
    ],
)
def test_a_peer_has_moved_when_the_recorded_address_is_not_its_own(
    recorded: str, host: str, now: str
) -> None:
    assert address_now(known(recorded), host, 24008, 24007, TOWARDS) == now


@pytest.mark.parametrize(("port", "client_port"), [(25008, 24007), (24008, 25007)])
def test_a_changed_port_alone_is_reported_with_the_recorded_name(
    port: int, client_port: int
) -> None:
    assert (
        address_now(known("localhost"), "127.0.0.1", port, client_port, TOWARDS)
        == f"localhost:{port}"
    )


def test_a_peer_that_listens_on_all_addresses_and_has_no_other_peer_keeps_its_record() -> None:
    assert address_now(known(ELSEWHERE), "", 24008, 24007, "") == ""


def test_nothing_is_resolved_when_record_and_configuration_agree() -> None:
    assert is_as_configured(known("x.invalid"), "x.invalid", 24008, 24007)
    assert not is_as_configured(known("x.invalid"), "x.invalid", 24008, 25007)
    assert not is_as_configured(known("x.invalid"), "", 24008, 24007)


def test_an_address_is_local_when_this_machine_has_it() -> None:
    assert is_local("127.0.0.1") and is_local("127.200.0.9") and not is_local(ELSEWHERE)


def test_moving_a_peer_to_a_silent_address_needs_force_and_keeps_its_client_port() -> None:
    peer, nobody = known("node1", client_port=25007), DialFailed("nobody there")
    with pytest.raises(Failed, match="does not answer at node9:24008: nobody there") as caught:
        unseen(peer, "node9", "node9:24008", False, nobody)
    assert caught.value.code == "unreachable" and "force" in caught.value.hint
    found = unseen(peer, "node9", "node9:24008", True, nobody)
    assert (found.id, found.address, found.hostname, found.client_address) == (
        "a",
        "node9:24008",
        "node9",
        "node9:25007",
    )


@pytest.mark.parametrize("code", [H_WRONG_PEER, RUNS_TWICE])
@pytest.mark.parametrize("force", [False, True])
def test_a_peer_is_never_moved_to_the_address_of_another_peer_or_a_duplicate(
    code: str, force: bool
) -> None:
    with pytest.raises(Conflict, match="somebody else") as caught:
        unseen(known("node1"), "node9", "node9:24008", force, HelloRefused(code, "somebody else"))
    assert caught.value.code == code


class Pool:
    """The peer records that a moving peer knows: its own and the others."""

    def __init__(self, own: str, *others: str) -> None:
        self.own: Peer | None = known(own)
        self.known = [known(host) for host in others]
        self.changes: list[int] = []

    def own_record(self) -> Peer | None:
        return self.own

    def others(self) -> list[Peer]:
        return self.known

    def mover(self, host: str) -> Mover:
        never: Any = None
        return Mover(
            self,
            never,
            never,
            never,
            lambda: self.changes.append(1),
            host=host,
            port=24008,
            client_port=24007,
            chance=random.Random(1),
        )


def test_a_peer_at_another_peers_address_is_misplaced_until_the_pool_records_the_move() -> None:
    async def body() -> None:
        pool = Pool("127.0.0.1", "127.0.0.2", "127.0.0.3")
        mover = pool.mover("127.0.0.2")
        assert not mover.misplaced(), "it has not looked yet"
        assert await mover.where() == "127.0.0.2:24008" and mover.misplaced()
        assert await mover.where() == "127.0.0.2:24008" and len(pool.changes) == 1, (
            "what runs here is looked at again, once"
        )
        pool.own, pool.known = known("127.0.0.2"), [known("127.0.0.1"), known("127.0.0.3")]
        assert not mover.misplaced(), "the record counts at once, before it looks again"
        assert await mover.where() == ""

    asyncio.run(body())


@pytest.mark.parametrize("host", ["127.0.0.1", "127.0.0.9", ""])
def test_a_peer_at_its_recorded_address_or_a_free_address_is_not_misplaced(host: str) -> None:
    async def body() -> None:
        mover = Pool("127.0.0.1", "127.0.0.2").mover(host)
        await mover.where()
        assert not mover.misplaced()

    asyncio.run(body())


def test_a_peer_without_a_record_has_not_moved() -> None:
    async def body() -> None:
        pool = Pool("127.0.0.1", "127.0.0.2")
        pool.own = None
        mover = pool.mover("127.0.0.2")
        assert await mover.where() == "" and not mover.misplaced()

    asyncio.run(body())


OWN, FLOATING, RENAMED = "192.0.2.3", "192.0.2.200", "192.0.2.9"


@pytest.mark.parametrize(
    ("history", "reports"),
    [
        ([(OWN, [FLOATING]), (FLOATING, [FLOATING, OWN]), (FLOATING, [OWN])], [FLOATING, OWN]),
        ([(OWN, [FLOATING]), (FLOATING, [FLOATING, OWN])], [FLOATING]),
        ([(OWN, [FLOATING]), (RENAMED, [RENAMED, OWN]), (RENAMED, [OWN])], [FLOATING]),
        ([(FLOATING, [FLOATING, OWN]), (FLOATING, [OWN])], []),
    ],
    ids=["returns", "keeps-both", "renamed-afterwards", "renamed-by-an-administrator"],
)
def test_a_peer_returns_only_to_an_address_that_it_left_by_itself(
    monkeypatch: pytest.MonkeyPatch, history: list[tuple[str, list[str]]], reports: list[str]
) -> None:
    """Each step of the history is the recorded address and the addresses of the machine."""
    pool, reported = Pool(OWN), []
    mover = pool.mover("")

    async def record(address: str) -> None:
        reported.append(address)

    async def body() -> None:
        for recorded, has in [(OWN, [OWN]), *history]:
            pool.own = msgspec.structs.replace(known(recorded), own_names=tuple(has))
            source = "" if recorded in has else f"{has[0]}:24008"
            monkeypatch.setattr(address_change, "address_now", lambda *_, source=source: source)
            monkeypatch.setattr(address_change, "interface_addresses", has.copy)
            await mover._look()

    monkeypatch.setattr(mover, "_alone", record)
    asyncio.run(body())
    assert reported == [f"{host}:24008" for host in reports]
