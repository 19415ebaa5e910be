"""The description for gd2volgen uses the peers' current names, and can be decoded and rendered."""

import msgspec
import pytest
from pool_kit import Pool, peer_id

import gd2volgen
from gd2raft.core import model
from gd2raft.gluster.volgen_input import Describer
from gd2volgen.description import decode

pytestmark = pytest.mark.fast


def pool_of(*bricks: str, **words: object) -> Pool:
    pool = Pool()
    pool.volume("v", *bricks, force=True, **words)
    return pool


def rename(pool: Pool, number: int, host: str, *former: str) -> None:
    peer = pool.view().peer(peer_id(number))
    assert peer is not None
    pool.store(model.peer_key(peer.id), msgspec.structs.replace(peer, hostname=host, former=former))


def described(pool: Pool, number: int = 1):  # type: ignore[no-untyped-def]
    volume = pool.view().volume("v")
    assert volume is not None
    return Describer(pool.view(), peer_id(number), "/var/lib/glusterd").describe(volume)


def test_a_description_round_trips_and_renders_the_same_volfiles() -> None:
    made = described(pool_of("node1:/b/1", "node2:/b/2", "node3:/b/3", replica=3))
    again = decode(msgspec.json.encode(made))
    assert again == made
    assert gd2volgen.all_volfiles([again]) == gd2volgen.all_volfiles([made])


def test_bricks_and_the_thin_arbiter_have_the_current_names_of_their_peers() -> None:
    pool = pool_of("node1:/b/1", "node2:/b/2", "node3:/ta", replica=2, thin_arbiter=1)
    rename(pool, 2, "moved2", "node2")
    rename(pool, 3, "moved3", "node3")
    subvol = described(pool).subvols[0]
    assert [b.host for b in subvol.bricks] == ["node1", "moved2"]
    assert (subvol.thin_arbiter.host, subvol.thin_arbiter.path) == ("moved3", "/ta")
    client = gd2volgen.client_volfile(described(pool), False)
    assert "remote-host moved2" in client and "remote-host node2" not in client


def test_a_kept_description_follows_the_peers_names_the_volume_and_the_describing_peer() -> None:
    pool = pool_of("node1:/b/1", "node2:/b/2", replica=2)
    cache: model.Cache = {}

    def bricks(number: int) -> list[tuple[str, bool | None]]:
        view = model.View(pool.view().reader, cache)
        volume = view.volume("v")
        assert volume is not None
        description = Describer(view, peer_id(number), "/w").describe(volume)
        return [(brick.host, brick.local) for _, brick in description.bricks]

    assert bricks(1) == bricks(1) == [("node1", True), ("node2", False)]
    assert bricks(2) == [("node1", False), ("node2", True)]
    rename(pool, 2, "moved2", "node2")
    assert bricks(2) == [("node1", False), ("moved2", True)]
    volume = pool.view().volume("v")
    assert volume is not None
    subvol = msgspec.structs.replace(volume.subvols[0], bricks=volume.subvols[0].bricks[1:])
    pool.store(model.volume_key("v"), msgspec.structs.replace(volume, subvols=(subvol,)))
    assert bricks(2) == [("moved2", True)]


def test_a_thin_arbiter_outside_the_pool_keeps_its_given_host() -> None:
    pool = pool_of("node1:/b/1", "node2:/b/2", "far.example.net:/ta", replica=2, thin_arbiter=1)
    assert described(pool).subvols[0].thin_arbiter.host == "far.example.net"


def test_a_bricks_ids_list_the_current_peer_name_before_former_names() -> None:
    pool = pool_of("node1:/b/1")
    rename(pool, 1, "new", "node1", "older")
    ids = Describer(pool.view(), peer_id(1), "/w").brick_ids("v", "/b/1")
    assert ids == ("v.new.b-1", "v.node1.b-1", "v.older.b-1")


def test_only_bricks_of_the_peer_itself_share_its_file_systems() -> None:
    pool = pool_of("node1:/b/1", "node2:/b/2", "node3:/b/3", replica=3)
    counts = [b.shared_brick_count for b in described(pool, 2).subvols[0].bricks]
    assert counts == [0, 1, 0]


def test_a_brick_given_by_an_alias_of_its_peer_is_signed_under_that_alias() -> None:
    pool = pool_of("node1:/b/1", "node2:/b/2", replica=2)
    peer, volume = pool.view().peer(peer_id(1)), pool.view().volume("v")
    assert peer is not None and volume is not None
    pool.store(model.peer_key(peer.id), msgspec.structs.replace(peer, other_names=("alias",)))
    (subvol,) = volume.subvols
    first = msgspec.structs.replace(subvol.bricks[0], host="alias")
    subvols = (msgspec.structs.replace(subvol, bricks=(first, *subvol.bricks[1:])),)
    options = {**volume.options, "features.bitrot": "on"}
    started = model.VolumeState.STARTED
    changed = msgspec.structs.replace(volume, subvols=subvols, options=options, state=started)
    pool.store(model.volume_key("v"), changed)
    made = described(pool)
    assert made.subvols[0].bricks[0].host == "alias"
    assert "remote-subvolume /b/1" in gd2volgen.bitd_volfile([made])


def test_bricks_of_other_volumes_on_the_same_disk_do_not_make_a_volume_smaller() -> None:
    pool = pool_of("node1:/b/1", "node1:/b/2")
    pool.volume("other", "node1:/b/3", force=True)
    assert [b.shared_brick_count for b in described(pool).subvols[0].bricks] == [2, 2]


def test_a_removed_brick_stops_counting_when_the_volume_changes_not_when_its_claim_is_released() -> (
    None
):
    pool = pool_of("node1:/b/1")
    leaving = model.BrickClaim(volume="v", brick="gone", fsid=7, leaving=True)
    pool.store(model.brick_key(peer_id(1), "/b/2"), leaving)
    assert described(pool).subvols[0].bricks[0].shared_brick_count == 1
