"""When bricks enforce a volume's password, and which connections they close after a detach."""

import msgspec
import pytest
from msgspec.structs import replace
from pool_kit import Pool, host, peer_id, peer_record

from gd2raft.core import model
from gd2raft.core.monitoring.network.reachability import BrickClients, VolumeClients, of_clients
from gd2raft.core.security import exposure, former_peers, peer_access, removed_acls, secret_rotation

pytestmark = pytest.mark.fast

BRIDGE = "172.17.0.1"


def with_bridges() -> Pool:
    pool = Pool()
    for n in (1, 2, 3):
        own = host(n), BRIDGE, f"fd00::{n}"
        pool.store(model.peer_key(peer_id(n)), peer_record(n, own_names=own))
    return pool


@pytest.mark.parametrize(
    ("allow", "more", "expected"),
    [
        ("*", {}, ""),
        (f"10.*,{BRIDGE}", {}, "auth.allow"),
        ("*", {"server.root-squash": "on"}, "squashing"),
    ],
)
def test_a_password_that_protects_something_in_clear_text_is_reported(
    allow: str, more: dict[str, str], expected: str
) -> None:
    pool = with_bridges()
    volume = replace(pool.volume("v", "node1:/a"), options={"auth.allow": allow, **more})
    seen = peer_access.for_brick(pool.view(), volume, volume.subvols[0].bricks[0])
    warning = exposure.overheard(volume)
    assert expected in warning
    assert bool(warning) == bool(expected)
    assert seen == volume, "the brick's volfile is glusterd's"


def test_an_address_shared_with_a_member_is_not_disconnected() -> None:
    pool = with_bridges()
    before = pool.state.revision
    pool.do("peer-remove", None, peer=peer_id(3))
    now = pool.state.revision + 1
    assert former_peers.addresses(pool.view().glance, before, now) == {"10.0.0.3", "fd00::3"}
    assert not former_peers.addresses(pool.view().glance, now, now + 9)


def test_a_detached_peer_is_rejected_until_the_password_changes_unless_it_may_be_a_client() -> None:
    pool = with_bridges()
    volume = pool.volume("v", "node1:/a")
    pool.do("peer-remove", None, peer=peer_id(3))

    def rejected(allow: str, rekeyed: int = 0) -> set[str]:
        guarded = replace(volume, options={"auth.allow": allow}, rekeyed=rekeyed)
        return former_peers.shut_out(pool.view().glance, guarded)

    assert not rejected("10.9.*"), "as with keep-secret"
    pool.store(secret_rotation.key_of("old"), secret_rotation.Change(salt="s"))
    assert rejected("10.9.*") == {"10.0.0.3", "fd00::3"}
    assert rejected("10.0.0.0/24") == rejected("/a(10.0.0.3)") == {"fd00::3"}
    assert not rejected("*") | rejected("web") | rejected("10.9.*", pool.state.revision)


def test_health_does_not_advise_allowing_a_detached_peer() -> None:
    pool = with_bridges()
    volume = pool.volume("v", "node1:/a", "node2:/b")
    pool.do("peer-remove", None, peer=peer_id(3))
    view, leaver = pool.view().glance, frozenset({"10.0.0.3"})
    bricks = {brick.id: BrickClients(1, frozenset(), leaver) for brick in volume.bricks()}
    for report in (VolumeClients(bricks, mounted=leaver), VolumeClients(bricks, gave_up=leaver)):
        (found,) = of_clients(view, volume, [report])
        assert found.code.name == "MOUNT_FAILED" and "former peer" in found.what and found.do
    bricks[min(bricks)] = BrickClients(1, leaver, leaver)
    (found,) = of_clients(view, volume, [VolumeClients(bricks)])
    assert found.code.name == "CLIENT_CUT_OFF", "a brick takes it, so it is a client"


def started_with(pool: Pool, options: dict[str, str]) -> None:
    pool.volume("v", "node1:/a")
    pool.do("volume-set", None, volume="v", options=options)
    pool.do("volume-start", None, volume="v")


def of_bricks(pool: Pool) -> model.Volume:
    volume = pool.view().volume("v")
    assert volume is not None
    return removed_acls.for_brick(pool.view().glance, volume)


@pytest.mark.parametrize(
    ("options", "command", "change"),
    [
        ({"auth.reject": "10.0.0.9"}, "volume-reset", {"options": ["auth.reject"]}),
        # The surrounding networks are rejected on its account.
        ({"auth.allow": "fd00::/64"}, "volume-set", {"options": {"auth.allow": "fd00::/16"}}),
    ],
)
def test_running_bricks_get_a_reject_list_that_matches_nobody_when_it_becomes_empty(
    options: dict[str, str], command: str, change: dict[str, object]
) -> None:
    pool = Pool()
    started_with(pool, options)
    pool.do(command, None, volume="v", **change)
    pool.do("volume-set", None, volume="v", options={"user.note": "later"})
    assert of_bricks(pool).options["auth.reject"] == "0.0.0.0"
    pool.do("volume-stop", None, volume="v")
    assert "auth.reject" not in of_bricks(pool).options


def test_bricks_that_started_while_a_detached_peer_was_rejected_admit_it_again() -> None:
    pool = Pool()
    started_with(pool, {"auth.allow": "10.0.0.9"})
    assert "auth.reject" not in of_bricks(pool).options
    pool.do("peer-remove", None, peer=peer_id(3))
    assert of_bricks(pool).options["auth.reject"] == "0.0.0.0"


def test_a_reset_list_of_names_admits_everyone_unless_auth_allow_is_narrower() -> None:
    pool = Pool()
    started_with(pool, {"auth.ssl-allow": "app1"})
    assert removed_acls.still_in_effect(of_bricks(pool)) == ""
    pool.do("volume-reset", None, volume="v", options=["auth.ssl-allow"])
    assert removed_acls.still_in_effect(of_bricks(pool)) == ""
    assert of_bricks(pool).options["auth.ssl-allow"] == "*"
    pool.do("volume-set", None, volume="v", options={"auth.allow": "10.0.0.9"})
    assert "auth.ssl-allow" not in of_bricks(pool).options
    assert "auth.allow does not apply" in removed_acls.still_in_effect(of_bricks(pool))
    pool.do("volume-set", None, volume="v", options={"auth.ssl-allow": "*"})
    assert removed_acls.still_in_effect(of_bricks(pool)) == ""


@pytest.mark.parametrize(("size", "is_suspect"), [("64MB", False), ("8GB", True)])
def test_a_failed_mount_names_a_cache_that_may_exceed_the_clients_memory(
    size: str, is_suspect: bool
) -> None:
    pool = Pool()
    volume = pool.volume("v", "node1:/a")
    volume = msgspec.structs.replace(volume, options={"performance.cache-size": size})
    (found,) = of_clients(
        pool.view().glance, volume, [VolumeClients(gave_up=frozenset({"10.5.0.1"}))]
    )
    assert (f"performance.cache-size ({size})" in found.what) == is_suspect
    assert ("gd2 volume reset v performance.cache-size" in found.do) == is_suspect
