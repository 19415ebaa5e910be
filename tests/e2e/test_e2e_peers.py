"""The rules for joining and leaving a pool, and the reasons that their refusals give."""

import pytest
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def probe(by: Peer, *addresses: str) -> tuple[int, str]:
    answer = by.call("POST", "/v1/peers", {"addresses": list(addresses)})
    return answer.status, answer.message


def alone(peer: Peer) -> bool:
    return [p["id"] for p in peer.peers()] == [peer.id]


# probe


def test_an_unsuitable_peer_is_refused_with_the_reason(pool: Pool) -> None:
    first, second = pool[0], pool[1]
    status, message = probe(first, first.address)
    assert status == 400
    assert "itself" in message

    status, message = probe(first, second.address)
    assert status == 409
    assert "already in the pool" in message

    assert probe(first, "no spaces here")[0] == 400
    assert probe(first, "")[0] == 400
    for port in ("0", "65536", "24007x", "-1"):
        status, message = probe(first, f"{second.address}:{port}")
        assert status == 400, message
        assert "port" in message

    free = f"{second.address.rpartition('.')[0]}.99"
    for bad in (
        {"metadata": {"_x": "1"}},
        {"metadata": {"x": "v" * 5000}},
        {"addresses": []},
        {"addresses": [free, "no spaces here"]},
    ):
        answer = first.call("POST", "/v1/peers", {"addresses": [free]} | bad)
        assert answer.status == 400, (
            "a bad body is refused before anybody is asked: " + answer.message
        )
    answer = first.call(
        "POST", f"/v1/peers/{second.id}", {"address": free, "metadata": {"_x": "1"}}
    )
    assert answer.status == 400 and "reserved" in answer.message
    status, message = probe(first, free)
    assert status == 500
    assert f"could not connect to host {free}" in message
    assert "running" in message
    status, message = probe(first, second.id)  # an id is no address
    assert status == 500
    assert "could not connect to host" in message
    # REST answers there, not the peer RPC
    status, message = probe(first, f"{second.address}:24007")
    assert status == 500
    assert (
        f"could not connect to host {second.address}:24007: port 24007 is served by the REST API of gd2raft"
        in message
    )

    assert len(pool.settled()) == 0
    assert len(first.peers()) == 3


def test_many_peers_join_at_once_and_one_failure_keeps_all_of_them_out(make_pool: MakePool) -> None:
    pool = make_pool(5).start()
    first, precious = pool[0], pool[4]
    pool.made("precious", peers=[4], by=4, started=False)
    free = f"{first.address.rpartition('.')[0]}.99"
    newcomers = [peer.address for peer in pool.peers[1:4]]
    ran = first.gd2("peer", "probe", *newcomers, precious.address)
    assert (
        ran.code == 5
        and "1 of 4 peers cannot join, so none were added" in ran.err
        and "it has volumes" in ran.err
        and "precious" not in ran.err
    )
    answer = first.call("POST", "/v1/peers", {"addresses": [precious.address]})
    assert answer.body["errors"][0]["fields"]["kind"] == "has-volumes"
    ran = first.gd2("peer", "probe", *newcomers, free, f"{first.address}:24007")
    assert (
        ran.code == 1
        and "2 of 5 peers cannot join, so none were added" in ran.err
        and free in ran.err
        and "is served by the REST API" in ran.err
    )
    assert first.gd2("peer", "probe", newcomers[0], "no spaces").code == 1
    assert all(alone(peer) for peer in pool.peers)
    answer = first.call(
        "POST", "/v1/cluster/peers", {"peers": [{"addresses": [a]} for a in newcomers], "found": []}
    )
    assert answer.status == 400 and "found" in answer.message

    ran = first.gd2_done("peer", "probe", *newcomers[:2], newcomers[1])
    assert ran.out.count("is in the pool") == 2
    # Existing members are skipped.
    ran = first.gd2_done("peer", "probe", first.address, *newcomers)
    assert ran.out.count("is in the pool") == 4
    pool.whole(pool.peers[:4])
    assert alone(precious) and list(precious.volumes()) == ["precious"]


