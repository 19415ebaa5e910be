"""Placement spreads a set evenly over the zones, and avoids peers in maintenance."""

import asyncio
from collections import Counter
from typing import Any

import pytest
from devices_kit import GIB, refused
from evacuation_kit import Fleet
from pool_kit import peer_id

from gd2raft.commands import sizing
from gd2raft.commands.peer_selection import PeerSelection, selected_peers
from gd2raft.core.findings import Finding
from gd2raft.core.guards.consent import NONE
from gd2raft.core.monitoring import health_checks
from gd2raft.core.monitoring.observations import PoolObservation
from gd2raft.core.monitoring.report import causes
from gd2raft.core.plan import NotFound, Refused
from gd2raft.core.records import Maintenance
from gd2raft.features.zones.rest import zone_infos

pytestmark = pytest.mark.fast
WIDE = {"disperse": 6, "disperse_redundancy": 2, "size": 4 * GIB}
STRICT = {"subvolume_zones_overlap": False}


def placed_zones(fleet: Fleet, name: str, **shape: Any) -> Counter[str]:
    request = fleet.pool.request("volume-create", name=name, **shape)
    _, spots = sizing.placed(fleet.pool.view(), request, fleet.pool.ids())
    return Counter(sizing.zone_of(fleet.view(), spot.device.peer_id) for spot in spots)


@pytest.mark.parametrize("strict", [{}, STRICT])
@pytest.mark.parametrize("zones", ["abc" * 4, "abcd" * 3, "aaaaaaaabbcc"])
def test_a_dispersed_set_can_lose_any_zone(zones: str, strict: dict[str, bool]) -> None:
    fleet = Fleet(len(zones), zones)
    for number in range(30):
        assert max(placed_zones(fleet, f"v{number}", **WIDE, **strict).values()) == 2


def test_strict_zones_refuse_a_set_that_could_not_lose_one() -> None:
    fleet = Fleet(8, "abababab")
    why = refused(fleet.pool, "volume-create", name="v", **WIDE, **STRICT)
    assert "a set needs devices in 3 zones" in why.hint
    assert "2 bricks of the same set are in its zone" in why.message
    assert refused(fleet.pool, "volume-create", name="v", size=GIB, replica=3, **STRICT)


@pytest.mark.parametrize("strict", [{}, STRICT])
def test_the_evacuation_keeps_the_zones_of_a_dispersed_set_even(strict: dict[str, bool]) -> None:
    fleet = Fleet(12, "abc" * 4)
    fleet.create("v", range(1, 7), **WIDE, **strict)
    fleet.fail(1)
    fleet.rounds()
    assert fleet.peers_of() - set(range(2, 7)) in ({7}, {10})


@pytest.mark.parametrize("keep_bricks", [False, True])
def test_a_peer_in_maintenance_gets_no_new_brick(keep_bricks: bool) -> None:
    fleet = Fleet(4, "abcd")
    fleet.edit_peer(4, maintenance=Maintenance(since=1.0, keep_bricks=keep_bricks))
    for number in range(10):
        assert "d" not in placed_zones(fleet, f"v{number}", size=GIB, replica=3)
    fleet.create("v", (1, 2, 3), replica=3)
    fleet.fail(1)
    fleet.rounds()
    assert "node4:/disk rejected because its peer is in maintenance" in fleet.note(1)
    fleet.edit_peer(4, maintenance=Maintenance(since=1.0, healing=True))
    fleet.rounds(1)
    assert fleet.peers_of() == {2, 3, 4}


@pytest.mark.parametrize("strict", [{}, STRICT])
def test_a_zone_that_breaks_a_set_is_warned_of_and_is_a_notice_unless_strict(
    strict: dict[str, bool],
) -> None:
    fleet = Fleet(4, "abcd")
    fleet.create("v", (1, 2, 3), replica=3, **strict)

    def edit(zone: str) -> tuple[list[str], list[tuple[str, str]]]:
        remarks = asyncio.run(
            fleet.examine(fleet.pool.plan("peer-edit", peer="node2", zone=zone), NONE)
        )
        fleet.pool.do("peer-edit", None, peer="node2", zone=zone)
        seen = PoolObservation(quorum=True, leader="l", voters=3, online=fleet.online())
        found = health_checks.findings(fleet.view(), seen)
        return (
            remarks,
            [
                (each.what, each.severity.value)
                for each in found
                if each.code.name == "ZONE_OVERLAP"
            ],
        )

    warnings, findings = edit("a")
    assert len(warnings) == 1 and "volume v cannot lose zone a" in warnings[0]
    assert findings == [(warnings[0], "warning" if strict else "info")]
    assert edit("d") == ([], [])


