"""The evacuation of a device waits while maintenance has stopped another brick of the set."""

from __future__ import annotations

import asyncio

import pytest
from memory_store import MemoryStore

from gd2raft.core import model
from gd2raft.core.plan import make_commit, put
from gd2raft.core.records import Maintenance
from gd2raft.daemon.controllers.device_evacuation import is_needed_for_maintenance


@pytest.mark.fast
@pytest.mark.parametrize(
    ("maintenance", "needed"),
    [
        (None, False),
        (Maintenance(since=1.0), True),
        (Maintenance(since=1.0, keep_bricks=True), False),
    ],
)
def test_a_brick_stays_while_the_set_cannot_spare_it(
    maintenance: Maintenance | None, needed: bool
) -> None:
    bricks = tuple(model.Brick(id=f"b{n}", peer_id=f"p{n}", path="/b", index=n) for n in range(3))
    subvols = (model.Subvolume(type=model.SubvolumeType.REPLICATE, bricks=bricks),)
    started = model.VolumeState.STARTED
    volume = model.Volume(
        id="i", name="v", state=started, username="u", password="p", subvols=subvols
    )
    peer = model.Peer(
        id="p0", name="a", hostname="a", addresses=(), client_addresses=(), maintenance=maintenance
    )
    store = MemoryStore()
    view = model.View(store)
    changes = (put(view, model.volume_key("v"), volume), put(view, model.peer_key("p0"), peer))
    asyncio.run(store.commit(make_commit(store, (), changes), timeout_s=5.0))
    assert is_needed_for_maintenance(view, "v", "b1") is needed
    assert not is_needed_for_maintenance(view, "v", "b0")
