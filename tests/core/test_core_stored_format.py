"""The settings that decide how the files on a brick are read."""

import pytest
from msgspec.structs import replace
from shapes_kit import shaped

from gd2raft.core.volumes import stored_format
from gd2raft.core.volumes.stored_format import Format, StoredFile, Traces

pytestmark = pytest.mark.fast
SHARD = "features.shard"
WHOLE = (0, 0)


def traces(*encodings: tuple[int, int], size: int = 1) -> Traces:
    return Traces(files={str(n): StoredFile(size, each) for n, each in enumerate(encodings)})


def test_a_reset_of_all_options_leaves_sharding_on():
    options = {SHARD: "on", "performance.io-cache": "on"}
    assert stored_format.kept_by_reset(options) == {SHARD}


@pytest.mark.parametrize(
    ("switch", "companion"),
    [
        (SHARD, "features.shard-block-size"),
        (SHARD, "performance.strict-write-ordering"),
        ("features.cloudsync", "features.s3plugin-bucketid"),
    ],
)
def test_a_reset_keeps_the_companions_of_a_switch_only_while_it_is_on(switch, companion):
    assert stored_format.kept_by_reset({switch: "on", companion: "1"}) == {switch, companion}
    assert stored_format.kept_by_reset({switch: "off", companion: "1"}) == set()
    assert stored_format.kept_by_reset({companion: "1"}) == set()


@pytest.mark.parametrize("name", ["dht-xattr-name", "extra-hash-regex", "rsync-hash-regex"])
def test_the_options_that_place_names_survive_a_reset(name):
    options = {f"cluster.{name}": "x"}
    assert stored_format.kept_by_reset(options) == set(options)


def test_another_name_for_the_layouts_causes_a_warning():
    name = "cluster.dht-xattr-name"
    options = {name: "x"}
    two_sets = shaped(sets=2)
    changed = replace(two_sets, options=options)
    (warning,) = stored_format.unverifiable_changes(changed, two_sets)
    assert name in warning and "former value (x)" in warning and "rebalance v start" in warning
    assert stored_format.unverifiable_changes(changed, changed) == []
    assert stored_format.unverifiable_changes(shaped(), shaped(options=options)) == []
    two_bricks = shaped("distribute", 2)
    assert stored_format.unverifiable_changes(two_bricks, replace(two_bricks, options=options))


@pytest.mark.parametrize("switch", [SHARD, "features.cloudsync"])
def test_only_turning_a_switch_off_warns(switch):
    on = shaped(options={switch: "on"})
    (warning,) = stored_format.unverifiable_changes(on, shaped())
    assert switch in warning
    for before, after in ((on, on), (shaped(), on), (shaped(), shaped())):
        assert stored_format.unverifiable_changes(before, after) == []


def test_the_format_follows_from_the_shape_and_the_shard_option():
    assert stored_format.format_of(shaped()) == Format(False, WHOLE)
    dispersed = shaped("disperse", 6, options={SHARD: "enable"})
    assert stored_format.format_of(dispersed) == Format(True, (6, 2))


@pytest.mark.parametrize(
    ("found", "served", "former"),
    [
        (traces(), (3, 1), ""),
        (traces(WHOLE, size=0), (3, 1), ""),
        (traces((3, 1)), (3, 1), ""),
        (traces(WHOLE, (3, 1)), (3, 1), ""),
        (traces((3, 1), WHOLE, WHOLE), (3, 1), "whole files of a volume that was not dispersed"),
        (traces((6, 2)), (6, 1), "fragments of a volume with disperse 6 redundancy 2"),
        (traces((3, 1)), WHOLE, "fragments of a volume with disperse 3 redundancy 1"),
    ],
)
def test_most_of_the_files_with_data_decide_the_former_encoding(found, served, former):
    assert stored_format.former_encoding(found, served) == former
    expected = ("encoding", f"it holds {former}") if former else ("", "")
    assert stored_format.misfit(found, Format(False, served)) == expected


def test_shards_do_not_fit_a_volume_without_sharding():
    assert stored_format.misfit(Traces(sharded=True), Format(False, WHOLE))[0] == SHARD
    assert stored_format.misfit(Traces(sharded=True), Format(True, WHOLE)) == ("", "")
    assert stored_format.misfit(Traces(), Format(True, WHOLE)) == ("", "")