def test_a_newcomer_that_refuses_its_invitation_keeps_all_out_and_they_can_join_later(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3)
    pool[2].altered(
        "from gd2raft.peers.joining import probed\nfrom gd2raft.rpc.errors import RpcRefusal\n"
        "async def refuse(*_): raise RpcRefusal('refuses', 'not today')\nprobed.Probed.on_invite = refuse",
        after_imports=True,
    )
    pool.start()
    newcomers = [peer.address for peer in pool.peers[1:]]
    ran = pool[0].gd2("peer", "probe", *newcomers)
    assert ran.code == 1 and "refused to join: not today" in ran.err
    until(lambda: all(alone(peer) for peer in pool.peers), "every peer is a pool of one again")
    pool[2].altered("")
    pool[2].restart().ready()
    pool[0].gd2_done("peer", "probe", *newcomers)
    pool.whole()


def test_peers_with_volumes_or_of_another_pool_are_refused_and_keep_their_state(
    make_pool: MakePool,
) -> None:
    pool = make_pool(6).start().form(3)
    precious, *other = pool.peers[3:]
    pool.made("precious", peers=[3], by=3, started=False)
    status, message = probe(pool[0], precious.address)
    assert status == 409
    assert "it has volumes" in message and "precious" not in message
    assert alone(precious)

    other[0].must("POST", "/v1/peers", {"addresses": [other[1].address]})
    for member in other:
        status, message = probe(pool[0], member.address)
        assert status == 409
        assert "another pool" in message
        assert len(member.peers()) == 2

    # Nor does a peer of a pool steal others by probing members of a bigger one.
    status, message = probe(other[0], pool[2].address)
    assert status == 409
    assert "another pool" in message
    assert len(pool[2].peers()) == 3
    assert list(precious.volumes()) == ["precious"]


@pytest.mark.parametrize(
    ("lowest", "highest"), [(30_600, 90_000), (120_000, 130_000)], ids=["older", "newer"]
)
def test_a_daemon_of_an_incompatible_release_is_refused_and_continues_alone(
    make_pool: MakePool, lowest: int, highest: int
) -> None:
    pool = make_pool(2)
    pool[1].altered(
        "from gd2raft.core import model; from gd2raft.core.volumes import gluster_versions as v; "
        f"model.OP_VERSION_MIN, v.NEWEST = {lowest}, {highest}",
        after_imports=True,
    )
    pool.start()
    for by, other in ((0, 1), (1, 0)):
        status, message = probe(pool[by], pool[other].address)
        assert status == 400, message
        assert "supports op-versions" in message
        assert alone(pool[0])
        assert alone(pool[1])
    pool[1].restart().ready()
    assert alone(pool[1])


def test_a_daemon_with_a_join_secret_joins_only_a_pool_that_knows_it(make_pool: MakePool) -> None:
    pool = make_pool(3)
    secret = pool[0].directory / "join-secret"
    secret.write_text("correct horse battery staple\n")
    wrong = pool[0].directory / "wrong-secret"
    wrong.write_text("something else\n")
    pool[0].configure(joinsecretfile=str(wrong))
    pool[1].configure(joinsecretfile=str(secret))
    pool.start()
    for outsider in (pool[0], pool[2]):  # knows a wrong secret, knows none
        status, message = probe(outsider, pool[1].address)
        assert status == 409
        assert "secret" in message
        assert alone(pool[1])
        assert alone(outsider)
    wrong.write_text(secret.read_text())
    assert probe(pool[0], pool[1].address)[0] == 201
    until(lambda: len(pool[1].peers()) == 2, "the peer has joined")


# detach


