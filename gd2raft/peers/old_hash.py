"""Records in the pool that this peer's GlusterFS has the old name hash of ARM.

The record outlasts the peer and its upgrade (core/options/name_search.py).
"""

import asyncio

from msgspec.structs import replace

from gd2raft.brick import name_hash
from gd2raft.core import model
from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.store.interface import Store, StoreError

COMMIT_S = 5.0
RETRY_S = 1.0


async def report(store: Store) -> None:
    """Return once the pool knows of this peer's old hash, or at once if it has the usual one."""
    try:
        if name_hash.char_is_signed():
            return
    except OSError:
        return  # Without GlusterFS, this peer places no files.
    while (item := store.get(model.CLUSTER)) is not None:
        cluster = model.load(model.CLUSTER, item.value, model.Cluster)
        if cluster.had_old_hash:
            return
        put = Put(model.CLUSTER, model.dump(replace(cluster, had_old_hash=True), item.value))
        commit = Commit((Expect(model.CLUSTER, item.modified),), (put,))
        try:
            await store.commit(commit, timeout_s=COMMIT_S)
        except StoreError:
            await asyncio.sleep(RETRY_S)
