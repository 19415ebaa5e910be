"""The leader's notices about other peers: what answers at a missing peer's address, and lost logs."""

import asyncio
from types import SimpleNamespace

import pytest

from gd2raft.core import model
from gd2raft.peers.membership import health_notices
from gd2raft.peers.membership.health_notices import HealthNotices
from gd2raft.rpc import methods
from gd2raft.rpc.errors import DialFailed, HelloRefused
from gd2raft.rpc.hello import H_OTHER_POOL, H_WRONG_KEY

pytestmark = pytest.mark.fast


class Scene:
    """`answers` maps each host to the daemon there, or to the reason why it could not be queried."""

    def __init__(self) -> None:
        self.missing: dict[str, str] = {}
        self.answers: dict[str, methods.AskReply | Exception] = {}
        self.asked: list[str] = []
        self.instances = {"b": "first"}
        self.names = {"b": "node2", "c": "node3"}
        view = SimpleNamespace(peer=self.record_of)
        self.health_notices = HealthNotices(
            SimpleNamespace(missing=lambda: self.missing, view=lambda: view),
            self.ask,
            lambda pool: pool in ("ours", "before a recovery"),
            lambda peer: self.instances.get(peer, ""),
            lambda peer: asyncio.sleep(0),
        )

    def record_of(self, peer: str) -> model.Peer | None:
        if (name := self.names.get(peer)) is None:
            return None
        return model.Peer(
            id=peer, name=name, hostname=name, addresses=(), client_addresses=(), tls_key="known"
        )

    async def ask(self, host: str, port: int, timeout_s: float) -> tuple[methods.AskReply, str]:
        self.asked.append(f"{host}:{port}")
        answer = self.answers.get(host, DialFailed("nobody"))
        if isinstance(answer, Exception):
            raise answer
        return answer, "known"

    def look(self) -> list[tuple[str, str]]:
        asyncio.run(self.health_notices.look())
        return [(n.peer_id, n.what) for n in self.health_notices.notices()]


def reply(pool: str, refusal: str = "") -> methods.AskReply:
    return methods.AskReply("x", pool, 24007, "", 1, 1, [], refusal)


@pytest.fixture
def scene() -> Scene:
    return Scene()


def test_a_fresh_daemon_at_a_missing_peers_address_is_reported_with_a_command_until_it_is_back(
    scene: Scene,
) -> None:
    scene.missing = {"b": "host2:24008"}
    scene.answers["host2"] = reply("another")
    ((peer, what),) = scene.look()
    assert peer == "b" and "a fresh daemon of another pool (peer x, pool another)" in what
    assert what.endswith("gd2 peer replace node2 host2:24008")
    scene.missing = {}
    assert scene.health_notices.notices() == [], "the advice ends before the next check"
    assert scene.look() == []


@pytest.mark.parametrize(
    "answer",
    [
        reply("ours"),
        reply("before a recovery"),
        DialFailed("nobody"),
        HelloRefused(H_OTHER_POOL, "?"),
        TimeoutError(),
    ],
)
def test_no_notice_for_the_peer_itself_the_old_pool_or_a_silent_address(
    scene: Scene, answer: methods.AskReply | Exception
) -> None:
    scene.missing = {"b": "host2:24008"}
    scene.answers["host2"] = reply("another")
    assert scene.look()
    scene.answers["host2"] = answer
    assert scene.look() == []


def test_a_daemon_that_cannot_join_and_one_with_another_secret_are_reported_as_such(
    scene: Scene,
) -> None:
    scene.missing = {"b": "host2:24008", "c": "host3:24008"}
    scene.answers = {
        "host2": reply("another", "it has 2 volumes (v1, v2)"),
        "host3": HelloRefused(H_WRONG_KEY, "the keys differ"),
    }
    (_, first), (_, second) = scene.look()
    assert "which cannot join: it has 2 volumes" in first and "wiped" not in first
    assert "with a different join secret" in second and second.endswith("gd2 peer join -")


def test_many_missing_peers_are_queried_in_batches_until_all_are_covered(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(health_notices, "ASKED_MAX", 2)
    scene.missing = {f"p{n}": f"host{n}:24008" for n in range(5)}
    scene.names = {peer: peer for peer in scene.missing}
    for _ in range(5):
        scene.look()
    assert sorted(scene.asked) == sorted(2 * list(scene.missing.values()))


def test_a_lost_log_is_reported_until_the_process_exits_the_peer_leaves_or_the_leader_changes(
    scene: Scene,
) -> None:
    def codes() -> list[str]:
        return [notice.code for notice in scene.health_notices.notices()]

    scene.health_notices.lost_log("b", 12, 7)
    assert "entries 8 to 12" in scene.health_notices.notices()[0].what and codes() == ["LOG_LOST"]
    scene.instances["b"] = "second"
    assert codes() == []
    scene.health_notices.lost_log("b", 12, 7)
    scene.health_notices.forget()
    assert codes() == []
    scene.health_notices.lost_log("b", 12, 7)
    del scene.names["b"]
    assert codes() == []
