"""The defaults of a new volume, and how an existing volume gets them."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace
from pool_kit import Pool

import gd2volgen
from bench.volfiles import compare, deliberate
from gd2raft.core import model
from gd2raft.core.guards.effects import DefaultsUpgraded, OptionsChanged
from gd2raft.core.options import protections
from gd2raft.core.options.own_options import OWN_OPTIONS
from gd2raft.core.plan import Refused
from gd2raft.core.pool.feature_levels import OLDEST_LEVEL
from gd2raft.core.volumes import mount_lines
from gd2raft.features.share import files as share_files
from gd2raft.features.subdirectories import rules as subdirectory_rules
from gd2raft.gluster import client_graph
from gd2raft.gluster.volgen_input import Describer
from gd2raft.process.mount_commands import CLIENT_RESTRICTIONS

pytestmark = pytest.mark.fast
BRICKS = ("node1:/b", "node2:/b", "node3:/b")
ORDERING = "performance.strict-write-ordering"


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


def test_an_existing_dispersed_volume_gets_its_mount_option_from_the_upgrade():
    pool = with_existing_volume(disperse=3)
    assert protections.DISPERSED_SIZES in protections.missing(volume_of(pool))
    pool.do("volume-upgrade", volume="v")
    assert "use-readdirp=no" in mount_lines.options_of(volume_of(pool))


def test_an_option_overrides_a_protection_until_it_is_reset():
    pool = Pool()
    pool.volume("v", *BRICKS, replica=3)
    assert "option strict-write-ordering on" in client_volfile(pool)
    pool.do("volume-set", volume="v", options={ORDERING: "off"})
    assert "option strict-write-ordering off" in client_volfile(pool)
    pool.do("volume-reset", volume="v", all=True)
    assert "option strict-write-ordering on" in client_volfile(pool)


def test_an_existing_volume_keeps_its_graph_and_mount_options_until_it_is_upgraded():
    pool = with_existing_volume(replica=3, options={ORDERING: "disable"})
    pool.do("volume-start", volume="v")
    assert "lower-md-cache" not in client_volfile(pool)
    assert mount_lines.options_of(volume_of(pool)) == []
    kept = protections.overriding(volume_of(pool), protections.CURRENT_READS)
    assert kept == {ORDERING: "disable"}

    assert client_graph.new_graphs(pool.view(), pool.plan("volume-upgrade", volume="v"))
    pool.do("volume-upgrade", volume="v")
    assert "option strict-write-ordering disable" in client_volfile(pool)
    assert "nosuid" in mount_lines.options_of(volume_of(pool))
    assert protections.missing(volume_of(pool)) == []


def test_an_existing_volume_does_not_claim_the_protections_that_it_lacks():
    names, overwrites = protections.SYNC_NAMES, protections.DETECT_OVERWRITES
    pool = with_existing_volume(replica=3, options={overwrites: "on"})
    assert OWN_OPTIONS[names].default == "off"
    assert names not in protections.default_options(volume_of(pool))
    assert "has no effect" in protections.awaiting_upgrade(volume_of(pool), {overwrites})[0]
    pool.do("volume-upgrade", volume="v")
    assert protections.default_options(volume_of(pool))[names] == "on"
    assert protections.awaiting_upgrade(volume_of(pool), {overwrites}) == []


def test_a_volume_is_not_upgraded_before_its_pool():
    pool = with_existing_volume(replica=3)
    pool.store(model.CLUSTER, model.Cluster(id="pool", feature_level=OLDEST_LEVEL))
    with pytest.raises(Refused, match="until all peers are upgraded"):
        pool.plan("volume-upgrade", volume="v")


def test_a_change_after_which_certificates_bypass_whole_mounts_warns_once():
    def warnings(effect):
        rules = (rule for rule in subdirectory_rules.RULES if isinstance(effect, rule.effect))
        return [text for rule in rules for text in asyncio.run(rule.check(None, effect, None))]

    names = {"auth.ssl-allow": "app1"}
    both = Pool().volume("v", *BRICKS, replica=3, options={"features.shard": "on", **names})
    sharded = replace(both, options={"features.shard": "on"})
    unsharded = replace(both, options=names)
    for effect in (
        OptionsChanged(sharded, both, frozenset(names)),
        OptionsChanged(unsharded, both, frozenset({"features.shard"})),
        DefaultsUpgraded(replace(both, safe_defaults=False), both),
    ):
        (warning,) = warnings(effect)
        assert "cannot refuse the mount of a subdirectory" in warning
    assert warnings(OptionsChanged(both, both, frozenset({ORDERING}))) == []
    assert warnings(OptionsChanged(None, unsharded, frozenset(names))) == []


def test_the_lines_have_the_options_of_the_protections_and_of_the_group():
    pool = Pool()
    volume = pool.volume("v", *BRICKS, disperse=3, group="multi-client-locking")
    options = (
        f"nosuid,nodev,{protections.HIDE_META},"
        "direct-io-mode=enable,attribute-timeout=0,entry-timeout=0,use-readdirp=no"
    )
    remote = f"{options},backup-volfile-servers=node2:node3"
    assert mount_lines.lines(pool.view(), volume, "/d") == (
        f"mkdir -p /d && mount -t glusterfs -o {remote} node1:/v /d",
        f"node1:/v /d glusterfs defaults,_netdev,{remote} 0 0",
        f"localhost:/v /d glusterfs defaults,_netdev,{options},"
        "x-systemd.requires=glusterd.service 0 0",
    )


def test_a_client_of_an_ipv6_volume_gets_the_one_xlator_option_that_it_needs():
    pool = Pool()
    volume = pool.volume("v", *BRICKS, replica=3, options={"transport.address-family": "inet6"})
    lines = mount_lines.lines(pool.view(), volume)
    assert lines.fstab.count("xlator-option") == 1
    assert mount_lines.OVER_IPV6 in lines.fstab
    assert protections.HIDE_META in lines.peer_fstab


@pytest.mark.parametrize("protection", protections.PROTECTIONS, ids=lambda each: each.name)
def test_the_mounts_of_shares_have_the_mount_options_of_every_protection(protection):
    for name, value in protection.mount_options.items():
        assert f"--{name}={value}" in share_files._FOR_USERS
    assert all(option in " ".join(CLIENT_RESTRICTIONS) for option in protection.restrictions)


@pytest.mark.parametrize("shape", [{}, {"replica": 3}, {"disperse": 3}], ids=str)
def test_the_list_of_deliberate_differences_explains_a_new_volume(shape):
    pool = with_existing_volume(**shape)
    as_glusterd = client_volfile(pool)
    pool.do("volume-upgrade", volume="v")
    assert client_volfile(pool) != as_glusterd
    assert list(compare.file_differences(as_glusterd, client_volfile(pool))) == []
    root = Path(__file__).parents[2]
    assert all((root / code).exists() for _, code in deliberate.NOT_COMPARED.values())


def test_the_lower_md_cache_never_caches_and_stays_in_the_graph_when_it_is_turned_off():
    pool = Pool()
    pool.volume("v", *BRICKS, replica=3, group="metadata-cache")
    pool.do("volume-start", volume="v")

    def lower():
        blocks = {block.name: block for block in compare.blocks_of(client_volfile(pool))}
        assert blocks["v-write-behind"].subvolumes == ("v-lower-md-cache",)
        assert blocks["v-md-cache"].options["md-cache-timeout"] == "600"
        return blocks["v-lower-md-cache"].options

    assert lower()["md-cache-timeout"] == "0"
    assert lower().keys() == {"md-cache-timeout", "force-readdirp", "global-cache-invalidation"}
    off = {"volume": "v", "options": {protections.DETECT_OVERWRITES: "off"}}
    assert client_graph.new_graphs(pool.view(), pool.plan("volume-set", **off)) == []
    pool.do("volume-set", **off)
    assert lower()["pass-through"] == "true"
