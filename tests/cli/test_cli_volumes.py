"""What gd2 shows of volumes: info, status and options."""

import json

import pytest
from cli_kit import (
    PEER_2,
    brick_info,
    brick_status,
    subvol,
    volume_info,
)


def test_volume_info_reads_as_gluster_prints_it(gd2, peer):
    bricks = [
        brick_info("n1", "/b"),
        brick_info("n2", "/b"),
        brick_info("fd00::3", "/b", "Arbiter"),
    ]
    peer.answers["GET /v1/volumes/v1"] = (
        200,
        volume_info("Dist-Replicate", [subvol("Replicate", bricks), subvol("Replicate", bricks)]),
    )
    assert gd2("volume", "info", "v1", peers=peer).out.splitlines() == [
        "Volume Name: v1",
        "Type: Distributed-Replicate",
        "Volume ID: 5f9c5a0e-0d8a-4c4c-9a35-5e4cb1d3b8a1",
        "Status: Started",
        "Snapshot Count: 0",
        "Number of Bricks: 2 x (2 + 1) = 6",
        "Transport-type: tcp",
        "Bricks:",
        "Brick1: n1:/b",
        "Brick2: n2:/b",
        "Brick3: [fd00::3]:/b (arbiter)",
        "Brick4: n1:/b",
        "Brick5: n2:/b",
        "Brick6: [fd00::3]:/b (arbiter)",
        "Options Reconfigured:",
        "nfs.disable: on",
    ]


@pytest.mark.parametrize(
    ("subvols", "count"),
    [
        ([subvol("Distribute", [brick_info("n", "/a"), brick_info("n", "/b")])], "2"),
        ([subvol("Replicate", [brick_info("n", f"/{i}") for i in range(3)])], "1 x 3 = 3"),
        (
            [
                subvol(
                    "Disperse",
                    [brick_info("n", f"/{i}") for i in range(6)],
                    **{"disperse-redundancy-count": 2},
                )
            ]
            * 2,
            "2 x (4 + 2) = 12",
        ),
        (
            [
                subvol(
                    "Replicate",
                    [brick_info("n", f"/{i}") for i in range(2)],
                    **{"thin-arbiter": "n3:/ta"},
                )
            ],
            "1 x 2 = 2",
        ),
    ],
)
def test_bricks_are_counted_in_sets(gd2, peer, subvols, count):
    peer.answers["GET /v1/volumes/v1"] = (200, volume_info(subvols=subvols))
    out = gd2("volume", "info", "v1", peers=peer).out
    assert f"Number of Bricks: {count}\n" in out
    assert ("Thin-arbiter-path: n3:/ta" in out) == bool(subvols[0]["thin-arbiter"])


def test_volume_status_all_queries_only_started_volumes(gd2, peer):
    peer.answers["GET /v1/volumes"] = (
        200,
        [volume_info(), volume_info(name="v2", state="Created")],
    )
    peer.answers["GET /v1/volumes/v1/bricks"] = (
        200,
        [brick_status("node1", "/b"), brick_status("node2", "/b", online=False)],
    )
    shd = {
        "peer-id": PEER_2,
        "host": "node2",
        "name": "Self-heal Daemon",
        "online": True,
        "pid": 77,
        "error": "",
    }
    peer.answers["GET /v1/volumes/v1/services"] = (
        200,
        [shd, {**shd, "host": "node3", "online": False, "pid": 0, "error": "the peer is down"}],
    )
    result = gd2("volume", "status", peers=peer)
    assert "Self-heal Daemon on node2  N/A    Y       77" in result.out
    assert "Self-heal Daemon on node3  ?      ?       ?" in result.out, (
        "its peer doesn't answer; it may well run"
    )
    rows = [line.split() for line in result.out.splitlines()]
    assert ["Brick", "node1:/b", "49152", "Y", "4711"] in rows
    assert ["Brick", "node2:/b", "N/A", "N", "N/A"] in rows
    assert "v2 is not started" in result.err
    assert list(json.loads(gd2("volume", "status", "--json", peers=peer).out)) == ["v1"]


