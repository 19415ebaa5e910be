"""The request that each command makes, and its output."""

import json

import pytest
import yaml
from cli_kit import (
    PEER_2,
    PEER_3,
    brick_status,
    cluster_status,
    peer_info,
    volume_info,
)

OPTION_HELP = {
    "name": "a.b",
    "type": "bool",
    "values": [],
    "default-value": "on",
    "scope": "volume",
    "documented": True,
    "help": "What it does.",
}


@pytest.mark.parametrize(
    ("line", "request_line", "body", "reply", "shown"),
    [
        (
            "peer probe node2",
            "POST /v1/peers",
            {"addresses": ["node2"]},
            (201, peer_info(PEER_2, "node2")),
            f"success: node2 ({PEER_2})",
        ),
        (
            "share setup 192.0.2.50/24 peers a,b",
            "POST /v1/smb/setup",
            {"addresses": ["192.0.2.50/24"], "peers": ["a", "b"], "interface": "", "force": False},
            (204, None),
            "success",
        ),
        (
            "share set office users all read-only off",
            "POST /v1/smb/shares/office",
            {"users": [], "read-only": False},
            (200, {"name": "office"}),
            "success: office",
        ),
        (
            "peer add [fd00::1]:7",
            "POST /v1/peers",
            {"addresses": ["[fd00::1]:7"]},
            (201, peer_info()),
            "success",
        ),
        (
            "peer probe node2 node3:7",
            "POST /v1/cluster/peers",
            {"peers": [{"addresses": ["node2"]}, {"addresses": ["node3:7"]}]},
            (200, [peer_info(PEER_2, "node2"), peer_info(PEER_3, "node3")]),
            f"success: node3 ({PEER_3})",
        ),
        ("peer detach node2", "DELETE /v1/peers/node2", {"force": False}, (204, None), "success"),
        (
            "peer remove node2 force",
            "DELETE /v1/peers/node2",
            {"force": True},
            (204, None),
            "success",
        ),
        (
            "peer replace node2 node2:7 force",
            "POST /v1/peers/node2/replace",
            {"addresses": ["node2:7"], "force": True},
            (200, peer_info(PEER_2, "node2")),
            f"success: node2 ({PEER_2})",
        ),
        (
            "volume clone v1 v2",
            "POST /v1/volumes/v1/clone",
            {"name": "v2"},
            (201, {**volume_info(), "name": "v2"}),
            "v2: success",
        ),
        (
            "volume start v1 --force",
            "POST /v1/volumes/v1/start",
            {"force-start-bricks": True},
            (200, volume_info()),
            "v1: success",
        ),
        (
            "volume stop v1 force",
            "POST /v1/volumes/v1/stop",
            {"force": True},
            (200, volume_info()),
            "v1: success",
        ),
        ("volume delete v1", "DELETE /v1/volumes/v1", {"force": False}, (204, None), "v1: success"),
        (
            "volume set v1 a.b on c.d 1",
            "POST /v1/volumes/v1/options",
            {"options": {"a.b": "on", "c.d": "1"}},
            (200, volume_info()),
            "success",
        ),
        (
            "volume set v1 c.d -1",
            "POST /v1/volumes/v1/options",
            {"options": {"c.d": "-1"}},
            (200, volume_info()),
            "success",
        ),
        (
            "volume set all c.r 51",
            "POST /v1/cluster/options",
            {"options": {"c.r": "51"}},
            (200, []),
            "success",
        ),
        (
            "volume reset all",
            "DELETE /v1/cluster/options",
            {"all": True, "if-set": True},
            (200, []),
            "success",
        ),
        (
            "volume reset all c.r",
            "DELETE /v1/cluster/options",
            {"options": ["c.r"], "if-set": True},
            (200, []),
            "success",
        ),
        (
            "volume reset v1",
            "DELETE /v1/volumes/v1/options",
            {"all": True, "force": False, "if-set": True},
            (200, volume_info()),
            "success",
        ),
        (
            "volume reset v1 force",
            "DELETE /v1/volumes/v1/options",
            {"all": True, "force": True, "if-set": True},
            (200, volume_info()),
            "success",
        ),
        (
            "volume reset v1 a.b force",
            "DELETE /v1/volumes/v1/options",
            {"options": ["a.b"], "force": True, "if-set": True},
            (200, volume_info()),
            "success",
        ),
        (
            "peer edit n2 address n9:24008",
            "POST /v1/peers/n2",
            {"address": "n9:24008"},
            (200, peer_info()),
            "is at node1:24008",
        ),
        (
            "peer edit n2 --zone r1 --address n9 force",
            "POST /v1/peers/n2",
            {"address": "n9", "zone": "r1", "force": True},
            (200, peer_info()),
            "peer edit: success",
        ),
        (
            "volume create v1 replica 3 n1:/b n2:/b n3:/b force",
            "POST /v1/volumes",
            {
                "name": "v1",
                "bricks": ["n1:/b", "n2:/b", "n3:/b"],
                "replica": 3,
                "force": True,
                "flags": {"create-brick-dir": True},
            },
            (201, volume_info()),
            "v1: success",
        ),
    ],
)
def test_a_write_is_one_request_with_its_own_key(gd2, peer, line, request_line, body, reply, shown):
    peer.answers[request_line] = reply
    result = gd2(*line.split(), peers=peer)
    assert (result.code, result.err) == (0, "")
    assert shown in result.out
    (seen,) = peer.seen
    assert (f"{seen.method} {seen.target}", seen.body) == (request_line, body)
    assert len(seen.headers["Idempotency-Key"]) == 36
    peer.seen.clear()
    as_json = gd2("--json", *line.split(), peers=peer)
    assert as_json.out == (
        "" if reply[1] is None else json.dumps(reply[1], ensure_ascii=False) + "\n"
    ), "not the body as it came"
    assert peer.seen[0].headers["Idempotency-Key"] != seen.headers["Idempotency-Key"]


