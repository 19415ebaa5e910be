"""The graph in which the clients of a volume without redundancy lock what they change."""

import pytest
from msgspec.structs import replace

from gd2volgen.description import BrickDescription, Description, Subvol
from gd2volgen.graph import client_graph, rebalance_graph

pytestmark = pytest.mark.fast

BRICKS = tuple(BrickDescription(host="h", path=f"/b{index}", index=index) for index in (0, 2))
PLAIN = Description(
    peer="h",
    name="v",
    id="00000000-0000-0000-0000-000000000001",
    type="Distribute",
    state="Started",
    subvols=(Subvol(type="distribute", bricks=BRICKS),),
    username="u",
    password="p",
)
LOCKING = replace(PLAIN, client_locks=True)


def blocks(description):
    return {block.name: block for block in client_graph(description, trusted=True)}


def test_distribute_keeps_the_names_that_link_files_store():
    before, after = blocks(PLAIN), blocks(LOCKING)
    for name in ("v-client-0", "v-client-2"):
        locker = after.pop(name)
        (child,) = locker.subvolumes
        assert locker.type == "cluster/replicate"
        assert after.pop(child)._replace(name=name) == before.pop(name)
    assert after == before
    assert rebalance_graph(LOCKING) == rebalance_graph(PLAIN)


def test_the_options_of_a_former_replica_set_do_not_reach_a_single_brick():
    options = {"cluster.quorum-type": "fixed", "cluster.quorum-count": "2"}
    assert blocks(replace(LOCKING, options=options))["v-client-0"] == blocks(LOCKING)["v-client-0"]
    shared = replace(LOCKING, options={"cluster.eager-lock": "off"})
    assert blocks(shared)["v-client-0"].options["eager-lock"] == "off"
