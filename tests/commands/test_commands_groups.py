"""Option groups in `volume create`, and the rules of the group `read-mostly`."""

from typing import Any

import pytest
from pool_kit import TABLE, Pool

from gd2raft.core import model
from gd2raft.core.options import multi_client, read_mostly
from gd2raft.core.options.read_mostly import GROUP
from gd2raft.core.plan import NotFound, Refused
from gd2raft.core.volumes import open_files
from gd2raft.core.volumes.open_files import OpenFiles

pytestmark = pytest.mark.fast
LOCKING = "multi-client-locking"


def create(pool: Pool, replica: int = 3, **fields: Any) -> model.Volume:
    bricks = (f"node{1 + n}:/b" for n in range(replica))
    return pool.volume("v", *bricks, replica=replica, **fields)


def after_set(pool: Pool, group: str) -> dict[str, str]:
    pool.do("volume-set", volume="v", group=group)
    volume = pool.view().volume("v")
    assert volume
    return volume.options


@pytest.mark.parametrize("group", sorted(TABLE.groups))
def test_create_applies_a_group_as_set_does(group: str) -> None:
    create(pool := Pool())
    options = create(Pool(), group=group).options
    assert options == after_set(pool, group)
    assert read_mostly.in_use(options) == (group == GROUP)


def test_the_options_of_create_override_its_group() -> None:
    options = create(Pool(), group=GROUP, options={"lazy-open": "off"}).options
    assert options[open_files.LAZY_OPEN] == "off"


def test_create_refuses_the_groups_that_set_refuses() -> None:
    with pytest.raises(NotFound, match="no option group"):
        create(Pool(), group="nonsense")
    with pytest.raises(Refused, match="needs a client quorum"):
        create(Pool(), 2, group="fast-failover")
    with pytest.raises(Refused, match="dispersed volume"):
        Pool().volume("v", "node1:/b", "node2:/b", "node3:/b", disperse=3, group=GROUP)


@pytest.mark.parametrize("earlier", ["samba", "nl-cache", "metadata-cache", "db-workload"])
def test_read_mostly_replaces_the_caches_of_other_groups(earlier: str) -> None:
    create(pool := Pool(), group=earlier)
    assert multi_client.mount_options(after_set(pool, GROUP)) == read_mostly.MOUNT_OPTIONS


def test_locking_replaces_read_mostly_but_not_the_reverse() -> None:
    create(pool := Pool(), group=GROUP)
    assert multi_client.mount_options(after_set(pool, LOCKING)) == multi_client.MOUNT_OPTIONS
    with pytest.raises(Refused, match="under locks"):
        after_set(pool, GROUP)


def test_with_lazy_open_only_an_unmounted_volume_is_known_to_have_no_open_files() -> None:
    lazy = create(Pool(), group=GROUP)
    mounted = OpenFiles(mounts=("client",))
    assert not open_files.files_at_risk(create(Pool()), mounted)
    assert not open_files.files_at_risk(lazy, OpenFiles())
    assert "open, because performance.lazy-open" in open_files.files_at_risk(lazy, mounted)