@pytest.mark.parametrize(
    ("line", "path", "body", "shown"),
    [
        ("peer list", "/v1/peers", [peer_info()], "node1:24008"),
        ("pool list", "/v1/peers", [peer_info()], "node1:24008"),
        ("peer status", "/v1/peers", [peer_info()], "Number of peers: 1"),
        ("volume list", "/v1/volumes", [volume_info()], "v1\n"),
        ("volume info", "/v1/volumes", [volume_info()], "Volume Name: v1"),
        ("volume info all", "/v1/volumes", [volume_info()], "Volume Name: v1"),
        ("volume info v1", "/v1/volumes/v1", volume_info(), "Volume Name: v1"),
        ("vol inf v1", "/v1/volumes/v1", volume_info(), "Volume Name: v1"),
        (
            "volume status v1",
            "/v1/volumes/v1/bricks",
            [brick_status("node1", "/b")],
            "Brick node1:/b",
        ),
        (
            "volume status v1 detail",
            "/v1/volumes/v1/bricks",
            [brick_status("node1", "/b")],
            "6.0 GiB  10.0 GiB",
        ),
        (
            "volume get v1 all",
            "/v1/volumes/v1/options",
            [{"name": "a.b", "value": "on", "modified": True}],
            "a.b     on",
        ),
        (
            "volume get v1 a.b",
            "/v1/volumes/v1/options/a.b",
            {"name": "a.b", "value": "on", "modified": False},
            "a.b     on (DEFAULT)",
        ),
        (
            "volume get all all",
            "/v1/cluster/options",
            [{"key": "c.r", "value": "51", "modified": True}],
            "c.r     51",
        ),
        ("cluster status", "/v1/cluster/status", cluster_status(), "Quorum:    yes"),
        (
            "volume set help",
            "/v1/options",
            [OPTION_HELP],
            "a.b     on       What it does.",
        ),
    ],
)
def test_a_read_is_one_get_and_json_prints_the_body_unchanged(gd2, peer, line, path, body, shown):
    peer.answers[f"GET {path}"] = (200, body)
    # only the table of `volume status` has them
    peer.answers["GET /v1/volumes/v1/services"] = (200, [])
    result = gd2(*line.split(), peers=peer)
    assert (result.code, result.err) == (0, "")
    assert shown in result.out
    assert "Idempotency-Key" not in peer.seen[0].headers
    peer.seen.clear()
    assert (
        gd2(*line.split(), "--json", peers=peer).out == json.dumps(body, ensure_ascii=False) + "\n"
    )
    assert [seen.target for seen in peer.seen] == [path]
    assert yaml.safe_load(gd2(*line.split(), "-o", "yaml", peers=peer).out) == body


def test_names_in_paths_are_encoded_and_the_token_covers_what_is_sent(gd2, peer):
    peer.answers["GET /v1/volumes/%C3%BCn%C3%AF%2F..%2Fx%3Fy"] = (200, volume_info(name="ünï"))
    assert "Volume Name: ünï" in gd2("volume", "info", "ünï/../x?y", peers=peer).out


def test_set_help_describes_one_option_by_its_full_or_short_name(gd2, peer):
    others = [OPTION_HELP | {"name": name} for name in ("a.size", "c.size")]
    peer.answers["GET /v1/options"] = (200, [OPTION_HELP, *others])
    for name in ("a.b", "b"):
        result = gd2("volume", "set", "help", name, peers=peer)
        assert result.code == 0
        assert "Default:     on\nDescription: What it does.\n" in result.out
    assert "a.size, c.size" in gd2("volume", "set", "help", "size", peers=peer).err
    typo = gd2("volume", "set", "help", "a.sise", peers=peer)
    assert typo.code == 4 and "did you mean 'a.size'?" in typo.err


def test_the_peers_of_a_pool_with_zones_are_listed_with_their_usage(gd2, peer):
    peer.answers["GET /v1/peers"] = (200, [peer_info(zone="rack-1")])
    assert "rack-1" in gd2("pool", "list", peers=peer).out
    assert "/v1/peers?usage=true" in [seen.target for seen in peer.seen]


def test_start_prints_the_mount_command_and_succeeds_without_it(gd2, peer):
    peer.answers["POST /v1/volumes/v1/start"] = (200, volume_info())
    result = gd2("volume", "start", "v1", peers=peer)
    assert (result.code, result.out, result.err) == (0, "volume start: v1: success\n", "")
    assert peer.seen[0].body == {"force-start-bricks": False}
    peer.answers["GET /v1/volumes/v1/mount-line"] = (200, {"command": "mount it so"})
    assert gd2("volume", "start", "v1", peers=peer).out.endswith("\nmount it: mount it so\n")
