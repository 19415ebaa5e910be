"""Our hash of names and paths, compared with that of the installed GlusterFS."""

import ctypes
import random
import struct

import pytest

from gd2raft.brick.name_hash import hash_of, plain_hash
from gd2raft.features.check.scan.placement import Placement
from gd2raft.migration.name_patterns import NameHasher

pytestmark = pytest.mark.fast


def test_our_hash_is_that_of_libglusterfs_for_every_length():
    try:
        theirs = ctypes.CDLL("libglusterfs.so.0").gf_dm_hashfn
    except OSError:
        pytest.skip("libglusterfs is not installed")
    theirs.restype = ctypes.c_uint32
    generator = random.Random(1)
    for length in [*range(600), 1023, 1024, 4095, 4096]:
        path = generator.randbytes(length)
        assert plain_hash(path) == theirs(path, length), path


@pytest.mark.parametrize(
    "name", [b"a", b".a", b".a.", b".a.b", b".a.b.c", b"..a", b".a\n.b", b"a.b"]
)
def test_the_worker_and_the_check_agree_on_the_default_pattern(name):
    assert NameHasher({}).hash(name) == hash_of(name)


@pytest.mark.parametrize(
    ("options", "name", "hashed_as"),
    [
        ({"cluster.rsync-hash-regex": "none"}, b".a.b", b".a.b"),
        ({"cluster.extra-hash-regex": r"^(.+)\.tmp$"}, b".a.tmp", b".a"),
        ({"cluster.extra-hash-regex": r"^(.+)\.tmp$"}, b".a.b", b"a"),
        ({"cluster.extra-hash-regex": "tmp"}, b"tmp", b"tmp"),
        ({"cluster.extra-hash-regex": "("}, b"(", b"("),
    ],
)
def test_the_worker_applies_the_patterns_of_the_volume(options, name, hashed_as):
    assert NameHasher(options).hash(name) == plain_hash(hashed_as)


@pytest.mark.parametrize(
    ("name", "differs"), [("abé", False), ("é-end", False), ("é", True), (".é.rsync", True)]
)
def test_only_a_name_with_two_hashes_can_suit_another_processor(name, differs):
    name = name.encode()
    own, other = hash_of(name), hash_of(name, other_char=True)
    assert (own != other) == differs
    assert Placement(struct.pack(">8xII", other, other)).suits_other_processor(name) == differs
    assert not Placement(struct.pack(">8xII", own, own)).suits_other_processor(name)
    assert not Placement().suits_other_processor(name)
