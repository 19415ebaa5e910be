"""The plans for editing a peer and changing its address."""

from typing import Any

import msgspec
import pytest
from peers_kit import found, refused
from pool_kit import Pool, World, peer_id, peer_record

from gd2raft.commands.peer_names import with_own_names
from gd2raft.core import model
from gd2raft.core.plan import Refused

pytestmark = pytest.mark.fast


def test_zone_and_metadata_of_a_peer_are_changed() -> None:
    pool = Pool()
    pool.do("peer-edit", None, peer="node2", zone="z", metadata={"a": "1"})
    pool.do("peer-edit", None, peer="node2", metadata={"b": "2"})
    peer = pool.view().peer(peer_id(2))
    assert peer is not None and (peer.zone, peer.metadata) == ("z", {"a": "1", "b": "2"})


# ---- a peer that has moved


def at(number: int, host: str, port: int = 24008, client_port: int = 24007) -> dict[str, Any]:
    """Return the report of peer `number` from its new address."""
    return found(
        number, hostname=host, address=f"{host}:{port}", client_address=f"{host}:{client_port}"
    )


def move(pool: Pool, number: int, host: str, **more: Any) -> model.Peer:
    assert (
        pool.do(
            "peer-edit", None, peer=peer_id(number), address=host, found=at(number, host), **more
        ).outcome
        == "done"
    )
    peer = pool.view().peer(peer_id(number))
    assert peer is not None
    return peer


def test_a_peer_that_has_moved_is_known_by_its_new_address_and_keeps_its_id_and_bricks() -> None:
    pool = Pool()
    pool.do("volume-create", World(pool.state), name="v", bricks=["node2:/b/1"])
    claims = pool.view().brick_claims(peer_id(2))
    peer = move(pool, 2, "10.9.9.9", zone="z")
    assert (peer.name, peer.hostname, peer.zone, peer.former) == (
        "10.9.9.9",
        "10.9.9.9",
        "z",
        ("node2",),
    )
    assert (peer.addresses, peer.client_addresses) == (("10.9.9.9:24008",), ("10.9.9.9:24007",))
    assert pool.view().brick_claims(peer_id(2)) == claims and pool.view().find_peer("node2") is None


def test_an_existing_brick_is_found_by_a_former_name_until_another_peer_has_that_name() -> None:
    pool = Pool()
    move(pool, 2, "moved")
    owner = pool.view().find_owner("node2")
    assert owner is not None and owner.id == peer_id(2)
    move(pool, 3, "node2")
    owner = pool.view().find_owner("node2")
    assert owner is not None and owner.id == peer_id(3)
    assert pool.view().find_owner("nobody") is None


@pytest.mark.parametrize(
    ("calls_itself", "new", "expected"),
    [
        ("store2", "store2", "store2"),
        ("node2.lan", "backend2", "node2"),
        ("x", "10.9.9.9", "node2"),
    ],
)
def test_bricks_follow_a_new_name_even_if_their_peer_was_probed_by_address(
    calls_itself: str, new: str, expected: str
) -> None:
    pool, key = Pool(), model.peer_key(peer_id(2))
    by_address = {"name": "10.0.0.2", "hostname": "10.0.0.2"}
    pool.store(key, peer_record(2, **by_address, own_names=("node2",)))
    pool.do("volume-create", World(pool.state), name="v", bricks=["node2:/b/1"])
    volume = pool.view().volume("v")
    assert volume is not None
    brick = msgspec.structs.replace(next(iter(volume.bricks())), host="node2")
    subvol = msgspec.structs.replace(volume.subvols[0], bricks=(brick,))
    pool.store(model.volume_key("v"), msgspec.structs.replace(volume, subvols=(subvol,)))
    pool.store(key, peer_record(2, **by_address, own_names=(calls_itself,)))
    pool.do("peer-edit", None, peer="Node2", address=new, found=at(2, new))
    assert pool.view().brick_host(brick) == expected


