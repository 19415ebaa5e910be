"""The plans for probing one peer or many at once."""

from typing import Any

import msgspec
import pytest
from peers_kit import add, found, refused
from pool_kit import Pool, World, broken, peer_id, peer_record, unreachable

from gd2raft.commands.peer_add import plan_add
from gd2raft.core import model
from gd2raft.core.plan import Conflict, Refused
from gd2raft.daemon import registry
from gd2raft.gluster_cli.peers import names_of

pytestmark = pytest.mark.fast


def test_a_probed_peer_is_recorded_as_it_described_itself() -> None:
    pool = Pool()
    world = World(pool.state)
    assert (
        pool.do("peer-add", world, **add(pool, zone="z1", metadata={"rack": "3"})).outcome == "done"
    )
    peer = pool.view().peer(peer_id(9))
    assert peer is not None and (peer.hostname, peer.zone, peer.metadata) == (
        "node9",
        "z1",
        {"rack": "3"},
    )
    assert peer.addresses == ("10.0.0.9:24008",) and peer.steps == found()["steps"]
    assert [kind for kind, *_ in world.ran] == ["peer.invite", "peer.welcome"] and peer_id(
        9
    ) in world.members


def test_the_zone_in_the_request_overrides_that_of_the_peer() -> None:
    pool = Pool()
    pool.do("peer-add", None, **add(pool, zone="mine"))
    pool.do("peer-add", None, **(add(pool, number=8) | {"found": found(8, zone="theirs")}))
    assert (
        pool.view().peer(peer_id(9)).zone == "mine"
        and pool.view().peer(peer_id(8)).zone == "theirs"
    )  # type: ignore[union-attr]


def test_probing_oneself_is_not_needed() -> None:
    error = refused(Pool(), "peer-add", **add(Pool(), number=1, hostname="10.0.0.1"))
    assert "is not needed" in error.message and error.code == "is-self"


def test_probing_a_member_is_a_conflict() -> None:
    error = refused(Pool(), "peer-add", **add(Pool(), number=2, hostname="10.0.0.2"))
    assert (
        isinstance(error, Conflict) and error.http == 409 and "already in the pool" in error.message
    )


def test_probing_a_member_by_another_name_gives_it_that_name() -> None:
    pool = Pool()
    pool.do("peer-add", None, **add(pool, number=2, hostname="files", address="files:24008"))
    peer = pool.view().find_peer("files")
    assert peer is not None and (peer.id, peer.hostname) == (peer_id(2), "node2")
    assert peer.addresses == ("10.0.0.2:24008", "files:24008")


def test_gluster_lists_the_known_address_of_a_member_after_a_probe_that_asks_for_it() -> None:
    pool = Pool()
    request = add(pool, number=2, hostname="10.0.0.2")
    assert refused(pool, "peer-add", **request).code == "already-member"
    assert names_of(pool.view().peer(peer_id(2))) == ["node2"]
    pool.do("peer-add", None, **request, list_address=True)
    assert names_of(pool.view().peer(peer_id(2))) == ["node2", "10.0.0.2"]


def known_by_address() -> Pool:
    """Return a pool in which peer 2 is known by its address."""
    pool = Pool()
    known = peer_record(2, hostname="10.8.0.2", name="10.8.0.2", client_addresses=("10.8.0.2:1",))
    pool.store(model.peer_key(known.id), known)
    return pool


def test_a_name_replaces_the_address_that_a_member_was_known_by() -> None:
    pool = known_by_address()
    pool.do("peer-add", None, **add(pool, number=2, client_address="node2:1"))
    peer = pool.view().peer(peer_id(2))
    assert peer is not None and (peer.name, peer.hostname) == ("node2", "node2")
    assert peer.client_addresses == ("node2:1", "10.8.0.2:1")
    assert pool.view().find_peer("10.8.0.2") == peer


def test_a_round_robin_dns_name_is_given_to_no_member() -> None:
    pool = known_by_address()
    request = pool.request("peer-add", **add(pool, number=2, hostname="All"))
    view = pool.view()
    view.resolved = {"all": ("10.0.0.2", "10.0.0.3")}
    with pytest.raises(Conflict, match=r"All resolves to several peers, 10\.8\.0\.2 and node3"):
        plan_add(view, request, pool.ids())
    view.resolved = {"all": ("10.0.0.2", "127.0.1.1", "10.9.9.9")}
    assert plan_add(view, request, pool.ids()).result == {"peer": peer_id(2)}


def test_a_name_of_another_member_is_not_given_to_a_second_one() -> None:
    error = refused(Pool(), "peer-add", **add(Pool(), number=2, hostname="node3"))
    assert error.code == "address-taken" and "node3" in error.message


@pytest.mark.parametrize(
    ("low", "high"),
    [
        (model.OP_VERSION_MIN - 1, model.OP_VERSION - 1),
        (model.OP_VERSION + 1, model.OP_VERSION + 5),
        (0, 0),
    ],
)
def test_a_peer_with_another_op_version_is_refused_and_the_pools_op_version_stays(
    low: int, high: int
) -> None:
    pool = Pool()
    error = refused(pool, "peer-add", **add(pool, op_version_min=low, op_version_max=high))
    assert error.code == "incompatible-version" and str(model.OP_VERSION) in error.message
    assert pool.view().cluster().op_version == model.OP_VERSION  # type: ignore[union-attr]


def test_a_newer_peer_that_is_compatible_with_the_pool_joins() -> None:
    pool = Pool()
    assert (
        pool.do("peer-add", None, **add(pool, op_version_max=model.OP_VERSION + 5)).outcome
        == "done"
    )


