"""gd2 cluster status and cluster upgrade: the pool on one screen."""

from cli_kit import (
    PEER_1,
    PEER_2,
    cluster_status,
    peer_info,
)


def test_cluster_status_is_one_screen_with_names_roles_and_lag(gd2, peer):
    more = [peer_info(f"id-{i}", f"learner{i}") for i in range(1000)]
    peer.answers["GET /v1/cluster/status"] = (
        200,
        cluster_status(learners=[PEER_2, *(p["id"] for p in more)]),
    )
    peer.answers["GET /v1/peers"] = (
        200,
        [peer_info(), peer_info(PEER_2, "node2", online=False), *more],
    )
    out = gd2("cluster", "status", peers=peer).out
    assert f"Leader:    node1 ({PEER_1})" in out
    assert "index 12, applied 10, lag 2" in out
    assert "Revision:  9" in out
    assert [PEER_1, "node1", "leader", "Online"] in [line.split() for line in out.splitlines()]
    assert len(out.splitlines()) < 35
    assert "more: gd2 peer list" in out and "learner999" not in out
    assert "learner999" in gd2("peer", "list", peers=peer).out


def test_cluster_status_names_the_queried_peer_and_its_upstream(gd2, peer):
    peer.answers["GET /v1/cluster/status"] = (
        200,
        cluster_status(
            **{"peer-id": PEER_2, "role": "learner", "upstream": PEER_1, "cluster-id": "c-1"}
        ),
    )
    peer.answers["GET /v1/peers"] = (200, [peer_info(), peer_info(PEER_2, "node2")])
    lines = gd2("cluster", "status", peers=peer).out.splitlines()
    assert "Asked:     node2 (learner, follows node1)" in lines
    assert "Cluster-id: c-1" in lines


def test_an_upgrade_is_shown_and_held(gd2, peer):
    peers = [
        {"id": PEER_1, "name": "node1", "version": "0.2.0"},
        {"id": PEER_2, "name": "node2", "version": "0.1.0"},
    ]
    upgrade = {
        "feature-level": 1,
        "newest": 2,
        "mode": "auto",
        "waiting-for": ["peer node2 runs 0.1.0"],
    }
    peer.answers["GET /v1/cluster/status"] = (200, cluster_status(peers=peers, upgrade=upgrade))
    peer.answers["POST /v1/cluster/upgrade"] = (200, upgrade)
    shown = [
        "Versions:  0.1.0 (node2), 0.2.0 (node1)",
        "Upgrade:   not finished, feature level 1 of 2: peer node2 runs 0.1.0",
    ]
    assert gd2("cluster", "upgrade", "hold", peers=peer).out.splitlines() == shown
    assert set(shown) <= set(gd2("cluster", "status", peers=peer).out.splitlines())
    assert gd2("cluster", "upgrade", "stop", peers=peer).code == 2


def test_cluster_status_without_quorum_or_peers_still_answers(gd2, peer):
    peer.answers["GET /v1/cluster/status"] = (200, cluster_status(quorum=False, leader=""))
    result = gd2("cluster", "status", peers=peer)
    assert result.code == 0
    assert "Quorum:    NO" in result.out
    assert "Leader:    none known" in result.out
    peer.answers["GET /v1/cluster/status"] = (200, cluster_status(quorum=True, leader=""))
    assert "Quorum:    yes, but there is no leader" in gd2("cluster", "status", peers=peer).out
