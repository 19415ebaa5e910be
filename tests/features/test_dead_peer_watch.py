"""The controller applies every rule before it resets a socket.

The sockets and the process that owns them are real. The other peers' answers are prepared, and the
reset is only recorded, because it needs root. tests/e2e/test_e2e_dead_peers.py has the real thing.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
from collections.abc import Callable, Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace
from packet_filters import drop_incoming
from pool_kit import Pool, peer_id
from shapes_kit import shaped

from gd2raft.core import model
from gd2raft.core.volumes.brick_survey import BrickReport
from gd2raft.core.volumes.heal_sources import Marks
from gd2raft.features.dead_peers import local_clients, rules, watch, witness
from gd2raft.features.dead_peers.rules import OPTION, SILENT_S
from gd2raft.healing import missed_writes
from gd2raft.queries.kind import Answered

pytestmark = pytest.mark.fast

SERVERS = {peer_id(number): f"b{number}" for number in (1, 2, 3)}
THIRD = peer_id(3)
IMAGE = "00000000-0000-0000-0000-000000000007"


class Hypervisor:
    """The features' context on node4, which has no bricks. This process is its only client."""

    peer_id = peer_id(4)

    def __init__(self, rundir: Path, patch: pytest.MonkeyPatch, sockets: dict[str, int]) -> None:
        self.pool = Pool(4)
        self.view = self.pool.view
        for server in SERVERS:
            peer = replace(self.view().peer(server), own_names=("127.0.0.1",))
            self.pool.store(model.PEERS + server, peer)
        self.set_options({OPTION: "on"})
        self.mounts = SimpleNamespace(rundir=rundir)
        self.store = SimpleNamespace(status=lambda: SimpleNamespace(voters=(), leader=""))
        self.links = self
        self.sockets = sockets
        self.watched: AbstractSet[str] = frozenset()
        self.silent: set[str] = set()
        self.heard_by: set[str] = set()
        self.accused: list[str] = []
        self.marked: list[tuple[str, Any]] = []
        self.on_question: Callable[[], object] = lambda: None
        self.resets: list[AbstractSet[int]] = []
        self.events: list[dict[str, str]] = []
        self._instances: dict[Any, Any] = {}
        self._now = 0.0
        patch.setattr(watch, "loop_time", lambda: self._now)
        patch.setattr(local_clients.connections, "reset", self.resets.append)
        patch.setattr(watch.journal, "record_soon", lambda *_, **data: self.events.append(data))

    def set_options(self, options: dict[str, str]) -> None:
        self.pool.store(model.volume_key("v"), shaped(options=options))

    def restart(self) -> None:
        self._instances.clear()

    def run(self, *silent: str, seconds: float = SILENT_S) -> list[str]:
        """Let the controllers work while these peers are silent. Return the bricks of the resets."""

        async def look() -> None:
            await self.instance(watch.Watch).follow_clients()
            for peer in sorted(self.watched):
                await self.instance(watch.Watch).look_at(peer)

        self.silent = set(silent)
        self.resets.clear()
        asyncio.run(look())
        self._now += seconds
        return [b for b, inode in self.sockets.items() for each in self.resets if inode in each]

    def instance(self, factory: Any) -> Any:
        if factory not in self._instances:
            self._instances[factory] = factory(self)
        return self._instances[factory]

    def wake(self, controller: str) -> None:
        assert controller == watch.NAME

    def online(self) -> set[str]:
        return self.pool.online

    def watch(self, peer_ids: AbstractSet[str], purpose: str) -> None:
        self.watched = peer_ids

    def connected(self) -> frozenset[str]:
        return frozenset(self.watched - self.silent)

    def silent_s(self, peer: str) -> float:
        return SILENT_S if peer in self.silent else 0.0

    async def query_peers(
        self, _: object, query: str, arguments: Any, *, peers: Sequence[str], timeout_s: float
    ) -> Mapping[str, Answered]:
        if query != local_clients.QUERY.name:
            assert self.silent.isdisjoint(peers), "this query would wait for its deadline"
        if query == missed_writes.ACCUSE.name:
            self.marked += ((peer, arguments) for peer in peers)
        answers = {peer: self._answer(peer, query) for peer in peers if peer not in self.silent}
        return {peer: Answered(value=msgspec.to_builtins(each)) for peer, each in answers.items()}

    def _answer(self, peer: str, query: str) -> object:
        own = [SERVERS[peer]] if peer in SERVERS else []
        if query == local_clients.QUERY.name:
            return local_clients.Identified({brick: [self.sockets[brick]] for brick in own})
        if query == witness.QUERY.name:
            self.on_question()
            return rules.Testimony(peer not in self.heard_by, dict.fromkeys(own, 1))
        if query in (missed_writes.WRITTEN.name, missed_writes.ACCUSE.name):
            return missed_writes.Written(unrecorded=[IMAGE])
        report = BrickReport(online=True, mounts=1, marks=Marks(pending=self.accused))
        return dict.fromkeys(own, report)