def test_a_peer_that_must_stay_is_not_detached(pool: Pool) -> None:
    answer = pool[0].call("DELETE", f"/v1/peers/{pool[0].id}")
    assert answer.status == 400
    assert "itself" in answer.message

    answer = pool[0].call("DELETE", "/v1/peers/no-such-peer")
    assert answer.status == 404

    pool.made("held", peers=[1, 2], started=False)
    for force in (False, True):
        answer = pool[0].call("DELETE", f"/v1/peers/{pool[1].id}", {"force": force})
        assert answer.status == 403
        assert "held" in answer.message
    pool.remove("held")
    pool.whole()


def test_a_detached_peer_can_create_its_own_volume_or_join_again(pool: Pool) -> None:
    stays, leaves = pool[0], pool[2]
    pool_secret = (stays.state / "auth").read_text()
    stays.must("DELETE", f"/v1/peers/{leaves.id}")
    until(lambda: alone(leaves), "the detached peer is a pool of one")
    assert (leaves.state / "auth").read_text() != pool_secret, "it still knows the pool's secret"
    pool.whole(pool.peers[:2])

    pool.made("own", peers=[2], by=2)
    assert "own" not in stays.volumes()
    assert probe(stays, leaves.address)[0] == 409
    pool.remove("own", by=2)

    assert probe(stays, leaves.address)[0] == 201
    stays.must("DELETE", f"/v1/peers/{leaves.address}", {"keep-secret": True})
    assert probe(stays, leaves.address)[0] == 201, "at once, while it still makes its new key"
    pool.whole()
    pool.settled()
    secrets = [peer.state / "auth" for peer in (leaves, stays)]
    until(lambda: len({path.read_text() for path in secrets}) == 1, "both have the pool's secret")


def test_a_peer_that_is_down_is_detached_with_force_and_learns_of_it_when_it_returns(
    pool: Pool,
) -> None:
    stays, gone = pool[0], pool[2]
    gone_id = gone.id
    gone.kill()
    answer = stays.call("DELETE", f"/v1/peers/{gone_id}")
    assert answer.status == 400
    assert "down" in answer.message
    assert "force" in answer.message

    stays.gd2_done("peer", "detach", gone.address, "force")
    pool.whole(pool.peers[:2])
    gone.start().ready()
    until(lambda: alone(gone), "the peer knows that it is a pool of one")
    assert gone.id != gone_id, "it must never vote under its old name again"
    assert len(stays.peers()) == 2
    assert probe(stays, gone.address)[0] == 201
    pool.whole()


def test_the_surviving_voter_of_two_peers_can_remove_the_dead_peer(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2).start().form()
    voter = pool.leader()
    other = next(p for p in pool.peers if p is not voter)
    other_id = other.id
    other.kill()
    until(
        lambda: {p["id"]: p["online"] for p in voter.peers()}[other_id] is False,
        "the peer is seen as offline",
    )
    voter.must("DELETE", f"/v1/peers/{other_id}", {"force": True})
    assert alone(voter)
    by = pool.peers.index(voter)
    pool.made("serves", peers=[by], by=by)
    pool.remove("serves", by=by)


def test_a_peer_that_was_just_probed_can_be_used_at_once_and_every_peer_answers_any_request(
    make_pool: MakePool,
) -> None:
    pool = make_pool(4).start()
    for number, peer in enumerate(pool.peers[1:], 1):
        pool[0].must("POST", "/v1/peers", {"addresses": [peer.address]})
        asked = pool.peers[number - 1]
        asked.must(
            "POST",
            "/v1/volumes",
            {"name": f"v{number}", "bricks": [peer.brick(f"b{number}")], "force": True},
        )
    pool.whole()
    by = next(n for n, p in enumerate(pool.peers) if p.id in p.status["learners"])
    pool.made("asked-a-learner", peers=[by, (by + 1) % 4], by=by)
    assert "asked-a-learner" in pool.settled()
    pool.remove("asked-a-learner", by=(by + 3) % 4)
    assert set(pool.settled()) == {"v1", "v2", "v3"}