def test_a_peer_that_has_volumes_or_another_pool_is_refused_with_its_reason() -> None:
    error = refused(Pool(), "peer-add", **add(Pool(), refusal="it has 2 volumes"))
    assert "it has 2 volumes" in error.message and error.http == 409 and error.hint


def test_another_daemon_at_the_address_of_a_member_is_refused() -> None:
    error = refused(Pool(), "peer-add", **add(Pool(), address="10.0.0.2:24008"))
    assert peer_id(2) in error.message and "reinstalled" in error.hint


@pytest.mark.parametrize("metadata", [{"_x": "1"}, {"k": "v" * 5000}])
def test_peer_metadata_follows_the_same_rules_as_volume_metadata(metadata: dict[str, str]) -> None:
    assert refused(Pool(), "peer-add", **add(Pool(), metadata=metadata)).code == "bad-metadata"
    assert refused(Pool(), "peer-edit", peer="node2", metadata=metadata).code == "bad-metadata"


@pytest.mark.parametrize(
    "bad",
    [{"hostname": "a`b`"}, {"hostname": "a b"}, {"hostname": ""}, {"client_address": '"x":24007'}],
)
def test_a_name_that_is_invalid_in_a_volfile_is_refused(bad: dict[str, str]) -> None:
    assert refused(Pool(), "peer-add", **add(Pool(), **bad)).code == "bad-host"


def test_a_peer_that_does_not_accept_the_invitation_does_not_become_a_member() -> None:
    pool = Pool()
    before = pool.contents()
    world = World(pool.state, lambda step, undo: None if undo else broken(step))
    assert pool.do("peer-add", world, **add(pool)).outcome == "failed" and pool.contents() == before


def test_a_slow_welcome_leaves_the_peer_a_member() -> None:
    pool = Pool()
    world = World(
        pool.state, lambda step, undo: unreachable(step) if step.kind == "peer.welcome" else None
    )
    assert (
        pool.do("peer-add", world, **add(pool)).outcome == "done"
        and pool.view().peer(peer_id(9)) is not None
    )


# ---- many at once


def add_many(*newcomers: dict[str, Any], zone: str = "") -> dict[str, Any]:
    return {
        "peers": [{"addresses": [one["address"]], "zone": zone} for one in newcomers],
        "found": list(newcomers),
    }


def test_many_peers_join_in_one_transaction() -> None:
    pool = Pool()
    world = World(pool.state)
    assert (
        pool.do("peers-add", world, **add_many(*map(found, (7, 8, 9)), zone="z")).outcome == "done"
    )
    joined = [pool.view().peer(peer_id(n)) for n in (7, 8, 9)]
    assert [(p.hostname, p.zone) for p in joined if p is not None] == [
        ("node7", "z"),
        ("node8", "z"),
        ("node9", "z"),
    ]
    assert sorted(kind for kind, *_ in world.ran) == ["peer.invite"] * 3 + ["peer.welcome"] * 3


def test_existing_members_are_skipped() -> None:
    def by_address(number: int) -> dict[str, Any]:
        return found(number, hostname=f"10.0.0.{number}")

    pool = Pool()
    assert pool.do("peers-add", None, **add_many(found(9))).outcome == "done"
    world = World(pool.state)
    assert (
        pool.do("peers-add", world, **add_many(*map(by_address, (1, 2, 8, 9, 8)))).outcome == "done"
    )
    assert [(kind, undo) for kind, _, undo in world.ran] == [
        ("peer.invite", False),
        ("peer.welcome", False),
    ]
    before = pool.contents()
    assert (
        pool.do("peers-add", World(pool.state), **add_many(*map(by_address, (8, 9)))).outcome
        == "done"
    )
    assert {k: v for k, v in pool.contents().items() if k.startswith("peers")} == {
        k: v for k, v in before.items() if k.startswith("peers")
    }


def test_one_unsuitable_peer_fails_the_whole_probe_and_every_reason_is_reported() -> None:
    pool = Pool()
    error = refused(
        pool,
        "peers-add",
        **add_many(found(7), found(8, refusal="it has 2 volumes"), found(9, op_version_max=1)),
    )
    assert error.http == 409 and error.message.startswith(
        "2 of 3 peers cannot join, so none were added: "
    )
    assert (
        "node8 refused to join: it has 2 volumes" in error.message
        and "node9 supports op-versions" in error.message
    )
    assert "leave them out" in error.hint


def test_two_daemons_that_report_the_same_address_are_refused() -> None:
    error = refused(Pool(), "peers-add", **add_many(found(8), found(9, address="10.0.0.8:24008")))
    assert error.code == "address-taken" and peer_id(8) in error.message


def test_one_failed_invitation_fails_the_whole_probe() -> None:
    pool = Pool()
    before = pool.contents()
    world = World(
        pool.state,
        lambda step, undo: (
            None if undo or peer_id(9) != step.arguments["peer_id"] else broken(step)
        ),
    )
    assert (
        pool.do("peers-add", world, **add_many(*map(found, (7, 8, 9)))).outcome == "failed"
        and pool.contents() == before
    )
    assert not world.invited


@pytest.mark.parametrize(
    "peers",
    [
        [],
        [{"addresses": ["n"]}] * 101,
        [{"addresses": []}],
        [{"addresses": ["n"], "metadata": {"_x": "1"}}],
    ],
)
def test_a_list_of_newcomers_has_limits(peers: list[Any]) -> None:
    with pytest.raises(Refused):
        msgspec.convert({"peers": peers}, registry.commands()["peers-add"].request).check_body()
