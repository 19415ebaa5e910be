"""Real glusterd peers migrate to gd2raft and back, while clients continuously write and verify."""

import json
import sys
import time
from pathlib import Path

import pytest
from kit.users import users_of
from searches import draws
from takeover_kit import ForkedCluster, pytestmark

from bench.rig.machine_kinds import Namespaced
from bench.rig.namespaces import Host
from bench.takeover import run
from bench.takeover.kills import at_point
from gd2raft.core.security import pasted
from gd2raft.peers import identity
from gd2raft.peers.joining import takeover_arrival

__all__ = ["pytestmark"]  # pytest finds these by name.


QUORUM = "cluster.server-quorum-type"


def end_glusterd(peer: Host) -> None:
    """Stop glusterd, as if `undo` had been killed before it started glusterd."""
    end = "from gd2raft.takeover import services; services.end_glusterd()"
    peer.run([sys.executable, "-c", end])


def test_three_peers_migrate_and_return_while_clients_write(tmp_path: Path) -> None:
    with ForkedCluster(3, tmp_path) as cluster:
        cluster.volume("rep", ["replica", "3"], 3)
        cluster.volume("idle", [], 1, start=False)
        cluster.gluster("volume", "set", "rep", QUORUM, "server")
        run.elsewhere(cluster)
        assert list(run.journey(cluster, ["rep", "far"])) == []


@pytest.mark.long
def test_users_do_not_notice_a_takeover(tmp_path: Path) -> None:
    with ForkedCluster(3, tmp_path) as cluster:
        cluster.volume("v", ["replica", "3"], 3)
        cluster.until_adopted(cluster.peers[0], "v")
        servers = [peer.name for peer in cluster.peers]
        with users_of(Namespaced(cluster.outside), servers) as users:
            code: list[str] = []
            for peer in cluster.peers:
                with users.replacing(peer.name):
                    code = [cluster.take_over(peer, *code)]
                    cluster.until_adopted(peer, "v")
            cluster.takeover(cluster.peers[0], "finish")
            users.await_progress()


def test_during_a_takeover_only_a_peer_with_the_token_and_the_same_volumes_joins(
    tmp_path: Path,
) -> None:
    with ForkedCluster(2, tmp_path) as cluster:
        first, second = cluster.peers
        cluster.volume("spread", [], 2)
        cluster.gluster("volume", "set", "spread", "user.owner", "ann")
        (first.directory / "lib/events").mkdir(exist_ok=True)
        (first.directory / "lib/events/webhooks.json").write_text('{"http://127.0.0.1:9/": "t"}')
        code, state = cluster.take_over(first), first.directory / "state"
        cluster.until_adopted(first, "spread")
        assert "http://127.0.0.1:9/" in cluster.gd2(first, "webhook", "list")
        pool = identity.load(state)
        assert pool is not None
        for secret in (pool.pool_key, identity.load_secret(state, first_start=False)):
            assert secret.encode() not in pasted.decoded(code)
            assert secret not in pasted.decoded(code).hex()
        result = cluster.gd2(first, "volume", "set", "spread", "user.a", "b", check=False)
        assert "glusterd runs on 1 peer: peer2" in result
        health = " ".join(cluster.gd2(first, "health", check=False).split())
        assert "gd2 takeover run" in health and "glusterd (peer2)" in health
        client = cluster.mount("spread")

        assert "has already started" in cluster.takeover(second, "run", check=False)
        cluster.gluster("volume", "set", "spread", "user.owner", "bob", at=1)
        assert "user.owner bob (only here)" in cluster.takeover(second, "run", code, check=False)
        cluster.gluster("volume", "set", "spread", "user.owner", "ann", at=1)
        assert "run TOKEN" in cluster.takeover(second, "check")
        info = second.directory / "lib/vols/spread/info"
        sound = info.read_text()
        info.write_text(sound.replace("password=", "password=0"))
        assert "differ from those" in cluster.takeover(second, "run", code, check=False)
        info.write_text(sound)
        cluster.outside.run(["glusterd"])
        cluster.until_answers(cluster.outside)
        assert "not a peer of the cluster" in cluster.takeover(
            cluster.outside, "run", code, check=False
        )
        file = state / takeover_arrival.INVITATION
        file.write_text(json.dumps({**json.loads(file.read_text()), "until": time.time() - 1}))
        assert "token has expired" in cluster.takeover(second, "run", code, check=False)
        assert not any((second.directory / "state").iterdir())

        code = cluster.take_over(first)
        cluster.take_over(second, code)
        cluster.until_adopted(second, "spread")
        cluster.take_over(second)
        cluster.go_back(second)
        end_glusterd(second)
        cluster.take_over(second, code)
        cluster.until_adopted(second, "spread")
        cluster.take_over(second)  # returns when the pool has recorded it
        cluster.takeover(first, "finish")
        assert (
            "glusterd/vols/spread/info"
            in first.run(["tar", "tf", state / "glusterd.tar.gz"]).stdout
        )
        assert "the takeover has been made final" in cluster.takeover(second, "undo", check=False)
        assert client.goes_on() and client.end() == []


def test_a_killed_takeover_can_be_resumed_or_undone(tmp_path: Path) -> None:
    """`./dev bench takeover --peers 1 --kills` tests every kill point."""
    with ForkedCluster(1, tmp_path) as cluster:
        cluster.volume("spread", [], 1)
        client, before = cluster.mount("spread"), cluster.processes()
        assert at_point(cluster, cluster.peers[0], draws().randint(1, 10), "spread")
        end_glusterd(cluster.peers[0])
        cluster.take_over(cluster.peers[0])
        assert cluster.processes() == before
        assert client.end() == []
