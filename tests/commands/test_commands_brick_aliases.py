"""When a new brick gets an alias."""

from typing import Any

import pytest
from pool_kit import Pool, host, peer_id

from gd2raft.core.glusterd import takeover

pytestmark = pytest.mark.fast


def replicated() -> Pool:
    pool = Pool(4)
    pool.volume("v", *(f"{host(n)}:/b/old" for n in (1, 2, 3)), replica=3, force=True)
    assert pool.do("volume-start", volume="v").outcome == "done"
    return pool


def replaced(pool: Pool, old: str, new: str, peer: int = 1, **more: Any) -> str:
    """Replace the first brick, and return the alias of the new one."""
    places = {"src_peerid": host(1), "src_brickpath": old, "dst_peerid": host(peer)}
    done = pool.do("volume-replace-brick", volume="v", dst_brickpath=new, **places, **more)
    assert done.outcome == "done"
    volume = pool.view().volume("v")
    assert volume is not None
    alias = next(volume.bricks()).alias
    assert pool.view().brick_index(peer_id(peer)).aliases == ({alias: new} if alias else {})
    return alias


def test_the_first_name_passes_through_every_replacement_on_the_host() -> None:
    pool = replicated()
    assert replaced(pool, "/b/old", "/b/second") == "/b/old"
    assert replaced(pool, "/b/second", "/b/third") == "/b/old"
    assert next(pool.volume("w", f"{host(1)}:/b/old", force=True).bricks()).alias == "/b/old/."


def test_an_alias_ends_on_another_host_and_without_mounts() -> None:
    for more in ({"peer": 4}, {"unmounted": True}):
        pool = replicated()
        assert replaced(pool, "/b/old", "/b/second")
        assert not replaced(pool, "/b/second", "/b/third", **more)


def test_there_is_no_alias_while_glusterd_may_serve_the_brick() -> None:
    pool = replicated()
    pool.store(takeover.KEY, takeover.Takeover())
    assert not replaced(pool, "/b/old", "/b/new")
