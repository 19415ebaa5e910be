"""A zone in maintenance and without power, with real daemons, bricks and a mount."""

import pytest
from kit.peer import Peer
from kit.pool import MakePool
from kit.traffic import writing

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def causes(by: Peer) -> list[tuple[str, str]]:
    found = by.get("/v1/health")["findings"]
    problems = (each for each in found if each["severity"] != "info" and not each["cause"])
    return [(each["code"], each["about"]["name"]) for each in problems]


def test_a_zone_goes_through_maintenance_and_loses_power(make_pool: MakePool) -> None:
    pool = make_pool(4).start().form()
    first, _, *rack = pool.peers
    assert first.gd2_done("zone", "list").out.strip() == ""
    assert "gd2raft_zone" not in first.text("/metrics")
    for peer, zone in zip(pool.peers, ("a", "b", "rack/3", "rack/3"), strict=True):
        first.gd2_done("peer", "edit", peer.address, "zone", zone)
    pool.made("v", replica=3, peers=[0, 1, 2])
    pool.made("d", disperse=3, peers=[0, 1, 3])
    pool.made("scratch", peers=[3])

    def zone_line() -> list[str]:
        lines = first.gd2_done("zone", "list").out.splitlines()
        print(*lines, sep="\n")
        return lines[-1].split()

    expected = ["rack/3", "2", "Online", "1", "3", "-", "scratch"]
    until(lambda: zone_line() == expected, "each zone has one voter", 60, every=1.0)
    assert first.gd2_done("volume", "list", "peer", rack[1].address).out.split() == ["d", "scratch"]
    assert first.gd2_done("volume", "list", "zone", "b").out.split() == ["d", "v"]
    peers = first.gd2_done("peer", "list", "sort", "used", "--json").json
    assert [each["usage"]["bricks"] for each in peers] == [2, 2, 2, 1]
    assert 'gd2raft_zone_info{zone="rack/3"} 1' in rack[0].text("/metrics")

    refused = first.gd2("peer", "maintenance", "zone", "rack/3", "enter")
    assert "zone rack/3 cannot be stopped now" in refused.err and "accept scratch" in refused.err
    with writing(pool.mount("v").path, every_s=0.3, files=4) as writer:
        first.gd2_done(
            "peer", "maintenance", "zone", "rack/3", "enter", "accept", "scratch", "--wait"
        )
        assert not any(peer.brick_pids() for peer in rack)
        writer.more()
        verdict = first.gd2("peer", "ok-to-stop", "zone", "b", "--json").json
        assert {each["volume"] for each in verdict["obstacles"]} == {"v", "d", ""}
        back = first.gd2_done("peer", "maintenance", "zone", "rack/3", "exit", "--wait")
        assert back.out.strip() == "zone rack/3 is in service and fully healed"
        first.gd2_done("peer", "ok-to-stop", "zone", "b", "--wait", "for", "1m")
    assert "zone rack/3 was put into maintenance" in first.gd2_done("events").out

    for peer in rack:
        peer.kill()
    until(lambda: causes(first) == [("ZONE_OFFLINE", "rack/3")], "the zone is the only cause", 60)
    print(first.gd2("health").out)
    assert 'gd2raft_zone_peers_online{zone="rack/3"} 0' in pool.leader().text("/metrics")
