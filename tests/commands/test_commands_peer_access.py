"""When bricks honour a volume's password, and whose connections they end after a detach."""

from __future__ import annotations

import pytest
from msgspec.structs import replace
from pool_kit import Pool, host, peer_id, peer_record

from gd2raft.core import exposure, former_peers, model, peer_access

pytestmark = pytest.mark.fast

BRIDGE = "172.17.0.1"


def with_bridges() -> Pool:
    pool = Pool()
    for n in (1, 2, 3):
        own = host(n), BRIDGE, f"fd00::{n}"
        pool.store(model.peer_key(peer_id(n)), peer_record(n, own_names=own))
    return pool


@pytest.mark.parametrize(
    ("allow", "more", "told"),
    [
        (f"10.0.0.0/30,{BRIDGE}", {}, ""),
        ("10.*", {}, BRIDGE),
        (f"10.0.0.1-2,{BRIDGE}", {}, "10.0.0.3"),
        (f"10.*,{BRIDGE}", {"transport.address-family": "inet6"}, "fd00::1"),
        (f"10.*,{BRIDGE}", {"server.root-squash": "on"}, "squashing"),
        ("/(*),/a(web)", {}, "directory"),
    ],
)
def test_the_password_is_ignored_or_reported(allow: str, more: dict[str, str], told: str) -> None:
    pool = with_bridges()
    volume = replace(pool.volume("v", "node1:/a"), options={"auth.allow": allow, **more})
    seen = peer_access.for_brick(pool.view(), volume, volume.subvols[0].bricks[0])
    said = exposure.overheard(pool.view(), volume)
    assert told in said
    assert bool(said) == bool(told) == (seen == volume)


def test_an_address_that_a_member_has_too_is_not_disconnected() -> None:
    pool = with_bridges()
    before = pool.state.revision
    pool.do("peer-remove", None, peer=peer_id(3))
    now = pool.state.revision + 1
    assert former_peers.addresses(pool.view().glance, before, now) == {"10.0.0.3", "fd00::3"}
    assert not former_peers.addresses(pool.view().glance, now, now + 9)
