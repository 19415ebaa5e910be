"""A peer is found by any name or address of its machine."""

import pytest
from pool_kit import Pool, peer_id, peer_record

from gd2raft.core import model
from gd2raft.core.addresses import advertised_host
from gd2raft.core.plan import View

pytestmark = pytest.mark.fast


def pool() -> Pool:
    """Return a pool of realistic machines.

    Each is known by an address in the server network. It also has its own names, an IPv6 address,
    and a container bridge whose address all machines share.
    """
    made = Pool(0)
    own = ("storage1.example.org", "storage1", "192.168.7.1", "fd00:7::1", "172.17.0.1")
    made.store(
        model.peer_key(peer_id(1)),
        peer_record(1, hostname="10.8.0.1", name="10.8.0.1", own_names=own),
    )
    made.store(
        model.peer_key(peer_id(2)),
        peer_record(
            2,
            hostname="db.example.org",
            name="db.example.org",
            other_names=("Backup",),
            own_names=("clone", "172.17.0.1"),
            addresses=("db.example.org:24008", "[fd00::2]:24008"),
        ),
    )
    made.store(model.peer_key(peer_id(3)), peer_record(3, own_names=("clone", "172.17.0.1")))
    return made


def view(resolved: dict[str, tuple[str, ...]] | None = None) -> View:
    return View(pool().state, initiator=peer_id(3), resolved=resolved)


@pytest.mark.parametrize(
    ("text", "number"),
    [
        ("storage1", 1),
        ("STORAGE1.example.org.", 1),
        ("192.168.7.1", 1),
        ("192.168.7.1:24008", 1),
        ("storage1:24007", 1),
        ("::ffff:192.168.7.1", 1),
        ("FD00:7:0:0:0:0:0:1", 1),
        ("[fd00:7::1]:24008", 1),
        ("db", 2),
        ("backup", 2),
        ("fd00:0::2", 2),
        ("localhost", 3),
        ("127.0.1.1", 3),
        ("::1", 3),
        ("node3", 3),
    ],
)
def test_a_peer_is_found_by_every_name_and_address_of_its_machine(text: str, number: int) -> None:
    found = view().find_peer(text)
    assert found is not None and found.id == peer_id(number)


@pytest.mark.parametrize("text", ["storage1:1", "storage", "storage1.example.com", "fe80::1"])
def test_an_unknown_name_finds_no_peer(text: str) -> None:
    assert view().find_peers(text) == []


def test_an_address_that_several_machines_have_is_not_guessed() -> None:
    assert [p.id for p in view().find_peers("172.17.0.1")] == [peer_id(n) for n in (1, 2, 3)]


def test_an_unrecorded_name_resolves_to_the_machine_at_its_address() -> None:
    looked_up = view({"files.example.org": ("10.0.0.9", "192.168.7.1")})
    found = looked_up.find_peer("Files.Example.Org")
    assert found is not None and found.id == peer_id(1)


def test_a_shared_host_name_resolves_to_the_machine_at_its_address() -> None:
    assert len(view().find_peers("clone")) == 2
    found = view({"clone": ("fd00::2",)}).find_peer("clone")
    assert found is not None and found.id == peer_id(2)


def test_a_name_that_resolves_to_loopback_means_this_machine() -> None:
    found = view({"mine": ("127.0.1.1",)}).find_peer("mine")
    assert found is not None and found.id == peer_id(3)


def test_peers_that_share_a_machine_have_no_localhost() -> None:
    shared = Pool(0)
    shared.store(
        model.peer_key(peer_id(1)),
        peer_record(1, hostname="127.5.0.1", addresses=("127.5.0.1:24008",)),
    )
    assert View(shared.state, initiator=peer_id(1)).find_peer("localhost") is None


def test_clients_get_the_chosen_name_while_the_peer_has_it() -> None:
    peer = peer_record(1, hostname="node1", former=("old",), own_names=("192.168.7.1",))
    hosts = {
        name: advertised_host(peer, name)
        for name in ("", "files", "old", "192.168.7.1", "10.9.9.9")
    }
    assert hosts == {
        "": "node1",
        "files": "files",
        "old": "node1",
        "192.168.7.1": "192.168.7.1",
        "10.9.9.9": "node1",
    }


def test_an_address_that_a_name_once_resolved_to_belongs_to_its_current_owner() -> None:
    made = pool()
    made.store(model.peer_key(peer_id(3)), peer_record(3, own_names=("fd00::2",)))
    assert [peer.id for peer in View(made.state).find_peers("fd00::2")] == [peer_id(3)]


def test_a_former_name_is_known_in_any_spelling() -> None:
    made, moved = pool(), peer_record(3, former=("Old.example.org",))
    made.store(model.peer_key(moved.id), moved)
    assert View(made.state).find_owner("OLD.example.org.") == moved
    assert advertised_host(moved, "old.example.org") == moved.hostname