def test_a_host_name_that_clones_share_places_no_brick() -> None:
    pool = Pool()
    for number, name in ((1, "debian"), (2, "10.0.0.2")):
        record = peer_record(number, name=name, hostname=f"10.0.0.{number}", own_names=("debian",))
        record = msgspec.structs.replace(record, other_names=(name,))
        pool.store(model.peer_key(peer_id(number)), record)
    assert refused(pool, "volume-create", name="v", bricks=["debian:/b/1"]).code == "peer-ambiguous"


def test_a_new_brick_is_never_placed_by_a_former_name() -> None:
    pool = Pool()
    move(pool, 2, "moved")
    with pytest.raises(Refused):
        pool.plan("volume-create", name="v", bricks=["node2:/b/1"])


def test_a_peer_that_moves_repeatedly_keeps_a_limited_list_of_former_names_without_its_current_one() -> (
    None
):
    pool = Pool()
    for number in range(12):
        peer = move(pool, 2, f"h{number}")
    assert peer.former == tuple(f"h{n}" for n in range(10, 2, -1))
    peer = move(pool, 2, "h10")
    assert peer.former[:2] == ("h11", "h9") and "h10" not in peer.former and len(peer.former) == 8


def test_changing_only_the_port_does_not_change_the_name() -> None:
    pool = Pool()
    pool.do("peer-edit", None, peer=peer_id(2), address="node2", found=at(2, "node2", 25008, 25007))
    peer = pool.view().peer(peer_id(2))
    assert peer is not None and (peer.addresses, peer.client_addresses, peer.former) == (
        ("node2:25008",),
        ("node2:25007",),
        (),
    )


@pytest.mark.parametrize("host", ["node3", "10.0.0.3"])
def test_the_address_of_another_peer_is_refused(host: str) -> None:
    pool = Pool()
    error = refused(pool, "peer-edit", peer=peer_id(2), address=host, found=at(2, host))
    assert error.code == "address-taken" and error.http == 409 and peer_id(3) in error.message


def test_two_peers_that_swapped_addresses_are_changed_together() -> None:
    pool = Pool()
    for number in (2, 3):
        move(pool, number, f"h{number}")
    move(pool, 2, "h3", trades=at(3, "h2"))
    two, three = (pool.view().peer(peer_id(n)) for n in (2, 3))
    assert two is not None and three is not None
    assert (two.hostname, two.addresses, three.hostname, three.addresses) == (
        "h3",
        ("h3:24008",),
        "h2",
        ("h2:24008",),
    )
    assert (two.former[0], three.former[0]) == ("h2", "h3")


def test_a_new_address_that_is_invalid_in_a_volfile_is_refused() -> None:
    assert (
        refused(Pool(), "peer-edit", peer=peer_id(2), address="x", found=at(2, "a b")).code
        == "bad-host"
    )


@pytest.mark.parametrize("released_by", ["the administrator", "another peer"])
def test_bricks_keep_an_address_that_their_machine_has_lost(released_by: str) -> None:
    pool, key = Pool(), model.peer_key(peer_id(2))
    pool.store(key, peer_record(2, own_names=("10.8.0.2", "10.9.0.2")))
    pool.do("volume-create", World(pool.state), name="v", bricks=["10.8.0.2:/b/1"])

    def host_after_update() -> str:
        view = pool.view()
        pool.store(key, with_own_names(view.glance, view.peer(peer_id(2)), ()))
        return pool.view().brick_host(next(iter(pool.view().volume("v").bricks())))

    assert host_after_update() == host_after_update() == "10.8.0.2"
    assert pool.view().find_peer("10.9.0.2") is None, "no brick uses that one"
    if released_by == "another peer":
        pool.store(model.peer_key(peer_id(3)), peer_record(3, own_names=("10.8.0.2",)))
    else:
        pool.do("peer-edit", None, peer="10.8.0.2", address="node2", found=at(2, "node2"))
    assert host_after_update() == "node2"
