"""Real daemons on a real etcd: forming a pool, volumes, failures, and mixing the two stores."""

import contextlib
import signal
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import pytest
from kit.network import health_says, healthy
from kit.old_releases import install_current, is_converted, unpacked
from kit.peer import Peer
from kit.pool import MakePool, Pool
from releases import Release

from bench.rig.waiting import until
from tests.store.etcd_servers import EtcdServers, etcd_servers

pytestmark = pytest.mark.real


WithEtcd = Callable[[int, int], tuple[Pool, EtcdServers]]
"""(peers, members) -> a pool that is not started yet, and an etcd on machines of its own in the
same network. The last spare machine is free.
"""


@pytest.fixture
def with_etcd(make_pool: MakePool, tmp_path: Path) -> Iterator[WithEtcd]:
    with contextlib.ExitStack() as stack:

        def make(size: int, members: int) -> tuple[Pool, EtcdServers]:
            pool = make_pool(size, spare=members + 1)
            return pool, stack.enter_context(etcd_servers(tmp_path, places=pool.spare[:members]))

        yield make


@pytest.fixture
def on_etcd(with_etcd: WithEtcd) -> WithEtcd:
    """Start the daemons with their state in that etcd."""

    def make(size: int, members: int) -> tuple[Pool, EtcdServers]:
        pool, etcd = with_etcd(size, members)
        for peer in pool.peers:
            keep_in(etcd, peer)
        return pool.start(), etcd

    return make


def keep_in(etcd: EtcdServers, peer: Peer) -> None:
    peer.configure(store="etcd", etcdendpoints=",".join(etcd.endpoints))


def probe(pool: Pool, members: Sequence[Peer] = ()) -> None:
    members = members or pool.peers
    for peer in members[1:]:
        pool[0].must("POST", "/v1/peers", {"addresses": [peer.address]})
    for peer in members:
        until(
            lambda peer=peer: [p["online"] for p in peer.peers()] == [True] * len(members),
            f"{peer} sees {len(members)} peers online",
        )


def test_a_pool_in_etcd_forms_creates_volumes_and_survives_a_killed_leader(
    on_etcd: WithEtcd,
) -> None:
    pool, etcd = on_etcd(3, 1)
    probe(pool)
    advice = f"etcdctl --endpoints={etcd.endpoints[0]} snapshot save FILE"
    assert advice in pool[1].call("GET", "/v1/cluster/export").message
    etcd.alarm("ACTIVATE")
    health_says(pool[1], "ETCD_FULL")
    etcd.alarm("DEACTIVATE")
    healthy(pool[1])
    pool.made("v1")
    before = pool.online("v1")
    mount = pool.mount("v1")
    (mount.path / "file").write_text("kept")

    leader = pool.leader()
    term = leader.status["term"]
    leader.kill()
    rest = [peer for peer in pool.peers if peer is not leader]
    names = {peer.id for peer in rest}
    until(
        lambda: all((s := peer.status)["leader"] in names and s["term"] > term for peer in rest),
        "one of the others leads, in a later term",
    )
    by = pool.peers.index(rest[0])
    until(
        lambda: [p["online"] for p in rest[0].peers() if p["id"] not in names] == [False],
        "the killed peer is seen as offline",
    )
    pool.made("v2", peers=[pool.peers.index(peer) for peer in rest], by=by)
    assert (mount.path / "file").read_text() == "kept"

    leader.start().ready()
    assert set(pool.settled()) == {"v1", "v2"}
    assert pool.online("v1") == before, "its brick ran on and was adopted"
    pool.remove("v2", by)
    pool.remove("v1")
    the_leader_is_detached_and_is_a_pool_of_its_own_again(pool)


def the_leader_is_detached_and_is_a_pool_of_its_own_again(pool: Pool) -> None:
    leader = pool.leader()
    stays = [peer for peer in pool.peers if peer is not leader]
    stays[0].gd2_done("peer", "detach", leader.address)
    for peer in stays:
        until(lambda peer=peer: len(peer.peers()) == 2, f"{peer} sees two")
    until(
        lambda: len(leader.peers()) == 1 and leader.status["leader"] == leader.id,
        "the detached peer leads its own pool",
    )
    pool.leader(stays)
    stays[0].must("POST", "/v1/peers", {"addresses": [leader.address]})
    until(lambda: len(leader.peers()) == 3, "the peer has joined again")


def test_without_etcd_changes_are_refused_reads_continue_and_recovery_is_automatic(
    on_etcd: WithEtcd,
) -> None:
    pool, etcd = on_etcd(2, 3)
    probe(pool)
    status = pool[1].status
    assert (status["store"], status["etcd-members"], status["voters"]) == (
        "etcd",
        ["etcd:e0", "etcd:e1", "etcd:e2"],
        [],
    )
    assert "etcd, members e0, e1, e2" in pool[1].gd2_done("cluster", "status").out
    pool.made("v", started=False)
    for number in (0, 1):
        etcd.kill(number)
    for peer in pool.peers:
        until(lambda peer=peer: not peer.status["quorum"], f"{peer} sees no quorum")
        assert list(peer.volumes()) == ["v"]
        refused = peer.call("POST", "/v1/volumes/v/start")
        assert (refused.status, refused.code) == (503, "no-quorum")
    etcd.start(0)
    until(
        lambda: pool[0].call("POST", "/v1/volumes/v/start").status == 200,
        "the volume can be started",
        every=0.3,
    )
    all_daemons_and_etcd_are_killed_and_come_back_with_everything(pool, etcd)