def test_the_no_volumes_message_goes_to_standard_error(gd2, peer):
    peer.answers["GET /v1/volumes"] = (200, [])
    for line in ("list", "info", "status"):
        result = gd2("volume", line, peers=peer)
        assert (result.code, result.out, result.err) == (0, "", "there are no volumes\n")


def test_an_unknown_pool_option_is_not_found(gd2, peer):
    peer.answers["GET /v1/cluster/options"] = (
        200,
        [{"key": "cluster.server-quorum-ratio", "value": "51", "modified": True}],
    )
    result = gd2("volume", "get", "all", "cluster.server-quorum-rato", peers=peer)
    assert result.code == 4
    assert "did you mean 'cluster.server-quorum-ratio'" in result.err


def job(**more):
    return {
        "id": "j1",
        "kind": "remove-brick",
        "volume": "v1",
        "status": "in progress",
        "bricks": ["node1:/b"],
        "files": 1,
    } | more


def test_volume_status_ends_with_the_volumes_tasks(gd2, peer):
    peer.answers["GET /v1/volumes/v1/bricks"] = (200, [brick_status("node1", "/b")])
    peer.answers["GET /v1/volumes/v1/services"] = (200, [])
    assert gd2("volume", "status", "v1", peers=peer).out.endswith(
        f"\n\nTask Status of Volume v1\n{'-' * 78}\nThere are no active volume tasks\n"
    )
    peer.answers["GET /v1/jobs"] = (200, [job()])
    task = (  # as observed with gluster 10.3
        f"\n\nTask Status of Volume v1\n{'-' * 78}\nTask                 : Remove brick\nID                   : j1\n"
        "Removed bricks:\nnode1:/b\nStatus               : in progress\n"
    )
    assert gd2("volume", "status", "v1", peers=peer).out.endswith(task)
    assert gd2("volume", "status", "v1", "tasks", peers=peer).out == task.lstrip()
    peer.answers["GET /v1/volumes"] = (200, [volume_info()])
    assert gd2("volume", "status", peers=peer).out.endswith(task)
    for status in ("stopped", "committed"):
        peer.answers["GET /v1/jobs"] = (200, [job(status=status)])
        assert "no active volume tasks" in gd2("volume", "status", "v1", peers=peer).out, status


@pytest.mark.parametrize("what", ["clients", "mem", "inode", "fd", "callpool", "tasks"])
@pytest.mark.parametrize("line", [["all"], []])
def test_process_details_are_shown_for_all_started_volumes(gd2, peer, what, line):
    peer.answers["GET /v1/volumes"] = (
        200,
        [volume_info(), volume_info(name="v2"), volume_info(name="v3", state="Stopped")],
    )
    for name in ("v1", "v2"):
        details = {
            "info": brick_info("node1", f"/{name}"),
            "error": "",
            "details": {"client": [{"hostname": name}]},
        }
        peer.answers[f"GET /v1/volumes/{name}/status/{what}"] = (200, [details])
    peer.answers["GET /v1/jobs"] = (
        200,
        [job(), job(id="j2", volume="v2"), job(id="j3", volume="v3")],
    )
    result = gd2("volume", "status", *line, what, peers=peer)
    assert result.code == 0
    assert ("j2" if what == "tasks" else "Brick node1:/v2") in result.out
    assert "j3" not in result.out
    assert "v3 is not started" in result.err
    assert list(json.loads(gd2("--json", "volume", "status", *line, what, peers=peer).out)) == [
        "v1",
        "v2",
    ]


@pytest.mark.parametrize(
    "kind", ["Distribute", "Replicate", "Dist-Replicate", "Disperse", "Dist-Disperse"]
)
def test_creating_a_volume_warns_about_the_known_faults_of_its_type(gd2, peer, kind):
    sets = [subvol(kind.removeprefix("Dist-"), [brick_info("n1", "/b")])]
    peer.answers["POST /v1/volumes"] = (201, volume_info(kind, sets))
    ran = gd2("volume", "create", "v1", "n1:/b", peers=peer)
    assert ran.code == 0 and ("has these limits" in ran.out) is ("Disperse" in kind)
    assert ("all peers lose power" in ran.out) is ("Disperse" in kind)
