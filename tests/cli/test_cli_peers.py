"""How gd2 shows peers: filters, order, and which peers are called offline."""

import json

import pytest
from cli_kit import (
    PEER_1,
    peer_info,
)

from gd2cli.commands.peer_commands import peer_table
from gd2cli.output.tables import Paint


def test_peer_status_of_a_thousand_peers_fits_a_screen_and_lists_offline_peers_first(gd2, peer):
    peer.answers["GET /v1/peers"] = (
        200,
        [peer_info(f"id-{i}", f"node{i}", online=i != 777) for i in range(1000)],
    )
    lines = gd2("peer", "status", peers=peer).out.splitlines()
    assert lines[0] == "Number of peers: 1000, online: 999, offline: 1"
    assert lines[3].split()[:2] == ["id-777", "node777"]
    assert lines[-1] == "... and 970 more: page 2, or gd2 peer list"
    assert len(lines) < 40
    assert len(gd2("peer", "list", peers=peer).out.splitlines()) == 1001
    last = gd2("peer", "status", "page", "34", peers=peer).out.splitlines()
    assert last[0] == lines[0] and [line.split()[0] for line in last[3:]] == [
        f"id-{i}" for i in range(990, 1000)
    ]
    assert gd2("peer", "status", "--page=35", peers=peer).out.splitlines() == [
        lines[0],
        "There is no page 35: the last page is 34.",
    ]


def test_peers_can_be_filtered_by_state_and_zone(gd2, peer):
    everybody = [
        peer_info(f"id-{i}", f"node{i}", online=i % 2 == 0)
        | {"metadata": {"_zone": f"rack{i % 3}"}}
        for i in range(12)
    ]
    peer.answers["GET /v1/peers"] = (200, everybody)
    assert [
        p["id"] for p in json.loads(gd2("peer", "list", "offline", "--json", peers=peer).out)
    ] == [f"id-{i}" for i in range(1, 12, 2)]
    assert [
        p["id"]
        for p in json.loads(
            gd2("peer", "list", "online", "zone", "rack0", "--json", peers=peer).out
        )
    ] == ["id-0", "id-6"]
    assert gd2("peer", "status", "zone", "rack1", peers=peer).out.startswith(
        "Number of peers: 12, online: 6, offline: 6; matching: 4\n"
    )
    nowhere = gd2("peer", "status", "zone", "nowhere", peers=peer)
    assert (nowhere.code, nowhere.out) == (
        0,
        "Number of peers: 12, online: 6, offline: 6; matching: 0\n",
    )
    assert gd2("peer", "status", "node3", peers=peer).out.startswith(
        "Number of peers: 12, online: 6, offline: 6; matching: 1\n"
    )
    for who in ("id-4", "node4"):
        assert [
            p["id"] for p in json.loads(gd2("peer", "list", who, "--json", peers=peer).out)
        ] == ["id-4"]
    unknown = gd2("peer", "list", "node99", peers=peer)
    assert (unknown.code, unknown.out) == (
        4,
        "",
    ) and "peer node99 is not in the pool" in unknown.err
    refused = gd2("peer", "list", "online", "offline", peers=peer)
    assert (refused.code, refused.out) == (2, "") and "cannot be combined" in refused.err


@pytest.mark.parametrize(
    ("words", "why"), [(("",), "PEER is empty"), (("zone", ""), "zone is empty")]
)
def test_an_unset_shell_variable_does_not_select_all_peers(gd2, peer, words, why):
    for command in ("status", "list"):
        ran = gd2("peer", command, *words, peers=peer)
        assert ran.code == 2 and why in ran.err and ran.out == ""


def test_a_peer_is_found_by_its_id_in_capitals(gd2, peer):
    peer.answers["GET /v1/peers"] = (200, [peer_info()])
    assert PEER_1 in gd2("peer", "list", PEER_1.upper(), peers=peer).out


def test_without_quorum_no_peer_is_called_offline(gd2, peer):
    """The queried peer cannot see all peers that are online."""
    peer.answers["GET /v1/peers"] = (
        200,
        [peer_info("id-1", "node1"), peer_info("id-2", "node2", online=False)],
    )
    peer.headers["X-Gluster-Stale"] = "yes"
    shown = gd2("peer", "status", peers=peer)
    assert (
        shown.out.startswith("Number of peers: 2, online: 1, unknown: 1\n")
        and "Unknown" in shown.out
    )
    assert "Offline" not in shown.out + gd2("peer", "list", peers=peer).out
    assert "has no quorum" in shown.err and "revision" not in shown.err
    peer.headers["X-Gluster-Revision"] = "41"
    assert "at revision 41 and" in gd2("peer", "status", peers=peer).err


def test_paging_applies_to_the_table(gd2, peer):
    refused = gd2("peer", "status", "page", "2", "--json", peers=peer)
    assert (refused.code, refused.out) == (
        2,
        "",
    ) and "page applies only to table output" in refused.err


def test_peers_are_sorted_in_natural_order_with_offline_peers_first(gd2, peer):
    answer = [
        peer_info(str(number), f"node{number}") | {"online": number != 9}
        for number in (10, 9, 2, 100)
    ]
    peer.answers["GET /v1/peers"] = (200, answer)
    for command, order in {"list": "2 9 10 100", "status": "9 2 10 100"}.items():
        rows = [line.split() for line in gd2("peer", command, peers=peer).out.splitlines()]
        assert (
            " ".join(row[0] for row in rows if len(row) > 1 and row[1].startswith("node")) == order
        )


def test_a_narrow_terminal_gets_one_line_for_each_peer_and_no_ids():
    peers = [peer_info(f"{n}" * 36, name=f"node{n}.example.com") for n in (1, 2)]
    narrow = peer_table(peers, Paint(False, 80)).splitlines()
    assert [line.split()[0] for line in narrow] == ["Name", *(peer["name"] for peer in peers)]
    for shown, columns in ((peers, None), (peers, 200), (peers[:1], 80)):
        assert "1" * 36 in peer_table(shown, Paint(False, columns))


def test_peer_list_shows_usage_only_in_a_pool_with_zones_or_when_sorted_by_it(gd2, peer):
    def with_usage(number, allocated, **fields):
        usage = {"bricks": number, "size": 4 << 30, "allocated": allocated << 30}
        return peer_info(f"id-{number}", f"node{number}", **fields) | {
            "version": "1.3.0",
            "usage": usage,
        }

    peer.answers["GET /v1/peers"] = (200, [peer_info() | {"version": "1.3.0", "usage": None}])
    assert gd2("peer", "list", peers=peer).out.splitlines()[0].endswith("Zone")
    assert len(peer.seen) == 1
    peer.answers["GET /v1/peers"] = (200, [with_usage(1, 1), with_usage(2, 3, zone="a")])
    lines = gd2("peer", "list", "sort", "used", peers=peer).out.splitlines()
    assert lines[1].split()[-7:] == ["a", "1.3.0", "2", "3.0", "GiB", "(75", "%)"]
    assert gd2("peer", "list", "sort", "colour", peers=peer).code == 2


def test_ok_to_stop_takes_a_zone(gd2, peer):
    verdict = {"ok": True, "waiting-helps": False, "obstacles": [], "warnings": []}
    peer.answers["GET /v1/zones/rack/ok-to-stop"] = (200, verdict)
    assert (
        gd2("peer", "ok-to-stop", "zone", "rack", peers=peer).out == "ok to stop zone rack: yes\n"
    )
    assert gd2("peer", "ok-to-stop", "zone", "node2", peers=peer).code != 0
