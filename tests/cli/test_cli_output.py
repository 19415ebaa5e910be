"""How a peer's text reaches the terminal: escapes, wide characters, warnings and failed steps."""

from cli_kit import (
    peer_info,
    volume_info,
)


def test_text_from_a_peer_cannot_control_the_terminal(gd2, peer):
    peer.answers["GET /v1/peers"] = (200, [peer_info(name="\x1b[31mred\x07")])
    peer.answers["GET /v1/volumes"] = (
        200,
        [volume_info(state="\x1b[2J", options={"user.x": "\x1b]0;t\x07"})],
    )
    shown = gd2("peer", "list", peers=peer).out + gd2("volume", "info", peers=peer).out
    assert "\x1b" not in shown
    assert "\x07" not in shown


def test_wide_and_non_ascii_characters_stay_aligned(gd2, peer):
    peer.answers["GET /v1/peers"] = (200, [peer_info("a", "名前"), peer_info("b", "node")])
    lines = gd2("peer", "list", peers=peer).out.splitlines()
    assert lines[1].startswith("b     node  node")
    assert lines[2].startswith("a     名前  名前")


def test_warnings_of_the_server_reach_the_user(gd2, peer):
    peer.answers["POST /v1/volumes/v1/start"] = (200, volume_info())
    peer.headers["X-Gluster-Warning"] = "peer node3 is down and follows later"
    result = gd2("volume", "start", "v1", peers=peer)
    assert (result.code, result.err) == (
        0,
        "gd2: volume start: warning: peer node3 is down and follows later\n",
    )


def test_a_failed_step_names_its_peer_once_by_hostname(gd2, peer):
    fields = {"peer": "node2", "peer-id": "3f2a", "step": "brick.prepare", "error": "disk gone"}
    peer.answers["POST /v1/volumes/v1/start"] = (
        500,
        {"errors": [{"code": "failed", "message": "disk gone", "fields": fields}]},
    )
    err = gd2("volume", "start", "v1", peers=peer).err
    assert err.count("peer:") == 1
    assert "peer: node2 (3f2a)" in err
