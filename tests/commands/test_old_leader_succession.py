"""`peer replace` is not left to a leader that would forget the lost peer's snapshots."""

import asyncio
from types import SimpleNamespace

import pytest
from evacuation_kit import Fleet
from pool_kit import peer_id

from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.core.plan import Refused
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.features.snapshot import admission

pytestmark = pytest.mark.fast


@pytest.mark.parametrize("name", ["node3", "known-only-to-dns"])
@pytest.mark.parametrize(
    ("leader", "has_copy", "is_refused"),
    [(2, True, True), (0, True, True), (1, True, False), (2, False, False)],
)
def test_a_leader_of_release_1_1_must_not_plan_the_handover_of_copies(
    name: str, leader: int, has_copy: bool, is_refused: bool
) -> None:
    fleet = Fleet(3)
    fleet.edit_peer(2, steps=("feature-level=8", "version=1.1.0"))
    fleet.switch_off(3)
    fleet.store.status = lambda: SimpleNamespace(leader=peer_id(leader) if leader else "")
    if has_copy:
        copy = DiskCopy(id="c", peer_id=peer_id(3), owner="snapshot s", volume="v", source="/b")
        fleet.pool.store(copy.key, copy)
    request = PeerReplace(peer=name, addresses=["new"])
    (prepare,) = [each.prepare for each in admission.ENTRIES if each.applies_to(request)]
    if is_refused:
        with pytest.raises(Refused, match=r"peer node2 would plan this command.* 1\.1\.0"):
            asyncio.run(prepare(fleet, request))
    else:
        assert asyncio.run(prepare(fleet, request)) is None
