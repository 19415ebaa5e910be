"""A pool of thirty real daemons (eight without GD2_LONG=1), of which five vote.

Unrelated files in their directories do no harm.
"""

import random

import pytest
from kit.pool import MakePool
from searches import LONG

from bench.rig.waiting import until

pytestmark = pytest.mark.real
PEERS = 30 if LONG else 8


@pytest.mark.timeout(300)
def test_many_peers_with_unrelated_files_in_their_directories_form_one_pool(
    make_pool: MakePool,
) -> None:
    pool = make_pool(PEERS)
    chance = random.Random(30)
    for peer in pool.peers:
        for name in ("junk", "raft/junk", "undo/junk.json", "peer.json.old", ".auth.1.new"):
            path = peer.state / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(chance.randbytes(chance.randrange(300)))
    for peer in pool.peers:  # Starting thirty at once would exceed their timeouts.
        peer.start()
        peer.ready()
    first = pool[0]
    first.gd2_done("peer", "probe", *(peer.address for peer in pool.peers[1:]))

    def whole() -> bool:
        last = pool[PEERS - 1].peers()
        return (
            len(last) == PEERS
            and all(p["online"] for p in last)
            and len(first.get("/v1/cluster/status")["voters"]) == 5
        )

    until(whole, "the last peer sees all peers online and five voters", 90, every=0.3)
    pool.made("v", peers=[1, 3, PEERS - 1], by=PEERS - 2, replica=3)
    pool.settled()
    assert len(pool.online("v", by=PEERS - 3)) == 3
    pool.remove("v", by=2)
    assert all(peer.alive for peer in pool.peers)