def test_a_request_names_either_peers_or_a_zone() -> None:
    view = Fleet(4, "abab").view()
    first, second = selected_peers(view, PeerSelection(zone="b"))
    assert (first.zone, second.zone) == ("b", "b")
    assert selected_peers(view, PeerSelection(peers=[first.name, first.id])) == [first]
    with pytest.raises(NotFound, match="no peer is in zone c"):
        selected_peers(view, PeerSelection(zone="c"))
    for wrong in (PeerSelection(), PeerSelection(peers=[first.name], zone="b")):
        with pytest.raises(Refused, match="either peers or a zone"):
            wrong.check_body()


def findings_of(fleet: Fleet, quorum: bool = True) -> list[Finding]:
    seen = PoolObservation(quorum=quorum, leader="l", voters=3, online=fleet.online())
    found = health_checks.findings(fleet.view(), seen)
    return [
        each for each in found if each.code.name != "PLAIN_HTTP"
    ]  # This pool stores no defaults.


def causes_of(fleet: Fleet, quorum: bool = True) -> list[tuple[str, str]]:
    found = findings_of(fleet, quorum)
    roots = causes.root_causes(found)
    return [(each.code.name, each.name) for each in found if each not in roots]


def test_a_pool_with_two_zones_gets_no_notice_about_them() -> None:
    fleet = Fleet(4, "abab")
    fleet.create("v", (1, 2, 3), replica=3)
    assert findings_of(fleet) == []


def test_a_zone_without_power_is_one_cause_and_nobody_is_advised_to_move_its_bricks() -> None:
    fleet = Fleet(6, "abcabc")
    fleet.create("v", (1, 2, 3), replica=3)
    fleet.create("plain", (6,))
    fleet.switch_off(3)
    assert causes_of(fleet) == [("PEER_OFFLINE", "node3")]
    fleet.switch_off(6)
    assert causes_of(fleet) == [("ZONE_OFFLINE", "c")]
    found = findings_of(fleet)
    assert {"PEER_OFFLINE", "VOLUME_DEGRADED", "VOLUME_UNKNOWN"} < {
        each.code.name for each in found
    }
    assert not any(word in each.advice for each in found for word in ("peer replace", "drain"))
    assert causes_of(fleet, quorum=False) == [("NO_QUORUM", "")]


def test_nobody_is_advised_to_leave_the_bricks_of_an_offline_zone_that_is_drained() -> None:
    def of_zone() -> Finding:
        return next(each for each in findings_of(fleet) if each.code.name == "ZONE_OFFLINE")

    fleet = Fleet(6, "abcabc")
    fleet.create("v", (1, 2, 3), replica=3)
    fleet.drain(3, 6)
    fleet.switch_off(3, 6)
    assert "`gd2 peer drain zone c` again" in of_zone().advice
    fleet.drain(3, 6)
    assert "`gd2 peer detach zone c force`" in of_zone().advice
    assert of_zone().command == "gd2 peer drain zone c status"
    assert fleet.pool.do("peer-drain-cancel", None, zone="c").outcome == "done"
    assert "Leave the bricks" in of_zone().advice


def test_a_zone_of_one_peer_or_in_maintenance_is_not_reported_as_offline() -> None:
    fleet = Fleet(5, "aabbc")
    for number in (3, 4):
        fleet.edit_peer(number, maintenance=Maintenance(since=1.0))
    fleet.switch_off(3, 4, 5)
    assert "ZONE_OFFLINE" not in {each.code.name for each in findings_of(fleet)}


def test_the_list_of_zones_shows_what_the_loss_of_each_would_stop() -> None:
    fleet = Fleet(6, "abcabc")
    fleet.create("even", (1, 2, 3), replica=3)
    fleet.create("uneven", (1, 4, 5), replica=3)
    voters = [peer_id(number) for number in (1, 2, 5)]

    def losses() -> dict[str, tuple[list[str], bool]]:
        infos = zone_infos(fleet.view(), fleet.online(), voters)
        return {info.name: (info.needed_by, info.needed_for_quorum) for info in infos}

    assert losses() == {"a": (["uneven"], False), "b": ([], True), "c": ([], False)}
    first = zone_infos(fleet.view(), fleet.online(), voters)[0]
    assert (first.peers, first.online, first.voters, first.bricks) == (2, 2, 1, 3)
    assert 3 * GIB <= first.size - first.free < 4 * GIB
    fleet.switch_off(3, 6)
    assert losses() == {"a": (["even", "uneven"], False), "b": (["even"], True), "c": ([], False)}
    assert zone_infos(Fleet(3).view(), set(), []) == []
