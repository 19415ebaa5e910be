"""The defaults of a new volume, and how an existing volume gets them."""

import pytest
from msgspec.structs import replace
from pool_kit import Pool

import gd2volgen
from gd2raft.core import model
from gd2raft.core.pool.feature_levels import OLDEST_LEVEL
from gd2raft.core.volumes import protections
from gd2raft.gluster.volgen_input import Describer

pytestmark = pytest.mark.fast
BRICKS = ("node1:/b", "node2:/b", "node3:/b")


def volume_of(pool):
    return pool.view().volume("v")


def client_volfile(pool):
    description = Describer(pool.view(), "", "/w").describe(volume_of(pool))
    return gd2volgen.client_volfile(description, False)


def with_existing_volume(**shape):
    pool = Pool()
    created = pool.volume("v", *BRICKS, **shape)
    pool.store(model.volume_key("v"), replace(created, safe_defaults=False))
    return pool


def test_a_volume_gets_no_protections_while_a_peer_would_ignore_them():
    pool = Pool()
    pool.store(model.CLUSTER, model.Cluster(id="pool", feature_level=OLDEST_LEVEL))
    assert protections.of_volume(pool.volume("v", *BRICKS, disperse=3)) == []


def test_an_existing_dispersed_volume_keeps_its_eager_lock():
    pool = with_existing_volume(disperse=3)
    assert "eager-lock" not in client_volfile(pool)
    assert protections.DISPERSED_SIZES in protections.missing(volume_of(pool))


def test_an_option_overrides_a_protection_until_it_is_reset():
    pool = Pool()
    pool.volume("v", *BRICKS, disperse=3)
    assert "option eager-lock off" in client_volfile(pool)
    pool.do("volume-set", volume="v", options={"disperse.eager-lock": "on"})
    assert "option eager-lock on" in client_volfile(pool)
    pool.do("volume-reset", volume="v", all=True)
    assert "option eager-lock off" in client_volfile(pool)