@pytest.fixture
def peer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Hypervisor]:
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        sockets = {}
        for brick in SERVERS.values():
            connection = stack.enter_context(socket.create_connection(listener.getsockname()))
            sockets[brick] = os.fstat(connection.fileno()).st_ino
        made = Hypervisor(tmp_path, monkeypatch, sockets)
        assert made.run() == []
        yield made


def test_only_the_connection_to_the_silent_machine_is_reset_and_that_is_an_event(
    peer: Hypervisor,
) -> None:
    assert peer.run(THIRD) == ["b3"]
    assert peer.events == [{"server": "node3", "brick": "/b3", "pids": str(os.getpid())}]
    assert peer.run(THIRD) == []


def test_missed_writes_are_marked_only_after_a_reset_and_while_only_that_machine_is_silent(
    peer: Hypervisor,
) -> None:
    peer.heard_by = {peer_id(2)}
    peer.run(THIRD)
    peer.run(THIRD)
    assert peer.marked == []
    peer.heard_by = set()
    peer.run(THIRD)
    peer.marked.clear()
    peer.run(THIRD)
    assert peer.marked == [(peer_id(n), {"brick": "b3", "gfids": [IMAGE]}) for n in (1, 2)]
    peer.marked.clear()
    peer.run(THIRD, peer_id(2))
    peer.run()
    assert peer.marked == []


def test_a_clients_pending_attempt_to_connect_is_aborted_once_when_the_machine_returns(
    peer: Hypervisor,
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as deaf, socket.socket() as attempt:
        drop_incoming(deaf)
        attempt.setblocking(False)
        attempt.connect_ex(deaf.getsockname())
        assert peer.run(THIRD) == ["b3"]
        peer.run()
        assert peer.resets == [{os.fstat(attempt.fileno()).st_ino}]
        peer.run()
        assert peer.resets == []


def test_a_restarted_daemon_resets_the_same_brick_again_but_no_other(peer: Hypervisor) -> None:
    assert peer.run(THIRD) == ["b3"]
    peer.restart()
    peer.run()
    assert peer.run(peer_id(2)) == []
    peer.run()
    assert peer.run(THIRD) == ["b3"]


def test_a_peer_that_was_cut_off_waits_before_it_blames_the_last_to_return(
    peer: Hypervisor,
) -> None:
    assert peer.run(*SERVERS) == []
    assert peer.run(THIRD, seconds=SILENT_S - 1) == []
    assert peer.run(THIRD, seconds=1) == []
    assert peer.run(THIRD) == ["b3"]


def test_nothing_is_reset_while_a_witness_hears_the_machine(peer: Hypervisor) -> None:
    peer.heard_by = {peer_id(2)}
    assert peer.run(THIRD) == []


def test_nothing_is_reset_until_the_other_copies_are_healed(peer: Hypervisor) -> None:
    peer.accused = ["b2"]
    assert peer.run(THIRD) == []
    peer.accused = ["b3"]
    assert peer.run(THIRD) == ["b3"]


def test_a_machine_that_returns_during_the_inquiry_is_left_alone(peer: Hypervisor) -> None:
    peer.on_question = lambda: peer.silent.clear()
    assert peer.run(THIRD) == []


def test_strict_locks_that_are_set_during_the_inquiry_are_respected(peer: Hypervisor) -> None:
    peer.on_question = lambda: peer.set_options({OPTION: "on", "client.strict-locks": "on"})
    assert peer.run(THIRD) == []


def test_nothing_is_reset_that_cannot_be_remembered(peer: Hypervisor) -> None:
    file = peer.mounts.rundir / local_clients.FILE
    file.unlink()
    (file / "in the way").mkdir(parents=True)
    assert (peer.run(THIRD), peer.events) == ([], [])


def test_no_machine_is_watched_without_the_option(peer: Hypervisor) -> None:
    assert peer.watched == SERVERS.keys()
    peer.set_options({OPTION: "off"})
    assert asyncio.run(peer.instance(watch.Watch).follow_clients()) is None
    assert not peer.watched


def test_a_machine_that_accepts_or_refuses_a_connection_is_not_silent(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        assert not asyncio.run(witness.is_unanswered(*port.getsockname()))
        port.listen()
        assert not asyncio.run(witness.is_unanswered(*port.getsockname()))
        drop_incoming(port)
        monkeypatch.setattr(witness, "CONNECT_S", 0.05)
        assert asyncio.run(witness.is_unanswered(*port.getsockname()))