def all_daemons_and_etcd_are_killed_and_come_back_with_everything(
    pool: Pool, etcd: EtcdServers
) -> None:
    pids = pool.online("v")
    for peer in pool.peers:
        peer.kill()
    for number in range(3):
        etcd.kill(number)
    for peer in pool.peers:
        peer.start()
    for number in range(3):
        etcd.start(number)
    for peer in pool.peers:
        peer.ready()
    assert set(pool.settled()) == {"v"} and pool.online("v") == pids


def test_a_daemon_that_starts_while_etcd_is_down_serves_its_cached_state_and_catches_up(
    on_etcd: WithEtcd,
) -> None:
    pool, etcd = on_etcd(2, 1)
    probe(pool)
    pool.made("v")
    pids = pool.online("v")
    pool[1].kill(signal.SIGTERM)
    pool[0].must("POST", "/v1/volumes/v/options", {"options": {"network.ping-timeout": "17"}})
    revision = pool[0].status["revision"]
    etcd.kill(0)
    pool[1].start().ready()
    status = pool[1].status
    assert (
        not status["quorum"] and status["revision"] < revision and list(pool[1].volumes()) == ["v"]
    )
    assert pool[1].call("POST", "/v1/volumes/v/stop").status == 503
    mount = pool.mount("v", peer=1)
    (mount.path / "file").write_text("written while etcd was down")
    etcd.start(0)
    until(
        lambda: pool[1].status["quorum"] and pool[1].status["revision"] >= revision,
        "the daemon has caught up",
    )
    assert pool.online("v", by=1) == pids


def test_a_daemon_with_another_store_or_another_etcd_does_not_join(
    with_etcd: WithEtcd, tmp_path: Path
) -> None:
    pool, etcd = with_etcd(3, 1)
    with etcd_servers(tmp_path / "other", places=pool.spare[-1:]) as other:
        keep_in(etcd, pool[0])
        keep_in(other, pool[2])
        pool.start()
        refused = pool[0].call("POST", "/v1/peers", {"addresses": [pool[1].address]})
        assert refused.status == 409 and "keeps its state in raft" in refused.message
        refused = pool[1].call("POST", "/v1/peers", {"addresses": [pool[0].address]})
        assert refused.status == 409 and "keeps its state in etcd" in refused.message
        refused = pool[0].call("POST", "/v1/peers", {"addresses": [pool[2].address]})
        assert refused.status >= 400 and "does not hold that pool" in refused.message
        for peer in pool.peers:
            assert len(peer.peers()) == 1
        pool.made("alone", peers=[2], by=2)
        pool[2].kill(signal.SIGTERM)


def test_a_pool_is_not_moved_from_one_store_to_the_other(with_etcd: WithEtcd) -> None:
    pool, etcd = with_etcd(2, 1)
    keep_in(etcd, pool[1])
    pool.start()
    keep_in(etcd, pool[0])
    pool[1].configure()
    for peer in pool.peers:
        peer.kill()
        peer.start()
        assert peer.ended() != 0
        assert "cannot be moved" in peer.log_tail()


def test_a_daemon_with_an_unreachable_etcd_reports_it_and_does_not_start(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    pool[0].configure(
        store="etcd", etcdendpoints=[f"http://{pool[0].address}:1", "http://nowhere.invalid:2379"]
    )
    for _ in range(2):
        pool[0].start()
        assert pool[0].ended() == 1
        output = pool[0].log_tail()
        assert (
            f"{pool[0].address}:1" in output
            and "Check that etcd is running" in output
            and "Traceback" not in output
            and "cannot be moved" not in output
        )


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"store": "consul"}, "must be one of raft, etcd"),
        ({"store": "etcd"}, "needs etcdendpoints"),
        ({"store": "etcd", "etcdendpoints": "ftp://a"}, "http://HOST:PORT"),
        (
            {"store": "etcd", "etcdendpoints": "http://a", "etcdprefix": "no-slash"},
            "must begin with /",
        ),
        ({"store": "etcd", "etcdendpoints": "https://a", "etcdcertfile": "/x"}, "belong together"),
        ({"store": "etcd", "etcdendpoints": "https://a", "etcdcafile": "/not/there"}, "/not/there"),
    ],
)
def test_an_invalid_etcd_setting_gives_one_line_with_the_valid_choices(
    make_pool: MakePool, settings: dict[str, str], words: str
) -> None:
    pool = make_pool(1)
    pool[0].configure(**settings)
    pool[0].start()
    assert pool[0].ended() in (1, 2)
    assert words in pool[0].log_tail() and "Traceback" not in pool[0].log_tail()


def test_the_state_of_an_old_release_is_converted_in_etcd(
    with_etcd: WithEtcd, tmp_path_factory: pytest.TempPathFactory
) -> None:
    pool, etcd = with_etcd(2, 1)
    for peer in pool.peers:
        keep_in(etcd, peer)
        peer.program = [*unpacked(tmp_path_factory, Release("1.3.0")), *peer.program]
    probe(pool.start())
    pool.made("v")
    pids = pool.online("v")
    for peer in pool.peers:
        install_current(peer)
    pool.start()
    pool[1].gd2_done("volume", "set", "v", "performance.cache-size", "64MB")
    assert is_converted(pool[1]) and pool.online("v") == pids
