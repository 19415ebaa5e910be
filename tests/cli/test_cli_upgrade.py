"""gd2 cluster upgrade, when a daemon of the first release answers."""


def test_a_daemon_that_knows_no_versions_does_not_give_empty_output(gd2, peer):
    peer.answers["GET /v1/cluster/status"] = (200, {"peers": [{"name": "node1"}]})
    result = gd2("cluster", "upgrade", peers=peer)
    assert result.code == 0 and "--endpoints" in result.out
