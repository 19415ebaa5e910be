"""Placement spreads a set evenly over the zones, and avoids peers in maintenance."""

from __future__ import annotations

from collections import Counter
from typing import Any

import pytest
from devices_kit import GIB, refused
from evacuation_kit import Fleet

from gd2raft.commands import sizing
from gd2raft.commands.peer_selection import PeerSelection, selected_peers
from gd2raft.core.monitoring import health_checks
from gd2raft.core.plan import NotFound, Refused
from gd2raft.core.records import Maintenance
from gd2raft.daemon.admission import zone_overlaps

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
def test_a_zone_that_breaks_a_set_is_warned_of_and_stays_a_finding_if_strict(
    strict: dict[str, bool],
) -> None:
    fleet = Fleet(4, "abcd")
    fleet.create("v", (1, 2, 3), replica=3, **strict)

    def edit(zone: str) -> tuple[list[str], list[str]]:
        fleet.pool.do("peer-edit", None, peer="node2", zone=zone)
        request = fleet.pool.request("peer-edit", peer="node2", zone=zone)
        hooks = [entry.cautions for entry in zone_overlaps.ENTRIES if entry.applies_to(request)]
        seen = health_checks.Seen(quorum=True, leader="l", voters=3, online=fleet.online())
        found = health_checks.findings(fleet.view(), seen)
        return (
            [text for hook in hooks if hook for text in hook(fleet.view(), request)],
            [each.what for each in found if each.code == "ZONE_OVERLAP"],
        )

    warnings, findings = edit("a")
    assert len(warnings) == 1 and "volume v cannot lose zone a" in warnings[0]
    assert findings == (warnings if strict else [])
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
